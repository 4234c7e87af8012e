"""The plans of a worker no longer hold: it dies while it sends a chord, or its postponed tasks are purged."""

from celery import chord
from cluster import LIMIT_SECONDS, administer, until
from shop import lines
from test_defaults import NewScene

from warren_celery.chords import MEMBERS_MAX


class Plans(NewScene):
    def test_a_chord_that_is_sent_again_after_a_crash_has_one_body(self):
        for size in 2, MEMBERS_MAX + 1:
            with self.subTest(size=size):
                self.open_new()
                self.work(dies_after_poll=f"{self.file}-died")
                self.get(self.s("now") | chord([self.s("add", i) for i in range(size)], self.s("write", self.file)))
                until("the end of the polls", lambda: self.queue("celery")["messages"] == 0)
                self.assertEqual((len(lines(f"{self.file}-died")), len(lines(self.file))), (1, 1))

    def test_the_turns_of_purged_tasks_go_to_new_ones(self):
        self.open_new(task_annotations={"add": {"rate_limit": "1/s"}})
        self.work("--logfile", log := f"{self.file}.log", "--loglevel", "info")
        self.get(self.s("now"))
        last = [self.s("add", 1, i).delay() for i in range(2 * LIMIT_SECONDS)][-1]
        # A task gets a distant turn at its second delivery.
        until("turns", lambda: sum(f"{last.id}] received" in line for line in lines(log)) >= 2)
        administer("DELETE", "queues", self.vhost.name, "celery", "contents")
        results = [self.s("add", 2, i).delay() for i in range(4)]
        self.assertEqual([one.get(timeout=LIMIT_SECONDS) for one in results], [2, 3, 4, 5])
