"""The example conflict of a run, its version labels, and the counts of conflicts over time."""

from collections import Counter
from dataclasses import replace
from functools import cache

import msgspec
import pytest

from replication import api
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.data.conflicts import build_conflict_report
from replication.analysis.metrics.data.key_history import key_history
from replication.analysis.metrics.data.version_labels import version_labels
from replication.analysis.metrics.windows import fault_windows
from replication.analysis.records.data import ConflictReport
from replication.checker.view import View
from replication.history import Outcome, SeenVersion
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import DELETE, SIBLINGS, Script

SCENARIO = """
title = "Carts"
question = "What becomes of concurrent additions?"
[run]
duration = "1200ms"
warmup = "250ms"
settle = "2s"
operation_timeout = "200ms"
[cluster]
nodes = 3
[leaderless.dynamo]
r = 1
w = 1
versions = "{versions}"
[workload]
kind = "set"
clients = 6
arrival = {{ kind = "open", rate = "80/s" }}
keys = {{ count = 4, pick = "uniform" }}
[[fault]]
kind = "partition"
sides = [["n1"], ["n2", "n3"]]
at = "400ms"
for = "300ms"
"""


class StoredVectors:
    """Records the vector that a Dynamo core holds while a write is a key's only version."""

    def __init__(self):
        self.by_write = {}

    def stepped(self, node, core, effects):
        for number in range(4):
            state = core._node.replica.siblings(f"k{number:04}")
            if len(state.versions) == 1:
                (version,) = state.versions.values()
                write_id = f"{version.write_id.client_id}:{version.write_id.sequence}"
                self.by_write.setdefault(write_id, set()).add(state.vector)

    def __getattr__(self, name):
        return lambda *args, **kwargs: None


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    @cache
    def simulated(versions):
        path = tmp_path_factory.mktemp("scenario") / "carts.toml"
        path.write_text(SCENARIO.format(versions=versions))
        stored = StoredVectors()
        plan = make_plan(api.load_scenario(path), 3)
        return View(simulate(plan, Family.LEADERLESS, watcher=stored).history), stored.by_write

    return simulated


def parse_dots(label):
    dots = set()
    for entry in label.strip("{}").split(", "):
        top, _, gaps = entry.partition(" without ")
        node, highest = top.split(":")
        dots |= {(node, counter) for counter in range(1, int(highest) + 1)}
        for gap in filter(None, gaps.split(" and ")):
            bounds = [int(bound) for bound in gap.split("-")]
            dots -= {(node, counter) for counter in range(bounds[0], bounds[-1] + 1)}
    return dots


@pytest.mark.long
def test_derived_vectors_are_those_that_the_replicas_hold(run):
    view, stored = run("dvv")
    assert len(stored) > 25
    for write_id, vectors in stored.items():
        (vector,) = vectors
        kind, labels = version_labels(view, [view.writes[write_id]])
        assert kind == "Version vector"
        assert parse_dots(labels[write_id]) == {
            (actor.partition("#")[0], counter)
            for actor, top in vector.tops.items()
            for counter in range(1, top + 1)
            if vector.covers(actor, counter)
        }


def test_siblings_are_followed_from_the_partition_to_their_merge(run):
    history = key_history(run("dvv")[0])
    assert 4 <= len(history.events) <= 8
    assert history.events == sorted(history.events, key=lambda event: event.at_ns)
    text = " ".join(event.description for event in history.events)
    for phrase in ("reads the key", "minority side", "majority side", "partition heals"):
        assert phrase in text
    *_, read, merge = history.events
    one, other = map(parse_dots, read.versions)
    assert one - other
    assert other - one
    assert parse_dots(merge.versions[0]) > one | other
    assert history.outcome.endswith("merged them. Neither write was lost.")


@pytest.mark.long
def test_last_write_wins_shows_both_timestamps_and_the_lost_item(run):
    view, _ = run("lww")
    history = key_history(view)
    *_, discard, read = history.events
    assert history.version_kind == "Timestamp"
    assert discard.versions[0] < discard.versions[1] == read.versions[0]
    item = history.outcome.removesuffix(".").split()[-1]
    assert item in discard.values[0]
    assert item not in view.final_reads[history.key][0].seen[0].value.split(",")


def test_losses_are_counted_in_the_buckets_of_the_acknowledged_writes(run):
    view, _ = run("lww")
    report = build_conflict_report(view)
    acknowledged = Counter(
        (write.complete_ns - view.history.measure_start_ns) // BUCKET_NS
        for write in view.writes.values()
        if write.outcome is Outcome.OK
    )
    total = report.lost_count + report.lost_update_count
    assert sum(count for _, count in report.losses_over_time) == total > 0
    for at_ns, count in report.losses_over_time:
        index, rest_ns = divmod(at_ns - view.history.measure_start_ns, BUCKET_NS)
        assert rest_ns == 0
        assert count <= acknowledged[index]
    assert report.siblings_over_time == []


def test_siblings_over_time_are_the_conflicts_of_the_fault_windows(run):
    view, _ = run("dvv")
    counts = build_conflict_report(view).siblings_over_time
    windows = [w for w in fault_windows(view) if w.name in ("before", "during", "after")]
    measured = sum(count for at_ns, count in counts if at_ns >= view.history.measure_start_ns)
    assert measured == sum(window.conflicts for window in windows) > 0


def test_a_report_survives_json_and_older_reports_still_open(run):
    report = replace(build_conflict_report(run("dvv")[0]), space_time=None)
    record = msgspec.json.decode(msgspec.json.encode(report))
    assert msgspec.convert(record, ConflictReport) == report
    for name in ("example", "losses_over_time", "siblings_over_time"):
        del record[name]
    assert msgspec.convert(record, ConflictReport).example is None


def blind_siblings(promises=SIBLINGS, **fields):
    """Return a script in which a put and a delete stay siblings until the end."""
    script = Script(register=False, promises=promises)
    base = script.write("c3", "k", 0, 1, dot="n1#a:1", **fields)
    put = script.write("c1", "k", 10, 11, dot="n1#a:3", based_on=[base], value="x" * 100)
    delete = script.write("c2", "k", 12, 13, DELETE, dot="n1#b:1", based_on=[base])
    script.final("k").seen = [SeenVersion(put), SeenVersion(delete, tombstone=True)]
    return script


def test_unresolved_siblings_show_gaps_restarts_deletes_and_numbered_values():
    history = key_history(View(blind_siblings().history))
    assert history.events[-1].description == "The run ends with 2 versions of the key."
    assert history.events[-1].versions == ["{n1:3 without 2}", "{n1:1, n1#2:1}"]
    assert history.events[-1].values == ["value 2", "(deleted)"]


@pytest.mark.parametrize(
    "script", [blind_siblings(repeats=1), blind_siblings(replace(SIBLINGS, supersedes=False))]
)
def test_dots_are_shown_if_the_vector_cannot_be_derived(script):
    history = key_history(View(script.history))
    assert history.version_kind == "Dot and context"
    assert history.events[-1].versions == ["n1:3, replaces n1:1", "n1#2:1, replaces n1:1"]


@pytest.mark.parametrize("register", [True, False])
def test_a_run_without_conflicts_has_no_example(register):
    script = Script(register=register)
    first = script.write("c1", "k", 0, 1)
    script.final("k", script.write("c2", "k", 2, 3, based_on=[first]))
    assert key_history(View(script.history)) is None
