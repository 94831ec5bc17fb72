"""Fast linearizability check for this tool's own ``history.jsonl`` files.

Operations are loaded into NumPy arrays, so a million of them do not need a million objects.

msgspec decodes only the declared fields, in a sixth of the time that ``json`` takes
(tests/benchmarks/checkers.py). Keys with a violation are read again as full operations, to explain
the violation.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import count

import msgspec
import numpy as np

from replication.checker.findings import Coverage, Finding
from replication.checker.linearizability import keys as linearizability
from replication.checker.linearizability.search import Budget
from replication.checker.linearizability.zones import (
    INITIAL_VALUE,
    Ints,
    RegisterColumns,
    find_zone_violations,
)
from replication.checker.verdicts import (
    NO_VALUES,
    coverage_from_tally,
    finalize_external_history_finding,
)
from replication.checker.view import NEVER, View
from replication.errors import ConfigError
from replication.history import History, OperationKind, Outcome
from replication.history.files import parse_header, parse_operation, parse_record
from replication.promises import Promises
from replication.util.nesting import TOO_DEEP, parse_json
from replication.wording.phrases import lower_first


class _Version(msgspec.Struct, gc=False):
    write_id: str


class _Operation(msgspec.Struct, gc=False, tag="operation"):
    kind: OperationKind
    key: str
    outcome: Outcome
    invoke_ns: int
    complete_ns: int | None = None
    write_id: str | None = None
    update: str | None = None
    seen: list[_Version] = []  # msgspec copies an empty default


class _Header(msgspec.Struct, tag="header"):
    pass


class _Fault(msgspec.Struct, tag="fault"):
    pass


_LINE = msgspec.json.Decoder(_Operation | _Header | _Fault)


class ColumnarHistory:
    """The reads and writes of a ``history.jsonl`` file, loaded into NumPy arrays.

    Only successful reads, and writes that may have taken effect, are loaded.

    Each value is represented by the hash of its write ID, renumbered densely. If the hashes of two
    writes collide, the writes appear in ``find_zone_violations(...).duplicate_writes``, and their
    key is checked again from the full operations. A collision can therefore hide only a read of a
    write that is missing from the history (probability 2^-44 for a million operations).

    Raises ConfigError for invalid input, with the line, the column if known, and what was expected.
    """

    def __init__(self, lines: Iterable[bytes], place: str) -> None:
        self.keys: defaultdict[str, int] = defaultdict(count().__next__)  # key to number
        self.complex_keys: set[str] = set()  # keys with CAS or siblings, which columns cannot check
        self._tally: Counter[tuple[OperationKind, Outcome]] = Counter()
        self._line = 0
        try:
            self.columns = RegisterColumns.from_rows(self._rows(lines))
        except (msgspec.MsgspecError, ValueError, OverflowError) as error:
            raise _decode_error(f"{place}:{self._line}", error) from None
        except RecursionError:
            raise ConfigError([f"{place}:{self._line}: {TOO_DEEP}"]) from None
        if not self._tally:
            raise ConfigError([f"{place}: no operations found, expected lines of type operation"])
        self.columns.value = _renumber_hashes(self.columns.value)

    def _rows(self, lines: Iterable[bytes]) -> Iterator[tuple[int, int, bool, int, int]]:
        """Yield (key number, hash of the write ID, is_write, start_ns, end_ns) for each operation.

        For a read, the write ID is that of the value it returned.
        """
        decode, keys, tally = _LINE.decode, self.keys, self._tally
        for self._line, raw in enumerate(lines, 1):
            if raw.isspace():
                continue
            line = decode(raw)
            if not isinstance(line, _Operation):
                # msgspec skips unknown fields, to a depth that depends on Python's version.
                parse_json(raw.decode())
                continue
            kind, outcome, end_ns = line.kind, line.outcome, line.complete_ns
            tally[kind, outcome] += 1
            if kind is OperationKind.GET:
                if outcome is not Outcome.OK:
                    continue
                if end_ns is None:
                    raise ValueError("a read with outcome ok has no complete_ns")
                if len(line.seen) > 1:
                    self.complex_keys.add(line.key)
                    continue
                seen = hash(line.seen[0].write_id) if line.seen else INITIAL_VALUE
                yield keys[line.key], seen, False, line.invoke_ns, end_ns
            elif line.update is not None:
                raise ValueError(
                    "a merged update cannot be checked as a register; check the whole run, or the "
                    "output of `replication export`"
                )
            elif line.write_id is None:
                raise ValueError(f"a {kind} has no write_id")
            elif kind is OperationKind.COMPARE_AND_SET:
                self.complex_keys.add(line.key)
            else:
                key = keys[line.key]
                if end_ns is None or outcome is Outcome.UNKNOWN:
                    end_ns = NEVER
                if outcome is not Outcome.FAIL:
                    yield key, hash(line.write_id), True, line.invoke_ns, end_ns

    @property
    def has_values(self) -> bool:
        """Whether any write may have taken effect, or any read returned a version."""
        return bool(self.complex_keys) or bool((self.columns.value != INITIAL_VALUE).any())

    @property
    def coverage(self) -> Coverage:
        coverage = coverage_from_tally(self._tally, len(self.keys.keys() | self.complex_keys))
        coverage.by_outcome = {
            name: amount for name, amount in coverage.by_outcome.items() if amount
        }
        return coverage


def _renumber_hashes(hashes: Ints) -> Ints:
    known, numbers = np.unique(hashes, return_inverse=True)
    # No string hashes to -1, so -1 marks the initial value. It sorts among the other hashes.
    initial = np.searchsorted(known, INITIAL_VALUE)
    if initial < len(known) and known[initial] == INITIAL_VALUE:
        numbers = np.where(numbers == initial, INITIAL_VALUE, numbers - (numbers > initial))
    return numbers.astype(np.int64)


def check_json_lines(lines: Callable[[], Iterable[bytes]], place: str, budget: Budget) -> Finding:
    """Check whether a ``history.jsonl`` file of this tool is linearizable, key by key.

    Each call of ``lines`` must return the file from its start.
    """
    loaded = ColumnarHistory(lines(), place)
    violations = find_zone_violations(loaded.columns)
    rows = {row for group in violations.rows for row in group}
    rows.update(violations.duplicate_writes.tolist())
    names = list(loaded.keys)
    recheck = {names[loaded.columns.key[row]] for row in rows} | loaded.complex_keys
    view = View(_load_history(lines() if recheck else (), place, recheck))
    finding = linearizability.check_linearizability_with_coverage(view, loaded.coverage, budget)
    caveats = view.problems[:3]
    if finding.coverage.judged and not loaded.has_values:
        caveats.append(NO_VALUES)
    return finalize_external_history_finding(finding, caveats)


def _load_history(lines: Iterable[bytes], place: str, keys: set[str]) -> History:
    """Parse only the operations on ``keys`` into a History, using line numbers as their indexes."""
    promises = Promises("", one_order=True, durable=True, fresh=True)
    # Without a header, nodes, clients and times are unknown.
    history = History("leader", "", place, promises, False, 0, [], {}, 0, 0, 0, 0, 0)
    for number, raw in enumerate(lines, 1):
        if raw.isspace():
            continue
        line, where = _LINE.decode(raw), f"{place}:{number}"
        if isinstance(line, _Header):
            history = parse_header(where, parse_record(where, raw))
        elif isinstance(line, _Operation) and line.key in keys:
            record = {**parse_record(where, raw), "index": number}
            history.operations.append(parse_operation(where, record))
    return history


def _decode_error(where: str, error: Exception) -> ConfigError:
    """msgspec's message has either a byte offset or the path of a field with the wrong type."""
    message = str(error)
    before, byte, position = message.partition("(byte ")
    if byte:
        reason = before.strip().removeprefix("JSON is malformed: ")
        column = int(position.rstrip(")")) + 1
        return ConfigError([f"{where}: column {column}: {reason}, expected one JSON object"])
    return ConfigError([f"{where}: {lower_first(message)}"])
