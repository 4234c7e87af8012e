"""A worker that keeps its running job when its node fails, and finishes it at SIGTERM. Usage: python worker.py HOST:PORT ..."""

import base64
import itertools
import os
import queue
import signal
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait

import grpc
from google.rpc import error_details_pb2, status_pb2
from warren.v1 import broker_pb2 as api
from warren.v1 import broker_pb2_grpc
from warren.v1.message_pb2 import Message

QUEUE = "exports"  # A job queue without an acknowledgement timeout.
LOGIN = [("authorization", "Basic " + base64.b64encode(b"guest:guest").decode())]
# Keepalive pings detect a node that hangs. Without pings, gRPC would keep that connection instead of reconnecting to another node.
OPTIONS = [
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_reconnect_backoff_ms", 1000),
]
channels = [grpc.insecure_channel(address, OPTIONS) for address in sys.argv[1:]]
nodes = itertools.cycle([broker_pb2_grpc.BrokerServiceStub(channel) for channel in channels])
pool = ThreadPoolExecutor(1)
stopping = threading.Event()


def work(message: Message, lease: Lease) -> bytes:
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
        how = (
            {"action": api.SETTLE_ACTION_RETURN, "reason": str(error)}
            if error
            else {"result": Message(body=self.job.result())}
        )
        self.unconfirmed.append(api.ConsumeSettle(first=self.receipt, last=self.receipt, **how))
        self.job = None
        return how

    def consume(self, node: broker_pb2_grpc.BrokerServiceStub) -> grpc.Call:
        """Opens a `Consume` stream, and runs its jobs until the stream fails or the worker has stopped. Returns the gRPC call."""
        outgoing, events = queue.Queue(), queue.Queue()

        # The client's side of the stream. `None` in `outgoing` ends this iterator; gRPC then half-closes the stream, and the broker ends
        # the worker's lease on its jobs.
        def requests() -> Iterator[api.ConsumeRequest]:
            request = api.ConsumeRequest(open=api.ConsumeOpen(queue=QUEUE, window=1, lease=self.secret))
            while request is not None:
                yield request
                try:
                    request = outgoing.get(timeout=3)
                except queue.Empty:
                    request = api.ConsumeRequest()  # A heartbeat.

        def read() -> None:
            try:
                for response in call:
                    events.put(response)
                events.put("OK")
            except grpc.RpcError as error:
                events.put(error)

        call = node.Consume(requests(), metadata=[*LOGIN, ("warren-heartbeats", "1")])
        threading.Thread(target=read, daemon=True).start()
        heard, is_cancelling, is_cancelled = time.monotonic(), False, False
        while True:
            if stopping.is_set() and not is_cancelling:
                is_cancelling = True
                outgoing.put(api.ConsumeRequest(cancel=api.ConsumeCancel()))
            if is_cancelled and not self.job and not self.unconfirmed:
                outgoing.put(None)
            try:
                event = events.get(timeout=0.1)
            except queue.Empty:
                if time.monotonic() > heard + 12:
                    return call  # The node is silent.
                continue
            if event == "OK":
                return call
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
            del self.unconfirmed[: event.settled]
            is_cancelled |= event.HasField("cancelled")
            if event.HasField("opened"):
                if not event.opened.HasField("lease_timeout_ms"):
                    sys.exit("this queue gives no leases")
                self.is_held = True
                print("consuming", flush=True)
            for delivery in event.deliveries.deliveries:
                self.number, self.receipt = delivery.number, delivery.receipt
                # The worker is stopping, but the node sent this job before it got the cancel request. Return the job to the queue.
                if is_cancelling:
                    how = {"action": api.SETTLE_ACTION_RETURN, "return_kind": api.RETURN_KIND_UNFINISHED}
                    self.unconfirmed.append(api.ConsumeSettle(first=self.receipt, last=self.receipt, **how))
                    outgoing.put(
                        api.ConsumeRequest(settle=api.ConsumeSettle(first=self.number, last=self.number, **how))
                    )
                    continue
                self.job = pool.submit(work, delivery.message, self)
                self.job.add_done_callback(events.put)

    def renew(self) -> None:
        """Keeps the job of a broken call, until its settlement is stored or the lease has ended."""
        self.safe_until = time.monotonic() + 4
        node = next(nodes)
        while self.is_held and (self.job or self.unconfirmed or not stopping.is_set()):
            if self.job and self.job.done():
                self.finish()
            sent = time.monotonic()
            request = api.RenewLeaseRequest(
                queue=QUEUE, lease=self.secret, begun_through=self.receipt, settles=self.unconfirmed
            )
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


for name in (signal.SIGTERM, signal.SIGINT):
    signal.signal(name, lambda *_: stopping.set())
while not stopping.is_set():
    lease = Lease()
    broken = lease.consume(next(nodes))
    lease.renew()
    broken.cancel()
    time.sleep(0.5)
