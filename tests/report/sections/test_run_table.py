"""The table of a run says how many requests each fault affected, and what became of the data."""

import json
import re
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.headline.compose import build_answer
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.history import Outcome
from replication.history.files import read_history
from replication.plan.outline import outline_setup
from replication.plan.quantity import BelowRange, LowerBound
from replication.report import outputs
from replication.report.documents.model import Table
from replication.report.pages import summary
from replication.report.pages.topic_reports import topic_page_links
from tests.support import findings_sample, reports
from tests.support.findings_sample import derive
from tests.support.histories import MS, Script
from tests.support.levels import sample_sizes
from tests.support.own_scenarios import simulate_text, summary_text
from tests.support.recount import recount_requests

TWO_FAULTS = (500, 1_000), (1_500, 2_000)


def scripted(title="A", faults=TWO_FAULTS, failing=(), slow=(), latency_ms=8):
    """Return a system with a write every 10 ms; those due at the given times fail or are slower."""
    script = Script(register=False, load_ms=2_500)
    for start, end in faults:
        script.fault("delay", ["n1"], start, end)
    for due in range(0, 2_500, 10):
        outcome = Outcome.FAIL if due in failing else Outcome.OK
        script.write(
            "c1", f"k{due}", due, due + (latency_ms if due in slow else 1), outcome=outcome
        )
    return replace(analyse(script.history), title=title)


def run_of(*sides, named=(), seed=1):
    families = dict(zip(("leader", "leaderless"), sides, strict=False))
    run = replace(findings_sample.leader_crash(), sides=families, expectations=[], seed=seed)
    return replace(run, measures=[*named], answer_form="")


def rows(*sides, named=()):
    return figures(run_of(*sides, named=named))


def rows_of_seeds(*sides, named=()):
    return figures(*(run_of(side, named=named, seed=seed) for seed, side in enumerate(sides, 1)))


def figures(*runs):
    return reports.figures_of(summary.main_table(runs))


def test_a_partial_failure_stands_next_to_the_other_sides_outage():
    total = scripted(failing=range(500, 1_000))
    partial = scripted("B", failing=range(500, 2_000, 20))
    shown = rows(total, partial)
    assert shown["Fault 1 / writes failed"] == ["50 of 50", "25 of 50"]
    assert shown["After fault 1 / writes failed"] == ["0 of 50", "25 of 50"]
    assert shown["Fault 2 / writes failed"] == ["0 of 50", "25 of 50"]
    assert shown["Fault 1 / longest write outage"] == ["500 ms", "none"]
    assert shown["Fault 2 / longest write outage"] == ["none", "none"]
    assert build_answer("", {"leader": total, "leaderless": partial}).startswith(
        "Failed writes: A 50 of 250, B 75 of 250. Slow writes: A 0 of 250, B 0 of 250. "
        "Longest write outage: A 501 ms, B none. Acknowledged writes lost: A "
    )


def test_a_fault_without_an_effect_still_has_its_outage_and_its_failures():
    assert {path: cells for path, cells in rows(scripted()).items() if "Fault 2" in path} == {
        "Fault 2 / longest write outage": ["none"],
        "Fault 2 / writes failed": ["0 of 50"],
        "Fault 2 / median write": ["1.00 ms"],
    }


@pytest.mark.parametrize(("phase", "start_ms"), [("Fault 1", 500), ("Afterwards", 2_000)])
def test_a_slowdown_below_the_threshold_shows_in_the_median_of_its_phase(phase, start_ms):
    shown = rows(scripted(slow=range(start_ms, start_ms + 500)))
    assert shown["Before the faults / median write"] == ["1.00 ms"]
    assert shown[f"{phase} / median write"] == ["8.00 ms"]
    assert not any("slow" in path for path in shown)


def test_a_phase_with_few_requests_does_not_give_the_median():
    side = scripted(faults=[(500, 530)], slow=range(500, 530))
    assert metric_value(side, "slowest-phase-write-p50") == 1


