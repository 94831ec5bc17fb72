"""Without an answer template, the summary names the harms that occurred, and their causes."""

import json
import re
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from random import Random

import pytest

from replication.analysis.headline.comparison import compare_sides
from replication.analysis.metrics.anomalies import catalogued
from replication.analysis.metrics.lookup import metric_value
from replication.report.notes.collect import collect_notes
from replication.report.notes.scope import scope_warnings
from replication.report.pages import summary
from tests.support import reports
from tests.support.levels import sample_sizes
from tests.support.oracles import recount
from tests.support.own_scenarios import simulate_text, summary_text

MS = 1_000_000
MAJORITY_CRASHES = """
run = { duration = "3s", warmup = "0s" }
cluster = { nodes = 3 }
workload = { arrival = { kind = "open", rate = "60/s" } }
fault = [{ kind = "kill", at = "1s", target = ["n1", "n2"] }]
"""
ONE_OF_TWO_CRASHES = """
run = { duration = "3s", warmup = "0s", side = "leaderless" }
cluster = { nodes = 2 }
leaderless = { dynamo = { n = 2, w = 1, r = 1 } }
workload = { arrival = { kind = "open", rate = "60/s" } }
fault = [{ kind = "kill", at = "500ms", for = "2s", target = "n2" }]
"""


COORDINATOR_HANGS = """
run = { duration = "1500ms", warmup = "0s", side = "leaderless" }
cluster = { nodes = 6 }
leaderless = { dynamo = { w = 1, r = 1, versions = "lww" } }
workload = { arrival = { kind = "open", rate = "150/s" }, mix = { put = 1 }, placement = ["n1"] }
fault = [{ kind = "pause", at = "500ms", target = "n2" }]
"""


def variants(*settings: str) -> str:
    return "".join(f'[[variant]]\nname = "v{n}"\nset = [{s}]\n' for n, s in enumerate(settings))


@pytest.mark.long
def test_a_write_that_was_forwarded_to_a_silent_node_did_not_lack_a_quorum(tmp_path):
    [run] = simulate_text(tmp_path, COORDINATOR_HANGS)
    cause = run.sides["leaderless"].availability["writes"].failure_cause
    assert cause == "forwarding timed out: no answer from n2 within the write_timeout of 500 ms"
    assert cause in " ".join(summary_text(run).split())


def test_a_harm_that_both_sides_have_is_in_the_answer_with_its_causes(tmp_path):
    [run] = simulate_text(tmp_path, MAJORITY_CRASHES)
    for side in run.sides.values():
        assert f"{side.title} at least" in run.answer
    assert "no reachable leader, with 1 of 3 nodes running" in summary_text(run)
    assert "no quorum: " in summary_text(run)


@pytest.mark.long
@pytest.mark.parametrize("healthy", [1, pytest.param(7, marks=pytest.mark.extended)])
@pytest.mark.parametrize("template", ["", 'answer = "[{system} took {write-p50}]."'])
def test_a_variant_that_fails_its_reads_does_not_look_best(tmp_path, healthy, template):
    text = template + ONE_OF_TWO_CRASHES + variants('"r=2"', *['"r=1"'] * healthy)
    runs = simulate_text(tmp_path, text)
    side = runs[0].sides["leaderless"]
    shown = summary_text(*runs)
    assert side.impact.reads.failed.share == 1
    table = (summary.variant_table if healthy > 1 else summary.main_table)(runs)
    cells = reports.columns_of(table) if healthy > 1 else reports.figures_of(table)
    [[first, *others]] = (
        [*filter(None, own)]
        for label, own in cells.items()
        if re.match("(Fault 1 / )?reads failed", label)
    )
    assert int(first.split()[0]) > 0.9 * side.impact.reads.failed.count
    assert {cell.split()[0] for cell in others} == {"0"}
    assert "no quorum" in shown


@pytest.mark.long
def test_a_long_template_cannot_push_an_outage_out_of_the_summary(tmp_path):
    template = f'answer = "{"All is well. " * 60}"\n'
    text = summary_text(*simulate_text(tmp_path, template + MAJORITY_CRASHES))
    assert re.search(r"Longest write outage ≥?\d", text)


