"""The base of the tests of leases: a worker whose connection to its node the test can cut."""

from pathlib import Path

from cluster import CLUSTER, Proxy, administer, until, worker
from scene import Scene
from shop import lines


class LeaseScene(Scene):
    def start(
        self, pool="prefork", processes=3, node=("amqp", "amqp", "http"), has_other_node=False, more=(), **settings
    ):
        """`node`: the key of the ports in `CLUSTER`, and the schemes of AMQP and of HTTP."""
        ports, scheme, http = CLUSTER[node[0]], *node[1:]
        self.proxy = Proxy(self.stack, ports[0])
        self.log = f"{self.file}.log"
        self.leased = {
            **self.settings,
            "broker_url": [self.vhost.url(scheme, self.proxy.address), *self.vhost.urls[1 : 1 + has_other_node]],
            "result_backend": f"warren_celery:Results+{http}://127.0.0.1:{ports[1] + 10_000}",
            **settings,
        }
        options = ["--logfile", self.log, "--loglevel", "info", *more]
        self.worker = self.stack.enter_context(worker(self.leased, processes, pool, more=options))
        until("worker", lambda: self.logged(" ready."))

    def logged(self, text):
        return [line for line in lines(self.log) if text in line]

    def hold(self, name, end="returns", **options):
        """Starts a task that runs until `let_go`."""
        result = self.s("held", f"{self.file}-{name}", end).apply_async(**options)
        until(f"start of {name}", lambda: self.runs(name))
        return result

    def runs(self, name):
        return lines(f"{self.file}-{name}")

    def let_go(self, *names):
        for name in names:
            Path(f"{self.file}-{name}.go").touch()

    def leases(self):
        return administer("GET", "warren", "queues", self.vhost.name, "celery", "leases")

    def cut(self, messages):
        """Returns the lease, when the worker has renewed it with this number of messages."""
        self.proxy.cut()
        renewed = until("renewal", lambda: [one for one in self.leases() if one["left_ms"] > 5_000])
        return until("lease", lambda: [one for one in self.leases() if one["messages"] == messages]) and renewed[0]

    def check_no_lease_is_left(self):
        """A lease that is only no longer renewed would last 30 seconds."""
        until("end of the leases", lambda: not self.leases(), seconds=15)
