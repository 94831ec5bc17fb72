"""Records the data that arrives at a node (``replication.node.arrivals``) in a file."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from time import monotonic_ns

import msgspec
from google.protobuf.message import Message

from replication.node.arrivals import Arrival, DataPart, data_parts
from replication.protocol import NodeId

_to_json = msgspec.json.Encoder().encode
_from_json = msgspec.json.Decoder(tuple[int, list[DataPart]]).decode


class ArrivalLog:
    """Passes each peer message on, and appends its data to a file."""

    def __init__(self, path: Path, receive: Callable[[NodeId, Message], None]) -> None:
        self._receive = receive
        self._fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        self._is_open = True

    def receive(self, sender: NodeId, message: Message) -> None:
        # A message that a link fault has delayed may arrive after the shutdown.
        if self._is_open and (parts := data_parts(message)):
            os.write(self._fd, _to_json((monotonic_ns(), parts)) + b"\n")
        self._receive(sender, message)

    def close(self) -> None:
        self._is_open = False
        os.close(self._fd)


def decode_arrivals(lines: bytes, node: NodeId, zero_ns: int) -> Iterator[Arrival]:
    """Yield the arrivals in a node's file, timed from ``zero_ns``; skip incomplete lines."""
    for line in lines.splitlines():
        try:
            time_ns, parts = _from_json(line)
        except msgspec.DecodeError:
            continue
        yield time_ns - zero_ns, node, parts
