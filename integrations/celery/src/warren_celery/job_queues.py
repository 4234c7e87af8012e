"""A worker makes each queue that it consumes a job queue, which has results, and keeps failed tasks in `QUEUE.failed`.

Celery has declared the queue before, with its own arguments. If the worker may not change the queue, a rejected message
would be lost, so the worker postpones each message that it cannot run (`reasons.py`).
"""

import logging
from functools import partial
from typing import Any

from amqp import RecoverableConnectionError
from celery import bootsteps

from . import internals
from .api import REPEATED, reason_of
from .asking import JOB_QUEUES, ask, offers
from .hung_nodes import SILENCE_SECONDS

logger = logging.getLogger(__name__)


def make_job_queue(channel: Any, queue: Any) -> str | None:
    """Returns the reason of a refusal. Leaves a temporary queue as it is, such as that of a broadcast."""
    expires = queue.expires or "x-expires" in (queue.queue_arguments or {})
    if not offers(channel.connection, JOB_QUEUES) or not queue.durable or queue.auto_delete or expires:
        return None
    # The request would create a missing queue, without the arguments for which Celery must not declare it.
    if queue.no_declare:
        channel.queue_declare(queue.name, passive=True)
    status, response = ask(channel.connection, "amq.job-queue", queue.name, SILENCE_SECONDS)
    if status in REPEATED:
        raise RecoverableConnectionError(f"queue '{queue.name}' is no job queue yet: {reason_of(status, response)}")
    return None if status == 200 else reason_of(status, response)


class MakingJobQueues(bootsteps.StartStopStep):
    """`consumer.warren_plain_tags` has the tags of the consumers whose queues have refused."""

    requires = ("celery.worker.consumer.tasks:Tasks",)

    def start(self, consumer: Any) -> None:
        consumer.warren_plain_tags = set()
        if internals.open_connection(consumer.connection):
            internals.wrap(consumer.task_consumer.channel, "basic_consume", partial(self._consume, consumer))

    def _consume(self, consumer: Any, consume: internals.Call, queue: str, **options: Any) -> Any:
        [declared] = (one for one in consumer.task_consumer.queues if one.name == queue)
        if refusal := make_job_queue(consumer.task_consumer.channel, declared):
            consumer.warren_plain_tags.add(options["consumer_tag"])
            logger.warning(
                "Queue '%s' is no job queue, so it may keep neither results nor failed tasks: %s. The worker needs the "
                "permissions configure on it and on '%s.failed', read on it, and write on 'amq.default'.",
                *(queue, refusal, queue),
            )
        return consume(queue=queue, **options)
