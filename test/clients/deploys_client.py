"""A deploy and a rollback with workers of pika and Celery: arguments are three broker URLs; one line per behaviour on standard output.

With `worker URL QUEUE RELEASE`, the program is a worker of pika, which prints its release and its jobs.
"""

import os
import subprocess
import sys
import threading
import time

import pika

HERE = os.path.dirname(os.path.abspath(__file__))
LIMIT_SECONDS = 60
JOBS = 10


def work(url, queue, release):
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    channel.basic_qos(prefetch_count=1)

    def take(channel, method, _, body):
        channel.basic_ack(method.delivery_tag)
        # The worker may be stopped as soon as it has printed. This round trip shows that the node has the acknowledgement.
        channel.basic_qos(prefetch_count=1)
        os.write(1, f"{release} {body.decode()}\n".encode())

    channel.basic_consume(queue, take, arguments={"x-release": release})
    channel.start_consuming()


if sys.argv[1] == "worker":
    work(*sys.argv[2:])
    sys.exit()

urls = sys.argv[1:4]
os.environ["DEPLOYS_BROKER"] = urls[0]
import deploys_tasks as tasks  # Reads the broker from the environment.
from behaviours import Behaviours, check

behaviours = Behaviours()
channel = pika.BlockingConnection(pika.URLParameters(urls[0])).channel()
channel.confirm_delivery()


class Worker:
    """A worker in a process of its own. `done` has a line for each of its jobs."""

    def __init__(self, command, done, **more):
        environment = {**os.environ, "C_FORCE_ROOT": "1", **more}
        options = {"cwd": HERE, "env": environment, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
        self.process = subprocess.Popen(command, start_new_session=True, text=True, **options)
        threading.Thread(target=self.read, args=(done,), daemon=True).start()

    def read(self, done):
        # Celery prints other lines, too.
        done.extend(line.strip() for line in self.process.stdout if line.startswith("1.4"))

    def stop(self):
        # Celery acknowledges a job after it has printed. Its warm shutdown does that first; after SIGKILL, the job could be requeued.
        self.process.terminate()
        self.process.wait(LIMIT_SECONDS)


def until(what, condition):
    end = time.time() + LIMIT_SECONDS
    while not condition():
        check(time.time() < end, f"no {what}")
        time.sleep(0.05)


def deploy(queue, start, publish):
    """Every other job needs 1.43. The publishers are deployed first, and there is a way back."""
    channel.queue_declare(queue, durable=True)
    done = []
    old = start("1.42", done)
    for _ in range(JOBS):
        publish(None)
        publish("1.43")
    until("job of the old release", lambda: len(done) == JOBS)
    new = start("1.43", done)
    until("job of the new release", lambda: len(done) == 2 * JOBS)
    old.stop()
    publish("1.43")
    until("job after the deploy", lambda: len(done) == 2 * JOBS + 1)
    new.stop()
    old = start("1.42", done)
    publish("1.43")
    publish(None)
    until("job after the rollback", lambda: len(done) == 2 * JOBS + 2)
    left = channel.queue_declare(queue, passive=True).method.message_count
    check(left == 1, f"{left} jobs wait for the new release")
    old.stop()
    wrong = [line for line in done if line == "1.42 1.43"]
    check(not wrong, f"{len(wrong)} jobs reached a worker without their release")
    channel.queue_delete(queue)


@behaviours.add("a-deploy-and-a-rollback-of-pika-fail-no-job")
def _():
    queue = "deploys-of-pika"

    def publish(needed):
        headers = {"x-needs-release": needed} if needed else {}
        channel.basic_publish("", queue, str(needed).encode(), pika.BasicProperties(headers=headers))

    deploy(
        queue,
        lambda release, done: Worker([sys.executable, __file__, "worker", urls[1], queue, release], done),
        publish,
    )


@behaviours.add("a-deploy-and-a-rollback-of-celery-fail-no-job")
def _():
    command = [
        sys.executable,
        "-m",
        "celery",
        "-A",
        "deploys_tasks",
        "worker",
        "-c",
        "1",
        "-l",
        "ERROR",
        "--without-mingle",
        "--without-gossip",
    ]
    deploy(
        "deploys-of-celery",
        lambda release, done: Worker([*command, "-n", f"{release}@%h"], done, DEPLOYS_RELEASE=release),
        lambda needed: tasks.work.apply_async([str(needed)], headers={"x-needs-release": needed} if needed else {}),
    )


behaviours.run()
