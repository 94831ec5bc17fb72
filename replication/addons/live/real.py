"""The live page for running clusters: real processes, in real time.

There is no slow motion or rewind, and messages between nodes are not visible. Everything else is
observed on the nodes: their events, their contents, and whether their processes run. So faults
appear whether this page or ``replication fault`` injected them.

The show generates its own load, on keys of its own. It leaves them in the clusters, where
``replication kv get replication-live/cart`` finds the key that the page calls "cart". The keys that
the user types also contain the id of the show, so that every show begins with empty keys.
"""

import asyncio
import secrets
from collections.abc import Coroutine, Mapping, Sequence
from dataclasses import replace
from functools import cache
from threading import Thread
from typing import Any, TypeVar

from replication.addons.live.commands import (
    Command,
    InvalidCommand,
    is_partition,
    parse_request,
)
from replication.addons.live.library import InstalledScenarios
from replication.addons.live.observations import (
    Fact,
)
from replication.addons.live.real_side import RealClusterObserver
from replication.addons.live.simulation import adapt_for_viewing
from replication.addons.service.state import ClusterState, read_spec
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.fault_kinds import fault_spec
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival, Spacing
from replication.protocol import Family
from replication.running.host.timers import TimerfdClock
from replication.util.tasks import gather_to_completion

DISPLAY_LAG_NS = 400_000_000  # the page lags by this much, so that facts arrive in order
OPERATIONS_PER_S = 40.0
WRITE_FRACTION = 0.2  # fraction of writes; with more, values would change too fast to read

_T = TypeVar("_T")


def choose_clusters(
    states: Sequence[ClusterState], names: Mapping[Family, str | None]
) -> list[ClusterState]:
    """Pick one leader-based and one leaderless cluster from the running clusters ``states``.

    ``names`` gives the requested cluster of each family, or None to accept the only one. Raises
    ConfigError if a cluster is missing or ambiguous, or if the two differ in size.
    """
    chosen, problems = [], []
    missing = {
        Family.LEADER: "no leader-based cluster is up; start one: replication up raft",
        Family.LEADERLESS: "no leaderless cluster is up; start one: replication up dynamo",
    }
    for family in Family:
        name, running = names[family], [state for state in states if state.family is family]
        matching = [state for state in running if name in (None, state.name)]
        known = ", ".join(state.name for state in running)
        if not running:
            problems.append(missing[family])
        elif not matching:
            problems.append(
                f"--{family.value}: no cluster named {name!r} is up; running clusters: {known}"
            )
        elif len(matching) > 1:
            problems.append(f"several clusters are up: {known}; choose one with --{family.value}")
        chosen += matching
    if not problems and len({tuple(state.endpoints) for state in chosen}) > 1:
        sizes = " and ".join(f"{state.name} has {len(state.endpoints)}" for state in chosen)
        problems.append(f"both clusters need the same number of nodes: {sizes}")
    if problems:
        raise ConfigError(problems)
    return chosen


def plan_for_running_clusters(states: Sequence[ClusterState]) -> Plan:
    """Return a plan with the live page's workload for running clusters: one client per node."""
    size = len(states[0].endpoints)
    plan = adapt_for_viewing(InstalledScenarios().plan("", [f"cluster.nodes={size}"]))
    assert isinstance(plan.workload, GeneratedWorkload), "the default plan generates its workload"
    arrival = OpenArrival(OPERATIONS_PER_S, Spacing.CONSTANT)
    mix = ((OperationKind.PUT, WRITE_FRACTION), (OperationKind.GET, 1 - WRITE_FRACTION))
    return replace(
        plan,
        title="Real clusters",
        workload=replace(plan.workload, arrival=arrival, mix=mix),
        backends={state.family: read_spec(state.folder).backend for state in states},
    )


@cache
def background_loop() -> asyncio.AbstractEventLoop:
    """Return the event loop that all sessions with real clusters share.

    The loop runs in a background thread until the process exits. It is never closed, because gRPC
    still calls it after the last connection has ended.
    """
    loop = asyncio.new_event_loop()
    Thread(target=loop.run_forever, name="clusters", daemon=True).start()
    return loop


class RealClusterSession:
    """A live page session that runs a workload on two real clusters and observes them.

    It has the same interface as ``replication.addons.live.simulation.SimulatedSession``.
    """

    def __init__(self, states: Sequence[ClusterState]) -> None:
        """Start the workload on the clusters. ``close`` ends it but leaves them running."""
        self.plan = plan_for_running_clusters(states)
        self.now_ns = 0
        self.skipped: Sequence[str] = ()  # no log is replayed
        self._request_count = 0
        self._loop = background_loop()
        self._sides = self._run_on_loop(self._start_sides(states))

    def _run_on_loop(self, coroutine: Coroutine[Any, Any, _T]) -> _T:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _start_sides(self, states: Sequence[ClusterState]) -> list[RealClusterObserver]:
        self._clock = TimerfdClock()
        run = secrets.token_hex(2)  # write ids must differ from those of earlier shows
        return [RealClusterObserver(state, self.plan, self._clock, run) for state in states]

    @property
    def problem(self) -> str:
        """The errors that occurred since the last user command, one per line, or "" if none."""
        return "\n".join(side.problem for side in self._sides if side.problem)

    def run_until(self, when_ns: int) -> None:
        """Show the time ``DISPLAY_LAG_NS`` ago; real clusters cannot be run up to ``when_ns``."""
        self.now_ns = max(self.now_ns, self._clock.now_ns() - DISPLAY_LAG_NS)

    def facts(self) -> dict[str, list[Fact]]:
        """Return each cluster's new observations since the last call, keyed by family name."""
        return self._run_on_loop(self._collect_facts())

    async def _collect_facts(self) -> dict[str, list[Fact]]:
        return {side.state.family.value: side.facts(self.now_ns) for side in self._sides}

    def do(self, command: Command) -> None:
        """Queue a user's command on both clusters; raise InvalidCommand if it is invalid."""
        nodes = self.plan.nodes
        match command:
            case ["read" | "write", *_]:
                request = parse_request(command, nodes, self._request_count + 1)
                self._request_count += 1
                for side in self._sides:
                    self._loop.call_soon_threadsafe(side.send_request, request)
                return
            case ["background", "on" | "off" as state]:
                for side in self._sides:
                    self._loop.call_soon_threadsafe(side.set_background, state == "on")
                return
            case [str(kind), str(node)] if node in nodes and (
                kind == "start" or fault_spec(kind).process_action
            ):
                pass
            case ["cut", [[*one], [*other]]] if is_partition(one, other, nodes):
                pass
            case ["heal"]:
                pass
            case _:
                raise InvalidCommand(
                    f"{list(command)} is not a valid command for {', '.join(self.plan.nodes)}"
                )
        for side in self._sides:
            self._loop.call_soon_threadsafe(side.queue_command, command)

    def close(self) -> None:
        """Stop the workload, and leave the clusters running."""
        self._run_on_loop(self._close_sides())

    async def _close_sides(self) -> None:
        await gather_to_completion(side.close() for side in self._sides)
        self._clock.close()
