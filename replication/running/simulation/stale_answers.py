"""Redelivers old answers at the moment when a node may take them for new ones.

A duplicate at a random time almost never arrives while a request with the same number is pending.
So the network watches the numbers in a node's messages: request ids, chunk positions, offsets. When
one recurs, after a restart or in a later transfer, the messages that followed its last use arrive
again, ahead of the real answer. This needs no knowledge of the protocol, but it reads protobuf
fields, so it has no effect on a ``Replica``.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from random import Random
from typing import Any, TypeAlias

from google.protobuf.message import Message

from replication.node.invariants import Frame
from replication.protocol import NodeId
from replication.running.simulation.node import VirtualNode

ANSWER_WINDOW = 6  # the answer to a request is usually among this many next messages of the peer
DEPTH_MAX = 4  # of nested messages
# For each process of a node. An old chunk may restart a transfer, whose numbers then recur, and no
# protocol guarantees progress if that goes on for ever.
REDELIVERIES_MAX = 50

Number: TypeAlias = tuple[str, int]  # the path of an integer field, and its value


class StaleAnswers:
    """The messages between ``node`` and ``peer``; it redelivers some of those that ``peer`` sent.

    ``fraction`` is the probability that a recurring number causes a redelivery.
    """

    def __init__(self, node: VirtualNode, peer: NodeId, fraction: float, rng: Random) -> None:
        self._node = node
        self._peer = peer
        self._fraction = fraction
        self._rng = rng
        self._received: list[Message] = []
        self._redeliveries: Counter[int] = Counter()  # by incarnation
        # When each number was last sent: the node's incarnation, and the length of ``_received``.
        self._last_sent: dict[Number, tuple[int, int]] = {}

    def clear(self) -> None:
        self._received.clear()
        self._last_sent.clear()

    def on_received(self, frame: Frame) -> None:
        self._received += frame[1]

    def on_sent(self, messages: Sequence[Message]) -> None:
        """Record the numbers in ``messages``, and redeliver the answers to those that recur."""
        node, count = self._node, len(self._received)
        stale: set[int] = set()
        for message in messages:
            for number in _numbers(message, "", DEPTH_MAX):
                incarnation, first = self._last_sent.get(number, (node.incarnation, count))
                self._last_sent[number] = node.incarnation, count
                # A number that is in constant use, such as a term, does not recur.
                if incarnation != node.incarnation or first + ANSWER_WINDOW <= count:
                    stale.update(range(first, min(first + ANSWER_WINDOW, count)))
        is_allowed = self._redeliveries[node.incarnation] < REDELIVERIES_MAX
        if stale and is_allowed and self._rng.random() < self._fraction:
            self._redeliveries[node.incarnation] += 1
            answers = [self._received[position] for position in sorted(stale)]
            node.timeline.schedule_after(0, node.receive_frame, (self._peer, answers))


def _numbers(message: Message, path: str, depth: int) -> Iterator[Number]:
    """Yield the integer fields of ``message`` and of its submessages, also those that are 0."""
    for name in _integer_fields(message.DESCRIPTOR):
        yield path + name, getattr(message, name)
    for field, value in message.ListFields() if depth > 1 else ():
        if field.message_type is not None and not field.message_type.GetOptions().map_entry:
            for part in value if field.is_repeated else (value,):
                yield from _numbers(part, f"{path}{field.name}.", depth - 1)


@cache
def _integer_fields(descriptor: Any) -> tuple[str, ...]:
    return tuple(
        field.name
        for field in descriptor.fields
        if type(field.default_value) is int and field.enum_type is None
    )
