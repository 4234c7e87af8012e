"""The cluster of three nodes that `npm run long -- celery` has started, and workers for it."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import quote

from celery import Celery

from warren_celery.api import Api, path_of

# `amqp` and `amqpTls` have the ports of all nodes, and `authority` is the file of their certificate authority.
CLUSTER = json.loads(os.environ["WARREN_TEST_CLUSTER"])
LIMIT_SECONDS = 60
PASSWORD = "p@ss/w:rd+1"
# The permissions of `warren users add --preset celery`.
OWN = r"(^|\.)celery|^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"
PERMISSIONS = {"configure": OWN, "write": OWN + r"|^amq\.default$", "read": ".*"}
DEDUPLICATION = {"x-message-deduplication": True, "x-deduplication-header": "message-id", "x-cache-ttl": 3_600_000}

_api = Api(Celery(broker=[f"amqp://127.0.0.1:{port}" for port in CLUSTER["amqp"]], set_as_current=False))


def administer(method, *path, body=None):
    """Sends a request to the HTTP API as an administrator."""
    status, answer = _api.ask(method, path_of(*path), body)
    assert status < 300, (status, answer)
    return answer


class Vhost:
    """A new virtual host with a user of its own."""

    def __init__(self):
        self.user = f"user-{uuid.uuid4()}"
        self.name = f"shop/{self.user}"
        administer("PUT", "vhosts", self.name, body={})
        administer("PUT", "users", self.user, body={"password": PASSWORD, "tags": "monitoring"})
        administer("PUT", "permissions", self.name, self.user, body=PERMISSIONS)
        administer("PUT", "permissions", self.name, "guest", body=dict.fromkeys(PERMISSIONS, ".*"))

    def url(self, scheme, hosts):
        return f"{scheme}://{self.user}:{quote(PASSWORD, safe='')}@{hosts}/{quote(self.name, safe='')}"

    @property
    def urls(self):
        return [self.url("amqp", f"127.0.0.1:{port}") for port in CLUSTER["amqp"]]

    def declare(self, queue, arguments):
        administer("PUT", "queues", self.name, queue, body={"durable": True, "arguments": arguments})

    def redrive(self, queue, task_id, **more):
        administer("POST", "queues", self.name, queue, "redrive", body={"where": {"id": task_id}, **more})

    def states(self, message_id):
        return administer("GET", "warren", "messages", self.name, message_id)["states"]

    def renew(self, deliveries):
        api = Api(Celery(broker=self.urls, set_as_current=False))
        status, answer = api.ask("POST", path_of("warren", "leases", self.name), {"deliveries": deliveries})
        assert status == 200 and len(answer["leased"]) == len(deliveries), (status, answer)


def _shut(sockets):
    for one in sockets:
        with suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)


def port_pair(stack):
    """Two sockets with the distance of the ports of AMQP and HTTP. Each refuses connections until it has a `Proxy`."""
    while True:
        amqp, http = (stack.enter_context(socket.socket()) for _ in range(2))
        http.bind(("127.0.0.1", 0))
        with suppress(OSError):
            amqp.bind(("127.0.0.1", http.getsockname()[1] - 10_000))
            return amqp, http


class Proxy:
    """Another address of a node. After `hang`, it accepts connections and bytes, and answers nothing, until `cut`.

    After `abandon`, only the open connections hang, as at a load balancer with one silent node.
    While `refuses` is set, it closes each new connection. It drops each piece of data that contains `swallows`.
    It cuts all connections once, instead of passing a piece that contains `cuts_at`.
    """

    def __init__(self, stack, port, server=None):
        self._stack, self._port = stack, port
        self._server = server or stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._server.listen()
        self._sockets, self._passed, self.accepted_at = [], [], []
        self._hangs = threading.Event()
        self.hang = self._hangs.set
        self.refuses = False
        self.swallows = self.cuts_at = None
        self.has_swallowed = False
        self._abandoned = set()
        self.address = f"127.0.0.1:{self._server.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self):
        sockets, self._sockets = self._sockets, []
        _shut(sockets)
        self._hangs.clear()

    def abandon(self):
        self._abandoned.update(self._sockets)

    def drop_clients(self):
        """Only the clients see the end of the open connections. Returns a function that lets the node see it, too."""
        sockets = list(self._sockets)
        self.abandon()
        _shut(sockets[::2])
        return lambda: _shut(sockets)

    def tell_clients(self, data):
        for client in self._sockets[::2]:
            client.sendall(data)

    def passed(self):
        return b"".join(self._passed).decode("latin-1")

    def receipts(self):
        """The receipts of the deliveries from the queue `celery`."""
        return re.findall(r"(?s)x-receiptS.{4}([\w.-]+\.celery)", self.passed())

    def _accept(self):
        with suppress(OSError):
            while True:
                client = self._stack.enter_context(self._server.accept()[0])
                self.accepted_at.append(time.monotonic())
                if self.refuses:
                    client.close()
                    continue
                node = self._stack.enter_context(socket.create_connection(("127.0.0.1", self._port)))
                self._sockets += [client, node]
                for ends in (client, node), (node, client):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _is_passing(self, source):
        return not self._hangs.is_set() and source not in self._abandoned

    def _copy(self, source, target):
        with suppress(OSError):
            while data := source.recv(65_536):
                if self.cuts_at and self.cuts_at in data:
                    self.cuts_at = None
                    self.cut()
                elif self.swallows and self.swallows in data:
                    self.has_swallowed = True
                elif self._is_passing(source):
                    self._passed.append(data)
                    target.sendall(data)
        with suppress(OSError):
            if self._is_passing(source):
                target.shutdown(socket.SHUT_RDWR)


def until(what, check, seconds=LIMIT_SECONDS):
    """Returns the first true value of `check`."""
    end = time.monotonic() + seconds
    while not (value := check()):
        assert time.monotonic() < end, f"no {what} within {seconds} seconds"
        time.sleep(0.05)
    return value


@contextmanager
def worker(settings, processes=2, pool="prefork", package=None, more=()):
    """Runs a worker of `shop.make_app(settings)`, and kills it at the end. Its log is printed after a failure.

    `package` is the folder with another release of `warren_celery`. `more` has further options.
    """
    environment = {**os.environ, "C_FORCE_ROOT": "1", "SHOP_SETTINGS": json.dumps(settings)}
    if ":" in pool:
        environment["CELERY_CUSTOM_WORKER_POOL"], pool = pool, "custom"
    if package:
        environment["PYTHONPATH"] = package
    options = ["-P", pool, "-c", str(processes), "-n", f"{uuid.uuid4()}@test"]
    command = [sys.executable, "-m", "celery", "-A", "shop:app", "worker", *options, *more]
    with tempfile.TemporaryFile() as log:
        folder = Path(__file__).parent
        process = subprocess.Popen(command, cwd=folder, env=environment, stdout=log, stderr=log, start_new_session=True)
        try:
            yield process
        except BaseException:
            log.seek(0)
            sys.stderr.write(log.read()[-5000:].decode(errors="replace"))
            raise
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
