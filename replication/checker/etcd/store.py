"""The sequential specification of etcd's key-value store: ranges, transactions and leases.

The store starts empty at revision 1. Each request that changes it increments the revision once.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from replication.checker.objects.values import format_value
from replication.wording.phrases import join_names

FIRST_REVISION = 1


@dataclass(frozen=True, slots=True)
class Range:
    """A read of the key ``start``, or of the keys from ``start`` up to but excluding ``end``."""

    start: str
    end: str = ""  # "": only ``start``; "\0": no upper bound
    limit: int = 0  # 0: none
    keys_only: bool = False

    def covers(self, key: str) -> bool:
        if not self.end:
            return key == self.start
        return self.start <= key and (self.end == "\0" or key < self.end)


@dataclass(frozen=True, slots=True)
class Put:
    key: str
    value: str | int  # an integer is the hash of a long value
    lease: int = 0  # 0: none


@dataclass(frozen=True, slots=True)
class Delete:
    key: str


class Entry(NamedTuple):
    """A key with its value. In a response, None stands for a part that was not reported."""

    key: str
    value: str | int | None
    mod_revision: int  # of the last put
    version: int | None  # number of puts since the key was created
    lease: int = 0  # never reported

    def matches(self, reported: "Entry") -> bool:
        return (
            (self.key, self.mod_revision) == (reported.key, reported.mod_revision)
            and reported.value in (None, self.value)
            and reported.version in (None, self.version)
        )


class Condition(NamedTuple):
    """A comparison of a key's version if that is positive, and of its mod revision otherwise."""

    key: str
    mod_revision: int  # 0: the key does not exist
    version: int

    def holds(self, entry: Entry | None) -> bool:
        if self.version > 0:
            return entry is not None and entry.version == self.version
        return self.mod_revision == (0 if entry is None else entry.mod_revision)


class RangeResult(NamedTuple):
    entries: tuple[Entry, ...]
    total: int  # number of keys in the range, regardless of the limit


Step: TypeAlias = Range | Put | Delete
State: TypeAlias = Mapping[str, Entry]


class Response(NamedTuple):
    revision: int  # of the store after the request
    succeeded: bool  # whether the conditions held
    results: tuple[RangeResult | int | None, ...]  # by step; of a delete, the keys deleted


@dataclass(slots=True, eq=False)
class Request:
    """A client's request. A single range, put or delete is a transaction with one step."""

    kind: str  # "range", "txn", "leaseGrant" or "leaseRevoke"
    begin_ns: int
    origin: str  # where it is recorded, such as "client-3, line 120"
    line: int
    end_ns: int | None = None
    conditions: tuple[Condition, ...] = ()
    on_success: tuple[Step, ...] = ()
    on_failure: tuple[Step, ...] = ()
    revoked_lease: int = 0
    at_revision: int = 0  # of a range that reads an earlier revision
    response: Response | None = None  # None: the outcome is unknown

    def results(self) -> Iterator[tuple[Step, RangeResult | int | None]]:
        """Yield each step that the response says was executed, with its result."""
        if self.response is not None:
            steps = self.on_success if self.response.succeeded else self.on_failure
            yield from zip(steps, self.response.results, strict=True)

    @property
    def reports_change(self) -> bool:
        """Whether the response proves that the request created its revision."""
        return any(
            isinstance(step, Put) or (isinstance(step, Delete) and result)
            for step, result in self.results()
        )

    @property
    def may_change(self) -> bool:
        steps = (*self.on_success, *self.on_failure)
        return bool(self.revoked_lease) or not all(isinstance(step, Range) for step in steps)


@dataclass(slots=True)
class Report:
    """The requests of all clients, and notes on what was left out."""

    requests: list[Request]
    notes: list[str] = field(default_factory=list)


def execute(request: Request, state: State, revision: int) -> tuple[State, Response]:
    """Run a request on the store at ``revision``, and return its next state and the response.

    If nothing changes, the state returned is ``state`` itself.
    """
    if request.revoked_lease:
        kept = {key: entry for key, entry in state.items() if entry.lease != request.revoked_lease}
        changed = len(kept) < len(state)
        return kept if changed else state, Response(revision + changed, True, ())
    succeeded = all(condition.holds(state.get(condition.key)) for condition in request.conditions)
    after = state
    results: list[RangeResult | int | None] = []
    for step in request.on_success if succeeded else request.on_failure:
        if isinstance(step, Range):
            results.append(_read_range(step, after))
        elif isinstance(step, Put):
            version = 1 + ((after[step.key].version or 0) if step.key in after else 0)
            entry = Entry(step.key, step.value, revision + 1, version, step.lease)
            after = {**after, step.key: entry}
            results.append(None)
        else:
            results.append(int(step.key in after))
            if step.key in after:
                after = {key: entry for key, entry in after.items() if key != step.key}
    return after, Response(revision + (after is not state), succeeded, tuple(results))


def _read_range(step: Range, state: State) -> RangeResult:
    keys = sorted(filter(step.covers, state)) if step.end else [*{step.start} & state.keys()]
    shown = keys[: step.limit] if step.limit > 0 else keys
    return RangeResult(tuple(state[key] for key in shown), len(keys))


def describe_request(request: Request) -> str:
    """Describe a request, as in 'the put of "a" to "key0" (client-3, line 120)'."""
    steps = [step for step, _ in request.results()] or [*request.on_success]
    if request.kind.startswith("lease"):
        action = "lease grant" if request.kind == "leaseGrant" else "lease revocation"
    elif len(steps) == 1 and not request.conditions:
        action = _describe_step(steps[0])
    else:
        parts = [f"a {_describe_step(step)}" for step in steps]
        action = f"transaction with {join_names(parts)}" if parts else "transaction"
    at = f" at revision {request.at_revision}" if request.at_revision else ""
    return f"the {action}{at} ({request.origin})"


def _describe_step(step: Step) -> str:
    if isinstance(step, Put):
        return f"put of {_describe_value(step.value)} to {format_value(step.key)}"
    if isinstance(step, Delete):
        return f"delete of {format_value(step.key)}"
    return f"{'range from' if step.end else 'read of'} {format_value(step.start)}"


def describe_entry(entry: Entry | None) -> str:
    """Describe a key's state, as in '"a" (mod revision 7, version 2)'."""
    if entry is None:
        return "nothing"
    version = "" if entry.version is None else f", version {entry.version}"
    return f"{_describe_value(entry.value)} (mod revision {entry.mod_revision}{version})"


def _describe_value(value: str | int | None) -> str:
    if isinstance(value, str):
        return format_value(value)
    return "a value" if value is None else f"the value with hash {value}"
