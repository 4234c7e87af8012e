"""The module `charge` of the manual's shop. It reports each run, and publishes the invoice of each paid order."""

import json
import os

from celery import current_task

# Large invoices make the journals reuse their segments within half an hour.
INVOICE_BYTES = 40 * 1024


def charge(order):
    request = current_task.request
    run = {"order": order, "retries": request.retries, "isRedelivered": bool(request.delivery_info["redelivered"])}
    # Celery redirects sys.stdout to its log.
    os.write(1, f"run {json.dumps(run)}\n".encode())
    if order % 20 == 7 and request.retries == 0:
        raise ConnectionError("the bank does not answer")
    if order % 100 == 13 and not os.path.exists("repaired"):
        raise ValueError("the card has expired")
    with current_task.app.producer_or_acquire() as producer:
        invoice = str(order).ljust(INVOICE_BYTES)
        producer.publish(invoice, exchange="", routing_key="invoices", message_id=f"invoice-{order}", retry=True)
