"""Turns a setup file and the command line into the columns of the report.

Each variant of the file and each combination of listed values gives a setup. A side that two setups
have in common gets only one column. Every run is the built-in scenario ``BASE`` with overrides, so
the command that repeats it works without the user's file.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Any, Literal, NamedTuple

from replication.backends.registry import add_side_to_program_name, load_backend
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import load_scenario, swept_values
from replication.experiments.batch.source_files import PROJECT_PACKAGES
from replication.experiments.batch.sweeps import plan_for_side, with_plain_client
from replication.experiments.built_in.shared.limits import select_limits
from replication.experiments.built_in.shared.records import Column, Limit
from replication.experiments.built_in.shared.topology import default_leader, has_regions
from replication.plan.configuration import setup_phrases
from replication.plan.drivers import lacks_health_checks
from replication.plan.guarantees import effective_guarantees, effective_quorums
from replication.plan.load import (
    apply_abbreviated_overrides,
    overridden_settings,
    overrides_any,
    scenario_tables,
)
from replication.plan.model import Route
from replication.plan.outline import describe_load, describe_routing, describe_write, outline_setup
from replication.plan.plan import Plan
from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.resolution.model_settings import subtable, system_name
from replication.plan.resolution.plan_parts import UPDATE_BY_WORKLOAD
from replication.plan.risks import Risk
from replication.plan.scenario import Scenario
from replication.plan.schema.parsing import read_document
from replication.plan.setup_tables import flatten_settings, split_setup, split_sources
from replication.plan.unique_keys import UNIQUE_KEYS, fits_unique_keys, lacks_version_reports
from replication.plan.units import toml_value
from replication.plan.validation.unused_settings import (
    is_of_running_system,
    unused_setting_problems,
    unused_settings,
    used_settings,
)
from replication.plan.workloads.operations import GeneratedWorkload
from replication.promises import Promises
from replication.protocol import Backend, Family
from replication.wording.phrases import join_names, pluralize

BASE = "single-fault:leader-crash"
SETUPS_MAX = 16
_RESET = ("expect=[]", "workload={}", "run.stretch=false")
_READ_SEPARATELY = ("run.duration", "run.side", "accept")
_CHOSEN_BY_REPORT = ("fault", "run.warmup", "run.control", "run.stretch", "run.election_timeouts")
_CLIENTS, _CLIENT_COUNT = "workload.initial_clients", 30
_NODES, _LAST_WRITE_WINS = "cluster.nodes", "leaderless.dynamo.versions"
# These two defaults give way if they make the user's settings invalid.
_OMISSIONS = ((), (_NODES,), (_LAST_WRITE_WINS,), (_NODES, _LAST_WRITE_WINS))
# With one follower left, raftos commits one write per heartbeat.
_RATE, _DATABASE_RATE, _LIBRARY_RATE = "250/s", "70/s", "4/s"
# From the settings that the user gave and the tables of their file: a report's own defaults.
Preferred = Callable[[Mapping[str, Any], Mapping[str, Any]], Mapping[str, Any]]


@dataclass(slots=True)
class Setup:
    """The cluster and the workload of one column."""

    family: Family
    scenario: Scenario
    limits: list[Limit]
    choices: list[Mapping[str, str]]  # the variants and listed values that lead to it
    defaults: list[str]  # the overrides for the keys that the user omitted
    duration_ns: int  # of a run, if the user has set it; otherwise 0
    given: Collection[str]  # the paths of the settings that the user gave
    unused: list[str] = field(default_factory=list)  # its expectations that limit no harm
    accepted: list[Risk] = field(default_factory=list)
    own_faults: Sequence[str] = ()  # the overrides for the file's faults and timing, if it has any
    source: str = ""  # the user's file, with the variant
    of_source: Collection[str] = ()  # the overrides that only repeat that file
    implied: Sequence[str] = ()  # the overrides that it owes to the other columns of its report

    @property
    def plan(self) -> Plan:
        return self.scenario.plan

    @property
    def backend(self) -> Backend:
        return load_backend(self.plan.backends[self.family].path)

    @property
    def promises(self) -> Promises:
        return self.backend.promises(self.plan.backends[self.family].settings, len(self.plan.nodes))

    @property
    def has_updates(self) -> bool:
        workload = self.plan.workload
        return isinstance(workload, GeneratedWorkload) and workload.reads_before_each_write

    def compile(self, overrides: Sequence[str]) -> Scenario:
        """Return the scenario with further overrides; raise ConfigError if it is invalid."""
        return load_scenario(BASE, [*self.scenario.overrides, *overrides], [self.family])

    def compile_file(self, overrides: Sequence[str]) -> Scenario:
        """Like ``compile``, but on top of the user's file, which makes its command much shorter."""
        if not self.source:
            return self.compile(overrides)
        kept = [
            each
            for each in self.scenario.overrides
            if each not in (*_RESET, *self.of_source, "cluster={}", f"{_CLIENTS}={_CLIENT_COUNT}")
            and not any(each.startswith(f"{own.partition('=')[0]}.") for own in overrides)
        ]
        return load_scenario(self.source, [*kept, *overrides], [self.family])


