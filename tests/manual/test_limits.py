"""Every number in the limits of docs/reference/commands.md equals the constant that enforces it."""

import re
from pkgutil import resolve_name

import pytest

from leaderless.dynamo.settings import DynamoSettings
from replication.api import load_scenario
from replication.plan.schema.tables import RunSection
from tests.support.paths import ROOT

PAGE = (ROOT / "docs/reference/commands.md").read_text(encoding="utf-8")
PROSE = " ".join(f"{PAGE} {RunSection.__doc__}".split())
UNITS = {"": 1, "bytes": 1, "kB": 10**3, "MB": 10**6, "GB": 10**9, "MiB": 2**20, "GiB": 2**30}
UNITS |= {"ms": 10**6, "s": 10**9, "hours": 3_600 * 10**9, "days": 86_400 * 10**9}


def constant(name: str) -> int:
    return resolve_name(f"replication.{name}")


# The start of a row's first cell, and its limit in bytes, nanoseconds or items.
LIMITS = {
    "key,": constant("protocol:KEY_BYTES_MAX"),
    "value,": constant("protocol:VALUE_BYTES_MAX"),
    "write to raftos": resolve_name("leader.raftos.adapter:DATAGRAM_BYTES_MAX"),
    "each `expected`": constant("protocol:VALUE_BYTES_MAX"),
    "`context`": constant("protocol:CONTEXT_BYTES_MAX"),
    "`client_id`": constant("protocol:CLIENT_ID_BYTES_MAX"),
    "`sequence`": constant("protocol:SEQUENCE_MAX"),
    "keys of a transaction": constant("protocol:TRANSACTION_KEYS_MAX"),
    "encoded request": constant("protocol:REQUEST_BYTES_MAX"),
    "operations in one": constant("running.host.message_limits:PIPELINE_OPERATIONS_MAX"),
    "gRPC message": constant("running.host.config:MESSAGE_BYTES_MAX"),
    "reply to": constant("running.host.message_limits:REPLY_BYTES_MAX"),
    "siblings of a key in Dynamo": DynamoSettings().siblings_max,
    "siblings of a key in multi-leader": resolve_name("leader.multi_leader.keys:SIBLINGS_MAX"),
    "time for an operation": constant("running.host.node:DEFAULT_TIMEOUT_NS"),
    "node name": constant("protocol:NODE_NAME_BYTES_MAX"),
    "injected delay": constant("node.link_faults:FAULT_NS_MAX"),
    "`run.duration`": RunSection().duration_max,
    "operations of one cluster": RunSection().operations_max,
    "values that an open loop": constant("plan.validation.run_size:VALUES_BYTES_MAX"),
    "operations per second": constant("plan.units:RATE_PER_S_MAX"),
    "nodes of one cluster in a simulation": constant("plan.schema.tables:NODES_MAX"),
    "nodes of one cluster as real": constant("plan.schema.tables:PROCESSES_MAX"),
    "clients": constant("plan.model:CLIENTS_MAX"),
    "keys": constant("plan.schema.tables:KEYS_MAX"),
    "nodes of a real database": constant("addons.service.launcher:DATABASE_NODES_MAX"),
    "part of a request": constant("addons.service.wire.parser:MESSAGE_BYTES_MAX"),
    "unanswered requests": constant("addons.service.wire.parser:PENDING_BYTES_MAX"),
}
ROWS = [
    row
    for table in re.findall(r"^\| what \| limit \|\n.*\n((?:\|.*\n)+)", PAGE, re.MULTILINE)
    for row in re.findall(r"^\| (.*) \| (.*) \|$", table, re.MULTILINE)
]


def parse_amount(text: str) -> int:
    number, _, unit = text.partition(" ")
    return int(number.replace(",", "")) * UNITS[unit]


def test_each_row_states_its_constant() -> None:
    used = set()
    for subject, amount in ROWS:
        starts = [start for start in LIMITS if subject.startswith(start)]
        assert starts, f"add the constant of the row {subject!r} to LIMITS"
        start = max(starts, key=len)
        assert parse_amount(amount) == LIMITS[start], subject
        used.add(start)
    assert used == set(LIMITS)


@pytest.mark.parametrize(
    ("pattern", "name"),
    [
        (r"a latency of (\S+ ms)", "plan.validation.run_size:CLOSED_LOOP_LATENCY_NS"),
        (
            r"at most (\S+) operations per second",
            "plan.validation.run_size:CLOSED_LOOP_RATE_PER_S_MAX",
        ),
        (r"less than (\S+ bytes) per written", "plan.validation.run_size:MEMORY_PER_WRITTEN_BYTE"),
        (r"may hold up to (\S+ GiB)", "checker.formats.sources:UNPACKED_BYTES_MAX"),
        (r"stops after (\S+) steps", "checker.formats.loader:_STEPS_MAX"),
        (r"A run needs (\S+ MB)", "report.storage.run_directory:RUN_BYTES"),
    ],
)
def test_the_text_states_its_constants(pattern: str, name: str) -> None:
    assert [*map(parse_amount, re.findall(pattern, PROSE))] == [constant(name)]


def test_the_highest_rate_of_a_capacity_search_is_the_documented_one() -> None:
    page = (ROOT / "docs/reference/workloads-and-clients.md").read_text(encoding="utf-8")
    [(seconds, rate)] = re.findall(r"steps of (\d+) s, that rate is (\S+)/s", page)
    overrides = ['workload.arrival={kind="steps"}', f"run.duration={seconds}s"]
    arrival = load_scenario("steady", overrides).plan.workload.arrival
    assert arrival.rate_per_s_max == parse_amount(rate)
