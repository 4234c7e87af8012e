import { setNearest } from './conf-limits.ts';
import { type ConfSettings, refuse } from './conf-settings.ts';
import { OPTIONS } from './config.ts';

/** Keys whose values are used as they are, and the paths of Warren's settings. */
const SAME: Readonly<Record<string, string>> = {
  default_queue_type: 'defaultQueueType',
  'event_exchange.vhost': 'eventExchangeVhost',
  'management.path_prefix': 'managementPathPrefix',
  'mqtt.ssl_cert_login': 'mqttCertificateLogin',
  'mqtt.vhost': 'mqttVhost',
  'prometheus.path': 'metricsPath',
  'prometheus.return_per_object_metrics': 'metricsPerObject',
  'stomp.default_nack_requeue': 'stompNackRequeue',
  'stomp.default_pass': 'stompAnonymousPassword',
  'stomp.default_user': 'stompAnonymousUser',
  'stomp.default_vhost': 'stompVhost',
  'stomp.ssl_cert_login': 'stompCertificateLogin',
  'stream.advertised_host': 'streamAdvertisedHost',
  'stream.advertised_port': 'streamAdvertisedPort',
  'stream.advertised_tls_host': 'streamAdvertisedTlsHost',
  'stream.advertised_tls_port': 'streamAdvertisedTlsPort',
  'web_mqtt.ws_path': 'mqttWebPath',
  'web_stomp.ws_path': 'stompWebPath',
};

/** Numbers, with the factor to Warren's unit. */
const NUMBERS: readonly (readonly [key: string, path: string, factor: number])[] = [
  ['management.login_session_timeout', 'managementLoginMs', 60_000],
  ['mqtt.max_session_expiry_interval_seconds', 'mqttSessionExpirySeconds', 1],
  ['mqtt.prefetch', 'mqttPrefetch', 1],
  ['stream.frame_max', 'streamFrameBytesMax', 1],
  ['stream.heartbeat', 'streamHeartbeatSeconds', 1],
];

/** Converts the defaults of single protocols. */
export function convertProtocols(conf: ConfSettings): void {
  for (const [key, path] of Object.entries(SAME)) {
    const line = conf.take(key);
    if (line === undefined) continue;
    const { fallback, parse, wanted } = OPTIONS.find(option => option.path === path)!;
    const text = typeof fallback === 'boolean' ? line.value.toLowerCase() : line.value;
    // A type of queues may be named by its module.
    const value = path === 'defaultQueueType' ? text.replace(/^rabbit_(\w+)_queue$/, '$1') : text;
    if (parse(value) === undefined) refuse(line, `it must be ${wanted}`);
    conf.set(path, value, line);
  }
  for (const [key, path, factor] of NUMBERS) {
    const line = conf.take(key);
    if (line === undefined) continue;
    // For the prefetch and the size of frames, 0 means no limit.
    const isUnlimited = line.value === 'infinity' || (/prefetch|frame_max/.test(key) && line.value === '0');
    if (isUnlimited) setNearest(conf, path, Number.POSITIVE_INFINITY, line);
    else if (/^\d+$/.test(line.value)) setNearest(conf, path, Number(line.value) * factor, line);
    else refuse(line, 'it must be a whole number');
  }
}
