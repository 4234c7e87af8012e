"""The application of the workers: a task for Celery, and a handler for `warren work`. Both report each run to tally.py."""

import os
from urllib.request import urlopen

from celery import Celery
from flask import Flask, request

import warren_celery

celery = Celery("jobs", broker=os.environ.get("BROKER_URL"))
warren_celery.setup(celery, leases=True)
handler = Flask(__name__)


def run(queue: str, job: str) -> None:
    for event in ("run", "end"):
        urlopen(f"http://tally:8080/{event}/{queue}/{job}").close()


@celery.task(ignore_result=True)
def task(job: str) -> None:
    run("celery", job)


@handler.post("/")
def report() -> str:
    run("reports", request.headers["webhook-id"])
    return "done"