def test_a_gap_of_failed_writes_without_a_proof_is_not_called_no_outage():
    failing = [due for due in range(500, 2_000, 10) if due % 100]
    side = scripted(faults=[(500, 2_000)], failing=failing)
    outage = metric_value(side, "write-outage")
    assert (type(outage), outage, outage.limit) == (BelowRange, 0, 100 * MS)
    assert rows(side)["Fault 1 / longest write outage"] == ["≤100 ms"]
    assert metric_value(side, "availability.writes.longest_outage_ms").limit == 100
    template = "[{system} was unavailable for {write-outage}]."
    assert build_answer(template, {"leader": side}) == (
        "A was unavailable for up to 100 ms. Failed writes: A 135 of 250."
    )


def test_a_named_metric_comes_first_and_says_that_it_pools_faults():
    name, side = "fault-writes-acknowledged", scripted(failing=range(1_600, 1_800, 20))
    shown = rows(side, named=[name])
    label, cells = next(iter(shown.items()))
    assert ("all faults" in label, cells) == (True, ["90.0 %"])
    assert [shown[f"Fault {n} / writes failed"] for n in (1, 2)] == [["0 of 50"], ["10 of 50"]]


def test_the_failures_of_one_seed_are_not_hidden_by_the_median():
    sides = scripted(), scripted(failing=range(500, 1_000)), scripted()
    shown = rows_of_seeds(*sides, named=["write-outage"])
    assert shown["Fault 1 / writes failed (sum of seeds)"] == ["50 of 150"]
    assert shown["Fault 1 / writes failed (sum of seeds) / worst seed"] == ["50 of 50"]
    assert shown["Fault 1 / longest write outage (median of seeds)"] == ["none"]
    assert shown["Fault 1 / longest write outage (median of seeds) / worst seed"] == ["500 ms"]
    assert shown["Longest write outage (median of seeds) / highest seed"] == ["501 ms"]


@pytest.mark.parametrize("start_ms", [500, 2_000], ids=["during", "after"])
def test_the_slowdown_of_one_seed_is_not_hidden_by_the_median(start_ms):
    shown = rows_of_seeds(scripted(), scripted(slow=range(start_ms, start_ms + 500)), scripted())
    assert [cells for path, cells in shown.items() if "/ worst seed" in path] == [["8.00 ms"]]


def test_the_findings_of_an_earlier_release_give_their_count_of_failures():
    side = replace(scripted(failing=range(500, 1_000)), impact=None, phases=[])
    shown = rows(derive(side, "requests"))
    assert shown["All requests after the warm-up / writes failed"] == ["50 of 250"]
    assert shown["Longest write outage"] == ["501 ms"]
    assert not any("slower" in path for path in shown)


def every_replica(seconds=2, rate=40):
    return f"""
run = {{ duration = "{seconds + 2}s", warmup = "0s", side = "leaderless" }}
cluster = {{ nodes = 5 }}
leaderless.dynamo = {{ n = 3, w = 3, r = 1, versions = "lww" }}
fault = [{{ kind = "kill", at = "1s", for = "{seconds}s", target = "n2" }}]
[workload]
arrival = {{ kind = "open", rate = "{rate}/s" }}
mix = {{ put = 1 }}
keys = {{ count = 30, pick = "uniform" }}
"""


@pytest.mark.long
def test_a_crash_fails_the_writes_of_exactly_its_keys_until_it_returns(tmp_path):
    [run] = simulate_text(tmp_path, every_replica(), keep=True)
    history = read_history(Path(run.folder) / "leaderless")
    [fault] = history.faults
    own_keys = {each.key for each in history.contents if each.node == "n2" and each.owner}
    writes = [op for op in history.operations if op.phase == "load"]
    failed = {op.index for op in writes if op.outcome is not Outcome.OK}
    # Peers need a moment to notice that the node is back.
    returned_ns = fault.healed_ns + 300 * MS
    restarted_ns = fault.planned_ns + 2_000 * MS
    for write in writes:
        is_own = write.key in own_keys
        if fault.injected_ns < write.intended_ns < restarted_ns - 500 * MS:
            assert (write.index in failed) == is_own, write
        elif write.complete_ns < fault.injected_ns or write.intended_ns > returned_ns:
            assert write.index not in failed, write
    [side] = run.sides.values()
    assert metric_value(side, "write-failure-duration") == pytest.approx(2_000 * MS, rel=0.15)
    assert metric_value(side, "write-failure-share") == pytest.approx(len(own_keys) / 30, abs=0.15)


