"""A limit is met only by a guarantee or by enough requests, and the user chooses the faults."""

from dataclasses import replace
from xml.etree.ElementTree import fromstring

import pytest

from replication.checker.findings import Verdict
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.shared import execute
from replication.experiments.built_in.shared.certainty import (
    DATABASE_MARGIN,
    requests_to_meet,
    verdict_of,
)
from replication.experiments.built_in.shared.limits import judge_interruption
from replication.experiments.built_in.shared.records import Judgement, Limit, Sample
from replication.protocol import Family
from replication.report.documents.markdown import blocks_to_markdown
from tests.support.harness.failover_page import cell, limit, limit_lines, lines, plan, simulate

RAFT, DYNAMO = [Family.LEADER], [Family.LEADERLESS]
LOAD = '[workload]\narrival = { kind = "open", rate = "100/s" }\nkeys = { count = 20000 }\n'
UPDATES = f"{LOAD}read_before_write = true\n"
NO_LOSS = limit("lost-writes", equals=0)
SLOW = "Network is slow by 120 ms"


@pytest.fixture(autouse=True)
def without_examples(monkeypatch):
    """A limit is missed with or without its example, and another file tests those."""
    monkeypatch.setattr(execute, "find_examples", lambda *_: [])


def check(name):
    return f'\n[[expect]]\ncheck = "{name}"\n'


@pytest.mark.parametrize(
    ("beyond", "total", "verdict"),
    [(0, 400, "unknown"), (1, 400, "unknown"), (4, 400, "violated"), (0, 3000, "valid")],
)
def test_a_sample_resolves_a_fraction_only_if_chance_cannot_explain_it(beyond, total, verdict):
    assert verdict_of(Sample(beyond, total, 0.001)) == verdict


@pytest.mark.parametrize("allowed", [0.5, 0.1, 0.01, 0.001])
def test_the_smallest_sample_that_meets_a_limit_has_no_request_beyond_it(allowed):
    total = requests_to_meet(allowed)
    verdicts = [verdict_of(Sample(0, each, allowed)) for each in (total - 1, total)]
    assert verdicts == ["unknown", "valid"]


@pytest.mark.parametrize(("outage_s", "verdict"), [(0.49, "valid"), (0.51, "unknown")])
def test_a_databases_outage_must_be_below_half_of_its_limit(tmp_path, outage_s, verdict):
    case = replace(plan(tmp_path)[1].cases[1], margin=DATABASE_MARGIN)
    met = Judgement(Limit("write-outage", "below", 1e9), Verdict.VALID, outage_s * 1e9)
    assert judge_interruption(met, case, is_growing=False).verdict == verdict


@pytest.mark.long
@pytest.mark.parametrize(
    ("sides", "text", "expected"),
    [
        (
            RAFT,
            f'{UPDATES}update = "compare-and-set"{NO_LOSS}{limit("lost-updates", below=5)}'
            + f"{limit('stale-reads', equals=0)}{check('linearizability')}{check('causal')}"
            + limit("stale-age-max", below="1s"),
            ["met: guaranteed"] * 6,
        ),
        (
            DYNAMO,
            f"{UPDATES}{NO_LOSS}{limit('lost-updates', equals=0)}{check('linearizability')}",
            [*["met: guaranteed"] * 2, "MISSED: not guaranteed because its consistency model"],
        ),
        (
            DYNAMO,
            f"{LOAD}{limit('lost-writes', below=1)}{limit('lost-writes', below=9)}"
            + check("durability"),
            [
                "MISSED: not guaranteed if a clock is off",
                "UNDECIDED: not guaranteed if a clock is off",
                "MISSED: not guaranteed if a clock is off",
            ],
        ),
        (
            DYNAMO,
            f'accept = ["clock-skew", "disk-loss"]\nleaderless.dynamo.w = 1\n{LOAD}{NO_LOSS}'
            + f"{limit('stale-reads', equals=0)}{limit('stale-share', below='1%')}",
            [
                "ACCEPTED: not guaranteed if a clock is off and if a disk is lost otherwise met",
                "MISSED: not guaranteed because R + W ≤ N",
                "UNDECIDED: not guaranteed because R + W ≤ N",
            ],
        ),
    ],
    ids=["Raft", "siblings", "last-write-wins", "W=1"],
)
def test_a_limit_on_data_follows_from_the_guarantee(tmp_path, sides, text, expected):
    cells = limit_lines(simulate(tmp_path, text, ["control"], sides=sides))
    assert [each[: len(start)] for each, start in zip(cells, expected, strict=True)] == expected


