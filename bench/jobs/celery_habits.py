"""The calls of a Celery application, with confirms, late acknowledgements and results. The second of two rounds is printed.

`bench/celery.ts` starts this program. BROKER is the address of the broker. RESULTS is that of Redis; without it, Warren has the results.
"""

import os
import subprocess
import sys
import time

from celery import Celery, chain, chord, group
from kombu import Exchange, Queue

results = os.environ.get("RESULTS")
app = Celery("celery_habits", broker=os.environ["BROKER"], backend=results)
arguments = {"x-queue-type": "quorum", **({} if results else {"x-track": "1h"})}
app.conf.task_default_queue = "habits"
app.conf.task_queues = [Queue("habits", Exchange("habits"), "habits", queue_arguments=arguments)]
if results:
    app.conf.update(
        task_acks_late=True, worker_prefetch_multiplier=1, broker_transport_options={"confirm_publish": True}
    )
else:
    import warren_celery

    warren_celery.setup(app)


@app.task(name="step")
def step(number):
    return number + 1


@app.task(name="total")
def total(numbers):
    return sum(numbers)


def timed(run, wanted, seconds):
    times = []
    end = time.time() + seconds
    while time.time() < end:
        began = time.perf_counter()
        found = run()
        times.append(1e3 * (time.perf_counter() - began))
        assert found == wanted, found
    times.sort()
    return f"median {times[len(times) // 2]:.1f} ms, slowest {times[-1]:.0f} of {len(times)}"


HABITS = {
    "delay and get": (lambda: step.delay(1).get(30), 2),
    "state of an unfinished task": (lambda: app.AsyncResult("unfinished").state, "PENDING"),
    "chain of 5": (lambda: chain(step.s(0), *[step.s() for _ in range(4)])().get(30), 5),
    "chord of 5": (lambda: chord([step.s(0) for _ in range(5)])(total.s()).get(30), 5),
    "chord of 200": (lambda: chord([step.s(0) for _ in range(200)])(total.s()).get(30), 200),
    "group of 500": (lambda: sum(group(step.s(0) for _ in range(500))().get(60)), 500),
}

if __name__ == "__main__":
    chosen = {name: HABITS[name] for name in os.environ["HABITS"].split(",") if name} or HABITS
    words = [
        "-B",
        "-m",
        "celery",
        "-q",
        "-A",
        "celery_habits",
        "worker",
        "-c",
        "4",
        "--without-mingle",
        "--without-gossip",
    ]
    worker = subprocess.Popen([sys.executable, *words], cwd=os.path.dirname(__file__), stderr=subprocess.DEVNULL)
    try:
        step.delay(0).get(60)
        for is_warm in False, True:
            for name, (run, wanted) in chosen.items():
                line = timed(run, wanted, float(os.environ["SECS" if is_warm else "WARM_SECS"]))
                if is_warm:
                    print(f"{name}: {line}", flush=True)
    finally:
        worker.terminate()
        worker.wait()
