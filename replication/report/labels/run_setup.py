"""Lists the cluster, the clients, the settings and the faults on which a run's results depend."""

import re
from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings
from replication.history import FaultRecord
from replication.history.schedule import ScheduledFault
from replication.plan.model import FaultKind, Route
from replication.plan.outline import ROUTING
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.model import Block, Facts, Paragraph, Span
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.report.labels.variants import Column, columns_of, split_controls
from replication.wording.amounts import SECOND_NS
from replication.wording.phrases import join_names, upper_first

_FAULTS_MAX = 4  # that are described, each with its repetitions
_VARIANTS_MAX = 9  # of one system that get a line; the report's list of runs has all
_SEEDS_MAX = 4  # that are listed
_SYSTEMS_MAX = 3  # whose settings are readable as running text
_DEFAULT_ROUTING, _AVOIDED = ROUTING[Route.FOLLOW], (FaultKind.PAUSE, FaultKind.DELAY)
_CLIENT = re.compile(r"c\d+")  # the name of a planned client


def setup_facts(all_runs: Sequence[RunFindings], *, with_faults: bool = False) -> Facts:
    """Return what all runs have in common, and below each system what its variants have.

    ``with_faults`` is for a table that has no phases, whose headings would name the faults.
    """
    runs = split_controls(all_runs)[0]
    outlines = [run.outline for run in runs]
    cluster = _common([outline.cluster for outline in outlines])
    clients = _common([outline.clients for outline in outlines])
    routing = _common([[outline.routing] for outline in outlines])
    faults = _common([_describe_faults(run) for run in runs])
    entries = [(Span("Cluster"), ", ".join([*cluster, _describe_source(runs)]))]
    if text := "; ".join(filter(None, [", ".join(clients), *(f"they {r}" for r in routing)])):
        entries.append((Span("Clients"), text))
    systems: dict[str, list[Column]] = {}
    for column in columns_of(runs):
        if not column.is_control:
            systems.setdefault(column.series.system, []).append(column)
    for system, members in systems.items():
        stated = {*cluster, *clients, *routing, *faults}
        (label, text), *variants = _system_entries(system, members, stated)
        basis = members[0].runs[0].outline.bases.get(members[0].series.family, "")
        if text or basis or variants:
            entries += [(label, ". ".join(filter(None, [text, basis]))), *variants]
    if faults and (with_faults or runs[0].control):
        entries.append((Span("Faults"), "; ".join(faults)))
    return Facts([(label, sanitize_prose(text)) for label, text in entries])


def short_setup(all_runs: Sequence[RunFindings], *, with_faults: bool, end: str = "") -> Block:
    """Return the same as running text, followed by ``end``, unless there are many systems.

    The default routing is named only if a node hangs or is slow.
    """
    runs = split_controls(all_runs)[0]
    facts, source = setup_facts(runs, with_faults=with_faults), _describe_source(runs)
    sides = [side for run in runs for side in run.sides.values()]
    if len({side.title for side in sides}) > _SYSTEMS_MAX:
        return facts
    has_slow_node = any(fault.kind in _AVOIDED for side in sides for fault in side.faults)
    (_, cluster), *others = facts.entries
    first, sentences, shared = [cluster.removesuffix(source).removesuffix(", ")], [], []
    for label, text in others:
        if label.text == "Clients":
            load, _, routing = text.partition("; they ")
            first.append(load)
            if routing == _DEFAULT_ROUTING:
                routing = "have health checks" if has_slow_node else ""
            sentences += [f"Clients {routing}"] if routing else []
        elif others.count((label, text)) > 1:
            shared.append(f"Variant {label.text}: {text}")
        elif text:
            sentences.append(f"{'With ' if label.indent else ''}{label.text}: {text}")
    sentences = [f"{upper_first(source)}: {', '.join(filter(None, first))}", *sentences, *shared]
    text = ". ".join(each.removesuffix(".") for each in dict.fromkeys(sentences))
    return Paragraph(Span(f"{text}. {end}".strip(), "note"))


def _common(lists: Sequence[Sequence[str]]) -> list[str]:
    return [phrase for phrase in lists[0] if phrase and all(phrase in other for other in lists)]


