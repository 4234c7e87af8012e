"""What `setup(app)` alone does, in a virtual host in which nobody has declared a queue."""

import json
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from amqp.exceptions import NotFound
from celery import chord
from celery.exceptions import ChordError
from cluster import CLUSTER, LIMIT_SECONDS, Proxy, Vhost, administer, until
from kombu import Queue
from kombu.exceptions import OperationalError
from scene import Scene
from shop import lines, make_app

import warren_celery
from warren_celery.batches import BYTES_MAX
from warren_celery.store import WHOLE_BYTES_MAX

# The import comes before or after the application, whose settings come later still.
AUTOMATIC = """
import celery
earlier = celery.Celery()
import warren_celery.auto
later, elsewhere = celery.Celery(), celery.Celery()
for app in earlier, later:
    app.conf.update(broker_url="amqp://one;amqp://two", broker_transport_options={"read_timeout": 5})
    assert app.conf.worker_prefetch_multiplier == 1
    assert app.task(celery.uuid, shared=False).acks_late and isinstance(app.backend, warren_celery.Results)
    assert app.conf.broker_transport_options == {"confirm_publish": True, "connect_retries_timeout": 9, "read_timeout": 5}
elsewhere.conf.broker_url = "memory://"
assert elsewhere.send_task("any").id and elsewhere.conf.result_backend is None
"""
# uWSGI forks in this way.
FORKING = """
import celery, ctypes, os, sys, warren_celery
def publish():
    app = celery.Celery(broker=sys.argv[1])
    warren_celery.setup(app, results=False)
    with app.connection() as connection:
        app.send_task("any", connection=connection)
publish()
if ctypes.PyDLL(None).fork():
    assert os.wait()[1] == 0
publish()
"""


class NewScene(Scene):
    def open_new(self, **settings):
        self.stack = self.enterContext(ExitStack())
        self.file = f"{self.stack.enter_context(tempfile.TemporaryDirectory())}/notes"
        self.vhost = Vhost()
        self.settings = {"broker_url": self.vhost.urls, "task_queues": None, **settings}
        self.app = make_app(self.settings)

    def get(self, signature):
        return signature.delay().get(timeout=LIMIT_SECONDS)

    def queue(self, name):
        return administer("GET", "queues", self.vhost.name, name)

    def queue_names(self):
        return {one["name"] for one in administer("GET", "queues", self.vhost.name)}