def changed(setup: Setup, overrides: Sequence[str]) -> Setup:
    """Return the setup with further overrides; raise ConfigError if it is invalid."""
    return replace(setup, scenario=setup.compile(overrides))


def with_both_quorums(setup: Setup) -> list[Setup]:
    """Return a quorum system with majorities and with W=R=1, unless the user has chosen them."""
    backend, promises = setup.backend, setup.promises
    adjustable = backend.model.adjustable if backend.model else setting_names(backend.settings_type)
    is_chosen = any(
        path.endswith((".w", ".r"))
        or path.startswith(("workload.consistency", "workload.replicas"))
        for path in setup.given
    )
    if is_chosen or promises.n < 2 or promises.one_order or not {"w", "r"} <= {*adjustable}:
        return [setup]
    prefix = f"{setup.family}.{backend.name}"
    sizes = promises.n // 2 + 1, 1
    both = ([f"{prefix}.w={size}", f"{prefix}.r={size}"] for size in sizes)
    return [replace(changed(setup, each), implied=[*setup.implied, *each]) for each in both]


def column_suffix(setup: Setup, setups: Sequence[Setup]) -> str:
    """Return the end of a case's id: ".leaderless", or ".leaderless-2" for a further column."""
    number = [id(each) for each in setups if each.family is setup.family].index(id(setup))
    return f".{setup.family}" + (f"-{number + 1}" if number else "")


def column_options(options: RunOptions, setup: Setup) -> RunOptions:
    """Return the options of a report with all faults that has only the column of this setup."""
    values = {path: value for path, value in setup.choices[0].items() if path}
    systems = {side: values.pop(f"cluster.{side}", None) for side in Family}
    overrides = [*(f"{path}={value}" for path, value in values.items()), *setup.implied]
    return RunOptions(
        command=options.command,
        scenarios=[*split_sources(options.scenarios)[0], *filter(None, [setup.source])],
        sides=[setup.family],
        leader=systems[Family.LEADER] if setup.family is Family.LEADER else None,
        leaderless=systems[Family.LEADERLESS] if setup.family is Family.LEADERLESS else None,
        overrides=[each for each in overrides if not _is_of_other_side(each, setup)],
        seed=options.seed,
        seeds=options.seeds,
    )


def _is_of_other_side(override: str, setup: Setup) -> bool:
    paths = overridden_settings(setup.plan, [override])
    return bool(paths) and all(path[0] in {*Family} - {setup.family} for path in paths)


