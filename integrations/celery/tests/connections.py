"""No process stays with a connection that has ended or is silent, and the end of one connection spares the others."""

import threading
import time
from pathlib import Path
from unittest.mock import patch

from cluster import CLUSTER, LIMIT_SECONDS, Proxy, administer, until
from lease_scene import LeaseScene
from shop import lines, make_app

from warren_celery import hung_nodes, internals

SILENCE_SECONDS = 4
# The class and the method of `basic.ack`, with the length of its frame.
CONFIRM = b"\x00\x00\x00\x0d\x00\x3c\x00\x50"
# The frame of `connection.blocked` with an empty reason.
BLOCKED = b"\x01\x00\x00\x00\x00\x00\x05\x00\x0a\x00\x3c\x00\xce"


class Publishers(LeaseScene):
    def publisher(self, *more_urls):
        self.open()
        self.stack.enter_context(patch.object(hung_nodes, "SILENCE_SECONDS", SILENCE_SECONDS))
        self.proxy = Proxy(self.stack, CLUSTER["amqp"][0])
        urls = [self.vhost.url("amqp", self.proxy.address), *(self.vhost.urls[i] for i in more_urls)]
        app = make_app({"broker_url": urls})
        return lambda: app.tasks["add"].delay(1, 2)

    def test_a_publisher_leaves_a_silent_node_behind_a_load_balancer(self):
        publish = self.publisher()
        publish()
        self.proxy.abandon()
        self.assertEqual(self.vhost.states(publish().id)[0]["state"], "waiting")

    def test_a_publisher_gets_past_a_silent_first_address(self):
        publish = self.publisher(1)
        self.proxy.hang()
        self.assertEqual(self.vhost.states(publish().id)[0]["state"], "waiting")

    def test_a_publisher_waits_for_the_late_confirm_of_a_node_that_answers(self):
        publish = self.publisher()
        self.proxy.swallows = CONFIRM
        self.check_that_it_waits(publish)

    def test_a_publisher_waits_while_it_is_blocked(self):
        publish = self.publisher()
        publish()
        self.proxy.abandon()
        self.proxy.tell_clients(BLOCKED)
        self.check_that_it_waits(publish)

    def check_that_it_waits(self, publish):
        thread = threading.Thread(target=publish, daemon=True)
        thread.start()
        thread.join(2.5 * SILENCE_SECONDS)
        self.assertEqual((thread.is_alive(), self.proxy.passed().count("AMQP\0")), (True, 1))
        self.proxy.swallows = None
        self.proxy.cut()
        thread.join(LIMIT_SECONDS)
        self.assertFalse(thread.is_alive())


