"""Knobs: internal thresholds and step sizes, which the fuzzer varies as FoundationDB's does.

With small values, a run with a few keys takes the code paths for large data. A knob is a field of
a protocol's settings, so a scenario file reproduces it. But it is not a stable interface, and the
reference of the settings omits it. No guarantee may depend on a knob.
"""

from collections.abc import Iterator
from dataclasses import Field, field, fields
from typing import TYPE_CHECKING, Any

# `status` and `fault` import this module, and start faster without protobuf.
if TYPE_CHECKING:
    from replication.protocol import Settings


def knob(default: int, *, least: int = 1) -> int:
    """Return a keyword-only field of ``Settings`` whose smallest valid value is ``least``."""
    return field(default=default, kw_only=True, repr=False, metadata={"knob_min": least})


def is_knob(setting: Field[Any]) -> bool:
    return "knob_min" in setting.metadata


def knob_names(kind: type["Settings"]) -> set[str]:
    """Return the names that the knobs of the class ``kind`` have in a scenario file."""
    return {setting.name.removesuffix("_ns") for setting in fields(kind) if is_knob(setting)}


def knob_problems(settings: "Settings") -> Iterator[str]:
    """Yield an error message for each knob that is too small."""
    for setting in filter(is_knob, fields(settings)):
        value, least = getattr(settings, setting.name), setting.metadata["knob_min"]
        if value < least:
            yield f"{setting.name.removesuffix('_ns')} is {value}, expected at least {least}"


def stated_settings(settings: "Settings") -> dict[str, Any]:
    """Return the settings by field name, without the knobs that have their default value."""
    values = {}
    for setting in fields(settings):
        value = getattr(settings, setting.name)
        if not is_knob(setting) or value != setting.default:
            values[setting.name] = value
    return values
