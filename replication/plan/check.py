"""Semantic validation of a scenario: run, regions and workload.

Checks report problems and change nothing. A scenario that passes them is compiled without further
checks. ``here`` collects problems with paths relative to the table being checked.
"""

from collections.abc import Mapping
from math import isclose
from typing import TypeAlias

from replication.history import OperationKind
from replication.plan import preload
from replication.plan.metrics import (
    answer_problems,
    find_measure,
    suggest_measure,
)
from replication.plan.model import Update
from replication.plan.parts import (
    ADD,
    UPDATES,
    YCSB,
    clients_of,
    key_choice,
    keys_of,
    nodes_of,
    updates_applied,
    value_bytes_of,
)
from replication.plan.problems import Problems, one_of, unknown_key
from replication.plan.region_names import closest_region
from replication.plan.regions import region_called, regions, round_trips, unknown_pairs
from replication.plan.schema import (
    Document,
    OperationTable,
    WorkloadSection,
)
from replication.plan.settings import Chosen
from replication.plan.units import NANOSECONDS, duration_text, shown
from replication.plan.workload import Pick, WorkloadKind
from replication.promises import LOCAL_QUORUM
from replication.protocol import Family, level_name

OPERATION_TIMEOUT_NS_MIN = 10_000_000
REPLICA_KINDS = (OperationKind.GET, OperationKind.PUT, OperationKind.DELETE)

# Options of workload.keys that apply only to some key distributions; the others apply to all.
_OF_PICKS = {
    "theta": (Pick.ZIPFIAN, Pick.LATEST),
    "hot_keys": (Pick.HOTSPOT,),
    "hot_operations": (Pick.HOTSPOT,),
}

Backends: TypeAlias = Mapping[Family, Chosen]


def check_run(document: Document, problems: Problems) -> None:
    """Check the title, the question, its answer and ``[run]``."""
    for key, value in (("title", document.title), ("question", document.question)):
        if value is None:
            problems.missing(key, "one line of text")
    for problem in answer_problems(document.answer):
        problems.add("answer", problem)
    for index, name in enumerate(document.measures):
        if find_measure(name) is None:
            message = f"{shown(name)} is not a metric{suggest_measure(name)}"
            problems.add(("measures", index), message)
    run, here = document.run, problems.at("run")
    if run.duration == 0:
        here.add("duration", '"0s" is too short, expected more than 0s')
    elif run.warmup >= run.duration and here.sound("warmup", "duration"):
        message = f"expected less than run.duration = {duration_text(run.duration)}"
        here.add("warmup", f"{duration_text(run.warmup)} leaves nothing to measure, {message}")
    if run.operation_timeout < OPERATION_TIMEOUT_NS_MIN:
        message = f"too short, expected {duration_text(OPERATION_TIMEOUT_NS_MIN)} or more"
        here.add("operation_timeout", f"{duration_text(run.operation_timeout)} is {message}")


def check_room(document: Document, problems: Problems) -> None:
    """Check that the round trip between every pair of the cluster's regions is known."""
    cluster = document.cluster
    for one, other in unknown_pairs(cluster.regions, round_trips(cluster.round_trips)):
        unknown = other if region_called(one) else one
        meant = closest_region(unknown, regions())
        hint = f'; did you mean "{meant}"?' if meant else ""
        message = (
            f"no round-trip time is known between {one} and {other}; expected for example "
            f'{{ {one} = {{ {other} = "80ms" }} }}, or a built-in region'
            f" ({', '.join(regions())}){hint}"
        )
        problems.add(("cluster", "round_trips"), message)


