"""Matches replies to client requests, for the checks of the two labs on quorums."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import product
from types import ModuleType

from replication.lab.events import Event, Operation, Run, is_older
from replication.lab.scripted import ScriptedNode, SentMessages
from replication.replica import MS, Value

PROMPT_NS = 50 * MS  # a coordinator may give up on a request that is older
Replies = Mapping[Operation, Mapping[str, Sequence[Value | None]]]


def track_replies(
    run: Run, lab: ModuleType, *, own_only: bool = False
) -> Iterator[tuple[Event, Replies]]:
    """Yield each event with the replies on which each request may rely so far, by replica.

    A write may rely on any reply that shows its value or a newer one. A read may rely on the
    reply to any Ask for its key that was sent after the read arrived. With ``own_only``, only the
    replies to the request's own messages count.

    Each replica has a list of values, oldest first: one that receives a read twice may report two
    values, and the coordinator may use either.
    """
    requests: dict[tuple[str, str], list[Operation]] = defaultdict(list)  # by coordinator and key
    replies: dict[Operation, dict[str, list[Value | None]]] = defaultdict(dict)
    for event in run.events:
        if event.request is not None:
            requests[event.node, event.request.key].append(event.request)
        asked = event.cause
        if asked is None or asked.cause is None or asked.cause.node != event.node:
            pass
        elif isinstance(event.message, lab.Stored) and isinstance(asked.message, lab.Store):
            stored = asked.message.value
            for write in requests[event.node, asked.message.key]:
                is_covered = stored == write.value or (
                    not own_only and is_older(write.value, stored)
                )
                if write.value is not None and is_covered:
                    replies[write][event.sender] = [stored]
        elif isinstance(event.message, lab.Have) and isinstance(asked.message, lab.Ask):
            for request in requests[event.node, asked.message.key]:
                sent_at = asked.cause.index
                has_write = request.value is not None and not is_older(
                    event.message.value, request.value
                )
                if has_write and not own_only:
                    replies[request][event.sender] = [event.message.value]
                is_covered = request.index == sent_at or (not own_only and request.index < sent_at)
                if request.value is None and is_covered:
                    values = replies[request].setdefault(event.sender, [])
                    values.append(event.message.value)
                    values.sort(key=lambda value: 0 if value is None else value.time_ns)
        yield event, replies


def complete_requests(
    run: Run, lab: ModuleType, replicas: Callable[[str], Iterable[str]]
) -> Iterator[tuple[Event, Operation, Mapping[str, Sequence[Value | None]]]]:
    """Yield each request to which all ``replicas`` of its key have replied promptly.

    With it come the event of the last reply, and the replies.
    """
    pending: dict[str, list[Operation]] = defaultdict(list)  # by coordinator
    for event, replies in track_replies(run, lab, own_only=True):
        if event.kind == "start":
            pending[event.node] = []
        if event.request is not None:
            pending[event.node].append(event.request)
        for request in [*pending[event.node]]:
            if event.now_ns > run.events[request.index].now_ns + PROMPT_NS:
                pending[event.node].remove(request)
            elif {*replicas(request.key)} <= {event.node, *replies[request]}:
                pending[event.node].remove(request)
                yield event, request, replies[request]


def reply_to(node: ScriptedNode, lab: ModuleType, sent: SentMessages) -> None:
    """Deliver to n1 the replies of peers without data to each Store and Ask in ``sent``."""
    for to, message in sent:
        if isinstance(message, lab.Ask):
            node.deliver(to, lab.Have(message.request, None))
        elif isinstance(message, lab.Store):
            home = [message.home] if hasattr(message, "home") else []
            node.deliver(to, lab.Stored(message.request, *home))


def old_replies_do_not_count(node: ScriptedNode, lab: ModuleType) -> None:
    """Test that n1 does not answer a request with the replies to an earlier one."""
    for kind, restarts in product(("read", "write"), (False, True)):
        node.reset()
        _, sent = node.get("k") if kind == "read" else node.put("k", b"first")
        if restarts:
            node.restart()
        request, _ = node.get("k") if kind == "read" else node.put("k", b"second")
        reply_to(node, lab, sent)
        assert not node.succeeds(request), (
            f"n1 began a {kind}{', restarted,' if restarts else ''} and received a second {kind} "
            "of the same key. It answered the second with the replies to the first, which may "
            "have been sent before the second began"
        )
