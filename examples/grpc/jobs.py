"""Publishes a job, and waits for the result of worker.py. Usage: python jobs.py HOST:PORT ...

`publish` and `result` are safe in threads, and in processes that fork, as with gunicorn --preload.
"""

import base64
import functools
import os
import random
import sys
import time
import uuid
from collections.abc import Iterator

import grpc
from warren.v1 import broker_pb2 as api
from warren.v1 import broker_pb2_grpc
from warren.v1.message_pb2 import FieldValue, Message

ADDRESSES = ["127.0.0.1:7672"]
LOGIN = [("authorization", "Basic " + base64.b64encode(b"guest:guest").decode())]
# Keepalive pings detect a node that hangs. Without pings, gRPC would keep that connection instead of reconnecting to another node.
OPTIONS = [
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_reconnect_backoff_ms", 1000),
]
PASSING = {
    grpc.StatusCode[name]
    for name in ("UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "INTERNAL", "UNKNOWN", "ABORTED")
}


@functools.cache
def nodes_of(process: int) -> list[broker_pb2_grpc.BrokerServiceStub]:
    """Returns a client for each node. The cache is keyed by process id, because a gRPC channel does not survive a fork."""
    return [broker_pb2_grpc.BrokerServiceStub(grpc.insecure_channel(address, OPTIONS)) for address in ADDRESSES]


def responses(method: str, request: object, seconds: float) -> Iterator:
    """Yields the responses to a request, and repeats the request on the next node whenever a call ends or fails temporarily.

    The caller stops iterating when it has its answer. Raises TimeoutError after `seconds`.
    """
    nodes, turn, end = nodes_of(os.getpid()), random.randrange(len(ADDRESSES)), time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        turn += 1
        try:
            yield from getattr(nodes[turn % len(nodes)], method)(iter([request]), metadata=LOGIN, timeout=min(left, 20))
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise
        time.sleep(0.5)
    raise TimeoutError(f"no answer within {seconds} s")


def publish(queue: str, job_id: str, body: bytes) -> None:
    """Returns when the broker has stored the job. After an error, call again with the same id: a job queue drops duplicates."""
    headers = {"x-deduplication-header": FieldValue(string=job_id)}
    message = Message(routing_key=queue, message_id=job_id, headers=headers, body=body)
    answers = responses("Publish", api.PublishRequest(messages=[message], mandatory=True), 60)
    outcome = next(outcome for response in answers for outcome in response.outcomes)
    if outcome.status != api.PUBLISH_STATUS_CONFIRMED:
        raise RuntimeError(f"job {job_id} is not confirmed: {api.PublishStatus.Name(outcome.status)}")


def result(queue: str, job_id: str, seconds: float) -> bytes:
    """Waits until the job has ended, and returns the result of its worker."""
    question = api.JobQuestion(number=1, action=api.JOB_ACTION_WAIT, queue=queue, id=job_id)
    answers = (
        one
        for response in responses("Jobs", api.JobsRequest(questions=[question]), seconds)
        for one in response.answers
    )
    answer = next(one for one in answers if not one.ask_again and one.error_reason != "UNAVAILABLE")
    if answer.state.state != "done":
        raise RuntimeError(answer.error_text or f"job {job_id} is {answer.state.state}: {answer.state.reason}")
    return answer.state.result.body


if __name__ == "__main__":
    ADDRESSES = sys.argv[1:] or ADDRESSES
    export = str(uuid.uuid4())
    publish("exports", export, b"1")
    print(result("exports", export, 60).decode())