def draw_scenario(rng: Random) -> str:
    nodes, side = rng.choice((2, 3, 3, 5)), rng.choice(("leader", "leaderless"))
    backup = rng.choice((None, "async", "async", "sync"))
    n = min(nodes, 3)
    faults = []
    for number in range(rng.randint(0, 2)):
        kind = rng.choice(("kill", "kill", "pause", "partition", "loss"))
        target = rng.choice(
            ("leader", "n1", "n2") if number else ("leader", "leader", ["n1", "n2"])
        )
        fault = f'kind = "{kind}", at = "{700 + 1300 * number}ms"'
        if kind == "partition":
            target, fault = "leader", f'{fault}, shape = "isolate"'
        fault += f", target = {json.dumps(target)}"
        fault += ", loss = 0.6" if kind == "loss" else ""
        fault += "" if number == 1 and rng.random() < 0.5 else ', for = "1200ms"'
        faults.append(f"{{ {fault} }}")
    return f"""
run = {{ duration = "3500ms", warmup = "0s", side = "{side}", operation_timeout = "400ms" }}
cluster = {{ nodes = {nodes}, leader = "{"primary_backup" if backup else "raft"}" }}
{f'leader = {{ primary_backup = {{ mode = "{backup}" }} }}' if backup else ""}
leaderless = {{ dynamo = {{ n = {n}, r = {rng.randint(1, n)}, w = {rng.randint(1, n)} }} }}
workload = {{ arrival = {{ kind = "open", rate = "80/s" }}, keys = {{ count = 30 }} }}
fault = [{", ".join(faults)}]
"""


def longest_gap_ns(run: recount.Recorded, requests) -> int:
    """Return the longest time in the workload in which none of ``requests`` succeeded."""
    start, end = run.header["measure_start_ns"], run.header["load_end_ns"]
    served = sorted(min(op["complete_ns"], end) for op in requests if op["outcome"] == "ok")
    return max(later - earlier for earlier, later in pairwise([start, *served, end]))


def has_stale_read(run: recount.Recorded) -> bool:
    """Return whether a read lacked the write that was acknowledged last before it began."""
    for read in (op for op in run.operations if op["kind"] == "get" and op["outcome"] == "ok"):
        seen = {version["write_id"] for version in read.get("seen", ())}
        earlier = [
            w
            for w in run.acknowledged
            if w["key"] == read["key"] and w["complete_ns"] <= read["invoke_ns"]
        ]
        if earlier and max(earlier, key=lambda write: write["invoke_ns"])["write_id"] not in seen:
            return True
    return False


def lost_write_ids(run: recount.Recorded) -> set[str]:
    if run.header["family"] == "leader":
        return recount.lost_writes(run)
    finals = run.final_versions
    return {write["write_id"] for write in run.acknowledged if finals.get(write["key"]) == []}


def number_after(pattern: str, text: str) -> float:
    """Return the amount that the pattern's group matches, with seconds in ms; 0 if it is absent."""
    match = re.search(pattern.replace("N", r"([\d.,]+)( s| ms)?"), text)
    return float(match[1].replace(",", "")) * (1000 if match[2] == " s" else 1) if match else 0


@pytest.mark.long
@sample_sizes(8, 300)
def test_the_summary_agrees_with_an_independent_recount(tmp_path, size):
    seen = set()
    for seed in range(size):
        text = draw_scenario(Random(seed))
        [run] = simulate_text(tmp_path, text, [seed + 1], keep=True)
        [family] = run.sides
        history = recount.read_records(Path(run.folder) / family / "history.jsonl")
        shown = summary_text(run)
        lost = number_after("Lost writes ≥?N", shown)
        lost_ids = lost_write_ids(history)
        assert bool(lost) == bool(lost_ids), text
        seen |= {"loss"} if lost else set()
        assert has_stale_read(history) or not number_after("Stale reads N", shown), text
        for kind in "read", "write":
            load = (op for op in history.operations if op["phase"] == "load")
            requests = [op for op in load if (op["kind"] == "get") == (kind == "read")]
            headline = compare_sides(catalogued(f"{kind}-outage"), [*run.sides.values()])
            gap_ms = longest_gap_ns(history, requests) / MS
            # A write that was rolled back ends no outage.
            kept = [op for op in requests if op.get("write_id") not in lost_ids]
            outage_ms = number_after(rf"{kind} outage: \S+ (?:at least )?N", headline)
            assert outage_ms <= 1.01 * longest_gap_ns(history, kept) / MS, text
            # At 40 requests a second, no gap this long comes about by chance.
            assert outage_ms > gap_ms / 2 or gap_ms < 1_100, text
            seen |= {f"{kind} outage"} if outage_ms else set()
    assert {"loss", "write outage"} <= seen, "the scenarios must have these harms"


