"""Faults that wait for a protocol event, and faults of one kind of message."""

from random import Random

import pytest

from replication.errors import ConfigError
from replication.experiments.fuzz.seeds import find_failure
from replication.history import OperationKind, Outcome, Phase
from replication.plan.describe import describe
from replication.plan.scenario import read_scenario
from replication.plan.triggers import ACKNOWLEDGED, Trigger
from replication.protocol import Family, Persist, Put, Reply
from replication.running.cluster.execute import check_prerequisites
from replication.running.simulation.execute import simulate
from replication.running.simulation.triggers import Step, TriggerSet
from replication.v1.storage_pb2 import PutResponse

PUT = {"client": "c1", "at": "300ms", "kind": "put", "key": "k", "value": "v"}
LENGTHS = {"split": {}}  # of the kinds that have none


def plan_with(*faults, side="leader", system=None, **tables):
    raw = {
        "title": "t",
        "question": "q",
        "run": {"duration": "1500ms", "warmup": "0s", "side": side},
        "cluster": {"nodes": 3, **({side: system} if system else {})},
        "workload": {"kind": "explicit", "clients": 1, "operation": [PUT]},
        "fault": [
            {"at": "100ms", **LENGTHS.get(fault["kind"], {"for": "200ms"}), **fault}
            for fault in faults
        ],
        **tables,
    }
    if side is None:
        del raw["run"]["side"]
    return read_scenario(raw, "t", "t.toml").plan


def run(*faults, side="leader", **options):
    simulated = simulate(plan_with(*faults, side=side, **options), Family(side))
    assert find_failure(simulated) is None
    return simulated.history


def put_and_final_values(history):
    (put,) = (op for op in history.operations if op.kind is OperationKind.PUT)
    reads = [op for op in history.operations if op.phase is Phase.FINAL]
    return put, [version.value for version in reads[-1].seen]


@pytest.mark.parametrize(
    ("side", "system"),
    [("leader", "raft"), ("leader", "sharded"), ("leader", "primary_backup"), ("leaderless", None)],
)
def test_a_crash_after_the_commit_loses_the_reply_but_not_the_write(side, system):
    fault = {"kind": "kill", "target": "leader", "after": "committed"}
    history = run(fault, side=side, system=system)
    put, values = put_and_final_values(history)
    assert (put.outcome, values) == (Outcome.UNKNOWN, ["v"])
    (record,) = history.faults
    assert record.effective
    assert record.words == f"kill {put.node}, just after {put.node} commits a write"


def test_a_crash_after_the_acknowledgement_loses_nothing():
    history = run({"kind": "kill", "target": "leader", "after": "acknowledged"})
    put, values = put_and_final_values(history)
    assert (put.outcome, values) == (Outcome.OK, ["v"])
    assert put.invoke_ns < history.faults[0].injected_ns < put.complete_ns


def test_a_paused_node_finishes_its_step_when_it_resumes():
    history = run({"kind": "pause", "target": "leader", "after": "committed"})
    put, _ = put_and_final_values(history)
    (record,) = history.faults
    assert record.healed_ns - record.injected_ns == 200_000_000
    assert put.outcome is Outcome.OK
    assert put.complete_ns > record.healed_ns


@pytest.mark.parametrize(("effects", "is_announced"), [("writes", False), ("all", True)])
def test_a_new_leader_is_killed_before_or_after_it_announces_itself(effects, is_announced):
    first = {"kind": "kill", "target": "leader"}
    history = run(
        first, {"kind": "kill", "target": "random", "after": "elected", "effects": effects}
    )
    (winner,) = history.faults[1].nodes
    until_ns = history.faults[1].injected_ns + 100_000_000
    followers = [
        event
        for event in history.events
        if event.name == "role_changed"
        and event.node != winner == event.fields["leader"]
        and event.time_ns < until_ns
    ]
    assert bool(followers) is is_announced


@pytest.mark.long
def test_some_effects_end_a_step_at_different_places():
    fault = {"kind": "kill", "target": "leader", "after": "committed", "effects": "some"}
    timing = {"duration": "600ms", "warmup": "0s", "side": "leader"}
    histories = (run(fault, run={**timing, "seed": seed}) for seed in range(8))
    outcomes = {put_and_final_values(history)[0].outcome for history in histories}
    assert outcomes == {Outcome.OK, Outcome.UNKNOWN}


