"""The command in each row of "Textbook claims, tested" gives the data behind the row's verdict.

The rows that name a section of the comparison are generated from its stored verdicts, which the
step ``verdicts`` of CI compares with `replication simulate --full`. They are not simulated again:
it is enough that the section has the claim, and decides it with the same runs as the full report.
"""

import re
from math import log2
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.metrics.lookup import metric_value
from replication.cli import main
from replication.experiments.suite.definition.references import parse_condition
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.scope import plan_scope
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import find_suite
from replication.report.storage.run_directory import read_all_findings
from tests.support.harness.suites import shipped_suite
from tests.support.page_commands import inline_commands
from tests.support.pages import DOCS
from tests.support.published_claims import LOAD, MINOR_CLAIMS, describe_verdict

PAGE, _ = (DOCS / "guide/textbook-claims.md").read_text("utf-8").split("## When to choose which")
ROWS = re.findall(r"^\| (.+?) \| (\*\*.+?) \| (.*?) \|$", PAGE, re.MULTILINE)
COMMANDS = {claim: command for claim, _, cell in ROWS for command in inline_commands(cell)}
SECTIONS = {claim: command[-1] for claim, command in COMMANDS.items() if "--section" in command}


def by_system(sides, metric):
    return {side.backend: metric_value(side, metric) for side in sides}


def only_cassandra_refuses_a_write_without_replicas(sides):
    acknowledged = by_system(sides, "writes-acknowledged")
    assert acknowledged == {"like:dynamo": 1, "like:riak": 1, "like:cassandra": 0.5}
    # A timeout would only show that a client or a coordinator had chosen an unreachable node.
    assert by_system(sides, "unknown-operations")["like:cassandra"] == 0
    stale_reads = by_system(sides, "stale-reads")
    assert stale_reads["like:cassandra"] == 0 < stale_reads["like:dynamo"]


def only_dynamodb_has_an_outage(sides):
    outages = by_system(sides, "write-outage")
    assert outages["like:dynamo"] == 0 < outages["like:dynamodb"]


def only_multi_leader_has_no_outage(sides):
    outages = by_system(sides, "write-outage")
    assert outages["multi_leader"] == 0 < outages["like:cockroachdb"]
    assert outages["like:group-replication"] > 0
    assert by_system(sides, "fault-writes-acknowledged")["multi_leader"] == 1


def most_failovers_take_under_30_s(sides):
    outages_s = {name: ns / 1e9 for name, ns in by_system(sides, "write-outage").items()}
    assert 60 <= outages_s["like:rds"] <= 120
    assert 0 < outages_s["like:etcd"] < 30
    assert sum(outage < 30 for outage in outages_s.values()) > len(outages_s) / 2


def only_the_unfenced_primary_has_a_split_brain(sides):
    found = {
        (side.backend, side.settings.get("fencing")): metric_value(side, "split-brains") > 0
        for side in sides
    }
    expected = {("raft", None): False, ("primary_backup", True): False}
    assert found == {**expected, ("primary_backup", False): True}


def writes_that_timed_out_appear(sides):
    assert by_system(sides, "unknown-visible")["dynamo"] > 0


def a_larger_w_is_slower_safer_and_less_available(sides):
    def by_w(metric):
        return {side.settings["w"]: metric_value(side, metric) for side in sides}

    latency, lost = by_w("baseline-write-p50"), by_w("lost-writes")
    assert latency[1] < latency[2] < latency[3]
    assert lost[1] > lost[2] == lost[3] == 0
    acknowledged = by_w("fault2-writes-acknowledged")
    assert acknowledged[3] < 0.5 < acknowledged[2]


def merkle_repair_sends_little_more_than_was_missed(sides):
    sent, missed = by_system(sides, "catch-up-sent"), by_system(sides, "catch-up-missed")
    all_data = by_system(sides, "snapshot-bytes")["raft"]
    assert sent["dynamo"] < 1.5 * missed["dynamo"] < all_data / 2
    assert sent["raft"] >= all_data
    assert by_system(sides, "merkle-keys")["dynamo"] > 0
    assert by_system(sides, "differing-at-end") == {"raft": 0, "dynamo": 0}


