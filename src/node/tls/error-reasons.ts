export const MISSING_ROOT = 'the root certificate of its chain is missing among the trusted authorities';

/** Explanations of OpenSSL's and Node.js's codes for operators. Other codes are shown as they are. */
const MEANINGS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there',
  ENOTFOUND: 'the name has no address',
  // Errors of the other side.
  ERR_SSL_UNSUPPORTED_PROTOCOL: 'it speaks a version of TLS that is too old',
  ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION: 'the other side accepts no version of TLS that this node speaks',
  ERR_SSL_NO_SHARED_CIPHER: 'it knows no cipher that this node accepts',
  ERR_SSL_WRONG_VERSION_NUMBER: 'it does not speak TLS',
  ERR_SSL_HTTP_REQUEST: 'it speaks HTTP without TLS',
  ERR_SSL_NO_APPLICATION_PROTOCOL: 'it offers another protocol than this port is for (ALPN)',
  ERR_TLS_HANDSHAKE_TIMEOUT: 'it did not finish the TLS handshake in time',
  // Errors of the other side about this node's certificate.
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: "it does not know the authority that issued this node's certificate",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN: "it does not accept this node's certificate",
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: "it does not accept this node's certificate",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: "this node's certificate has expired",
  ECONNRESET: "it ended the TLS handshake; perhaps it does not accept this node's certificate",
  // Errors of this node about the other side's certificate.
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed',
  SELF_SIGNED_CERT_IN_CHAIN: 'its certificate is of an unknown authority',
  // An issuing authority is trusted, but OpenSSL needs a chain up to a root.
  UNABLE_TO_GET_ISSUER_CERT: MISSING_ROOT,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its certificate is of an unknown authority',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its certificate is of an unknown authority',
  INVALID_PURPOSE: 'its certificate is for another purpose (extended key usage)',
};

/** Returns why TLS has failed, as the end of a sentence. */
export function tlsReason({ code, message }: { readonly code?: string; readonly message: string }): string {
  return (code !== undefined ? MEANINGS[code] : undefined) ?? `${code ?? 'TLS'}: ${message}`;
}