OVERLAPPING_FAULTS = """
measures = ["fault1-write-p50"]
run = { duration = "3s", warmup = "0s", side = "leader" }
cluster = { nodes = 3 }
fault = [
    { kind = "kill", at = "500ms", for = "2s", target = "follower" },
    { kind = "kill", at = "1s", for = "1s", target = "leader" },
]
"""
TWO_REGIONS = """
run = { duration = "2s", warmup = "0s", side = "leader" }
cluster = { nodes = 3, regions = ["Frankfurt", "Sydney"] }
"""
CONCURRENT_WRITES_IN_TWO_REGIONS = """
run = { duration = "2s", warmup = "0s", side = "leader" }
cluster = { nodes = 2, regions = ["Virginia", "London"], leader = "multi_leader" }
leader = { multi_leader = { versions = "lww" } }
"""
SEMI_SYNCHRONOUS_FALLBACK = """
run = { duration = "24s", warmup = "0s", side = "leader", operation_timeout = "15s" }
cluster = { nodes = 3, leader = "like:mysql-semi-sync" }
fault = [
    { kind = "partition", at = "1s", for = "17s", sides = [["n1"], ["n2", "n3"]] },
    { kind = "kill", at = "17s", target = "n1" },
    { kind = "transfer", at = "19s", target = "n2" },
]
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "workload", "note"),
    [
        (OVERLAPPING_FAULTS, "", "Fault 2 began during fault 1"),
        (TWO_REGIONS, "", "The leader of Raft was in"),
        (CONCURRENT_WRITES_IN_TWO_REGIONS, "keys = { count = 2 }", "To count lost updates"),
        (SEMI_SYNCHRONOUS_FALLBACK, 'placement = ["n1"]', "went on without a standby"),
    ],
    ids=["overlap", "regions", "last-write-wins", "fallback"],
)
def test_a_figure_that_could_mislead_comes_with_its_explanation(tmp_path, text, workload, note):
    text += f'[workload]\narrival = {{ kind = "open", rate = "40/s" }}\n{workload}'
    assert note in summary_text(*simulate_text(tmp_path, text))


@pytest.mark.long
@pytest.mark.parametrize(("hint_window", "is_repaired_by_us"), [("1s", True), ("1h", False)])
def test_repairs_by_the_final_reads_are_not_passed_off_as_convergence(
    tmp_path, hint_window, is_repaired_by_us
):
    text = f"""
run = {{ duration = "4s", warmup = "0s", side = "leaderless", settle = "2s" }}
cluster = {{ nodes = 3 }}
leaderless.dynamo = {{ anti_entropy = "0s", hints = "buffered", hint_window = "{hint_window}" }}
workload = {{ arrival = {{ kind = "open", rate = "30/s" }}, mix = {{ put = 1 }} }}
fault = [{{ kind = "kill", at = "0s", for = "4s", target = "n3" }}]
"""
    assert ("still differed" in summary_text(*simulate_text(tmp_path, text))) is is_repaired_by_us


@pytest.mark.long
def test_a_stall_that_changes_no_percentile_is_named(tmp_path):
    text = """
run = { duration = "30s", warmup = "0s", side = "leaderless" }
cluster = { nodes = 4 }
leaderless = { dynamo = { read_fanout = "digest" } }
workload = { arrival = { kind = "open", rate = "50/s" }, mix = { get = 1 } }
fault = [{ kind = "kill", at = "1s", target = "n2" }]
"""
    [run] = simulate_text(tmp_path, text)
    slowest = metric_value(run.sides["leaderless"], "read-max")
    assert metric_value(run.sides["leaderless"], "fault-read-p99") < 50 < slowest
    assert f"{slowest:.3g} ms" in summary_text(run)


def test_the_writes_of_pinned_clients_fail_with_their_real_cause(tmp_path):
    text = """
