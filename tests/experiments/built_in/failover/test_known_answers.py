"""The page gives the right figures and verdicts in setups whose answers are known without it."""

from math import sqrt

import pytest

from replication.checker.findings import Verdict
from replication.protocol import Family
from replication.report.documents.model import Table
from replication.report.documents.terminal import blocks_to_text
from tests.support.harness.failover_page import cell, limit, limit_lines, lines, simulate

pytestmark = pytest.mark.long
RAFT, DYNAMO = [Family.LEADER], [Family.LEADERLESS]
LOAD = '[workload]\narrival = { kind = "open", rate = "100/s" }\nkeys = { count = 2000 }\n'


def is_within_error(failed, fraction):
    error = sqrt(fraction * (1 - fraction) / failed.total)
    return abs(failed.count / failed.total - fraction) <= 3 * error


def test_a_crash_fails_the_writes_of_three_fifths_of_the_keys_if_they_wait_for_all(tmp_path):
    text = f"[cluster]\nnodes = 5\n[leaderless.dynamo]\nw = 3\nr = 1\n{LOAD}"
    page = simulate(tmp_path, text, ["crash"], sides=DYNAMO)
    [outcome] = cell(page, "Node crashes").outcomes
    assert is_within_error(outcome.steady.failed["writes"], 0.6)
    assert outcome.steady.failed["reads"].count == outcome.longest_outage_ns == 0
    assert not outcome.steady.is_due_to_client


def test_a_hang_fails_a_third_of_a_plain_clients_requests_in_both_designs(tmp_path):
    page = simulate(tmp_path, f'{LOAD}route = "plain"', ["pause"])
    for column in range(2):
        [outcome] = cell(page, "Node hangs", column).outcomes
        assert all(is_within_error(failed, 1 / 3) for failed in outcome.steady.failed.values())
        assert outcome.steady.is_due_to_client
        assert bool(outcome.longest_outage_ns) == (column == 0)


def test_a_slow_leader_is_no_outage_and_a_crash_leaves_no_slow_steady_state(tmp_path):
    text = LOAD + limit("write-p99", below="50ms") + limit("write-outage", below="1s")
    page = simulate(tmp_path, text, ["crash", "slow"], sides=RAFT)
    crash, slow = cell(page, "Node crashes"), cell(page, "Network is slow by 120 ms")
    assert 250e6 < crash.outcomes[0].longest_outage_ns < 700e6
    assert lines(page, "Node crashes")[0].startswith([*crash.judgements.values()][1].figure)
    assert slow.outcomes[0].longest_outage_ns == 0
    assert [each.verdict for each in crash.judgements.values()] == ["valid", "valid"]
    assert [each.verdict for each in slow.judgements.values()] == ["violated", "valid"]
    assert 240 < next(iter(slow.judgements.values())).value < 500
    assert [line.endswith("MISSED") for line in lines(page, "Network is slow by 120 ms")] == [True]
    assert page.verdict is Verdict.VIOLATED


def test_no_figure_depends_on_the_length_of_the_fault(tmp_path):
    outcomes = []
    for seconds in 5, 10:
        overrides = [f"run.duration={seconds}s"]
        page = simulate(tmp_path, LOAD, ["pause"], sides=RAFT, overrides=overrides)
        outcomes += cell(page, "Node hangs").outcomes
    short, long = outcomes
    assert long.steady.duration_ns > 2 * short.steady.duration_ns
    assert long.longest_outage_ns == short.longest_outage_ns > 0
    assert long.runs[0].failed_at_first.count == short.runs[0].failed_at_first.count > 0
    assert long.p99_ms == pytest.approx(short.p99_ms, rel=0.3)


def test_timeouts_count_against_a_p99(tmp_path):
    text = f'{LOAD}route = "plain"' + limit("write-p99", below="50ms")
    hang = cell(simulate(tmp_path, text, ["pause"], sides=DYNAMO), "Node hangs")
    [judgement] = hang.judgements.values()
    assert hang.outcomes[0].p99_ms < 50
    assert (judgement.verdict, round(judgement.value, -2)) == (Verdict.VIOLATED, 1000)


@pytest.mark.parametrize(
    ("placement", "verdict"), [('"spread"', Verdict.VALID), ('["n1"]', Verdict.VIOLATED)]
)
def test_isolated_clients_count_only_if_the_majority_has_none(tmp_path, placement, verdict):
    text = f"{LOAD}placement = {placement}" + limit("writes-acknowledged", above="95%")
    text += limit("write-outage", below="1min")
    page = simulate(tmp_path, text, ["isolation"], sides=DYNAMO)
    assert cell(page, "Node is isolated", clients="isolated").outcomes[0].failed_fraction() == 1
    [answer] = page.answers
    assert [each.verdict for each in answer.results.values()] == [verdict, verdict]


