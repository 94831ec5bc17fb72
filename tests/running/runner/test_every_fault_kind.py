"""Every kind in the fault table takes effect in a simulation, and does what its entry says."""

from typing import Any, get_args

import pytest

from replication.addons.cli.fault import fault_command
from replication.addons.service.messages import Action
from replication.experiments.fuzz.drawing import draw_scenario
from replication.plan.describe import describe
from replication.plan.fault_kinds import FaultKind, FaultSpec, fault_spec
from replication.plan.scenario import read_scenario
from replication.plan.schema.simulation import SwarmFaultKind, SwarmTriggeredKind
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.system import System

SCENARIO = {
    "title": "t",
    "question": "q",
    "run": {"duration": "1.5s", "warmup": "0s", "side": "leader"},
    "cluster": {"nodes": 3, "spares": 1},
    "workload": {"arrival": {"kind": "open", "rate": "40/s"}, "keys": {"count": 5}},
}
# The keys that a kind needs besides a target and the example of its required key.
OTHER_KEYS: dict[FaultKind, dict[str, Any]] = {
    FaultKind.JOIN: {"target": "n4"},
    FaultKind.SPLIT: {"target": None},
    FaultKind.CLOCK: {"offset": "2s"},
    FaultKind.DISK: {"effect": "stall"},
}


@pytest.mark.long
@pytest.mark.parametrize("kind", FaultKind)
def test_a_fault_takes_effect_as_its_entry_says(kind: FaultKind) -> None:
    spec = kind.spec
    keys = {"target": "follower", **spec.example, **OTHER_KEYS.get(kind, {})}
    fault = {"kind": kind.value, "at": "200ms", **({} if kind.is_momentary else {"for": "800ms"})}
    fault |= {key: value for key, value in keys.items() if value is not None}
    cluster = {"leader": "sharded"} if kind is FaultKind.SPLIT else SCENARIO["cluster"]
    plan = read_scenario({**SCENARIO, "cluster": cluster, "fault": [fault]}, "t", "OTHER_KEYS").plan
    assert describe(plan)

    history = simulate(plan, Family.LEADER).history

    (record,) = history.faults
    assert record.effective, f"{record.problem}; see replication.plan.fault_kinds for the steps"
    if not kind.is_command:
        restarted = any(
            event.name == "node_started" and event.time_ns > record.planned_ns
            for event in history.events
        )
        declared = spec.takes_down or spec.restarts
        assert restarted == declared, "set takes_down or restarts if and only if the node restarts"


@pytest.mark.long
@pytest.mark.parametrize(
    ("key", "names", "counts"),
    [
        ("fault_kinds", get_args(SwarmFaultKind), {"faults": [1, 1]}),
        ("triggered_kinds", get_args(SwarmTriggeredKind), {"triggered_faults": [1, 1]}),
    ],
)
def test_the_fuzzer_draws_a_valid_fault_for_every_name_that_it_accepts(
    key: str, names: tuple[str, ...], counts: dict[str, list[int]]
) -> None:
    for name in names:
        swarm = {"faults": [0, 0], "keys": [4, 4], key: [name], **counts}
        drawn = draw_scenario({**SCENARIO, "swarm": swarm}, "t", 1)
        assert read_scenario(drawn, "t", name).plan.faults


def test_a_process_action_is_a_method_a_request_and_a_command() -> None:
    for kind in FaultKind:
        if action := kind.spec.process_action:
            assert hasattr(System, action.method), f"add {action.method} to System"
            assert kind in get_args(Action), f"add {kind} to Action in addons/service/messages.py"
            assert kind in fault_command.commands, f"add the help of {kind} to addons/cli/fault.py"


def test_a_kind_from_a_newer_history_has_the_default_properties() -> None:
    assert fault_spec("kill") is FaultKind.KILL.spec
    assert not fault_spec("meteor").disables_nodes


def test_a_template_may_use_only_known_placeholders_and_the_keys_of_its_kind() -> None:
    FaultSpec("", optional_keys=("count",), action_template="pause {target} {count} times")
    with pytest.raises(ValueError, match=r"may only use \{kind\}, \{target\}"):
        FaultSpec("", action_template="pause {target} {count} times")
