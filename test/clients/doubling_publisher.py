"""Publishes messages with ids, twice, with pika: URLS QUEUE FIRST COUNT. What has no confirm is published again."""

import sys
import time

import pika
from pika import exceptions

urls, queue, first, count = sys.argv[1:5]
nodes = urls.split(",")
tries = 0
channel = None

for _ in range(2):
    for number in range(int(first), int(first) + int(count)):
        while True:
            try:
                if channel is None:
                    tries += 1
                    channel = pika.BlockingConnection(pika.URLParameters(nodes[tries % len(nodes)])).channel()
                    channel.confirm_delivery()
                properties = pika.BasicProperties(message_id=str(number), delivery_mode=2)
                channel.basic_publish("", queue, str(number).encode(), properties)
                break
            except exceptions.AMQPError, OSError:
                channel = None
                time.sleep(0.1)
