"""Publishes batches of jobs, decides how long each job runs, and counts the runs."""

import random
from collections import Counter
from threading import Event
from uuid import uuid4

from flask import Flask
from jobs import celery, task

QUEUES = ("celery", "reports")
# Enough to keep all workers busy for more than five minutes.
BATCH = 300
# Longer than a stopping node waits, so that only its lease keeps a job.
JOB_SECONDS = (30, 45)

app = Flask(__name__)
published: dict[str, set[str]] = {queue: set() for queue in QUEUES}
runs: dict[str, list[str]] = {queue: [] for queue in QUEUES}
ended: dict[str, set[str]] = {queue: set() for queue in QUEUES}
hurry = Event()


@app.get("/publish")
def publish() -> dict[str, int]:
    hurry.clear()
    for queue in QUEUES:
        published[queue], runs[queue], ended[queue] = {str(uuid4()) for _ in range(BATCH)}, [], set()
    with celery.connection_for_write() as connection:
        producer = connection.Producer()
        for job in published["celery"]:
            task.apply_async([job], producer=producer)
        for job in published["reports"]:
            producer.publish({}, routing_key="reports", message_id=job)
    return {}


@app.get("/run/<queue>/<job>")
def run(queue: str, job: str) -> dict[str, int]:
    runs[queue].append(job)
    hurry.wait(random.uniform(*JOB_SECONDS))
    return {}


@app.get("/end/<queue>/<job>")
def end(queue: str, job: str) -> dict[str, int]:
    ended[queue].add(job)
    return {}


@app.get("/hurry")
def end_jobs_at_once() -> dict[str, int]:
    hurry.set()
    return {}


@app.get("/counts")
def counts() -> dict[str, dict[str, int]]:
    return {
        queue: {
            "running": len(set(runs[queue]) - ended[queue]),
            "unfinished": len(published[queue] - ended[queue]),
            "repeated": sum(count - 1 for count in Counter(runs[queue]).values()),
        }
        for queue in QUEUES
    }
