"""Reads scenarios from files, and applies ``--set path=value`` to them."""

import re
import tomllib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from replication.backends.registry import LIKE, load_backend, on_side
from replication.errors import ConfigError
from replication.plan.files import read_toml
from replication.plan.model_settings import inherit, model_tables, subtable, system_name
from replication.plan.plan import Plan
from replication.plan.problems import Problems, closest, key_called, one_of, path_text
from replication.plan.reference import Table, scenario_keys
from replication.plan.scenario import Scenario, read_scenario
from replication.plan.settings import setting_names
from replication.plan.unused_settings import (
    SettingPath,
    given_settings,
    unused_settings,
    used_settings,
)
from replication.plan.validation import read_document
from replication.protocol import Family

_IN_FULL_ONLY = ("simulation.", "swarm.")  # other keys have the same names
_PARTS = re.compile(r"[.\[]")
_PART = re.compile(r"([A-Za-z0-9_:-]+)(?:\[([0-9]+)\])?")  # "like:rds" has settings too


def apply_overrides(
    raw: Mapping[str, Any],
    overrides: Sequence[str],
    keys: Sequence[str] = (),
    aliases: Mapping[tuple[str, str], str] | None = None,
) -> tuple[dict[str, Any], list[str]]:
    """Return the tables with ``overrides`` applied, and an error for each invalid override.

    An override is ``path=value``. A path has dots and counts lists from 1, as messages do:
    ``fault[1].at=3s``. A suffix of a path in ``keys`` suffices if it is unique: ``w=1``. A value is
    read as TOML, or else as text, so ``run.duration=5s`` needs no quotes. ``aliases`` redirects the
    table of a system, by side and name, to another table of that side.
    """
    tables: dict[str, Any] = dict(raw)
    problems = []
    for override in overrides:
        changed = deepcopy(tables)  # an invalid override changes nothing
        try:
            path, value = _parsed(override, keys)
            if len(path) > 1 and aliases:
                path[1] = aliases.get((str(path[0]), str(path[1])), path[1])
            _put(changed, path, value)
        except ValueError as error:
            problems.append(f"--set {override}: {error}")
        else:
            tables = changed
    return tables, problems


def _parsed(override: str, keys: Sequence[str]) -> tuple[list[str | int], Any]:
    text, equals, value = override.partition("=")
    if not equals or not text.strip():
        raise ValueError("expected PATH=VALUE, such as run.duration=5s")
    path: list[str | int] = []
    for part in _in_full(text.strip(), keys).split("."):
        match = _PART.fullmatch(part)
        if match is None:
            raise ValueError(f'"{part}" is not a key, expected a path such as fault[1].at')
        path.append(match[1])
        if match[2] is not None:
            path.append(int(match[2]) - 1)
    return path, _value(value.strip())


def _in_full(path: str, keys: Sequence[str]) -> str:
    """Return the full path of a shortened one; raises ValueError if no key matches."""
    if not keys or path in keys:
        return path
    if _PARTS.split(path)[0] in {_PARTS.split(key)[0] for key in keys}:
        section, _, name = path.partition(".")
        deeper = key_called(name, [key for key in keys if key.startswith(f"{section}.")])
        if deeper is not None:
            raise ValueError(f'unknown key; did you mean "{deeper}"?')
        return path
    matches = dict.fromkeys(_meant(path, keys))
    if len(matches) > 1:
        raise ValueError(f"ambiguous key, expected {one_of(matches)}")
    if not matches:
        name = closest(path.rpartition(".")[2], [key.rpartition(".")[2] for key in keys]) or ""
        known = key_called(name, keys)
        hint = f'; did you mean "{known}"?' if known else ""
        raise ValueError(f"unknown key{hint}")
    return next(iter(matches))


def _meant(path: str, keys: Sequence[str]) -> Iterator[str]:
    """Yield the full path for each key that a shortened ``path`` may mean."""
    first = path.partition(".")[0]
    for key in keys:
        above, meets, below = f".{key}.".partition(f".{first}.")
        end = f"{first}.{below}"
        # It may name the key, a part of its value, or the key's table.
        fits = f"{path}.".startswith(end) or end.startswith(f"{path}.")
        if meets and fits and not key.startswith(_IN_FULL_ONLY) and "[" not in key:
            yield f"{above[1:]}.{path}"


def _value(text: str) -> Any:
    if text in ("True", "False"):  # Python's spelling
        return text == "True"
    try:
        tables = tomllib.loads(f"value = {text}")
    except tomllib.TOMLDecodeError:
        return text
    # A line break in the text could add further keys: then it is not a single value.
    return tables["value"] if len(tables) == 1 else text


def _put(tables: dict[str, Any], path: list[str | int], value: Any) -> None:
    current: Any = tables
    for depth, part in enumerate(path):
        last = depth == len(path) - 1
        place = path_text(tuple(path[:depth]))
        if isinstance(part, int):
            size = len(current) if isinstance(current, list) else 0
            if not 0 <= part < size:
                raise ValueError(f"there is no {place}[{part + 1}], the file has {size}")
        elif isinstance(current, list):
            raise ValueError(f"{place} is a list, expected a position such as [1]")
        elif not isinstance(current, dict):
            raise ValueError(f"{place} is not a table")
        elif not last:
            current.setdefault(part, {})
        if last:
            current[part] = value
        else:
            current = current[part]


