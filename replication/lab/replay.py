"""Replay of a script on one replica, recorded as a trace."""

from collections.abc import Sequence
from typing import Any

from replication.history.steps import Arrow, Row, Trace
from replication.lab.scripted import TRACE_PREFIX
from replication.lab.submission import ErrorResponse, ReplicaHost, StepOutput
from replication.protocol import MILLISECOND_NS
from replication.simulation.printing import StateFormatter, state_changes
from replication.wording.error_location import format_error_location

ROWS_MAX = 12  # a trace shows only the last steps
CLIENT = "client"


def replay_script(hosted: ReplicaHost, steps: Sequence[Sequence[Any]], headline: str) -> Trace:
    """Replay ``steps`` on a student's replica, and return a trace of the last few steps.

    The final step is the one at which the test failed.
    """
    return _Replay(hosted).trace(steps, headline.partition(f" {TRACE_PREFIX}")[0])


class _Replay:
    def __init__(self, hosted: ReplicaHost) -> None:
        self.hosted, self.printer = hosted, StateFormatter(data=True)
        self.rows: list[Row] = []
        self.arrows: list[Arrow] = []
        self.idle_ms = 0  # length of the current run of waits without any effect

    def trace(self, steps: Sequence[Sequence[Any]], headline: str) -> Trace:
        self.hosted.begin()
        self.me = self.hosted.core.replica.me
        hidden = max(0, len(steps) - ROWS_MAX)
        for step, *arguments in steps[:hidden]:
            getattr(self.hosted, step)(*arguments)
        for step, *arguments in steps[hidden:]:
            if not self._record_step(step, arguments):
                break
        for arrow in self.arrows:
            if arrow.since == len(self.rows) - 1:
                arrow.kind = "wrong"
        names = {name for arrow in self.arrows for name in (arrow.sender, arrow.receiver)} | {
            self.me
        }
        return Trace(
            headline,
            headline,
            [],
            None,
            [CLIENT] if CLIENT in names else [],
            [member for member in self.hosted.core.replica.members if member in names],
            self.rows,
            self.arrows,
            [],
            note=f"The last {ROWS_MAX} of {len(steps):,} steps." if hidden else "",
        )

    def _record_step(self, step: str, arguments: Sequence[Any]) -> bool:
        """Execute and record a step; return False if the submission raised an exception."""
        if step == "wait" and self.idle_ms:
            self.rows.pop()
        row, printer = Row(0, self.me, ""), self.printer
        self._record_input(step, arguments, row, len(self.rows))
        self.rows.append(row)
        before = {} if step == "start" else printer.state_entries(self.hosted.core.replica)
        output, raised = StepOutput(), False
        try:
            output = getattr(self.hosted, step)(*arguments)
        except Exception as error:
            raised, row.code = True, format_error_location(error).strip(" ()")
            row.words += f": {type(error).__name__}"
        printer.incarnations.add(self.hosted.core.boot_number)
        replica = self.hosted.core.replica
        row.changes = state_changes(before, printer.state_entries(replica))
        row.state, row.at_ns = printer.state_summary(replica), self.hosted.ms * MILLISECOND_NS
        self._record_output(output, row, len(self.rows) - 1)
        idle = step == "wait" and not (output.sent or output.responses or row.changes)
        self.idle_ms = self.idle_ms + arguments[0] if idle else 0
        return not raised

    def _record_input(self, step: str, arguments: Sequence[Any], row: Row, row_index: int) -> None:
        match step, arguments:
            case "receive", (sender, packed):
                message = self.hosted.core.decoder.decode(packed)
                kind, row.content = self.printer.format_message(message)
                row.words = f"{sender} sends {kind}"
                self.arrows.append(Arrow(sender, self.me, kind, None, row_index))
            case "submit", (_, key, value, _):
                what = "reads" if value is None else f"writes {repr(value)[1:40]}"
                row.words, row.content = f"a client {what}", [("key", key)]
                self.arrows.append(Arrow(CLIENT, self.me, what, None, row_index))
            case "wait", (ms,):
                row.words = row.label = f"{self.idle_ms + ms} ms pass"
            case _:
                row.words, row.label = f"{self.me} restarts: only its disk survives", "restarts"

    def _record_output(self, output: StepOutput, row: Row, row_index: int) -> None:
        """Add the messages and client responses that the replica sent in one step to the trace.

        If one message went to several peers, only the last of its arrows is labelled.
        """
        sent: dict[str, dict[str, Arrow]] = {}
        kinds = {}
        for to, packed in output.sent:
            message = self.hosted.core.decoder.decode(packed)
            text = self.printer.format_value(message)
            kinds[text] = type(message).__name__
            arrow = Arrow(self.me, to, "", row_index, row_index, "answer")
            sent.setdefault(text, {}).setdefault(to, arrow)
        for text, arrows in sent.items():
            [*arrows.values()][-1].words = kinds[text]
            self.arrows += arrows.values()
            row.content.append((f"to {', '.join(arrows)}", text))
        if kinds:
            row.words += f"; {self.me} sends {' and '.join(dict.fromkeys(kinds.values()))}"
        for answer in output.responses.values():
            text = "done" if isinstance(answer, bytes) else "nothing"
            text = answer.error if isinstance(answer, ErrorResponse) else text
            text = repr(answer)[1:] if isinstance(answer, bytes) and answer else text
            self.arrows.append(Arrow(self.me, CLIENT, text, row_index, row_index, "answer"))
