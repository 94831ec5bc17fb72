"""Selects the operations and events that explain a violation, a missed bound or a node error."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from replication.analysis import phrases
from replication.analysis.findings import SideFindings, Witness
from replication.analysis.objects.calls import first_sentence
from replication.errors import Indefinite, NotLeader, QuorumTimeout
from replication.history import History, NodeEvent, Operation, Outcome, Phase
from replication.trace.selection import Focus, News

NEWS_MAX = 6
SPREAD_NS = 20_000_000  # how long to trace a write's messages after it completes
SAME_TIME_NS = 20_000_000


def focuses(
    side: SideFindings, history: History, about: str, said: str, causes: Sequence[str]
) -> list[Focus]:
    """Return candidate explanations for the failure of ``about``, a check or a metric.

    ``said`` and ``causes`` are the text of the verdict. Each focus is a complete explanation.
    """
    finding = side.findings.get(about)
    if history.problems:
        return [_failed(history, causes)]
    if finding is not None and finding.witnesses:
        return [witnessed(history, witness) for witness in finding.witnesses]
    plain = Focus(said, said, [*causes], history.settle_end_ns)
    if about == "terms":
        leaders = [event for event in history.events if _role(event) == "leader"][:2]
        if len(leaders) > 1:
            first, second = leaders
            plain.headline = f"{second.node} became leader although {first.node} was leader"
        return [_led(history, leaders, plain)]
    if about == "stale-reads" and side.staleness.worst:
        by_index = {op.index: op for op in history.operations}
        reads = [by_index[stale.operation] for stale in side.staleness.worst]
        return [_read(history, [_overlooked(history, read), read], plain) for read in reads]
    if about == "most-siblings" and (pair := _piled(history)):
        return [_read(history, pair, plain)]
    if about == "messages":
        return [_spread(history, plain)]
    return _served(history, about, plain)


def witnessed(history: History, witness: Witness) -> Focus:
    """Return the focus for the violation that a witness proves."""
    until_ns = witness.at_ns or history.settle_end_ns
    headline = first_sentence(witness)
    plain = Focus(headline, witness.words, witness.causes[:2], until_ns, witness.key)
    if not witness.operations:
        return _differing(history, plain)
    proof = proof_of(history, witness)
    if len(proof) > 1 and proof[-1].kind.is_write:
        return _vanished(history, proof[0], plain)
    return _read(history, proof, plain)


def proof_of(history: History, witness: Witness) -> list[Operation]:
    """Return a witness's operations in order of completion, but with the violating one last.

    A supporting operation may complete later, such as a write that was read before it was
    acknowledged.
    """
    by_index = {op.index: op for op in history.operations}
    proof = sorted((by_index[index] for index in witness.operations if index in by_index), key=_end)
    reads = [op for op in proof if not op.kind.is_write]
    at_violation = [op for op in reads if witness.at_ns in (op.invoke_ns, op.complete_ns)]
    wrong = [*proof, *reads, *at_violation][-1:]
    return [op for op in proof if op not in wrong] + wrong


def _read(history: History, proof: Sequence[Operation], plain: Focus) -> Focus:
    """Return the focus on the last operation, a read that missed a version from earlier ones.

    The violation may be of another kind, involving several keys or a compare-and-set. Then the
    headline stays unchanged.
    """
    *before, wrong = proof
    returned = [version.write_id for version in wrong.live]
    of_key = [op for op in before if op.key == wrong.key]
    known = {op.write_id for op in of_key if op.write_id}
    known |= {version.write_id for op in of_key for version in op.live}
    missed = sorted(known - {*returned})
    missed_text, returned_text, headline = (
        _marks(missed[:1]) or "a write",
        _marks(returned[:2]),
        plain.headline,
    )
    if wrong.phase is Phase.FINAL:
        headline = f"{missed_text} was acknowledged and is lost" + (
            f": {returned_text} is stored instead" if returned_text else ""
        )
    elif not missed:
        if anomaly := _oddly(history, wrong):
            headline = f"{wrong.client} read {returned_text}{anomaly}"
        if before and (replaced := {*before[-1].based_on} & {*returned}):
            returned = [min(replaced), before[-1].write_id or ""]
            headline = f"{_marks(returned[1:])} replaced {_marks(returned[:1])}, and {headline}"
    else:
        done = [op for op in before if _was_done(op, wrong)]
        result = f"read the old {returned_text}" if returned_text else "found nothing"
        if any(op.write_id in missed for op in done):
            headline = f"{wrong.client} {result} after {missed_text} was acknowledged"
        elif any(version.write_id in missed for op in done for version in op.live):
            headline = f"{wrong.client} {result} after {missed_text} was read"
    plain = replace(plain, headline=headline, until_ns=wrong.complete_ns or plain.until_ns)
    followed = [op for op in before if op.write_id not in returned or not missed] + [wrong]
    return _about(history, followed, plain, missed, returned)


def _oddly(history: History, read: Operation) -> str:
    """Return a phrase for a read anomaly other than staleness; "" if there is none."""
    if len(read.live) != 1:
        return " as siblings" if read.live else ""
    [seen] = read.live
    write = next((op for op in history.operations if op.write_id == seen.write_id), None)
    if write is None:
        return ", which no client wrote"
    if write.key != read.key:
        return f" of {read.key}, which was written to {write.key}"
    if write.outcome is Outcome.FAIL:
        return ", whose write had failed"
    if write.invoke_ns >= _end(read):
        return " before it was written"
    return " with a different value" if write.value != seen.value else ""


def _vanished(history: History, write: Operation, plain: Focus) -> Focus:
    """Return the focus on a version that was replaced by a write that had not read it."""
    missed = write.write_id or ""
    of_key = [op for op in history.operations if op.key == write.key and op.write_id]
    return replace(
        plain,
        headline=f"⟦{missed}⟧ was lost",
        until_ns=history.settle_end_ns,
        operations=of_key,
        versions={missed: "missed"},
        version_dropped=True,
    )


def _piled(history: History) -> list[Operation]:
    """Return a write, and a read that returns it as a sibling of the version it replaced."""
    writes = {op.write_id: op for op in history.operations if op.based_on}
    for read in history.operations:
        seen = {version.write_id for version in read.live}
        for write_id in seen:
            if write_id in writes and writes[write_id].based_on[0] in seen:
                return [writes[write_id], read]
    return []


def _overlooked(history: History, read: Operation) -> Operation:
    """Return the last write that was acknowledged before a read began."""
    before = [
        op
        for op in history.operations
        if op.kind.is_write and op.key == read.key and _was_done(op, read)
    ]
    return max(before, key=_end, default=read)


def _differing(history: History, plain: Focus) -> Focus:
    """Return the focus on diverged replicas: the newest version and the replicas without it."""
    stored = {
        replica.node: [version.write_id for version in replica.versions]
        for replica in history.contents
        if replica.key == plain.key and replica.owner
    }
    writes = {op.write_id: op for op in history.operations if op.write_id}
    known = {
        write_id for versions in stored.values() for write_id in versions if write_id in writes
    }
    newest = max(known, key=lambda write_id: writes[write_id].invoke_ns, default="")
    lacking = sorted(node for node, versions in stored.items() if newest not in versions)
    subject = (
        phrases.listed(lacking) if len(lacking) < 4 else f"{len(lacking)} of {len(stored)} replicas"
    )
    plain.headline = f"At the end {subject} {'lacks' if len(lacking) == 1 else 'lack'} ⟦{newest}⟧"
    older = [write_id for node in lacking[:3] for write_id in stored[node]]
    focus = _about(history, [writes[newest]] if newest else [], plain, [newest], older)
    focus.nodes = history.nodes
    focus.news = [*_news(history, focus)]
    focus.news += [News(plain.until_ns, node, f"lacks ⟦{newest}⟧") for node in lacking[:1]]
    return focus


def _served(history: History, about: str, plain: Focus) -> list[Focus]:
    """Return focuses on the first unserved requests, or else on the slowest request."""
    kinds = [True] if "write" in about else [False] if "read" in about else [True, False]
    load = [op for op in history.operations if op.phase is not Phase.FINAL]
    load = [operation for operation in load if not operation.is_preload]
    requests = [op for op in load if op.kind.is_write in kinds] or load
    unserved = [op for op in requests if op.outcome is not Outcome.OK]
    if any(_found_no_leader(history, op) for op in unserved):
        return [_split(history, plain)]
    # Prefer timeouts: a broken connection does not indicate a bug.
    timed_out = [op for op in unserved if _has_timed_out(history, op)] or unserved
    if not timed_out:
        longest = max(requests, key=lambda op: _end(op) - op.invoke_ns, default=None)
        return [] if longest is None else [_asked(history, longest, plain)]
    result = []
    for op in timed_out[:4]:
        action = f"write ⟦{op.write_id}⟧" if op.kind.is_write else f"read {op.key}"
        headline = f"{op.client} tried to {action} and was not served"
        result.append(_asked(history, op, replace(plain, headline=headline, unserved=True)))
    return result


def _found_no_leader(history: History, operation: Operation) -> bool:
    """Return whether an operation was rejected by a node that knew of no leader."""
    if operation.error != NotLeader.__name__:
        return False
    for event in reversed(history.events):
        is_earlier = event.node == operation.node and event.time_ns <= _end(operation)
        if is_earlier and event.name in ("role_changed", "node_started"):
            return not event.fields.get("leader")
    return True


def _has_timed_out(history: History, operation: Operation) -> bool:
    """Return whether an operation timed out, as opposed to losing its connection in a crash."""
    if operation.error != Indefinite.__name__:
        return operation.error == QuorumTimeout.__name__
    return not any(
        fault.takes_down
        and operation.node in fault.nodes
        and fault.injected_ns is not None
        and operation.invoke_ns <= fault.injected_ns <= _end(operation)
        for fault in history.faults
    )


def _spread(history: History, plain: Focus) -> Focus:
    """Return the focus on the messages that the first write caused."""
    write = next(op for op in history.operations if op.kind.is_write)
    focus = _asked(history, write, replace(plain, unserved=True))
    focus.until_ns += SPREAD_NS
    return focus


def _asked(history: History, it: Operation, plain: Focus) -> Focus:
    plain = replace(plain, key=it.key, until_ns=it.complete_ns or history.load_end_ns)
    return _about(
        history, [it], plain, [it.write_id or ""], [version.write_id for version in it.live]
    )


def _about(
    history: History,
    operations: list[Operation],
    plain: Focus,
    missed: Sequence[str],
    found: Sequence[str],
) -> Focus:
    """Return ``plain`` completed with the nodes, versions and events of ``operations``."""
    nodes = dict.fromkeys(node for op in operations for node in (op.node, *op.replicas) if node)
    kinds = dict.fromkeys(found, "found") | dict.fromkeys(missed, "missed")
    written = [op.write_id for op in history.operations if op.write_id in kinds]
    focus = replace(
        plain,
        operations=operations,
        nodes=[*nodes],
        versions={write_id: kinds[write_id] for write_id in written if write_id},
    )
    focus.news = [*_news(history, focus)]
    return focus


def _failed(history: History, causes: Sequence[str]) -> Focus:
    """Return the focus on the steps before an exception, or else on a failed election."""
    problem = history.problems[0]
    until_ns = max([history.settle_end_ns, *(event.time_ns for event in history.events)])
    plain = Focus(problem, problem, [*causes], until_ns)
    return replace(plain, failed=True, fallback=_split(history, plain))


def _split(history: History, plain: Focus) -> Focus:
    """Return the focus on an election without a winner, preferring simultaneous candidates."""
    candidacies = [event for event in history.events if _role(event) == "candidate"]
    for position, first in enumerate(candidacies):
        rivals = [
            event
            for event in candidacies[position:]
            if event.time_ns < first.time_ns + SAME_TIME_NS
        ]
        if len({event.node for event in rivals}) > 1:
            candidacies = rivals
            break
    role_changes = [(event.time_ns, event.node) for event in candidacies[:4]]
    until_ns = role_changes[0][0] + SAME_TIME_NS if role_changes else plain.until_ns
    return replace(plain, role_changes=role_changes, until_ns=until_ns, unserved=True)


def ruled(history: History, breaks: Callable[[History], str], said: str) -> Focus:
    """Return the focus on the first and last event of a minimal range that violates a rule."""
    events = history.events

    def is_violated(start: int, end: int) -> bool:
        history.events = events[start:end]
        try:
            return bool(breaks(history))
        finally:
            history.events = events

    end = _least(len(events), lambda count: is_violated(0, count))
    begin = end - _least(end, lambda count: is_violated(end - count, end))
    proof = [events[begin], *events[max(begin + 1, end - 1) : end]] if events else []
    return _led(history, proof, Focus(said, said, [], history.settle_end_ns), elected=True)


def _least(most: int, holds: Callable[[int], bool]) -> int:
    """Return the least number up to ``most`` that satisfies the monotonic predicate ``holds``."""
    low, high = 0, most
    while low < high:
        middle = (low + high) // 2
        low, high = (low, middle) if holds(middle) else (middle + 1, high)
    return low


def _led(
    history: History, leaders: Sequence[NodeEvent], plain: Focus, elected: bool = False
) -> Focus:
    """Return the focus on the election of the last of ``leaders``; with ``elected``, of all."""
    role_changes = []
    for leader in leaders:
        candidacies_ns = [
            event.time_ns
            for event in history.events
            if (event.node, _role(event)) == (leader.node, "candidate")
            and event.time_ns <= leader.time_ns
        ]
        if elected or leader is leaders[-1]:
            role_changes += [(at_ns, leader.node) for at_ns in candidacies_ns[-1:]]
        role_changes.append((leader.time_ns, leader.node))
    return replace(
        plain,
        role_changes=role_changes,
        until_ns=role_changes[-1][0] if role_changes else plain.until_ns,
    )


def _role(event: NodeEvent) -> str:
    return str(event.fields.get("role", "")) if event.name == "role_changed" else ""


def _news(history: History, focus: Focus) -> Iterator[News]:
    """Yield crashes, partitions and leader changes during the focus or in effect at its start."""
    start_ns = min((op.invoke_ns for op in focus.operations), default=0)
    items = []
    for fault in history.faults:
        if fault.injected_ns is None or not (fault.takes_down or fault.kind == "partition"):
            continue
        down = fault.takes_down
        for node in fault.nodes:
            if down:
                items.append(News(fault.injected_ns, node, "crashes", down))
            else:
                items.append(News(fault.injected_ns, node, "is isolated", kind="isolated"))
            if fault.healed_ns is not None and not down:  # a restart is a step of its own
                items.append(News(fault.healed_ns, node, "is reconnected"))
            if down and fault.injected_ns < start_ns < (fault.healed_ns or focus.until_ns):
                yield News(0, node, "is down", down)
    for event in history.events:
        if _role(event) == "leader":
            text = f"leads term {event.number('term')}"
            items.append(News(event.time_ns, event.node, text, kind="elected"))
    items.sort(key=_time)
    before = {item.node: item for item in items if item.at_ns < start_ns}  # latest per node
    yield from (before[node] for node in before if node in focus.nodes and before[node].kind)
    inside = [item for item in items if start_ns <= item.at_ns <= focus.until_ns]
    own = [item for item in inside if item.node in focus.nodes or item.kind == "elected"]
    yield from own[-NEWS_MAX:]


def _time(news: News) -> int:
    return news.at_ns


def _marks(names: Iterable[str]) -> str:
    return " and ".join(f"⟦{name}⟧" for name in names)


def _end(operation: Operation) -> int:
    return operation.complete_ns or operation.invoke_ns


def _was_done(operation: Operation, later: Operation) -> bool:
    """Return whether ``operation`` was acknowledged by the time ``later`` was invoked."""
    return operation.outcome is Outcome.OK and _end(operation) <= later.invoke_ns
