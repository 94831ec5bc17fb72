"""Describes which measured runs shared the machine or a cluster."""

from collections.abc import Iterable

from replication.analysis.findings import SideFindings
from replication.wording.phrases import join_names, pluralize


def describe_sharing(sides: Iterable[SideFindings]) -> str:
    """Return what ran at the same time and on reused clusters; "" if nothing did."""
    measured = [side for side in sides if not side.simulated]
    sentences = []
    if together := [side for side in measured if side.machine.concurrent_with]:
        rounds = {tuple(sorted([side.title, *side.machine.concurrent_with])) for side in together}
        if len(rounds) == 1 and len(together) == len(measured):
            titles = [together[0].title, *together[0].machine.concurrent_with]
            subject = f"{join_names(titles, None)} ran at the same time"
        elif len(together) == len(measured):
            subject = f"Up to {max(map(len, rounds))} clusters ran at the same time"
        else:
            subject = (
                f"In {len(together)} of {len(measured)} measured runs, up to "
                f"{max(map(len, rounds))} clusters ran at the same time"
            )
        sentences.append(f"{subject}, which can change their latencies.")
    if reused := sum(side.machine.earlier_runs > 0 for side in measured):
        subject = "This run" if len(measured) == 1 else pluralize(reused, "run")
        sentences.append(f"{subject} reused a cluster that had recovered from an earlier run.")
    if sentences:
        sentences.append("With --serial, each run has the machine and a new cluster to itself.")
    return " ".join(sentences)
