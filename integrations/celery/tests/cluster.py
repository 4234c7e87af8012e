"""The cluster of three nodes that `npm run long -- celery` has started, and workers for it."""

import json
import os
import signal
import subprocess
import sys
import tempfile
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


def until(what, check):
    """Returns the first true value of `check`."""
    end = time.monotonic() + LIMIT_SECONDS
    while not (value := check()):
        assert time.monotonic() < end, f"no {what} within {LIMIT_SECONDS} seconds"
        time.sleep(0.05)
    return value


@contextmanager
def worker(settings, processes=2, pool="prefork", package=None):
    """Runs a worker of `shop.make_app(settings)`, and kills it at the end. Its log is printed after a failure.

    `package` is the folder with another release of `warren_celery`.
    """
    environment = {**os.environ, "C_FORCE_ROOT": "1", "SHOP_SETTINGS": json.dumps(settings)}
    if package:
        environment["PYTHONPATH"] = package
    options = ["-P", pool, "-c", str(processes), "-n", f"{uuid.uuid4()}@test", "--without-mingle", "--without-gossip"]
    command = [sys.executable, "-m", "celery", "-A", "shop:app", "worker", *options]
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