def read_setups(
    options: RunOptions, preferred: Preferred = lambda *_: {}
) -> tuple[list[Setup], list[str]]:
    """Return the setup of each column, and sentences on what the report does not use.

    Raises ConfigError if a setup is invalid.
    """
    source, values = split_sources(options.scenarios)[1], swept_values(options)
    for path in values:
        if overrides_any([f"{path}=0"], _CHOSEN_BY_REPORT):
            problem = f"--set {path}: the first page of this report chooses its own faults"
            raise ConfigError([f"{problem} and times; write yours into a file, or add --section"])
    files = _read_variants(source)
    combinations = [*product(files, *values.values())][: SETUPS_MAX + 1]
    if len(combinations) > SETUPS_MAX:
        problem = f"the lists of values and the variants give more than {SETUPS_MAX} setups"
        raise ConfigError([f"{problem}; choose fewer"])
    drafts = []
    for variant, *chosen in combinations:
        choice = dict(zip(values, chosen, strict=True))
        overrides = [f"{path}={value}" for path, value in choice.items()]
        drafts.append((files[variant], overrides, {"": variant, **choice}))
    systems = {name for tables, overrides, _ in drafts for name in _systems(tables, overrides)}
    setups: list[Setup] = []
    for family, (tables, overrides, choice) in product(options.sides, drafts):
        side = subtable(apply_abbreviated_overrides(tables, overrides)[0], "run").get("side")
        if side in (None, family) or len(options.sides) == 1 or family in options.systems:
            try:
                setup = _compile(tables, overrides, family, options.sides, systems, preferred)
            except ConfigError as error:
                raise _renamed(error, source) from None
            setup.source = ":".join(filter(None, [source, choice[""]]))
            _add(setups, replace(setup, choices=[choice]))
    return setups, [*_describe_unused(source, files, setups)]


def chosen_systems(options: RunOptions) -> dict[str, str]:
    """Return the systems that the file or the command line names for each side, as lists."""
    files = _read_variants(split_sources(options.scenarios)[1]).values()
    of_file = {side.value: {system_name(tables, side): None for tables in files} for side in Family}
    return {side: ",".join(names) for side, names in of_file.items()} | options.systems


def _read_variants(source: str) -> dict[str, dict[str, Any]]:
    """Return the tables of each variant of the setup file by its name, or of the file under ""."""
    if not source:
        return {"": {}}
    tables, problems = scenario_tables(source), Problems(source)
    document = read_document(tables, problems)
    problems.raise_if_any()
    names = [variant.name for variant in document.variant if not variant.apart]
    if not (names or document.expect or document.fault or any(split_setup(tables)[0].values())):
        expected = "expected [cluster], [workload], [[expect]] or a system's settings"
        raise ConfigError([f"{source} has no setup for a report, {expected}"])
    return {name: scenario_tables(f"{source}:{name}") for name in names} or {"": tables}


def _systems(tables: Mapping[str, Any], overrides: Sequence[str]) -> list[str]:
    chosen = apply_abbreviated_overrides(tables, overrides)[0]
    return [add_side_to_program_name(system_name(chosen, family), family) for family in Family]


class _Draft(NamedTuple):
    """One side of a setup, before it is validated."""

    tables: dict[str, Any]  # of the file, with the command line's overrides
    given: dict[str, Any]  # the user's settings by their paths
    overrides: list[str]  # those settings, for ``BASE``
    of_file: list[str]  # those that the command line did not add
    defaults: dict[str, Any]

    def without(self, omitted: Collection[str]) -> tuple[list[str], list[str]]:
        """Return the overrides for all defaults but the ``omitted`` ones, and all for ``BASE``."""
        added = [*_as_overrides({k: v for k, v in self.defaults.items() if k not in omitted})]
        emptied = ["cluster={}"] if _NODES in omitted else []
        return added, [*_RESET, *emptied, *added, *self.overrides]


def _draft(
    tables: dict[str, Any],
    overrides: Sequence[str],
    family: Family,
    systems: Collection[str],
    preferred: Preferred,
) -> _Draft:
    settings = dict(flatten_settings(split_setup(tables)[0], ""))
    settings.pop("run.side", None)
    changed, problems = apply_abbreviated_overrides(tables, overrides)
    if problems:
        raise ConfigError(problems)
    given = dict(flatten_settings(split_setup(changed)[0], ""))
    of_file = [*_as_overrides(settings)]
    users = [*of_file]
    users += (each for each in overrides if not overrides_any([each], _READ_SEPARATELY))
    backends = [load_backend(name) for name in sorted(systems)]
    defaults = _defaults(given, backends, family, preferred(given, tables))
    if system_name(changed, Family.LEADERLESS) != "dynamo":
        defaults.pop(_LAST_WRITE_WINS, None)
    return _Draft(changed, given, users, of_file, defaults)