@pytest.mark.long
def test_the_duration_follows_the_faults_length_and_not_the_rate(tmp_path):
    durations = []
    for seconds, rate in (2, 40), (4, 40), (2, 160):
        [run] = simulate_text(tmp_path, every_replica(seconds, rate))
        durations.append(metric_value(run.sides["leaderless"], "write-failure-duration"))
    usual, longer, faster = durations
    assert (longer / usual, faster / usual) == pytest.approx((2, 1), rel=0.15)


@pytest.mark.long
@pytest.mark.parametrize(("limit", "verdict"), [("3s", Verdict.VALID), ("1s", Verdict.VIOLATED)])
def test_an_expectation_can_limit_the_time_in_which_writes_fail(tmp_path, limit, verdict):
    expect = '[[expect]]\nside = "leaderless"\nmeasure = "write-failure-duration"\n'
    expect += f'below = "{limit}"'
    [run] = simulate_text(tmp_path, every_replica() + expect)
    assert [result.verdict for result in run.expectations] == [verdict]


@pytest.mark.long
@pytest.mark.parametrize("length", ["50ms", "150ms", "250ms", "1s"])
def test_ending_a_crash_earlier_turns_no_success_into_a_failure(tmp_path, length):
    text = f"""
run = {{ duration = "2s", warmup = "0s", side = "leader" }}
workload = {{ arrival = {{ kind = "open", rate = "100/s" }}, mix = {{ put = 1 }} }}
fault = [{{ kind = "kill", at = "500ms", for = "{length}", target = "leader" }}]
"""
    [run] = simulate_text(tmp_path, text)
    [side] = run.sides.values()
    assert side.operations["fail"] == side.operations["unknown"] == 0
    assert (side.impact.writes.failed.count, side.impact.writes.slow.share) == (0, 1)
    shown = figures(run)
    assert {cell.split()[0] for path, [cell] in shown.items() if "failed" in path} == {"0"}
    is_late = "Fault 1 / writes answered only after the fault" in shown
    assert is_late or length not in ("50ms", "150ms")
    assert "requests failed" not in summary_text(run)


def draw_scenario(rng: Random) -> str:
    faults = []
    for number in range(rng.randint(1, 2)):
        kind = rng.choice(("kill", "pause", "partition", "stop"))
        target = json.dumps(rng.choice(("leader", "n1", ["n1", "n2"])))
        at_ms, for_ms = 400 + 700 * number, rng.choice((150, 500, 1_200))
        if kind == "partition" or number:
            target = f'"n{3 - number}"'
        faults.append(
            f'{{ kind = "{kind}", at = "{at_ms}ms", for = "{for_ms}ms", target = {target} }}'
        )
    arrival = rng.choice(('kind = "open", rate = "50/s"', 'kind = "closed", think = "80ms"'))
    workload = rng.choice(("", ", read_before_write = true", ', kind = "counter"'))
    return f"""
run = {{ duration = "2500ms", warmup = "200ms", operation_timeout = "400ms" }}
cluster = {{ nodes = {rng.choice((3, 5))}, leader = "{rng.choice(("raft", "primary_backup"))}" }}
leaderless.dynamo = {{ r = {rng.randint(1, 3)}, w = {rng.randint(1, 3)} }}
workload = {{ arrival = {{ {arrival} }}, keys = {{ count = 5 }}{workload} }}
fault = [{", ".join(faults)}]
"""


@pytest.mark.long
@sample_sizes(6, 100)
def test_the_printed_failures_are_the_errors_and_timeouts_of_the_history(tmp_path, size):
    total = 0
    for seed in range(size):
        text = draw_scenario(Random(seed))
        [run] = simulate_text(tmp_path, text, [seed + 1], keep=True)
        shown = figures(run)
        for column, (family, side) in enumerate(run.sides.items()):
            requests = recount_requests(read_history(Path(run.folder) / family))
            for kind in "Writes", "Reads":
                label = f"/ {kind.lower()} failed"
                cells = " ".join(own[column] for path, own in shown.items() if path.endswith(label))
                failed = sum(r.has_failed for r in requests if r.is_write == (kind == "Writes"))
                assert sum(map(int, re.findall(r"(\d+) of", cells))) == failed, text
                assert (metric_value(side, f"unserved-{kind.lower()}") or 0) == failed, text
                total += failed
    assert total, "the scenarios must have failures"


