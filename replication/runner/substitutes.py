"""The hook by which a lab runs with the clients, links and nodes of an earlier release."""

from pkgutil import resolve_name
from typing import TypeVar, cast

from replication.plan.plan import Plan

T = TypeVar("T")
# Loaded by name and on demand, like a backend: other runs do not depend on the labs.
_SUBSTITUTES = "replication.lab.legacy.substitutes:substitutes"


def implementation(plan: Plan, default: T) -> T:
    """Return the class or factory ``default``, or its substitute for ``plan.lab_format``."""
    if plan.lab_format is not None:
        for original, substitute in resolve_name(_SUBSTITUTES)(plan):
            if original is default:
                return cast(T, substitute)
    return default
