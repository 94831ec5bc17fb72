"""States the setup that a suite took from a user's file, and what its experiments replaced."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from replication.experiments.suite.definition.schema import SIDES, SectionTable
from replication.experiments.suite.planner.section_filter import cases_named_by
from replication.experiments.suite.results import Results, StoredCase
from replication.plan.units import toml_value
from replication.report.documents.model import Block, Bullets, Details, Heading, Paragraph, Span
from replication.report.documents.series import comparable
from replication.wording.phrases import join_names, upper_first

_NAMES_MAX = 4
_SOURCES = {"measured": "measured on real processes"}


def describe_source(results: Results) -> str:
    """Return a sentence such as "Simulated with replication 0.11.0 on 2027-01-04."."""
    figure = results.suite.figure
    case_ids = results.suite.case_ids(figure.selectors if figure else [])
    runs = [run for case_id in case_ids for run in results.findings.get(case_id, ())]
    if not runs:
        return "No run of this page has finished."
    first = min(runs, key=lambda run: run.started_unix_ns)
    day = datetime.fromtimestamp(first.started_unix_ns / 1e9, UTC).date()
    shown = comparable([results.series[case_id] for case_id in case_ids])
    sources = dict.fromkeys(run.provenance for series in shown for run in series.runs)
    text = " and ".join(_SOURCES.get(source, source) for source in sources)
    if version := first.versions.get("replication"):
        text += f" with replication {version}"
    return upper_first(f"{text} on {day.isoformat()}.")


def setup_paragraphs(results: Results) -> list[Paragraph]:
    """Return the setup, what each of its models rests on, and its clients if they differ."""
    bases = dict.fromkeys(case.setup.get("basis") for case in results.cases.values())
    texts = filter(None, [*bases, _describe_different_clients(results)])
    return [*_common_setup(results), *(Paragraph([Span(text)]) for text in texts)]


def _describe_different_clients(results: Results) -> str:
    cases = [results.main_case(side) for side in results.request.sides]
    routings = {case.system: case.setup["routing"] for case in cases if "routing" in case.setup}
    if len({*routings.values()}) < 2:
        return ""
    return " ".join(f"The clients of {system} {routing}." for system, routing in routings.items())


def _common_setup(results: Results) -> list[Paragraph]:
    """Return the setup, and how it differs from its file."""
    setup, shown = results.request.setup, _shown_cases(results)
    if not (shown and setup):
        return []
    # The page above these sections has the user's setup, and each says what it replaces.
    if results.first_page and shown.keys() <= results.left_out_of_answer:
        return []
    texts = {f"Setup from {setup.source}": _describe_setup(shown, results)}
    if added := _describe_added(shown):
        texts["Where your file has no setting, the report chose"] = f"{added}."
    if setup.unused:
        texts["The report ignores these parts of your file"] = f"{join_names(setup.unused, None)}."
    if replacements := _describe_replacements(shown, results):
        texts["Settings that the suite replaces"] = f"{'; '.join(replacements)}."
    return [Paragraph([Span(lead, "strong"), Span(f": {text}")]) for lead, text in texts.items()]


def own_setup_introduction(results: Results) -> list[Block]:
    """Return what precedes the sections that ignore the setup file."""
    assert results.request.setup is not None, "without a file, no section ignores it"
    source = results.request.setup.source
    text = f"The remaining sections have their own workloads or clusters, not those of {source}."
    return [
        Heading("Experiments with their own setup", anchor="own-setup"),
        Paragraph([Span(text)]),
    ]


def replaced_in_section(section: SectionTable, results: Results) -> list[Block]:
    """Return a note on the file's settings that most variants of a section replace."""
    named = cases_named_by(section, results.suite)
    cases = [case for case_id, case in results.cases.items() if case_id in named]
    names = [*dict.fromkeys(map(_short_name, _mostly_replaced(cases)))]
    if not (names and results.request.setup):
        return []
    text = f"This section replaces {join_names(names, None)} of {results.request.setup.source}."
    return [Paragraph([Span(text)], "small")]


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


