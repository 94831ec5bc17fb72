"""The harms of counters, sets, transfers and other updates, on histories with known answers."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.checker.findings import Verdict
from replication.history import Outcome, Phase, SeenVersion
from replication.plan.scenario import read_scenario
from replication.plan.workloads.transfers import OPENING_BALANCE
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import DELETE, LAST_WRITE_WINS, REGISTER, SIBLINGS, Script

PARTITION = {"kind": "partition", "at": "300ms", "for": "900ms", "target": "n3"}


def value(text, write_id="c1:1"):
    return [SeenVersion(write_id, value=text)]


def shown(script, *names):
    side = analyse(script.history)
    return [format_metric(name, metric_value(side, name)) for name in names]


def simulated(workload, family="leaderless", faults=(PARTITION,), **dynamo):
    scenario = {
        "run": {"duration": "1500ms", "warmup": "0s", "settle": "3s", "side": family},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": dynamo},
        "workload": {"keys": {"count": 2}, "arrival": {"kind": "open", "rate": "50/s"}, **workload},
        "fault": [*faults],
    }
    return simulate(read_scenario(scenario, "harms", "harms.toml").plan, Family(family)).history


def counter(read, final):
    """Return three increments that the store applies, a read after them, and the final read."""
    script = Script(promises=SIBLINGS, workload="counter")
    for start in (0, 10, 20):
        script.write("c1", "k", start, start + 1, value="1", update="count")
    script.read("c2", "k", 30, 31, seen=value(str(read)))
    script.final("k", seen=value(str(final)))
    return script


@pytest.mark.parametrize(
    ("read", "final", "expected"),
    [
        (3, 3, ["0", "0", "0", "0"]),
        (1, 3, ["1", "0", "0", "0"]),
        (2, 2, ["none seen", "1", "1", "0"]),
        (1, 2, ["at least 1", "1", "1", "0"]),
        (5, 5, ["0", "none seen", "none seen", "2"]),
        (4, 3, ["0", "none seen", "none seen", "1"]),
    ],
)
def test_a_counter_is_stale_lost_or_too_high(read, final, expected):
    names = "stale-reads", "lost-increments", "lost-writes", "duplicated-increments"
    assert shown(counter(read, final), *names) == expected


def test_the_age_of_a_stale_counter_is_that_of_its_first_missing_increment():
    assert metric_value(analyse(counter(1, 3).history), "stale-age-max") == 30 - 11


@pytest.mark.parametrize(("final", "expected"), [(3, ["0", "none seen"]), (4, ["none seen", "0"])])
def test_an_increment_that_timed_out_may_hide_a_loss_or_a_duplicate(final, expected):
    script = counter(final, final)
    script.write("c3", "k", 25, None, value="1", update="count", outcome=Outcome.UNKNOWN)
    assert shown(script, "duplicated-increments", "lost-writes") == expected


@pytest.mark.parametrize(
    ("at_ms", "elements", "stale"),
    [
        (0.5, "", 0),  # concurrent with the addition
        (5, "", 1),
        (5, "c1-1", 0),
        (20.5, "", 0),  # concurrent with the removal
        (20.5, "c1-1", 0),
        (30, "", 0),
        (30, "c1-1", 1),
    ],
)
def test_a_set_is_stale_if_it_lacks_an_addition_or_a_removal(at_ms, elements, stale):
    script = Script(promises=SIBLINGS, workload="set")
    script.write("c1", "k", 0, 1, value="c1-1", update="add")
    script.read("c1", "k", 18, 19, seen=value("c1-1"))
    script.write("c1", "k", 20, 21, value="c1-1", update="remove")
    script.read("c2", "k", at_ms, at_ms + 0.1, seen=value(elements))
    script.final("k", seen=value(""))
    assert shown(script, "stale-reads") == [str(stale)]


@pytest.mark.parametrize(("promises", "stale"), [(SIBLINGS, "1"), (REGISTER, "0")])
def test_the_newest_version_is_stale_if_it_lacks_a_sibling_but_not_after_a_race(promises, stale):
    script = Script(promises=promises, workload="set")
    script.read("c1", "k", 0, 1)
    script.read("c2", "k", 0, 1)
    first = value("c1-1", script.write("c1", "k", 2, 3, value="c1-1"))
    second = value("c2-1", script.write("c2", "k", 4, 5, value="c2-1"))
    script.read("c3", "k", 6, 7, seen=second)
    script.final("k", seen=first + second if promises.keeps_siblings else second)
    assert shown(script, "stale-reads") == [stale]


@pytest.mark.long
@pytest.mark.parametrize("method", ["put", "type"])
def test_the_stale_reads_of_a_partitioned_set_equal_a_recount(method):
    history = simulated({"kind": "set", "update": {"leaderless": method}}, w=1, r=1)
    acknowledged = [op for op in history.operations if op.outcome is Outcome.OK]
    expected = 0
    for read in (op for op in acknowledged if op.write_id is None and op.phase is Phase.LOAD):
        items = {item for version in read.live for item in version.value.split(",")}
        earlier = (op for op in acknowledged if op.write_id and op.complete_ns < read.invoke_ns)
        expected += any(
            op.key == read.key and op.write_id.replace(":", "-") not in items for op in earlier
        )
    side = analyse(history)
    assert metric_value(side, "stale-reads") == expected > 0
    assert metric_value(side, "fault-stale-reads") > 0


@pytest.mark.long
@pytest.mark.parametrize("versions", ["lww", "dvv"])
def test_the_lost_updates_of_transfers_explain_the_final_total(versions):
    history = simulated({"kind": "transfers", "keys": {"count": 8}}, w=1, r=1, versions=versions)
    side, previous, amounts = analyse(history), {}, {}
    for op in history.operations:
        assert op.outcome is Outcome.OK
        if op.write_id is None:
            previous[op.client, op.key] = (
                int(op.live[0].value.split()[0]) if op.live else OPENING_BALANCE
            )
        else:
            amounts[op.write_id] = int(op.value.split()[0]) - previous[op.client, op.key]
    lost = [write.write_id for write in side.conflicts.vanished]
    assert metric_value(side, "lost-updates") == len(lost) > 0
    missing = metric_value(side, "money-at-start") - metric_value(side, "money-left")
    assert missing == sum(amounts[write_id] for write_id in lost)
    assert missing or versions == "dvv", "whole transfers may be lost, but not only those"
    assert "overwritten" not in side.conflict_outcomes
    assert side.verdict is Verdict.VALID, "the store kept its guarantees"


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_the_check_of_conflicts_counts_the_lost_updates(family):
    arrival = {"kind": "open", "rate": "20/s", "think": "200ms"}
    history = simulated(
        {"read_before_write": True, "arrival": arrival}, family.value, (), versions="lww"
    )
    side = analyse(history)
    finding = side.findings["conflicts"]
    assert (finding.verdict, finding.promised) == (Verdict.VIOLATED, False)
    assert finding.violations == metric_value(side, "lost-updates") > 0
    assert finding.violations == metric_value(side, "vanished-writes")


def test_a_store_that_drops_a_sibling_of_a_counter_fails_the_run():
    script = Script(promises=SIBLINGS, workload="counter")
    script.write("c1", "k", 0, 2, value="1")
    script.final("k", seen=value("1", script.write("c2", "k", 1, 3, value="1")))
    finding = analyse(script.history).findings["conflicts"]
    assert (finding.verdict, finding.promised) == (Verdict.VIOLATED, True)


def test_a_clients_next_put_is_not_concurrent_with_its_previous_one():
    script = Script(promises=LAST_WRITE_WINS)
    script.write("c1", "k", 0, 1)
    script.final("k", script.write("c1", "k", 1, 2))
    assert analyse(script.history).findings["conflicts"].verdict is Verdict.VALID


@pytest.mark.parametrize("promises", [replace(REGISTER, durable=False), LAST_WRITE_WINS])
def test_an_undone_delete_counts_for_every_store(promises):
    script = Script(promises=promises)
    put = script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3, DELETE, based_on=[put])
    script.final("k", put)
    assert metric_value(analyse(script.history), "deletes-undone") == 1
