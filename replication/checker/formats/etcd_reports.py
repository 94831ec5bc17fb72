"""Parses the client reports of etcd's robustness tests.

A report is a directory with one ``client-N/operations.json`` per client. Each file is a sequence of
Porcupine operations, whose input and output are ``EtcdRequest`` and ``MaybeEtcdResponse`` of
``tests/robustness/model`` in etcd's repository.
"""

import re
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Any, TypeVar

from replication.checker.etcd.store import (
    Condition,
    Delete,
    Entry,
    Put,
    Range,
    RangeResult,
    Report,
    Request,
    Response,
    Step,
)
from replication.checker.formats.json_text import parse_json_records
from replication.checker.formats.sources import ETCD_OPERATIONS, find_source
from replication.checker.objects.values import format_value
from replication.errors import ConfigError
from replication.wording.phrases import join_names, pluralize

T = TypeVar("T")

_SIGNATURES = (  # an operation has all of these, in any order
    r'"Input"\s*:\s*\{',
    r'"Type"\s*:\s*"(range|txn|leaseGrant|leaseRevoke|defragment|compact)"',
    r'"(Range|Txn|LeaseGrant|LeaseRevoke|Defragment|Compact)"\s*:\s*\{',
)
_HASHED_BYTES_MIN = 20  # a longer value is recorded as its 32-bit FNV-1a hash
_UNCHECKED = {"compact": "compaction", "defragment": "defragmentation"}
_KNOWN_FIELDS = {
    name
    for names in (
        "ClientId Input Call Output Return Metadata Type LeaseGrant LeaseRevoke Range Txn",
        "Defragment Compact Start End Limit KeysOnly Revision Key Value Hash LeaseID Conditions",
        "OperationsOnSuccess OperationsOnFailure ExpectedRevision ExpectedVersion Put Delete",
        "Persisted PersistedRevision Error ClientError member-id Failure Results KVs Count",
        "Deleted ModRevision Version",
    )
    for name in names.split()
}


def is_operations_file(start: str) -> bool:
    """Return whether ``start``, the beginning of a file, is that of a client's operations."""
    return all(re.search(signature, start) for signature in _SIGNATURES)


def read_report_directory(folder: Path) -> Report:
    """Parse the operations of all clients in a report directory."""
    parser = _ReportParser()
    for path in sorted(folder.glob(ETCD_OPERATIONS)):
        parser.add_file(find_source(path).text(), str(path), f"{path.parent.name}, ")
    report = parser.build_report()
    if any(folder.glob("client-*/watch.json")):
        report.notes.append("not checked: the watch events in watch.json")
    if any(folder.glob("server-*")):
        report.notes.append("not read: the servers' data directories")
    return report


def read_operations_file(text: str, place: str) -> Report:
    """Parse a single file as a whole report. Raises ConfigError if it is only a part of one."""
    path = Path(place).absolute()
    if path.match(ETCD_OPERATIONS) and len([*path.parents[1].glob(ETCD_OPERATIONS)]) > 1:
        message = f"has the requests of one client only: check the whole report, {path.parents[1]}"
        raise ConfigError([f"{place} {message}"])
    parser = _ReportParser()
    parser.add_file(text, place, "")
    return parser.build_report()


class _ReportParser:
    def __init__(self) -> None:
        self._requests: list[Request] = []
        self._unchecked: Counter[str] = Counter()
        self._unknown_fields: set[str] = set()

    def add_file(self, text: str, place: str, client: str) -> None:
        """Add the requests in a file. ``client`` precedes their line numbers in descriptions."""
        for line, record in parse_json_records(text, place):
            try:
                request = self._parse_operation(record, f"{client}line {line}", line)
            except ValueError as error:
                raise ConfigError([f"{place}:{line}: {error}"]) from None
            if request is not None:
                self._requests.append(request)
                self._collect_unknown_fields(record)

    def build_report(self) -> Report:
        notes = []
        if self._unchecked:
            parts = [pluralize(count, name) for name, count in self._unchecked.items()]
            notes.append(f"not checked: {join_names(parts)}")
        if any(request.kind.startswith("lease") for request in self._requests):
            notes.append("leases are assumed not to expire, as in etcd's own model")
        if self._unknown_fields:
            notes.append(f"ignored fields: {join_names(sorted(self._unknown_fields), None)}")
        return Report(self._requests, notes)

    def _collect_unknown_fields(self, record: Any) -> None:
        pending = [record]
        while pending:
            value = pending.pop()
            if isinstance(value, dict):
                self._unknown_fields |= value.keys() - _KNOWN_FIELDS
                pending += [value[name] for name in value.keys() & _KNOWN_FIELDS - {"Metadata"}]
            elif isinstance(value, list):
                pending += value

    def _parse_operation(self, record: Any, origin: str, line: int) -> Request | None:
        """Return the request in a record, or None if it has no bearing on the keys."""
        given, output = _required(record, "Input", dict), _required(record, "Output", dict)
        kind = _required(given, "Type", str)
        if kind in _UNCHECKED:
            self._unchecked[_UNCHECKED[kind]] += 1
            return None
        request = Request(kind, _required(record, "Call", int), origin, line)
        _parse_request(request, given)
        if _field(output, "ClientError", str):
            self._unchecked["rejected request"] += 1
            return None
        if output.get("Error") or output.get("Persisted"):
            return request  # it may take effect at any later time
        request.end_ns = _required(record, "Return", int)
        if request.end_ns < request.begin_ns:
            raise ValueError("Return is before Call")
        request.response = _parse_response(request, output)
        return request


