"""Freshness by time since the write: the measurement, and the accuracy of the prediction."""

from dataclasses import replace
from math import hypot
from pathlib import Path

import pytest

from replication.analysis.metrics.data.staleness import analyse_pbs
from replication.analysis.records.data import PbsReport
from replication.checker.view import View
from replication.history import History
from replication.plan.hardware import (
    UNFITTED_PROCESSOR,
    DiskSettings,
    ExponentialDelay,
    NetworkSettings,
    SimulationSettings,
)
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.simulation.execute import simulate
from tests.support.histories import DELETE, FAIL, LAST_WRITE_WINS, MS, UNKNOWN, Script

QUORUM = replace(LAST_WRITE_WINS, r=1, w=1)
DELAYS = {leg: [MS] for leg in ("write", "acknowledgement", "read", "response")}
SCENARIO = """
title = "Partial quorums without repair"
question = "How fresh are reads?"
[run]
duration = "{seconds}s"
warmup = "500ms"
settle = "1s"
operation_timeout = "2s"
[cluster]
nodes = 5
[leaderless.dynamo]
r = {r}
w = {w}
versions = "lww"
read_repair = "off"
anti_entropy = "0s"
[workload]
clients = 60
arrival = {{ kind = "open", rate = "{rate}/s" }}
mix = {{ get = 0.8, put = 0.2 }}
keys = {{ count = 24, pick = "uniform" }}
value_bytes = 10
"""


def simulate_quorums(
    folder: Path, r: int, w: int, seconds: int, rate: int, *, sync: bool = True, seed: int = 3
) -> History:
    """Return a run without repair on links that take 5 ms on average and vary widely."""
    path = folder / "partial-quorums.toml"
    path.write_text(SCENARIO.format(r=r, w=w, seconds=seconds, rate=rate))
    # The prediction assumes independent delays. With the fitted CPU costs, the rate that gives
    # enough samples keeps the nodes busy for about half of the time, and messages queue.
    settings = SimulationSettings(
        network=NetworkSettings(within=ExponentialDelay(0, 5 * MS)),
        disk=DiskSettings(sync=sync),
        processor=UNFITTED_PROCESSOR,
    )
    plan = make_plan(load_scenario(path), seed)
    return simulate(plan, Family.LEADERLESS, settings, invariants=False, closely=True).history


def pbs_report(script: Script) -> PbsReport:
    result = analyse_pbs(View(script.history))
    assert result is not None
    return result


def leaderless_script(**fields: object) -> Script:
    return Script(register=False, **{"promises": QUORUM, **fields})


@pytest.mark.long
@pytest.mark.parametrize(
    ("seconds", "seeds", "error_max"),
    [(2, [3], 0.035), pytest.param(24, [1, 2, 3, 4], 0.01, marks=pytest.mark.extended)],
)
def test_prediction_and_measurement_differ_only_by_the_sampling_error(
    seconds: int, seeds: list[int], error_max: float, tmp_path: Path
) -> None:
    # The sampling error is a percentage point in 8 s, and falls with the root of the duration. A
    # few bins decide a run's error, so it varies threefold between seeds.
    histories = (simulate_quorums(tmp_path, 1, 1, seconds, 2000, seed=seed) for seed in seeds)
    results = [analyse_pbs(View(history)) for history in histories]
    error = hypot(*(result.rmse for result in results))
    assert error / len(seeds) ** 0.5 < error_max
    assert error < 1.5 * hypot(*(result.rmse_by_chance for result in results))
    for result in results:
        assert_unbiased(result)


def assert_unbiased(result: PbsReport) -> None:
    assert min(bucket.fresh_fraction for bucket in result.bins) < 0.7
    reads = sum(bucket.reads for bucket in result.bins)
    fresh = sum(bucket.fresh for bucket in result.bins)
    expected = sum(bucket.reads * (bucket.predicted or 0) for bucket in result.bins)
    stale = sum(bucket.reads * (bucket.predicted or 0) * (1 - (bucket.predicted or 0))
                for bucket in result.bins)  # fmt: skip
    assert abs(fresh - expected) < 4 * stale**0.5  # four standard deviations
    assert fresh < reads  # links are slow enough to show something
    assert set(result.drawn_from) == {
        "write", "acknowledgement", "read", "response", "forward", "backward", "own", "request",
        "reply", "queue",
    }  # fmt: skip


@pytest.mark.long
def test_overlapping_quorums_are_predicted_and_found_never_stale(tmp_path: Path) -> None:
    result = analyse_pbs(View(simulate_quorums(tmp_path, r=2, w=2, seconds=3, rate=1000)))
    assert result is not None
    assert result.bins
    assert all(bucket.fresh == bucket.reads for bucket in result.bins)
    assert {bucket.predicted for bucket in result.bins} == {1.0}
    assert result.rmse == 0.0


