"""TLS for the HTTP API, from the options of the broker's connection.

py-amqp checks the name of a host only on request, and Kombu sometimes no certificate at all. Here only `cert_reqs`
turns the checks off.
"""

import socket
import ssl
from typing import Any

from celery import Celery

# The value of `ssl_version` that allows only TLS 1.2. Warren speaks no earlier version.
_ONE_VERSION = getattr(ssl, "PROTOCOL_TLSv1_2", object())


class Tls:
    def __init__(self, app: Celery) -> None:
        given = (app.conf.result_backend_transport_options or {}).get("ssl") or app.connection_for_write().ssl
        options = given if isinstance(given, dict) else {}
        self._context = given if isinstance(given, ssl.SSLContext) else _context_of(options)
        self._name: str | None = options.get("server_hostname")

    def connect(self, host: str, port: int, seconds: float) -> ssl.SSLSocket:
        """The certificate must have the name in `server_hostname`, or that of the host, which may be a proxy."""
        if self._name is None or self._name == host:
            return self._connect(host, port, seconds, host)
        try:
            return self._connect(host, port, seconds, self._name)
        except ssl.SSLError:
            return self._connect(host, port, seconds, host)

    def _connect(self, host: str, port: int, seconds: float, name: str) -> ssl.SSLSocket:
        with socket.create_connection((host, port), seconds) as plain:
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return self._context.wrap_socket(plain, server_hostname=name)


def _context_of(options: dict[str, Any]) -> ssl.SSLContext:
    """`context` has the arguments of `ssl.create_default_context`. Other keys only concern py-amqp's socket."""
    authorities: Any = {name: (options.get("context") or {}).get(name) for name in ("cafile", "capath", "cadata")}
    context = ssl.create_default_context(**{**authorities, "cafile": authorities["cafile"] or options.get("ca_certs")})
    # This default flag refuses an authority as `openssl req -x509` makes it. py-amqp does not set it.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if options.get("certfile"):
        context.load_cert_chain(options["certfile"], options.get("keyfile"))
    if options.get("ciphers"):
        context.set_ciphers(options["ciphers"])
    if options.get("ssl_version") == _ONE_VERSION:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
    if options.get("cert_reqs") == ssl.CERT_NONE:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context
