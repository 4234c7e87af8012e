"""The documents' samples for Celery and pika: arguments are a file with their texts and three broker URLs; one line per behaviour."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

import pika
from behaviours import Behaviours, check

with open(sys.argv[1], encoding="utf-8") as file:
    samples = json.load(file)
urls = sys.argv[2:5]
behaviours = Behaviours()
LIMIT_SECONDS = 60


class Unforeseen(Exception):
    pass


TASKS = """
import time

import warren_celery

warren_celery.setup(app)


@app.task(bind=True)
def make_report(self, month, seconds=0):
    self.update_state(state="PROGRESS", meta={"percent": 40})
    time.sleep(seconds)
    if month == "smarch":
        raise ValueError(month)
    return {"month": month}
"""


@behaviours.add("celery-finds-results-without-another-server")
def _():
    examples = os.path.join(os.path.dirname(__file__), "../../examples/celery")
    with tempfile.TemporaryDirectory() as folder:
        shop = f"from celery import Celery\napp = Celery('shop', broker={urls})\n{TASKS}"
        shutil.copytree(examples, folder, dirs_exist_ok=True)
        with open(os.path.join(folder, "shop.py"), "w", encoding="utf-8") as file:
            file.write(shop)
        sys.path.insert(0, folder)
        from celery.exceptions import TimeoutError
        from page import web
        from shop import app, make_report

        client = web.test_client()

        def shows(task, text):
            end = time.time() + LIMIT_SECONDS
            while text not in (answer := client.get(f"/reports/{task}").text):
                check(time.time() < end, f"{answer} instead of {text}")
                time.sleep(0.05)

        # As the program `celery` does, `-P` does not add the folder to the path of imports.
        command = [sys.executable, "-P", "-m", "celery", "-A", "shop", "worker", "-c", "1", "-l", "CRITICAL"]
        worker = subprocess.Popen(
            command, cwd=folder, env={**os.environ, "C_FORCE_ROOT": "1"}, stdout=subprocess.DEVNULL
        )
        try:
            task = client.post("/reports").json["task"]
            check(make_report.AsyncResult(task).get(timeout=LIMIT_SECONDS) == {"month": "december"}, "another result")
            # Workers do this for each revoked task.
            app.backend.mark_as_revoked(task, reason="revoked", store_result=True)
            shows(task, "SUCCESS: {&#39;month&#39;: &#39;december&#39;}")
            failed = make_report.delay("smarch")
            try:
                failed.get(timeout=LIMIT_SECONDS)
                check(False, "the failure is lost")
            except ValueError:
                check(failed.status == "FAILURE", failed.status)
            busy = make_report.delay("january", 600)
            shows(busy.id, "PROGRESS: {&#39;percent&#39;: 40}")
            waiting = make_report.delay("february")
            try:
                waiting.get(timeout=1)
                check(False, "the worker does two tasks at once")
            except TimeoutError:
                check(waiting.status == "PENDING", waiting.status)
            for task in waiting.id, busy.id:
                client.delete(f"/reports/{task}")
                shows(task, "REVOKED")
            check(
                make_report.delay("march").get(timeout=LIMIT_SECONDS) == {"month": "march"}, "the worker is still busy"
            )
            shows("never%20was%3Fwait=x", "PENDING")
        finally:
            os.kill(worker.pid, signal.SIGTERM)
            worker.wait(LIMIT_SECONDS)
    channel = pika.BlockingConnection(pika.URLParameters(urls[0])).channel()
    _, _, failed = channel.basic_get("celery.failed", auto_ack=True)
    for queue in ("celery", "celery.failed"):
        channel.queue_delete(queue)
    check(b"smarch" in (failed or b""), f"the dead letter is {failed}")


@behaviours.add("pika-continues-a-long-job")
def _():
    channel = pika.BlockingConnection(pika.URLParameters(urls[0])).channel()
    channel.queue_declare("mails", durable=True)
    job = pika.BasicProperties(message_id="news", delivery_mode=2)
    channel.basic_publish("", "mails", json.dumps({"receivers": list(range(250))}), job)
    sample = samples["docs/use/long-jobs.md, Python"].replace(
        "amqp://shop:secret@10.0.0.1:5672", f"{urls[0]}/%2F?heartbeat=2"
    )
    sent, around = [], {}

    def send(receiver):
        sent.append(receiver)
        if len(sent) == 50:
            time.sleep(8)  # four heartbeat intervals
        if len(sent) == 230:
            raise Unforeseen()
        if len(sent) == 280:
            threading.Thread(target=around["channel"].close).start()

    around["send"] = send
    exec(sample, around)
    check(sent[229:232] == [229, 200, 201] and sent[-1] == 249, f"{len(sent)} mails, {sent[228:233]}")


behaviours.run()
