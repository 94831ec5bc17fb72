"""Describes where the figures of a first page come from, and the setup that they are true of."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from replication.analysis.findings import SideFindings
from replication.report.documents.model import Facts, Span
from replication.report.documents.series import Series, comparable
from replication.suite.definition.schema import SIDES, NeedsTable
from replication.suite.report.setup_text import departures_from_file
from replication.suite.results import Results, StoredCase
from replication.wording.phrases import join_names, pluralize, upper_first

_SOURCES = {"simulated": "simulated", "measured": "measured on real processes"}
_MONTHS = (
    "January", "February", "March", "April", "May", "June",
    "July", "August", "September", "October", "November", "December",
)  # fmt: skip


def first_page_cases(results: Results) -> list[str]:
    """Return the ids of the planned cases that the first page shows."""
    suite = results.suite
    shown = dict.fromkeys(suite.case_ids(suite.figure.selectors if suite.figure else []))
    if suite.first_page:
        shown = dict.fromkeys(each for each in shown if each not in results.left_out_of_answer)
    has_runs = any(results.series[case_id].runs for case_id in shown)
    return [
        case_id
        for case_id in shown
        if results.series[case_id].runs or (results.cases[case_id].setup and not has_runs)
    ]


def describe_source(results: Results) -> str:
    """Return a sentence such as "Simulated with replication 0.11.0 on 4 January 2027."."""
    case_ids = first_page_cases(results)
    runs = [run for case_id in case_ids for run in results.findings.get(case_id, ())]
    if not runs:
        return "No run of this page has finished."
    first = min(runs, key=lambda run: run.started_unix_ns)
    day = datetime.fromtimestamp(first.started_unix_ns / 1e9, UTC)
    shown = [results.series[case_id] for case_id in case_ids]
    text = _describe_provenance(comparable(shown))
    if version := first.versions.get("replication"):
        text += f" with replication {version}"
    return upper_first(f"{text} on {day.day} {_MONTHS[day.month - 1]} {day.year}.")


def page_title(results: Results) -> str:
    """Return a title such as "Comparison: Raft and Dynamo, simulated"."""
    shown = [results.series[case_id] for case_id in first_page_cases(results)]
    sides = (side for side in SIDES if side in results.request.sides)
    systems = join_names([*dict.fromkeys(map(results.system, sides))], None)
    sources = dict.fromkeys(run.provenance for series in comparable(shown) for run in series.runs)
    title = results.suite.title
    subject = f"{title}{'' if title.endswith(('?', '.', '!')) else ':'} {systems}"
    return ", ".join(filter(None, [subject, " and ".join(sources)]))


def _describe_provenance(all_series: Iterable[Series]) -> str:
    sources = dict.fromkeys(run.provenance for series in all_series for run in series.runs)
    return " and ".join(_SOURCES.get(source, source) for source in sources)


def setup_list(results: Results) -> Facts:
    """Return the cluster, the clients, the systems, and what the setup file has besides."""
    case_ids = [each for each in first_page_cases(results) if results.cases[each].setup]
    chosen = [each for each in case_ids if not results.cases[each].fixed_system] or case_ids
    entries: list[tuple[str, str]] = []
    # The headings of their rows describe the experiments that have their own setup.
    chosen = [each for each in chosen if each not in results.suite.own_setup_cases] or chosen
    if chosen:
        entries.append(("Cluster", _describe_cluster([results.cases[each] for each in chosen])))
        entries += _describe_clients(chosen, results)
        entries += _describe_systems(chosen, results)
    entries += departures_from_file(results)
    return Facts([(Span(label), text) for label, text in entries if text])


def _usual(cases: Sequence[StoredCase], name: str) -> str:
    return Counter(case.setup.get(name, "") for case in cases).most_common(1)[0][0]


def _describe_cluster(cases: Sequence[StoredCase]) -> str:
    parts = [_describe_places(cases[0]) or _usual(cases, "cluster")]
    if zones := cases[0].setup.get("zones"):
        parts[0] += f", in {zones}"
    if round_trips := _usual(cases, "round-trips"):
        parts.append(f"RTT {round_trips}")
    if delay := _usual(cases, "link-delay"):
        parts.append(f"a simulated link delay of {delay}")
    return "; ".join(parts)


def _describe_places(case: StoredCase) -> str:
    """Return "2 nodes in Paris, 1 in Rome" or "1 node each in the zones a and b"; else ""."""
    counts = Counter(case.placement.values())
    if len(counts) < 2:
        return ""
    (first_place, first_count), *others = counts.items()
    nodes = pluralize(first_count, "node")
    is_zoned = case.place_noun == "zone" and "zone" not in first_place.lower()
    if len({*counts.values()}) == 1:
        return f"{nodes} each in {'the zones ' * is_zoned}{join_names([*counts], None)}"
    first = f"{nodes} in {'the zone ' * is_zoned}{first_place}"
    return ", ".join([first, *(f"{count} in {place}" for place, count in others)])


def _describe_clients(case_ids: Sequence[str], results: Results) -> Iterator[tuple[str, str]]:
    """Yield the workload, then each that is an exception to it, and how the clients route."""
    by_workload: dict[str, list[str]] = {}
    for case_id in case_ids:
        by_workload.setdefault(results.cases[case_id].setup.get("workload", ""), []).append(case_id)
    for position, (workload, members) in enumerate(by_workload.items()):
        cases = [results.cases[case_id] for case_id in members]
        text = ", ".join(filter(None, [workload, _usual(cases, "options")]))
        text = "; ".join(filter(None, [text, _common_write(members, results)]))
        label = "Clients"
        if position:
            label = upper_first(join_names([*dict.fromkeys(k.partition(".")[0] for k in members)]))
            faults = {case.setup.get("node-fault") for case in cases}
            if None not in faults:
                label = "In a fault" if len(faults) > 1 else str(faults.pop())
        yield label, text
    yield "Routing", _describe_routing([results.cases[each] for each in case_ids])


def _describe_routing(cases: Sequence[StoredCase]) -> str:
    """Return how the clients choose a node, for each system if the systems differ in that."""
    routings = {}
    for system in dict.fromkeys(case.system for case in cases):
        if routing := _usual([case for case in cases if case.system == system], "routing"):
            routings[system] = routing
    if len({*routings.values()}) == 1:
        return f"clients {routings.popitem()[1]}"
    return "; ".join(f"the clients of {system} {text}" for system, text in routings.items())


def _describe_systems(case_ids: Sequence[str], results: Results) -> Iterator[tuple[str, str]]:
    """Yield each system with the settings that its variants have in common, and how it writes."""
    for side in SIDES:
        own = [each for each in case_ids if results.cases[each].family == side]
        if not own:
            continue
        # The columns and the rows of the grid name the settings that a variant needs.
        usual = [each for each in own if results.suite.variant(each).needs == NeedsTable()]
        cases = [results.cases[each] for each in usual or own]
        phrases = [each for each in cases[0].settings if all(each in c.settings for c in cases)]
        # The phrase with N also has R and W, so it is missing if the variants differ in those.
        if len({case.setup.get("quorums") for case in cases}) > 1:
            phrases.insert(0, _common_copies(cases))
        shown = (results.series[each] for each in first_page_cases(results))
        sides = [run.side for series in shown if series.family == side for run in series.runs]
        phrases.append(_describe_leader_place(sides))
        text = ", ".join(filter(None, phrases))
        if not _common_write(case_ids, results):
            text = "; ".join(filter(None, [text, _common_write(own, results)]))
        yield cases[0].system, ". ".join(filter(None, [text, cases[0].setup.get("basis")]))


def _common_copies(cases: Sequence[StoredCase]) -> str:
    """Return "N=3" if all the variants with quorums have that many copies, or else ""."""
    counts = {case.setup["n"] for case in cases if case.setup.get("n")}
    return f"N={counts.pop()}" if len(counts) == 1 else ""


def _common_write(case_ids: Sequence[str], results: Results) -> str:
    """Return how the clients write; "" if the variants differ in that."""
    writes = {results.cases[each].setup.get("write", "") for each in case_ids}
    return writes.pop() if len(writes) == 1 else ""


def _describe_leader_place(sides: Sequence[SideFindings]) -> str:
    """Return where the first leader of the runs was, and whether that is far from all clients."""
    places = [*dict.fromkeys(side.leader_regions[0] for side in sides if side.leader_regions)]
    if not places:
        return ""
    with_clients = {region.name for side in sides for region in side.regions}
    remark = " (no client is there)" if with_clients.isdisjoint(places) else ""
    return f"leader in {join_names(places, None, 'or')}{remark}"
