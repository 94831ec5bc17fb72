"""Fault injection into an attached cluster: ``--leader attach:shop.toml``.

``replication.engines.attach.site`` reads the site file. Only the addresses in it are contacted,
only keys with its prefix are touched, and a fault without a command is rejected before the run. A
command's output is the evidence of the fault. Nodes that are down, paused or partitioned at the end
of the run are restored.
"""

import asyncio
import contextlib
import subprocess
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from replication.backends.registry import load_backend
from replication.engines.attach.partitions import cuts
from replication.engines.attach.site import Command, Site, read_site
from replication.engines.engine import Host
from replication.errors import ConfigError
from replication.plan.model import FaultKind, LinkRule
from replication.promises import Promises
from replication.protocol import Backend, NodeId
from replication.system import Evidence
from replication.tasks import even_if_one_fails

SAID_BYTES_MAX = 10_000  # limit on the output kept from a command
COMMAND_S = 60.0  # how long a command may take
MEND_S, AGAIN_S = 15.0, 0.5  # timeout and interval for retrying a failed recovery command
MENDED_BY: Mapping[Command, Command] = {
    "cut": "heal",
    "pause": "resume",
    "kill": "start",
    "stop": "start",
}


def attached(file: str) -> Backend:
    """Return the backend for the site file ``file``. Raises ConfigError with all problems."""
    site = read_site(Path(file))
    backend = load_backend(site.engine)
    if backend.engine is None:
        raise ConfigError(
            [f"{file}: {site.engine} is not a real database, so it cannot be attached"]
        )
    if unknown := [key for key in site.used() if key not in backend.engine.accepts]:
        reason = f"not supported for {backend.engine.product or backend.title}"
        raise ConfigError([f"{file}: {key}: {reason}" for key in unknown])
    attributes = {"site": site, "cannot": dict(_refusals(site))}
    engine: type[Any] = type(backend.engine.__name__, (backend.engine,), attributes)
    title = f"{engine.product or backend.title} ({Path(file).stem})"
    promises = backend.promises
    if engine.durable_with:
        promises = partial(_unsettled, promises, engine.durable_with)
    return replace(backend, title=title, engine=engine, promises=promises)


def _unsettled(
    ours: Callable[[Any, int], Promises], setting: str, settings: Any, members: int
) -> Promises:
    """Return the guarantees of a cluster whose settings are unknown: durability is not assumed."""
    sentence = f"An acknowledged write survives a failover only with {setting}."
    return replace(ours(settings, members), durable=False, sentence=sentence)


def _refusals(site: Site) -> Iterator[tuple[str, str]]:
    """Yield each fault kind that the site has no commands for, with the reason."""
    for kind in FaultKind:
        missing = [command for command in kind.form.commands if command not in site.faults]
        if not kind.form.commands:
            yield kind, "no command in [faults] can inject this kind of fault"
        elif missing:
            yield kind, f"[faults] has no {' or '.join(missing)} command"


