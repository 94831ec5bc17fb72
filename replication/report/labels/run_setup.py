"""The sentences that say on which cluster, load, settings and faults a run's results depend."""

import re

from replication.analysis.findings import RunFindings
from replication.history import FaultRecord
from replication.history.schedule import ScheduledFault
from replication.report.documents.formats import sanitize_prose
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.wording.amounts import SECOND_NS
from replication.wording.phrases import pluralize, upper_first

_FAULTS_MAX = 4  # that are described, each with its repetitions
_CLIENT = re.compile(r"c\d+")  # the name of a planned client


def describe_setup(*runs: RunFindings) -> str:
    """Return "5 nodes, 50 operations/s. Dynamo: N=5 R=3 W=3. Leader killed at 3 s for 5 s.".

    Of several runs, only what is true of all remains.
    """
    first, *others = map(_sentences, [run for run in runs if not run.control] or runs)
    load = [part for part in first[0].split(", ") if all(part in o[0].split(", ") for o in others)]
    # The note of their table has the settings of variants.
    has_variants = len({run.name for run in runs if not run.control}) > 1
    sentences = [", ".join(load)]
    for text in first[-1:] if has_variants else first[1:]:
        if all(text in own for own in others):
            sentences.append(text)
    return " ".join(sanitize_prose(f"{text}.") for text in sentences if text)


def _sentences(run: RunFindings) -> list[str]:
    sides = [*run.sides.values()]
    sentences = [run.setup or pluralize(len(sides[0].nodes), "node")]
    sentences += [f"{side.title}: {side.configuration}" for side in sides if side.configuration]
    return [*sentences, _describe_faults(run)]


def _describe_faults(run: RunFindings) -> str:
    if run.control:
        return "Control run, without faults"
    side = next(iter(run.sides.values()))
    firsts = [fault for fault in side.schedule if fault.number == fault.first]
    load_ns = side.load_end_ns - side.load_start_ns
    clauses = [_describe_fault(run, fault, load_ns) for fault in firsts[:_FAULTS_MAX]]
    if hidden := sum(len(repetitions(run, fault.number)) for fault in firsts[_FAULTS_MAX:]):
        clauses.append(f"{hidden:,} more")
    text = "; ".join(clauses)
    # The name of a node or of a cloud region keeps its case.
    return upper_first(text) if text.partition(" ")[0].isalpha() else text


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
