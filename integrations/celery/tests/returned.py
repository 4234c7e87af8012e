"""Tasks that have returned, and chords, when results or next steps cannot be stored."""

import os
import signal
import socket
import time

from amqp import Message
from celery import chord, group, signals
from cluster import CLUSTER, LIMIT_SECONDS, PERMISSIONS, Proxy, administer, port_pair, until, worker
from kombu import Queue
from scene import Scene
from shop import lines, note

import warren_celery
from warren_celery.api import Api
from warren_celery.internals import publish_unconfirmed


class Returned(Scene):
    def test_a_worker_with_a_wrong_password_sends_results_with_its_acknowledgements(self):
        for queue in "celery", "results":
            self.open(task_track_started=True, result_backend_transport_options={"queue": queue})
            self.vhost.declare("results", {"x-track": "1D"})
            paid, large, failed = (
                one.delay() for one in (self.s("pay", self.file, 1), self.s("text", 70_000), self.s("fail"))
            )
            self.app.backend.store_result(paid.id, None, "QUEUED")
            url = f"http://{self.vhost.user}:outdated@127.0.0.1:{CLUSTER['amqp'][0] + 10_000}"
            self.work(result_backend=f"warren_celery:Results+{url}")
            self.assertEqual(paid.get(timeout=LIMIT_SECONDS), 1)
            self.assertEqual((self.end_of(paid), lines(self.file)), (("done", None), ["0", "1"]))
            with self.assertRaisesRegex(warren_celery.ResultTooLarge, "has succeeded"):
                large.get(timeout=LIMIT_SECONDS)
            with self.assertRaisesRegex(warren_celery.WarrenError, "the card has expired"):
                failed.get(timeout=LIMIT_SECONDS)

    def test_a_worker_without_an_http_port_waits_for_none_and_says_so_once(self):
        for pool in "prefork", "gevent":
            self.open(task_track_started=True)
            amqp, http = port_pair(self.stack)
            url, log = self.vhost.url("amqp", Proxy(self.stack, CLUSTER["amqp"][0], amqp).address), f"{self.file}.log"
            # A request that is repeated would outlast the test.
            settings = {**self.settings, "broker_url": url, "api_seconds": 3600, "send_seconds": 1}
            self.stack.enter_context(worker(settings, 1, pool, more=["--logfile", log]))
            results = group(self.s("add", 0, i) | self.s("add", 1) for i in range(5)).delay()
            self.assertEqual(results.get(timeout=LIMIT_SECONDS), [1, 2, 3, 4, 5])
            [line] = lines(log)
            self.assertRegex(line, "WARNING.*cannot reach http://")
            with self.assertRaisesRegex(warren_celery.ResultTooLarge, "has succeeded"):
                self.s("text", 70_000).delay().get(timeout=LIMIT_SECONDS)
            with self.assertRaisesRegex(warren_celery.WarrenError, "the card has expired"):
                self.s("fail").delay().get(timeout=LIMIT_SECONDS)
            Proxy(self.stack, CLUSTER["amqp"][0] + 10_000, http)
            self.assertEqual(chord([self.s("add", 1, 1)] * 2, self.s("total")).delay().get(timeout=LIMIT_SECONDS), 4)

    def test_a_task_that_starts_during_a_warm_shutdown_is_acknowledged(self):
        self.open()
        process = self.stack.enter_context(worker(self.settings, processes=1))
        self.end_of(self.s("now").delay())
        inspect = self.app.control.inspect(timeout=LIMIT_SECONDS, limit=1)
        [stats] = inspect.stats().values()
        [child] = stats["pool"]["processes"]
        os.kill(child, signal.SIGSTOP)
        result = self.s("pay", self.file, 0).delay()
        until("sent task", lambda: [one["pool"]["writes"]["total"] for one in inspect.stats().values()] == [2])
        process.terminate()
        with self.app.connection() as connection:
            until("stop", lambda: connection.default_channel.queue_declare("celery", passive=True).consumer_count == 0)
        os.kill(child, signal.SIGCONT)
        process.wait(LIMIT_SECONDS)
        self.assertEqual((lines(self.file), self.vhost.states(result.id)[0]["state"]), (["0"], "done"))

    def test_late_states_do_not_replace_the_end_of_a_task(self):
        self.open()
        self.work()
        self.check_late_states()

    def test_a_worker_leaves_the_result_of_a_revoked_task_to_the_worker_that_has_it(self):
        self.open(result_backend_transport_options={"queue": "held"})
        self.vhost.declare("held", {"x-track": "1D"})
        self.work()
        self.end_of(self.s("now").delay())
        for is_run in True, False:
            result = self.s("add", 1, 2).apply_async(queue=Queue("held", no_declare=True))
            with self.app.connection() as connection:
                channel, backend = connection.default_channel, self.app.backend
                tag = channel.basic_get("held").delivery_tag
                self.assertEqual(len(self.app.control.revoke(result.id, reply=True, limit=1, timeout=LIMIT_SECONDS)), 1)
                # The acknowledgement can arrive between any check and a write, so nothing may be written.
                self.assertEqual(result.state, "PENDING")
                if is_run:
                    sent = Message(backend.encoded(result.id, 3, "SUCCESS", None), content_type=backend.content_type)
                    publish_unconfirmed(channel, f"amq.result.{tag}", sent)
                    channel.basic_ack(tag)
            self.end_of(result)
            self.assertEqual(result.state, "SUCCESS" if is_run else "REVOKED")

    def test_an_expired_task_does_not_end_a_worker_whose_backend_refuses_it(self):
        self.open()
        self.work(result_backend=f"warren_celery:Results+http://nobody:x@127.0.0.1:{CLUSTER['amqp'][0] + 10_000}")
        expired = self.s("add", 1, 1).apply_async(headers={"expires": "2020-01-01T00:00:00+00:00"})
        self.assertEqual(self.end_of(expired)[1], "the task has expired")
        self.assertEqual(self.s("add", 1, 2).delay().get(timeout=LIMIT_SECONDS), 3)

    def test_delayed_refusals_of_its_password_do_not_hold_a_worker_up(self):
        self.open()
        url = f"http://{self.vhost.user}:outdated@127.0.0.1:{CLUSTER['amqp'][0] + 10_000}"
        self.work(result_backend=f"warren_celery:Results+{url}")
        results = group(self.s("add", 0, i) for i in range(30)).delay()
        self.assertEqual(results.get(timeout=LIMIT_SECONDS), list(range(30)))

    def test_the_dead_letter_of_an_earlier_life_hides_no_result(self):
        for url in "", f"+http://nobody:x@127.0.0.1:{CLUSTER['amqp'][0] + 10_000}":
            self.open(result_backend_transport_options={"queue": "old"})
            self.vhost.declare("old", {"x-track": "1D"})
            self.work(result_backend=f"warren_celery:Results{url}")
            for queue in "old", "celery":
                target = Queue(queue, no_declare=True)
                result = self.s("text", 15_000_000).apply_async(task_id="again", queue=target)
            with self.assertRaisesRegex(warren_celery.ResultTooLarge, "has succeeded"):
                result.get(timeout=LIMIT_SECONDS)

    def test_a_silent_backend_does_not_hold_a_task_until_its_time_limit(self):
        self.open()
        port = self.stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.work(result_backend=f"warren_celery:Results+http://127.0.0.1:{port}", task_time_limit=4)
        result = self.s("add", 1, 2).delay()
        self.assertEqual((self.end_of(result), result.result), (("done", None), 3))

    def test_a_refused_next_step_is_sent_again_and_in_the_end_given_up(self):
        self.open()
        self.work()
        queue = {"queue": "celery", "exchange": "later", "routing_key": "celery"}
        administer("PUT", "permissions", self.vhost.name, self.vhost.user, body={**PERMISSIONS, "write": ".*"})
        patient = (self.s("pay", self.file, 0) | self.s("add", 5).set(**queue)).delay()
        hasty = (self.s("add", 1, 1).set(time_limit=3) | self.s("add", 5).set(**queue)).delay()
        self.assertRegex(self.end_of(hasty.parent)[1], "^raised NextStepNotSent: the task itself has succeeded.*later")
        self.assertIsInstance(hasty.parent.result, warren_celery.NextStepNotSent)
        administer("PUT", "exchanges", self.vhost.name, "rest", body={"type": "fanout"})
        administer("POST", "bindings", self.vhost.name, "e", "rest", "q", "celery", body={})
        later = {"type": "direct", "arguments": {"alternate-exchange": "rest"}}
        administer("PUT", "exchanges", self.vhost.name, "later", body=later)
        self.assertEqual((patient.get(timeout=LIMIT_SECONDS), lines(self.file)), (5, ["0"]))