class JobQueues(NewScene):
    def test_a_worker_makes_job_queues_with_the_arguments_of_celery(self):
        self.open_new(task_queue_max_priority=10)
        self.work()
        until("job queue", lambda: "celery.failed" in self.queue_names())
        self.app.control.add_consumer("celery.added", reply=True, limit=1, timeout=LIMIT_SECONDS)
        until("added queue", lambda: "celery.added.failed" in self.queue_names())
        self.assertEqual(self.get(self.s("add", 1, 2).set(priority=5)), 3)
        self.assertEqual(self.queue("celery")["arguments"]["x-max-priority"], 10)
        self.assertEqual(self.end_of(self.app.send_task("loyalty"))[0], "failed")
        until("dead letter", lambda: self.queue("celery.failed")["messages"] == 1)
        failed = {one for one in self.queue_names() if one.endswith(".failed")}
        self.assertEqual(failed, {"celery.failed", "celery.added.failed"})
        for runs in 1, 2:
            self.s("write", runs, self.file).apply_async(task_id="used again")
            until("run", lambda runs=runs: len(lines(self.file)) == runs)

    def test_results_can_be_read_before_a_worker_has_started(self):
        self.open_new()
        self.assertEqual(self.s("add", 1, 2).delay().state, "PENDING")

    def test_a_worker_without_the_permission_keeps_what_it_cannot_run(self):
        self.open_new(result_backend="disabled")
        self.forbid_job_queue()
        self.app.send_task("loyalty")
        with self.app.producer_or_acquire() as producer:
            producer.publish("no task", "celery")
            producer.publish("{", "celery", content_type="application/json", content_encoding="utf-8")
            producer.publish([], "celery", headers={"task": "add"})
        self.s("write", "next", self.file).delay()
        self.work("--logfile", log := f"{self.file}.log")
        until("the task behind them", lambda: lines(self.file))
        until("acknowledgement", lambda: self.queue("celery")["messages"] == 4)
        self.assertRegex("".join(lines(log)), "no job queue.*celery.failed.*cannot run loyalty")

    def test_a_task_that_waits_for_its_rate_limit_holds_up_no_other_and_uses_no_attempt(self):
        self.open_new(task_annotations={"pay": {"rate_limit": "1/h"}, "write": {"rate_limit": "2/s"}})
        settings = {"delivery-limit": 0, "circuit-breaker": 2}
        administer("PUT", "warren", "job-queues", self.vhost.name, "celery", body={"settings": settings})
        held = [self.s("pay", f"{self.file}-pay", 0).apply_async(countdown=i % 2 / 10) for i in range(6)]
        self.work()
        self.assertEqual(self.get(self.s("add", 1, 2)), 3)
        until("delays", lambda: [self.vhost.states(one.id)[0]["state"] for one in held].count("delayed") == 5)
        began = time.monotonic()
        for result in [self.s("write", i, self.file).delay() for i in range(6)]:
            self.assertEqual(self.end_of(result), ("done", None))
        self.assertGreater(time.monotonic() - began, 2.4)
        self.assertEqual((len(lines(self.file)), len(lines(f"{self.file}-pay"))), (6, 1))

    def test_a_task_that_returns_before_its_turn_waits_in_the_worker(self):
        """During an upgrade, a queue returns each postponed task at once, which would never end."""
        self.open_new(task_annotations={"write": {"rate_limit": "1/h"}}, postpones_nothing=True)
        settings = {"delayed-retry-min": 1, "delayed-retry-multiplier": 1}
        administer("PUT", "warren", "job-queues", self.vhost.name, "celery", body={"settings": settings})
        for i in range(2):
            self.s("write", i, self.file).delay()
        self.work("--logfile", log := f"{self.file}.log", "--loglevel", "info")

        def deliveries():
            return sum("Task write" in line and "received" in line for line in lines(log))

        until("the return", lambda: deliveries() >= 3)
        self.assertEqual([self.get(self.s("add", 1, i)) for i in range(3)], [1, 2, 3])
        self.assertEqual((deliveries(), len(lines(self.file))), (3, 1))

    def test_an_import_sets_up_each_application(self):
        done = subprocess.run([sys.executable, "-c", AUTOMATIC], capture_output=True, text=True, timeout=LIMIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stderr)


