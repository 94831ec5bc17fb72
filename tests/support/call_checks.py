"""Checks calls from a given initial value, without the search for a better one."""

from typing import Any

from replication.checker.findings import Finding
from replication.checker.linearizability.search import Budget
from replication.checker.objects.calls import CallHistory
from replication.checker.objects.checker import check_objects, choose_model
from replication.checker.objects.levels import LINEARIZABLE
from replication.checker.objects.model_inference import initial_values


def check_calls(
    history: CallHistory,
    model: str | None,
    initial: Any,
    budget: Budget | None = None,
    *,
    level: str = LINEARIZABLE,
) -> Finding:
    model = choose_model(history.calls, model)
    starts = initial_values(model, initial, history.calls)
    return check_objects(history, model, starts, budget or Budget(), level)[0]