class Chords(Scene):
    def test_a_chord_outlasts_its_results_even_if_they_are_ignored(self):
        self.open(track="6s", task_ignore_result=True)
        self.work()
        header = [self.s("add", 1, 1).set(task_id="early"), self.s("broken_until", self.file).set(task_id="late")]
        chord(header, self.s("write", f"{self.file}-body")).delay()
        until("dead letter", self.dead_letters)
        until("expiry", lambda: not self.vhost.states("early") and not self.vhost.states("late"))
        note(self.file, "repaired")
        self.vhost.redrive("failed", "late")
        self.assertEqual(until("body", lambda: lines(f"{self.file}-body")), ["[2, 'repaired']"])

    def test_a_poll_that_has_given_up_completes_its_chord_after_a_redrive(self):
        self.open(track="8s")
        self.work()
        early = self.s("add", 1, 1).delay()
        early.get(timeout=LIMIT_SECONDS)
        late, body = self.s("broken_until", self.file).delay(), self.s("write", f"{self.file}-body")
        body.freeze()
        options = {"result": [early.as_tuple(), late.as_tuple()], "warren_broken": time.time() - 86_395}
        poll = self.app.send_task("celery.chord_unlock", ["group", body], options, retries=5)
        until("Monday", lambda: self.dead_letters() == 2 and not self.vhost.states(poll.id))
        note(self.file, "repaired")
        administer("POST", "queues", self.vhost.name, "failed", "redrive", body={})
        self.assertEqual(until("body", lambda: lines(f"{self.file}-body")), ["[2, 'repaired']"])

    def test_a_chord_waits_for_a_slow_task_but_not_for_a_lost_one(self):
        self.open(track="4s")
        self.work()
        self.s("add", 1, 1).delay().get(timeout=LIMIT_SECONDS)
        slow = self.s("add", 1, 1).set(countdown=6) | self.s("add", 1)
        self.vhost.declare("nowhere", {"x-max-length": 0})
        lost = self.s("add", 1, 1).set(queue=Queue("nowhere", no_declare=True))
        for last in slow, lost:
            chord([self.s("add", 1, 1), last], self.s("write", self.file)).delay()
        self.assertEqual(until("body", lambda: lines(self.file)), ["[2, 3]"])
        self.assertEqual(until("failed poll", self.dead_letters), 1)

    def test_a_chord_waits_for_a_task_in_a_queue_without_states(self):
        self.open(track="4s")
        self.vhost.declare(
            "slow", {"x-message-ttl": 9_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "celery"}
        )
        self.work(task_routes={"add": {"queue": "slow"}})
        self.s("now").delay().get(timeout=LIMIT_SECONDS)
        header = [self.s("add", 1, i).set(queue=Queue("slow", no_declare=True)) for i in (1, 2)]
        self.assertEqual(chord(header, self.s("total")).delay().get(timeout=LIMIT_SECONDS), 5)

    def test_a_poll_that_has_read_no_results_for_a_day_fails(self):
        self.open()
        self.work(result_backend_transport_options={"queue": "failed"})
        times = dict.fromkeys(["warren_since", "warren_unread"], time.time() - 86_401)
        options = {"result": [self.app.AsyncResult("part").as_tuple()], **times}
        poll = self.app.send_task("celery.chord_unlock", ["group", self.s("total")], options, retries=5)
        self.assertRegex(self.end_of(poll)[1], "^raised NoResults")