class Publishing(NewScene):
    def test_delay_raises_if_no_queue_has_taken_the_task(self):
        self.open_new()
        with self.assertRaisesRegex(warren_celery.Unroutable, "'missing'"):
            self.s("add", 1, 2).apply_async(queue=Queue("missing", no_declare=True))
        self.s("add", 1, 2).delay()
        administer("DELETE", "queues", self.vhost.name, "celery")
        until("refusal", self.is_unroutable)
        self.s("add", 1, 2).delay()
        until("the task", lambda: self.queue("celery")["messages"] == 1)

    def is_unroutable(self):
        try:
            self.s("add", 1, 2).delay()
        except warren_celery.Unroutable:
            return True

    def test_processes_that_fork_without_the_hooks_of_python_lose_no_task(self):
        self.open_new()
        command = [sys.executable, "-c", FORKING, self.vhost.urls[0]]
        done = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stderr)
        with self.app.connection() as connection:
            self.assertEqual(connection.default_channel.queue_declare("celery", passive=True).message_count, 3)

    def test_a_publish_whose_confirm_is_lost_is_stored_once(self):
        self.open_new()
        node = Proxy(self.stack, CLUSTER["amqp"][0])
        self.app = make_app({**self.settings, "broker_url": self.vhost.url("amqp", node.address)})
        # The class and the method of `basic.ack`.
        node.cuts_at = b"\x00\x3c\x00\x50"
        self.s("add", 1, 2).delay()
        self.assertEqual((node.cuts_at, len(node.accepted_at)), (None, 2))
        with self.app.connection() as connection:
            channel = connection.default_channel
            self.assertNotIn("x-warren-publish", channel.basic_get("celery").headers)
            self.assertIsNone(channel.basic_get("celery"))

    def bodies(self):
        """Takes the tasks that are due, and returns their arguments."""
        with self.app.connection() as connection:
            messages = list(iter(lambda: connection.default_channel.basic_get("celery", no_ack=True), None))
        return [json.loads(one.body)[0] for one in messages if one.headers["task"] == "add"]

    def test_the_tasks_of_a_chord_are_sent_before_their_confirms_and_stored_once(self):
        self.open_new()
        node = Proxy(self.stack, CLUSTER["amqp"][0])
        api = f"warren_celery:Results+http://127.0.0.1:{CLUSTER['amqp'][0] + 10_000}"
        self.app = make_app(
            {**self.settings, "broker_url": self.vhost.url("amqp", node.address), "result_backend": api}
        )
        members = [self.s("add", 1, i) for i in range(5)]
        chord(members, self.s("total")).delay()
        # The class and the method of `basic.ack`, on the channel of the batches.
        node.swallows = b"\x00\x02\x00\x00\x00\x0d\x00\x3c\x00\x50"
        with ThreadPoolExecutor() as threads:
            call = threads.submit(chord(members, self.s("total")).delay)
            try:
                until("both polls and all tasks", lambda: self.queue("celery")["messages"] == 12)
                self.assertFalse(call.done())
            finally:
                node.cut()
            call.result(LIMIT_SECONDS)
        self.assertEqual(self.bodies(), [[1, i] for i in range(5)] * 2)

    def test_a_chord_raises_if_a_task_is_not_stored_and_keeps_the_order_of_its_tasks(self):
        self.open_new()
        self.vhost.declare("full", {"x-max-length": 0, "x-overflow": "reject-publish"})
        for options, error in (
            ({"queue": Queue("missing", no_declare=True)}, warren_celery.Unroutable),
            ({"queue": Queue("full", no_declare=True)}, OperationalError),
            ({"exchange": "celery.missing", "routing_key": "celery"}, NotFound),
        ):
            with self.subTest(error=error), self.assertRaises(error):
                chord([self.s("add", 1, 1), self.s("add", 1, 2).set(**options)], self.s("total")).delay()
            self.assertEqual(self.bodies(), [[1, 1]])
        large = "x" * BYTES_MAX
        members = [
            self.s("add", 1, 1),
            self.s("add", 1, 2) | self.s("add", 1),
            self.s("add", large, ""),
            self.s("add", 1, 3),
        ]
        chord(members, self.s("total")).delay()
        self.assertEqual(self.bodies(), [[1, 1], [1, 2], [large, ""], [1, 3]])


class Workflows(NewScene):
    def test_large_values_pass_through_results_chains_and_chords(self):
        self.open_new()
        self.work()
        large = self.s("text", WHOLE_BYTES_MAX + 1)
        self.assertEqual(self.get(chord([self.s("text", 100_000), self.s("text", 1)], self.s("length"))), 2)
        last = (large | self.s("length")).delay()
        self.assertEqual(last.get(timeout=LIMIT_SECONDS), WHOLE_BYTES_MAX + 1)
        self.assertEqual(len(last.parent.get(timeout=LIMIT_SECONDS)), WHOLE_BYTES_MAX + 1)
        last.forget()
        self.assertEqual(self.app.AsyncResult(last.parent.id).state, "PENDING")

    def test_the_last_task_of_a_chord_sends_its_body_once(self):
        self.open_new()
        self.work()
        for _ in range(4):
            members = [self.s("add", 1, 1), self.s("add", 1, 1) | self.s("add", 1), self.s("add", 2, 2)]
            result = chord(members, self.s("write", self.file)).delay()
            result.get(timeout=LIMIT_SECONDS)
            # The poll must end without the results.
            result.forget()
        until("the end of the polls", lambda: self.queue("celery")["messages"] == 0)
        self.assertEqual((lines(self.file), self.queue("celery.failed")["messages"]), (["[2, 3, 4]"] * 4, 0))

    def test_a_chord_whose_id_is_used_again_has_a_poll_of_its_own(self):
        self.open_new()
        self.work()
        first, second = (
            chord([self.s("add", 1, 1), last], self.s("total")) for last in (self.s("add", 1, 2), self.s("fail"))
        )
        self.assertEqual(self.get(first.set(task_id="report")), 5)
        result = second.set(task_id="report").apply_async(task_id="its body")
        with self.assertRaises(ChordError):
            self.app.AsyncResult(result.id).get(timeout=LIMIT_SECONDS)

    def test_a_chord_needs_no_poll(self):
        self.open_new(task_annotations={"celery.chord_unlock": {"rate_limit": "1/h"}})
        self.work()
        for _ in range(3):
            self.assertEqual(self.get(chord([self.s("add", 1, i) for i in range(5)], self.s("total"))), 15)