def check_workload(document: Document, problems: Problems, backends: Backends) -> None:
    """Check ``[workload]``: operations, client placement and consistency levels."""
    workload, here, nodes = document.workload, problems.at("workload"), nodes_of(document)
    if workload.kind is WorkloadKind.EXPLICIT:
        _explicit(document, here)
    else:
        _register(document, here)
    if workload.preload:
        _preload(document, here)
    if not workload.placement:
        here.add("placement", "empty, expected at least one node")
    elif not isinstance(workload.placement, str) and problems.sound(("cluster", "nodes")):
        for index, node in enumerate(workload.placement):
            if node not in nodes:
                here.add(
                    ("placement", index), f'"{node}" is not a node, expected n1 to {nodes[-1]}'
                )
    running = {
        family: backend
        for family, backend in backends.items()
        if document.run.side in (None, family)
    }
    for family, chosen in running.items():
        for kind, level in getattr(workload.consistency, family.value).items():
            _level(kind, level, chosen, here.at("consistency", family.value))
    _replicas(document, here.at("replicas"), running.get(Family.LEADERLESS))
    for family in updates_applied(document):
        update_problems = here.at("update", family.value)
        if UPDATES[workload.kind] not in (Update.COUNT, Update.ADD):
            update_problems.add((), '"type" applies only to kind = "counter" or "set"')
        if family in running and not running[family].promises.counters_and_sets:
            name = backends[family].backend.name
            update_problems.add(
                (), f'"type": {name} has no native counters and sets with these settings'
            )


def _register(document: Document, here: Problems) -> None:
    workload, arrival = document.workload, document.workload.arrival
    if workload.operation:
        here.add("operation", 'listed operations require kind = "explicit"')
    _mix(workload, here.at("mix"))
    if workload.kind is WorkloadKind.YCSB_E:
        message = (
            "YCSB E scans ranges of keys, which the storage API does not offer, expected A to F"
        )
        here.add("kind", f"{message} without E")
    if workload.kind not in UPDATES and "update" in workload.model_fields_set:
        here.add("update", f"applies only to kind = {one_of(UPDATES)}")
    pick = key_choice(document).pick
    for key, picks in _OF_PICKS.items():
        if pick not in picks and key in workload.keys.model_fields_set:
            here.add(("keys", key), f"applies only to pick = {one_of(picks)}")
    arrival_problems = here.at("arrival")
    if arrival is None or arrival.kind is None:
        if arrival_problems.sound("kind"):
            expected = '{ kind = "open", rate = "400/s" } or { kind = "closed" }'
            arrival_problems.add((), f"missing, expected {expected}")
    elif arrival.kind == "closed":
        for key in ("rate", "spacing"):
            if key in arrival.model_fields_set:
                arrival_problems.add(key, 'applies only to kind = "open"')
    else:
        if arrival.think is not None and workload.kind not in UPDATES:
            message = 'applies only to kind = "closed" and to read-modify-write workloads'
            arrival_problems.add("think", message)
        if arrival.rate is None:
            arrival_problems.missing("rate", 'the rate of all clients, such as "400/s"')
        elif here.sound() and here.top.sound("run"):
            _size(document, here)


OPERATIONS_MAX = 5_000_000  # per run; analysing a history of this size takes about 3 GB
VALUES_BYTES_MAX = 1_000_000_000  # read and written in a run; each node may keep a copy of its part


def _size(document: Document, here: Problems) -> None:
    """Reject a workload that is too large for one machine's memory."""
    workload = document.workload
    assert workload.arrival is not None
    operations = int((workload.arrival.rate or 0) * document.run.duration / NANOSECONDS["s"])
    if operations > OPERATIONS_MAX:
        message = f"{operations:,} operations in run.duration, expected at most {OPERATIONS_MAX:,}"
        here.add(("arrival", "rate"), message)
    written = operations * workload.value_bytes
    if written > VALUES_BYTES_MAX:
        message = f"{written / 1e9:,.1f} GB of values in total, expected at most 1 GB"
        here.add("value_bytes", message)


def _preload(document: Document, here: Problems) -> None:
    """Refuse more initial data than can be written and checked in reasonable time."""
    keys = len(keys_of(document))
    size = keys * value_bytes_of(document)
    if keys > preload.KEYS_MAX:
        limit = f"the limit is {preload.KEYS_MAX:,}; lower workload.keys.count"
        here.add("preload", f"{keys:,} keys are too many to preload, {limit}")
    elif size > preload.BYTES_MAX:
        limit = f"the limit is {preload.BYTES_MAX / 1e6:g} MB"
        advice = "lower workload.keys.count or workload.value_bytes"
        here.add("preload", f"{size / 1e6:,.1f} MB is too much to preload, {limit}; {advice}")


