"""Each gap in a guarantee misses a limit of zero, with an example whose control counts no harm."""

import csv
import shlex

import pytest
from click.testing import CliRunner

from replication.analysis.records.guarantees import Condition, Reason
from replication.cli import main
from replication.experiments.built_in.shared.data_limits import BROKEN_CONDITIONS
from replication.protocol import Family
from tests.support.harness.failover_page import limit, simulate

LOAD = '[workload]\narrival = { kind = "open", rate = "100/s" }\nkeys = { count = 20000 }\n'
UPDATES = f"{LOAD}read_before_write = true\n"
DELETES = "mix = { get = 0.5, put = 0.25, delete = 0.25 }\n"
DYNAMO = "[leaderless.dynamo]\n"
STANDBYS = '[cluster]\nleader = "primary_backup"\n[leader.primary_backup]\n'
LOCAL_QUORUM = 'consistency.leaderless = { get = "local-quorum", put = "local-quorum" }\n'
QUORUM = LOCAL_QUORUM.replace("local-", "")
NO_FAULT, CAS = ["fault=[]"], ["workload.update=compare-and-set"]
LEADER, LEADERLESS = Family
# The cause, the side, the setup, the metric, and the overrides that close the gap.
GAPS = {
    "skew": (Condition.CLOCKS_AGREE, LEADERLESS, LOAD, "lost-writes", NO_FAULT),
    "skew, reads": (Condition.CLOCKS_AGREE, LEADERLESS, LOAD, "stale-reads", NO_FAULT),
    "skew, model": (
        *(Condition.CLOCKS_AGREE, LEADERLESS),
        f'[cluster]\nleaderless = "like:cassandra"\n{LOAD}{QUORUM}',
        *("lost-writes", NO_FAULT),
    ),
    "drift": (
        *(Condition.CLOCK_RATE, LEADER, f'[leader.raft]\ndefault_read = "lease"\n{LOAD}'),
        *("stale-reads", [f"fault[{number}].drift_ppm=-1" for number in range(1, 5)]),
    ),
    "purge": (
        *(Condition.TIMELY_DELETES, LEADERLESS, f'{DYNAMO}purge = "time"\n{UPDATES}{DELETES}'),
        *("lost-writes", ["leaderless.dynamo.tombstone_grace=1h"]),
    ),
    "power": (
        *(Condition.NO_POWER_LOSS, LEADER, f'[cluster]\nsync = "off"\n{LOAD}'),
        *("lost-writes", ["cluster.sync=always"]),
    ),
    "disk, W=1": (
        *(Condition.EVERY_DISK, LEADERLESS, f"{DYNAMO}w = 1\n{UPDATES}"),
        *("lost-writes", ["leaderless.dynamo.w=2"]),
    ),
    "disk, R=1": (
        *(Condition.EVERY_DISK, LEADERLESS, f"{DYNAMO}w = 3\nr = 1\n{UPDATES}"),
        *("stale-reads", ["leaderless.dynamo.r=2"]),
    ),
    "disk, one node": (
        *(Condition.EVERY_DISK, LEADER, f"[cluster]\nnodes = 1\n{LOAD}"),
        *("lost-writes", NO_FAULT),
    ),
    "failover": (
        *(Reason.FAILOVER, LEADER, f'{STANDBYS}mode = "async"\n{LOAD}placement = ["n2", "n3"]\n'),
        *("lost-writes", ["mode=semi_sync"]),
    ),
    "unsynced": (
        *(Reason.UNSYNCED_WRITES, LEADERLESS),
        f'[cluster]\nleaderless = "like:cassandra"\n{LOAD}{QUORUM.replace("quorum", "one")}',
        *("lost-writes", NO_FAULT),
    ),
    "resent": (
        Reason.RESENT_WRITES,
        LEADER,
        f'[leader.raft]\nsessions = false\n{LOAD}retries = 3\nkind = "counter"\nupdate = "type"\n',
        *("duplicated-increments", ["leader.raft.sessions=true"]),
    ),
    "skewed": (
        *(Reason.CLOCK_SKEW, LEADERLESS, f'[simulation.clock]\noffset = "20ms"\n{LOAD}'),
        *("lost-writes", [*NO_FAULT, "simulation.clock={}"]),
    ),
    "last write": (
        *(Reason.LAST_WRITE_WINS, LEADERLESS, f'{DYNAMO}versions = "lww"\n{UPDATES}'),
        *("lost-updates", CAS),
    ),
    "puts": (Reason.UNCONDITIONAL_PUTS, LEADER, UPDATES, "lost-updates", CAS),
    "deletes": (
        *(Reason.UNCONDITIONAL_DELETES, LEADER, f'{UPDATES}{DELETES}update = "compare-and-set"\n'),
        *("lost-updates", ["workload.mix={get=0.5,put=0.5}"]),
    ),
    "siblings": (
        *(Reason.DROPPED_SIBLINGS, LEADERLESS, f'{LOAD}kind = "counter"\nupdate = "put"\n'),
        *("lost-increments", CAS),
    ),
    "lag": (
        *(Reason.REPLICA_LAG, LEADER, f'{LOAD}consistency.leader = {{ get = "local" }}\n'),
        *("stale-reads", ["workload.consistency={}"]),
    ),
    "deposed": (
        Reason.DEPOSED_LEADER,
        LEADER,
        f'[leader.raft]\ndefault_read = "local"\nleader_reads = true\ncheck_quorum = false\n{LOAD}',
        *("stale-reads", NO_FAULT),
    ),
    "partial": (
        *(Reason.PARTIAL_QUORUMS, LEADERLESS, f"{DYNAMO}w = 1\n{UPDATES}"),
        *("stale-reads", ["leaderless.dynamo.w=2"]),
    ),
    "regional": (
        Reason.REGIONAL_QUORUMS,
        LEADERLESS,
        f'[cluster]\nnodes = 6\nregions = ["Paris", "Dublin"]\n{DYNAMO}per_region = true\n'
        + UPDATES
        + LOCAL_QUORUM,
        *("stale-reads", ["workload.consistency.leaderless.put=each-quorum"]),
    ),
    "sloppy": (
        Reason.SLOPPY_QUORUM,
        LEADERLESS,
        f'[cluster]\nnodes = 5\n{DYNAMO}quorum = "sloppy"\n{UPDATES}',
        *("stale-reads", ["leaderless.dynamo.quorum=strict"]),
    ),
    "purged": (
        Reason.PURGED_TOMBSTONES,
        LEADERLESS,
        f'{DYNAMO}purge = "time"\ntombstone_grace = "3s"\n{UPDATES}{DELETES}',
        *("stale-reads", ["leaderless.dynamo.tombstone_grace=1h"]),
    ),
    "weaker": (
        *(Reason.WEAKER_MODEL, LEADERLESS, f"{LOAD}"),
        *("linearizability-violations", NO_FAULT),
    ),
}
IN_GATE = "skew", "power", "disk, W=1", "disk, R=1", "failover", "puts", "lag", "sloppy"


