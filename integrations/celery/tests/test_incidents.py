"""What an operator sees of a task that fails, and how its retry runs at once."""

import time
import unittest
import uuid
from datetime import UTC, datetime
from types import SimpleNamespace

from celery import Celery
from cluster import administer, until
from scene import Scene
from shop import lines

from warren_celery.attempts import FAILURE_HEADERS
from warren_celery.retries import QUEUE_DELAYS, is_delayed_by_queue
from warren_celery.stack_traces import BYTES_MAX, SMALL_FRAMES, stack_trace_of


class Incidents(Scene):
    def ask(self, method, queue, *path, body=None):
        return administer(method, "warren", "queues", self.vhost.name, queue, *path, body=body)

    def only(self, queue, is_wanted):
        """The only message of the queue, and its stack trace."""

        def found():
            messages = self.ask("GET", queue, "messages")["messages"]
            return len(messages) == 1 and is_wanted(messages[0]) and messages[0]

        message = until("the message", found)
        return message, self.ask("GET", queue, "messages", message["position"], "stack-trace").get("stack_trace")

    def check_retries(self):
        """Each retry would wait for an hour, so the task ends only if "retry now" works."""
        task_id = self.s("pay_out", self.file).delay().id
        for retries in 1, 2:
            retry, trace = self.only("celery", lambda one, n=retries: one["properties"]["headers"]["retries"] == n)
            self.assertEqual(
                retry["last_failure"]["reason"], f"retried after OSError: the bank is down, code {502 + retries}"
            )
            self.assertRegex(trace, rf"(?s)^Traceback.* in pay_out\n.*OSError: the bank is down, code {502 + retries}$")
            self.assertEqual(administer("GET", "queues", self.vhost.name, "celery")["messages_retrying"], 1)
            self.assertEqual(len(lines(self.file)), retries)
            self.ask("POST", "celery", "retry", body={"request_id": str(uuid.uuid4())})
        dead, trace = self.only("failed", bool)
        self.assertEqual(
            dead["properties"]["headers"]["x-failure-reason"], "raised OSError: the bank is down, code 505"
        )
        self.assertRegex(trace, r"(?s) in pay_out\n.*code 505$")
        self.assertEqual(lines(self.file), ["0", "1", "2"])
        return task_id

    def test_retries_run_now_and_have_their_traces(self):
        self.open()
        self.work()
        self.check_retries()

    def test_the_same_without_job_states_and_leases(self):
        self.open(track=None, result_backend="cache+memory://")
        self.forbid_job_queue()
        self.work(leases=False)
        self.check_retries()

    def test_traces_can_be_switched_off(self):
        self.open()
        self.work(stack_traces=False)
        self.s("pay_out", self.file).delay()
        retry, trace = self.only("celery", lambda one: one["state"] == "resting")
        self.assertIn("the bank is down", retry["last_failure"]["reason"])
        self.assertIsNone(trace)
        self.s("pay_out", self.file).apply_async(retries=2)
        self.assertIsNone(self.only("failed", bool)[1])

    def test_a_retry_that_has_inherited_the_mark_waits_for_its_eta(self):
        """A worker without the package copies all headers of a retry into the next one."""
        self.open()
        self.work()
        self.s("pay_out", self.file).delay()
        retry, _ = self.only("celery", lambda one: one["state"] == "resting")
        headers = {QUEUE_DELAYS: retry["properties"]["headers"][QUEUE_DELAYS]}
        due = time.time() + 2
        with Celery(broker=self.vhost.urls, set_as_current=False) as plain:
            eta = datetime.fromtimestamp(due, UTC)
            plain.send_task("pay_out", [self.file], eta=eta, retries=2, headers=headers, declare=[])
        until("the retry", lambda: len(lines(self.file)) == 2)
        self.assertGreaterEqual(time.time(), due)

    def test_small_frames_get_no_trace(self):
        """A header that exceeds the frame would close the connection, and the task would run again."""
        self.open()
        self.work(frame_bytes_min=2**20)
        self.s("pay_out", self.file).delay()
        retry, _ = self.only("celery", lambda one: one["state"] == "resting")
        self.assertFalse({*FAILURE_HEADERS, SMALL_FRAMES} & {*retry["properties"]["headers"]})
        self.s("pay_out", self.file).apply_async(retries=2)
        self.assertIsNone(self.only("failed", bool)[1])


class WithoutBroker(unittest.TestCase):
    def test_a_retry_from_another_broker_keeps_its_eta(self):
        for properties, expected in ({"product": "RabbitMQ"}, False), ({"warren_version": "1.1.0"}, True):
            channel = SimpleNamespace(connection=SimpleNamespace(server_properties=properties))
            message = SimpleNamespace(headers={QUEUE_DELAYS: "noon"}, channel=channel)
            self.assertIs(is_delayed_by_queue(message, "noon"), expected)

    def test_a_long_trace_keeps_its_last_frame_and_its_error(self):
        def fail(depth):
            try:
                return fail(depth - 1) if depth else 1 / 0
            except Exception as error:
                raise OSError("\ud800ü" * 10_000) from error

        try:
            fail(20)
        except OSError as error:
            trace = stack_trace_of(error)
        self.assertLessEqual(len(trace.encode()), BYTES_MAX)
        self.assertRegex(trace, r"(?s)in fail\n.*\nOSError: [?ü]+$")
