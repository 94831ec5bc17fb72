"""The driver process (``cluster.driver``) of a real database, in its own namespaces if possible.

It is PID 1 of its namespace, so when it exits for any reason, the kernel kills all databases.
"""

import sys
from pathlib import Path

from replication.addons.engines.attach.run import AttachedCluster
from replication.addons.engines.sandbox.namespaces import enable_loopback, isolation_prefix
from replication.addons.engines.system import DatabaseCluster
from replication.addons.engines.transaction import TransferMode
from replication.backends.registry import load_backend
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.plan.workloads.transfers import TransferWorkload
from replication.protocol import Family
from replication.running.cluster import driver
from replication.system import System


def driver_command() -> tuple[str, ...]:
    return *isolation_prefix(), sys.executable, "-m", "replication.addons.engines.run_process"


def create_database(plan: Plan, family: Family, folder: Path) -> System:
    """Create, but do not start, the cluster of a side that is a real database."""
    choice = plan.backends[family]
    engine = load_backend(choice.path).engine
    assert engine is not None, "the backend is a real database"
    system_type = DatabaseCluster if engine.site is None else AttachedCluster
    return system_type(
        plan.nodes,
        choice,
        folder / family.value,
        named_rng(plan.seed, "wires", family.value),
        transacting=family in plan.transacting,
        transfer_mode=_transfer_mode(plan, family),
        disks=plan.has_disk_faults(family),
    )


def _transfer_mode(plan: Plan, family: Family) -> TransferMode | None:
    """Return the transfer client of a side; None unless it runs transfers as transactions."""
    if not isinstance(plan.workload, TransferWorkload) or family not in plan.transacting:
        return None
    return TransferMode.RECOMMENDED if family in plan.recommended_transfers else TransferMode.NAIVE


if __name__ == "__main__":
    enable_loopback()
    driver.main()
