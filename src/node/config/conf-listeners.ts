import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ADDRESSES, CLIENT_PORTS, type ListenerName, type PortName, portOption } from './client-ports.ts';
import type { ConfLine } from './conf-lines.ts';
import { type ConfSettings, refuse } from './conf-settings.ts';
import { OFF } from './option-kinds.ts';

const hasNewerAddresses = Object.values(networkInterfaces()).some(all => all?.some(({ family }) => family === 'IPv6'));
/** Where a listener without an address listens: at all addresses of the machine. */
export const EVERYWHERE = hasNewerAddresses ? '::' : '0.0.0.0';
const ADDRESS = /^(?:(.+):)?(\d{1,5})$/;
export const NEEDS_CERTIFICATE = 'a port with TLS needs ssl_options.certfile and ssl_options.keyfile';
const WANTED_ADDRESS = 'it must be a port, or an IP address with a port';

/** Sections with lists of listeners, and the ports of Warren. */
const LISTS: readonly (readonly [section: string, port: PortName])[] = [
  ['listeners.tcp', 'amqp'],
  ['listeners.ssl', 'amqpTls'],
  ['mqtt.listeners.tcp', 'mqtt'],
  ['mqtt.listeners.ssl', 'mqttTls'],
  ['stomp.listeners.tcp', 'stomp'],
  ['stomp.listeners.ssl', 'stompTls'],
];

const STREAM_LISTS: typeof LISTS = [
  ['stream.listeners.tcp', 'stream'],
  ['stream.listeners.ssl', 'streamTls'],
];

/** Sections with one listener each, without TLS and with it. */
const PAIRS: readonly (readonly [section: string, port: PortName, tlsPort: PortName])[] = [
  ['management', 'management', 'managementTls'],
  ['prometheus', 'metrics', 'metricsTls'],
  ['web_mqtt', 'mqttWeb', 'mqttWebTls'],
  ['web_stomp', 'stompWeb', 'stompWebTls'],
];

/** Keys that demand a PROXY header, and their listeners. */
const PROXIED: readonly (readonly [key: string, listener: ListenerName])[] = [
  ['proxy_protocol', 'amqp'],
  ['mqtt.proxy_protocol', 'mqtt'],
  ['stomp.proxy_protocol', 'stomp'],
  ['stream.proxy_protocol', 'stream'],
  ['web_mqtt.proxy_protocol', 'mqttWeb'],
  ['web_stomp.proxy_protocol', 'stompWeb'],
];

/**
 * Converts all listeners, and returns the first line of one with TLS. Without a line about them, RabbitMQ listens for AMQP without TLS on all
 * addresses.
 */
export function convertListeners(conf: ConfSettings): ConfLine | undefined {
  for (const [section, port] of LISTS) {
    const none = conf.take(section);
    const lines = conf.takeAll(section);
    if (none !== undefined && none.value !== 'none') refuse(none, 'it must be none, or a name must follow the key');
    if (none !== undefined) conf.set(portOption(port), OFF, none);
    else if (lines.length > 0)
      setListenAddresses(
        conf,
        port,
        lines.map(line => [addressOf(line), line]),
      );
    else if (port === 'amqp') setListenAddresses(conf, port, [[{ port: CLIENT_PORTS.amqp.port }, undefined]]);
    else if (port === 'amqpTls' && !(conf.isMounted && conf.isGiven('tls.certificateFile')))
      conf.set(portOption(port), OFF);
  }
  convertOldListener(conf);
  convertProxies(conf);
  for (const [section, port, tlsPort] of PAIRS) {
    const hasPlain = convertOne(conf, `${section}.tcp`, port);
    const hasTls = convertOne(conf, `${section}.ssl`, tlsPort);
    // The web UI and the metrics have a port without TLS by default, but not next to one with TLS.
    if (hasTls && !hasPlain && (section === 'management' || section === 'prometheus')) conf.set(portOption(port), OFF);
  }
  const encrypted = Object.keys(conf.document[ADDRESSES] ?? {}).find(port => port.endsWith('Tls'));
  return encrypted === undefined ? undefined : conf.sources.get(portOption(encrypted as PortName));
}

/**
 * Converts the listeners of the stream protocol, after those of AMQP and the certificate. Its other keys open the usual port, unless that of
 * AMQP may be off.
 */
