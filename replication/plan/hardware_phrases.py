"""Names the settings of the simulated hardware that differ from the defaults."""

from collections.abc import Iterator

from replication.plan.hardware import (
    ConstantDelay,
    Delay,
    ExponentialDelay,
    LognormalDelay,
    SimulationSettings,
    UniformDelay,
)
from replication.wording.amounts import format_exact_duration

# The phrase for each setting, by its table and its field.
_PHRASES = {
    "network": {
        "within": "a simulated link delay of {}",
        "clients": "a simulated delay of {} to the clients",
        "loss": "{} of messages lost",
        "duplicate": "{} of messages duplicated",
        "reorder": "{} of messages reordered",
        "reorder_hold_ns": "reordering by up to {}",
        "replay": "{} of recent messages replayed after a restart",
        "stale_answers": "{} of reused request numbers answered again",
        "late_link_ns": "one link that connects after {}",
        "bandwidth_bytes_per_second": "links of {} bytes/s",
    },
    "disk": {"commit": "a simulated disk sync of {}"},
    "processor": {
        "request_ns": "an assumed {} of CPU per simulated request",
        "turn_ns": "an assumed {} of CPU per event loop iteration",
        "message_ns": "an assumed {} of CPU per message",
        "entry_ns": "an assumed {} of CPU per stored entry",
        "event_ns": "an assumed {} of CPU per logged event",
        "start_ns": "a startup time of {}",
        "start_jitter_ns": "up to {} of extra startup time",
        "start_spread_ns": "first starts within {}",
        "reconnect_ns": "a reconnection time of {}",
        "requests_first": "requests handled before messages",
    },
    "clock": {
        "offset_ns_max": "clock offsets of up to {}",
        "drift_ppm_max": "clock drift of up to {} ppm",
    },
}


def describe_hardware(hardware: SimulationSettings) -> Iterator[str]:
    """Yield a phrase for each changed setting, such as "a simulated link delay of 17 ms"."""
    defaults = SimulationSettings()
    for table, phrases in _PHRASES.items():
        for field, phrase in phrases.items():
            value = getattr(getattr(hardware, table), field)
            if value != getattr(getattr(defaults, table), field):
                yield phrase.format(_format_value(field, value))


def _format_value(field: str, value: Delay | float) -> str:
    match value:
        case ConstantDelay(value_ns):
            return format_exact_duration(value_ns)
        case UniformDelay(low_ns, high_ns):
            return f"{format_exact_duration(low_ns)} to {format_exact_duration(high_ns)}"
        case ExponentialDelay(floor_ns, mean_extra_ns):
            return f"{format_exact_duration(floor_ns + mean_extra_ns)} (mean)"
        case LognormalDelay(median_ns):
            return f"{format_exact_duration(median_ns)} (median)"
        case int():
            return format_exact_duration(value) if "_ns" in field else f"{value:,}"
        case _:
            return f"{100 * value:g} %"
