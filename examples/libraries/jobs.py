# Publishes a job and works on the queue of docs/use/connect.md; `work` is your function that does a job.
import queue
import signal
import sys
import time

import pika


def connect():
    for host in ("10.0.0.1", "10.0.0.2", "10.0.0.3"):
        try:
            return pika.Connection(pika.URLParameters(f"amqp://shop:secret@{host}:5672"))
        except (pika.exceptions.AMQPConnectionError, OSError) as error:
            print(f"{host}: {error!r}", file=sys.stderr)
    sys.exit("no node answers")


connection = connect()

answers = queue.SimpleQueue()
publisher = connection.channel()
publisher.confirm_delivery(lambda frame: answers.put(frame.method))
publisher.add_on_return_callback(lambda _, method, *message: answers.put(method))  # comes before the confirm
publisher.basic_publish("", "jobs", b"one", mandatory=True)
if not isinstance(answers.get(timeout=30), pika.spec.Basic.Ack):
    sys.exit("the broker refused the job")

stopping = False


def stop(signal_number, frame):
    global stopping
    stopping = True


def on_job(channel, method, properties, body):
    if stopping:
        return  # the job returns to the queue when the connection is closed
    try:
        work(body)
    except Exception as error:
        channel.basic_publish("", f"amq.reason.{method.delivery_tag}", str(error))  # why it failed
        return channel.basic_reject(method.delivery_tag, requeue=True)  # retry later
    channel.basic_ack(method.delivery_tag)


signal.signal(signal.SIGTERM, stop)
channel = connection.channel()
channel.basic_qos(prefetch_count=10)
channel.basic_consume("jobs", on_job)
while not stopping:
    if not channel.is_open:
        sys.exit("the channel or its connection has ended")
    time.sleep(0.1)
connection.close(timeout=None)  # waits for the job that is running