class Revoked(Scene):
    def test_a_task_is_cancelled_with_any_backend(self):
        for backend in "rpc://", "cache+memory://", "disabled":
            self.open(result_backend=backend)
            result = self.s("add", 1, 1).delay()
            result.revoke()
            self.assertEqual(self.end_of(result)[0], "cancelled")
            if backend != "disabled":
                until("state", lambda result=result: result.state == "REVOKED")

    def test_the_caller_announces_a_cancelled_task_once_as_a_worker_would(self):
        seen = []

        def on_revoked(sender, request, **_):
            seen.append((sender.name, request.id, list(request.args), request.group, request.chord["task"]))

        signals.task_revoked.connect(on_revoked)
        self.addCleanup(signals.task_revoked.disconnect, on_revoked)
        for settings in {}, {"task_protocol": 1}, {"task_compression": "gzip"}:
            self.open(result_backend="disabled", **settings)
            for length, options in (1, {"countdown": 60}), (1, {"retries": 2}), (600_000, {}):
                result = self.s("add", "x" * length, "é").apply_async(group_id="g", chord=self.s("total"), **options)
                result.revoke()
                result.revoke()
                self.assertEqual(seen, [("add", result.id, ["x" * length, "é"], "g", "total")])
                seen.clear()

    def test_a_caller_that_the_api_refuses_gets_a_warning(self):
        self.open(result_backend="disabled")
        self.app.control.broadcast("ping")
        administer("PUT", "users", self.vhost.user, body={"password": "another one", "tags": ""})
        until(
            "refusal",
            lambda: all(
                Api(self.app, f"http://127.0.0.1:{port + 10_000}").ask("GET", "whoami")[0] == 401
                for port in CLUSTER["amqp"]
            ),
        )
        with self.assertLogs("warren_celery") as logs:
            self.app.control.revoke("payment")
        self.assertIn("not cancelled in its queue", logs.output[-1])
