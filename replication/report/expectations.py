"""Names the expectations of one or more runs, with one line for each."""

from collections.abc import Sequence

from replication.analysis.findings import ExpectationResult, RunFindings
from replication.checker.findings import Verdict, worst_verdict
from replication.report import formats


def name_expectations(runs: Sequence[RunFindings]) -> list[tuple[Verdict, str]]:
    """Return the verdict and a line such as "✔ Raft, Dynamo: durability is valid" for each.

    Systems share a line if an expectation had the same result for them. Unmet ones come first.
    """
    results: dict[tuple[str, str], list[ExpectationResult]] = {}
    for run in runs:
        for result in run.expectations:
            side = run.sides.get(result.side)
            results.setdefault((result.words, side.title if side else result.side), []).append(
                result
            )
    systems: dict[tuple[Verdict, str], list[str]] = {}
    for (expected, system), group in results.items():
        verdict = worst_verdict(result.verdict for result in group)
        systems.setdefault((verdict, expected + _describe_outcome(group)), []).append(system)
    lines = [
        (verdict, formats.sanitize_prose(f"{formats.SYMBOLS[verdict]} {', '.join(names)}: {text}"))
        for (verdict, text), names in systems.items()
    ]
    return sorted(lines, key=lambda line: line[0] is Verdict.VALID)


def _describe_outcome(group: Sequence[ExpectationResult]) -> str:
    """Return how often an expectation was met, or its metric's value if there was one run."""
    if len(group) > 1:
        met = sum(result.verdict is Verdict.VALID for result in group)
        return "" if met == len(group) else f" (met in {met} of {len(group)} runs)"
    (result,) = group
    is_news = (
        result.measure and result.observed and not result.words.endswith(f" {result.observed}")
    )
    return f" (observed: {result.observed})" if is_news else ""