def test_the_losses_of_isolated_clients_count_and_lead_the_page(tmp_path):
    text = f'[cluster]\nleader = "primary_backup"\n[leader.primary_backup]\nmode = "async"\n{LOAD}'
    page = simulate(tmp_path, text + limit("lost-writes", equals=0), ["isolation"], sides=RAFT)
    isolated = cell(page, "Node is isolated", clients="isolated")
    lost = max(each.anomalies["lost-writes"].count for each in isolated.outcomes if each.anomalies)
    assert any(
        f"{lost} of" in line and "MISSED" in line
        for line in lines(page, "Node is isolated", clients="isolated")
    )
    assert f"lost {lost} of " in page.answers[0].sentences()[-1]
    assert limit_lines(page)[0].startswith(f"MISSED: {lost} of ")
    assert page.verdict is Verdict.VIOLATED


def test_the_loss_of_a_region_is_split_by_where_the_clients_are(tmp_path):
    text = '[cluster]\nnodes = 6\nregions = ["Paris", "Dublin"]\n'
    text += f"[leaderless.dynamo]\nper_region = true\n{LOAD}"
    text += 'consistency.leaderless = { get = "local-quorum", put = "local-quorum" }'
    page = simulate(tmp_path, text, ["region-crash"], sides=DYNAMO)
    for clients, fraction in ("main", 0), ("in the lost region", 1):
        outcomes = cell(page, "Region is lost", clients=clients).outcomes
        assert [each.failed_fraction() for each in outcomes] == [fraction]  # the regions are alike


def test_a_low_rate_samples_the_interruption_at_a_higher_one_and_says_so(tmp_path):
    text = LOAD.replace("100/s", "4/s") + limit("write-outage", below="700ms")
    page = simulate(tmp_path, text, ["crash"], sides=RAFT)
    [outcome] = cell(page, "Node crashes").outcomes
    assert [run.steady for run in outcome.interruptions] == [None]
    assert outcome.interruptions[0].failed_at_first.total > 100
    assert 250e6 < outcome.longest_outage_ns < 700e6
    assert page.verdict is Verdict.VALID
    # The count is that of the user's rate, at which a hang can fail only a few requests.
    [hang] = cell(simulate(tmp_path, text, ["pause"], sides=RAFT), "Node hangs").outcomes
    assert hang.most_failed is hang.steady_run
    assert hang.most_failed.failed_at_first.count < hang.interruptions[0].failed_at_first.count
    assert "sampled at 34 operations/s" in " ".join(blocks_to_text(page.blocks()).split())


def test_a_closed_loop_runs_until_it_has_its_requests(tmp_path):
    text = '[workload]\nclients = 3\narrival = { kind = "closed", think = "20ms" }'
    [outcome] = cell(
        simulate(tmp_path, text, ["slow"], sides=RAFT), "Network is slow by 120 ms"
    ).outcomes
    first, last = (
        sum(each.total for each in run.steady.failed.values())
        for run in (outcome.runs[0], outcome.runs[-1])
    )
    assert first < 100
    assert 250 <= last <= 600


def test_a_load_of_reads_reports_the_outage_of_reads(tmp_path):
    page = simulate(tmp_path, f"{LOAD}mix = {{ get = 1 }}", ["crash"], sides=RAFT)
    assert lines(page, "Node crashes")[0].endswith(" ms read outage")


def test_too_few_requests_give_their_number_and_decide_no_limit(tmp_path):
    text = LOAD + limit("write-p99", below="50ms")
    page = simulate(tmp_path, text, ["crash"], sides=RAFT, overrides=["run.duration=3s"])
    [outcome] = cell(page, "Node crashes").outcomes
    [judgement] = outcome.judgements.values()
    assert judgement.sample == (0, outcome.steady.failed["writes"].total, 0.01)
    assert lines(page, "Node crashes")[1].endswith("UNDECIDED")
    assert page.verdict is Verdict.UNKNOWN


def test_a_fault_that_a_model_cannot_show_leaves_the_limits_undecided(tmp_path):
    text = LOAD + limit("write-outage", below="1min")
    page = simulate(tmp_path, text, ["control", "restart"], sides=RAFT, leader="like:spanner")
    assert lines(page, "Node restarts") == ["not modelled"]
    assert page.report.cases[1].refusal in " ".join(blocks_to_text(page.blocks()).split())
    assert page.verdict is Verdict.UNKNOWN


@pytest.mark.long
def test_the_worst_case_has_the_stale_reads_of_both_sides_of_a_partition(tmp_path):
    page = simulate(tmp_path, only=["isolation"], overrides=["w=1", "r=1"])
    [run] = page.report.cases[-1].runs
    stale = [figures.anomalies["stale-reads"] for figures in run.groups]
    assert len(stale) == 2
    assert all(each.count for each in stale)
    expected = f"{sum(each.count for each in stale)} of {sum(each.total for each in stale):,}"
    table = next(block for block in page.blocks() if isinstance(block, Table))
    assert table.rows[-1] == ["Stale reads", "none", expected]
