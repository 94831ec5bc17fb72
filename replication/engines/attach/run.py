"""Runs one side of a scenario on an attached cluster, and restores the cluster afterwards.

Cleanup waits for running commands, starts nodes that are down and deletes our keys. Ctrl-C does not
interrupt it.
"""

import asyncio
import contextlib
import signal
import sys
import threading
from collections.abc import Coroutine, Iterable, Iterator, Mapping, Sequence
from types import FrameType
from typing import Any, TypeVar

from replication.engines.attach.site import Site
from replication.engines.attach.system import AttachedNode, cut_off
from replication.engines.engine import Engine, Host
from replication.engines.sandbox.addresses import Street
from replication.engines.sandbox.namespaces import Addresses
from replication.engines.system import POLL_S, Cluster, Databases
from replication.errors import InvalidRequest, OperationError, ReplicationError
from replication.plan.model import LinkRule
from replication.protocol import NodeId
from replication.system import Evidence, NoAnswer, NodeFailed
from replication.v1 import storage_pb2

T = TypeVar("T")
CONNECT_S = 10.0  # timeout for connecting to a node
FOUND_S = 2.0  # timeout for a node's first response after a partition heals
SERVES_S = 30.0  # timeout for all nodes to be available after recovery
TIDY_S = 30.0  # timeout for deleting our keys


async def to_its_end(work: Coroutine[Any, Any, T]) -> T:
    """Return the result of ``work``, deferring any cancellation until it has finished."""
    task, cancelled = asyncio.ensure_future(work), False
    while not task.done():
        try:
            await asyncio.wait((task,))
        except asyncio.CancelledError:
            cancelled = True
    if cancelled:
        task.exception()  # marks any exception as retrieved
        raise asyncio.CancelledError
    return task.result()


@contextlib.contextmanager
def patient(*, once: bool = False) -> Iterator[None]:
    """Make Ctrl-C print a notice instead of interrupting; with ``once``, except the first."""
    previous_handler, heard = signal.getsignal(signal.SIGINT), not once
    if threading.current_thread() is not threading.main_thread() or not callable(previous_handler):
        yield  # a handler cannot be installed here, or SIGINT is already ignored
        return

    def told(number: int, frame: FrameType | None) -> None:
        nonlocal heard
        if heard:
            notice = "\nRestoring the cluster; this may take a minute.\n"
            sys.stderr.write(notice)
        else:
            heard = True
            previous_handler(number, frame)

    signal.signal(signal.SIGINT, told)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous_handler)


async def tidy(engine: Engine, nodes: Iterable[str], prefix: str) -> str:
    """Delete our keys and any table made for them; return what is left to do, "" if nothing.

    The delete goes to every node, so that it follows any writes a node has yet to replicate.
    """
    command = engine.how_to_forget(prefix)
    if not command:
        return ""
    hosts, reason = [engine.hosts[node] for node in nodes], "no node responds"
    try:
        async with asyncio.timeout(TIDY_S):
            while hosts:
                try:
                    for host in hosts:
                        with contextlib.suppress(OperationError):  # another node has to do it
                            await engine.forget(host, prefix)
                    holders = [host.node for host in hosts if await engine.contents(host, prefix)]
                    if not holders:
                        for host in hosts:
                            await engine.move_out(host)
                        return ""
                    reason = f"still present on {', '.join(holders)}"
                except Exception as error:  # any driver error
                    reason = said_by(error)
                await asyncio.sleep(POLL_S)
    except TimeoutError:
        pass
    return f"test keys remain in the cluster ({reason}). To delete them: {command}"


def said_by(error: BaseException) -> str:
    """Return the database's error message: the last argument, as some drivers put a code first."""
    details = getattr(error, "details", None)  # gRPC errors have this method
    if callable(details):
        message = details()
    else:
        message = error if isinstance(error, ReplicationError) else (error.args or ("",))[-1]
    return str(message).rstrip(".") or type(error).__name__


