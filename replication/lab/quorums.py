"""Matches replies to client requests, for the checks of the two labs on quorums."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from types import ModuleType

from replication.lab.events import Event, Operation, Run
from replication.lab.scripted import ScriptedNode, SentMessages
from replication.replica import MS, Value

PROMPT_NS = 50 * MS  # a coordinator may give up on a request that is older
Replies = Mapping[Operation, Mapping[str, Sequence[Value | None]]]


def track_replies(run: Run, lab: ModuleType) -> Iterator[tuple[Event, Replies]]:
    """Yield each event with the replies that each request has received so far, by replica.

    A reply is the value that the replica has stored for a write, or has reported for a read. A
    replica that receives a read twice may report two values, and the coordinator may use either,
    so each replica has a list of values, oldest first. A reply that is older than the request
    does not count, even if it has the same id.
    """
    requests: dict[tuple[str, int], Operation] = {}  # by coordinator and the id in its messages
    replies: dict[Operation, dict[str, list[Value | None]]] = defaultdict(dict)
    for event in run.events:
        if event.request is not None:
            for _, message in event.sent:
                if isinstance(message, lab.Store | lab.Ask):
                    requests[event.node, message.request] = event.request
        if isinstance(message := event.message, lab.Stored | lab.Have):
            request = requests.get((event.node, message.request))
            if (
                request is not None
                and (request.value is None) == isinstance(message, lab.Have)
                and event.cause is not None
                and event.cause.index > request.index
            ):
                values = replies[request].setdefault(event.sender, [])
                values.append(request.value or message.value)
                values.sort(key=lambda value: 0 if value is None else value.time_ns)
        yield event, replies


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
        assert not node.has_succeeded(request), (
            f"n1 began a {kind}{', restarted,' if restarts else ''} and received a second {kind} "
            "of the same key. It answered the second with the replies to the first, which may "
            "have been sent before the second began"
        )