ISOLATED_PRIMARY = """
run = { duration = "5s", warmup = "0s", side = "leader", operation_timeout = "300ms" }
cluster = { nodes = 3, leader = "primary_backup" }
leader.primary_backup = { mode = "async", fencing = false, detection_timeout = "2s" }
fault = [{ kind = "partition", at = "500ms", for = "4s", target = "leader" }]
"""


@pytest.mark.long
@pytest.mark.parametrize("workload", ["", "read_before_write = true,"], ids=["puts", "updates"])
@pytest.mark.parametrize("rate", [15, 60])
def test_writes_that_are_rolled_back_end_no_outage(tmp_path, rate, workload):
    text = ISOLATED_PRIMARY
    text += f'workload = {{ {workload} arrival = {{ kind = "open", rate = "{rate}/s" }} }}'
    [run] = simulate_text(tmp_path, text, keep=True)
    [side] = run.sides.values()
    outage, elected = (metric_value(side, name) for name in ("write-outage", "elected"))
    assert elected > 1_900 * MS
    assert elected - 200 * MS < outage < elected + 500 * MS
    assert side.impact.writes.rolled_back == metric_value(side, "lost-writes")
    assert "does not end an outage" in summary.main_table([run]).note
    # A database's nodes report no versions, so its reads prove only some of the losses.
    history = replace(read_history(Path(run.folder) / "leader"), version_graph=None)
    assert metric_value(analyse(history), "write-outage") == outage


@pytest.mark.long
@pytest.mark.parametrize("update", ["put", "compare-and-set"])
def test_one_proof_gives_the_outage_and_the_lost_writes_of_a_split_brain(tmp_path, update):
    text = f"""{ISOLATED_PRIMARY}
    [workload]
    arrival = {{ kind = "open", rate = "40/s", think = "50ms" }}
    mix = {{ put = 1 }}
    keys = {{ count = 2 }}
    read_before_write = true
    update = {{ leader = "{update}" }}
    """
    [run] = simulate_text(tmp_path, text, keep=True)
    [side] = run.sides.values()
    from_reads = analyse(replace(read_history(Path(run.folder) / "leader"), version_graph=None))
    assert metric_value(side, "write-outage") > 1_800 * MS
    assert metric_value(from_reads, "write-outage") == metric_value(side, "write-outage")
    lost, proven = (metric_value(each, "lost-writes") for each in (side, from_reads))
    # The proof leaves out the writes that were in flight when the partition began or ended.
    assert 20 < lost - 3 <= proven <= lost
    own, others = sorted(from_reads.partition_impacts, key=lambda each: not each.is_isolated)
    assert (own.lost_writes, others.lost_writes) == (proven, 0)
    assert (
        own.unexplained_losses + others.unexplained_losses == from_reads.conflicts.unexplained_count
    )


@pytest.mark.long
def test_an_update_is_slow_if_its_read_waited(tmp_path):
    text = """
run = { duration = "2s", warmup = "0s", side = "leader" }
workload = { arrival = { kind = "open", rate = "50/s" }, mix.put = 1, read_before_write = true }
fault = [{ kind = "kill", at = "500ms", target = "leader" }]
"""
    [run] = simulate_text(tmp_path, text)
    [side] = run.sides.values()
    assert metric_value(side, "slow-writes") > 5
    assert metric_value(side, "slow-reads") == 0
    assert "includes the read" in summary.main_table([run]).note


SHORT = 'run = { duration = "1s", warmup = "0s" }\ncluster.nodes = 3\n[workload]\n'
OPEN = 'arrival = { kind = "open", rate = "30/s" }\n'


