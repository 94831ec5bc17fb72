"""Delays per leg from latency probes, and which samples are used."""

from itertools import pairwise

from replication.history.delays import (
    SAMPLES_MAX,
    delays_outside_windows,
    excluded_windows,
    fault_windows,
    probe_spans_by_leg,
)
from replication.v1 import peer_pb2
from tests.support.histories import Script, at


def test_probe_yields_the_delay_of_every_leg() -> None:
    probe = peer_pb2.Probe(
        decided_ns=120, left_ns=130, sent_ns=150, taken_ns=190, sync_begin_ns=104, sync_end_ns=109
    )
    assert probe_spans_by_leg([probe], zero_ns=100) == {
        "write": [(30, 50)],
        "acknowledgement": [(15, 90)],  # after a sync
        "read": [(20, 50)],
        "response": [(20, 90)],
        "forward": [(20, 50)],
        "backward": [(30, 90)],
        "own": [(4, 9)],
        "queue": [(50, 90)],
    }


def test_probes_are_ordered_by_arrival() -> None:
    probes = [peer_pb2.Probe(taken_ns=taken_ns) for taken_ns in (7, 3, 5)]
    assert probe_spans_by_leg(probes)["queue"] == [(0, 3), (0, 5), (0, 7)]


def test_delays_that_overlap_a_fault_are_excluded() -> None:
    spans = {"write": [(0, 5), (90, 110), (150, 160), (250, 800), (310, 317)], "read": []}
    assert delays_outside_windows(spans, [(100, 300)]) == {"write": [5, 7]}
    assert delays_outside_windows(spans, [(0, 900)]) == {}


def test_many_delays_are_downsampled_evenly() -> None:
    spans = {"write": [(0, number) for number in range(3 * SAMPLES_MAX)]}
    kept = delays_outside_windows(spans, [])["write"]
    assert SAMPLES_MAX // 2 < len(kept) <= SAMPLES_MAX
    assert {after - before for before, after in pairwise(kept)} == {4}


def test_delays_outside_the_workload_are_excluded() -> None:
    script = Script()
    script.history.load_start_ns, script.history.load_end_ns = at(100), at(900)
    spans = {"write": [(at(ms), at(ms) + ms) for ms in (50, 200, 950)]}
    assert delays_outside_windows(spans, excluded_windows(script.history)) == {"write": [200]}


def test_link_fault_lasts_until_the_last_node_reports_its_end() -> None:
    script = Script()
    script.fault("jitter", ["n1", "n2"], 100, 200)
    script.fault("kill", ["n3"], 400, 500)
    for at_ms, node in ((101, "n1"), (102, "n2"), (203, "n1"), (207, "n2"), (401, "n1")):
        script.event(at_ms, node, "link_faults_changed", faults=[])
    assert fault_windows(script.history) == [(at(100), at(207)), (at(400), at(500))]
