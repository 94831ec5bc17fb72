"""Describes each event of a mechanism's trace: in a sentence, and with marks for its diagram."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from replication.analysis.records.traces import TraceEvent
from replication.wording.amounts import format_duration_ns
from replication.wording.phrases import join_names, pluralize, upper_first

Values = Mapping[str, str]  # the name of each value, by write id
_HASH_DIGITS_MIN = 4
INFORMED, UNINFORMED = "informed", "uninformed"  # the two columns of a diagram of gossip


@dataclass(frozen=True, slots=True)
class EventText:
    """An event as a sentence, and as a label and arrows in a sequence diagram."""

    sentence: str
    label: str = ""
    arrows: Sequence[tuple[str, str, str]] = ()  # sender, receiver and label


def describe_trace_event(event: TraceEvent, values: Values) -> EventText:
    describers: tuple[Callable[[TraceEvent, Values], EventText | None], ...]
    describers = _fault, _request, _election, _split_brain, _repair, _gossip, _conflict
    for describe in describers:
        if text := describe(event, values):
            return text
    # A later release may store kinds that this one does not know.
    return EventText(f"{event.node}: {event.kind}.", event.kind)


def _verb(subjects: Sequence[str], singular: str, plural: str) -> str:
    return f"{join_names(subjects)} {singular if len(subjects) == 1 else plural}"


def _value(name: str) -> str:
    """Return 'value A' for a letter, and a quoted value as it is."""
    return name if name.startswith('"') else f"value {name}"


def _fault(event: TraceEvent, values: Values) -> EventText | None:
    node, fields, nodes = event.node, event.fields, [event.node, *event.peers]
    match event.kind:
        case "crashed":
            return EventText(f"{_verb(nodes, 'crashes', 'crash')}.", "crashes")
        case "wiped":
            text = _verb(nodes, "crashes and loses its disk", "crash and lose their disks")
            return EventText(f"{text}.", "loses its disk")
        case "restarted":
            state = " with an empty disk" if fields["is_empty"] else ""
            return EventText(f"{node} restarts{state}.", "restarts")
        case "partitioned":
            one, other = map(join_names, fields["sides"])
            label = " | ".join(", ".join(side) for side in fields["sides"])
            return EventText(f"A network partition separates {one} from {other}.", label)
        case "healed":
            return EventText("The partition heals.", "partition heals")
        case "fault":
            return EventText(f"A fault begins: {fields['words']}.", "fault begins")
        case "fault-ended":
            return EventText(f"A fault ends: {fields['words']}.", "fault ends")
    return None


def _request(event: TraceEvent, values: Values) -> EventText | None:
    node, peers, fields = event.node, event.peers, event.fields
    value, key = values.get(fields.get("write", ""), ""), fields.get("key")
    match event.kind:
        case "write-sent":
            via = " at the leader" if fields.get("is_leader") else ", through the coordinator"
            text = f"Client {node} writes {_value(value)} to the key {key}{via} {peers[0]}."
            if replicas := fields["replicas"]:
                noun = "replica is" if len(replicas) == 1 else "replicas are"
                text += f" The key's N = {len(replicas)} {noun} {join_names(replicas)}."
            return EventText(text, "", [(node, peers[0], f"write {value}")])
        case "acknowledged":
            text = f"{node} acknowledges {value} to {fields['client']}."
            if peers:
                stored = f"{_quorum(event, 'W', 'has', 'have')} stored {value}"
                text = f"{stored}, so {node} acknowledges the write."
            arrows = [(peer, node, "stored") for peer in peers if peer != node]
            return EventText(text, "", [*arrows, (node, fields["client"], "acknowledged")])
        case "read-sent":
            reader = upper_first(_reader(node, fields["is_final"]))
            scope = " from all its replicas" if fields["is_of_all"] else ""
            text = f"{reader} reads {key}{scope}, through the coordinator {peers[0]}."
            return EventText(text, "", [(node, peers[0], "read")])
        case "read-answered" | "read-later":
            result, label = _read_result(event, values)
            if event.kind == "read-answered":
                text = f"{_quorum(event, 'R', 'has', 'have')} answered, so {node} returns {result}."
            else:
                reader = upper_first(_reader(fields["client"], fields["is_final"]))
                text = f"{reader} reads {key} at {node}, and gets {result}."
            arrows = [(peer, node, "answer") for peer in peers if peer != node]
            return EventText(text, "", [*arrows, (node, fields["client"], label)])
    return None


def _reader(client: str, is_final: bool) -> str:
    return "after the workload, a client" if is_final else f"client {client}"


def _quorum(event: TraceEvent, letter: str, singular: str, plural: str) -> str:
    """Return the subject and the verb of a sentence about the nodes that a request waited for."""
    fallbacks, size = event.fields["fallbacks"], event.fields["quorum"]
    names = [node for node in event.peers if node not in fallbacks]
    if fallbacks:
        names.append(f"the fallback node{'s' * (len(fallbacks) > 1)} {join_names(fallbacks)}")
    subject = join_names(names) if names[0] in event.peers else upper_first(join_names(names))
    needed = f" ({letter} = {size})" if size else ""
    return f"{subject}{needed} {singular if len(event.peers) == 1 else plural}"


def _read_result(event: TraceEvent, values: Values) -> tuple[str, str]:
    """Return what a read returned, for a sentence and for an arrow."""
    fields = event.fields
    returned = [values[write_id] for write_id in fields["returned"]]
    missing = join_names([values[write_id] for write_id in fields["missing"]], conjunction="or")
    parts = [*returned]
    if others := fields["others"]:
        adjective = "older" if fields.get("is_stale") else "other"
        one = "an older value" if fields.get("is_stale") else "another value"
        parts.append(one if others == 1 else f"{others} {adjective} values (siblings)")
    text = join_names(parts) or "no value"
    if missing:
        text += f" instead of {missing}" if not returned else f", but not {missing}"
    return text, join_names(returned) or f"not {missing}"


def _election(event: TraceEvent, values: Values) -> EventText | None:
    node, peers, fields = event.node, event.peers, event.fields
    match event.kind:
        case "heartbeat":
            text = f"{node} receives the last heartbeat that the leader {peers[0]} has sent to it."
            return EventText(text, "", [(peers[0], node, "last heartbeat")])
        case "timed-out":
            silence = format_duration_ns(fields["silence_ns"])
            text = f"{node}'s election timeout expires, after {silence} without a heartbeat."
            return EventText(text, "timeout")
        case "campaigned":
            text = f"{node} becomes a candidate for term {fields['term']}, and asks for votes."
            if fields["had_pre_vote"]:
                text = f"After a successful trial vote (pre-vote), {text}"
            return EventText(text, "candidate")
        case "voted":
            candidate, votes = fields["candidate"], len(peers) + 1
            text = f"{_verb(peers, 'votes', 'vote')} for {candidate}."
            if 0 < fields["nodes"] < 2 * votes:
                text += f" With its own, it has a majority: {votes} of {fields['nodes']} votes."
            return EventText(text, "", [(voter, candidate, "vote") for voter in peers])
        case "elected":
            text = f"{node} becomes the leader of term {fields['term']}, in place of {peers[0]}."
            return EventText(text, f"leader of term {fields['term']}")
        case "redirected":
            value, redirects = values[fields["write"]], fields["redirects"]
            times = "once" if redirects == 1 else f"{redirects:,} times"
            text = (
                f"Client {node} had sent its write of {_value(value)} to {peers[0]}. Nodes that "
                f"were not the leader have refused it {times}, and the client now sends it to the "
                f"new leader {peers[1]}."
            )
            return EventText(text, "", [(node, peers[1], f"write {value} again")])
        case "rejoined":
            text = f"The old leader {node} learns of term {fields['term']}, and follows {peers[0]}."
            return EventText(text, f"follows {peers[0]}")
    return None


def _split_brain(event: TraceEvent, values: Values) -> EventText | None:
    node, fields = event.node, event.fields
    value = values.get(fields.get("write", ""), "")
    match event.kind:
        case "went-alone":
            text = (
                f"The leader {node} gives up waiting for its followers, and switches to "
                "asynchronous replication."
            )
            return EventText(text, "stops waiting")
        case "new-leader-acknowledged" | "old-leader-acknowledged":
            subject = f"The new leader {node}"
            if event.kind == "old-leader-acknowledged":
                subject = f"{node} still acts as the leader of term {fields['term']}, and"
            text = f"{subject} acknowledges a write of {_value(value)} to the key {fields['key']}."
            return EventText(text, "", [(node, fields["client"], f"acknowledges {value}")])
        case "truncated":
            entries = pluralize(fields["entries"], "log entry", "log entries")
            text = f"{node} discards {entries} that the new leader lacks, including {value}."
            return EventText(text, f"discards {value}")
    return None


def _repair(event: TraceEvent, values: Values) -> EventText | None:
    node, peers, fields = event.node, event.peers, event.fields
    value = values.get(fields.get("write", ""), "")
    match event.kind:
        case "suspected":
            return EventText(f"{node} suspects that {peers[0]} is down.", f"suspects {peers[0]}")
        case "hint-stored":
            text = f"{node} stores a hint, which reminds it to send {value} to {peers[0]} later."
            if fields["is_fallback"]:
                text = (
                    f"{node} is not a replica of the key, but stores {value} as a fallback node, "
                    f"with a hint that it is meant for {peers[0]}."
                )
            sender = fields["coordinator"]
            arrows = [(sender, node, value)] if sender != node else []
            return EventText(text, f"hint for {peers[0]}", arrows)
        case "hint-delivered":
            text = f"{node} can reach {peers[0]}, and hands the hinted write over to it."
            label = "hinted write"
            if not fields["is_only_write"]:
                text = (
                    f"{node} can reach {peers[0]}, and has now handed over the latest values of "
                    "all the keys for which it had hints."
                )
                label = "hinted keys"
            return EventText(text, "", [(node, peers[0], label)])
        case "hint-refused":
            reason = "has no room for more hints"
            if fields["reason"] == "window":
                reason = f"has not heard from {peers[0]} for longer than the hint window"
            text = (
                f"{peers[0]} misses a write of {fields['key']}. {node} stores no hint, because it"
            )
            return EventText(f"{text} {reason}.", "no hint")
        case "final-state":
            text = f"At the end, {_verb(peers, 'has', 'have')} {value}"
            if lacking := fields["lacking"]:
                text += f", but {_verb(lacking, 'still lacks', 'still lack')} it."
                return EventText(text, f"lacks {value}")
            return EventText(f"{text}, so no replica is out of date.", f"all have {value}")
        case "hashes-differed":
            return _hash_comparison(event)
        case "keys-received":
            first, count = fields["keys"][0], fields["count"]
            text = f"{peers[0]} sends {node} its version of {first}"
            if fields["is_traced"]:
                text = f"In that leaf, the key {first} differs, so {peers[0]} sends it to {node}"
            if count > 1:
                more = [f"{count - len(fields['keys'])} more"] * (count > len(fields["keys"]))
                text += f", in one batch with {join_names([*fields['keys'][1:], *more])}"
            return EventText(f"{text}.", "", [(peers[0], node, pluralize(count, "key"))])
        case "repaired":
            keys = pluralize(fields["count"], "key")
            return EventText(
                f"By now, anti-entropy has repaired {keys} on {node}.", f"{keys} in all"
            )
    return None


def _hash_comparison(event: TraceEvent) -> EventText:
    node, peer, fields = event.node, event.peers[0], event.fields
    own, theirs, digits = fields["hash"], fields["peer_hash"], _HASH_DIGITS_MIN
    while own[:digits] == theirs[:digits] and digits < len(own):
        digits += 1
    own, theirs = own[:digits], theirs[:digits]
    hashes = ", ".join(f"{text} on {name}" for name, text in sorted([(node, own), (peer, theirs)]))
    level, count = fields["level"], fields["hashes_sent"]
    reply, label = f"its {count} child hashes", f"{count} hashes"
    if fields["is_leaf"]:
        reply, label = "the hashes of its keys", "key hashes"
    subject = f"Level {level}: the hash of a {'leaf' if fields['is_leaf'] else 'child'} differs"
    note = f"{own} \N{NOT EQUAL TO} {theirs}"
    if skipped := fields.get("skipped_subtrees"):
        noun, plural = ("leaf", "leaves") if fields["is_leaf"] else ("subtree", "subtrees")
        keys = pluralize(fields["skipped_keys"], "key")
        subject = (
            f"Level {level}: {node} skips {pluralize(skipped, noun, plural)} ({keys}) with equal "
            "hashes. Another hash differs"
        )
        note = f"skips {keys}"
    if level == 0:
        subject = (
            f"{node} and {peer} compare their Merkle trees of key range {fields['partition']}. "
            "The hash of the root differs"
        )
    text = f"{subject} ({hashes}), so {node} sends {reply}."
    return EventText(text, note, [(node, peer, label)])


def _gossip(event: TraceEvent, values: Values) -> EventText | None:
    node, peers, fields = event.node, event.peers, event.fields
    match event.kind:
        case "probe-missed":
            text = f"{node} gets no answer to a probe of {peers[0]}, and suspects that it is down."
            return EventText(text, f"{node} suspects {peers[0]}")
        case "announced":
            text = (
                f'{node} hears of the suspicion, and starts the update "{node} is alive". '
                f"1 of {fields['nodes']:,} nodes knows it."
            )
            return EventText(text, f"only {node} knows")
        case "round-ended":
            informed, nodes = fields["informed"], fields["nodes"]
            count = f"all {nodes:,}" if informed == nodes else f"{informed:,} of {nodes:,}"
            verb = "knows" if informed == 1 else "know"
            text = f"After round {fields['round']}, {count} nodes {verb} it."
            label = f"round {fields['round']}: {count} {verb}"
            return EventText(text, "", [(INFORMED, UNINFORMED, label)])
    return None


def _conflict(event: TraceEvent, values: Values) -> EventText | None:
    if event.kind not in ("discarded", "kept-both"):
        return None
    node, fields = event.node, event.fields
    own, other = values[fields["own"]], values[fields["other"]]
    arrows = [(event.peers[0], node, other)]
    if event.kind == "kept-both":
        text = f"{node} now has both {own} and {other}. Neither replaces the other, so it keeps"
        return EventText(f"{text} both as siblings.", "keeps both", arrows)
    lead_ns = fields["lead_ns"]
    reason = f"is {format_duration_ns(lead_ns)} later" if lead_ns else "wins a tie"
    text = (
        f"{other} is replicated to {node}, which has {own}. The timestamp of {other} {reason}, "
        f"so {node} keeps {other} and discards {own} (last-write-wins)."
    )
    return EventText(text, f"discards {own}", arrows)
