"""Tests with results in Redis, whose server must be beside this Python."""

import subprocess
import tempfile
from pathlib import Path

from celery import chord, group
from celery.exceptions import BackendError, ChordError
from cluster import LIMIT_SECONDS, administer, until
from scene import Scene
from shop import lines


class RedisScene(Scene):
    def start(self, **options):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        command = ["redis-server", "--port", "0", "--unixsocket", f"{folder}/redis"]
        self.redis = self.enterContext(subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL))
        self.addCleanup(self.redis.kill)
        until("Redis", Path(folder, "redis").exists)
        self.open(result_backend=f"redis+socket://{folder}/redis", result_backend_transport_options=options)
        self.work(result_backend_transport_options={**options, "retry_policy": {"max_retries": 1}})

    def check_that_a_claimed_body_is_sent(self):
        backend = self.app.backend
        result = chord([self.s("report", self.file).set(task_id="last")], self.s("now").set(immutable=True)).delay()
        until("progress", lambda: backend.get_state("last") == "PROGRESS")
        claim = backend.get_key_for_group(result.parent.id, ".c")
        backend.client.set(claim, "of a dead worker", ex=3)
        Path(self.file).touch()
        result.get(timeout=LIMIT_SECONDS)
        until("end of Celery's claim", lambda: backend.get(claim) == b"done")
        self.assertEqual(self.dead_letters(), 0)


class WithUnorderedChords(RedisScene):
    def test_the_body_of_a_chord_is_sent_although_a_dead_worker_has_claimed_it(self):
        self.start(result_chord_ordered=False)
        self.check_that_a_claimed_body_is_sent()


class WithRedis(RedisScene):
    def setUp(self):
        self.start()

    def test_a_reader_learns_that_redis_has_refused_a_value(self):
        self.app.backend.client.config_set("proto-max-bulk-len", "1mb")
        result = self.s("text", 2_000_000).delay()
        with self.assertRaisesRegex(BackendError, "has succeeded"):
            result.get(timeout=LIMIT_SECONDS)
        self.assertEqual(self.end_of(result), ("done", None))

    def test_a_task_whose_time_limit_ends_before_the_claim_of_a_dead_worker_sends_the_body_later(self):
        backend = self.app.backend
        last = self.s("held", self.file, "returns").set(time_limit=4)
        result = chord([last], self.s("length")).delay()
        backend.client.set(backend.get_key_for_group(result.parent.id, ".c"), "of a dead worker", ex=15)
        Path(f"{self.file}.go").touch()
        self.assertEqual((result.get(timeout=LIMIT_SECONDS), len(lines(self.file)), self.dead_letters()), (1, 1, 0))

    def test_an_expired_task_is_revoked(self):
        result = self.s("add", 1, 2).apply_async(expires=-1)
        until("state", lambda: result.state == "REVOKED")

    def test_a_revocation_keeps_the_state_of_a_task_that_runs_elsewhere(self):
        self.app.backend.mark_as_started("elsewhere")
        self.app.control.revoke("elsewhere")
        self.assertEqual(self.app.backend.get_state("elsewhere"), "STARTED")

    def test_late_states_do_not_replace_the_end_of_a_task(self):
        self.check_late_states()

    def test_the_cancelled_retry_of_a_running_task_fails_its_chord(self):
        result = chord(
            [self.s("report", self.file, True).set(task_id="running"), self.s("now")], self.s("total")
        ).delay()
        until("progress", lambda: self.app.backend.get_state("running") == "PROGRESS")
        self.app.control.revoke("running", reply=True, limit=1, timeout=LIMIT_SECONDS)
        Path(self.file).touch()
        until("failure", lambda: result.state == "FAILURE")
        self.assertEqual(self.app.backend.get_state("running"), "REVOKED")

    def test_the_body_of_a_chord_is_sent_although_a_dead_worker_has_claimed_it(self):
        self.check_that_a_claimed_body_is_sent()

    def test_a_failed_chord_does_not_cancel_the_group_that_is_its_body(self):
        body = group(self.s("total").set(task_id="body"), self.s("total"))
        chord([self.s("now"), self.s("fail")], body).delay()
        until("dead letter", self.dead_letters)
        again = self.s("total", [1]).apply_async(task_id="body", countdown=3600)
        self.assertEqual(self.vhost.states(again.id)[0]["state"], "delayed")

    def test_chords_end_and_a_task_that_has_returned_is_done_without_redis(self):
        policy = {"pattern": "^celery$", "definition": {"history-max-age": "1D"}}
        administer("PUT", "policies", self.vhost.name, "history", body=policy)
        for body in self.s("total"), self.s("total") | self.s("add", 1), group(self.s("total"), self.s("total")):
            first = self.s("add", 1, 1)
            task_id = first.freeze().id
            chord([first, self.s("add", 1, 2)], body).delay().get(timeout=LIMIT_SECONDS)
            path = "warren", "messages", self.vhost.name, task_id, "workflow"
            until("ends", lambda path=path: all(one["state"] == "done" for one in administer("GET", *path)["jobs"]))
            self.assertEqual(administer("GET", *path)["gaps"], [])

        def parts(task_id):
            return chord(
                [self.s("now").set(task_id=task_id, countdown=3600, immutable=True), self.s("now").set(immutable=True)],
                self.s("total"),
            )

        waiting = parts("waiting").delay()
        self.app.control.revoke(["waiting", "unpublished"])
        later = (self.s("now") | parts("unpublished")).delay()
        odd = chord([self.s("odd"), self.s("now")], self.s("total")).delay()
        for result in waiting, later, odd:
            with self.assertRaises(ChordError):
                self.app.AsyncResult(result.id).get(timeout=LIMIT_SECONDS)
        self.assertEqual(self.dead_letters(), 0)

        result = self.s("report", self.file).delay()
        until("progress", lambda: result.state == "PROGRESS")
        self.redis.kill()
        self.redis.wait()
        Path(self.file).touch()
        self.assertEqual(self.end_of(result), ("done", None))
        self.assertIn("has not stored the result", self.vhost.states(result.id)[0]["result"]["payload"])