@pytest.mark.long
def test_a_guarantee_meets_a_limit_that_the_run_cannot_rule_out(tmp_path):
    text = f'{LOAD}kind = "counter"\nupdate = "type"{limit("lost-increments", equals=0)}'
    page = simulate(tmp_path, text, ["pause"], sides=RAFT, overrides=["keys.count=3"])
    assert (limit_lines(page), page.verdict) == (["met: guaranteed"], "valid")


@pytest.mark.long
@pytest.mark.parametrize("origin", ["user", "database"])
def test_a_guarantee_that_another_system_does_not_declare_is_undecided(tmp_path, origin):
    report = simulate(tmp_path, LOAD + check("sequential"), ["control"], sides=DYNAMO).report
    report.columns[0].origin = origin
    assert FailoverPage(report).verdict == "unknown"


@pytest.mark.long
def test_an_accepted_fault_stays_on_the_page_and_fails_no_test(tmp_path):
    text = LOAD + limit("write-p90", below="50ms")
    page = simulate(tmp_path, f'accept = ["slow-network"]\n{text}', ["control", "slow"], sides=RAFT)
    assert page.verdict == "valid"
    assert limit_lines(page)[0].startswith("ACCEPTED: 2")
    assert lines(page, SLOW)[0].endswith(" ms ACCEPTED")
    [suite] = fromstring(page.as_junit())
    assert (suite.get("failures"), suite.get("skipped")) == ("0", "1")
    page.report.columns[0].accepted = []
    refused = FailoverPage(page.report)
    assert refused.verdict == "violated"
    markdown = blocks_to_markdown(refused.blocks())
    assert " ms **MISSED**" in markdown
    assert 'accept = ["slow-network"]' in markdown


@pytest.mark.long
def test_accepting_a_fault_never_accepts_its_lost_data(tmp_path):
    text = 'accept = ["node-isolation"]\ncluster.leader = "primary_backup"\n'
    text += f'leader.primary_backup.mode = "async"\n{LOAD}{NO_LOSS}'
    page = simulate(tmp_path, text, ["isolation"], sides=RAFT)
    assert limit_lines(page)[0].endswith("if a node is isolated")
    assert page.verdict == "violated"


@pytest.mark.long
def test_the_files_faults_are_a_row_that_counts_the_whole_run(tmp_path):
    text = f'run.duration = "4s"\n{LOAD}{limit("write-p99", below="50ms")}'
    text += '[[fault]]\nkind = "kill"\ntarget = "leader"\nat = "2s"\n'
    page = simulate(tmp_path, text, ["crash", "own"], sides=RAFT)
    verdicts = [
        each.verdict
        for label in ("Node crashes", "Your faults (whole run)")
        for each in cell(page, label).judgements.values()
    ]
    assert verdicts == ["valid", "violated"]
    assert limit_lines(page)[0].endswith("with your faults")


@pytest.mark.long
def test_a_page_without_a_fault_says_nothing_of_a_failover(tmp_path):
    text = LOAD + limit("writes-acknowledged", above="50%")
    page = simulate(tmp_path, text, ["control"], sides=RAFT)
    assert [*page.omissions()] == ["No fault was tested."]


