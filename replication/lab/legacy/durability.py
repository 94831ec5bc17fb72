"""The check ``durability`` of a student's protocol, up to version 7 of the metric definitions.

Reads proved a loss after a wipe or a power loss, but not after a restart. An update that was
missing for an unknown cause did not prevent a pass.
"""

from dataclasses import replace

from replication.analysis.checks import durability
from replication.analysis.checks.disruptions import data_losing_faults
from replication.analysis.findings import SideFindings
from replication.checker.findings import Verdict, worst_verdict
from replication.checker.view import View
from replication.history import History


def restore_earlier_durability(side: SideFindings, history: History) -> None:
    """Let ``side`` pass the check if the releases would have found no violation in ``history``."""
    finding = side.findings.get(durability.CHECK.name)
    if finding is None or finding.verdict is Verdict.VALID or history.version_graph is not None:
        return
    earlier = durability.CHECK.run(_without_new_evidence(history))
    if earlier.verdict is Verdict.VALID:
        side.findings[earlier.check] = earlier
        promised = [each for each in side.findings.values() if each.promised]
        side.verdict = worst_verdict(each.verdict for each in promised)


def _without_new_evidence(history: History) -> History:
    faults = history.faults
    # With a total order, restarts limit the proofs instead of adding any.
    if not history.promises.one_order:
        faults = [window.fault for window in data_losing_faults(View(history))]
    promises = replace(history.promises, purge_after_ns=None)
    # Blind writes have no missing updates.
    return replace(
        history, faults=faults, promises=promises, read_modify_write=False, workload="register"
    )