def _parse_request(request: Request, given: dict[str, Any]) -> None:
    if request.kind == "range":
        options = _required(given, "Range", dict)
        request.on_success = (_parse_range(options),)
        request.at_revision = max(_field(options, "Revision", int), 0)
    elif request.kind == "txn":
        txn = _required(given, "Txn", dict)
        request.conditions = tuple(
            Condition(
                _required(condition, "Key", str),
                _field(condition, "ExpectedRevision", int),
                _field(condition, "ExpectedVersion", int),
            )
            for condition in _field(txn, "Conditions", list)
        )
        request.on_success = _parse_steps(_field(txn, "OperationsOnSuccess", list))
        request.on_failure = _parse_steps(_field(txn, "OperationsOnFailure", list))
    elif request.kind == "leaseRevoke":
        request.revoked_lease = _required(_required(given, "LeaseRevoke", dict), "LeaseID", int)
    elif request.kind != "leaseGrant":
        raise ValueError(
            f"the request type is {format_value(request.kind)}, expected range, txn, leaseGrant, "
            "leaseRevoke, compact or defragment"
        )


def _parse_steps(operations: Iterable[Any]) -> tuple[Step, ...]:
    steps: list[Step] = []
    for operation in operations:
        kind = _required(operation, "Type", str)
        if kind == "range-operation":
            steps.append(_parse_range(_required(operation, "Range", dict)))
        elif kind == "put-operation":
            put = _required(operation, "Put", dict)
            steps.append(Put(_required(put, "Key", str), _value(put), _field(put, "LeaseID", int)))
        elif kind == "delete-operation":
            steps.append(Delete(_required(_required(operation, "Delete", dict), "Key", str)))
        else:
            raise ValueError(
                f"the operation type is {format_value(kind)}, expected range-operation, "
                "put-operation or delete-operation"
            )
    return tuple(steps)


def _parse_range(options: dict[str, Any]) -> Range:
    start, end = _required(options, "Start", str), _field(options, "End", str)
    return Range(start, end, _field(options, "Limit", int), _field(options, "KeysOnly", bool))


def _parse_response(request: Request, output: dict[str, Any]) -> Response:
    revision = _required(output, "Revision", int)
    if revision < 1:
        raise ValueError(
            f"a response without an Error has the Revision {revision}, expected 1 or more"
        )
    results: list[Any] = []
    failed = False
    if request.kind == "range":
        results = [_required(output, "Range", dict)]
    elif request.kind == "txn":
        txn = _required(output, "Txn", dict)
        failed, results = _field(txn, "Failure", bool), _field(txn, "Results", list)
    steps = request.on_failure if failed else request.on_success
    if len(results) != len(steps):
        operations = pluralize(len(steps), "operation")
        raise ValueError(f"{operations} with {pluralize(len(results), 'result')}")
    return Response(revision, not failed, tuple(map(_parse_result, steps, results)))


def _parse_result(step: Step, result: Any) -> RangeResult | int | None:
    if not isinstance(step, Range):
        return _field(result, "Deleted", int) if isinstance(step, Delete) else None
    entries = tuple(
        Entry(
            _required(entry, "Key", str),
            None if step.keys_only else _value(entry),
            _required(entry, "ModRevision", int),
            _field(entry, "Version", int) or None,
        )
        for entry in _field(result, "KVs", list)
    )
    return RangeResult(entries, _field(result, "Count", int))


def _value(holder: Any) -> str | int:
    """Return a short value as it is and a long one as its hash, whichever of them was recorded."""
    recorded = _field(holder, "Value", dict)
    text = _field(recorded, "Value", str)
    encoded = text.encode(errors="replace")
    if len(encoded) < _HASHED_BYTES_MIN:
        return _field(recorded, "Hash", int) or text
    digest = 0x811C9DC5
    for byte in encoded:
        digest = (digest ^ byte) * 0x01000193 & 0xFFFFFFFF
    return digest


def _field(holder: Any, name: str, kind: type[T]) -> T:
    """Return a field of a JSON object. Go omits a zero value, or writes it as null."""
    if not isinstance(holder, dict):
        raise ValueError(f"expected an object with {name}")
    value = holder.get(name)
    if value is None:
        return kind()
    if type(value) is not kind:
        expected = {dict: "an object", list: "an array", str: "a string", bool: "true or false"}
        raise ValueError(f"{name} has the wrong type, expected {expected.get(kind, 'an integer')}")
    return value


def _required(holder: Any, name: str, kind: type[T]) -> T:
    value = _field(holder, name, kind)
    if holder.get(name) is None:
        raise ValueError(f"{name} is missing, expected an operation of etcd's robustness tests")
    return value
