"""The trace that a scenario asks for: its answer, its events, and how the other variants differ.

Of several variants, the one whose outcome comes first in ``TraceOutcome`` is shown. Of several
seeds, each variant is represented by the seed whose outcome comes first.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.records.traces import MechanismTrace, TraceOutcome
from replication.history.steps import Arrow, Mechanism, Row, Trace
from replication.plan.scenario_topics import TEXTBOOK_TOPICS
from replication.report.charts.trace import sequence_chart
from replication.report.documents.formats import format_time, sanitize_prose
from replication.report.documents.model import Block, Facts, Paragraph, Span
from replication.report.labels.trace_events import INFORMED, UNINFORMED, describe_trace_event
from replication.report.labels.trace_outcomes import (
    NOUNS,
    describe_difference,
    describe_outcome,
    describe_overlap,
    explain_mechanism,
)
from replication.report.labels.variants import columns_of
from replication.wording.phrases import join_names, upper_first

_DIFFERENCES_MAX = 6
_SENTENCE_CHARACTERS_MAX = 1_200
_TEXTBOOK_SCENARIOS = {command.split()[0].partition(":")[0] for command in TEXTBOOK_TOPICS.values()}


@dataclass(frozen=True, slots=True)
class _Variant:
    name: str  # with the system, and with the seed if there are several
    label: str  # the same, without the seed
    side: SideFindings
    trace: MechanismTrace


def trace_answer(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the sentence on what the trace shows, unless the scenario's own headline answers."""
    if _has_own_headline(runs):
        return
    for shown in _variants(runs)[:1]:
        if shown.trace.outcome not in (TraceOutcome.NOT_SEEN, TraceOutcome.NOT_SIMULATED):
            text = describe_outcome(shown.side, shown.trace, shown.name)
            yield Paragraph(Span(sanitize_prose(text), "strong"))


def trace_blocks(runs: Sequence[RunFindings], *, is_drawn: bool = False) -> Iterator[Block]:
    """Yield the events, as a list or next to their sequence diagram, and the other variants."""
    variants = _variants(runs)
    if not variants:
        return
    shown, *others = variants
    trace = shown.trace
    if trace.outcome is TraceOutcome.NOT_SIMULATED:
        # The user has not asked for the trace that a built-in scenario comes with.
        if runs[0].name.partition(":")[0] not in _TEXTBOOK_SCENARIOS:
            yield Paragraph("There is no trace, because only `replication simulate` records one.")
        return
    if trace.outcome is TraceOutcome.NOT_SEEN:
        yield Paragraph(
            f"There is no trace, because the run has no clear example of {NOUNS[trace.mechanism]}."
        )
        return
    if trace.events:
        yield sequence_chart(_diagram(shown)) if is_drawn else _event_list(shown)
    is_unnamed = trace.events and _has_own_headline(runs) and len(runs[0].sides) > 1
    sentences = [
        f"These events are from {shown.name}." if is_unnamed else "",
        describe_overlap(trace),
        *explain_mechanism(shown.side, trace),
        _describe_others(others),
        _describe_contrast(shown, others),
        *_describe_other_targets(shown, others),
    ]
    if text := " ".join(filter(None, sentences)):
        yield Paragraph(sanitize_prose(text, _SENTENCE_CHARACTERS_MAX))


def _has_own_headline(runs: Sequence[RunFindings]) -> bool:
    return len(runs) == 1 and bool(runs[0].answer_form)


def _variants(runs: Sequence[RunFindings]) -> list[_Variant]:
    """Return the variants that have a trace, beginning with the one to show."""
    if all(side.trace is None for run in runs for side in run.sides.values()):
        return []
    variants = []
    for column in columns_of(runs):
        series = column.series
        seeds = [
            _Variant(
                f"{series.full_name} with seed {side.seed}"
                if column.runs[1:]
                else series.full_name,
                series.full_name,
                side,
                side.trace,
            )
            for side in column.sides
            if side.trace is not None
        ]
        variants += [min(seeds, key=_rank)] if seeds else []
    if not variants:
        return []
    shown = min(variants, key=_rank)
    return [shown, *(variant for variant in variants if variant is not shown)]


