"""Dead letters of tasks that have returned, or were revoked, and their redrives."""

import os
from pathlib import Path

from celery import chord, group
from cluster import DEDUPLICATION, LIMIT_SECONDS, PERMISSIONS, administer, until, worker
from kombu import Queue
from scene import Scene
from shop import lines, note

import warren_celery

# The sources of this package in the previous release.
PREVIOUS = os.environ["WARREN_TEST_PREVIOUS"]


class Redriven(Scene):
    def refuse(self, exchange="later"):
        """Returns the options of a step that the broker refuses until `repair`."""
        self.permit(write=PERMISSIONS["write"])
        administer("PUT", "exchanges", self.vhost.name, exchange, body={"type": "fanout"})
        administer("POST", "bindings", self.vhost.name, "e", exchange, "q", "celery", body={})
        return {"queue": "celery", "exchange": exchange, "routing_key": "celery"}

    def permit(self, **patterns):
        administer("PUT", "permissions", self.vhost.name, self.vhost.user, body={**PERMISSIONS, **patterns})

    def reason(self, task_id, after=None):
        """Waits for a dead letter with another reason or more redrives than the one in `after`."""

        def found():
            body = {"where": {"@id": task_id}}
            letters = administer("POST", "warren", "queues", self.vhost.name, "failed", "find", body=body)["messages"]
            return [one for one in (letter["properties"]["headers"] for letter in letters) if one != after]

        self.headers = until("dead letter", found)[0]
        return self.headers["x-failure-reason"]

    def redrive(self, task_id):
        until("start", lambda: all("ended_at" in one for one in administer("GET", "warren", "jobs")))
        self.vhost.redrive("failed", task_id)


class Returned(Redriven):
    def test_a_redrive_sends_the_value_to_the_next_step_and_does_not_run_the_task(self):
        for length, settings in (10, {"result_backend": "disabled"}), (20_000, {"task_track_started": True}):
            self.open(**settings)
            self.work(send_seconds=0)
            step = self.s("write", f"{self.file}-next").set(**self.refuse())
            (self.s("receipt", self.file, length).set(task_id="paid") | step).delay()
            self.assertRegex(self.reason("paid"), "has succeeded, and deleting it loses its next steps.*AccessRefused")
            self.redrive("paid")
            self.assertIn("AccessRefused", self.reason("paid", self.headers))
            self.permit(write=".*")
            self.redrive("paid")
            self.assertEqual(until("next step", lambda: lines(f"{self.file}-next")), lines(self.file))
            until("end", lambda: self.vhost.states("paid")[0]["state"] == "done")

    def test_a_task_whose_value_is_lost_fails_again_without_running(self):
        self.open(result_backend="disabled")
        self.work(send_seconds=0)
        refused = self.refuse()
        for task_id, length, why in ("odd", None, "not JSON serializable"), ("long", 20_000, "no result backend"):
            (self.s("receipt", self.file, length).set(task_id=task_id) | self.s("total").set(**refused)).delay()
            self.reason(task_id)
            for _ in range(2):
                self.redrive(task_id)
                self.assertRegex(self.reason(task_id, self.headers), f"not run again, and its value is missing.*{why}")
        self.assertEqual(len(lines(self.file)), 2)
        texts = [one["text"] for one in administer("GET", "warren", "attention") if self.vhost.name in one["text"]]
        self.assertRegex(texts[0], "Celery tasks? among them ha(s|ve) succeeded, and deleting")

    def test_steps_that_were_sent_are_not_sent_again(self):
        self.open()
        self.vhost.declare("celery.plain", {})
        self.work(send_seconds=0, queues=["celery", "celery.plain"])
        sent = self.s("write", f"{self.file}-sent").set(queue="celery.plain")
        header = [sent, self.s("add", "!").set(**self.refuse())]
        self.app.amqp.queues.add(Queue("celery.plain", no_declare=True))
        body = self.s("write", f"{self.file}-body").set(queue="celery.plain")
        (self.s("receipt", self.file, 1).set(task_id="paid") | chord(header, body)).delay()
        self.reason("paid")
        self.permit(write=".*")
        self.redrive("paid")
        until("body", lambda: lines(f"{self.file}-body"))
        until(
            "the end of the poll", lambda: not administer("GET", "queues", self.vhost.name, "celery.plain")["messages"]
        )
        self.assertEqual(lines(f"{self.file}-body"), [str([None, f"{lines(self.file)[0]}!"])])
        self.assertEqual(lines(f"{self.file}-sent"), lines(self.file))

    def test_a_task_that_passes_on_the_failure_of_another_one_runs_again(self):
        self.open()
        self.work()
        self.s("passes_on", self.file).apply_async(task_id="waiter")
        self.assertIn("another task has succeeded", self.reason("waiter"))
        self.redrive("waiter")
        until("second run", lambda: len(lines(self.file)) == 2)