@pytest.mark.long
def test_the_coordinators_local_write_takes_one_fsync_if_sync_is_on(tmp_path: Path) -> None:
    synced = simulate_quorums(tmp_path, r=1, w=1, seconds=1, rate=500).delays["own"]
    assert MS // 4 < sorted(synced)[len(synced) // 2] < MS, "half a millisecond"
    at_once = simulate_quorums(tmp_path, r=1, w=1, seconds=1, rate=500, sync=False).delays["own"]
    assert set(at_once) == {0}


def test_a_read_is_compared_with_the_newest_non_overlapping_write() -> None:
    script = leaderless_script()
    old = script.write("c1", "k", 0, 2, node="n1")
    new = script.write("c1", "k", 10, 12, node="n1")
    script.read("c2", "k", 14, 15, old, node="n2")  # stale, 2 ms after
    script.read("c2", "k", 16, 17, new, node="n2")  # fresh, 4 ms after
    script.write("c1", "k", 30, 40, node="n1")
    script.write("c3", "k", 35, 38, node="n3")  # overlaps: the newest write is ambiguous
    script.read("c2", "k", 50, 51, new, node="n2")
    result = pbs_report(script)
    assert [(bucket.reads, bucket.fresh) for bucket in result.bins] == [(1, 0), (1, 1)]
    assert result.rmse is None
    assert "not recorded" in result.note


def test_an_unknown_write_makes_the_newest_write_uncertain() -> None:
    script = leaderless_script()
    first = script.write("c1", "k", 0, 2)
    script.write("c3", "k", 5, 900, outcome=UNKNOWN)
    script.write("c3", "other", 5, 8, outcome=FAIL)  # never happened
    script.write("c1", "other", 10, 11)
    script.read("c2", "k", 20, 21, first)
    script.read("c2", "other", 20, 21)
    assert [(bucket.reads, bucket.fresh) for bucket in pbs_report(script).bins] == [(1, 0)]


def test_reads_during_a_fault_are_excluded() -> None:
    script = leaderless_script()
    write = script.write("c1", "k", 0, 2)
    script.fault("kill", ["n1"], 100, 200)
    for start in (50, 99.5, 150, 250):
        script.read("c2", "k", start, start + 1, write)
    assert sum(bucket.reads for bucket in pbs_report(script).bins) == 2


def test_reads_during_handoff_are_excluded_and_purged_deletes_count_as_fresh() -> None:
    script = leaderless_script()
    write = script.write("c1", "k", 0, 2)
    script.fault("kill", ["n1"], 100, 200)
    script.event(300, "n2", "hints_delivered", target="n1", hints=1, bytes=9)
    for start in (50, 250, 350):
        script.read("c2", "k", start, start + 1, write)
    delete = script.write("c1", "gone", 400, 402, DELETE)
    script.event(500, "n1", "tombstone_purged", key="gone", write_ids=[delete])
    script.read("c2", "gone", 600, 601)
    result = pbs_report(script)
    assert sum(bucket.reads for bucket in result.bins) == 3
    assert all(bucket.fresh == bucket.reads for bucket in result.bins)
    assert result.within_measured[0] == 1.0


def test_pbs_needs_quorums_and_overlapping_quorums_need_no_delays() -> None:
    assert analyse_pbs(View(Script().history)) is None
    assert analyse_pbs(View(leaderless_script(promises=replace(QUORUM, n=0)).history)) is None
    script = leaderless_script(promises=LAST_WRITE_WINS)
    script.read("c2", "k", 5, 6, script.write("c1", "k", 0, 2))
    assert [bucket.predicted for bucket in pbs_report(script).bins] == [1.0]


def test_client_round_trips_make_reads_fresher() -> None:
    script = leaderless_script()
    write = script.write("c1", "k", 0, 2, node="n1")
    script.read("c2", "k", 2.5, 3, write, node="n2")  # half a millisecond after
    script.history.delays = dict(DELAYS)
    assert [bucket.predicted for bucket in pbs_report(script).bins] == [0.0]  # the copy takes 1 ms
    script.history.delays |= {"reply": [MS // 3], "request": [MS // 3]}
    assert [bucket.predicted for bucket in pbs_report(script).bins] == [1.0]


def test_a_forwarded_read_includes_the_queue_of_its_first_node() -> None:
    script = leaderless_script()
    write = script.write("c1", "k", 0, 2, node="n1")
    script.history.clients["c2"] = "n3"
    script.read("c2", "k", 2.5, 3, write, node="n2")  # half a millisecond after
    script.history.delays = DELAYS | {"forward": [MS // 3]}
    assert [bucket.predicted for bucket in pbs_report(script).bins] == [0.0]  # the copy takes 1 ms
    script.history.delays |= {"queue": [MS // 3]}
    assert [bucket.predicted for bucket in pbs_report(script).bins] == [1.0]


@pytest.mark.parametrize(("seen", "behind"), [(2, 0), (1, 1), (0, 2)])
def test_versions_behind_are_counted(seen: int, behind: int) -> None:
    script = leaderless_script()
    writes = [script.write("c1", "k", ms, ms + 1) for ms in (0, 10, 20)]
    script.read("c2", "k", 30, 31, writes[seen])
    within = pbs_report(script).within_measured
    assert [round(item) for item in within] == [0] * behind + [1] * (10 - behind)
