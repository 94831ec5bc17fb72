"""Message faults for each direction of a link, in real and simulated runs.

Each delayed message has its own due time, so many can be in flight and latency does not limit
bandwidth; with jitter they overtake each other, as packets do. A bandwidth limit is a queue: each
message waits until the earlier ones are sent.
"""

from collections.abc import Iterable
from dataclasses import dataclass, fields
from functools import reduce
from random import Random
from typing import Any

from replication.v1 import event_pb2

FAULT_NS_MAX = 3650 * 86_400 * 10**9  # of any injected delay or clock offset: ten years
DELAYED_MAX = 100_000  # per link direction; beyond it a message counts as lost
BACKLOG_NS_MAX = 2_000_000_000  # of a throttled link; a message that would wait longer is dropped

_NO_DELAY = (0,)
_LOST = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageFault:
    """Injected loss, delay, duplication, reordering and throttling for one link direction."""

    loss: float = 0.0  # probability, 0 to 1
    delay_ns: int = 0
    jitter_ns: int = 0  # uniform, 0 to this, added to the delay
    duplicate: float = 0.0  # probability; the copy comes up to hold_ns later
    reorder: float = 0.0  # probability to be held back by up to hold_ns
    hold_ns: int = 0
    bytes_per_s: int = 0  # 0: no limit


FIELDS = tuple(field.name for field in fields(MessageFault))


def combine_faults(rules: Iterable[Any]) -> MessageFault:
    """Combine objects that have the fields of a ``MessageFault`` into one fault.

    Probabilities combine as independent events; delays add up.
    """
    faults = list(rules)
    return MessageFault(
        loss=_probability_of_any(fault.loss for fault in faults),
        delay_ns=sum(fault.delay_ns for fault in faults),
        jitter_ns=sum(fault.jitter_ns for fault in faults),
        duplicate=_probability_of_any(fault.duplicate for fault in faults),
        reorder=_probability_of_any(fault.reorder for fault in faults),
        hold_ns=max((fault.hold_ns for fault in faults), default=0),
        bytes_per_s=min((fault.bytes_per_s for fault in faults if fault.bytes_per_s), default=0),
    )


def _probability_of_any(probabilities: Iterable[float]) -> float:
    return reduce(lambda one, other: 1 - (1 - one) * (1 - other), probabilities, 0.0)


class LinkFaultInjector:
    """Decides whether each message in one direction of a link is lost, delayed or duplicated."""

    __slots__ = (
        *("_busy_until_ns", "_rng", "delayed", "dropped", "duplicated", "fault", "in_flight"),
        *("reordered", "throttled"),
    )

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._busy_until_ns = 0  # when a throttled link will have sent its backlog
        self.fault: MessageFault | None = None  # None: no fault, the common case
        self.dropped = 0
        self.delayed = 0
        self.duplicated = 0
        self.reordered = 0
        self.throttled = 0
        self.in_flight = 0  # delayed and not yet due; the caller counts them

    def delay_ns(self) -> int | None:
        """Return the next message's delay in ns, or None if it is lost, and count the outcome.

        This applies only loss, delay and jitter, which is all that client links need. ``delays_ns``
        also duplicates, reorders and throttles.
        """
        fault = self.fault
        if fault is None:
            return 0
        passes = not fault.loss or self._rng.random() < 1 - fault.loss
        if not passes or self.in_flight >= DELAYED_MAX:
            self.dropped += 1
            return None
        delay_ns = fault.delay_ns
        if fault.jitter_ns:
            delay_ns += self._rng.randrange(fault.jitter_ns + 1)
        self.delayed += delay_ns > 0
        return delay_ns

    def delays_ns(self, size: int, now_ns: int) -> tuple[int, ...]:
        """Return the delivery delays in ns for the next message, which has ``size`` bytes.

        The tuple is empty if the message is lost, and has two delays if it is duplicated. The fault
        counters are updated.
        """
        fault = self.fault
        if fault is None:
            return _NO_DELAY
        delay_ns = self.delay_ns()
        if delay_ns is None:
            return _LOST
        if fault.bytes_per_s:
            free_ns = max(self._busy_until_ns, now_ns) + size * 1_000_000_000 // fault.bytes_per_s
            if free_ns - now_ns > BACKLOG_NS_MAX:
                self.dropped += 1
                return _LOST
            self._busy_until_ns = free_ns
            self.throttled += 1
            delay_ns += free_ns - now_ns
        random = self._rng.random
        if fault.reorder and random() < fault.reorder:
            self.reordered += 1
            delay_ns += int(random() * fault.hold_ns)
        if fault.duplicate and random() < fault.duplicate:
            self.duplicated += 1
            return (delay_ns, delay_ns + int(random() * fault.hold_ns))
        return (delay_ns,)


def group_faults_by_link(
    rules: Iterable[Any], *key_fields: str
) -> dict[tuple[Any, ...], MessageFault]:
    """Return one combined fault per link, which the ``key_fields`` of a rule identify."""
    grouped: dict[tuple[Any, ...], list[object]] = {}
    for rule in rules:
        grouped.setdefault(tuple(getattr(rule, end) for end in key_fields), []).append(rule)
    return {link: combine_faults(link_rules) for link, link_rules in grouped.items()}


def validate_link_faults(faults: Iterable[event_pb2.LinkFault]) -> list[str]:
    errors = []
    for fault in faults:
        for name in ("loss", "duplicate", "reorder"):
            probability = getattr(fault, name)
            if not 0 <= probability <= 1:
                errors.append(f"{name} of {fault.peer} is {probability}, expected 0 to 1")
        if min(fault.delay_ns, fault.jitter_ns, fault.hold_ns) < 0:
            errors.append(f"delay, jitter and hold of {fault.peer} must not be negative")
        elif max(fault.delay_ns, fault.jitter_ns, fault.hold_ns) > FAULT_NS_MAX:
            errors.append(f"delay, jitter and hold of {fault.peer} must be at most {FAULT_NS_MAX}")
    return errors