class Revoked(Redriven):
    def test_with_another_backend_a_revoked_task_keeps_its_dead_letter_and_does_not_run_again(self):
        for arguments in {}, {"x-track": "1D"}:
            self.open(result_backend="disabled", failed=arguments)
            with worker(self.settings):
                self.s("refused", self.file, 9).apply_async(task_id="failed")
                self.s("fails_late", self.file).apply_async(task_id="running")
                self.reason("failed")
                until("start", lambda: "begun" in lines(self.file))
                self.app.control.revoke(["failed", "running"])
                note(self.file, "go on")
                self.assertIn("ValueError", self.reason("running"))
            self.assertEqual(self.dead_letters(), 2)
            runs = lines(self.file)
            self.work()
            administer("POST", "queues", self.vhost.name, "failed", "redrive", body={})
            until("redrive", lambda: self.dead_letters() == 0)
            self.end_of(self.s("now").delay())
            self.assertEqual(lines(self.file), runs)

    def test_a_caller_that_may_not_read_the_queue_gets_a_warning(self):
        for settings in {}, {"result_backend": "disabled"}:
            self.open(**settings)
            self.vhost.declare("payments", {"x-track": "1D", **DEDUPLICATION})
            self.permit(read="celery")
            with self.assertLogs("warren_celery") as logs:
                for queue in "celery", "payments":
                    self.s("now").apply_async(task_id=queue, queue=Queue(queue, no_declare=True))
                    self.app.control.revoke(queue)
            [line] = logs.output
            self.assertIn("Task payments is not cancelled", line)

    def test_a_task_that_stays_in_a_dead_letter_target_gets_a_warning(self):
        self.open(result_backend="disabled")
        self.vhost.declare("later", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "celery"})
        self.s("now").apply_async(task_id="waits")
        with self.assertLogs("warren_celery") as logs:
            self.app.control.revoke("waits")
        self.assertIn("task waits is revoked: it is not cancelled", logs.output[0])
        self.assertEqual(self.vhost.states("waits")[0]["state"], "waiting")


class PreviousRelease(Redriven):
    def test_its_workers_share_tasks_with_new_ones(self):
        self.open()
        for release in PREVIOUS, None:
            self.stack.enter_context(worker(self.settings, processes=1, package=release))
        Path(self.file).touch()
        steps = [self.s("pay", self.file, 2), self.s("add", 1), self.s("replaced", "chain").set(immutable=True)]
        chains = [steps[0].clone() | steps[1].clone() | steps[2].clone() | self.s("add", i) for i in range(20)]
        self.assertEqual(chord(chains, self.s("total")).delay().get(timeout=LIMIT_SECONDS), 250)
        self.assertEqual((len(lines(self.file)), self.dead_letters()), (60, 0))
        used = set()
        until("each release", lambda: used.update(group([self.s("package")] * 9)().get()) or len(used) == 2)

    def test_a_new_worker_does_not_run_a_task_that_has_returned_in_an_earlier_one(self):
        self.open()
        with worker(self.settings, package=PREVIOUS):
            (self.s("receipt", self.file, None).set(task_id="paid") | self.s("total")).delay()
            self.reason("paid")
        self.work()
        self.redrive("paid")
        self.assertIn("its value is missing", self.reason("paid", self.headers))
        self.assertEqual(len(lines(self.file)), 1)
        self.assertIsInstance(self.app.AsyncResult("paid").result, warren_celery.NextStepNotSent)
