"""Importing this module calls `setup` for each Celery application of the process, also for later ones."""

from celery import Celery

from . import internals, prepare_app
from .settings import apply_defaults, apply_to_broker


def _set_up(app: Celery) -> None:
    """The application may still change its broker and its result backend, so their settings wait for the first use."""
    if "_warren_options" not in vars(app):
        prepare_app(app, {"results": True, "leases": None, "stack_traces": True}, apply_defaults)
        internals.before_first_use(app, lambda: apply_to_broker(app.conf, with_results=True))


internals.for_each_app(_set_up)
