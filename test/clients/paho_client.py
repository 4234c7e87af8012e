"""Paho over the death of the node that it is connected to: arguments are the URLs of three nodes; `kill N` asks for kill -9 of one."""

import contextlib
import queue
import sys
import time
from urllib.parse import urlparse

import paho.mqtt.client as mqtt
from behaviours import Behaviours, check, name

urls = [urlparse(url) for url in sys.argv[1:4]]
behaviours = Behaviours()
LIMIT = 30


def connect(number=0, client_id=None, clean=True, protocol=mqtt.MQTTv311, will=None):
    options = {} if protocol == mqtt.MQTTv5 else {"clean_session": clean}
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id or name(), protocol=protocol, **options)
    client.username_pw_set(urls[number].username, urls[number].password)
    client.reconnect_delay_set(1, 1)
    if will:
        client.will_set(*will)
    client.messages = queue.Queue()
    client.subscribed = queue.Queue()
    client.on_message = lambda _client, _data, message: client.messages.put(message)
    client.on_subscribe = lambda *_: client.subscribed.put(True)
    client.connect(urls[number].hostname, urls[number].port, keepalive=5)
    client.loop_start()
    return client


def subscribe(client, topic, qos=1):
    client.subscribe(topic, qos)
    client.subscribed.get(timeout=LIMIT)


def leave(*clients):
    for client in clients:
        client.disconnect()
        client.loop_stop()


@behaviours.add("messages-of-quality-of-service-2-come-once-and-in-order")
def _():
    topic = name()
    subscriber, publisher = connect(0), connect(1)
    subscribe(subscriber, topic, 2)
    sent = [publisher.publish(topic, str(i), 2) for i in range(100)]
    for each in sent:
        each.wait_for_publish(LIMIT)
    seen = [int(subscriber.messages.get(timeout=LIMIT).payload) for _ in range(100)]
    check(seen == list(range(100)) and subscriber.messages.empty(), f"{seen}")
    leave(subscriber, publisher)


@behaviours.add("a-will-tells-of-a-client-that-is-gone")
def _():
    topic = name()
    subscriber = connect(0)
    subscribe(subscriber, topic)
    gone = connect(1, will=(topic, "gone", 1, False))
    gone.loop_stop()
    gone.socket().close()
    message = subscriber.messages.get(timeout=LIMIT)
    check(message.payload == b"gone", f"{message.payload}")
    leave(subscriber)


@behaviours.add("a-client-and-its-session-go-on-after-their-node-was-killed")
def _():
    topic = name()
    subscriber, publisher = connect(1, clean=False), connect(2)
    subscribe(subscriber, topic)
    sent = []
    for i in range(300):
        sent.append(publisher.publish(topic, str(i), 1))
        if i == 100:
            subscriber.messages.get(timeout=LIMIT)
            print("kill 1", flush=True)
        time.sleep(0.005)
    for each in sent:
        each.wait_for_publish(LIMIT)
    seen = {"0"}
    end = time.monotonic() + 2 * LIMIT
    while len(seen) < 300 and time.monotonic() < end:
        with contextlib.suppress(queue.Empty):
            seen.add(subscriber.messages.get(timeout=1).payload.decode())
    check(len(seen) == 300, f"{len(seen)} of 300 messages")
    leave(subscriber, publisher)


behaviours.run()