@pytest.mark.long
def test_a_figure_without_a_fault_is_that_of_the_run_without_one(tmp_path):
    text = LOAD + limit("write-p50", below="50ms") + limit("write-p50", below="1ms")
    page = simulate(tmp_path, text, ["control", "slow"], sides=RAFT)
    [[healthy], [slow]] = lines(page, "No fault"), lines(page, SLOW)
    figures = [line.removeprefix("write p50 ").removesuffix(" MISSED") for line in (slow, healthy)]
    expected = "MISSED: {} if the network is slow and {} without a fault".format(*figures)
    assert (limit_lines(page)[1], slow.endswith("MISSED")) == (expected, True)


@pytest.mark.long
def test_a_cell_has_the_worst_target_of_each_limit(tmp_path):
    text = f'cluster.regions = ["Frankfurt", "Dublin", "Virginia"]\n{LOAD}'
    page = simulate(tmp_path, text + limit("write-p90", below="1s"), ["crash"], sides=RAFT)
    crash = cell(page, "Node crashes")
    [worst] = crash.judgements.values()
    assert worst.value == max(j.value for each in crash.outcomes for j in each.judgements.values())
    assert len(crash.outcomes) > 1
    assert sum(f"write p90 {worst.figure}" in line for line in lines(page, "Node crashes")) == 1


@pytest.mark.long
def test_a_request_that_waited_for_a_restart_has_not_failed(tmp_path):
    text = f'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"\n{LOAD}'
    page = simulate(tmp_path, text + limit("unserved-writes", below=99), ["restart"], sides=RAFT)
    for outcome in cell(page, "Node restarts").outcomes:
        [judgement] = outcome.judgements.values()
        assert outcome.most_failed.failed_at_first.count == judgement.value == 0


@pytest.mark.long
def test_a_count_that_still_grows_is_a_lower_bound(tmp_path):
    page = simulate(
        tmp_path, LOAD + limit("slow-writes", below=1000), ["crash", "slow"], sides=RAFT
    )
    assert limit_lines(page)[0].startswith("UNDECIDED: at least ")
    assert [each.verdict for each in cell(page, "Node crashes").judgements.values()] == ["valid"]


@pytest.mark.long
def test_isolated_clients_do_not_lower_the_throughput(tmp_path):
    text = LOAD.replace('" }', '", spacing = "constant" }', 1) + limit("throughput", above="90/s")
    page = simulate(tmp_path, text, ["isolation"], sides=RAFT)
    [judgement] = cell(page, "Node is isolated").judgements.values()
    assert (judgement.value, page.verdict) == (pytest.approx(100, abs=1), "valid")


@pytest.mark.long
def test_a_row_runs_longer_until_it_resolves_a_fraction(tmp_path):
    text = LOAD + limit("writes-acknowledged", above="99.5%")
    page = simulate(
        tmp_path, text + limit("reads-acknowledged", above="99.9999%"), ["pause"], sides=RAFT
    )
    [outcome] = cell(page, "Node hangs").outcomes
    first, last = (run.steady.failed["writes"].total for run in outcome.runs)
    assert first < requests_to_meet(0.005) < last
    assert [each.verdict for each in page.answers[0].results.values()] == ["valid", "unknown"]
    failed = outcome.most_failed.failed_at_first.count
    assert f"up to {failed} with Raft" in " ".join(page.omissions())


@pytest.mark.long
def test_a_fault_that_is_refused_is_skipped_and_has_no_figure(tmp_path):
    page = simulate(tmp_path, LOAD, ["control", "crash"], sides=DYNAMO, leaderless="like:keyspaces")
    [suite] = fromstring(page.as_junit())
    assert suite.find("testcase[@name='a node crashes']/skipped") is not None
    assert suite.get("name").startswith("failover mine.toml: ")
    [table] = page.answer()
    assert {row[1] for row in table.rows} == {"not measured"}
