"""The result backend without workers."""

import ssl
import unittest

from celery import chord
from cluster import CLUSTER, LIMIT_SECONDS, Vhost, administer
from shop import make_app

import warren_celery


class Results(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.vhost = Vhost()
        cls.vhost.declare("celery", {"x-track": "1D"})
        cls.vhost.declare("untracked", {})
        cls.app = cls.app_with()

    @classmethod
    def app_with(cls, **settings):
        return make_app({"broker_url": cls.vhost.urls, **settings})

    def test_an_eager_task_stores_its_progress(self):
        for is_always_eager in False, True:
            app = self.app_with(task_always_eager=is_always_eager)

            @app.task(bind=True, shared=False)
            def report(task):
                task.update_state(state="PROGRESS", meta={"percent": 40})

            self.assertEqual(self.app.AsyncResult(report.apply().id).info, {"percent": 40})

    def test_a_success_stays_until_it_is_forgotten(self):
        backend = self.app.backend
        self.assertEqual(self.app.AsyncResult("a").state, "PENDING")
        backend.mark_as_failure("a", ValueError("first"))
        backend.mark_as_revoked("a")
        self.assertEqual(self.app.AsyncResult("a").state, "FAILURE")
        backend.mark_as_done("a", 7)
        backend.store_result("a", {"percent": 40}, "PROGRESS")
        self.assertEqual(self.app.AsyncResult("a").get(timeout=LIMIT_SECONDS), 7)
        self.app.AsyncResult("a").forget()
        self.assertEqual(self.app.AsyncResult("a").state, "PENDING")

    def test_the_state_of_a_message_shows_the_result(self):
        result = self.app.tasks["add"].delay(1, 2)
        self.app.backend.mark_as_done(result.id, 3)
        self.assertIn('"result": 3', self.vhost.states(result.id)[0]["result"]["payload"])

    def test_a_large_group_is_saved_restored_and_deleted(self):
        members = [self.app.AsyncResult(f"member {number:040}") for number in range(2500)]
        self.app.GroupResult("g", members).save()
        self.app.backend.mark_as_done(members[-1].id, "last")
        restored = self.app.GroupResult.restore("g", app=self.app)
        self.assertEqual(restored.results, members)
        found = self.app.backend.get_many([one.id for one in members], max_iterations=1)
        self.assertEqual([meta["result"] for _, meta in found], ["last"])
        restored.delete()
        self.assertIsNone(self.app.GroupResult.restore("g", app=self.app))

    def test_a_binary_serializer_works(self):
        app = self.app_with(result_serializer="pickle", result_accept_content=["pickle"])
        app.backend.mark_as_done("pickled", {b"\xff"})
        self.assertEqual(app.AsyncResult("pickled").result, {b"\xff"})

    def test_tls_checks_the_certificate(self):
        broker = self.vhost.url("amqp", f"localhost:{CLUSTER['amqpTls'][0]}")
        trusted = {"ca_certs": CLUSTER["authority"], "cert_reqs": ssl.CERT_REQUIRED}
        app = self.app_with(broker_url=broker, broker_use_ssl=trusted)
        result = app.tasks["add"].delay(1, 2)
        app.backend.mark_as_done(result.id, 3)
        self.assertEqual((app.backend.as_uri()[:6], result.result), ("https:", 3))
        with self.assertRaisesRegex(warren_celery.WarrenError, "not trusted"):
            self.app_with(broker_url=broker, broker_use_ssl=True).AsyncResult("a").ready()

    def test_a_queue_without_x_track_runs_tasks_and_says_why_it_has_no_results(self):
        app = self.app_with(task_default_queue="untracked")
        with self.assertLogs("warren_celery") as logs:
            for _ in range(2):
                app.backend.mark_as_done("a", 1)
        self.assertEqual(len(logs.output), 1)
        add = app.tasks["add"]
        for act in add.delay(1, 2).get, chord([add.s(1, 2)] * 2, app.tasks["total"].s()).delay:
            with self.assertRaisesRegex(warren_celery.NoResults, "it has no x-track"):
                act()
        add.delay(1, 2).revoke()

    def test_a_backend_with_a_url_never_drops_a_result(self):
        url = f"warren_celery:Results+http://127.0.0.1:{CLUSTER['amqp'][0] + 10_000}"
        self.app_with(result_backend=url).backend.mark_as_done("b", 1)
        options = {"queue": "untracked"}
        with self.assertRaises(warren_celery.NoResults):
            self.app_with(result_backend=url, result_backend_transport_options=options).backend.mark_as_done("b", 1)

    def test_a_missing_queue_is_declared_for_its_results(self):
        policy = {"pattern": "^celery.new$", "definition": {"track": "1D"}}
        administer("PUT", "policies", self.vhost.name, "tasks", body=policy)
        app = self.app_with(task_default_queue="celery.new", task_queues=None)
        self.assertEqual(app.AsyncResult("a").state, "PENDING")
