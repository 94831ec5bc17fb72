"""Upgrades the record in an earlier ``suite.json``, whose suite may have keys that are gone."""

import json
from collections.abc import Iterator, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.plan.units import toml_value
from replication.report.sections.phase_rows import latency_statistic
from replication.report.storage.run_directory import read_findings
from replication.suite.definition.schema import SIDES
from replication.suite.definition.setup_facts import fill_label
from replication.suite.planner.cases import NEEDLESS, NO_FAULT_LABEL

_Table = dict[str, Any]
_EACH_REGION = "{region}"  # in ``set``, it stood for the variant's ``region``
_REMOVED_RULES = ("most-keys", "client-region", "contention")
_NEEDLESS_UNTIL_FORMAT_7 = (
    *NEEDLESS,
    "it runs only with a setup file",
    "the workload has no updates",
    "the setup cannot lose data in the way that this remedy prevents",
    "the store can apply only the updates of counters and sets",
    "there is no region to isolate, other than a single node",
    "all nodes are alike, so another variant stands for it",
    "the variant whose node it loses does not run",
)
_WITHOUT_FAULT = "-without-fault"  # ends the name of an experiment that has former control runs
_FAULT_FACTS = ("fault", "node-fault", "role", "fault-duration", "fault-size")
# The counts of a chart of the kind "remedies". The first three appear even if they are all 0.
_REMEDY_COLUMNS = {
    "total": "{writes}.count",
    "raced": "conflicts.raced_count",
    "lost updates": "lost-updates",
    "lost writes": "lost-writes",
    "unexplained losses": "unexplained-losses",
    "items lost": "lost-elements",
    "increments lost": "lost-increments",
    "resurrected items": "resurrected-elements",
    "failed": "{writes}.failed",
    "given up": "{writes}.given_up",
    "retried": "{writes}.retried",
    "to merge": "sibling-sets",
    "replaced puts": "conflict_outcomes.overwritten.total",
}
_NOTE_ON_REMEDIES = "The counts of the first page include the warm-up"  # it described that chart


def upgrade_to_format_8(record: _Table, runs_folder: Path) -> dict[str, str]:
    """Upgrade ``record`` in place, and return the region of each variant that had one, by its id.

    Most of the removed keys only chose what ran, which the cases and their runs have recorded. The
    others described charts, which become charts of today's language with the same runs.
    """
    for case in record["cases"].values():
        case["is_needless"] = case["unavailable"] in _NEEDLESS_UNTIL_FORMAT_7
    suite = record["suite"]
    suite.pop("setup_figure", None)  # with a setup file, it had already replaced the figure
    places = dict(_remove_planner_keys(suite))
    charts = [chart for section in suite.get("section", ()) for chart in section.get("chart", ())]
    for chart in filter(None, [suite.get("summary"), suite.get("figure"), *charts]):
        for row in chart.get("row", ()):
            if row.pop("control", False):
                row["of"] = [_control_as_variant(record, row["of"][0], runs_folder)]
        if chart.get("kind") == "remedies":
            _convert_remedies(chart, record, runs_folder)
    if suite.get("figure", {}).get("kind") == "impact":
        suite["first_page"] = False
    return places


def _remove_planner_keys(suite: _Table) -> Iterator[tuple[str, str]]:
    """Remove the keys and rules of experiments and variants, and yield each variant's region."""
    for experiment in suite.get("experiment", ()):
        experiment.pop("needs_setup", None)
        for table in (experiment, *experiment.get("variant", ())):
            table["adapt"] = [rule for rule in table.get("adapt", ()) if rule not in _REMOVED_RULES]
        for variant in experiment.get("variant", ()):
            variant.pop("same_node_as", None)
            for need in ("updates", "synchronous"):
                variant.get("needs", {}).pop(need, None)
            settings = variant.get("set", [])
            if place := variant.pop("region", ""):
                yield f"{experiment['name']}.{variant['name']}", place
                settings = [entry.replace(_EACH_REGION, toml_value(place)) for entry in settings]
            # In a setup without regions, such a variant never ran.
            variant["set"] = [entry for entry in settings if place or _EACH_REGION not in entry]


