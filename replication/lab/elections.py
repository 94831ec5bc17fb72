"""Election invariants that hold under any message order, used by the scripts of two labs."""

from collections.abc import Callable, Sequence

from replication.lab.scripted import (
    RESTARTS,
    Move,
    ScriptedNode,
    Step,
    orders,
    passes,
    tells,
)
from replication.replica import Record

STANDS = passes(601)  # exceeds the longest election timeout in these labs


def one_vote_in_each_term(
    node: ScriptedNode, ask: Callable[[int], Record], leads: Callable[[int], Record]
) -> None:
    """Raise AssertionError with the shortest trace in which n1 votes twice or in a stale term."""
    steps: Sequence[Step] = (
        tells("n2", ask(1)),
        tells("n3", ask(1)),
        tells("n3", ask(2)),
        tells("n4", leads(2)),
        RESTARTS,
        STANDS,
    )
    for moves in node.tell(orders(steps, 3)):
        _votes(moves)


def _votes(moves: Sequence[Move]) -> None:
    voted: dict[int, str] = {}
    latest = 0  # the highest term that n1 has seen
    for move in moves:
        for to, message in move.sent:
            term = getattr(message, "term", 0)
            kind = type(message).__name__
            if kind not in ("Ask", "Vote"):
                continue
            whom = "n1" if kind == "Ask" else to
            first = voted.setdefault(term, whom)
            assert first == whom, (
                f"n1 voted for {_name(first)} and for {_name(whom)} in term {term}. "
                f"It went so: {move.story}"
            )
            assert term >= latest, (
                f"n1 was in term {latest} and voted for {_name(whom)} in term {term}. "
                f"It went so: {move.story}"
            )
            latest = term
        latest = max(latest, _term(move.step))


def _name(node: str) -> str:
    return "itself" if node == "n1" else node


def _term(step: Step) -> int:
    return getattr(step.message, "term", 0)
