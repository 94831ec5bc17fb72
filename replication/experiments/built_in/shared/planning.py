"""Starts a report: decides whether it is measured or simulated, and which cases cannot run."""

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from replication.errors import ConfigError
from replication.experiments.batch.digests import digest_with_software
from replication.experiments.batch.options import CONFLICTS, RunOptions
from replication.experiments.batch.without_models import Locate, find_alternatives
from replication.experiments.built_in.shared import storage
from replication.experiments.built_in.shared.records import Effect, Report
from replication.experiments.built_in.shared.setup import Setup, describe_column, locate_setup
from replication.experiments.built_in.shared.timing import Experiment
from replication.plan.setup_tables import split_sources
from replication.plan.validation.model_limits import model_refusal, replaceable_models
from replication.running.simulation.execute import require_simulatable
from replication.util.portability import is_linux
from replication.version import VERSION


def start_report(
    name: str,
    options: RunOptions,
    setups: Sequence[Setup],
    experiments: Sequence[Experiment],
    unused: list[str],
    locate: Locate = locate_setup,
) -> Report:
    """Return a report without runs; raise ConfigError if no case of a column can run."""
    is_measured, warnings = _choose_source(experiments, wants_processes=options.real)
    for column, setup in enumerate(setups):
        cases = [each.case for each in experiments if each.case.column == column]
        if all(case.refusal for case in cases):
            raise ConfigError([f"{setup.backend.title} cannot run: {cases[0].refusal}"])
    inputs = {"the setup": [(setup.plan.scenario, setup.limits) for setup in setups]}
    return Report(
        name,
        options.command_line,
        storage.resumable_options(options),
        digest_with_software(inputs, {s.plan.backends[s.family].path: None for s in setups}),
        VERSION,
        time.time_ns(),
        [describe_column(setup, setups, options, with_load=name != CONFLICTS) for setup in setups],
        [experiment.case for experiment in experiments],
        is_simulated=not is_measured,
        unused=unused,
        defaults=[*dict.fromkeys(each for setup in setups for each in setup.defaults)],
        has_updates=any(setup.has_updates for setup in setups),
        has_closed_loop=any(setup.plan.closed_loop for setup in setups),
        has_one_setup=len({(s.family, *s.choices[0].values()) for s in setups})
        == len({s.family for s in setups}),
        warnings=warnings,
        has_all_faults=not options.faults,
        source=Path(split_sources(options.scenarios)[1]).name,
        alternatives=_alternatives(options, experiments, locate),
    )


def _alternatives(
    options: RunOptions, experiments: Sequence[Experiment], locate: Locate
) -> dict[str, str]:
    """Return the commands that run the report without the models that refuse some of its cases."""
    runs = []
    for experiment in experiments if any(each.case.refusal for each in experiments) else ():
        with suppress(ConfigError):  # then the case is invalid for another reason
            plan = experiment.scenario(experiment.steady_ns(real=False), real=False).plan
            runs.append((plan, experiment.setup.family))
    models = replaceable_models(runs)
    found = find_alternatives(options, locate, models) if models else []
    return {each.options.command_line: each.label for each in found}


def _choose_source(
    experiments: Sequence[Experiment], *, wants_processes: bool
) -> tuple[bool, list[str]]:
    """Return whether the page is measured, and why it is not. Give each case its refusal."""
    refusals = [_refusal(each, real=False) for each in experiments]
    is_measured, warnings = wants_processes and is_linux(), []
    if is_measured:
        measured = [_refusal(each, real=True) for each in experiments]
        reasons = [own for own, other in zip(measured, refusals, strict=True) if own and not other]
        if reasons and all(is_simulatable(each.setup) for each in experiments):
            is_measured = False
            warnings.append(f"The whole page is simulated, because {reasons[0]}.")
        else:
            refusals = measured
    elif wants_processes:
        warnings.append("The whole page is simulated, because real processes need Linux.")
    for experiment, refusal in zip(experiments, refusals, strict=True):
        experiment.case.refusal = refusal
    return is_measured, warnings


def is_simulatable(setup: Setup) -> bool:
    backend = setup.backend
    return not (backend.engine or backend.hosted or backend.system)


def _refusal(experiment: Experiment, *, real: bool) -> str:
    """Return why a case cannot run on real processes, or in the simulator; "" if it can."""
    if experiment.case.refusal:  # its setup is invalid
        return experiment.case.refusal
    is_own, family = experiment.case.fault.effect is Effect.OWN, experiment.setup.family
    steady_ns = 0 if is_own else experiment.steady_ns(real=real)  # its error is the user's
    try:
        plan = experiment.scenario(steady_ns, real=real).plan
        if refusal := model_refusal(plan, family, on_processes=real):
            return refusal
        if real:
            from replication.running.cluster.execute import check_prerequisites  # needs Linux

            check_prerequisites(plan, [family])
        else:
            require_simulatable(plan, [family])
    except ConfigError as error:
        return error.without_source()
    return ""
