"""stomp.py over the death of the node that it is connected to: arguments are the URLs of three nodes; `kill N` asks for kill -9 of one."""

import queue
import sys
import time
from urllib.parse import urlparse

import stomp
from behaviours import Behaviours, check, name

urls = [urlparse(url) for url in sys.argv[1:4]]
behaviours = Behaviours()
LIMIT = 30
VERSIONS = {"1.0": stomp.Connection10, "1.1": stomp.Connection11, "1.2": stomp.Connection12}


class Seen(stomp.ConnectionListener):
    def __init__(self):
        self.messages = queue.Queue()
        self.receipts = queue.Queue()
        self.errors = queue.Queue()
        self.lost = queue.Queue()

    def on_message(self, frame):
        self.messages.put(frame)

    def on_receipt(self, frame):
        self.receipts.put(frame.headers["receipt-id"])

    def on_error(self, frame):
        self.errors.put(frame)

    def on_disconnected(self):
        self.lost.put(True)


def connect(number=0, version="1.2", numbers=None):
    hosts = [(urls[each].hostname, urls[each].port) for each in numbers or [number]]
    options = {} if version == "1.0" else {"heartbeats": (2_000, 2_000)}
    connection = VERSIONS[version](hosts, reconnect_attempts_max=20, **options)
    seen = Seen()
    connection.set_listener("seen", seen)
    connection.connect(urls[number].username, urls[number].password, wait=True)
    return connection, seen


def send(connection, seen, destination, body, **headers):
    receipt = name()
    connection.send(destination, body, receipt=receipt, persistent="true", **headers)
    check(seen.receipts.get(timeout=LIMIT) == receipt, "another receipt")


for version in VERSIONS:

    @behaviours.add(f"messages-go-through-a-queue-to-another-node-with-{version}")
    def _(version=version):
        destination = f"/queue/{name()}"
        (sender, sent), (receiver, received) = connect(0, version), connect(1, version)
        for i in range(20):
            send(sender, sent, destination, f"é{i}", custom="a:b" if version != "1.0" else "ab")
        receiver.subscribe(destination, id="1", ack="client", headers={"prefetch-count": "5"})
        for i in range(20):
            frame = received.messages.get(timeout=LIMIT)
            check(frame.body == f"é{i}", f"{frame.body} instead of {i}")
            check(frame.headers["custom"] == ("a:b" if version != "1.0" else "ab"), f"{frame.headers}")
            if version == "1.2":
                receiver.ack(frame.headers["ack"])
            elif version == "1.1":
                receiver.ack(frame.headers["message-id"], "1")
            else:
                receiver.ack(frame.headers["message-id"])
        sender.disconnect()
        receiver.disconnect()


@behaviours.add("a-transaction-is-all-or-nothing")
def _():
    destination = f"/queue/{name()}"
    connection, seen = connect(2)
    connection.subscribe(destination, id="1")
    for body, end in (("aborted", connection.abort), ("committed", connection.commit)):
        transaction = connection.begin()
        connection.send(destination, body, transaction=transaction)
        end(transaction)
    check(seen.messages.get(timeout=LIMIT).body == "committed", "an aborted message came")
    connection.disconnect()


@behaviours.add("a-refusal-is-an-error-frame")
def _():
    connection, seen = connect()
    connection.subscribe(f"/amq/queue/{name()}", id="1")
    check(seen.errors.get(timeout=LIMIT).headers["message"] == "not_found", "another message")


@behaviours.add("a-durable-subscription-goes-on-at-another-node-after-its-own-was-killed")
def _():
    topic = f"/topic/{name()}"
    lasting = {"durable": "true", "auto-delete": "false"}
    subscription = name()
    (sender, sent), (receiver, received) = connect(2), connect(0)
    receiver.subscribe(topic, id=subscription, ack="client-individual", headers={**lasting, "receipt": "subscribed"})
    received.receipts.get(timeout=LIMIT)
    seen = set()
    for i in range(100):
        send(sender, sent, topic, str(i))
        if i == 50:
            frame = received.messages.get(timeout=LIMIT)
            receiver.ack(frame.headers["ack"])
            seen.add(frame.body)
            print("kill 0", flush=True)
            received.lost.get(timeout=LIMIT)
            receiver, received = connect(1)
            receiver.subscribe(topic, id=subscription, ack="client-individual", headers=lasting)
    end = time.monotonic() + LIMIT
    while len(seen) < 100 and time.monotonic() < end:
        frame = received.messages.get(timeout=LIMIT)
        receiver.ack(frame.headers["ack"])
        seen.add(frame.body)
    check(len(seen) == 100, f"{len(seen)} of 100 messages")
    receiver.unsubscribe(subscription, headers={"durable": "true"})
    receiver.disconnect()
    sender.disconnect()


behaviours.run()
