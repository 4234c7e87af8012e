"""The options of `broker_use_ssl`, with a server whose authority is as plain as `openssl req -x509` makes it."""

import ssl
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from celery import Celery

from warren_celery import WarrenError
from warren_celery.api import Api, Unavailable
from warren_celery.renewals import Renewals

CIPHER = "ECDHE-ECDSA-AES128-GCM-SHA256"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{self.connection.cipher()[0]} {self.connection.getpeercert() is not None}".encode())

    def log_message(self, *_):
        pass


class Tls(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        Path(folder.name, "names").write_text("subjectAltName=DNS:localhost,DNS:mq.example.com")
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        for line in (
            f"req -x509 {key} -keyout ca.key -out ca.crt -subj /CN=authority",
            f"req {key} -keyout tls.key -out tls.csr -subj /CN=node",
            "x509 -req -in tls.csr -CA ca.crt -CAkey ca.key -set_serial 1 -extfile names -out tls.crt",
        ):
            subprocess.run(["openssl", *line.split()], cwd=folder.name, check=True, capture_output=True)
        cls.authority = f"{folder.name}/ca.crt"
        cls.own = {"certfile": f"{folder.name}/tls.crt", "keyfile": f"{folder.name}/tls.key"}
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(**cls.own)
        context.load_verify_locations(cls.authority)
        context.verify_mode = ssl.CERT_OPTIONAL
        cls.server = HTTPServer(("127.0.0.1", 0), Handler)
        cls.server.socket = context.wrap_socket(cls.server.socket, server_side=True)
        threading.Thread(target=cls.server.serve_forever, args=[0.01], daemon=True).start()
        cls.addClassCleanup(cls.server.server_close)
        cls.addClassCleanup(cls.server.shutdown)

    def ask(self, host, **options):
        app = Celery(broker="amqps://127.0.0.1", set_as_current=False)
        app.conf.broker_use_ssl = options
        return Api(app, f"https://{host}:{self.server.server_port}").ask("GET", "whoami")[1].decode().split()

    def test_each_key_counts(self):
        trusted = {"ca_certs": self.authority}
        for host, options in (
            ("localhost", {**trusted, "server_hostname": None, "do_handshake_on_connect": True}),
            ("127.0.0.1", {**trusted, "server_hostname": "mq.example.com"}),
            ("localhost", {**trusted, "server_hostname": "broker.example.com"}),
            ("localhost", {"context": {"cafile": self.authority, "check_hostname": True}}),
            ("localhost", {"context": {"cadata": Path(self.authority).read_text()}}),
            ("127.0.0.1", {"cert_reqs": ssl.CERT_NONE}),
        ):
            self.assertEqual(self.ask(host, **options)[1], "False")
        chosen = {"ciphers": CIPHER, "ssl_version": ssl.PROTOCOL_TLSv1_2}
        self.assertEqual(self.ask("localhost", **trusted, **chosen, **self.own), [CIPHER, "True"])

    def test_trust_and_the_name_are_checked(self):
        for host, options in (
            ("localhost", {"server_hostname": "mq.example.com"}),
            ("127.0.0.1", {"ca_certs": self.authority}),
            ("127.0.0.1", {"ca_certs": self.authority, "server_hostname": "broker.example.com"}),
            ("127.0.0.1", {"context": {"cafile": self.authority}}),
        ):
            with self.assertRaisesRegex(WarrenError, "not trusted"):
                self.ask(host, **options)

    def test_a_certificate_that_is_not_trusted_refuses_no_lease(self):
        """The other nodes may be down, and keep the lease until they are back."""
        app = Celery(broker=f"amqp://127.0.0.1:{self.server.server_port}", set_as_current=False)
        app.conf.broker_use_ssl = {"cert_reqs": ssl.CERT_REQUIRED}
        with self.assertRaisesRegex(Unavailable, "CERTIFICATE_VERIFY_FAILED"):
            Renewals(app.connection_for_read()).post([{"receipt": "one"}])