def _shown_cases(results: Results) -> dict[str, StoredCase]:
    """Return the planned cases of the main tables, or of the whole suite if it has none."""
    suite = results.suite
    planned = {case_id: case for case_id, case in results.cases.items() if case.setup}
    shown = {*suite.case_ids([name for chart in suite.main_charts for name in chart.selectors])}
    shown -= results.left_out_of_answer
    return {case_id: case for case_id, case in planned.items() if case_id in shown} or planned


def _describe_setup(shown: Mapping[str, StoredCase], results: Results) -> str:
    cases = [case for case in shown.values() if not case.fixed_system] or [*shown.values()]
    parts = [_usual_fact(cases, name, name) for name in ("cluster", "workload", "options")]
    sentences = ["; ".join(filter(None, parts))]
    plain = [case for case_id, case in shown.items() if _has_chosen_settings(case_id, results)]
    for side in SIDES:
        system = results.system(side)
        if own := [case for case in cases if case.family == side and case.system == system]:
            own = [case for case in own if case in plain] or own
            settings = _usual_fact(own, "settings", side)
            sentences.append(f"{system}: {settings}" if settings else system)
    if len(results.request.sides) == 1:
        sentences.append("The other cluster does not run")
    return f"{'. '.join(sentences)}."


def _has_chosen_settings(case_id: str, results: Results) -> bool:
    """Return whether a variant needs no particular settings of its system."""
    variant = results.suite.variant(case_id)
    needs = variant.needs.model_dump(exclude_defaults=True)
    return not variant.requires and needs.keys() <= {"design", "metric", "update"}


def _usual_fact(cases: Sequence[StoredCase], name: str, table: str) -> str:
    """Return a fact's most common value in the cases that replace the least of the ``table``."""

    def count_replaced(case: StoredCase) -> int:
        return sum(path.startswith(f"{table}.") for path in case.replaced)

    least = min(map(count_replaced, cases))
    counts = Counter(case.setup.get(name, "") for case in cases if count_replaced(case) == least)
    return counts.most_common(1)[0][0]


def _describe_added(shown: Mapping[str, StoredCase]) -> str:
    """Return the settings that most cases of a side have, although the user gave none."""
    settings = []
    for side in SIDES:
        cases = [case for case in shown.values() if case.family == side and not case.fixed_system]
        counts = Counter(setting for case in cases for setting in case.added.items())
        settings += [setting for setting, count in counts.items() if 2 * count > len(cases)]
    return join_names([_describe_setting(*each) for each in dict.fromkeys(settings)], None)


def _describe_setting(path: str, value: str) -> str:
    setting = f"{_key_name(path)} = {value}"
    return f"the first leader ({setting})" if _key_name(path) == "priority" else setting


def _mostly_replaced(cases: Sequence[StoredCase]) -> list[str]:
    """Return the paths of the settings that most cases replace. Labels name the others."""
    paths = []
    for path in dict.fromkeys(path for case in cases for path in case.replaced):
        table = path.partition(".")[0]
        concerned = [c for c in cases if c.setup and (table not in SIDES or c.family == table)]
        if 2 * sum(path in case.replaced for case in concerned) > len(concerned):
            paths.append(path)
    return paths


def _describe_replacements(shown: Mapping[str, StoredCase], results: Results) -> list[str]:
    """Return phrases such as 'keys in "Recovery"', one for the settings with the same places."""
    suite = results.suite
    places_by_name: dict[str, dict[str, None]] = {}
    for experiment in suite.experiment:
        case_ids = [case_id for case_id in suite.case_ids([experiment.name]) if case_id in shown]
        sections = (s for s in suite.section if cases_named_by(s, suite).intersection(case_ids))
        place = next((section.title for section in sections), experiment.name)
        for path in _mostly_replaced([shown[case_id] for case_id in case_ids]):
            name = "all settings" if experiment.fixed_settings else _short_name(path)
            places_by_name.setdefault(name, {})[f'"{place}"'] = None
    names_by_place: dict[str, list[str]] = {}
    for name, places in places_by_name.items():
        names_by_place.setdefault(join_names([*places], _NAMES_MAX), []).append(name)
    return [f"{join_names(names, None)} in {place}" for place, names in names_by_place.items()]


def _key_name(path: str) -> str:
    """Return "versions" for a system's setting, and "keys.count" for ``workload.keys.count``."""
    table, _, rest = path.partition(".")
    return rest.partition(".")[2] if table in SIDES else rest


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
