"""The base of tests that need a virtual host and workers of their own."""

import tempfile
import unittest
from contextlib import ExitStack

from cluster import DEDUPLICATION, PERMISSIONS, Vhost, administer, until, worker
from shop import lines, make_app


class Scene(unittest.TestCase):
    def open(self, track="1D", failed=None, **settings):
        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        self.file = f"{self.stack.enter_context(tempfile.TemporaryDirectory())}/notes"
        self.vhost = Vhost()
        target = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}
        self.vhost.declare("celery", {"x-track": track, **DEDUPLICATION, **target} if track else target)
        self.vhost.declare("failed", failed or {})
        self.settings = {"broker_url": self.vhost.urls, **settings}
        self.app = make_app(self.settings)

    def forbid_job_queue(self):
        permissions = {**PERMISSIONS, "configure": r"^(?!celery\.failed$)"}
        administer("PUT", "permissions", self.vhost.name, self.vhost.user, body=permissions)

    def work(self, *more, **settings):
        self.stack.enter_context(worker({**self.settings, **settings}, more=more))

    def s(self, name, *args, **kwargs):
        return self.app.tasks[name].s(*args, **kwargs)

    def end_of(self, result):
        [end] = until("end", lambda: [one for one in self.vhost.states(result.id) if "at" in one])
        return end["state"], end.get("reason")

    def dead_letters(self):
        with self.app.connection() as connection:
            return connection.default_channel.queue_declare("failed", passive=True).message_count

    def check_late_states(self):
        """Neither `RETRY` nor `REVOKED` replaces the end of a task, but its next run does."""
        backend = self.app.backend
        for fails, text in (True, "division by zero"), (False, "has succeeded"):
            file = f"{self.file}-{fails}"
            task_id = self.s("overtaken", file, fails).delay().id
            until("both ends", lambda file=file: len(lines(file)) == 2)
            self.assertIn(text, str(backend.get_result(task_id)))
        backend.mark_as_revoked(task_id)
        self.assertEqual(backend.get_state(task_id), "FAILURE")
        self.s("add", 1, 2).apply_async(task_id=task_id, message_id="again")
        until("the new result", lambda: backend.get_result(task_id) == 3)
