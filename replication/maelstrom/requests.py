"""Client requests to Maelstrom replicas, and the mapping of their error codes to exceptions."""

import asyncio
from collections.abc import Callable, Mapping
from itertools import count
from typing import Any

import msgspec

from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    NotLeader,
    OperationError,
    Overloaded,
)
from replication.maelstrom.process import Message
from replication.protocol import NodeId

# Error names by code, from Maelstrom's doc/protocol.md.
NAMES = {
    0: "timeout",
    1: "node-not-found",
    10: "not-supported",
    11: "temporarily-unavailable",
    12: "malformed-request",
    13: "crash",
    14: "abort",
    20: "key-does-not-exist",
    21: "key-already-exists",
    22: "precondition-failed",
    30: "txn-conflict",
}
CLIENT = "c0"  # "Nodes c1, c2, c3, etc. are Maelstrom's internal clients" (doc/protocol.md)
NO_SUCH_KEY, OTHER_VALUE = 20, 22
UNAVAILABLE = 11
# The remaining codes that doc/protocol.md defines as definite. All others are indefinite, including
# custom ones ("Custom error codes are always indefinite").
NOT_OFFERED = (1, 10, 12)
ABORTED = (14, 21, 30)


class Refused(Conflict):
    """A replica rejected a request because the key is missing or has a different value."""


class Asking:
    """Sends the requests of all clients and matches replies to them. The caller sets timeouts."""

    def __init__(
        self,
        tell: Callable[[NodeId, bytes], None],
        names: Mapping[NodeId, str],
        *,
        has_leader: bool,
    ) -> None:
        """``tell`` writes a line to a replica; ``names`` maps nodes to their Maelstrom ids.

        With ``has_leader``, the error temporarily-unavailable is treated as NotLeader.
        """
        self.names = names
        self._tell = tell
        self._has_leader = has_leader
        self._numbers = count(1)
        self._waiting: dict[int, asyncio.Future[Mapping[str, Any]]] = {}  # by msg_id

    async def ask(self, node: NodeId, kind: str, **fields: object) -> Mapping[str, Any]:
        """Send a request and return the body of the reply; raise Refused or an OperationError."""
        msg_id = next(self._numbers)
        answer: asyncio.Future[Mapping[str, Any]] = asyncio.get_running_loop().create_future()
        self._waiting[msg_id] = answer
        body = {"type": kind, "msg_id": msg_id, **fields}
        try:
            self._tell(
                node, msgspec.json.encode({"src": CLIENT, "dest": self.names[node], "body": body})
            )
            reply = await answer
        finally:
            del self._waiting[msg_id]
        if reply.get("type") == "error":
            raise self._error(reply)
        if reply.get("type") != f"{kind}_ok":
            raise Indefinite("MALFORMED", f"{node} answered {kind} with {reply.get('type')!r}")
        return reply

    def answered(self, message: Message) -> None:
        """Complete the request that a reply belongs to. Duplicate and late replies are ignored."""
        try:
            body = msgspec.json.decode(message.body, type=dict[str, Any])
        except msgspec.MsgspecError:
            return
        msg_id = body.get("in_reply_to")
        answer = self._waiting.get(msg_id) if isinstance(msg_id, int) else None
        if answer is not None and not answer.done():
            answer.set_result(body)

    def _error(self, body: Mapping[str, Any]) -> Exception:
        """Return the exception for an error reply (doc/protocol.md, "Errors")."""
        code = body.get("code")
        name = NAMES.get(code) if isinstance(code, int) else None
        text = str(body.get("text") or f"error {code}" + (f", {name}" if name else ""))
        if code in (NO_SUCH_KEY, OTHER_VALUE):
            return Refused(text)
        error: OperationError
        if code == UNAVAILABLE:
            error = NotLeader("", 0) if self._has_leader else Overloaded()
        elif code in NOT_OFFERED:
            error = InvalidRequest(text)
        elif code in ABORTED:
            error = Conflict(text)
        else:
            error = Indefinite(str(code), text)
        error.message = text
        return error
