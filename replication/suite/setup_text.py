"""States the setup that a suite took from a user's file, and what its experiments replaced."""

from collections import Counter
from collections.abc import Sequence

from replication.plan.units import toml_value
from replication.report.documents.model import Block, Bullets, Details, Paragraph, Span
from replication.suite.results import Results, StoredCase
from replication.suite.schema import SIDES
from replication.wording.phrases import join_names

_NAMES_MAX = 4
_SOME_VARIANTS = "some variants"


def setup_paragraphs(results: Results) -> list[Paragraph]:
    """Return the setup, the unused parts of its file and the replacements; none without a file."""
    setup = results.request.setup
    if setup is None:
        return []
    texts = {f"Setup from {setup.source}": _describe_usual_setup(results)}
    if setup.unused:
        texts["Not used"] = f"its {join_names(setup.unused, None)}."
    if replacements := _describe_replacements(results):
        texts["Replaced by the suite"] = f"{'; '.join(replacements)}."
    return [Paragraph([Span(lead, "strong"), Span(f": {text}")]) for lead, text in texts.items()]


def setup_details(results: Results) -> list[Block]:
    """Return each setting of the file, with the values that variants have instead."""
    setup = results.request.setup
    if setup is None or not setup.settings:
        return []
    lines = []
    for path, value in setup.settings.items():
        by_value: dict[str, list[str]] = {}
        for case_id, case in results.cases.items():
            if path in case.replaced:
                by_value.setdefault(case.replaced[path] or "not set", []).append(case_id)
        line = [Span(f"{path} = {toml_value(value)}", "code")]
        for other, case_ids in by_value.items():
            line.append(Span(f"; {other} in {join_names(_selectors(case_ids, results), None)}"))
        lines.append(line)
    rule = "The command line takes precedence. A key that the file omits has the suite's value."
    return [Details("The file's settings in each experiment", [Bullets(lines), Paragraph(rule)])]


def _describe_usual_setup(results: Results) -> str:
    planned = [case for case in results.cases.values() if case.setup]
    cases = [case for case in planned if not case.fixed_system] or planned
    parts = [_usual_fact(cases, name, name) for name in ("cluster", "workload")]
    sentences = ["; ".join(filter(None, parts))]
    plain = _cases_with_chosen_settings(results)
    for side in SIDES:
        system = results.system(side)
        if own := [case for case in cases if case.family == side and case.system == system]:
            own = [case for case in own if case in plain] or own
            settings = _usual_fact(own, "settings", side)
            sentences.append(f"{system}: {settings}" if settings else system)
    if len(results.request.sides) == 1:
        sentences.append("Only this side runs")
    return f"{'. '.join(sentences)}."


def _cases_with_chosen_settings(results: Results) -> list[StoredCase]:
    """Return the cases whose variants need no particular settings of their system."""
    cases = []
    for experiment in results.suite.experiment:
        for variant in experiment.variants:
            needs = variant.needs.model_dump(exclude_defaults=True)
            if not variant.requires and needs.keys() <= {"design", "metric", "update"}:
                cases.append(results.cases[f"{experiment.name}.{variant.name}"])
    return cases


def _usual_fact(cases: Sequence[StoredCase], name: str, table: str) -> str:
    """Return a fact's most common value in the cases that replace the least of the ``table``."""

    def count_replaced(case: StoredCase) -> int:
        return sum(path.startswith(f"{table}.") for path in case.replaced)

    least = min(map(count_replaced, cases))
    counts = Counter(case.setup.get(name, "") for case in cases if count_replaced(case) == least)
    return counts.most_common(1)[0][0]


def _describe_replacements(results: Results) -> list[str]:
    """Return phrases such as 'keys in "recovery"', one for the settings with the same places."""
    assert results.request.setup is not None, "only its settings can be replaced"
    experiments = results.suite.experiment
    places_by_name: dict[str, list[str]] = {}
    for experiment in experiments:
        cases = [results.cases[case_id] for case_id in results.suite.case_ids([experiment.name])]
        keeps_all = experiment.fixed_settings or {"cluster", "workload", *SIDES} <= {
            *experiment.keeps
        }
        for path in results.request.setup.settings:
            table = path.partition(".")[0]
            concerned = [c for c in cases if c.setup and (table not in SIDES or c.family == table)]
            replaces = [path in case.replaced for case in concerned]
            if any(replaces):
                name = "all settings" if keeps_all else _short_name(path)
                place = f'"{experiment.name}"' if keeps_all or all(replaces) else _SOME_VARIANTS
                if place not in places_by_name.setdefault(name, []):
                    places_by_name[name].append(place)
    names_by_place: dict[str, list[str]] = {}
    for name, places in places_by_name.items():
        if _SOME_VARIANTS in places:
            place = _SOME_VARIANTS
        elif len(places) == len(experiments) > 1:
            place = "all experiments"
        else:
            place = join_names(places, _NAMES_MAX)
        names_by_place.setdefault(place, []).append(name)
    return [f"{join_names(names, None)} in {place}" for place, names in names_by_place.items()]


def _short_name(path: str) -> str:
    """Return "w" for a system's setting, and "keys" for ``workload.keys.count``."""
    table, name, *rest = path.split(".")
    if table in SIDES:
        return rest[0]
    return path if name == "kind" else name


def _selectors(case_ids: Sequence[str], results: Results) -> list[str]:
    """Return ``case_ids``, with an experiment's name in place of all its planned variants."""
    names = []
    for experiment in results.suite.experiment:
        planned = [i for i in results.suite.case_ids([experiment.name]) if results.cases[i].setup]
        chosen = [case_id for case_id in planned if case_id in case_ids]
        names += [experiment.name] if chosen and chosen == planned else chosen
    return names