def _rank(variant: _Variant) -> tuple[int, int]:
    """Gossip is clearest in the largest cluster."""
    return [*TraceOutcome].index(variant.trace.outcome), -variant.trace.facts.get("nodes", 0)


def _event_list(variant: _Variant) -> Facts:
    trace, origin_ns = variant.trace, variant.side.load_start_ns
    entries = []
    for event in trace.events:
        sentence = describe_trace_event(event, trace.values).sentence
        entries.append((Span(format_time(event.at_ns, origin_ns)), sanitize_prose(sentence)))
    return Facts(entries)


def _describe_others(others: Sequence[_Variant]) -> str:
    labels: dict[str, list[str]] = {}
    for other in others:
        labels.setdefault(describe_difference(other.side, other.trace), []).append(other.label)
    if others and all(other.trace.outcome is TraceOutcome.SPREAD for other in others):
        return f"On average, {join_names([*labels], _DIFFERENCES_MAX)}."
    clauses = [f"with {join_names(names)}, {clause}" for clause, names in labels.items()]
    return upper_first(f"{'; '.join(clauses[:_DIFFERENCES_MAX])}.") if clauses else ""


def _describe_contrast(shown: _Variant, others: Sequence[_Variant]) -> str:
    """Return an example of quorums that overlap, if those of the shown variant do not."""
    if shown.trace.facts.get("overlap"):
        return ""
    for other in others:
        if other.trace.outcome is TraceOutcome.QUORUMS_OVERLAP and not other.trace.facts["wiped"]:
            times = {event.kind: event.at_ns for event in other.trace.events}
            write, read = (
                format_time(times[kind], other.side.load_start_ns)
                for kind in ("write-sent", "read-sent")
            )
            example = f"For a write at {write} and a read at {read} in {other.label}"
            return f"{example}, t{describe_overlap(other.trace)[1:]}"
    return ""


def _describe_other_targets(shown: _Variant, others: Sequence[_Variant]) -> Iterator[str]:
    """Yield the nodes that a variant's only fault hit, if the events name other ones."""
    own = [fault.nodes for fault in shown.side.faults]
    for other in others:
        targets = [fault.nodes for fault in other.side.faults]
        if len(own) == len(targets) == 1 and targets[0] and {*targets[0]} != {*own[0]}:
            yield f"In {other.label}, the fault hit {join_names(targets[0])} instead."


def _diagram(variant: _Variant) -> Trace:
    """Return the events as rows and arrows, with a column for each node that takes part."""
    trace, side = variant.trace, variant.side
    is_gossip = trace.mechanism is Mechanism.GOSSIP
    rows, arrows = [], []
    down: dict[str, int] = {}  # the row in which each node crashed
    for index, event in enumerate(trace.events):
        text = describe_trace_event(event, trace.values)
        node = event.node
        if is_gossip:  # a column for each node would not fit
            node = UNINFORMED if event.kind == "probe-missed" else INFORMED
        row = Row(event.at_ns, node, sanitize_prose(text.sentence), text.label)
        if event.kind in ("crashed", "wiped"):
            row.down = None if node in down else True
            down.setdefault(node, index)
        elif event.kind == "restarted" and node in down:
            row.down = False
            del down[node]
        rows.append(row)
        for sender, receiver, label in text.arrows:
            if receiver == node:
                arrows.append(Arrow(sender, receiver, label, down.get(sender), index))
            else:
                arrows.append(Arrow(sender, receiver, label, index, index, "answer"))
    names = [*(row.node for row in rows), *(n for a in arrows for n in (a.sender, a.receiver))]
    named = {*names}
    for event in trace.events:
        named.update(event.peers, event.fields.get("replicas", ()))
    nodes = [INFORMED, UNINFORMED] if is_gossip else [n for n in side.nodes if n in named]
    clients = [name for name in dict.fromkeys(names) if name not in nodes]
    headline = f"Sequence diagram of {NOUNS[trace.mechanism]}"
    return Trace(
        headline, "", [], None, clients, nodes, rows, arrows, [],
        breaks=False, origin_ns=side.load_start_ns,
    )  # fmt: skip
