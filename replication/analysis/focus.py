"""What to explain of a run that went wrong: a broken promise, a missed measure, or who failed."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from replication.analysis import words
from replication.analysis.calls import first_sentence
from replication.analysis.findings import SideFindings, Witness
from replication.analysis.story import Focus, News
from replication.history import History, NodeEvent, Operation, Outcome, Phase

NEWS_MAX = 6
SPREAD_NS = 20_000_000  # of a write: how long to watch where it goes
SAME_TIME_NS = 20_000_000


def focuses(
    side: SideFindings, history: History, about: str, said: str, causes: Sequence[str]
) -> list[Focus]:
    """Return what could explain that ``about``, a check or a measure, was missed.

    ``said`` and ``causes`` are the words of the verdict. Each focus alone is an explanation.
    """
    finding = side.findings.get(about)
    if history.problems:
        return [_failed(history, causes)]
    if finding is not None and finding.witnesses:
        return [witnessed(history, each) for each in finding.witnesses]
    plain = Focus(said, said, [*causes], history.settle_end_ns)
    if about == "terms":
        leaders = [each for each in history.events if _role(each) == "leader"][:2]
        if len(leaders) > 1:
            first, second = leaders
            plain.headline = f"{second.node} took the lead although {first.node} led"
        return [_led(history, leaders, plain)]
    if about == "stale-reads" and side.staleness.worst:
        by_index = {each.index: each for each in history.operations}
        reads = [by_index[each.operation] for each in side.staleness.worst]
        return [_read(history, [_overlooked(history, each), each], plain) for each in reads]
    if about == "most-siblings" and (pair := _piled(history)):
        return [_read(history, pair, plain)]
    if about == "messages":
        return [_spread(history, plain)]
    return _served(history, about, plain)


def witnessed(history: History, witness: Witness) -> Focus:
    """Return what a witness proves."""
    until_ns = witness.at_ns or history.settle_end_ns
    said = first_sentence(witness)
    plain = Focus(said, witness.words, witness.causes[:2], until_ns, witness.key)
    if not witness.operations:
        return _differing(history, plain)
    proof = proof_of(history, witness)
    if len(proof) > 1 and proof[-1].kind.is_write:
        return _vanished(history, proof[0], plain)
    return _read(history, proof, plain)


def proof_of(history: History, witness: Witness) -> list[Operation]:
    """Return the operations of a witness in the order in which they ended, and the wrong one last.

    What proves a wrong answer may end after it: a write that was read before it was acknowledged.
    """
    by_index = {each.index: each for each in history.operations}
    proof = sorted((by_index[each] for each in witness.operations if each in by_index), key=_end)
    reads = [each for each in proof if not each.kind.is_write]
    told = [each for each in reads if witness.at_ns in (each.invoke_ns, each.complete_ns)]
    wrong = [*proof, *reads, *told][-1:]
    return [each for each in proof if each not in wrong] + wrong


def _read(history: History, proof: Sequence[Operation], plain: Focus) -> Focus:
    """Return why the last operation, a read, did not see what those before it tell of.

    What was wrong may be another thing: with all the keys that it read, or with a compare-and-set.
    Then the headline stays as it is.
    """
    *before, wrong = proof
    found = [each.write_id for each in wrong.live]
    of_key = [each for each in before if each.key == wrong.key]
    known = {each.write_id for each in of_key if each.write_id}
    known |= {version.write_id for each in of_key for version in each.live}
    missed = sorted(known - {*found})
    was, got, headline = _marks(missed[:1]) or "a write", _marks(found[:2]), plain.headline
    if wrong.phase is Phase.FINAL:
        headline = f"{was} was acknowledged and is lost" + (f": {got} is there" if got else "")
    elif not missed:
        if odd := _oddly(history, wrong):
            headline = f"{wrong.client} read {got}{odd}"
        if before and (replaced := {*before[-1].based_on} & {*found}):
            found = [min(replaced), before[-1].write_id or ""]
            headline = f"{_marks(found[1:])} replaced {_marks(found[:1])}, and {headline}"
    else:
        done = [each for each in before if _was_done(each, wrong)]
        what = f"read the old {got}" if got else "found nothing"
        if any(each.write_id in missed for each in done):
            headline = f"{wrong.client} {what} after {was} was acknowledged"
        elif any(version.write_id in missed for each in done for version in each.live):
            headline = f"{wrong.client} {what} after {was} was read"
    plain = replace(plain, headline=headline, until_ns=wrong.complete_ns or plain.until_ns)
    followed = [each for each in before if each.write_id not in found or not missed] + [wrong]
    return _about(history, followed, plain, missed, found)


def _oddly(history: History, read: Operation) -> str:
    """Return what is odd about a value that no newer one speaks against, "" if nothing is."""
    if len(read.live) != 1:
        return " at once" if read.live else ""
    [seen] = read.live
    write = next((each for each in history.operations if each.write_id == seen.write_id), None)
    if write is None:
        return ", which nobody wrote"
    if write.key != read.key:
        return f" of {read.key}, which was written to {write.key}"
    if write.outcome is Outcome.FAIL:
        return ", whose write had failed"
    if write.invoke_ns >= _end(read):
        return " before it was written"
    return " with another value" if write.value != seen.value else ""


def _vanished(history: History, write: Operation, plain: Focus) -> Focus:
    """Return where a version was dropped for another one whose writer had not read it."""
    missed = write.write_id or ""
    of_key = [each for each in history.operations if each.key == write.key and each.write_id]
    return replace(
        plain,
        headline=f"⟦{missed}⟧ vanished",
        until_ns=history.settle_end_ns,
        operations=of_key,
        versions={missed: "missed"},
        drops=True,
    )


def _piled(history: History) -> list[Operation]:
    """Return a write and a later read that shows it together with what it had replaced."""
    writes = {each.write_id: each for each in history.operations if each.based_on}
    for read in history.operations:
        seen = {each.write_id for each in read.live}
        for name in seen:
            if name in writes and writes[name].based_on[0] in seen:
                return [writes[name], read]
    return []


def _overlooked(history: History, read: Operation) -> Operation:
    """Return the last write that was acknowledged before a read began."""
    before = [
        each
        for each in history.operations
        if each.kind.is_write and each.key == read.key and _was_done(each, read)
    ]
    return max(before, key=_end, default=read)


def _differing(history: History, plain: Focus) -> Focus:
    """Return why replicas stay different: one that has the newest version, and some without."""
    held = {
        each.node: [version.write_id for version in each.versions]
        for each in history.contents
        if each.key == plain.key and each.owner
    }
    writes = {each.write_id: each for each in history.operations if each.write_id}
    known = {each for versions in held.values() for each in versions if each in writes}
    newest = max(known, key=lambda each: writes[each].invoke_ns, default="")
    lacking = sorted(node for node, versions in held.items() if newest not in versions)
    who = words.listed(lacking) if len(lacking) < 4 else f"{len(lacking)} of {len(held)} replicas"
    plain.headline = f"At the end {who} {'lacks' if len(lacking) == 1 else 'lack'} ⟦{newest}⟧"
    found = [one for each in lacking[:3] for one in held[each]]
    focus = _about(history, [writes[newest]] if newest else [], plain, [newest], found)
    focus.nodes = history.nodes
    focus.news = [*_news(history, focus)]
    focus.news += [News(plain.until_ns, each, f"lacks ⟦{newest}⟧") for each in lacking[:1]]
    return focus


def _served(history: History, about: str, plain: Focus) -> list[Focus]:
    """Return the first requests that were not served, or the one that took longest."""
    kinds = [True] if "write" in about else [False] if "read" in about else [True, False]
    load = [each for each in history.operations if each.phase is not Phase.FINAL]
    load = [operation for operation in load if not operation.is_preload]
    asked = [each for each in load if each.kind.is_write in kinds] or load
    unserved = [each for each in asked if each.outcome is not Outcome.OK]
    if any("no leader is known" in (each.message or "") for each in unserved):
        return [_split(history, plain)]
    # That a connection broke is the fault of nobody.
    waited = [each for each in unserved if "in time" in (each.message or "")] or unserved
    if not waited:
        longest = max(asked, key=lambda each: _end(each) - each.invoke_ns, default=None)
        return [] if longest is None else [_asked(history, longest, plain)]
    found = []
    for each in waited[:4]:
        what = f"write ⟦{each.write_id}⟧" if each.kind.is_write else f"read {each.key}"
        headline = f"{each.client} asked to {what}, and was not served"
        found.append(_asked(history, each, replace(plain, headline=headline, unserved=True)))
    return found


def _spread(history: History, plain: Focus) -> Focus:
    """Return where the first write went."""
    write = next(each for each in history.operations if each.kind.is_write)
    found = _asked(history, write, replace(plain, unserved=True))
    found.until_ns += SPREAD_NS
    return found


def _asked(history: History, it: Operation, plain: Focus) -> Focus:
    plain = replace(plain, key=it.key, until_ns=it.complete_ns or history.load_end_ns)
    return _about(history, [it], plain, [it.write_id or ""], [each.write_id for each in it.live])


def _about(
    history: History,
    operations: list[Operation],
    plain: Focus,
    missed: Sequence[str],
    found: Sequence[str],
) -> Focus:
    """Return the focus with what follows from its operations."""
    nodes = dict.fromkeys(each for it in operations for each in (it.node, *it.replicas) if each)
    kinds = dict.fromkeys(found, "found") | dict.fromkeys(missed, "missed")
    written = [each.write_id for each in history.operations if each.write_id in kinds]
    focus = replace(
        plain,
        operations=operations,
        nodes=[*nodes],
        versions={each: kinds[each] for each in written if each},
    )
    focus.news = [*_news(history, focus)]
    return focus


def _failed(history: History, causes: Sequence[str]) -> Focus:
    """Return the steps before code raised, or why nobody leads."""
    said = history.problems[0]
    until_ns = max([history.settle_end_ns, *(each.time_ns for each in history.events)])
    plain = Focus(said, said, [*causes], until_ns)
    return replace(plain, failed=True) if " failed after " in said else _split(history, plain)


def _split(history: History, plain: Focus) -> Focus:
    """Return an election that nobody won: who stood, and at the same time."""
    stood = [each for each in history.events if _role(each) == "candidate"]
    for place, first in enumerate(stood):
        rivals = [each for each in stood[place:] if each.time_ns < first.time_ns + SAME_TIME_NS]
        if len({each.node for each in rivals}) > 1:
            stood = rivals
            break
    moments = [(each.time_ns, each.node) for each in stood[:4]]
    until_ns = moments[0][0] + SAME_TIME_NS if moments else plain.until_ns
    return replace(plain, moments=moments, until_ns=until_ns, unserved=True)


def ruled(history: History, breaks: Callable[[History], str], said: str) -> Focus:
    """Return the events that break a rule: the last one, and the first that it needs."""
    events = history.events

    def broken(start: int, end: int) -> bool:
        history.events = events[start:end]
        try:
            return bool(breaks(history))
        finally:
            history.events = events

    end = _least(len(events), lambda count: broken(0, count))
    begin = end - _least(end, lambda count: broken(end - count, end))
    proof = [events[begin], *events[max(begin + 1, end - 1) : end]] if events else []
    return _led(history, proof, Focus(said, said, [], history.settle_end_ns), elected=True)


def _least(most: int, holds: Callable[[int], bool]) -> int:
    """Return the least number for which it holds, as for all above it, up to ``most``."""
    low, high = 0, most
    while low < high:
        middle = (low + high) // 2
        low, high = (low, middle) if holds(middle) else (middle + 1, high)
    return low


def _led(
    history: History, leaders: Sequence[NodeEvent], plain: Focus, elected: bool = False
) -> Focus:
    """Return how the last of these nodes came to lead; if ``elected``, how all of them did."""
    moments = []
    for led in leaders:
        stood = [
            each.time_ns
            for each in history.events
            if (each.node, _role(each)) == (led.node, "candidate") and each.time_ns <= led.time_ns
        ]
        if elected or led is leaders[-1]:
            moments += [(at_ns, led.node) for at_ns in stood[-1:]]
        moments.append((led.time_ns, led.node))
    return replace(plain, moments=moments, until_ns=moments[-1][0] if moments else plain.until_ns)


def _role(event: NodeEvent) -> str:
    return str(event.fields.get("role", "")) if event.name == "role_changed" else ""


def _news(history: History, focus: Focus) -> Iterator[News]:
    """Yield who died, was cut off or took the lead meanwhile, and who was down already."""
    start_ns = min((each.invoke_ns for each in focus.operations), default=0)
    found, lasting = [], {"is cut off"}
    for fault in history.faults:
        if fault.injected_ns is None or not (fault.takes_down or fault.kind == "partition"):
            continue
        down = fault.takes_down or None
        for node in fault.nodes:
            found.append(News(fault.injected_ns, node, "dies" if down else "is cut off", down))
            if fault.healed_ns is not None and not down:  # a restart is a step of its own
                found.append(News(fault.healed_ns, node, "is back"))
            if down and fault.injected_ns < start_ns < (fault.healed_ns or focus.until_ns):
                yield News(0, node, "is down", down)
    for event in history.events:
        if _role(event) == "leader":
            found.append(News(event.time_ns, event.node, f"leads term {event.number('term')}"))
            lasting.add(found[-1].words)
    found.sort(key=_time)
    before = {each.node: each for each in found if each.at_ns < start_ns}  # the last of each
    yield from (before[e] for e in before if e in focus.nodes and before[e].words in lasting)
    inside = [each for each in found if start_ns <= each.at_ns <= focus.until_ns]
    own = [e for e in inside if e.node in focus.nodes or e.words.startswith("leads")]
    yield from own[-NEWS_MAX:]


def _time(news: News) -> int:
    return news.at_ns


def _marks(names: Iterable[str]) -> str:
    return " and ".join(f"⟦{each}⟧" for each in names)


def _end(operation: Operation) -> int:
    return operation.complete_ns or operation.invoke_ns


def _was_done(operation: Operation, later: Operation) -> bool:
    """Whether it had been acknowledged when the later one began."""
    return operation.outcome is Outcome.OK and _end(operation) <= later.invoke_ns
