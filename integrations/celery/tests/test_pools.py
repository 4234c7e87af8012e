"""No pool idles while tasks wait."""

import itertools

from cluster import LIMIT_SECONDS, worker
from scene import Scene

TASKS = 20


class Pools(Scene):
    def test_the_next_task_follows_at_once(self):
        """A loop that sleeps through each acknowledgement makes a pause of one or two seconds after each task."""
        for pool in "threads", "gevent":
            with self.subTest(pool=pool):
                self.open()
                results = [self.s("nap", 0.05).delay() for _ in range(TASKS)]
                with worker(self.settings, 1, pool, more=["-E"]):
                    times = [one.get(timeout=LIMIT_SECONDS) for one in results]
                pauses = [later - earlier for earlier, later in itertools.pairwise(times)]
                self.assertLess(sorted(pauses)[TASKS // 2], 0.7)
