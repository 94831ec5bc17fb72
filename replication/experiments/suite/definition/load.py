"""Finds, reads and validates suite files, and builds a suite from a list of scenarios."""

import re
from collections.abc import Sequence
from pathlib import Path

from replication.analysis.metrics.lookup import measure_problem
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.experiments.suite.definition.include import merge_suites
from replication.experiments.suite.definition.report_problems import check_report
from replication.experiments.suite.definition.schema import (
    OWN_SETUP,
    SIDES,
    ChartTable,
    ExperimentTable,
    SectionTable,
    Suite,
    VariantTable,
)
from replication.experiments.suite.definition.setup_facts import setup_problem
from replication.plan.files import read_toml
from replication.plan.load import find_suite, is_shipped, shipped_suites
from replication.plan.problems import Problems, did_you_mean
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.scenario import Scenario
from replication.plan.schema.parsing import read_table
from replication.plan.schema.reference import scenario_keys

VARIANTS_MAX = 150  # in all experiments of a suite together


def load_suite(path: Path) -> Suite:
    """Return the suite in a file; raise ConfigError with every problem of the file.

    A scenario file is looked up next to the suite file first.
    """
    suite = own = read_suite(path)
    problems = Problems(path.name)
    if own.include:
        suite = merge_suites(_load_included(_find_includable(own.include, path)), own, problems)
        problems.raise_if_any()
    _check_experiments(own, suite, problems)
    problems.raise_if_any()
    check_report(suite, problems)
    problems.raise_if_any()
    if "section" in suite.model_fields_set:
        return suite
    sections = [_default_section(e.name, load_scenario(_scenario_of(e))) for e in suite.experiment]
    return suite.model_copy(update={"section": sections})


def find_included(name: str, including: Path) -> Path | None:
    """Return the file of an included suite: one next to ``including``, or a built-in one."""
    return find_suite(str(including.parent / name)) or shipped_suites().get(name)


def read_suite(path: Path) -> Suite:
    """Return the tables of a file, without what it includes and without checking references."""
    problems = Problems(path.name)
    suite = read_table(Suite, read_toml(path), problems)
    problems.raise_if_any()
    completed = {
        "title": suite.title or path.stem,
        "experiment": [_with_paths(experiment, path.parent) for experiment in suite.experiment],
        "stretch": suite.stretch or is_shipped(path),
    }
    return suite.model_copy(update=completed)


def _find_includable(name: str, including: Path) -> Path:
    path, problems = find_included(name, including), Problems(including.name)
    if path is None:
        problems.add("include", f'there is no suite "{name}"{did_you_mean(name, shipped_suites())}')
    elif read_suite(path).include:
        problems.add("include", f'"{name}" includes a suite itself, expected one that does not')
    problems.raise_if_any()
    assert path is not None
    return path


def _load_included(path: Path) -> Suite:
    included = load_suite(path)
    experiments = []
    for experiment in included.experiment:
        # The including suite decides what its report shows first.
        changed: dict[str, object] = {"own_setup": False}
        # A built-in suite skips some experiments to save time, but the including one may need them.
        if is_shipped(path) and experiment.repetitions == 0:
            changed["repetitions"] = None
        experiments.append(experiment.model_copy(update=changed))
    return included.model_copy(update={"experiment": experiments})


def suite_of_scenarios(names: Sequence[str], control: bool) -> Suite:
    """Return a suite with one section for each scenario, and one run for each variant and side."""
    experiments: list[ExperimentTable] = []
    sections = []
    for number, source in enumerate(dict.fromkeys(names), 1):
        if find_suite(source):
            advice = "run it by itself, or on the setup of one scenario"
            raise ConfigError([f"{source} is a suite; {advice}"])
        scenario = load_scenario(source)
        variants = []
        for variant_name in scenario.variants or [""]:
            selected = f"{source}:{variant_name}" if variant_name else source
            variants += [
                VariantTable(
                    name=re.sub(r"[^\w-]", "-", f"{variant_name}-{family}".strip("-"), flags=re.A),
                    side=family.value,
                    label=variant_name,
                    scenario=selected,
                )
                for family in load_scenario(selected).plan.families
            ]
        name = f"scenario{number}"
        experiments.append(ExperimentTable(name=name, control=control, variant=variants))
        sections.append(_default_section(name, scenario))
    return Suite(title=", ".join(names), seeds=1, experiment=experiments, section=sections)


def _default_section(experiment: str, scenario: Scenario) -> SectionTable:
    """Return a section with the scenario's own metrics, and its writes over time."""
    metrics = scenario.plan.measures or ("writes-acknowledged", "lost-writes")
    return SectionTable(
        title=scenario.question or scenario.title or scenario.name,
        report="table",
        of=[experiment],
        columns={metric: metric for metric in metrics},
        chart=[ChartTable(kind="writes", title="Writes over time", of=[experiment])],
    )