def _mix(workload: WorkloadSection, here: Problems) -> None:
    if workload.mix is None:
        return
    if workload.kind in YCSB:
        here.add((), f"{workload.kind} has a fixed mix; remove this key")
        return
    kinds = [OperationKind.GET, ADD] if workload.kind in UPDATES else [*OperationKind]
    for kind in workload.mix:
        if kind not in kinds:
            here.add(kind, unknown_key(kind, kinds))
    total = sum(workload.mix.values())
    if here.sound() and not isclose(total, 1, abs_tol=1e-6):
        here.add((), f"the fractions sum to {total:g}, expected 1")


def _explicit(document: Document, here: Problems) -> None:
    workload = document.workload
    for key in ("mix", "keys", "arrival", "update"):
        if key in workload.model_fields_set:
            here.add(key, 'does not apply to kind = "explicit"')
    if not workload.operation:
        here.missing("operation", "at least one operation")
    latest: dict[str, int] = {}
    for index, operation in enumerate(workload.operation):
        place = here.at("operation", index)
        _operation(operation, document, place)
        if operation.at is None or operation.client is None:
            continue
        if operation.at < latest.get(operation.client, 0):
            before = f"is earlier than the previous operation of {operation.client}"
            place.add("at", f"{duration_text(operation.at)} {before}; list them in time order")
        latest[operation.client] = operation.at


def _operation(operation: OperationTable, document: Document, here: Problems) -> None:
    for key in ("client", "kind", "key"):
        if getattr(operation, key) is None:
            here.missing(key)
    clients = clients_of(document)
    unknown = operation.client is not None and operation.client not in clients
    if unknown and here.top.sound(("workload", "clients")):
        here.add("client", f'"{operation.client}" is not a client, expected c1 to {clients[-1]}')
    writes = operation.kind in (OperationKind.PUT, OperationKind.COMPARE_AND_SET)
    if writes and operation.value is None:
        here.missing("value", f"the value that the {operation.kind} writes")
    if operation.value is not None and operation.kind is not None and not writes:
        here.add("value", f"does not apply to a {operation.kind}")
    if operation.expected is not None and operation.kind is not OperationKind.COMPARE_AND_SET:
        here.add("expected", "applies only to compare-and-set")
    at_end = operation.at is not None and operation.at >= document.run.duration
    if at_end and here.top.sound(("run", "duration")):
        here.add("at", "after the end of the load, expected less than run.duration")


def _level(kind: str, level: str, chosen: Chosen, here: Problems) -> None:
    if kind not in [*OperationKind]:
        here.add(kind, unknown_key(kind, [*OperationKind]))
        return
    inapplicable = ["any"] if kind == OperationKind.GET else ["lease", "local"]
    if kind == OperationKind.COMPARE_AND_SET:
        inapplicable.append(LOCAL_QUORUM)  # Paxos needs a majority of all replicas
    offered = sorted(map(level_name, chosen.backend.consistencies))
    allowed = [name for name in offered if name not in inapplicable]
    if level not in allowed:
        expected = f"expected {one_of(allowed)}" if allowed else "remove this key"
        request = f"a {kind} on {chosen.backend.name}"
        here.add(kind, f'"{level}" is not a consistency level for {request}, {expected}')


def _replicas(document: Document, here: Problems, chosen: Chosen | None) -> None:
    n = 0 if chosen is None else chosen.promises.n
    replicas_max, limit = (n, f"n = {n}") if n else (document.cluster.nodes,) * 2
    levels = document.workload.consistency.leaderless
    for kind, count in document.workload.replicas.items():
        if kind not in REPLICA_KINDS:
            here.add(kind, unknown_key(kind, REPLICA_KINDS))
        elif not 1 <= count <= replicas_max and chosen is not None:
            here.add(kind, f"{count} is out of range, expected 1 to {limit}")
        elif kind in levels:
            both = f"this and workload.consistency.leaderless.{kind} = {shown(levels[kind])}"
            here.add(kind, f"both {both} are set, expected one of them")
