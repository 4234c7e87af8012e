"""The command `celery -A APP warren-schedules`, which turns `beat_schedule` into schedules of the cluster.

A schedule publishes the message that Celery would publish for its entry. The cluster gives each run a new task id.
"""

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NoReturn

import click
from celery import Celery
from celery.backends.base import DisabledBackend
from celery.beat import BeatLazyFunc
from celery.exceptions import ImproperlyConfigured
from celery.schedules import crontab, maybe_schedule, schedule
from kombu import Producer
from kombu.exceptions import KombuError

from .api import Api, WarrenError, path_of, reason_of
from .ids import LIFE
from .internals import Recorder

CLEANUP = "celery.backend_cleanup"
# Headers and properties that belong to one run, or to the process that publishes it.
OF_ONE_RUN = frozenset({"id", "root_id", "expires", "correlation_id", "message_id", "reply_to", LIFE})
PROPERTIES = ("delivery_mode", "expiration", "type", "app_id")
UNFIT_OPTIONS = {
    "countdown": "add the delay to the schedule",
    "eta": "a schedule gives the time itself",
    "task_id": "each run has an id of its own",
    "compression": "the body of a schedule is text",
}


class Inexpressible(Exception):
    """An entry that a schedule cannot replace. The text is the reason."""


@dataclass(frozen=True)
class Schedule:
    """`value` is the parameter of the HTTP API. `entities` are the queues and exchanges that Celery would declare."""

    value: dict[str, Any]
    entities: list[Any]


def schedules_of(app: Celery) -> tuple[dict[str, Schedule], dict[str, str]]:
    """Returns the schedules by the names of their entries, and the reasons why the other entries have none."""
    # Beat begins in the same way. This imports the tasks, and sends the signals on which applications add entries.
    app.loader.init_worker()
    app.finalize()
    entries = dict(app.conf.beat_schedule)
    if CLEANUP not in entries and _needs_cleanup(app):
        entries[f"{CLEANUP}.{app.main}"] = {"task": CLEANUP, "schedule": crontab(0, 4), "options": {"expires": 43_200}}
    schedules, problems = {}, {}
    for name, entry in entries.items():
        try:
            schedules[name] = _schedule_of(app, entry)
        except Inexpressible as error:
            problems[name] = str(error)
    return schedules, problems


def _needs_cleanup(app: Celery) -> bool:
    """Whether beat deletes expired results, as it does for databases."""
    backend = app.backend
    return bool(app.conf.result_expires) and not (backend.supports_autoexpire or isinstance(backend, DisabledBackend))


def _schedule_of(app: Celery, entry: Mapping[str, Any]) -> Schedule:
    if not entry.get("task") or entry.get("schedule") is None:
        raise Inexpressible("it needs 'task' and 'schedule'")
    times = _times_of(app, maybe_schedule(entry["schedule"], bool(entry.get("relative")), app))
    if app.conf.beat_cron_starting_deadline is not None and "cron" in times:
        times["missed"] = "none"
    message = _message_of(app, entry)
    try:
        body = message.body if isinstance(message.body, str) else message.body.decode()
    except UnicodeDecodeError:
        body = None
    if body is None or message.properties["content_encoding"] == "binary":
        raise Inexpressible(
            f"the body of a schedule is text, and {message.properties['content_type']} is not: use JSON"
        )
    headers = {name: value for name, value in message.headers.items() if value is not None and name not in OF_ONE_RUN}
    properties = {**message.properties, "headers": {**headers, "origin": origin_of(app)}}
    value = {**times, "exchange": message.exchange, "key": message.key, "body": body, "properties": properties}
    try:
        return Schedule(json.loads(json.dumps({**value, "id-header": "id"}, allow_nan=False)), message.entities)
    except (TypeError, ValueError) as error:
        raise Inexpressible(f"its headers must be JSON: {error}") from error


def origin_of(app: Celery) -> str:
    """The header `origin` of the runs, by which the command recognizes the schedules of this application."""
    return f"schedule@{app.main}"


def _times_of(app: Celery, when: Any) -> dict[str, str]:
    # A subclass may be due at any time.
    if type(when) not in (crontab, schedule):
        raise Inexpressible(f"its schedule is a {type(when).__name__}: use crontab, timedelta or seconds")
    if isinstance(when, crontab):
        if vars(when).get("nowfun"):
            raise Inexpressible("its crontab has a nowfun: use the setting 'timezone'")
        return {"cron": cron_of(when), "zone": _zone_of(app)}
    if when.relative:
        raise Inexpressible("a relative interval is rounded to the clock: use a crontab")
    seconds = when.run_every.total_seconds()
    if seconds < 1 or seconds != math.floor(seconds):
        raise Inexpressible(f"its interval of {seconds:g} seconds is not a whole number of seconds")
    return {"every": f"{int(seconds)}s"}


