"""Refuses an option that is unknown, or that would have no effect."""

from collections.abc import Iterable, Mapping
from difflib import get_close_matches

from celery.exceptions import ImproperlyConfigured


def refuse_unknown(owner: str, given: Iterable[str], known: Iterable[str]) -> None:
    names = list(known)
    for name in given:
        if name not in names:
            nearest = get_close_matches(str(name).lower(), names, n=1)
            hint = f"Did you mean '{nearest[0]}'?" if nearest else f"It takes {', '.join(map(repr, names))}."
            raise ImproperlyConfigured(f"{owner} has no option '{name}'. {hint}")


def check_switches(given: Mapping[str, object], earlier: Mapping[str, object] | None) -> None:
    """`earlier` has the options of the first call of `setup` for the application, if this is a later one."""
    for name, value in given.items():
        # A text from the environment, such as "false", would count as true.
        if not isinstance(value, bool) and (name, value) != ("leases", None):
            raise TypeError(f"The option '{name}' of warren_celery.setup must be True or False, not {value!r}.")
        if earlier is not None and earlier[name] != value:
            raise ImproperlyConfigured(
                f"{name}={value} cannot take effect: warren_celery.setup was already called for this application, "
                f"with {name}={earlier[name]}. Give the option in the first call."
            )
