"""A test that runs alone, because the line `kill QUEUE` on standard output kills the node that leads the queue."""

import os
import unittest

from celery import chord
from cluster import DEDUPLICATION, LIMIT_SECONDS, Vhost, until, worker
from shop import make_app

TASKS = int(os.environ.get("WARREN_TEST_TASKS", "200"))
# The lease of the killed worker begins again with each leader, the last of which is the restarted node.
LEASE_SECONDS = 30


class Outage(unittest.TestCase):
    def test_a_chord_gives_its_result_although_a_worker_and_a_node_are_killed(self):
        vhost = Vhost()
        vhost.declare("celery.outage", {"x-track": "1D", **DEDUPLICATION})
        settings = {"broker_url": vhost.urls, "task_default_queue": "celery.outage"}
        app = make_app(settings)
        result = chord([app.tasks["add"].s(i, 1) for i in range(TASKS)], app.tasks["total"].s()).delay()
        members = result.parent.results
        with worker(settings):
            until("first results", members[TASKS // 10].ready)
        with worker(settings):
            until("more results", members[TASKS // 3].ready)
            print("kill celery.outage", flush=True)
            self.assertEqual(result.get(timeout=LIMIT_SECONDS + LEASE_SECONDS), TASKS * (TASKS + 1) // 2)
