"""One side of a run on real processes: where it can run, and whose cluster it can reuse."""

import pickle
from collections.abc import Hashable
from dataclasses import dataclass
from functools import cached_property
from math import inf

from replication.backends.registry import backend_path, load_backend
from replication.experiments.batch.capacity import Resources, estimate_demand
from replication.experiments.batch.runs import PlannedRun
from replication.node.knobs import stated_settings
from replication.plan.faults import parse_target
from replication.plan.model import FaultKind, PlannedFault
from replication.plan.plan import Plan
from replication.plan.redundancy import redundancy
from replication.plan.workloads.operations import ExplicitWorkload
from replication.protocol import Backend, Family
from replication.running.runner.lag import progress_key_stride

# All their nodes are alike, so a recovered cluster is like a new one. Other protocols keep a
# configured primary or a placement of shards, or have state that is unknown to us.
_REUSABLE_PROTOCOLS = ("raft", "dynamo", "epaxos")
_RESTARTING = FaultKind.KILL, FaultKind.STOP, FaultKind.RESTART
_TRANSIENT = *_RESTARTING, FaultKind.PAUSE, FaultKind.STUTTER, FaultKind.TRANSFER
_NAME_BYTES_MAX = 200  # of keys and clients, so that a run's suffix fits


@dataclass(frozen=True, eq=False)
class Side:
    """The cluster of one family in a run."""

    run: PlannedRun
    family: Family

    @property
    def plan(self) -> Plan:
        return self.run.scenario.plan

    @cached_property
    def backend(self) -> Backend:
        return load_backend(self.plan.backends[self.family].path)

    @property
    def faults(self) -> list[PlannedFault]:
        return [fault for fault in self.plan.faults if self.family in fault.targets]

    @property
    def restarts_nodes(self) -> bool:
        return any(fault.kind in _RESTARTING for fault in self.faults)

    @property
    def starts_database(self) -> bool:
        return self.backend.engine is not None and self.backend.engine.site is None

    @cached_property
    def needs_this_process(self) -> bool:
        """Whether it cannot run in a driver process, and so runs alone.

        That applies to nodes that we don't start here, and to classes of a script or notebook.
        """
        if self.starts_database:
            return False
        if self.run.hosts or self.backend.engine or self.backend.system:
            return True
        try:
            return b"__main__" in pickle.dumps(self.plan)
        except (pickle.PicklingError, AttributeError, TypeError):
            return True

    @cached_property
    def demand(self) -> Resources:
        if self.needs_this_process:
            return Resources(inf)
        return estimate_demand(self.plan, self.family)

    @cached_property
    def cluster_identity(self) -> Hashable:
        """A value that is equal for sides that can share a cluster; None if this one cannot."""
        plan, family, choice = self.plan, self.family, self.plan.backends[self.family]
        if plan.slices:  # the throughput depends on the amount of stored data
            return None
        # Simulated disks and transactions need their own setup. A control run gets the same disks.
        has_disk_faults = any(fault.disk for fault in (*self.faults, *(plan.omitted_faults or ())))
        if self.needs_this_process or has_disk_faults or family in plan.transacting:
            return None
        settings = stated_settings(choice.settings)
        if engine := self.backend.engine:
            servers = {key: settings[key] for key in settings if key not in engine.client_settings}
            return choice.path, plan.nodes, repr(servers)
        if not self._is_independent_of_other_runs():
            return None
        # The nodes' timers depend on the seed, and repetitions must be independent.
        seed = plan.seed if self.run.seed is None else self.run.seed
        return choice.path, plan.nodes, repr(settings), plan.sync, seed, progress_key_stride(plan)

    @property
    def leaves_cluster_reusable(self) -> bool:
        """Whether its cluster, once it has recovered from this run, behaves like a new one.

        A database remembers faults in ways that its status does not show. After a pause, for
        example, a Redis Sentinel takes no part in a failover for 30 s.
        """
        if not self.faults:
            return True
        if self.backend.engine is not None:
            return bool(self.backend.engine.is_reusable_after_faults)
        # Nodes keep their estimate of a link's bandwidth, and ``priority`` places only the first
        # leader.
        preferred = self.backend.preferred_leaders
        if preferred and preferred(self.plan.backends[self.family].settings):
            return False
        return all(fault.kind is not FaultKind.BANDWIDTH for fault in self.faults)

    def _is_independent_of_other_runs(self) -> bool:
        """Return whether a run of built-in nodes neither leaves nor notices traces of another."""
        plan = self.plan
        if plan.backends[self.family].path not in map(backend_path, _REUSABLE_PROTOCOLS):
            return False
        # These depend on the amount of stored data, or on where the leader is.
        if plan.preload or plan.innermost_places or plan.cpu_share < 1 or self.demand.cores == inf:
            return False
        # Only listed keys can have long names.
        keys = plan.keys() if isinstance(plan.workload, ExplicitWorkload) else ()
        # A run's keys get a suffix, which moves them on the ring.
        return (
            redundancy(plan, self.family).copies == len(plan.nodes)
            and all(parse_target(fault.targets[self.family]).key is None for fault in self.faults)
            and all(fault.kind in _TRANSIENT or fault.kind.affects_links for fault in self.faults)
            and all(len(name.encode()) <= _NAME_BYTES_MAX for name in (*keys, *plan.homes))
        )


def sides_of(run: PlannedRun) -> list[Side]:
    """Return the sides of a run in the order in which they take turns."""
    plan = run.scenario.plan
    sides = [Side(run, family) for family in plan.sides(run.families)]
    return sides[::-1] if is_leaderless_first(plan, run.seed) else sides


def is_leaderless_first(plan: Plan, seed: int | None) -> bool:
    """Return whether the usual order is reversed, so that a machine's drift favours no capacity.

    With faults, the leader-based side has to choose their nodes first.
    """
    is_even = (plan.seed if seed is None else seed) % 2 == 0
    return plan.steps is not None and not plan.faults and is_even