def test_no_fault_falls_between_an_answer_and_a_later_write_of_its_step():
    """The writes of a step share one sync, so the answer leaves only after the last of them."""
    first, second = (Persist([Put("kv", key, b"v")]) for key in (b"a", b"b"))
    answer = Reply(1, PutResponse())
    triggers = TriggerSet(dict)
    triggers.arm(Trigger(ACKNOWLEDGED), lambda node: True, Random(1), lambda *_: None)
    _, effects, performed = triggers.fire("n1", Step((), [first, answer, second], {}, {}))
    assert effects[:performed] == [first, second, answer]


def test_only_the_events_of_the_target_count():
    history = run({"kind": "pause", "target": "follower", "after": "persisted"})
    put, _ = put_and_final_values(history)
    assert history.faults[0].effective
    assert history.faults[0].nodes != [put.node]


def test_a_trigger_that_never_fires_leaves_the_run_unchanged_and_says_so():
    history = run({"kind": "kill", "target": "random", "after": "sent:InstallSnapshot"})
    (record,) = history.faults
    assert (record.effective, record.injected_ns) == (False, None)
    assert "it waited until its target sends install-snapshot" in record.problem
    assert history.operations[0] == run().operations[0]


def test_a_message_fault_delays_its_kind_and_no_other():
    fault = {"kind": "delay", "target": "all", "delay": "700ms", "for": "1s", "message": "entries"}
    history = run(fault)
    put, _ = put_and_final_values(history)
    assert put.complete_ns - put.invoke_ns > 700_000_000
    elections = [event for event in history.events if event.name == "election_started"]
    assert max(event.time_ns for event in elections) < history.load_start_ns, "heartbeats arrive"
    assert history.faults[0].effective


def test_the_messages_of_a_replica_are_named_after_its_records():
    fault = {"kind": "kill", "target": "random", "after": "received:store"}
    history = run(
        fault, side="leaderless", system="tests.running.simulation.trigger_replica:backend"
    )
    assert history.faults[0].words.endswith("receives store")
    assert history.faults[0].nodes != [put_and_final_values(history)[0].node]


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"after": "comitted"}, 'not a protocol event; did you mean "committed"'),
        ({"after": "sent"}, 'expected "sent:KIND"'),
        ({"after": "elected:vote"}, "takes no kind of message"),
        ({"after": "sent:append-entry"}, 'did you mean "append-entries"'),
        ({"after": "sent:entries"}, "dynamo has no message of kind .* set side"),
        ({"effects": "all"}, "applies only with a trigger"),
        ({"after": "elected", "target": "first-replica-of:k"}, "cannot be used with after"),
        ({"message": "entries"}, "applies only to kind = "),
        ({"kind": "loss", "loss": 1, "after": "elected", "target": "c1"}, "only to nodes"),
    ],
)
def test_errors_name_their_cause(keys, message):
    with pytest.raises(ConfigError, match=message):
        plan_with({"kind": "kill", "target": "leader", **keys}, side=None)


def test_real_processes_refuse_a_trigger():
    plan = plan_with({"kind": "kill", "target": "leader", "after": "committed"})
    with pytest.raises(ConfigError, match="only a simulation supports; use replication simulate"):
        check_prerequisites(plan, [Family.LEADER])


def test_the_plan_describes_the_trigger():
    plan = plan_with({"kind": "kill", "target": "leader", "after": "committed"})
    assert (
        "From 100ms on, as soon as the target commits a write: kill the leader (SIGKILL); "
        "restart it 200ms later."
    ) in " ".join(describe(plan))


def test_a_range_is_split_while_a_transaction_holds_its_locks():
    puts = [{**PUT, "key": key, "transaction": "t"} for key in "amz"]
    history = run(
        {"kind": "split", "key": "z", "after": "persisted"},
        system="sharded",
        leader={"sharded": {"split_at": "b"}},
        workload={"kind": "explicit", "clients": 1, "operation": puts},
    )
    assert history.faults[0].effective
    assert [event.fields["at"] for event in history.events if event.name == "range_split"] == ["z"]
    finals = [op for op in history.operations if op.phase is Phase.FINAL]
    assert [op.seen[0].value for op in finals] == ["v"] * 3


def test_a_system_without_ranges_refuses_a_split():
    history = run({"kind": "split", "key": "k"})
    assert "only a sharded cluster has ranges" in history.faults[0].problem
