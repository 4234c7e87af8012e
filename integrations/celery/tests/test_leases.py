"""A running task outlasts the connection of its worker. `leased.py` has the tests that take longer."""

from cluster import CLUSTER, Proxy, until
from lease_scene import LeaseScene
from shop import lines


class Leases(LeaseScene):
    def test_each_outcome_reaches_the_queue_after_the_connection_is_lost(self):
        for pool in "prefork", "threads", "gevent":
            self.open()
            self.start(pool)
            ends = "returns", "raises", "retries"
            results = [self.hold(end, end) for end in ends]
            self.assertRegex(self.cut(3)["worker"], "@test$")
            self.let_go(*ends)
            self.assertEqual(self.end_of(results[0]), ("done", None))
            self.assertEqual(self.end_of(results[1]), ("failed", "raised ValueError: the card has expired"))
            self.assertEqual(results[2].get(timeout=60), "retried")
            self.check_no_lease_is_left()
            self.assertEqual([len(self.runs(end)) for end in ends], [1, 1, 1])
            self.assertEqual(self.logged("its lease") + self.logged("no lease"), [])

    def retry_without_a_node(self, pool="prefork", **settings):
        """Returns the task's result, when its retry has not been sent."""
        self.open()
        self.start(pool, **settings)
        result = self.hold("declined", "retries")
        if settings.get("leases") is not False:
            # A lease that was renewed once outlasts this outage.
            self.cut(1)
        self.proxy.refuses = True
        self.proxy.cut()
        self.let_go("declined")
        until("refusal", lambda: self.logged("is not sent yet") or self.logged("reject requeue"))
        return result

    def test_a_retry_is_sent_when_a_node_is_back(self):
        """Celery would reject the task, and the lease would carry that to the queue."""
        for pool in "prefork", "threads":
            with self.subTest(pool=pool):
                result = self.retry_without_a_node(pool)
                self.proxy.refuses = False
                self.assertEqual(self.logged("reject requeue"), [])
                self.assertEqual(result.get(timeout=60), "retried")
                self.check_no_lease_is_left()
                self.assertEqual((len(self.runs("declined")), self.dead_letters()), (1, 0))

    def start_with_proxies(self, *args, **settings):
        """Returns the proxies through which the worker publishes and stores results. Its leases need neither."""
        self.open()
        amqp, http = Proxy(self.stack, CLUSTER["amqp"][1]), Proxy(self.stack, CLUSTER["amqp"][1] + 10_000)
        urls = {
            "broker_write_url": self.vhost.url("amqp", amqp.address),
            "result_backend": f"warren_celery:Results+http://{http.address}",
        }
        self.start(*args, **urls, **settings)
        return amqp, http

    def test_an_outage_fails_no_task_that_has_done_its_work(self):
        """Refusals are given up much sooner than this outage ends."""
        amqp, http = self.start_with_proxies("threads", 6, send_seconds=0.1, api_seconds=0.5)
        ends = "retries", "retries and returns", "is replaced", "publishes", "returns much"
        results = [self.hold(end, end) for end in ends]
        results.append(self.hold("linked", link=self.s("write", self.file)))
        for proxy in amqp, http:
            proxy.refuses = True
            proxy.cut()
        self.let_go(*ends, "linked")
        until("waits", lambda: len(self.logged("is not sent yet")) == 6)
        refused = len(amqp.accepted_at)
        until("further tries", lambda: len(amqp.accepted_at) > refused + 30)
        amqp.refuses = http.refuses = False
        self.assertEqual([self.end_of(one)[0] for one in results], ["done"] * 6)
        values = [one.get(timeout=60) for one in results]
        self.assertEqual((values[0], values[2], len(values[4])), ("retried", 3, 100_000))
        until("next steps", lambda: lines(self.file) and self.runs("publishes-next"))
        self.assertEqual([len(self.runs(end)) for end in (*ends[2:], "linked")], [1] * 4)
        self.assertEqual(self.dead_letters(), 0)

    def test_a_task_whose_time_ends_in_an_outage_is_requeued_with_its_value(self):
        amqp, _ = self.start_with_proxies(outage_seconds=1)
        linked, retried = self.hold("linked", link=self.s("write", self.file)), self.hold("declined", "retries")
        amqp.refuses = True
        amqp.cut()
        self.let_go("linked", "declined")
        until("the end of the waits", lambda: len(self.logged("waits no longer")) >= 2)
        amqp.refuses = False
        self.assertEqual([self.end_of(one)[0] for one in (linked, retried)], ["done"] * 2)
        self.assertEqual((until("step", lambda: lines(self.file)), len(self.runs("linked"))), (["returned"], 1))

    def test_without_a_lease_no_retry_is_sent_beside_the_requeued_task(self):
        self.retry_without_a_node(leases=False)
        self.assertEqual(self.logged("is not sent yet"), [])