class Guest(Databases):
    """An attached cluster as one side of a run."""

    def __init__(self, *args: Any, **keywords: Any) -> None:
        """Take the same arguments as ``Databases``."""
        self._theirs: dict[NodeId, AttachedNode] = {}
        super().__init__(*args, **keywords)
        # The cluster outlives the run, so each run uses its own key prefix.
        self._prefix = f"{self._site.prefix}{self._folder.parent.name}/"
        self._synced = False  # its data is not on our disks
        self._inside: set[NodeId] = set()  # nodes that have accepted our connection
        self._patience = contextlib.ExitStack()  # while open, a second Ctrl-C is ignored

    @property
    def _site(self) -> Site:
        site: Site | None = self._kind.site
        assert site is not None, "an attached cluster has a site file"
        return site

    def _lay_network(self, street: Street | None) -> Addresses:
        return Addresses(self._site.addresses)

    def _ports(self, node: NodeId) -> Mapping[int, int]:
        return self._site.ports(node, self._kind.doors or self._kind.ports)

    def _machine(self, host: Host) -> AttachedNode:
        self._theirs[host.node] = AttachedNode(host, self._site)
        return self._theirs[host.node]

    def _want_room(self) -> None:
        """Do nothing: the cluster uses no local disk space."""

    async def _operate(self) -> None:
        """Do nothing: the cluster has its own operator."""

    def _conditions(self) -> str:
        return ""  # its settings are unknown

    # Lifecycle.

    async def start(self) -> None:
        """Connect to all nodes; raise NodeFailed with the error of a node that refuses."""
        self._patience.enter_context(patient(once=True))
        await super().start()

    async def _form(self, engine: Engine) -> None:
        for node in self._nodes:
            await self._launch(node)

    async def _launch_alone(self, name: NodeId) -> None:
        node = self._theirs[name]
        await node.start(())
        while name not in self._answering:
            try:
                async with asyncio.timeout(CONNECT_S):
                    await self._enter(node.host)
                self._answering.add(name)
            except Exception as error:  # any driver error
                self.waits_for = f"{name} reports: {said_by(error.__cause__ or error)}"
                if not node.harm:  # no fault was injected, so it should be running
                    raise NodeFailed(name, self.waits_for) from error
                if not node.is_running:
                    raise NodeFailed(name, node.words_of_end()) from error
                await asyncio.sleep(POLL_S)

    async def _enter(self, host: Host) -> None:
        """Connect, and read a key to check that the table exists."""
        engine = self.engine
        await engine.connect(host)
        self._inside.add(host.node)
        try:
            await to_its_end(engine.move_in(host))
            await engine.read(host, self._prefix, storage_pb2.CONSISTENCY_UNSPECIFIED)
        except Exception as error:  # any driver error
            if isinstance(error, OperationError) and not isinstance(error, InvalidRequest):
                return  # the table may be fine: another node has to serve the read
            self._inside.discard(host.node)
            needed = "; ".join(engine.schema())
            raise NoAnswer(
                said_by(error) + (f"; required schema: {needed}" if needed else "")
            ) from None

    async def stop(self) -> None:
        """Restore the cluster and delete our keys, even if interrupted."""
        with self._patience, patient():
            await to_its_end(super().stop())

    async def _let_go(self, made: Cluster) -> None:
        if harmed := [node for node in self._theirs.values() if node.harm]:
            await self._look_back(harmed)
        if self._inside:
            await made.work.close()
            reachable = self._answering or self._inside
            if problem := await tidy(made.engine, reachable, self._prefix):
                self.failures.append(NodeFailed("", problem))
        await super()._let_go(made)

    async def _look_back(self, harmed: Sequence[AttachedNode]) -> None:
        """Record a failure unless the cluster is fully available again after the faults."""
        try:
            async with asyncio.timeout(SERVES_S):
                for node in harmed:
                    self._answering.discard(node.host.node)
                    await self._launch(node.host.node)
                await self.until_whole()
        except (TimeoutError, NodeFailed):
            lines = "; ".join(line for node in harmed for line in node.mending())
            message = f"the cluster has not recovered after the run: {self.waits_for}"
            self.failures.append(NodeFailed("", f"{message}. To restore it: {lines}"))

    # Links.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Replace the active link rules; return the evidence of the site's commands."""
        await super().set_links(rules)
        isolated = [name for name, node in self._theirs.items() if node.cut_off_from]
        evidence = await cut_off(self._theirs, rules)
        healed = [name for name in isolated if not self._theirs[name].cut_off_from]
        self._tasks += [asyncio.create_task(self._find_again(name)) for name in healed]
        return evidence

    async def _find_again(self, name: NodeId) -> None:
        """Reconnect to a node after a partition, if the partition broke its connections."""
        if await self._status(name, FOUND_S) is None:
            self._answering.discard(name)
            await self._launch(name)
