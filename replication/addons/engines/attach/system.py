"""Fault injection into an attached cluster: ``--leader attach:shop.toml``.

``replication.addons.engines.attach.site`` reads the cluster file. Only the addresses in it are
contacted, only keys with its prefix are touched, and a fault without a command is rejected before
the run. Nodes that are down, paused or partitioned at the end of the run are restored.
"""

import asyncio
import contextlib
import subprocess
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from replication.addons.engines.attach.command_log import log_output
from replication.addons.engines.attach.partitions import nodes_to_isolate
from replication.addons.engines.attach.shell import run_shell
from replication.addons.engines.attach.site import Command, Site, read_site
from replication.addons.engines.attach.substitutes import MARKER, substitute_of
from replication.addons.engines.host import Host
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.model import FaultKind, LinkRule
from replication.promises import Promises
from replication.protocol import Backend, NodeId
from replication.system import Evidence
from replication.util.tasks import gather_to_completion

COMMAND_TIMEOUT_S = 60.0
# These apply to the retries of a failed recovery command.
RECOVERY_TIMEOUT_S, RETRY_INTERVAL_S = 15.0, 0.5
RECOVERY_COMMANDS: Mapping[Command, Command] = {
    "cut": "heal",
    "pause": "resume",
    "kill": "start",
    "stop": "start",
}


def attached(file: str) -> Backend:
    """Return a backend for the running cluster that the cluster file ``file`` describes.

    Raises ConfigError with all problems in the file.
    """
    site = read_site(Path(file))
    backend = load_backend(site.engine)
    if backend.engine is None:
        problem = f"{site.engine} is not a real database, so it cannot be attached"
        raise ConfigError([f"{file}: {problem}"])
    used = site.optional_settings_in_use()
    if unknown := [key for key in used if key not in backend.engine.accepts]:
        reason = f"not supported for {backend.engine.product or backend.title}"
        raise ConfigError([f"{file}: {key}: {reason}" for key in unknown])
    attributes = {"site": site, "cannot": dict(_unsupported_faults(site))}
    engine: type[Any] = type(backend.engine.__name__, (backend.engine,), attributes)
    title = f"{engine.product or backend.title} ({Path(file).stem})"
    promises = partial(_attached_guarantees, backend.promises, engine.durable_with)
    # An attached cluster keeps its leader.
    return replace(backend, title=title, engine=engine, promises=promises, preferred_leaders=None)


def _attached_guarantees(
    base_guarantees: Callable[[Any, int], Promises], durable_with: str, settings: Any, members: int
) -> Promises:
    """Return the guarantees of an attached cluster, whose owner needs to know of any lost write.

    Durability is not guaranteed if it needs the setting ``durable_with``, which may be off.
    """
    guarantees = replace(base_guarantees(settings, members), loss_fails_run=True)
    if not durable_with:
        return guarantees
    sentence = f"An acknowledged write survives a failover only with {durable_with}."
    return replace(guarantees, durable=False, sentence=sentence)


def _unsupported_faults(site: Site) -> Iterator[tuple[str, str]]:
    for kind in FaultKind:
        missing = [command for command in kind.spec.site_commands if command not in site.faults]
        if not kind.spec.site_commands:
            yield kind, "no command in [faults] can inject this kind of fault"
        elif missing:
            yield kind, f"[faults] has no {' or '.join(missing)} command"