def locate_setup(
    run: RunOptions, family: Family, preferred: Preferred = lambda *_: {}
) -> tuple[str, list[str]]:
    """Return the scenario and the overrides of a side without a fault (see ``Locate``)."""
    source = split_sources(run.scenarios)[1]
    tables = scenario_tables(source) if source else {}
    overrides = [f"{path}={value}" for path, (value,) in swept_values(run).items()]
    draft = _draft(tables, overrides, family, _systems(tables, overrides), preferred)
    # A model may refuse every candidate, and then the one with the fewest problems stands for it.
    rejected: list[tuple[int, list[str]]] = []
    for omitted in _OMISSIONS:
        candidate = [*draft.without(omitted)[1], "fault=[]"]
        try:
            load_scenario(BASE, candidate, [family])
        except ConfigError as error:
            rejected.append((len(error.problems), candidate))
        else:
            return BASE, candidate
    return BASE, min(rejected, key=lambda each: each[0])[1]


def _compile(
    tables: dict[str, Any],
    overrides: Sequence[str],
    family: Family,
    sides: Sequence[Family],
    systems: set[str],
    preferred: Preferred,
) -> Setup:
    """Return one side of a setup. ``systems`` are those of all columns, which share a workload."""
    draft = _draft(tables, overrides, family, systems, preferred)
    changed, given = draft.tables, draft.given
    own_faults = _own_faults(changed, family)
    for omitted in _OMISSIONS:
        added, of_base = draft.without(omitted)
        try:
            # Both sides get the same number of nodes, so it has to suit the other side too.
            for side in (*({*sides} - {family} if _NODES not in omitted else ()), family):
                scenario = load_scenario(BASE, of_base, [side])
            # A fault that a model or a database refuses leaves a gap in the page instead.
            backend = load_backend(scenario.plan.backends[family].path)
            if own_faults and not (backend.model or backend.engine):
                load_scenario(BASE, [*of_base, *own_faults], [family])
            break
        except ConfigError:
            if len(omitted) == 2:
                raise
    setup = Setup(family, scenario, [], [], added, duration_ns=0, given=given.keys())
    setup.own_faults, setup.of_source = own_faults, draft.of_file
    if accepted := changed.get("accept"):
        validated = setup.compile([f"accept={toml_value(accepted)}"]).plan.scenario["accept"]
        setup.accepted = [*dict.fromkeys(map(Risk, validated))]
    if lacks_health_checks(systems):
        setup.scenario = with_plain_client(setup.scenario, [family])
        setup.implied = setup.scenario.overrides[len(scenario.overrides) :]
    further = []
    has_keys = any(path.startswith("workload.keys.pick") for path in given)
    if lacks_version_reports(systems) and fits_unique_keys(setup.plan) and not has_keys:
        further.append(UNIQUE_KEYS)
    if family is Family.LEADER and (node := default_leader(setup.plan)):
        further.append(f"leader.{setup.backend.name}.priority={node}")
    setup.scenario, setup.defaults = setup.compile([*further, "expect=[]"]), [*added, *further]
    if expectations := changed.get("expect"):
        planned = setup.compile([f"expect={toml_value(expectations)}"]).plan.expectations
        setup.limits, setup.unused = select_limits([e for e in planned if e.side is family])
    if durations := [each for each in overrides if overrides_any([each], ["run.duration"])]:
        setup.duration_ns = setup.compile(["fault=[]", *durations]).plan.timing.duration_ns
    return setup


def _own_faults(tables: Mapping[str, Any], family: Family) -> list[str]:
    """Return the overrides that run the faults of a file with its timing; none if it has none."""
    faults = tables.get("fault", ())
    if not any(fault.get("side") in (None, family) for fault in faults):
        return []
    run = {k: v for k, v in subtable(tables, "run").items() if k not in ("side", "seed", "control")}
    return [f"run={toml_value(run)}", f"fault={toml_value(faults)}"]


