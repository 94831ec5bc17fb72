"""A simulation keeps one copy of a large value for all of its nodes."""

import pytest

from replication.experiments.batch.runs import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation import execute
from replication.values import sharing
from replication.values.sharing import shared, sharing_values

VALUE_BYTES = 5_000


def test_a_value_is_shared_while_it_is_in_use_and_only_within_the_block(monkeypatch):
    monkeypatch.setattr(sharing, "_FORGET_AFTER_BYTES", 0)
    first, copy = (bytes(VALUE_BYTES) for _ in range(2))
    with sharing_values():
        assert shared(first) is first
        assert shared(first.decode()) == first.decode()
        assert shared(copy) is first
        del first
        shared(b"x" * VALUE_BYTES)
        assert shared(copy) is copy
    later = bytes(VALUE_BYTES)
    assert shared(later) is later


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_disks_and_reads_share_each_value(monkeypatch, family):
    worlds, make_world = [], execute.make_world

    def record_world(*arguments, **options):
        worlds.append(make_world(*arguments, **options))
        return worlds[0]

    monkeypatch.setattr(execute, "make_world", record_world)
    settings = ["fault=[]", "expect=[]", "run.warmup=0s", "run.duration=300ms"]
    scenario = load_scenario("leader-crash", [*settings, f"workload.value_bytes={VALUE_BYTES}"])
    history = execute.simulate(make_plan(scenario, 1), family).history
    disks = (node.disk.back_up() for node in worlds[0].nodes.values())
    stored = [value for disk in disks for space in disk.values() for value in space.values()]
    recorded = [seen.value for read in history.operations for seen in read.seen]
    recorded += (write.value for write in history.operations)
    for values in stored, recorded:
        large = [value for value in values if value and len(value) >= VALUE_BYTES]
        assert len({*map(id, large)}) == len({*large}) < len(large)