@pytest.mark.long
@pytest.mark.parametrize(
    ("workload", "present", "absent"),
    [
        (OPEN, ["lost writes", "stale reads"], ["lost updates", "refused in a conflict"]),
        (OPEN + "read_before_write = true", ["lost updates"], ["missing items", "throughput"]),
        (OPEN + "mix = { get = 1 }", ["reads failed"], ["writes failed"]),
        (OPEN + "mix = { put = 0.5, delete = 0.5 }", ["undone deletes"], []),
        (OPEN + 'kind = "set"', ["missing items"], ["missing increments"]),
        (OPEN + 'kind = "counter"', ["missing increments"], ["missing items"]),
        (OPEN + 'kind = "transfers"', ["reads with a wrong total"], ["missing items"]),
        ('arrival = { kind = "closed", think = "100ms" }', ["throughput"], []),
    ],
    ids=["registers", "updates", "reads", "deletes", "sets", "counters", "transfers", "closed"],
)
def test_the_workload_decides_what_the_rows_or_their_note_report(
    tmp_path, workload, present, absent
):
    table = summary.main_table(simulate_text(tmp_path, SHORT + workload))
    text = " ".join([*reports.figures_of(table), table.note]).lower()
    assert [label for label in present + absent if label in text] == present


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "check", "count", "label"),
    [
        ("counter", "counter", "lost", "Missing increments"),
        ("transfers", "money", "left", "Final total of all accounts"),
    ],
)
def test_a_row_stays_if_the_final_values_are_unknown(tmp_path, kind, check, count, label):
    [run] = simulate_text(tmp_path, f'{SHORT}{OPEN}kind = "{kind}"')
    for side in run.sides.values():
        side.findings[check].counts.pop(count, None)
    shown = reports.rows_of(summary.main_table([run]))
    [cells] = (cells for name, cells in shown.items() if name.startswith(label))
    assert set(cells) == {"unknown"}


@pytest.mark.long
def test_a_refused_compare_and_set_has_its_own_row_and_has_not_failed(tmp_path):
    text = SHORT + 'kind = "counter"\nkeys.count = 1\narrival = { kind = "open", rate = "300/s" }'
    [run] = simulate_text(tmp_path, text.replace('"1s"', '"400ms", side = "leader"'))
    refused = metric_value(run.sides["leader"], "refused-conflicts")
    count = run.sides["leader"].requests.writes.outcomes.count
    shown = figures(run)
    assert refused > 0
    assert shown["Without a fault / writes given up after a conflict"] == [
        f"{refused:.0f} of {count}"
    ]
    assert shown["Without a fault / writes failed"] == [f"0 of {count}"]


UPDATES_IN_A_PARTITION = """
run = { duration = "2s", warmup = "0s" }
cluster.nodes = 3
leaderless.dynamo.versions = "lww"
workload = { arrival = { kind = "open", rate = "40/s" }, keys.count = 2, read_before_write = true }
fault = [{ kind = "partition", at = "300ms", for = "1.4s", target = "leader" }]
"""


@pytest.mark.long
def test_seeds_and_variants_have_each_cell_on_one_line(tmp_path):
    seeds = simulate_text(tmp_path, UPDATES_IN_A_PARTITION, [1, 2, 3], keep=True)
    quorums = "".join(f'[[variant]]\nname = "w{w}"\nset = ["w={w}"]\n' for w in (1, 2, 3))
    variants = simulate_text(tmp_path, UPDATES_IN_A_PARTITION + quorums)
    for runs in seeds, variants:
        lines = reports.terminal(*runs, width=80).splitlines()
        [table] = (b for b in outputs.summary_blocks(runs, width=80) if isinstance(b, Table))
        for cells in reports.rows_of(table).values():
            for cell in cells:
                assert any(cell in line and len(line) <= 80 for line in lines), cell
    [shown] = (run for run in seeds if f"This is seed {run.seed}." in summary_text(*seeds))
    assert f"With seed {shown.seed}, the leader" in outputs.markdown(seeds)
    assert [Path(link.href).parent.name for link in topic_page_links(seeds)] == [
        Path(shown.folder).name
    ] * 2


def test_the_setup_names_the_settings_that_can_cause_a_harm(tmp_path):
    overrides = ["cluster.sync=off", "run.operation_timeout=200ms"]
    path = tmp_path / "counters.toml"
    path.write_text('[workload]\nkind = "counter"\narrival = { kind = "closed" }\n')
    setup = outline_setup(api.load_scenario(path, overrides).plan)
    assert re.search(r"\d counters?, timeout 200 ms$", ", ".join(setup.clients))
    assert "no fsync" in setup.cluster
    setup = outline_setup(api.load_scenario("majority-lost:safe").plan)
    assert "(5 % deletes)" in ", ".join(setup.clients)


def test_slow_requests_have_their_count_and_the_slowest_latency():
    bursts = [due for start in (500, 1_000, 1_500, 2_000) for due in range(start, start + 50, 10)]
    shown = rows(scripted(slow=bursts, latency_ms=80))
    for phase in "Fault 1", "After fault 1", "Fault 2", "Afterwards":
        assert shown[f"{phase} / writes slower than 50 ms"] == ["5 of 50"]
        assert shown[f"{phase} / slowest write"] == ["80.0 ms"]