_PACKAGE = Path(__file__).resolve().parents[1]
# A wheel has the scenarios in the package, a checkout next to it.
FOLDERS = (_PACKAGE / "scenarios", _PACKAGE.parent / "scenarios")


@dataclass(frozen=True, slots=True)
class ScenarioSummary:
    """One entry in the list of scenarios. The file is not validated."""

    name: str
    title: str
    question: str
    path: Path


def list_scenarios() -> list[ScenarioSummary]:
    """Return the scenarios of this package, in order of their names.

    Raises ConfigError if one of them is not valid TOML.
    """
    summaries = []
    for name, path in sorted(_shipped().items()):
        raw = read_toml(path)
        title, question = (str(raw.get(key, "")) for key in ("title", "question"))
        summaries.append(ScenarioSummary(name, title, question, path))
    return summaries


def new_scenario(path: Path) -> str:
    """Return a commented scenario to start from, for a file at ``path``."""
    template = (_PACKAGE / "plan/new.toml").read_text(encoding="utf-8")
    return template.replace("{path}", str(path))


def scenarios_page(tables: Iterable[Table]) -> str:
    """Return ``scenarios/README.md``: every scenario with its question, and every key."""
    template = (_PACKAGE / "plan/scenarios.md").read_text(encoding="utf-8")
    rows = "\n".join(
        f"| `{scenario.name}` | {scenario.question} |" for scenario in list_scenarios()
    )
    return template.format(
        rows=rows, keys="\n\n".join("\n".join(table.lines()) for table in tables)
    )


def find_scenario(name_or_path: str | Path) -> Path:
    """Return the file of a scenario: an existing path, or the name of one in this package.

    Raises ConfigError with the closest name and the list of all.
    """
    path = Path(name_or_path)
    if path.is_file():
        return path
    shipped = _shipped()
    name = str(name_or_path).removesuffix(".toml")
    if name in shipped:
        return shipped[name]
    if path.is_dir():
        raise ConfigError([f"{path} is a folder, expected a scenario file or a name"])
    meant = closest(path.stem, shipped)
    hint = f"did you mean {meant}? Available" if meant else "available"
    raise ConfigError(
        [f'no scenario or file "{name_or_path}"; {hint}: {", ".join(sorted(shipped))}']
    )


def load_scenario(
    name_or_path: str | Path,
    overrides: Sequence[str] = (),
    families: Sequence[str] = tuple(Family),
    *,
    known_checks: Collection[str] | None = None,
    measure_problem: Callable[[str], str | None] | None = None,
) -> Scenario:
    """Return the scenario in a file, with ``path=value`` overrides applied before validation.

    ``NAME:VARIANT`` selects a variant, whose settings are applied before ``overrides``. Without a
    variant, all variants are validated too. If ``families`` has only one side, the other is not
    validated. Raises ConfigError with every problem of the file. See ``read_scenario`` for the
    names that expectations may use.
    """
    name, variant = str(name_or_path), ""
    if not Path(name).is_file() and ":" in name:
        name, _, variant = name.rpartition(":")
    path = find_scenario(name)
    tables = read_toml(path)

    def read(variant: str) -> Scenario:
        raw = tables if not variant else _varied(tables, variant, path.name)
        changed, problems = _changed(raw, overrides)
        for (family, backend), model in model_tables(changed).items():
            if backend not in _own_systems(tables, family):
                changed = inherit(changed, family, backend, model)
        run = changed.get("run", {})
        if len(families) == 1 and isinstance(run, dict):
            changed["run"] = {"side": str(families[0]), **run}
        try:
            parsed = read_scenario(
                changed,
                f"{path.stem}:{variant}" if variant else path.stem,
                f"{path.name}:{variant}" if variant else path.name,
                known_checks=known_checks,
                measure_problem=measure_problem,
            )
        except ConfigError as error:
            problems += error.problems
        if problems:
            raise ConfigError(problems)
        return _without_models(parsed, raw.get("cluster", {}))

    scenario = read(variant)
    problems: list[str] = []
    runs = [] if scenario.variants else [scenario.plan]
    for variant_name in (*scenario.variants, *scenario.apart):
        try:
            runs.append(read(variant_name).plan)
        except ConfigError as error:
            problems += error.problems
    if problems:
        raise ConfigError(problems)

    def siblings() -> Iterator[Plan]:
        for name in _run_names(tables) if variant else ():
            with suppress(ConfigError):  # the overrides need not fit a variant that does not run
                yield read(name).plan

    unused = _worth_a_warning(runs, siblings(), tables, overrides, families)
    return replace(scenario, source=str(name_or_path), overrides=tuple(overrides), unused=unused)


