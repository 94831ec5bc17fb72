"""The probe that notices a stalled disk."""

import threading

from replication.protocol import SECOND_NS
from replication.running.cluster.disk_stalls import longest_sync_ns, probing_disk, stalled_fraction


def test_only_long_syncs_during_the_workload_count():
    syncs_ms = [(0, 500), (900, 1100), (1200, 1240), (1500, 1800), (2900, 4000)]
    syncs = [(begin * 1_000_000, end * 1_000_000) for begin, end in syncs_ms]
    assert stalled_fraction(syncs, SECOND_NS, 3 * SECOND_NS) == (100 + 300 + 100) / 2000
    assert stalled_fraction(syncs, 0, 0) == 0
    assert longest_sync_ns(syncs, SECOND_NS, 3 * SECOND_NS) == 300_000_000
    assert longest_sync_ns(syncs, 2 * SECOND_NS, 2_500_000_000) == 0


def test_the_probe_records_a_stalled_sync_and_leaves_no_file(tmp_path, monkeypatch):
    now_ns, has_synced = [0], threading.Event()

    def stall(_descriptor):
        now_ns[0] += SECOND_NS
        has_synced.set()

    monkeypatch.setattr("os.fdatasync", stall)
    with probing_disk(tmp_path, lambda: now_ns[0]) as syncs:
        assert has_synced.wait(60)
    assert (syncs[0], [*tmp_path.iterdir()]) == ((0, SECOND_NS), [])