def test_a_phase_that_refused_every_request_is_the_worst():
    side = scripted(failing=range(500, 1_000), slow=range(1_500, 2_000))
    assert rows(side)["Fault 1 / median write"] == ["none served"]
    assert isinstance(metric_value(side, "slowest-phase-write-p50"), LowerBound)


@pytest.mark.parametrize("every_ms", [10, 125], ids=["many requests", "few"])
def test_a_phase_in_which_every_request_timed_out_is_the_worst(every_ms):
    script = Script(register=False, load_ms=2_500)
    script.fault("pause", ["n1"], 500, 1_500)
    for due in (*range(0, 490, 10), *range(1_500, 2_500, 10)):
        script.write("c1", f"k{due}", due, due + 1)
    for due in range(510, 1_100, every_ms):
        script.write("c2", f"k{due}", due, due + 300, outcome=Outcome.UNKNOWN)
    shown = rows(analyse(script.history), named=["slowest-phase-write-p50"])
    count = len(range(510, 1_100, every_ms))
    assert next(iter(shown.values())) == ["≥300 ms"]
    assert shown["Fault 1 / writes failed"] == [f"{count} of {count}"]
    assert shown["Fault 1 / median write"] == ["none served"]


def test_a_closed_loop_has_its_throughput_in_each_phase():
    side = replace(scripted(failing=range(500, 2_000, 20)), closed_loop=True)
    shown = rows(side)
    rates = [cell for path, [cell] in shown.items() if path.endswith("/ write throughput")]
    assert rates == ["100/s", "50.0/s", "50.0/s", "50.0/s", "100/s"]
    assert build_answer("", {"leader": side}).startswith("Writes served: A 175. Failed writes")


def test_stale_reads_have_the_greatest_age():
    script = Script(load_ms=2_500)
    old = script.write("c1", "k", 100, 101)
    script.write("c1", "k", 500, 501)
    for due in (601, 1_701):
        script.read("c2", "k", due, due + 1, old)
    side = analyse(script.history)
    shown = rows(side)
    assert (shown["Stale reads"], shown["Age of the oldest stale read"]) == (["2"], ["1.20 s"])
    assert [*rows(side, named=["stale-age-max"]).values()].count(["1.20 s"]) == 1


def with_stale_reads(*due_ms):
    """Return a system with a fault from 1 to 1.5 s, whose reads at these times are stale."""
    script = Script(load_ms=2_500)
    script.fault("kill", ["n1"], 1_000, 1_500)
    old = script.write("c1", "k", 10, 11)
    new = script.write("c1", "k", 20, 21)
    for due in range(100, 2_500, 100):
        script.read("c2", "k", due, due + 1, old if due in due_ms else new)
    return analyse(script.history)


def test_stale_reads_are_counted_in_the_phase_in_which_they_happened():
    shown = rows(with_stale_reads(100, 200, 300, 1_200, 2_000, 2_100))
    assert shown["Stale reads"] == ["6"]
    assert {path: cells for path, cells in shown.items() if path.endswith("/ stale reads")} == {
        "Before the fault / stale reads": ["3 of 9"],
        "Fault 1 / stale reads": ["1 of 5"],
        "Afterwards / stale reads": ["2 of 10"],
    }


def test_the_oldest_stale_read_of_any_seed_is_shown():
    shown = rows_of_seeds(*map(with_stale_reads, (100, 2_000, 200)))
    assert shown["Age of the oldest stale read (median of seeds) / highest seed"] == ["1.98 s"]


@pytest.mark.parametrize("late_ms", [2_200, 2_490])
def test_one_late_failure_does_not_make_a_brief_outage_look_permanent(late_ms):
    shown = rows(scripted(faults=[(500, 1_000)], failing=[*range(500, 700), late_ms]))
    assert shown["Fault 1 / longest write outage"] == ["201 ms"]
    assert shown["Fault 1 / writes failed"] == ["20 of 50"]
    assert shown["Afterwards / writes failed"] == ["1 of 150"]
    assert not any("≥" in cell for [cell] in shown.values())


