"""The commands that repeat or simulate several runs."""

from dataclasses import replace

import pytest

from replication.analysis.findings import RunFindings
from replication.report.labels.commands import reproduce_commands, simulate_command
from tests.support.findings_sample import leader_crash

RUN = leader_crash()


def run_of(arguments: str, name: str = "demo", seed: int = 1) -> RunFindings:
    return replace(RUN, name=name, seed=seed, again=f"replication compare {arguments}")


def test_swept_values_and_seeds_become_lists_and_pinned_targets_are_dropped() -> None:
    pins = {1: "", 2: " --set 'fault[1].target=[\"n3\"]'"}
    runs = [
        run_of(f"demo --seed {seed} --set w={w} --set r=1{pins[w]}", f"demo:w={w}", seed)
        for w in (1, 2)
        for seed in (4, 5)
    ]
    assert reproduce_commands(runs) == [
        "replication compare demo --seeds 4-5 --set w=1,2 --set r=1"
    ]


def test_variants_are_repeated_by_their_scenario_and_controls_by_an_option() -> None:
    runs = [run_of(f"demo:{name} --seed 1", f"demo:{name}") for name in ("a", "b")]
    control = run_of("demo:a --seed 1 --set run.control=true")
    control.sides = {"leader": replace(RUN.sides["leader"], control=True)}
    assert reproduce_commands([*runs, control]) == ["replication compare demo --seed 1 --control"]


def test_seeds_with_a_gap_keep_their_own_commands() -> None:
    runs = [run_of(f"demo --seed {seed}", seed=seed) for seed in (1, 3)]
    assert reproduce_commands(runs) == [run.again for run in runs]


@pytest.mark.parametrize(
    ("again", "expected"),
    [
        (
            "replication run 'a b.toml' --side leader",
            "replication simulate 'a b.toml' --side leader",
        ),
        ("replication simulate demo", ""),
        ("replication lab check", ""),
        ("it's no command", ""),
    ],
)
def test_only_a_real_run_has_a_simulate_command(again: str, expected: str) -> None:
    assert simulate_command([replace(RUN, again=again)]) == expected


def test_a_real_database_has_no_simulate_command() -> None:
    run = run_of("demo --leader etcd")
    run.sides = {"leader": replace(RUN.sides["leader"], conditions="etcd: Version 3.")}
    assert simulate_command([run]) == ""


def test_raftos_has_no_simulate_command() -> None:
    run = run_of("demo --leader raftos")
    assert simulate_command([run])
    run.sides = {"leader": replace(RUN.sides["leader"], backend="raftos")}
    assert simulate_command([run]) == ""
