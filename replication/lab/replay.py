"""Replay of a script on one replica, recorded as a trace."""

from collections.abc import Sequence
from typing import Any

from replication.history.steps import Arrow, Row, Trace
from replication.lab.scripted import TRACE_PREFIX
from replication.lab.submission import Did, Hosted, Refused
from replication.protocol import MILLISECOND_NS
from replication.simulation.printing import Printer, differences
from replication.wording.error_location import line_of

ROWS_MAX = 12  # a trace shows only the last steps
CLIENT = "client"


def replay(hosted: Hosted, played: Sequence[Sequence[Any]], said: str) -> Trace:
    """Return a trace of the last steps in ``played``; the final step is the failing one."""
    return _Replay(hosted).trace(played, said.partition(f" {TRACE_PREFIX}")[0])


class _Replay:
    def __init__(self, hosted: Hosted) -> None:
        self.hosted, self.printer = hosted, Printer(data=True)
        self.rows: list[Row] = []
        self.arrows: list[Arrow] = []
        self.idle_ms = 0  # length of the current run of waits without any effect

    def trace(self, played: Sequence[Sequence[Any]], said: str) -> Trace:
        self.hosted.begin()
        self.me = self.hosted.core.replica.me
        hidden = max(0, len(played) - ROWS_MAX)
        for step, *arguments in played[:hidden]:
            getattr(self.hosted, step)(*arguments)
        for step, *arguments in played[hidden:]:
            if not self._step(step, arguments):
                break
        for arrow in self.arrows:
            if arrow.since == len(self.rows) - 1:
                arrow.kind = "wrong"
        names = {name for arrow in self.arrows for name in (arrow.sender, arrow.receiver)} | {
            self.me
        }
        return Trace(
            said,
            said,
            [],
            None,
            [CLIENT] if CLIENT in names else [],
            [member for member in self.hosted.core.replica.members if member in names],
            self.rows,
            self.arrows,
            [],
            note=f"The last {ROWS_MAX} of {len(played):,} steps." if hidden else "",
        )

    def _step(self, step: str, arguments: Sequence[Any]) -> bool:
        """Execute and record a step; return False if the submission raised an exception."""
        if step == "wait" and self.idle_ms:
            self.rows.pop()
        row, printer = Row(0, self.me, ""), self.printer
        self._given(step, arguments, row, len(self.rows))
        self.rows.append(row)
        before = {} if step == "start" else printer.parts(self.hosted.core.replica)
        output, raised = Did(), False
        try:
            output = getattr(self.hosted, step)(*arguments)
        except Exception as error:
            raised, row.code = True, line_of(error).strip(" ()")
            row.words += f": {type(error).__name__}"
        printer.lives.add(self.hosted.core.life)
        replica = self.hosted.core.replica
        row.changes = differences(before, printer.parts(replica))
        row.state, row.at_ns = printer.state(replica), self.hosted.ms * MILLISECOND_NS
        self._done(output, row, len(self.rows) - 1)
        idle = step == "wait" and not (output.sent or output.answered or row.changes)
        self.idle_ms = self.idle_ms + arguments[0] if idle else 0
        return not raised

    def _given(self, step: str, arguments: Sequence[Any], row: Row, place: int) -> None:
        match step, arguments:
            case "receive", (sender, packed):
                message = self.hosted.core.decoder.decode(packed)
                kind, row.content = self.printer.message(message)
                row.words = f"{sender} sends {kind}"
                self.arrows.append(Arrow(sender, self.me, kind, None, place))
            case "submit", (_, key, value, _):
                what = "reads" if value is None else f"writes {repr(value)[1:40]}"
                row.words, row.content = f"a client {what}", [("key", key)]
                self.arrows.append(Arrow(CLIENT, self.me, what, None, place))
            case "wait", (ms,):
                row.words = row.label = f"{self.idle_ms + ms} ms pass"
            case _:
                row.words, row.label = f"{self.me} restarts: only its disk survives", "restarts"

    def _done(self, did: Did, row: Row, place: int) -> None:
        """Record the replica's messages and responses; a broadcast labels only its last arrow."""
        sent: dict[str, dict[str, Arrow]] = {}
        kinds = {}
        for to, packed in did.sent:
            message = self.hosted.core.decoder.decode(packed)
            text = self.printer.text(message)
            kinds[text] = type(message).__name__
            arrow = Arrow(self.me, to, "", place, place, "answer")
            sent.setdefault(text, {}).setdefault(to, arrow)
        for text, arrows in sent.items():
            [*arrows.values()][-1].words = kinds[text]
            self.arrows += arrows.values()
            row.content.append((f"to {', '.join(arrows)}", text))
        if kinds:
            row.words += f"; {self.me} sends {' and '.join(dict.fromkeys(kinds.values()))}"
        for answer in did.answered.values():
            text = "done" if isinstance(answer, bytes) else "nothing"
            text = answer.error if isinstance(answer, Refused) else text
            text = repr(answer)[1:] if isinstance(answer, bytes) and answer else text
            self.arrows.append(Arrow(self.me, CLIENT, text, place, place, "answer"))
