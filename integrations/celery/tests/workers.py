"""No task, refusal or node ends or hangs a worker, and its warm shutdown acknowledges each task when it ends."""

import builtins
import time
from pathlib import Path

from celery import Celery
from cluster import CLUSTER, LIMIT_SECONDS, PERMISSIONS, Proxy, administer, until, worker
from scene import Scene
from shop import lines

import warren_celery

ERRORS = [name for name, one in vars(builtins).items() if isinstance(one, type) and issubclass(one, BaseException)]


class Workers(Scene):
    def test_each_built_in_exception_fails_only_its_task(self):
        for pool in "prefork", "threads", "solo":
            self.open()
            self.stack.enter_context(worker(self.settings, pool=pool))
            names = [*ERRORS, "CancelledError", "Unspeakable", "Reject"]
            results = [self.s("raises", name).delay() for name in names]
            results += [self.s("bad_handler", name).delay() for name in ("MemoryError", "SystemExit")]
            for name, result in zip([*names, "MemoryError", "SystemExit"], results, strict=True):
                with self.subTest(pool=pool, name=name):
                    state, reason = self.end_of(result)
                    self.assertEqual(state, "failed")
                    self.assertIn(
                        {"Reject": "refused"}.get(name, getattr(builtins, name, type(name, (), {})).__name__), reason
                    )
                    self.assertTrue(name == "Reject" or result.state == "FAILURE")
            self.assertEqual(self.s("add", 1, 2).delay().get(timeout=LIMIT_SECONDS), 3)

    def test_a_task_without_its_headers_or_arguments_is_a_dead_letter(self):
        self.open()
        self.work()
        with self.app.producer_or_acquire() as producer:
            for name, headers in (
                ("no id", {"task": "add"}),
                ("short", {"task": "add", "id": "a"}),
                ("odd", {"task": "b"}),
            ):
                producer.publish([], "celery", headers=headers, message_id=name)
                self.assertEqual(self.end_of(self.app.AsyncResult(name))[0], "failed")
        self.assertEqual(self.s("add", 1, 2).delay().get(timeout=LIMIT_SECONDS), 3)

    def test_failures_that_the_main_process_cannot_store_are_not_pending(self):
        self.open()
        self.work(result_backend=f"warren_celery:Results+http://nobody:x@127.0.0.1:{CLUSTER['amqp'][0] + 10_000}")
        for result, text in (self.app.send_task("loyalty"), "NotRegistered"), (self.s("hang").delay(), "TimeLimit"):
            with self.assertRaisesRegex(warren_celery.WarrenError, text):
                result.get(timeout=LIMIT_SECONDS)
        self.assertEqual(self.s("add", 1, 2).delay().get(timeout=LIMIT_SECONDS), 3)

    def test_a_publish_after_a_refused_one_is_confirmed(self):
        self.open()
        self.stack.enter_context(worker({**self.settings, "send_seconds": 1}, processes=1))
        self.end_of(self.s("now").delay())
        administer("PUT", "permissions", self.vhost.name, self.vhost.user, body={**PERMISSIONS, "write": "celery"})
        app = self.stack.enter_context(Celery(set_as_current=False))
        app.conf.update(broker_url=f"amqp://127.0.0.1:{CLUSTER['amqp'][0]}", task_queues=self.app.conf.task_queues)
        with app.connection_for_write(virtual_host=self.vhost.name) as connection:
            refused = app.send_task("pay", [self.file, 1], task_id="refused", connection=connection)
        self.assertIn("ACCESS_REFUSED", self.end_of(refused)[1])
        administer("PUT", "permissions", self.vhost.name, self.vhost.user, body=PERMISSIONS)
        self.assertEqual(self.s("pay", self.file, 1).delay().get(timeout=LIMIT_SECONDS), 1)

    def test_a_worker_whose_greeting_is_refused_connects_again(self):
        self.open()
        # The control queue of another worker refuses the greeting in the same way while its node fails.
        self.vhost.declare("celery.refusing", {"x-max-length": 0, "x-overflow": "reject-publish"})
        self.vhost.declare("celery.greetings", {})
        channel = self.stack.enter_context(self.app.connection()).default_channel
        exchange = self.app.control.mailbox.exchange(channel)
        exchange.declare()
        for queue in "celery.refusing", "celery.greetings":
            channel.queue_bind(queue, exchange.name)
        self.work()
        until("second greeting", lambda: channel.queue_declare("celery.greetings", passive=True).message_count >= 2)
        channel.queue_delete("celery.refusing")
        self.assertEqual(self.s("add", 1, 2).delay().get(timeout=LIMIT_SECONDS), 3)

    def test_a_worker_and_its_processes_leave_a_node_that_hangs(self):
        self.open()
        node = Proxy(self.stack, CLUSTER["amqp"][0])
        api = f"warren_celery:Results+http://127.0.0.1:{CLUSTER['amqp'][0] + 10_000}"
        urls = [self.vhost.url("amqp", node.address), self.vhost.urls[1]]
        settings = {**self.settings, "broker_url": urls, "broker_heartbeat": 5, "result_backend": api}
        self.stack.enter_context(worker(settings, processes=1))
        for _ in range(2):
            self.assertEqual((self.s("add", 1, 1) | self.s("add", 1)).delay().get(timeout=2 * LIMIT_SECONDS), 3)
            node.hang()

    def test_a_warm_shutdown_acknowledges_each_task_when_it_ends(self):
        for pool in "prefork", "threads":
            self.open(broker_heartbeat=2)
            process = self.stack.enter_context(worker(self.settings, processes=4, pool=pool))
            long, short, failing = (
                self.s(name, f"{self.file}-{i}").delay() for i, name in enumerate(["report", "report", "fails_late"])
            )
            until("starts", lambda results=(long, short): all(one.state == "PROGRESS" for one in results))
            until("start", lambda: lines(f"{self.file}-2"))
            process.terminate()
            with self.app.connection() as connection:
                channel = connection.default_channel
                until("stop", lambda channel=channel: channel.queue_declare("celery", passive=True).consumer_count == 0)
            # The broker would close a connection without heartbeats meanwhile.
            time.sleep(7)
            for i in 1, 2:
                Path(f"{self.file}-{i}").write_text("go on")
            self.assertEqual([self.end_of(one)[0] for one in (short, failing)], ["done", "failed"])
            Path(f"{self.file}-0").touch()
            self.assertEqual((process.wait(LIMIT_SECONDS), self.end_of(long)[0]), (0, "done"))