class Workers(LeaseScene):
    def monitor(self):
        """Returns a function that tells whether a task's success was reported."""
        seen = set()
        connection = self.stack.enter_context(self.app.connection())
        receiver = self.app.events.Receiver(connection, {"task-succeeded": lambda event: seen.add(event["uuid"])})
        is_ready = threading.Event()
        receiver.on_consume_ready = lambda *_, **__: is_ready.set()
        thread = threading.Thread(target=receiver.capture, kwargs={"wakeup": False}, daemon=True)
        thread.start()
        self.stack.callback(thread.join)
        self.stack.callback(setattr, receiver, "should_stop", True)
        self.assertTrue(is_ready.wait(LIMIT_SECONDS))
        return lambda result: result.id in seen

    def start_with_events(self, pool, **options):
        """Returns `monitor`'s function, and the proxy of the connection for events."""
        self.open()
        is_told, events = self.monitor(), Proxy(self.stack, CLUSTER["amqp"][2])
        url = self.vhost.url("amqp", events.address)
        self.start(pool, broker_write_url=url, worker_send_task_events=True, **options)
        return is_told, events

    def test_the_connection_for_events_is_replaced_alone(self):
        for pool in "prefork", "gevent":
            is_told, events = self.start_with_events(pool, silence_seconds=SILENCE_SECONDS)
            for count, end in enumerate((events.cut, events.abandon), 1):
                end()
                until("loss", lambda count=count: len(self.logged("connection for events")) == count)
                result = self.s("add", 1, 2).delay()
                until("event", lambda result=result, is_told=is_told: is_told(result))
            self.assertEqual(self.logged("Connection to broker lost"), [])

    def test_after_a_reconnect_only_the_new_connection_for_events_is_watched(self):
        """The countdown gives a timer from before the reconnect the time to report the closed connection."""
        for pool in "prefork", "gevent":
            with self.subTest(pool=pool):
                is_told, events = self.start_with_events(pool)
                for count in 1, 2:
                    events.cut()
                    until("loss", lambda count=count: len(self.logged("connection for events")) >= count)
                    result = self.s("add", 1, 2).delay()
                    until("event", lambda result=result, is_told=is_told: is_told(result))
                    self.proxy.cut()
                    until("reconnect", lambda count=count: len(self.logged("Connection to broker lost")) >= count)
                    result = self.s("add", 1, 2).apply_async(countdown=4)
                    until("event", lambda result=result, is_told=is_told: is_told(result))
                    self.assertEqual(len(self.logged("connection for events")), count)

    def test_tasks_run_while_the_connection_for_events_is_refused(self):
        """The countdown lets a heartbeat, or the worker's first event, come before the task."""
        for pool, more in ("prefork", []), ("gevent", []), ("prefork", ["--without-heartbeat"]):
            with self.subTest(pool=pool, more=more):
                is_told, events = self.start_with_events(pool, more=more)
                events.refuses = True
                events.cut()
                until("loss", lambda: self.logged("connection for events"))
                result = self.s("add", 1, 2).apply_async(countdown=3)
                self.assertEqual(self.end_of(result), ("done", None))
                events.refuses = False
                until("event", lambda result=result, is_told=is_told: is_told(result))

    def hang_events(self, pool, **options):
        """Returns a function with the times of the attempts to replace the connection for events."""
        _, events = self.start_with_events(pool, **options)
        before = len(events.accepted_at)
        events.refuses = True
        events.cut()
        events.hang()
        until("attempt", lambda: events.accepted_at[before:])
        events.refuses = False
        since = time.monotonic()
        return lambda: [at for at in events.accepted_at if at > since]

    def test_a_worker_pauses_after_a_connection_for_events_that_hangs(self):
        attempts = self.hang_events("prefork", broker_connection_timeout=1)
        until("two attempts", lambda: len(attempts()) >= 2)
        self.assertGreater(attempts()[1] - attempts()[0], 4)

    def test_with_gevent_a_task_runs_while_a_connection_for_events_hangs(self):
        attempts = self.hang_events("gevent", silence_seconds=10 * LIMIT_SECONDS)
        until("attempt", attempts)
        self.assertEqual(self.end_of(self.s("add", 1, 2).delay()), ("done", None))

    def test_only_the_newest_unsent_events_are_kept(self):
        for buffer_group in None, ["task"]:
            with self.subTest(buffer_group=buffer_group):
                self.open()
                is_told, connection = self.monitor(), self.stack.enter_context(self.app.connection())
                dispatcher = self.app.events.Dispatcher(connection, buffer_group=buffer_group)
                dispatcher.producer.revive(connection.default_channel)
                connection.collect()
                results = [self.app.AsyncResult(str(i)) for i in range(5)]
                for result in results:
                    dispatcher.send("task-succeeded", uuid=result.id)
                self.assertEqual(internals.drop_old_events(dispatcher, 2), 3)
                dispatcher.producer.revive(connection.default_channel)
                dispatcher.flush()
                until("event", lambda results=results, is_told=is_told: is_told(results[-1]))
                self.assertEqual([is_told(result) for result in results], [False, False, False, True, True])

    def test_dropped_events_are_counted_and_logged(self):
        """Each task has three events."""
        for pool in "prefork", "gevent":
            with self.subTest(pool=pool):
                is_told, events = self.start_with_events(pool, more=["--without-heartbeat"], unsent_events_max=3)
                events.refuses = True
                events.cut()
                until("loss", lambda: self.logged("connection for events"))
                for _ in range(5):
                    self.end_of(last := self.s("add", 1, 2).delay())
                until("warning", lambda: self.logged("has more than 3 unsent events"))
                events.refuses = False
                self.assertIn("has dropped 12 events", until("count", lambda: self.logged("has dropped"))[0])
                until("event", lambda last=last, is_told=is_told: is_told(last))

    def test_a_leased_task_sends_its_last_event(self):
        """Events are enabled as Flower does it. One task ends without a connection, and one after the reconnect."""
        for pool in "prefork", "threads":
            self.open()
            is_told = self.monitor()
            self.start(pool)
            until("events", lambda: self.app.control.enable_events(reply=True, limit=1))
            results = [self.hold("meanwhile"), self.hold("afterwards")]
            self.cut(2)
            self.proxy.refuses = True
            self.proxy.cut()
            self.let_go("meanwhile")
            until("the end", lambda: self.logged("succeeded"))
            self.proxy.refuses = False
            self.end_of(results[0])
            self.end_of(self.s("add", 1, 2).delay())
            self.let_go("afterwards")
            until("events", lambda results=results, is_told=is_told: all(map(is_told, results)))

    def test_a_worker_notices_a_connection_that_ends_before_its_loop_begins(self):
        """Gossip is off, so that the close is the first thing that the worker's loop reads."""
        self.open()
        self.start(waits_when_ready=self.file, more=["--without-gossip"])
        for one in until("consumer", lambda: administer("GET", "consumers", self.vhost.name)):
            if one["queue"]["name"] == "celery":
                administer("DELETE", "connections", one["channel_details"]["connection_name"])
        until("close", lambda: "CONNECTION_FORCED" in self.proxy.passed())
        Path(self.file).touch()
        until("reconnect", lambda: len(self.logged("Connected to")) == 2, seconds=20)
        self.assertEqual(self.end_of(self.s("add", 1, 2).delay())[0], "done")

    def test_a_worker_takes_tasks_while_the_node_holds_its_last_connection(self):
        """The old connection still owns the worker's control queue, and can get two of the three tasks."""
        for pool in "prefork", "gevent":
            with self.subTest(pool=pool):
                self.open()
                self.start(pool, processes=2)
                until("answer", lambda: self.app.control.ping(limit=1))
                tell_node = self.proxy.drop_clients()
                results = [self.s("add", 1, 2).delay() for _ in range(3)]
                until("result", lambda results=results: any(one.ready() for one in results), seconds=20)
                tell_node()
                until("answer", lambda: self.app.control.ping(limit=1), seconds=20)
                self.assertEqual(len(self.logged("Connection to broker lost")), 1)

    def test_a_task_that_exceeds_the_acknowledgement_timeout_fails_alone(self):
        for leases in True, False:
            self.open()
            policy = {"pattern": "^celery$", "definition": {"consumer-timeout": 15_000}, "apply-to": "queues"}
            administer("PUT", "policies", self.vhost.name, "timeout", body=policy)
            self.start(processes=4, leases=leases)
            self.hold("hangs")
            time.sleep(12)
            neighbour = self.hold("neighbour")
            until("second run", lambda: len(self.runs("hangs")) == 2)
            until("second run", lambda leases=leases: leases or len(self.runs("neighbour")) == 2)
            self.let_go("neighbour")
            self.assertEqual((self.end_of(neighbour)[0], len(self.runs("neighbour"))), ("done", 1 if leases else 2))

    def test_a_refused_password_is_tried_once_by_all_processes(self):
        self.open()
        http, amqp = Proxy(self.stack, CLUSTER["amqp"][1] + 10_000), Proxy(self.stack, CLUSTER["amqp"][1])
        settings = {"broker_write_url": self.vhost.url("amqp", amqp.address), "send_seconds": 1}
        self.start(result_backend=f"warren_celery:Results+http://{http.address}", **settings)
        results = [self.hold(name, link=self.s("write", self.file)) for name in "abc"]
        administer("PUT", "users", self.vhost.user, body={"password": "new", "tags": ""})
        for name, result in zip("abc", results, strict=True):
            self.let_go(name)
            self.assertIn("the task itself has succeeded", self.end_of(result)[1])
        self.assertEqual((http.passed().count("HTTP/1.1 401"), amqp.passed().count("ACCESS_REFUSED")), (1, 1))
        self.assertEqual(lines(self.file), [])

    def test_the_retry_after_a_lost_process_is_no_dead_letter_and_no_duplicate(self):
        self.open()
        self.work(task_retry_on_worker_lost=True, task_annotations={"crash_once": {"default_retry_delay": 0}})
        for submission in "first", "second":
            file = f"{self.file}-{submission}"
            result = self.s("crash_once", file).apply_async(task_id="order", message_id=submission)
            until("second attempt", lambda file=file: len(lines(file)) == 2)
            self.assertEqual(result.get(timeout=LIMIT_SECONDS), "survived")
            result.forget()
        self.assertEqual(self.dead_letters(), 0)
