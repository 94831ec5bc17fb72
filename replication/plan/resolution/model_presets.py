"""Completes a scenario's settings for a model with the presets of that model.

A preset that depends on another setting follows it, so that a user who changes a timeout of the
product need not know the timers that we fitted to it.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from replication.backends.models import Model
from replication.plan.units import duration_text, parse_duration_ns
from replication.protocol import MILLISECOND_NS

# The settings that change with each key of this table, unless the scenario states them.
DEPENDENT_SETTINGS = {
    "detection_timeout": ("lease", "heartbeat"),
    "election_timeout_min": ("election_timeout_max", "heartbeat"),
    "suspect_after": ("heartbeat",),
    "n": ("r", "w"),
    "hedge_after": ("hedge_percentile",),
    "hedge_percentile": ("hedge_after",),
    "synchronous_mode": ("mode",),
}
# Each timeout, and the timer that keeps its ratio to it.
_PROPORTIONAL_TIMERS = {
    "detection_timeout": "lease",
    "election_timeout_min": "election_timeout_max",
}
# All protocols want three heartbeats within each of these that they have.
_HEARTBEAT_BOUNDS = ("lease", "election_timeout_min", "suspect_after")
_HEARTBEATS_PER_BOUND = 3


def describe_unmodelled_setting(system: str) -> str:
    """Return the problem with a setting that a model lacks, although its product may have it."""
    return (
        f"a change of this setting is not modelled; `replication settings {system}` lists the "
        "settings that you can change"
    )


def with_presets(model: Model, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return a scenario's ``settings`` for ``model``, completed by the presets that fit them."""
    presets = model.presets
    changed = {name: value for name, value in settings.items() if value != presets.get(name)}
    if not changed:
        return presets
    # A read is hedged either after a fixed time or after a percentile.
    for name, other in (("hedge_after", "hedge_percentile"), ("hedge_percentile", "hedge_after")):
        if changed.get(name, "none") != "none":
            presets.pop(other, None)
    presets |= _majority_quorums(presets, changed.get("n"))
    with suppress(ValueError):  # the validation of the settings reports a malformed duration
        presets |= _proportional_timers(presets, changed)
        presets |= _fitting_heartbeat({**presets, **settings})
    return {**presets, **settings}


def _majority_quorums(presets: Mapping[str, Any], replicas: object) -> dict[str, int]:
    """Return R and W for another number of ``replicas``, as far as the presets are majorities."""
    if not isinstance(replicas, int) or "n" not in presets:
        return {}
    majorities = [name for name in ("r", "w") if presets.get(name) == presets["n"] // 2 + 1]
    return dict.fromkeys(majorities, max(replicas, 0) // 2 + 1)


def _proportional_timers(presets: Mapping[str, Any], changed: Mapping[str, Any]) -> dict[str, str]:
    timers = {}
    for timeout, timer in _PROPORTIONAL_TIMERS.items():
        if timeout in changed and timeout in presets and timer in presets:
            product = parse_duration_ns(presets[timer]) * parse_duration_ns(changed[timeout])
            timers[timer] = _whole_milliseconds(product // parse_duration_ns(presets[timeout]))
    return timers


def _fitting_heartbeat(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return a shorter heartbeat interval if the timeouts need one."""
    for name in _HEARTBEAT_BOUNDS:
        if name in settings and "heartbeat" in settings:
            longest_ns = parse_duration_ns(settings[name]) // _HEARTBEATS_PER_BOUND
            if longest_ns < parse_duration_ns(settings["heartbeat"]):
                return {"heartbeat": _whole_milliseconds(longest_ns)}
    return {}


def _whole_milliseconds(duration_ns: int) -> str:
    return duration_text(max(duration_ns // MILLISECOND_NS, 1) * MILLISECOND_NS)
