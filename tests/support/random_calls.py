"""Histories of one compare-and-set register, as calls."""

from random import Random
from typing import Any

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call
from replication.history import Outcome


def cas_history(rng: Random, operations: int, clients: int, unknown: float) -> list[Call]:
    """Return the history of one register, including operations that never complete."""
    calls: list[Call] = []
    free = [0] * clients
    for number in range(operations):
        client = min(range(clients), key=lambda index: (free[index], rng.random()))
        start = free[client] + rng.randrange(1, 4)
        end = start + rng.randrange(1, 60)
        free[client] = end
        calls.append(Call(f"p{client}", "", None, NO_RESULT, None, start, end, Outcome.OK, number))
    current: Any = None
    for call in sorted(calls, key=lambda op: rng.uniform(op.invoke_ns, op.complete_ns or 0)):
        call.name = rng.choice(("read", "write", "cas"))
        indeterminate = rng.random() < unknown
        if call.name == "read":
            call.result = current
        elif call.name == "write":
            call.argument = rng.randrange(5)
        else:
            call.argument = (rng.randrange(5), rng.randrange(5))
            if call.argument[0] != current:
                call.name = "refused"
                indeterminate = False
        if call.name in ("write", "cas"):
            if indeterminate and rng.random() < 0.5:
                call.complete_ns, call.outcome = None, Outcome.UNKNOWN
                continue  # it never took effect
            current = call.argument if call.name == "write" else call.argument[1]
        if indeterminate:
            call.complete_ns, call.outcome = None, Outcome.UNKNOWN
    return calls