def test_the_latency_is_that_of_the_served_requests_even_if_most_were_refused():
    failing = [due for due in range(500, 1_000, 10) if due % 50]
    shown = rows(scripted(failing=failing, slow=range(500, 1_000, 50), latency_ms=2))
    assert shown["Fault 1 / writes failed"] == ["40 of 50"]
    assert shown["Fault 1 / median write"] == ["2.00 ms"]


def test_the_counts_of_several_seeds_come_from_the_same_runs():
    sides = [
        scripted(faults=[(500, end)], failing=range(500, 500 + 10 * failed))
        for end, failed in ((1_000, 0), (1_200, 7))
    ]
    shown = rows_of_seeds(*(replace(side, closed_loop=True) for side in sides))
    assert shown["Fault 1 / writes failed (sum of seeds)"] == ["7 of 120"]
    assert shown["Fault 1 / writes failed (sum of seeds) / worst seed"] == ["7 of 70"]
    assert shown["Fault 1 / write throughput (mean of seeds)"] == [f"{113 / 1.2:.1f}/s"]


@pytest.mark.parametrize(("warmup", "remark"), [("0s", ""), ("400ms", ", including the warm-up")])
def test_a_count_that_includes_the_warm_up_says_so(tmp_path, warmup, remark):
    text = f"""
run = {{ duration = "600ms", warmup = "{warmup}", side = "leaderless" }}
cluster.nodes = 3
leaderless.dynamo = {{ r = 1, w = 1, versions = "lww" }}
[workload]
arrival = {{ kind = "open", rate = "150/s", think = "30ms" }}
keys.count = 1
read_before_write = true
"""
    [run] = simulate_text(tmp_path, text)
    lost = metric_value(run.sides["leaderless"], "lost-updates")
    assert lost > 0
    assert figures(run)[f"Lost updates{remark}"] == [f"{lost:.0f}"]


@pytest.mark.parametrize("name", ["lost-writes", "stale-reads", "stale-age-max"])
def test_a_named_metric_is_not_repeated_among_the_standard_rows(name):
    side = with_stale_reads(100)
    side.conflicts.lost_count = 3
    standard, named = rows(side), rows(side, named=[name])
    assert sorted(named.values()) == sorted(standard.values())
    assert next(iter(named)) == reports.named_rows([side], name)[0].label


def test_failed_writes_that_took_effect_are_counted_in_the_full_output(tmp_path):
    text = """
run = { duration = "1200ms", warmup = "0s", side = "leaderless", operation_timeout = "300ms" }
cluster.nodes = 3
leaderless.dynamo = { w = 3, r = 1, versions = "lww" }
workload = { arrival = { kind = "open", rate = "100/s" }, keys.count = 5, placement = ["n1"] }
fault = [{ kind = "pause", target = "n3", at = "200ms", for = "600ms" }]
"""
    [run] = simulate_text(tmp_path, text, [1])
    visible = metric_value(run.sides["leaderless"], "unknown-visible")
    assert visible > 0
    assert f"unknown outcome, at least {visible:.0f} took effect" in " ".join(
        reports.terminal(run, full=True).split()
    )


LAGGING_STANDBYS = """
run = { duration = "3s", warmup = "0s", side = "leader" }
cluster = { nodes = 3, leader = "primary_backup" }
leader.primary_backup = { mode = "async", priority = "n1", fencing = false }
workload = { arrival = { kind = "open", rate = "100/s" }, mix.put = 1, keys.count = 1000 }
"""


def test_writes_that_a_later_crash_loses_are_no_outage_before_it(tmp_path):
    faults = """fault = [
  { kind = "delay", target = ["n2", "n3"], delay = "280ms", at = "500ms", until = "1050ms" },
  { kind = "kill", target = "n1", at = "1s" },
]"""
    [run] = simulate_text(tmp_path, LAGGING_STANDBYS + faults, [1])
    side = run.sides["leader"]
    assert metric_value(side, "lost-writes") > 0
    assert metric_value(side, "write-outage") <= metric_value(side, "first-write")


def test_a_transfer_that_leaves_a_healthy_primary_in_place_is_not_effective(tmp_path):
    text = LAGGING_STANDBYS.replace("fencing = false", 'failover = "manual"')
    [run] = simulate_text(tmp_path, text + 'fault = [{ kind = "transfer", at = "1s" }]', [1])
    assert not run.sides["leader"].faults[0].effective