def cron_of(when: crontab) -> str:
    """The cron expression with the same times."""
    fields = [
        (when.minute, 60),
        (when.hour, 24),
        (when.day_of_month, 31),
        (when.month_of_year, 12),
        (when.day_of_week, 7),
    ]
    minute, hour, day, month, weekday = (_field_of(values, count) for values, count in fields)
    # Celery needs both the day and the weekday to match. Without the plus sign, cron needs only one of them.
    both = "+" if "*" not in (day, weekday) else ""
    return f"{minute} {hour} {day} {month} {both}{weekday}"


def _field_of(values: set[int], count: int) -> str:
    return "*" if len(values) == count else ",".join(map(str, sorted(values)))


def _zone_of(app: Celery) -> str:
    zone = app.conf.timezone
    if not zone and not app.conf.enable_utc:
        raise Inexpressible("its time zone is that of the machine: set 'timezone'")
    return str(zone or "UTC")


@dataclass
class _Message(Exception):
    """The message for an entry. It is raised instead of being published, so Celery sends no event about it."""

    exchange: str
    key: str
    body: str | bytes
    headers: dict[str, Any]
    properties: dict[str, Any]
    entities: list[Any]


class _Recorder(Recorder):
    def record(
        self,
        body: str | bytes,
        priority: int | None,
        content_type: str,
        content_encoding: str,
        headers: dict[str, Any],
        given: dict[str, Any],
        key: str,
        _mandatory: bool,
        _immediate: bool,
        exchange: str,
        entities: list[Any],
        *_: Any,
    ) -> NoReturn:
        properties = {name: given[name] for name in PROPERTIES if given.get(name) is not None}
        properties.update(content_type=content_type, content_encoding=content_encoding)
        if priority:
            properties["priority"] = priority
        raise _Message(exchange, key, body, headers, properties, list(entities))


def _message_of(app: Celery, entry: Mapping[str, Any]) -> _Message:
    """Lets Celery route and serialize the task, as beat does."""
    name, task = entry["task"], app.tasks.get(entry["task"])
    args, kwargs = list(entry.get("args") or ()), dict(entry.get("kwargs") or {})
    options = dict(entry.get("options") or {})
    if any(isinstance(value, BeatLazyFunc) for value in (*args, *kwargs.values())):
        raise Inexpressible("a BeatLazyFunc is called for each run: compute the value in the task")
    if task is not None and type(task).apply_async is not app.Task.apply_async:
        raise Inexpressible("its task has an apply_async of its own, which the cluster cannot call")
    for option, advice in UNFIT_OPTIONS.items():
        if options.get(option):
            raise Inexpressible(f"it has the option '{option}': {advice}")
    if not isinstance(options.get("expires", getattr(task, "expires", None)), (int, float, type(None))):
        raise Inexpressible("'expires' must be a number of seconds")
    is_ignored = options.get("ignore_result", task is not None and task.ignore_result)
    with app.connection_for_write() as connection:
        # With `ignore_result`, the result backend does not prepare for the result of this message.
        options.update(producer=_Recorder(connection, auto_declare=False), retry=False, ignore_result=True)
        try:
            if task is None:
                app.send_task(name, args, kwargs, **options)
            else:
                task.apply_async(args, kwargs, **options)
        except _Message as message:
            if message.headers.get("compression"):
                raise Inexpressible(f"its task is compressed: {UNFIT_OPTIONS['compression']}") from None
            message.headers["ignore_result"] = bool(is_ignored)
            return message
        except (TypeError, ValueError, KeyError, KombuError) as error:
            raise Inexpressible(f"Celery cannot publish it: {error}") from error
    raise Inexpressible("Celery has published no message for it")


