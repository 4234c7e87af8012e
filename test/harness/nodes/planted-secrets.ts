/** Returns a secret that a search can find, and that names its place. */
export const planted = (place: string): string => `planted-${place}-0123456789`;

/** Returns the places of the secrets in a text. */
export const plantedIn = (text: string): string[] => [
  ...new Set(Array.from(text.matchAll(/planted-(\w+)-0123456789/g), ([, place]) => place!)),
];

/** Returns each setting that takes a secret, with one, by its path. `host` is the address and port of all other servers. */
export const plantedSettings = (host: string): Readonly<Record<string, unknown>> => ({
  secret: planted('secret'),
  secondSecret: planted('secondSecret'),
  defaultPassword: planted('defaultPassword'),
  'tls.keyPassword': planted('keyPassword'),
  mqttAnonymousPassword: planted('mqtt'),
  stompAnonymousPassword: planted('stomp'),
  'ldap.dnLookupBind.password': planted('ldap'),
  'oauth2.issuer': `http://${host}/?key=${planted('issuer')}`,
  'oauth2.jwksUrl': `http://${host}/keys?key=${planted('jwks')}`,
  'push.proxy': `http://user:${planted('proxy')}@${host}`,
  'tracing.endpoint': `http://user:${planted('collector')}@${host}`,
  'tracing.headers': { authorization: planted('spans') },
});
