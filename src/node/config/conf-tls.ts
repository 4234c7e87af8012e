import type { ConfLine } from './conf-lines.ts';
import { type ConfSettings, refuse } from './conf-settings.ts';
import type { ClientAuth } from './tls-options.ts';

/** The TLS options of listeners. Those of AMQP also apply to MQTT and STOMP. */
const AMQP = 'ssl_options';
const OVER_HTTP = ['management.ssl', 'management.listener.ssl_opts', 'prometheus.ssl', 'web_mqtt.ssl', 'web_stomp.ssl'];

const FILES: readonly (readonly [word: string, path: string])[] = [
  ['certfile', 'tls.certificateFile'],
  ['keyfile', 'tls.keyFile'],
  ['password', 'tls.keyPassword'],
];
const VERSIONS = ['tlsv1.2', 'tlsv1.3'];
/** Options that neither open nor close anything: Node.js limits renegotiations by itself, and prefers its own order of ciphers. */
const WITHOUT_EFFECT = [
  ...['honor_cipher_order', 'honor_ecc_order', 'reuse_sessions', 'secure_renegotiate', 'client_renegotiation'],
  ...['log_level', 'log_alert', 'dhfile', 'dh', 'bypass_pem_cache'],
];

/** Converts the options of all listeners. A node has one certificate for all of them, so they must agree. */
export function convertTls(conf: ConfSettings): void {
  const none = conf.take(AMQP);
  if (none !== undefined && none.value !== 'none') refuse(none, 'it must be none, or an option must follow the key');
  for (const section of [AMQP, ...OVER_HTTP]) {
    for (const [word, path] of FILES) setOnce(conf, path, conf.take(`${section}.${word}`));
    convertVersions(conf, section);
    convertCiphers(conf, section);
    for (const word of WITHOUT_EFFECT) conf.take(`${section}.${word}`);
    const revoked = conf.take(`${section}.crl_check`);
    if (revoked !== undefined && revoked.value !== 'false')
      refuse(revoked, 'a node of Warren reads no lists of revoked certificates');
  }
  const { line, auth, authority } = clientsOf(conf, AMQP);
  if (authority !== undefined) setOnce(conf, 'tls.authorityFile', authority);
  if (authority !== undefined || line !== undefined) conf.set('tls.clientCertificates', auth, line ?? authority);
  const isTls = conf.document['tls.certificateFile'] !== undefined || conf.isGiven('tls.certificateFile');
  if (line !== undefined && isTls && authority === undefined && !conf.isGiven('tls.authorityFile')) {
    refuse(line, `it needs ${AMQP}.cacertfile, the authority that signs the certificates of clients`);
  }
  convertHttp(conf);
}

function convertHttp(conf: ConfSettings): void {
  const path = 'tls.httpClientCertificates';
  for (const section of OVER_HTTP) {
    if (!conf.hasSection(section)) continue;
    const { line, auth, authority } = clientsOf(conf, section);
    if (line !== undefined && authority !== undefined) setOnce(conf, 'tls.authorityFile', authority);
    const before = conf.document[path];
    if (before !== undefined && before !== auth) {
      refuse(
        (line ?? conf.sources.get(path))!,
        'all ports for HTTP must treat certificates of clients in the same way',
      );
    }
    conf.set(path, auth, line);
  }
}

interface Clients {
  /** The line that asks for certificates. */
  readonly line: ConfLine | undefined;
  readonly auth: ClientAuth;
  readonly authority: ConfLine | undefined;
}

/** With `verify_peer`, RabbitMQ asks clients for a certificate. With `fail_if_no_peer_cert`, too, it requires one. */
function clientsOf(conf: ConfSettings, section: string): Clients {
  const authority = conf.take(`${section}.cacertfile`);
  const verify = conf.take(`${section}.verify`);
  const required = conf.takeFlag(`${section}.fail_if_no_peer_cert`);
  const isAsked = verify?.value === 'verify_peer';
  if (verify !== undefined && !isAsked && verify.value !== 'verify_none') {
    refuse(verify, 'it must be verify_peer or verify_none');
  }
  const depth = conf.take(`${section}.depth`);
  if (isAsked || conf.isGiven('tls.authorityFile')) setOnce(conf, 'tls.depth', depth);
  if (required?.isOn === true && !isAsked) refuse(required.line, `it needs ${section}.verify = verify_peer`);
  const auth = !isAsked ? 'none' : required?.isOn === true ? 'required' : 'accepted';
  return { line: isAsked ? verify : undefined, auth, authority };
}

function setOnce(conf: ConfSettings, path: string, line: ConfLine | undefined): void {
  if (line === undefined) return;
  const before = conf.document[path];
  if (before !== undefined && before !== line.value) {
    const what = path.endsWith('File') ? 'file' : 'value';
    refuse(
      line,
      `a node of Warren has one such ${what} for all ports, and ${conf.sources.get(path)!.key} names another one`,
    );
  }
  conf.set(path, line.value, line);
}

function convertVersions(conf: ConfSettings, section: string): void {
  const lines = conf.takeAll(`${section}.versions`);
  const [line] = lines;
  if (line === undefined) return;
  const known = VERSIONS.filter(version => lines.some(({ value }) => value === version));
  const other = lines.find(({ value }) => !VERSIONS.includes(value));
  if (other !== undefined) conf.warn(other, 'a node of Warren accepts TLS 1.2 and 1.3 only');
  const lowest = (known[0] ?? VERSIONS[0]!).slice('tlsv'.length);
  const path = 'tls.versionMin';
  const before = conf.document[path];
  if (before !== undefined && before !== lowest) refuse(line, 'all ports must accept the same versions');
  conf.set(path, lowest, line);
}

function convertCiphers(conf: ConfSettings, section: string): void {
  const lines = conf.takeAll(`${section}.ciphers`);
  if (lines.length === 0) return;
  const path = 'tls.ciphers';
  const ciphers = lines.map(({ value }) => value);
  const before = conf.document[path] as readonly string[] | undefined;
  if (before !== undefined && before.toSorted().join() !== ciphers.toSorted().join()) {
    refuse(lines[0]!, 'all ports must accept the same ciphers');
  }
  conf.set(path, ciphers, lines[0]);
}
