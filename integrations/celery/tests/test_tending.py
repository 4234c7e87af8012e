"""The prefork pool while Celery reconnects. These tests need no node."""

import signal
import unittest
from types import SimpleNamespace

from celery import Celery
from celery.concurrency import prefork
from celery.worker import state
from kombu.asynchronous import Hub
from kombu.asynchronous.semaphore import LaxBoundedSemaphore

from warren_celery import internals


class Request:
    def __init__(self, task_id):
        self.id = task_id
        state.task_reserved(self)


class Tending(unittest.TestCase):
    def test_a_task_that_is_dropped_keeps_no_slot_and_is_not_reserved(self):
        """The timer of its ETA has outlasted the connection. Another task runs meanwhile."""
        app, hub, slots = Celery(broker="memory://", set_as_current=False), Hub(), LaxBoundedSemaphore(2)
        pool = prefork.TaskPool(2, app=app, initargs=(app, "test"), threads=False, semaphore=slots, putlocks=False)
        pool.start()
        self.addCleanup(hub.close)
        self.addCleanup(pool.terminate)
        self.addCleanup(state.reset_state)
        consumer = SimpleNamespace(pool=pool, hub=hub, controller=SimpleNamespace(semaphore=slots))
        internals.keep_running_jobs(consumer)
        pool.register_with_event_loop(hub)
        running, dropped = Request("running"), Request("dropped")
        job = pool.apply_async(signal.pause, correlation_id=running.id)
        while not job.accepted():
            next(hub.loop)
        jobs = []
        hub.call_later(0, slots.acquire, lambda: jobs.append(pool.apply_async(abs, (1,), correlation_id=dropped.id)))
        internals.tend_pool(consumer)
        self.assertEqual((len(jobs), len(pool._pool.outbound_buffer), slots.value), (1, 0, 2))
        self.assertEqual(list(state.reserved_requests), [running])
