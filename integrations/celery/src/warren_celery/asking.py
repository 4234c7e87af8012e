"""Requests that a node serves over AMQP, as its HTTP API would. They need no second port and no password."""

import json
from typing import Any

from amqp import Message

from . import internals

# The capabilities of a node. That of job queues also covers postponed deliveries.
LEASES = "warren.amq.lease"
JOB_QUEUES = "warren.job_queues"
NUMBERS = "warren.publish_numbers"
REPLY_QUEUE = "amq.rabbitmq.reply-to"


def offers(connection: Any, capability: str) -> bool:
    """False for RabbitMQ, and for anything but a connection of py-amqp."""
    return bool(getattr(connection, "server_properties", {}).get("capabilities", {}).get(capability))


def ask(connection: Any, routing_key: str, body: str, seconds: float) -> tuple[int, Any]:
    """Returns the status and the JSON. Raises `TimeoutError` if the node is silent for this time."""
    replies: list[Message] = []
    channel = connection.channel()
    channel.basic_consume(REPLY_QUEUE, no_ack=True, callback=replies.append)
    request = Message(body.encode(), reply_to=REPLY_QUEUE, type=f"warren.{routing_key}")
    with connection.transport.having_timeout(seconds):
        internals.publish_unconfirmed(channel, routing_key, request)
    while not replies:
        connection.drain_events(timeout=seconds)
    channel.close()
    return replies[0].headers["status"], json.loads(replies[0].body)