class _Cluster:
    """The schedules in the virtual host of an application."""

    def __init__(self, app: Celery, url: str | None) -> None:
        self._api = Api(app, url)
        self._vhost = self._api.address.vhost

    def _ask(self, method: str, path: str, body: object, what: str) -> Any:
        status, answer = self._api.ask(method, path, body)
        if status >= 300 and (method, status) != ("DELETE", 404):
            advice = "; the user needs the tag policymaker, see --url" if status in (401, 403) else ""
            raise WarrenError(f"Cannot {what} at {self._api.address}: {reason_of(status, answer)}{advice}")
        return answer

    def values(self) -> dict[str, Any]:
        found = self._ask("GET", path_of("parameters", "schedule", self._vhost), None, "list the schedules")
        return {one["name"]: one["value"] for one in found}

    def is_routed(self, value: Mapping[str, Any]) -> bool:
        message = {
            "exchange": value["exchange"],
            "routing_key": value["key"],
            "headers": value["properties"]["headers"],
        }
        trace = self._ask("POST", path_of("warren", "trace-route", self._vhost), message, "find a queue")
        return bool(trace["queues"] or trace.get("refusing"))

    def set(self, name: str, value: Mapping[str, Any]) -> None:
        self._ask("PUT", path_of("parameters", "schedule", self._vhost, name), {"value": value}, f"set '{name}'")

    def delete(self, name: str) -> None:
        self._ask("DELETE", path_of("parameters", "schedule", self._vhost, name), None, f"delete '{name}'")


def _is_own(app: Celery, value: Any) -> bool:
    try:
        return bool(value["properties"]["headers"]["origin"] == origin_of(app))
    except KeyError, TypeError:
        return False


def _refuse(problems: Mapping[str, str]) -> None:
    if problems:
        lines = "".join(f"\n  {name}: {reason}" for name, reason in problems.items())
        raise click.ClickException(f"No schedule was changed, because these entries cannot be schedules:{lines}")


def _declare(app: Celery, schedules: Mapping[str, Schedule]) -> None:
    """Declares the queues, as beat does, so that runs wait for the first worker."""
    with app.connection_for_write() as connection:
        try:
            connection.ensure_connection(max_retries=3)
            producer = Producer(connection, auto_declare=False)
            for one in schedules.values():
                for entity in one.entities:
                    producer.maybe_declare(entity)
        except (KombuError, *connection.connection_errors, *connection.channel_errors) as error:
            raise WarrenError(f"Cannot declare the queues of the tasks: {error}") from error


def _apply(app: Celery, schedules: Mapping[str, Schedule], url: str | None, is_pruned: bool) -> None:
    cluster = _Cluster(app, url)
    before = cluster.values()
    taken = "a schedule with this name does not belong to this application: rename the entry, or delete the schedule"
    _refuse({name: taken for name in schedules if name in before and not _is_own(app, before[name])})
    _declare(app, schedules)
    unrouted = "its message would reach no queue: declare the queue or the binding first"
    _refuse({name: unrouted for name, one in schedules.items() if not cluster.is_routed(one.value)})
    for name, one in schedules.items():
        # Setting a schedule again would resume it if an operator has paused it.
        is_same = before.get(name) == one.value
        if not is_same:
            cluster.set(name, one.value)
        click.echo(f"{'unchanged' if is_same else 'set'}: {name}")
    for name, value in before.items():
        if name in schedules or not _is_own(app, value):
            continue
        if is_pruned:
            cluster.delete(name)
        click.echo(f"deleted: {name}" if is_pruned else f"still runs without an entry, until --prune: {name}")


@click.command("warren-schedules")
@click.option(
    "--url",
    envvar="CELERY_WARREN_SCHEDULES_URL",
    help="Warren's HTTP API, as http[s]://USER:PASSWORD@HOST:PORT/VHOST. The broker's URL supplies missing parts.",
)
@click.option("--prune", is_flag=True, help="Delete schedules of this application that have no entry any more.")
@click.option("--dry-run", is_flag=True, help="Print the schedules as JSON, and change nothing.")
@click.pass_context
def command(context: click.Context, url: str | None, prune: bool, dry_run: bool) -> None:
    """Turn beat_schedule into schedules of Warren, which replace beat."""
    app: Celery = context.obj.app
    if app.conf.task_always_eager or app.conf.task_protocol != 2:
        raise click.ClickException("Schedules need task_protocol = 2, and cannot be made with task_always_eager.")
    schedules, problems = schedules_of(app)
    _refuse(problems)
    if dry_run:
        click.echo(json.dumps({name: one.value for name, one in schedules.items()}, indent=2))
        return
    try:
        _apply(app, schedules, url, prune)
    except (WarrenError, ImproperlyConfigured) as error:
        raise click.ClickException(str(error)) from error
    if not schedules:
        click.echo("beat_schedule has no entries")