def _run_names(tables: Mapping[str, Any]) -> list[str]:
    """Return the variants of a file, and "" if it is also run without one."""
    listed = tables.get("variant")
    variants = [subtable(table) for table in listed] if isinstance(listed, list) else []
    names = [str(table.get("name")) for table in variants]
    return ["", *names] if all(table.get("apart") for table in variants) else names


def _own_systems(tables: dict[str, Any], family: str) -> set[str]:
    """Return the systems that a file runs on one side, in any variant, without overrides."""
    systems = set()
    for name in _run_names(tables):
        with suppress(ConfigError):  # reported when that variant is read
            systems.add(system_name(_varied(tables, name, "") if name else tables, family))
    return systems


def _worth_a_warning(
    runs: Sequence[Plan],
    siblings: Iterable[Plan],
    tables: dict[str, Any],
    overrides: Sequence[str],
    families: Sequence[str],
) -> dict[SettingPath, str]:
    """Return the settings that none of the ``runs`` uses, except those meant for other runs.

    A file's settings may be meant for another variant (``siblings``), for the side that was left
    out, or for a system that a ``when`` condition expects ``--leader`` to choose. An override is
    always meant for these runs.
    """
    unused = {path: reason for plan in runs for path, reason in unused_settings(plan).items()}
    if not unused:
        return {}
    overridden = {
        path
        for plan in runs
        for path in given_settings(
            _changed({"cluster": subtable(plan.scenario, "cluster")}, overrides)[0]
        )
    }
    optional = {
        (path.family, path.system)
        for expectation in tables.get("expect", [])
        for path in given_settings(subtable(expectation, "when"))
    } - {(family.value, system) for family in Family for system in _own_systems(tables, family)}
    elsewhere = used_settings(siblings) | {
        path for path in unused if path.family not in families or path[:2] in optional
    }
    quiet = used_settings(runs) | (elsewhere - overridden)
    return {path: reason for path, reason in unused.items() if path not in quiet}


def _without_models(scenario: Scenario, cluster: Mapping[str, Any]) -> Scenario:
    """Drop the expectations for a side that is a model only because of an override.

    They were written for another system. The guarantees of the model are still checked.
    """
    plan = scenario.plan
    replaced_sides = [
        family.value
        for family, choice in plan.backends.items()
        if choice.name.startswith(LIKE) and choice.name != cluster.get(family.value)
    ]
    expectations = tuple(
        expectation for expectation in plan.expectations if expectation.side not in replaced_sides
    )
    return replace(scenario, plan=replace(plan, expectations=expectations))


def _changed(
    tables: Mapping[str, Any], overrides: Sequence[str]
) -> tuple[dict[str, Any], list[str]]:
    """Apply ``overrides``, which may shorten the names of the chosen backends' settings."""
    cluster = [override for override in overrides if override.startswith("cluster.")]
    chosen = apply_overrides(tables, cluster)[0]
    document = read_document(chosen, Problems(""))
    keys = list(scenario_keys())
    for family in Family:
        try:
            backend = load_backend(on_side(getattr(document.cluster, family.value), family))
        except ConfigError:
            continue  # reported later, with all other problems
        keys += (
            f"{family.value}.{backend.name}.{name}" for name in setting_names(backend.settings_type)
        )
    return apply_overrides(tables, overrides, keys, model_tables(chosen))


def _varied(tables: dict[str, Any], name: str, source: str) -> dict[str, Any]:
    """Return the tables with the settings of variant ``name``, and without variants."""
    listed = tables.get("variant", [])
    variants = {
        table.get("name"): table.get("set", [])
        for table in (listed if isinstance(listed, list) else [])
        if isinstance(table, dict)
    }
    if name not in variants:
        known = ", ".join(str(variant) for variant in variants) or "none"
        raise ConfigError([f'{source}: there is no variant "{name}"; available: {known}'])
    varied, problems = _changed(tables, variants[name])
    if problems:
        raise ConfigError([f"{source}: {problem}" for problem in problems])
    varied.pop("variant", None)
    varied["title"] = f"{varied.get('title', '')}: {name}"
    return varied


class _Record(msgspec.Struct):
    """The fields of plan.json that are needed to rebuild a plan."""

    format: Literal[1]
    name: str
    seed: Annotated[int, msgspec.Meta(ge=0)]
    scenario: dict[str, Any]


def read_plan(path: Path) -> Plan:
    """Return the plan that ``Plan.to_json`` wrote into a file; raise ConfigError if there is none.

    The backends must be installed. Settings that the scenario omits get the defaults of the
    installed version.
    """
    try:
        record = msgspec.json.decode(path.read_bytes(), type=_Record)
    except (OSError, msgspec.MsgspecError) as error:
        raise ConfigError([f"{path}: {error}"]) from None
    return replace(read_scenario(record.scenario, record.name, path.name).plan, seed=record.seed)


def _shipped() -> dict[str, Path]:
    folder = next((path for path in FOLDERS if path.is_dir()), None)
    return {} if folder is None else {path.stem: path for path in folder.glob("*.toml")}