def gossip_rounds_grow_logarithmically(sides):
    rounds = {len(side.nodes): metric_value(side, "gossip-rounds") for side in sides}
    assert max(rounds) >= 100
    for nodes, mean in rounds.items():
        assert abs(mean - log2(nodes)) < 1


# For each claim: how its verdict begins, and the assertions on the clusters that its command ran.
EVIDENCE = {
    "Cassandra uses a sloppy quorum.": ("No.", only_cassandra_refuses_a_write_without_replicas),
    "DynamoDB is leaderless.": ("No.", only_dynamodb_has_an_outage),
    "CockroachDB and MySQL Group Replication are multi-leader.": (
        "Not for one key.",
        only_multi_leader_has_no_outage,
    ),
    "A failover takes 30 seconds to 2 minutes.": (
        "Only in some products.",
        most_failovers_take_under_30_s,
    ),
    "A failover risks split brain.": ("Only without", only_the_unfenced_primary_has_a_split_brain),
    "A write that misses its quorum has failed.": ("No.", writes_that_timed_out_appear),
    "W=1 is fast but can lose writes, and W=3 is slow but safe.": (
        "Yes.",
        a_larger_w_is_slower_safer_and_less_available,
    ),
    "Merkle trees send only the data that differs.": (
        "Yes,",
        merkle_repair_sends_little_more_than_was_missed,
    ),
    "Gossip reaches all nodes in O(log N) rounds.": ("Yes,", gossip_rounds_grow_logarithmically),
}


def test_every_row_has_a_tested_verdict_and_a_command():
    table_lines = re.findall(r"^\| (?!claim \||---)", PAGE, re.MULTILINE)
    assert len(table_lines) == len(ROWS) == len(COMMANDS)
    verdicts = {claim: text.split("**")[1] for claim, text, _ in ROWS if claim not in SECTIONS}
    assert verdicts == {claim: verdict for claim, (verdict, _) in EVIDENCE.items()}


@pytest.mark.long
@pytest.mark.parametrize("claim", EVIDENCE)
def test_the_command_of_a_claim_supports_its_verdict(claim, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, [*COMMANDS[claim], "--workers", "1"], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    runs = read_all_findings(Path("runs/latest").resolve())
    _, assert_evidence = EVIDENCE[claim]
    assert_evidence([side for run in runs for side in run.sides.values()])


def simulations(scope):
    """Return the plan and the runs of each case that a command simulates."""
    keys = Schedule(scope.suite, scope.request, scope.cases).keys.values()
    return {
        case.id: (case.scenario.plan, {key for key in keys if key.case_id == case.id})
        for case in scope.cases
        if case.scenario
    }


@pytest.mark.long
def test_a_section_decides_its_claims_with_the_runs_of_the_full_report():
    path, request = find_suite("comparison"), Request("", False, {})
    in_full = simulations(plan_scope(path, request))
    scopes = {title: plan_scope(path, request, [title]) for title in {*SECTIONS.values()}}
    assert scopes
    for text, title in SECTIONS.items():
        assert COMMANDS[text] == ["simulate", "--section", title]
        [claim] = [claim for claim in scopes[title].suite.claims if claim.text == text]
        in_section = simulations(scopes[title])
        for condition in map(parse_condition, claim.conditions):
            for case_id in (reference.case_id for reference in condition.references):
                assert in_section[case_id] == in_full[case_id], f"{title}: {case_id}"


@pytest.mark.long
def test_the_page_leaves_only_the_minor_claims_to_the_report():
    tested = [claim.text for claim in shipped_suite("comparison").claims if claim.holds]
    assert len([text for text in tested if text not in SECTIONS]) == len(MINOR_CLAIMS)


@pytest.mark.parametrize(
    ("measured", "cell"),
    [
        ("**Only if** a.", "**Only if** a."),
        (f"**Only if** a; {LOAD}.", f"**Only if** all of these hold:<br>• a<br>• {LOAD} †"),
        ("**Only if** a; b.", "**Only if** a.<br>On real processes: **Only if** a; b."),
        ("**Held.**", "**Only if** a.<br>On real processes: **Held.**"),
    ],
)
def test_a_measured_verdict_that_differs_is_shown(measured, cell):
    assert describe_verdict("**Only if** a.", measured) == cell
