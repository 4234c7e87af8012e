"""A Celery application for the table of job ids. As a program, it publishes the tasks in its argument."""

import json
import os
import sys

from celery import Celery

app = Celery("job_ids_tasks", broker=os.environ["BROKER"])
app.conf.broker_transport_options = {"confirm_publish": True}
if os.environ["SETUP"] == "warren":
    import warren_celery

    warren_celery.setup(app, results=False)


@app.task(bind=True, name="pay")
def pay(self):
    if self.request.retries < 3:
        raise self.retry(countdown=self.request.retries * 0.05)
    print("paid", file=sys.__stdout__, flush=True)


if __name__ == "__main__":
    for options in json.loads(sys.argv[1]):
        app.send_task("pay", **options)
