"""A worker that keeps its running job when its node fails. Usage: python worker.py HOST:PORT HOST:PORT HOST:PORT"""
import base64
import itertools
import os
import queue
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Iterator

import grpc
from google.rpc import error_details_pb2, status_pb2
from warren.v1 import broker_pb2 as api, broker_pb2_grpc
from warren.v1.message_pb2 import Message

QUEUE = "exports"  # A durable queue without an acknowledgement timeout.
LOGIN = [("authorization", "Basic " + base64.b64encode(b"guest:guest").decode())]
channels = [grpc.insecure_channel(address, [("grpc.max_reconnect_backoff_ms", 1000)]) for address in sys.argv[1:]]
nodes = itertools.cycle([broker_pb2_grpc.BrokerServiceStub(channel) for channel in channels])
pool = ThreadPoolExecutor(1)


def work(message: Message, lease: "Lease") -> bytes:
    """The application's job. The body is a number of steps, each of which takes a second."""
    print("begin", message.message_id, flush=True)
    for _ in range(int(message.body)):
        lease.check()
        time.sleep(1)
    print("end", message.message_id, flush=True)
    return b"exported"


def error_info(error: grpc.RpcError) -> error_details_pb2.ErrorInfo:
    """The result is empty if the error does not come from a node."""
    info = error_details_pb2.ErrorInfo()
    for key, value in error.trailing_metadata() or ():
        if key == "grpc-status-details-bin":
            status_pb2.Status.FromString(value).details[0].Unpack(info)
    return info


class Lease:
    """The jobs of one Consume call, which runs one at a time."""

    def __init__(self) -> None:
        self.secret = os.urandom(16)
        self.job = None  # The future of the running job.
        self.number = self.receipt = 0  # They name the last delivery that was begun.
        self.unconfirmed: list[api.ConsumeSettle] = []  # Settlements by receipt, until the broker has stored them.
        self.safe_until = 0.0
        self.is_held = False

    def check(self) -> None:
        """Waits while another worker may have the job, and raises an error if it is lost."""
        while self.is_held and time.monotonic() > self.safe_until:
            time.sleep(0.1)
        if not self.is_held:
            raise RuntimeError("the lease has ended")

    def finish(self) -> dict:
        """Records the settlement of the job that has ended, and returns its fields."""
        error = self.job.exception()
        how = {"action": api.SETTLE_ACTION_RETURN, "reason": str(error)} if error else {"result": Message(body=self.job.result())}
        self.unconfirmed.append(api.ConsumeSettle(first=self.receipt, last=self.receipt, **how))
        self.job = None
        return how

    def consume(self, node: broker_pb2_grpc.BrokerServiceStub) -> grpc.Call:
        """Runs jobs until the call breaks, and returns the call."""
        outgoing, events = queue.Queue(), queue.Queue()

        def requests() -> Iterator[api.ConsumeRequest]:  # It never ends, because a half-close would end the lease.
            yield api.ConsumeRequest(open=api.ConsumeOpen(queue=QUEUE, window=1, lease=self.secret))
            while True:
                try:
                    yield outgoing.get(timeout=3)
                except queue.Empty:
                    yield api.ConsumeRequest()  # A heartbeat.

        def read() -> None:
            try:
                for response in call:
                    events.put(response)
            except grpc.RpcError as error:
                events.put(error)

        call = node.Consume(requests(), metadata=LOGIN + [("warren-heartbeats", "1")])
        threading.Thread(target=read, daemon=True).start()
        heard = time.monotonic()
        while True:
            try:
                event = events.get(timeout=max(0, heard + 12 - time.monotonic()))
            except queue.Empty:
                return call  # The node is silent.
            if isinstance(event, grpc.RpcError):
                print("call failed:", event.code().name, error_info(event).reason, flush=True)
                self.is_held &= error_info(event).metadata.get("lease") != "ended"
                return call
            if event is self.job:
                settle = api.ConsumeSettle(first=self.number, last=self.number, **self.finish())
                outgoing.put(api.ConsumeRequest(settle=settle))
                continue
            heard = time.monotonic()
            self.safe_until = heard + 25
            del self.unconfirmed[:event.settled]
            if event.HasField("opened"):
                if not event.opened.HasField("lease_timeout_ms"):
                    sys.exit("this queue gives no leases")
                self.is_held = True
                print("consuming", flush=True)
            for delivery in event.deliveries.deliveries:
                self.number, self.receipt = delivery.number, delivery.receipt
                self.job = pool.submit(work, delivery.message, self)
                self.job.add_done_callback(events.put)

    def renew(self) -> None:
        """Keeps the job of a broken call, until its settlement is stored or the lease has ended."""
        self.safe_until = time.monotonic() + 4
        node = next(nodes)
        while self.is_held:
            if self.job and self.job.done():
                self.finish()
            sent = time.monotonic()
            request = api.RenewLeaseRequest(queue=QUEUE, lease=self.secret, begun_through=self.receipt, settles=self.unconfirmed)
            try:
                node.RenewLease(request, metadata=LOGIN, timeout=5)
            except grpc.RpcError as error:
                print("renewal failed:", error.code().name, error_info(error).reason, flush=True)
                self.is_held = error_info(error).reason not in ("NO_LEASE", "NO_QUEUE")
                node = next(nodes)
                time.sleep(0.5)
                continue
            self.safe_until = sent + 25
            self.unconfirmed.clear()
            if not self.job:
                return
            wait([self.job], timeout=3)


while True:
    lease = Lease()
    broken = lease.consume(next(nodes))
    lease.renew()
    broken.cancel()
    time.sleep(0.5)
