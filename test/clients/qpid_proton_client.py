"""Proton for AMQP 1.0 over the death of the node that it is connected to: arguments are the URLs of three nodes; `kill N` asks for
kill -9 of one. Queues are declared as RabbitMQ's clients for AMQP 1.0 do it, through a pair of links to /management."""

import sys
import time
import uuid
from urllib.parse import quote, urlparse

from behaviours import Behaviours, check, name
from proton import Delivery, Message, ProtonException, symbol
from proton.reactor import AtMostOnce, LinkOption
from proton.utils import BlockingConnection, SendException

urls = [urlparse(url) for url in sys.argv[1:4]]
behaviours = Behaviours()
LIMIT = 30


def connect(number=0):
    """Tries again while the node is away."""
    url = urls[number]
    end = time.monotonic() + LIMIT
    while True:
        try:
            connection = BlockingConnection(
                f"amqp://{url.hostname}:{url.port}",
                timeout=LIMIT,
                user=url.username,
                password=url.password,
                allowed_mechs="PLAIN",
            )
            return connection, Management(connection)
        except ProtonException:
            if time.monotonic() > end:
                raise
            time.sleep(0.2)


class Paired(LinkOption):
    """One link of the pair on which requests are answered."""

    def apply(self, link):
        link.properties = {symbol("paired"): True}
        link.source.address = link.target.address = "/management"
        link.snd_settle_mode = link.SND_SETTLED


class Management:
    def __init__(self, connection):
        pair = {"name": "management-link-pair", "options": [AtMostOnce(), Paired()]}
        self.sender = connection.create_sender("/management", **pair)
        self.receiver = connection.create_receiver("/management", credit=10, **pair)

    def ask(self, method, path, body=None):
        request = Message(id=uuid.uuid4(), subject=method, address=path, reply_to="$me", body=body, inferred=False)
        self.sender.send(request)
        response = self.receiver.receive(timeout=LIMIT)
        check(response.correlation_id == request.id, "the response belongs to another request")
        return int(response.subject), response.body


def declare(management, **arguments):
    address = f"/queues/{name()}"
    body = {"durable": True, "exclusive": False, "auto_delete": False, "arguments": arguments}
    status, queue = management.ask("PUT", address, body)
    check(status == 201 and len(queue["replicas"].elements) == 3, f"{status} {queue}")
    return address


@behaviours.add("messages-go-through-a-queue-to-another-node")
def _():
    (sending, management), (receiving, _) = connect(0), connect(1)
    address = declare(management)
    sender, receiver = sending.create_sender(address), receiving.create_receiver(address, credit=5)
    for i in range(20):
        sender.send(Message(body={"number": i, "text": f"é{i}"}, properties={"i": i}, durable=True))
    for i in range(20):
        message = receiver.receive(timeout=LIMIT)
        check(
            message.body == {"number": i, "text": f"é{i}"} and message.properties["i"] == i, f"{message} instead of {i}"
        )
        receiver.accept()
    sending.close()
    receiving.close()


@behaviours.add("each-outcome-has-its-effect")
def _():
    connection, management = connect(2)
    dead = declare(management)
    letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead.removeprefix("/queues/")}
    address = declare(management, **letters)
    sender, receiver = connection.create_sender(address), connection.create_receiver(address, credit=1)
    sender.send(Message(body="job"))
    for delivered in (True, False):
        check(receiver.receive(timeout=LIMIT).delivery_count == 0, "another count of failures")
        receiver.release(delivered)
    check(receiver.receive(timeout=LIMIT).delivery_count == 0, "another count of failures")
    receiver.fetcher.unsettled[0].local.annotations = {symbol("x-opt-cause"): "no paper"}
    receiver.settle(Delivery.MODIFIED)
    annotations = receiver.receive(timeout=LIMIT).annotations
    check(annotations[symbol("x-opt-cause")] == "no paper", f"{annotations}")
    receiver.reject()
    letter = connection.create_receiver(dead, credit=1).receive(timeout=LIMIT)
    check(letter.annotations[symbol("x-opt-cause")] == "no paper", f"{letter.annotations}")
    check(letter.annotations[symbol("x-last-death-reason")] == "rejected", f"{letter.annotations}")
    try:
        connection.create_sender(f"/exchanges/amq.direct/{quote(name())}").send(Message(body="lost"))
        check(False, "a message without a queue was accepted")
    except SendException as error:
        check(error.state == Delivery.RELEASED, f"{error.state}")
    connection.close()


@behaviours.add("nothing-is-lost-when-the-node-of-its-clients-is-killed")
def _():
    connection, management = connect(0)
    address = declare(management)
    sender = connection.create_sender(address)
    for i in range(200):
        if i == 100:
            print("kill 0", flush=True)
        while True:
            try:
                sender.send(Message(id=str(i), body=i, durable=True), timeout=LIMIT)
                break
            except (ProtonException, OSError):
                connection, _ = connect(1)
                sender = connection.create_sender(address)
    receiver = connection.create_receiver(address, credit=50)
    seen = set()
    while len(seen) < 200:
        seen.add(receiver.receive(timeout=LIMIT).body)
        receiver.accept()
    connection.close()


behaviours.run()
