"""Column headings show the settings that decide a result."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.migration import findings_from_json
from replication.backends.registry import load_backend
from replication.cli import main
from replication.plan.configuration import configuration, setup_phrases
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.report import outputs

SHORT = ["--set", "run.duration=400ms", "--set", "run.warmup=0s", "--set", "rate=50/s"]
RAFT, DYNAMO = "election timeout 300-600 ms", "N=3 R=2 W=2, strict quorum, keeps siblings"


@pytest.mark.quick_cases("raft", "dynamo")
@pytest.mark.parametrize(
    ("family", "overrides", "expected"),
    [
        pytest.param("leader", [], RAFT, id="raft"),
        ("leader", ["pre_vote=false", "election_timeout_max=1s"],
         "no pre-vote, election timeout 300 ms-1 s"),
        ("leader", ["default_read=lease"], f"{RAFT}, lease reads"),
        ("leader", ["default_read=local", 'consistency.leader={get="linearizable"}'], RAFT),
        ("leader", ["cluster.leader=like:mongodb"], "election timeout 10-11.5 s, local reads"),
        ("leader", ["cluster.leader=primary_backup"], "semi-sync (2 of 4), failover after 400 ms"),
        ("leader", ["cluster.leader=like:mysql"],
         "async, no fencing, a restart takes 3 s, manual failover"),
        ("leader", ["cluster.leader=multi_leader"],
         "async, last-write-wins by hybrid logical clocks"),
        ("leader", ["cluster.leader=etcd"], "election timeout 1-2 s"),
        ("leader", ["cluster.leader=postgresql", "copies=0"], "async, failover after 1 s"),
        ("leader", ["cluster.leader=redis"], "async, fsync everysec, failover after 1.5 s"),
        pytest.param("leaderless", [], DYNAMO, id="dynamo"),
        (
            "leaderless",
            ["quorum=sloppy", "pw=1"],
            "N=3 R=2 W=2, sloppy quorum (a read needs 0 and a write 1 non-fallback replies), "
            "keeps siblings",
        ),
        ("leaderless", ["workload.replicas={get=1}"],
         "N=3 R=1 W=2, strict quorum, keeps siblings"),
        ("leaderless", ["cluster.leaderless=like:cassandra", 'consistency.leaderless={put="all"}'],
         "N=3 R=1 W=3, strict quorum, last-write-wins, no anti-entropy"),
        ("leaderless", ["cluster.leaderless=cassandra"],
         "N=3 R=2 W=2, strict quorum, last-write-wins, periodic sync"),
        ("leaderless", ["hints=off", "read_repair=off"], f"{DYNAMO}, no hints, no read repair"),
        ("leaderless", ["hint_window=1s"], f"{DYNAMO}, hints for 1 s"),
    ],
)  # fmt: skip
def test_configuration_has_the_effective_settings(
    family: str, overrides: list[str], expected: str
) -> None:
    plan = load_scenario("steady", ["workload.mix={get=0.5, put=0.5}", *overrides]).plan
    side = Family(family)
    assert configuration(plan, side, load_backend(plan.backends[side].path)) == expected


def simulate(folder: Path, *options: str) -> str:
    arguments = ["simulate", "steady", *SHORT, "-q", "--workers", "1", "--out", str(folder)]
    return CliRunner().invoke(main, [*arguments, *options], env={"COLUMNS": "80"}).stdout


@pytest.mark.long
def test_every_report_shows_the_configuration_and_older_findings_render_without(
    tmp_path: Path,
) -> None:
    terminal = simulate(tmp_path)
    *_, last_paragraph = terminal.split("\n\n")
    assert all(
        text in " ".join(last_paragraph.split())
        for text in ("300-600 ms", "N=3 R=2 W=2", "strict", "siblings")
    )
    assert max(map(len, last_paragraph.partition("Report:")[0].splitlines())) <= 80
    stored = next(tmp_path.glob("*/findings.json"))
    assert DYNAMO in stored.with_name("report.html").read_text()
    record = json.loads(stored.read_text())
    setup = f"- **Raft**: 5 copies, {RAFT}, linearizable reads\n- **Dynamo**: {DYNAMO}"
    assert setup in outputs.markdown([findings_from_json(json.dumps(record))])
    del record["outline"]
    assert RAFT in outputs.markdown([findings_from_json(json.dumps(record))])
    for side in record["sides"].values():
        del side["configuration"]
    assert RAFT not in outputs.markdown([findings_from_json(json.dumps(record))])


@pytest.mark.long
@pytest.mark.core_cases("text-1,2", "md-1")
@pytest.mark.parametrize("reads", ["1", "1,2"])
@pytest.mark.parametrize("output", ["text", "md"])
def test_variants_show_their_configuration_as_columns_and_as_rows(
    tmp_path: Path, reads: str, output: str
) -> None:
    sweep = ["--side", "leaderless", "--set", "w=1,2,3", "--set", f"r={reads}"]
    printed = simulate(tmp_path, *sweep, "--format", output).replace("\n", " ")
    assert all(f"N=3 R=1 W={w}" in printed for w in (1, 2, 3))


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("database", "reads"), [("etcd", "linearizable reads"), ("redis", "reads at the primary")]
)
def test_reads_are_not_called_linearizable_if_a_failover_can_lose_writes(database, reads):
    plan = load_scenario("steady", [f"cluster.leader={database}", "nodes=3"]).plan
    backend = load_backend(plan.backends[Family.LEADER].path)
    assert setup_phrases(plan, Family.LEADER, backend)[-1] == reads