def _control_as_variant(record: _Table, case_id: str, runs_folder: Path) -> str:
    """Move the control runs of a case to a variant without a fault, and return that variant's id.

    It has its own experiment, so that a chart of the case's whole experiment stays the same.
    """
    name, _, variant = case_id.partition(".")
    cases, new_name = record["cases"], name + _WITHOUT_FAULT
    new_id, case = f"{new_name}.{variant}", cases[case_id]
    if new_id in cases:
        return new_id
    control = cases[new_id] = deepcopy(case) | {"runs": {}, "fault": None, "isolates": False}
    control["setup"] = {k: v for k, v in case.get("setup", {}).items() if k not in _FAULT_FACTS}
    if runs := case["runs"].get("controls"):
        control |= {"refusal": "", "unavailable": ""}  # a model may have refused only the fault
        for run in runs:
            role = "simulated" if _read_side(runs_folder / run).simulated else "measured"
            control["runs"].setdefault(role, []).append(run)
        # A text or a condition that refers to the control runs still needs them in their case.
        if f"{case_id}.control." not in json.dumps(record["suite"]):
            del case["runs"]["controls"]
    experiments = {each["name"]: each for each in record["suite"]["experiment"]}
    if new_name not in experiments:
        experiments[new_name] = experiments[name] | {"name": new_name, "variant": []}
        record["suite"]["experiment"].append(experiments[new_name])
    variants = experiments[name].get("variant") or [{"name": each, "side": each} for each in SIDES]
    experiments[new_name]["variant"] += (each for each in variants if each["name"] == variant)
    return new_id


def _convert_remedies(chart: _Table, record: _Table, runs_folder: Path) -> None:
    """Make a chart a grid, with a group of rows for each way of writing."""
    cases, suite = record["cases"], record["suite"]
    selected = (k for of in chart.pop("of", ()) for k in cases if of in (k, k.partition(".")[0]))
    groups: dict[str, list[_Table]] = {}
    sides: list[tuple[str, SideFindings]] = []
    for row in [*chart.get("row", ()), *({"of": [case_id]} for case_id in selected)]:
        case = cases[row["of"][0]]
        if case["family"] in record["request"]["sides"] and not case["is_needless"]:
            group, label = _name_remedy(row, case)
            groups.setdefault(group, []).append({"of": row["of"], "group": group, "label": label})
            runs = (*case["runs"].get("measured", ()), *case["runs"].get("simulated", ()))
            sides += ((row["of"][0], _read_side(runs_folder / run)) for run in runs)
    chart["row"] = [row for rows in groups.values() for row in rows]
    chart |= {"kind": "grid", "column": [*_remedy_columns([side for _, side in sides])]}
    chart.setdefault("caption", "The latency is that of the writes that succeeded.")
    if chart is suite.get("figure"):
        suite["first_page"] = True
        notes = suite.get("note", ())
        suite["note"] = [note for note in notes if not note["text"].startswith(_NOTE_ON_REMEDIES)]
        if examples := [pair for pair in sides if pair[1].conflicts.example]:
            case_id, _ = max(examples, key=lambda pair: pair[1].conflicts.lost_update_count or 0)
            example = {"title": "One conflict", "report": "key", "of": [case_id]}
            suite["section"] = [example, *suite.get("section", ())]
            if rest := record.get("remainder"):
                rest["topics"] = rest["topics"].removesuffix(" and the history of one conflict")
        # A grid would leave out the stress tests that this chart showed for a setup file.
        shown = {row["of"][0].partition(".")[0] for row in chart["row"]}
        for experiment in suite["experiment"]:
            if experiment["name"] in shown:
                experiment.pop("own_setup", None)


def _name_remedy(row: _Table, case: _Table) -> tuple[str, str]:
    """Return the way of writing, such as "Raft, compare-and-set", and the name of its run."""
    setup = case.get("setup", {})
    # This fact names only the first of the nodes that the runs isolated in turn.
    if setup.get("node-fault", "").startswith("Partition of "):
        setup["node-fault"] = "Partition"
    method = fill_label(row.get("label", ""), setup) or case["label"] or setup.get("method")
    group = ", ".join(filter(None, [case["system"], method, row.get("note")]))
    if row["of"][0].partition(".")[0].endswith(_WITHOUT_FAULT):
        label = NO_FAULT_LABEL
    else:
        label = "{setup.node-fault}" if "node-fault" in setup else row.get("group", NO_FAULT_LABEL)
    # A grid replaces the group of a variant that ran without its settings.
    return group, f"{case['system']}, {label}" if case["generic"] else label


def _remedy_columns(sides: Sequence[SideFindings]) -> Iterator[_Table]:
    has_warm_up = all(side.requests.writes.with_warm_up for side in sides)
    writes = f"requests.writes.{'with_warm_up' if has_warm_up else 'outcomes'}"
    for position, (title, path) in enumerate(_REMEDY_COLUMNS.items()):
        metric = path.format(writes=writes)
        if position < 3 or any(metric_value(side, metric) for side in sides):
            yield {"title": title, "metric": metric, "draw": "number"}
    statistic = latency_statistic(sides)
    metric = f"requests.writes.outcomes.successes.{statistic}_ms"
    yield {"title": f"{statistic} latency", "metric": metric, "draw": "number"}


def _read_side(folder: Path) -> SideFindings:
    [side] = read_findings(folder).sides.values()
    return side