class AttachedNode:
    """A node of an attached cluster, controlled only through the site file's commands.

    A command that has started is always awaited, even if the run is interrupted: only its result
    shows what has to be undone.
    """

    pid = None
    cpu_seconds = 0.0

    def __init__(self, host: Host, site: Site) -> None:
        self.host = host
        self.is_running = True
        self.paused = False
        self.cut_off_from: Sequence[str] = ()  # addresses of other nodes
        self.harm: set[Command] = set()  # fault commands attempted on this node
        self._site = site
        self._doing = asyncio.Lock()

    async def start(self, commands: Sequence[Sequence[str]]) -> None:
        """Run the site's ``start`` command, unless the node is running."""
        if not self.is_running:
            await self._mend("start")

    async def kill(self) -> Evidence:
        """Kill the node with the site's ``kill`` command."""
        return await self._do("kill")

    async def terminate(self) -> Evidence:
        """Shut the node down gracefully with the site's ``stop`` command."""
        return await self._do("stop")

    async def pause(self) -> Evidence:
        """Pause the node with the site's ``pause`` command."""
        return await self._do("pause")

    async def resume(self) -> Evidence:
        """Resume the node if it is paused."""
        if not self.paused:
            return Evidence(f"{self.host.node} was not paused", True)
        return await self._do("resume")

    async def cut_off(self, peers: Sequence[str]) -> Sequence[Evidence]:
        """Partition the node from exactly these addresses; return the commands' evidence."""
        evidence = []
        if self.cut_off_from and peers != self.cut_off_from:
            evidence.append(await self._do("heal"))
        if peers and peers != self.cut_off_from:
            evidence.append(await self._do("cut", peers))
        return evidence

    async def release(self) -> None:
        """Restore the node: running, not paused, and connected to its peers."""
        async with self._doing:  # wait for any running command
            pass
        if self.cut_off_from:
            await self._mend("heal")
        if self.paused:
            await self._mend("resume")
        await self.start(())

    async def _mend(self, command: Command) -> None:
        """Retry a recovery command: after a kill, the old process may still hold resources."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MEND_S):
                while not (await self._do(command)).shown:  # noqa: ASYNC110
                    await asyncio.sleep(AGAIN_S)

    def mending(self) -> Iterator[str]:
        """Yield the commands with which a user can undo every fault injected into the node."""
        for command in dict.fromkeys(MENDED_BY[fault] for fault in MENDED_BY if fault in self.harm):
            yield self._site.command(command, self.host.node)

    def words_of_end(self) -> str:
        """Return the message for a node that did not start."""
        return f"{self.host.node} ({self.host.address}) did not start"

    def wipe(self) -> Evidence:
        """Refuse: the files of an attached node are never deleted."""
        return Evidence(
            f"{self.host.node} belongs to an attached cluster, so its files are never deleted",
            False,
        )

    async def _do(self, command: Command, peers: Sequence[str] = ()) -> Evidence:
        return await asyncio.shield(asyncio.ensure_future(self._do_whole(command, peers)))

    async def _do_whole(self, command: Command, peers: Sequence[str]) -> Evidence:
        async with self._doing:
            if command in MENDED_BY:
                self.harm.add(command)
            try:
                line = self._site.command(command, self.host.node, peers)
                code, output = await asyncio.to_thread(_run, line)
                done = shown = code == 0
            except subprocess.TimeoutExpired:
                output = f"the command timed out after {COMMAND_S:g} s"
                done, shown = command in MENDED_BY, False  # assume that a fault took effect
            if done:
                self._note(command, peers)
            return Evidence(f"{command} {self.host.node}: {output}", shown)

    def _note(self, command: Command, peers: Sequence[str]) -> None:
        match command:
            case "start" | "kill" | "stop":
                self.is_running, self.paused = command == "start", False
            case "pause" | "resume":
                self.paused = command == "pause"
            case "cut" | "heal":
                self.cut_off_from = peers


def _run(line: str) -> tuple[int, str]:
    """Run a site command; return its exit code and output.

    A node started by the command may write output and outlive this process. So it gets no pipe of
    ours, which would close, and none of our other descriptors, which uvloop would pass on.
    """
    with TemporaryFile() as output_file:
        process = subprocess.Popen(
            line,
            shell=True,
            stdin=subprocess.DEVNULL,
            stdout=output_file,
            stderr=output_file,
            start_new_session=True,  # Ctrl-C must not reach the command
        )
        code = process.wait(COMMAND_S)
        output_file.seek(0)
        output = output_file.read(SAID_BYTES_MAX).decode(errors="replace").strip()
    return code, output or f"exit code {code}"


async def cut_off(
    nodes: Mapping[NodeId, AttachedNode], rules: Iterable[LinkRule]
) -> Sequence[Evidence]:
    """Partition exactly the links in ``rules``; return the commands' evidence."""
    wanted = cuts(rules, list(nodes))
    results = await even_if_one_fails(
        (
            member.cut_off([nodes[peer].host.address for peer in wanted.get(node, ())])
            for node, member in nodes.items()
        )
    )
    return [evidence for result in results for evidence in result]