def _defaults(
    given: Mapping[str, Any],
    backends: Sequence[Backend],
    family: Family,
    preferred: Mapping[str, Any],
) -> dict[str, Any]:
    """Return the report's values for the settings that are not ``given``, by their paths."""
    defaults: dict[str, Any] = {_NODES: 3}
    kind = str({**preferred, **given}.get("workload.kind", "register"))
    preferred = dict(preferred)
    usual_rate = preferred.pop("workload.arrival.rate", _RATE)
    if given.get("workload.arrival.kind") != "closed":
        defaults["workload.arrival.kind"] = "open"
        if "workload.arrival.rate" not in given:
            rate = _DATABASE_RATE if any(each.engine for each in backends) else usual_rate
            rate = _LIBRARY_RATE if any(each.hosted for each in backends) else rate
            defaults |= {"workload.arrival.rate": rate, "workload.arrival.spacing": "constant"}
    if "workload.clients" not in given:
        defaults[_CLIENTS] = _CLIENT_COUNT
    if kind == "register":
        defaults["workload.mix"] = {"get": 0.4, "put": 0.6}
    if not kind.startswith("ycsb"):
        defaults["workload.keys.count"] = 60
    # Each blind put would add a sibling. A model cannot change that, so its clients read first.
    models = [each.model for each in backends if each.model]
    has_siblings = any({**m.documented, **m.fitted}.get("versions") == "dvv" for m in models)
    if (
        has_siblings
        and kind == "register"
        and not any(path.startswith("workload.") for path in given)
    ):
        defaults["workload.read_before_write"] = True
    has_updates = kind in UPDATE_BY_WORKLOAD or (defaults | dict(given)).get(
        "workload.read_before_write"
    )
    if family is Family.LEADERLESS and not has_updates:
        defaults[_LAST_WRITE_WINS] = "lww"
    for backend in backends:
        # An attached cluster keeps its own settings.
        if backend.family is family and backend.engine and backend.engine.site is None:
            for path, _, value in (each.partition("=") for each in backend.engine.suite_settings):
                defaults[f"{family}.{backend.name}.{path}"] = value
    return {path: value for path, value in {**defaults, **preferred}.items() if path not in given}


def _as_overrides(settings: Mapping[str, Any]) -> Iterator[str]:
    return (f"{path}={toml_value(value)}" for path, value in settings.items())


def _renamed(error: ConfigError, source: str) -> ConfigError:
    """Return an error of ``BASE`` as one of the user's file."""
    prefix = BASE.replace(":", ".toml:") + ": "
    problems = (problem.removeprefix(prefix) for problem in error.problems)
    return ConfigError([f"{source}: {each}" if source else each for each in problems])


def _add(setups: list[Setup], new: Setup) -> None:
    """Add a setup, unless an earlier one has the same cluster and workload."""
    for setup in setups:
        is_alike = (setup.family, setup.duration_ns) == (new.family, new.duration_ns)
        is_alike &= (setup.own_faults, setup.accepted) == (new.own_faults, new.accepted)
        if is_alike and plan_for_side(setup.plan, new.family) == plan_for_side(
            new.plan, new.family
        ):
            setup.choices += new.choices
            setup.limits = [*dict.fromkeys([*setup.limits, *new.limits])]
            return
    setups.append(new)


def require_used_settings(
    setups: Sequence[Setup], options: RunOptions, further: Iterable[Plan] = ()
) -> None:
    """Raise ConfigError for each setting of the user's that no column or ``further`` plan uses."""
    overrides = [f"{path}={values[0]}" for path, values in swept_values(options).items()]
    used, sides = used_settings([*(setup.plan for setup in setups), *further]), options.sides
    unused = {}
    for setup in setups:
        plan = setup.plan
        of_command = overridden_settings(plan, overrides)
        changed_systems = {path[:2] for path in of_command}
        defaults = overridden_settings(plan, setup.defaults)
        for path, reason in unused_settings(plan).items():
            if path in used or path[0] in {*Family} - {setup.family}:
                continue
            # As in a scenario, the command line may disable a setting of the file.
            is_of_file = path not in defaults and path[:2] not in changed_systems
            is_of_file &= path[0] == setup.family and is_of_running_system(plan, path)
            is_of_file &= not overrides_any(
                overrides, ["workload.consistency", "workload.replicas"]
            )
            if is_of_file or (path in of_command and (path[0] in sides or len(sides) > 1)):
                unused[path] = reason
    if unused:
        raise ConfigError(unused_setting_problems(unused))


def _describe_unused(
    source: str, files: Mapping[str, dict[str, Any]], setups: Sequence[Setup]
) -> Iterator[str]:
    parts = {part for tables in files.values() for part in split_setup(tables)[1]}
    for part in sorted(parts & {"explicit workload", "load in steps", "workload.slices"}):
        yield f"The report needs a steady load, so it does not use the {part} of {source}."
    if texts := [*dict.fromkeys(text for setup in setups for text in setup.unused)]:
        subject = "This expectation limits" if len(texts) == 1 else "These expectations limit"
        pronoun = "it" if len(texts) == 1 else "them"
        yield f"{subject} no harm, so the report does not use {pronoun}: {'; '.join(texts)}."


