"""Report notes on how the clients of the compared systems differed and why requests were slow."""

from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.plan import client_policy
from replication.wording.notes import Note, Priority

_HINTS_BY_POLICY = {
    client_policy.READ_MODIFY_WRITE: "Set workload.update to choose each side's method.",
    client_policy.TRANSACTIONS: "Set workload.atomic = false to remove the difference.",
    client_policy.WRITE_RETRIES: "Set workload.retries = 0 to remove the difference.",
}


def client_notes(runs: Sequence[RunFindings]) -> list[Note]:
    """Return report notes on how the systems' clients differed and on why requests were slow."""
    sides = [side for run in runs for side in run.sides.values()]
    texts = {
        "transfer-client": _transfer_clients(sides),
        "client-policy": _policy_differences(sides),
        "cause": _latency_causes(runs),
    }
    return [Note(kind, text, Priority.EXPLANATION) for kind in texts for text in texts[kind]]


def _transfer_clients(sides: Sequence[SideFindings]) -> Iterable[str]:
    return dict.fromkeys(
        f"Transfers with {side.title} use {client}."
        for side in sides
        if (client := side.client_policy.get(client_policy.TRANSFER_CLIENT))
    )


def _policy_differences(sides: Sequence[SideFindings]) -> Iterator[str]:
    values: dict[str, dict[str, dict[str, None]]] = {}  # by subject and system; ordered sets
    for side in sides:
        for subject, value in side.client_policy.items():
            values.setdefault(subject, {}).setdefault(side.title, {})[value] = None
    values.pop(client_policy.TRANSFER_CLIENT, None)  # reported even if it is the same
    for subject, by_system in values.items():
        if len({frozenset(used) for used in by_system.values()}) > 1:
            uses = (f"{' or '.join(used)} with {title}" for title, used in by_system.items())
            yield f"{subject}: {'; '.join(uses)}. {_HINTS_BY_POLICY.get(subject, '')}".rstrip()


def _latency_causes(runs: Sequence[RunFindings]) -> Iterator[str]:
    """Yield sentences that explain slow or failed requests, for each variant and system.

    If there are several seeds, only the first seed that has such explanations is used.
    """
    several_variants = len({run.name for run in runs if not run.control}) > 1
    several_seeds = len({run.seed for run in runs}) > 1
    reported: set[tuple[str, str]] = set()
    for run in runs:
        for family, side in run.sides.items():
            if not side.causes or (run.name, family) in reported:
                continue
            reported.add((run.name, family))
            name = side.title
            if several_variants:
                name += f", {run.name.partition(':')[2] or run.name}"
            if several_seeds:
                name += f", seed {run.seed}"
            yield from (f"{name}: {cause}" for cause in side.causes)