def count(command, metric):
    arguments = [*shlex.split(command)[1:], "--format", "csv", "--workers", "1"]
    printed = CliRunner().invoke(main, arguments, catch_exceptions=False)
    [row] = csv.DictReader(printed.stdout.splitlines())
    return float(row[metric] or 0)


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=() if name in IN_GATE else pytest.mark.extended) for name in GAPS],
)
def test_the_example_counts_the_harm_and_its_control_does_not(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cause, side, setup, metric, control = GAPS[name]
    rows = ["crash" if cause is Reason.UNSYNCED_WRITES else "control"]
    page = simulate(tmp_path, setup + limit(metric, equals=0), rows, sides=[side])
    [result] = page.answers[0].results.values()
    assert page.verdict == "violated"
    assert cause in result.unshown_causes
    [example] = (each for each in page.report.examples if each.cause == cause)
    assert count(example.command, metric) == int(example.harms[0].split()[0]) > 0
    settings = shlex.join(word for each in control for word in ("--set", each))
    assert count(f"{example.command} {settings}", metric) == 0


def test_every_reason_and_every_condition_on_the_machines_has_a_case():
    causes = {*Reason, *BROKEN_CONDITIONS} - {Reason.UNDECLARED, Reason.UNRECORDED}
    assert {cause for cause, *_ in GAPS.values()} == causes