run = { duration = "1s", warmup = "0s", side = "leader" }
cluster = { nodes = 3 }
workload = { route = "pinned", arrival = { kind = "open", rate = "50/s" } }
"""
    shown = summary_text(*simulate_text(tmp_path, text))
    assert "refused by a follower, which does not forward requests" in shown


@pytest.mark.long
def test_a_variant_can_keep_the_defaults(tmp_path):
    runs = simulate_text(tmp_path, ONE_OF_TWO_CRASHES + variants("", '"r=2"'))
    assert [run.sides["leaderless"].settings["r"] for run in runs] == [1, 2]


STALE = 'measures = ["stale-reads"]\n'


@pytest.mark.long
@pytest.mark.parametrize(
    ("side", "text", "warning"),
    [
        ("leader", STALE + 'leader.raft.default_read = "lease"', "if clocks drift"),
        ("leader", STALE, None),
        (
            "leaderless",
            STALE + "leaderless.dynamo = { r = 2, w = 1 }",
            "Dynamo had no stale reads, but no guarantee",
        ),
        (
            "leaderless",
            STALE + 'answer = "[{system}: {stale-reads}]."\nleaderless.dynamo = { r = 2, w = 1 }',
            "Dynamo had no stale reads, but no guarantee",
        ),
        ("leaderless", 'measures = ["lww-discarded"]', None),  # siblings rule them out
        ("leaderless", 'measures = ["time-travels"]', "Dynamo had no non-monotonic reads"),
        ("leaderless", 'measures = ["sibling-sets"]', "Fewer keys or a higher rate"),
        ("leaderless", STALE + "leaderless.dynamo = { r = 3, w = 3 }", None),
    ],
)
def test_a_result_that_answers_a_narrower_question_has_a_warning(tmp_path, side, text, warning):
    text += f'\nrun = {{ duration = "1s", warmup = "0s", side = "{side}" }}\n'
    text += 'workload = { arrival = { kind = "open", rate = "20/s" } }'
    runs = simulate_text(tmp_path, text)
    assert warning in summary_text(*runs) if warning else not scope_warnings(runs)


@pytest.mark.long
@pytest.mark.parametrize(("system", "is_warned"), [("raft", True), ("like:etcd", False)])
def test_a_textbook_protocol_does_not_answer_for_a_product(tmp_path, system, is_warned):
    text = 'run = { duration = "1s", warmup = "0s", side = "leader" }\n'
    text += 'workload = { arrival = { kind = "open", rate = "20/s" } }\n'
    [run] = simulate_text(tmp_path, text + f'cluster = {{ leader = "{system}" }}')
    shown = summary_text(replace(run, question="Does etcd lose writes?"))
    assert ("Raft, which was not compared with etcd" in shown) is is_warned


@pytest.mark.long
def test_our_final_reads_are_not_counted_as_read_repairs(tmp_path):
    text = """
run = { duration = "2s", warmup = "0s", side = "leaderless", settle = "1s" }
cluster = { nodes = 3 }
leaderless.dynamo = { anti_entropy = "0s", hints = "off" }
workload = { arrival = { kind = "open", rate = "30/s" }, mix = { put = 1 } }
fault = [{ kind = "kill", at = "0s", for = "2s", target = "n3" }]
"""
    [run] = simulate_text(tmp_path, text)
    side = run.sides["leaderless"]
    assert side.convergence.differing_at_heal == len(side.convergence.differing_at_end) > 0
    assert metric_value(side, "read-repairs") == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("target", "fencing", "kinds"),
    [
        ('["n2", "n3"]', "true", {"lease-expired"}),
        ('["n2", "n3"]', "false", set()),
        ('"n2"', "true", set()),
        ('"leader"', "true", {"manual-failover"}),
    ],
)
def test_an_outage_of_a_primary_is_explained_by_its_own_cause(tmp_path, target, fencing, kinds):
    text = f"""
run = {{ duration = "2500ms", warmup = "0s", side = "leader" }}
cluster = {{ nodes = 3, leader = "primary_backup" }}
leader.primary_backup = {{ mode = "async", failover = "manual", fencing = {fencing} }}
workload = {{ arrival = {{ kind = "open", rate = "20/s" }} }}
fault = [{{ kind = "kill", at = "500ms", for = "1s", target = {target} }}]
"""
    notes = collect_notes(simulate_text(tmp_path, text))
    assert {note.kind for note in notes} & {"lease-expired", "manual-failover"} == kinds