def _scenario_of(experiment: ExperimentTable) -> str:
    return experiment.scenario or experiment.variants[0].scenario


def _with_paths(experiment: ExperimentTable, folder: Path) -> ExperimentTable:
    """Resolve the names of scenario files that lie next to the suite file."""

    def resolved(source: str) -> dict[str, str]:
        stem, suffix, _ = source.partition(".toml")
        is_local = suffix and (folder / f"{stem}.toml").is_file()
        return {"scenario": str(folder / source)} if is_local else {}

    variants = [v.model_copy(update=resolved(v.scenario)) for v in experiment.variant]
    return experiment.model_copy(update={**resolved(experiment.scenario), "variant": variants})


def _check_experiments(own: Suite, suite: Suite, problems: Problems) -> None:
    """Check the experiments of a file, ``own``. ``suite`` also has the keys that they inherit."""
    if own.merge is not None and not own.include:
        problems.add("merge", "the suite includes no other suite; add include, or remove this key")
    if not suite.experiment:
        problems.add("experiment", "the suite has none, expected at least one [[experiment]]")
    if (count := sum(len(e.variants) for e in suite.experiment)) > VARIANTS_MAX:
        problem = f"the suite has {count} variants, expected at most {VARIANTS_MAX}"
        problems.add("experiment", problem)
        return
    checked: set[str] = set()
    merged = {each.name: each for each in reversed(suite.experiment) if own.include}
    for index, written in enumerate(own.experiment):
        here, experiment = problems.at("experiment", index), merged.get(written.name, written)
        _check_name(written.name, [other.name for other in own.experiment[:index]], here)
        for path in written.keeps:
            if problem := _kept_path_problem(path):
                here.add("keeps", problem)
        with_side = {v.name for v in experiment.variant if "side" in v.model_fields_set}
        for position, variant in enumerate(written.variant):
            earlier = [other.name for other in written.variant[:position]]
            _check_name(variant.name, earlier, here.at("variant", position))
            if variant.name not in with_side:
                here.at("variant", position).add_missing("side", '"leader" or "leaderless"')
            for fact in OWN_SETUP.findall(variant.label):
                if problem := setup_problem(fact):
                    here.at("variant", position).add("label", problem)
            if variant.needs.metric and (unknown := measure_problem(variant.needs.metric)):
                here.at("variant", position, "needs").add("metric", unknown)
            _check_relative_to(variant, experiment, here.at("variant", position))
        listed = {variant.name for variant in written.variant}
        for variant in experiment.variant:
            # An inherited variant may name one that the file has replaced.
            if variant.name not in listed:
                _check_relative_to(variant, experiment, here.at("variant", variant.name))
        for source in {variant.scenario or experiment.scenario for variant in experiment.variants}:
            if not source:
                here.add_missing("scenario", "the name or file of a scenario")
            elif source not in checked and (problem := _scenario_problem(source)):
                here.add("scenario", problem)
            checked.add(source)


def _check_relative_to(variant: VariantTable, experiment: ExperimentTable, here: Problems) -> None:
    name = variant.relative_to
    others = [other.name for other in experiment.variant if other.name != variant.name]
    if name and name not in others:
        hint = did_you_mean(name, others)
        here.add("relative_to", f'the experiment has no other variant "{name}"{hint}')


def _check_name(name: str, earlier: Sequence[str], here: Problems) -> None:
    if not name:
        here.add_missing("name", "letters, digits and hyphens")
    elif name in earlier:
        here.add("name", f'"{name}" is used twice')


def _kept_path_problem(path: str) -> str:
    """Return why ``path`` is neither a key nor a table of a scenario; "" if it is one."""
    keys = [*scenario_keys(), *SIDES]
    side, _, rest = path.partition(".")
    if side in SIDES and (system := rest.partition(".")[0]):
        try:
            names = setting_names(load_backend(system).settings_type)
        except ConfigError as error:
            return error.problems[0]
        keys += (f"{side}.{system}.{name}" for name in names)
    if any(f"{key}.".startswith(f"{path}.") for key in keys):
        return ""
    return f'"{path}" is not the full path of a key or table{did_you_mean(path, keys)}'


def _scenario_problem(source: str) -> str:
    try:
        variants = load_scenario(source).variants
    except ConfigError as error:
        return error.problems[0]
    if variants:
        return f'{source} has variants; select one, such as "{source}:{variants[0]}"'
    return ""