class AttachedNode:
    """A node of an attached cluster, controlled only through the cluster file's commands.

    A command that has started is always awaited, even if the run is interrupted: only its result
    shows what has to be undone.
    """

    pid = None
    cpu_seconds = 0.0

    def __init__(self, host: Host, site: Site) -> None:
        self.host = host
        self.is_running = True
        self.paused = False
        self.isolated_from: Sequence[str] = ()  # other nodes
        self.injected_faults: set[Command] = set()  # fault commands attempted on this node
        self.substitutes: dict[Command, str] = {}  # what a command did in place of its fault
        self.failed_recoveries: dict[Command, str] = {}  # the result of each one's last attempt
        self._site = site
        self._command_lock = asyncio.Lock()

    async def start(self, commands: Sequence[Sequence[str]]) -> None:
        """Run the site's ``start`` command, unless the node is running."""
        if not self.is_running:
            await self._retry_recovery_command("start")

    async def kill(self) -> Evidence:
        # A paused node is killed in place of a shutdown, also if the site can only stop it.
        return await self._run_shielded("kill" if "kill" in self._site.faults else "stop")

    async def terminate(self) -> Evidence:
        return await self._run_shielded("stop")

    async def pause(self) -> Evidence:
        return await self._run_shielded("pause")

    async def resume(self) -> Evidence:
        if not self.paused:
            return Evidence(f"{self.host.node} was not paused", True)
        return await self._run_shielded("resume")

    async def isolate_from(self, peers: Sequence[str]) -> Sequence[Evidence]:
        """Partition the node from the nodes ``peers``, replacing any earlier partition.

        Returns one piece of evidence for each command that ran.
        """
        evidence = []
        if self.isolated_from and peers != self.isolated_from:
            evidence.append(await self._run_shielded("heal"))
        if peers and peers != self.isolated_from:
            evidence.append(await self._run_shielded("cut", peers))
        return evidence

    async def release(self) -> None:
        """Undo all faults on the node, so that it runs and can reach its peers again."""
        async with self._command_lock:  # wait for any running command
            pass
        if self.isolated_from:
            await self._retry_recovery_command("heal")
        if self.paused:
            await self._retry_recovery_command("resume")
        await self.start(())
        async with self._command_lock:  # the last attempt may outlast the retries
            pass

    async def _retry_recovery_command(self, command: Command) -> None:
        """Run a command that undoes a fault, retrying until it succeeds or time runs out.

        Retries are needed because a killed process may still hold its resources for a while.
        """
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(RECOVERY_TIMEOUT_S):
                while not (await self._run_shielded(command)).confirmed:  # noqa: ASYNC110
                    await asyncio.sleep(RETRY_INTERVAL_S)

    def recovery_commands(self) -> Iterator[str]:
        """Yield the commands with which a user can undo every fault injected into the node."""
        undo = [end for fault, end in RECOVERY_COMMANDS.items() if fault in self.injected_faults]
        for command in dict.fromkeys(undo):
            yield self._site.command(command, self.host.node)

    def describe_exit(self) -> str:
        message = f"{self.host.node} ({self.host.address}) did not start"
        return "; ".join((message, *self.failed_recoveries.values()))

    def wipe(self) -> Evidence:
        message = f"{self.host.node} belongs to an attached cluster, so its files are never deleted"
        return Evidence(message, False)

    async def _run_shielded(self, command: Command, peers: Sequence[str] = ()) -> Evidence:
        return await asyncio.shield(asyncio.ensure_future(self._run_command(command, peers)))

    async def _run_command(self, command: Command, peers: Sequence[str]) -> Evidence:
        async with self._command_lock:
            if command in RECOVERY_COMMANDS:
                self.injected_faults.add(command)
            line = self._site.command(command, self.host.node, peers)
            try:
                code, output = await asyncio.to_thread(run_shell, line, COMMAND_TIMEOUT_S)
                done = succeeded = code == 0
                result = f"exit code {code}"
            except subprocess.TimeoutExpired as timeout:
                output = timeout.output
                result = f"the command timed out after {COMMAND_TIMEOUT_S:g} s and was killed"
                done = command in RECOVERY_COMMANDS  # assume that a fault took effect
                succeeded = False
            if done:
                self._update_state(command, peers)
            description = f"{command} {self.host.node}: {result}"
            whereabouts = log_output(description, output)
            if not succeeded:
                description += f" ({whereabouts})"
            elif substitute := substitute_of(command, line, output):
                self.substitutes[command] = self._site.without_passwords(substitute)
                description += f", {MARKER} {self.substitutes[command]}"
            if command not in RECOVERY_COMMANDS:
                self.failed_recoveries.pop(command, None)
                if not succeeded:
                    self.failed_recoveries[command] = description
            return Evidence(description, succeeded)

    def _update_state(self, command: Command, peers: Sequence[str]) -> None:
        match command:
            case "start" | "kill" | "stop":
                self.is_running, self.paused = command == "start", False
            case "pause" | "resume":
                self.paused = command == "pause"
            case "cut" | "heal":
                self.isolated_from = peers


async def apply_partition(
    nodes: Mapping[NodeId, AttachedNode], rules: Iterable[LinkRule]
) -> Sequence[Evidence]:
    """Block the links that ``rules`` partition, and heal all other links between nodes.

    Returns one piece of evidence for each cluster file command that ran.
    """
    wanted = nodes_to_isolate(rules, list(nodes))
    results = await gather_to_completion(
        member.isolate_from(wanted.get(node, ())) for node, member in nodes.items()
    )
    return [evidence for result in results for evidence in result]
