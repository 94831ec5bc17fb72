"""Chooses the cheapest safe way of writing of each column, for the section "What would help"."""

from collections.abc import Iterator, Sequence
from math import inf

from replication.checker.findings import Verdict
from replication.experiments.batch.options import FAILOVER
from replication.experiments.built_in.conflicts.verdicts import Result
from replication.experiments.built_in.shared.help_section import describe_costs
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import Help, Load, Remedy
from replication.util.portability import shell_join
from replication.wording.phrases import join_names


def find_help(column: int, results: Sequence[Result]) -> Iterator[Help]:
    """Yield the best other way, if the column's own way loses data, gives up or misses a limit."""
    first, *others = results
    is_missed = first.verdict is Verdict.VIOLATED
    if not (others and first.all_runs()) or (
        first.is_safe and not (is_missed or first.has_given_up)
    ):
        return
    safe = [each for each in others if each.is_safe and each.verdict is not Verdict.VIOLATED]
    if first.is_safe and not is_missed:
        safe = [each for each in safe if not each.has_given_up]
    heading = "the cheapest safe way of writing"
    if safe:
        best = min(
            safe, key=lambda e: (e.verdict is not Verdict.VALID, e.has_given_up, _median_ms(e))
        )
        yield Help(column, heading, [], [_describe(first, best)], len(others))
    elif untested := [each.phrase for each in others if not each.all_runs()]:
        remark = f"No way that ran helps, but {join_names(untested, None)} could not be tested."
        yield Help(column, heading, [], [], len(others), remark)
    elif is_missed or not first.is_safe:
        remark = "No other way of writing is safe" + (
            " and meets the limits." if first.column.limits else "."
        )
        yield Help(column, heading, [], [], len(others), remark)


def _median_ms(result: Result) -> float:
    """Return the median of the writes on the user's load, or else on the hot keys."""
    cells = filter(None, map(result.cells.get, (Load.OWN, Load.HOT_KEYS)))
    return next(
        (cell.writes.median_ms for cell in cells if cell.writes and cell.writes.median_ms), inf
    )


def _describe(first: Result, best: Result) -> Remedy:
    way = best.way
    actions = [way.method.action] if way.method is not first.way.method else []
    if way.synchronous:
        actions.append(f"{'set' if actions else 'Set'} {join_names(way.synchronous, None)}")
    costs = ["No run then lost a write or an update.", *describe_costs(first, best, {}, {})]
    if inf not in (medians_ms := (_median_ms(best), _median_ms(first))):
        now, before = (format_duration(each * 1e6) for each in medians_ms)
        costs.append(
            f"The median write takes {now}" + ("." if now == before else f" instead of {before}.")
        )
    if given_up := best.describe_given_up():
        costs.append(f"Clients {given_up}.")
    if best.verdict is Verdict.UNKNOWN:
        costs.append("A limit is then undecided.")
    settings = shell_join(word for each in best.writing.changes for word in ("--set", each))
    command = f"{first.column.command} {settings}"
    return Remedy(", and ".join(actions), [], costs, command, command.split()[2] == FAILOVER)
