"""A running task outlasts the connection of its worker. `leased.py` has the tests that take longer."""

from cluster import until
from lease_scene import LeaseScene


class Leases(LeaseScene):
    def test_each_outcome_reaches_the_queue_after_the_connection_is_lost(self):
        for pool in "prefork", "threads":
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
            self.assertEqual(self.logged(" lease"), [])

    def retry_without_a_node(self, pool="prefork", **settings):
        """Returns the task's result, when its retry has not been sent."""
        self.open()
        self.start(pool, **settings)
        result = self.hold("declined", "retries")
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

    def test_a_task_whose_retry_is_never_sent_is_dead_lettered(self):
        self.retry_without_a_node(send_seconds=1)
        until("dead letter", self.dead_letters)
        self.assertEqual(len(self.logged("The retry of task")), 1)

    def test_without_a_lease_no_retry_is_sent_beside_the_requeued_task(self):
        self.retry_without_a_node(leases=False)
        self.assertEqual(self.logged("is not sent yet"), [])
