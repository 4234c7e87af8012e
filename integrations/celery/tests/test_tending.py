"""The prefork pool while Celery reconnects. These tests need no node."""

import unittest
from types import SimpleNamespace

from celery import Celery
from celery.concurrency import prefork
from kombu.asynchronous import Hub
from kombu.asynchronous.semaphore import LaxBoundedSemaphore

from warren_celery import internals


class Tending(unittest.TestCase):
    def test_a_task_that_is_dropped_keeps_no_slot(self):
        """The timer of its ETA has outlasted the connection."""
        app, hub, slots = Celery(broker="memory://", set_as_current=False), Hub(), LaxBoundedSemaphore(1)
        pool = prefork.TaskPool(1, app=app, initargs=(app, "test"), threads=False, semaphore=slots, putlocks=False)
        pool.start()
        self.addCleanup(hub.close)
        self.addCleanup(pool.terminate)
        consumer = SimpleNamespace(pool=pool, hub=hub, controller=SimpleNamespace(semaphore=slots))
        internals.keep_running_jobs(consumer)
        pool.register_with_event_loop(hub)
        jobs = []
        hub.call_later(0, slots.acquire, lambda: jobs.append(pool.apply_async(abs, args=(1,))))
        internals.tend_pool(consumer)
        self.assertEqual((len(jobs), len(pool._pool.outbound_buffer), slots.value), (1, 0, 1))