export function convertStreamListeners(conf: ConfSettings): void {
  const has = (path: string): boolean => conf.document[path] !== undefined || conf.isGiven(path);
  const isImplied =
    !conf.hasSection('stream.listeners') &&
    [...conf.sources.values()].some(({ key }) => key.startsWith('stream.')) &&
    !has(portOption('amqp'));
  if (isImplied) setListenAddresses(conf, 'stream', [[{ port: CLIENT_PORTS.stream.port }, undefined]]);
  for (const [section, port] of STREAM_LISTS) {
    const none = conf.take(section);
    const addresses = conf.takeAll(section).map(line => {
      if (port === 'streamTls' && !has('tls.certificateFile')) refuse(line, NEEDS_CERTIFICATE);
      return [addressOf(line), line] as const;
    });
    if (none?.value === 'none') conf.set(portOption(port), OFF, none);
    else if (none !== undefined) refuse(none, 'it must be none, or a name must follow the key');
    else if (addresses.length > 0) setListenAddresses(conf, port, addresses);
  }
}

/** RabbitMQ demands the header from all addresses, at the ports of single protocols. */
function convertProxies(conf: ConfSettings): void {
  const proxied = PROXIED.flatMap(([key, listener]) => {
    const flag = conf.takeFlag(key);
    return flag?.isOn ? { listener, line: flag.line } : [];
  });
  const line = proxied[0]?.line;
  if (line === undefined || conf.isGiven('listen.proxies')) return;
  conf.set('listen.proxies', ['0.0.0.0/0', '::/0'], line);
  conf.set(
    'listen.proxiedPorts',
    proxied.map(({ listener }) => listener),
    line,
  );
}

interface ListenAddress {
  readonly host?: string | undefined;
  readonly port: number;
}

function addressOf(line: ConfLine): ListenAddress {
  const [, host, port] = ADDRESS.exec(line.value) ?? [];
  const address = host?.replace(/^\[(.*)\]$/, '$1');
  const isWrong = port === undefined || Number(port) > 65_535 || (address !== undefined && isIP(address) === 0);
  return isWrong ? refuse(line, WANTED_ADDRESS) : { host: address, port: Number(port) };
}

/** Converts `SECTION.listener`, or `SECTION.ip` and `SECTION.port`. */
function convertOne(conf: ConfSettings, section: string, name: PortName): boolean {
  const [listener, ip, port] = ['listener', 'ip', 'port'].map(word => conf.take(`${section}.${word}`));
  const line = listener ?? ip ?? port;
  if (line === undefined) return false;
  if (listener?.value === 'none') {
    conf.set(portOption(name), OFF, listener);
    return false;
  }
  if (ip !== undefined && isIP(ip.value) === 0) refuse(ip, 'it must be an IP address');
  const given = port === undefined ? CLIENT_PORTS[name].port : addressOf(port).port;
  setListenAddresses(conf, name, [
    [listener === undefined ? { host: ip?.value, port: given } : addressOf(listener), line],
  ]);
  return true;
}

/** The former settings of the management listener apply to one port, with TLS or without. */
function convertOldListener(conf: ConfSettings): void {
  const isTls = conf.takeFlag('management.listener.ssl')?.isOn === true;
  const name = isTls ? 'managementTls' : 'management';
  if (convertOne(conf, 'management.listener', name) && isTls) conf.set(portOption('management'), OFF);
}

function setListenAddresses(
  conf: ConfSettings,
  name: PortName,
  addresses: readonly (readonly [ListenAddress, ConfLine | undefined])[],
): void {
  if (conf.isGiven(portOption(name))) return;
  const isAmqp = name === 'amqp' || name === 'amqpTls';
  const isElsewhere = conf.isGiven('listen.host') || (isAmqp && conf.isGiven('listen.amqpHosts'));
  const written = addresses.map(([{ host = isElsewhere ? undefined : EVERYWHERE, port }]) =>
    host === undefined ? `${port}` : `${host}:${port}`,
  );
  const [first] = addresses;
  conf.set(ADDRESSES, { ...(conf.document[ADDRESSES] as object | undefined), [name]: written }, first![1]);
  if (first![1] !== undefined) conf.sources.set(portOption(name), first![1]);
}
