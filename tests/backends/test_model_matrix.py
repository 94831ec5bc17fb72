"""Each combination of a model, a fault and a topology runs, or gets a command that runs.

A refusal lacks the command only where our protocol would not have the product's guarantees.
"""

import shlex
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.cli.arguments import CommandOptions, resolve_arguments
from replication.cli.compare import plan_requested_runs
from replication.cli.refusals import offering_alternatives
from replication.cli.simulate import simulate_command
from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.plan.validation.model_limits import protocol_keeps_guarantees
from replication.running.simulation.execute import simulate
from replication.running.simulation.sides import check_plan_supported
from tests.support.harness.model_matrix import FAULTS, combinations

SAMPLES_PER_MODEL = 8


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def plan_command(command):
    """Return the plan of a ``simulate`` command, or raise the error that it would print."""
    context = simulate_command.make_context("simulate", shlex.split(command)[2:])
    options = resolve_arguments(CommandOptions(command="simulate", **context.params))
    with offering_alternatives(options):
        [run] = plan_requested_runs(options)
        check_plan_supported(run.scenario.plan, run.scenario.plan.families)
    return run.scenario.plan


def keeps_guarantees(combination):
    """The model's own plan may be invalid, so the faults are taken from that of its protocol."""
    backend = load_backend(f"like:{combination.model}")
    side = backend.family
    of_protocol = [f"cluster.{side}={load_backend(backend.model.backend).name}"]
    try:
        faults = load_scenario("my case.toml", of_protocol, [side]).plan.faults
    except ConfigError as error:
        if f'the fault "{FAULTS[combination.fault]["kind"]}"' not in str(error):
            raise
        return False  # the protocol cannot run this fault either
    plan = load_scenario("my case.toml", ["fault=[]"], [side]).plan
    if faults[-1].kind in load_backend(backend.model.backend).refusals(
        plan.backends[side].settings
    ):
        return False  # only other settings than the product's allow this fault
    return protocol_keeps_guarantees(replace(plan, faults=faults), side)


def check(combination):
    Path("my case.toml").write_text(combination.text(), encoding="utf-8")
    refusal = ()
    try:
        plan = plan_command("replication simulate 'my case.toml'")
    except ConfigError as error:
        refusal = error.problems
    if refusal and not refusal[-1].startswith("  replication simulate "):
        assert not keeps_guarantees(combination), (combination, refusal)
        return
    if refusal:
        plan = plan_command(refusal[-1])
    [family] = plan.families
    assert (plan.model(family) is None) == bool(refusal), combination
    assert plan.faults[-1].kind == FAULTS[combination.fault]["kind"]
    history = simulate(plan, family, load_only=True).history
    assert history.operations, combination
    assert analyse(history).errors == [], combination


@pytest.mark.long
@pytest.mark.parametrize("model", load_models())
def test_a_sample_of_the_combinations_runs_or_is_refused_with_a_command_that_runs(model):
    for combination in Random(model).sample(combinations(model), SAMPLES_PER_MODEL):
        check(combination)


@pytest.mark.extended
@pytest.mark.parametrize("model", load_models())
def test_every_combination_runs_or_is_refused_with_a_command_that_runs(model):
    for combination in combinations(model):
        check(combination)
