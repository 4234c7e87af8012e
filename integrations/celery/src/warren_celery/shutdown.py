"""At a warm shutdown, Celery's prefork pool forgets each task whose process has not yet reported its start.

That process still runs the task. Nobody would acknowledge it, so it would run again. The pool therefore keeps it.
"""

from __future__ import annotations

from typing import Any

from celery import Celery, signals


def _keep_sent_tasks(pool: Any) -> None:
    flush, jobs = pool.flush, pool._pool._cache

    def flush_unsent() -> None:
        sent = {key: job for key, job in jobs.items() if job._write_to and not job._accepted}
        flush()
        jobs.update((key, job) for key, job in sent.items() if job._write_to._is_alive())

    pool.flush = flush_unsent


def finish_sent_tasks(app: Celery) -> None:
    def on_ready(sender: Any, **_: Any) -> None:
        if sender.app is app and hasattr(getattr(sender.pool, "_pool", None), "flush"):
            _keep_sent_tasks(sender.pool)

    signals.worker_ready.connect(on_ready, weak=False)
