"""Election invariants that hold under any message order, used by the scripts of two labs."""

from collections.abc import Callable, Sequence

from replication.lab.scripted import (
    RESTARTS,
    ScriptedNode,
    Step,
    StepResult,
    orders,
    passes,
    tells,
)
from replication.replica import Record

STANDS = passes(601)  # exceeds the longest election timeout in these labs


def one_vote_in_each_term(
    node: ScriptedNode, request_vote: Callable[[int], Record], heartbeat: Callable[[int], Record]
) -> None:
    """Raise AssertionError with the shortest trace in which n1 votes twice or in a stale term."""
    steps: Sequence[Step] = (
        tells("n2", request_vote(1)),
        tells("n3", request_vote(1)),
        tells("n3", request_vote(2)),
        tells("n4", heartbeat(2)),
        RESTARTS,
        STANDS,
    )
    for moves in node.run_sequences(orders(steps, 3)):
        _votes(moves)


def _votes(moves: Sequence[StepResult]) -> None:
    voted: dict[int, str] = {}
    latest = 0  # the highest term that n1 has seen
    for move in moves:
        for to, message in move.sent:
            term = getattr(message, "term", 0)
            kind = type(message).__name__
            if kind not in ("Ask", "Vote"):
                continue
            candidate = "n1" if kind == "Ask" else to
            first = voted.setdefault(term, candidate)
            assert first == candidate, (
                f"n1 voted for {_name(first)} and for {_name(candidate)} in term {term}. "
                f"{move.trace}"
            )
            assert term >= latest, (
                f"n1 was in term {latest} and voted for {_name(candidate)} in term {term}. "
                f"{move.trace}"
            )
            latest = term
        latest = max(latest, _term(move.step))


def _name(node: str) -> str:
    return "itself" if node == "n1" else node


def _term(step: Step) -> int:
    return getattr(step.message, "term", 0)
