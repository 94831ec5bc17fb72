"""Reports name the client differences between the sides, and the cause of a slow tail."""

from pathlib import Path

import pytest

from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.findings import RunFindings
from replication.plan.load import load_scenario
from replication.report import outputs
from replication.report.notes.clients import client_notes
from replication.running.simulation.execute import simulate
from tests.support import reports
from tests.support.notes import note_texts

SCENARIO = """
title = "Clients"
question = "Are they the same?"
run = { duration = "2s", warmup = "0s" }
cluster = { nodes = 3 }
workload = { arrival = { kind = "open", rate = "60/s" }, keys = { count = 10 }, clients = 6 }
"""
SLOW_DISK = 'fault=[{kind="disk", effect="slow", delay="60ms", target="n2", at="0.5s", for="1.4s"}]'
NO_QUORUM = 'fault=[{kind="kill", target="n2", at="0.2s"}, {kind="kill", target="n3", at="0.2s"}]'
COUNTER = "workload.kind=counter"


def run(folder: Path, *overrides: str) -> RunFindings:
    path = folder / "clients.toml"
    path.write_text(SCENARIO)
    plan = load_scenario(path, overrides).plan
    histories = {family.value: simulate(plan, family).history for family in plan.families}
    return analyse_run(RunHeader("clients", "Clients", "", plan.seed, 0, {}, ""), histories)


@pytest.mark.long
@pytest.mark.parametrize(
    "overrides",
    [
        [],
        [COUNTER, "workload.update.leader=put"],
        [COUNTER, "workload.update.leaderless=compare-and-set"],
    ],
)
def test_equal_clients_get_no_remark(tmp_path: Path, overrides: list[str]) -> None:
    assert note_texts(client_notes([run(tmp_path, *overrides)])) == []


@pytest.mark.long
@pytest.mark.parametrize(
    ("override", "expected"),
    [
        ("workload.retries=2", "unknown outcome: 2 with Raft; 0 with Dynamo."),
        ("workload.consistency.leader.get=local", "get at local with Raft; default with Dynamo."),
        (
            NO_QUORUM,
            "retried until the timeout with Raft; retried once on each other node with Dynamo.",
        ),
    ],
)
def test_difference_is_named(tmp_path: Path, override: str, expected: str) -> None:
    [remark] = note_texts(client_notes([run(tmp_path, override)]))
    assert expected in remark


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, 4])
def test_a_strict_quorum_is_blamed_only_if_a_fallback_exists(tmp_path: Path, nodes: int) -> None:
    findings = run(tmp_path, NO_QUORUM, "workload.route=pinned", f"cluster.nodes={nodes}")
    causes = [note.side for note in client_notes([findings]) if note.kind == "cause"]
    assert causes == (["leaderless"] if nodes > 3 else [])


@pytest.mark.long
def test_read_modify_write_method_appears_in_every_report(tmp_path: Path) -> None:
    findings = run(tmp_path, COUNTER)
    for text in (
        reports.terminal(findings, full=True),
        reports.html(findings),
        reports.markdown(findings),
        outputs.markdown([findings]),
        reports.html(*[findings, findings]),
    ):
        remark = "Read-modify-write: compare-and-set with Raft; put with Dynamo."
        assert " ".join(text.split()).count(remark) == 1


@pytest.mark.parametrize(("regions", "count"), [('"Dublin"', 0), ('"Dublin", "London"', 2)])
def test_a_run_with_regions_names_the_nodes_of_the_plain_client(
    tmp_path: Path, regions: str, count: int
) -> None:
    plain = "workload.route=plain", f"cluster.regions=[{regions}]", "run.duration=0.3s"
    findings = run(tmp_path, *plain)
    notes = [note for note in client_notes([findings]) if note.kind == "plain-client"]
    assert [note.side for note in notes] == ["leader", "leaderless"][:count]
    assert ("its own data centre" in " ".join(reports.terminal(findings).split())) == bool(count)


def test_each_transfer_client_is_named_once(tmp_path: Path) -> None:
    findings = run(tmp_path, "workload.kind=transfers", "run.duration=0.3s")
    raft, dynamo, *others = note_texts(client_notes([findings, findings]))
    assert raft.startswith("Transfers with Raft use one atomic write on condition")
    assert dynamo.startswith("Transfers with Dynamo use the naive client, the only one")
    assert not any(remark.startswith(("Transfer", "Read-modify-write")) for remark in others)


@pytest.mark.long
@pytest.mark.parametrize(("w", "needs_slow_replica"), [(2, False), (3, True)])
def test_slow_disk_remark_names_the_cause(tmp_path: Path, w: int, needs_slow_replica: bool) -> None:
    (remark,) = note_texts(client_notes([run(tmp_path, SLOW_DISK, f"leaderless.dynamo.w={w}")]))
    assert remark.startswith("Dynamo: ")
    assert "went through n2" in remark
    assert ("needed n2 for their quorum" in remark) == needs_slow_replica


@pytest.mark.long
def test_slow_disk_that_the_quorum_masks_gets_no_remark(tmp_path: Path) -> None:
    assert (
        note_texts(client_notes([run(tmp_path, SLOW_DISK, 'workload.placement=["n1", "n3"]')]))
        == []
    )


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, 5])
def test_forwarding_is_named_only_where_requests_are_forwarded(tmp_path: Path, nodes: int) -> None:
    delay = 'fault=[{kind="delay", delay="20ms", target="all", at="0.2s", for="1.7s"}]'
    remarks = note_texts(client_notes([run(tmp_path, delay, f"cluster.nodes={nodes}")]))
    assert ["forwarding adds a round trip" in remark for remark in remarks] == [True] * (nodes > 3)


@pytest.mark.long
def test_dynamo_acknowledges_every_request_under_message_loss(tmp_path: Path) -> None:
    loss = 'fault=[{kind="loss", loss=0.1, target="all", at="0.2s", for="1.7s"}]'
    scenario = (loss, "cluster.nodes=5", "run.side=leaderless")
    for retransmit, all_acknowledged in (("50ms", True), ("0s", False)):
        findings = run(tmp_path, *scenario, f"leaderless.dynamo.retransmit={retransmit}")
        outcomes = findings.sides["leaderless"].operations
        assert (outcomes["ok"] == sum(outcomes.values())) == all_acknowledged