def describe_column(
    setup: Setup, setups: Sequence[Setup], options: RunOptions, *, with_load: bool = True
) -> Column:
    """Return the title and the settings of a setup's column.

    Without ``with_load``, it leaves out what the rows vary: the requests and the way of writing.
    """
    plan, family, backend = setup.plan, setup.family, setup.backend
    promises, guarantees = setup.promises, effective_guarantees(plan, family, backend)
    title, sizes = backend.title, [len(plan.nodes), None, None, None]
    if promises.n and not promises.one_order:
        r, w = effective_quorums(plan, family, promises)
        title += f" W=R={w}" if w == r else f" W={w} R={r}"
        sizes[1:] = promises.n, w, r
    outline = outline_setup(plan)
    load, timeout = describe_load(plan), outline.clients[-1]
    clients = [
        ", ".join([*load, timeout]) if with_load else timeout,
        f"they {describe_routing(plan, family)}",
    ]
    homes = {client.home for client in plan.clients}
    if "placement" in subtable(plan.scenario, "workload") and len(homes) < len(plan.nodes):
        clients.append(f"they are at {join_names([n for n in plan.nodes if n in homes], None)}")
    settings = [", ".join(setup_phrases(plan, family, backend))]
    if (driver := plan.drivers.get(family)) and driver.name:
        settings.append(f"clients like {driver.name}")
    if with_load and isinstance(plan.workload, GeneratedWorkload) and plan.workload.write_fraction:
        settings.append(describe_write(plan, family, plan.workload))
    return Column(
        family,
        ", ".join([title, *_distinctions(setup, setups)]),
        backend.title,
        size=outline.cluster[0],
        cluster="; ".join([_describe_places(plan), *outline.cluster[1:]]),
        clients="; ".join(clients),
        settings="; ".join(filter(None, settings)),
        basis=backend.model.basis if backend.model else "",
        sizes=sizes,
        limits=setup.limits,
        accepted=setup.accepted,
        unused=setup.unused,
        origin=_origin(setup),
        command=column_options(options, setup).command_line,
        has_health_checks=has_health_checks(setup),
        designs=promises.designs,
        is_linearizable=guarantees.one_order and guarantees.durable and guarantees.fresh,
        has_regions=has_regions(plan),
    )


def _origin(setup: Setup) -> Literal["built-in", "database", "user"]:
    backend, path = setup.backend, setup.plan.backends[setup.family].path
    if backend.engine or backend.hosted:
        return "database"
    return "built-in" if backend.model or path.partition(".")[0] in PROJECT_PACKAGES else "user"


def has_health_checks(setup: Setup) -> bool:
    if driver := setup.plan.drivers.get(setup.family):
        return driver.has_health_checks
    return setup.plan.clients[0].route not in (Route.PLAIN, Route.PINNED)


def _distinctions(setup: Setup, setups: Sequence[Setup]) -> Iterator[str]:
    """Yield the choices that set a column apart from the others of its system."""
    siblings = [each for each in setups if each.backend.title == setup.backend.title]
    for path in setup.choices[0]:
        own = [*dict.fromkeys(choice[path] for choice in setup.choices)]
        if all(choice[path] in own for each in siblings for choice in each.choices):
            continue
        name, value = path.rpartition(".")[2], "/".join(own)
        if name == "nodes":
            yield f"{value} nodes"
        elif name not in ("w", "r"):  # the title has the quorums
            yield f"{name}={value}" if name else value


def _describe_places(plan: Plan) -> str:
    """Return "2 nodes in Paris, 1 in Rome", or "3 nodes" if they are in one place."""
    placement = plan.member_placement
    (place, count), *others = Counter(placement.innermost.values()).items() or [("", 0)]
    if not others:
        return pluralize(len(plan.nodes), "node")
    first = f"{pluralize(count, 'node')} in {place}"
    return ", ".join([first, *(f"{count} in {place}" for place, count in others)])