def _system_entries(
    system: str, columns: Sequence[Column], stated: set[str]
) -> Iterator[tuple[Span, str]]:
    """Yield the common phrases of a system's variants, and then those that each one adds."""
    lists = []
    for column in columns:
        run = column.runs[0]
        outline = run.outline
        phrases = [*outline.systems.get(column.series.family, ())]
        others = [*outline.cluster, *outline.clients, *_describe_faults(run)]
        phrases += [phrase for phrase in others if phrase not in stated]
        if outline.routing and outline.routing not in stated:
            phrases.append(f"clients {outline.routing}")
        lists.append(phrases)
    common = _common(lists)
    variants = []
    for column, phrases in zip(columns, lists, strict=True):
        label = column.series.label
        own = [phrase for phrase in phrases if phrase and phrase not in common]
        if own and _terms(label) != _terms(" ".join(own)):
            variants.append((Span(label, indent=1), ", ".join(own)))
    if len(variants) > _VARIANTS_MAX:
        variants = []
    yield Span(system), ", ".join(common)
    yield from variants


def _terms(text: str) -> set[str]:
    """Return the same terms for the name "n3-w1-r1" as for the settings "N=3 R=1 W=1"."""
    return {*re.split("[- ]", text.lower().replace("=", ""))}


def _describe_source(runs: Sequence[RunFindings]) -> str:
    """Return "simulated with seed 1" or "measured on real processes with seeds 1 to 5"."""
    simulated = {side.simulated for run in runs for side in run.sides.values()}
    source = "simulated" if True in simulated else "measured on real processes"
    if len(simulated) > 1:
        source = "partly simulated and partly measured on real processes"
    seeds = sorted({run.seed for run in runs})
    if len(seeds) == 1:
        return f"{source} with seed {seeds[0]}"
    if len(seeds) > 2 and len(seeds) == seeds[-1] - seeds[0] + 1:
        return f"{source} with seeds {seeds[0]} to {seeds[-1]}"
    if len(seeds) > _SEEDS_MAX:
        return f"{source} with {len(seeds):,} seeds"
    return f"{source} with seeds {join_names([*map(str, seeds)], None)}"


def _describe_faults(run: RunFindings) -> list[str]:
    if run.control:
        return ["none, because this is a control run"]
    side = next(iter(run.sides.values()))
    firsts = [fault for fault in side.schedule if fault.number == fault.first]
    load_ns = side.load_end_ns - side.load_start_ns
    clauses = [_describe_fault(run, fault, load_ns) for fault in firsts[:_FAULTS_MAX]]
    if hidden := sum(len(repetitions(run, fault.number)) for fault in firsts[_FAULTS_MAX:]):
        clauses.append(f"{hidden:,} more")
    return clauses


def _describe_fault(run: RunFindings, fault: ScheduledFault, load_ns: int) -> str:
    text, count = fault_label(run, fault.number), len(repetitions(run, fault.number))
    if count > 1:
        text += f" {count:,} times"
    elif not fault.is_triggered:
        text += f" at {fault.start_ns / SECOND_NS:g} s"
    if fault.start_ns < fault.end_ns < load_ns and not fault.is_triggered:
        text += f" for {(fault.end_ns - fault.start_ns) / SECOND_NS:g} s"
    return text + _describe_clients(run, fault.number)


def _describe_clients(run: RunFindings, number: int) -> str:
    """Return the words that say whether a network partition separates clients too; else ""."""
    texts = set()
    for side in run.sides.values():
        for fault in side.faults:
            if fault.number == number and fault.sides:
                texts.add(_locate_clients(fault))
    return texts.pop() if len(texts) == 1 else ""


def _locate_clients(fault: FaultRecord) -> str:
    with_clients = [members for members in fault.sides if any(map(_CLIENT.fullmatch, members))]
    if len(with_clients) > 1:
        return f" (clients on {'both' if len(fault.sides) == 2 else 'several'} sides)"
    if not with_clients:
        return ""
    if not fault.nodes or len(fault.sides) > 2:
        return " (all clients on one side)"
    is_isolated = fault.nodes[0] in with_clients[0]
    return f" ({'all' if is_isolated else 'no'} clients on the isolated side)"
