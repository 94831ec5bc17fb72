"""A virtual network without root: a namespace per node, and a veth pair between any two.

Where namespaces are unavailable, nodes share the host's network instead (``partition_proxy``).

Every node has its own address and port range. The runner also has a veth pair to every node, so it
can reach a node that is partitioned from its peers. Neighbour entries are static instead of
resolved by ARP. To block one direction, the entry gets a wrong MAC address, so packets are dropped
silently, as in a real network failure. The kernel counts the packets sent meanwhile.
"""

import asyncio
import contextlib
import os
import re
import socket
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Final

import msgspec

from replication.engines.commands import run_to_end
from replication.engines.sandbox.addresses import Street
from replication.node.link_faults import DELAYED_MAX, Fault, by_link
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed
from replication.tasks import even_if_one_fails

RUNNER: Final = "runner"
RUNNER_NUMBER: Final = 254
# The kernel treats all of 127/8 as local unless this route is deleted.
ELSEWHERE = "route del local 127.0.0.0/8 dev lo table local"
LET_OUT = ("sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet")
# Command prefix that gives a process its own network, PID and mount namespaces to administer.
APART = (
    *("unshare", "--user", "--map-root-user", "--net", "--pid", "--mount"),
    *("--fork", "--kill-child", "--mount-proc"),
)
# Without namespaces, root switches to another user, since some databases refuse to run as root, but
# keeps its file capabilities. Without the secure bit, access(2) ignores those capabilities, and
# PostgreSQL calls it on its own programs, which may be in /root/.cache.
FILES = "+dac_override,+fowner"
UNPRIVILEGED = (
    *("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups"),
    *("--securebits=+no_setuid_fixup", f"--inh-caps={FILES}", f"--ambient-caps={FILES}"),
)

TOOLS = {"ip": "iproute2", "unshare": "util-linux", "nsenter": "util-linux"}  # and their packages


@cache
def namespaces() -> bool:
    """Return whether this machine allows unprivileged namespaces."""
    return _works(*APART, "ip", "link", "set", "lo", "up")


def apart() -> tuple[str, ...]:
    """Return the command prefix for a process that runs databases."""
    if namespaces():
        return APART
    return UNPRIVILEGED if os.geteuid() == 0 and _works(*UNPRIVILEGED, "true") else ()


@cache
def delays() -> bool:
    """Return whether the kernel can delay packets (netem)."""
    netem = ("tc", "qdisc", "add", "dev", "lo", "root", "netem", "delay", "1ms")
    return namespaces() and _works(*APART, *netem)


def _works(*command: str) -> bool:
    try:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except OSError:
        return False
    return not result.returncode


class Addresses:
    """The network of an attached cluster, which this class never changes."""

    pid = None

    def __init__(self, addresses: Mapping[str, str]) -> None:
        """``addresses`` maps each node to its address."""
        self._addresses = addresses

    def address(self, node: str) -> str:
        """Return the address of a node."""
        return self._addresses[node]

    binds = address

    def entrance(self, node: str) -> tuple[str, ...]:
        """Return an empty prefix: commands run on this machine."""
        return ()

    async def start(self) -> None:
        """Do nothing: the network already exists."""

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Do nothing: an attached cluster's link faults are injected elsewhere."""

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return zero affected packets for every link."""
        return dict.fromkeys(links, 0)

    async def stop(self) -> None:
        """Do nothing: the network outlives the run."""


class Network:
    """The network namespaces of one cluster. The calling process must run under ``APART``."""

    pid = None  # no helper process: the kernel forwards the packets

    def __init__(self, nodes: Sequence[str], folder: Path, street: Street | None = None) -> None:
        """Start nothing yet. ``folder`` holds temporary files.

        With an address block (``street``), nodes have the addresses that external applications use.
        """
        self._street = street
        self._hosts = folder / "hosts"
        self._numbers = {node: number for number, node in enumerate(nodes, 1)}
        self._numbers[RUNNER] = RUNNER_NUMBER
        self._holders: dict[str, asyncio.subprocess.Process] = {}  # one holds each namespace open
        self._faults: dict[tuple[str, ...], Fault] = {}  # active faults, by link
        self._queues: set[Link] = set()  # links that have ever had a delay
        # Packet counts by effect ("dropped" or "delayed") and link:
        self._begun: dict[tuple[str, Link], int] = {}  # when the active fault began
        self._struck: dict[tuple[str, Link], int] = {}  # affected by faults that have ended

    def address(self, node: str) -> str:
        """Return the address at which peers and clients reach ``node``."""
        number = self._numbers[node]
        return f"10.77.0.{number}" if self._street is None else self._street.address(number)

    binds = address

    def entrance(self, node: str) -> tuple[str, ...]:
        """Return the prefix that runs a command in the namespace of ``node``."""
        if node == RUNNER:
            return ()
        return ("nsenter", f"--net=/proc/{self._holders[node].pid}/ns/net", "--")

    async def start(self) -> None:
        """Create the namespaces, veth pairs and routes."""
        nodes = [node for node in self._numbers if node != RUNNER]
        holders = await even_if_one_fails(_machine() for _ in nodes)
        self._holders = dict(zip(nodes, holders, strict=True))
        await self._run(RUNNER, "ip", self._cables())
        await even_if_one_fails(self._run(node, "ip", self._ways(node)) for node in self._numbers)
        if self._street is not None:
            await even_if_one_fails(self._let_out(node) for node in self._numbers)
        await self._name()

    async def _name(self) -> None:
        """Make this machine's host name resolvable: the namespaces have no DNS server."""
        self._hosts.write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        # Failure is ignored: /etc/hosts may not exist as a mount point.
        await run_to_end("mount", "--bind", str(self._hosts), "/etc/hosts")
        self._hosts.unlink()  # the mount keeps the contents available

    async def _let_out(self, node: str) -> None:
        result = await run_to_end(*self.entrance(node), *LET_OUT)
        if result.code:
            raise NodeFailed(node, f"network setup of {node} failed: {result.complaint.strip()}")

    def _cables(self) -> Iterator[str]:
        nodes = list(self._numbers)
        for index, one in enumerate(nodes):
            for other in nodes[index + 1 :]:
                yield f"link add {self._card(one, other)} type veth peer {self._card(other, one)}"

    def _card(self, node: str, peer: str) -> str:
        place = "" if node == RUNNER else f" netns {self._holders[node].pid}"
        return f"name to-{peer} address {self._hardware(node, peer)}{place}"

    def _hardware(self, node: str, peer: str) -> str:
        return f"02:00:00:00:{self._numbers[node]:02x}:{self._numbers[peer]:02x}"

    def _ways(self, node: str) -> Iterator[str]:
        yield "link set lo up"
        yield f"addr add {self.address(node)}/32 dev lo"
        for peer in self._numbers:
            if peer != node:
                # With ARP off the kernel sends no packets of its own, which would count as sent.
                yield f"link set to-{peer} arp off"
                yield f"link set to-{peer} up"
                yield f"route add {self.address(peer)}/32 dev to-{peer} src {self.address(node)}"
                yield self._neighbour(node, peer, cut=False)
        if self._street is not None:
            yield ELSEWHERE

    def _neighbour(self, node: str, peer: str, *, cut: bool) -> str:
        # No interface has the MAC address of a link from a node to itself.
        mac = self._hardware(node, node) if cut else self._hardware(peer, node)
        return f"neigh replace {self.address(peer)} lladdr {mac} dev to-{peer} nud permanent"

    async def _run(self, node: str, tool: str, lines: Iterable[str]) -> None:
        """Run a batch of ``ip`` or ``tc`` commands in the namespace of ``node``."""
        result = await run_to_end(
            *(*self.entrance(node), *tool.split(), "-batch", "-"), given="\n".join(lines) + "\n"
        )
        if result.code:
            raise NodeFailed(node, f"network setup of {node} failed: {result.complaint.strip()}")

    # Faults.

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active rules; rules for the same link add up.

        Rules for client links are ignored.
        """
        nodes = self._numbers.keys()
        node_rules = [rule for rule in rules if nodes >= {rule.source, rule.destination}]
        wanted = by_link(node_rules, "source", "destination")
        changed: dict[str, dict[str, Fault]] = {}  # by source and destination
        for node, peer in wanted.keys() | self._faults.keys():
            if wanted.get((node, peer)) != self._faults.get((node, peer)):
                changed.setdefault(node, {})[peer] = wanted.get((node, peer), Fault())
        links = [(node, peer) for node in changed for peer in changed[node]]
        self._struck |= await self._so_far(links)
        await even_if_one_fails(self._change(node, changed[node]) for node in changed)
        self._faults = wanted
        self._begun |= await self._counts(links)

    async def _change(self, node: str, faults: Mapping[str, Fault]) -> None:
        """Drop, delay or pass the packets from ``node`` to each peer in ``faults``."""
        neighbours = [
            self._neighbour(node, peer, cut=fault.loss >= 1) for peer, fault in faults.items()
        ]
        await self._run(node, "ip", neighbours)
        # A qdisc is never removed: that would drop the packets queued in it.
        self._queues |= {(node, peer) for peer, fault in faults.items() if _is_late(fault)}
        queues = [
            f"qdisc replace dev to-{peer} root netem {_times(fault)}"
            for peer, fault in faults.items()
            if (node, peer) in self._queues
        ]
        if queues:
            await self._run(node, "tc", queues)

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many packets were "dropped" or "delayed" on each link so far."""
        wanted = list(links)
        counts = self._struck | await self._so_far(wanted)
        return {link: counts.get((verb, link), 0) for link in wanted}

    async def _so_far(self, links: Sequence[Link]) -> dict[tuple[str, Link], int]:
        """Return the packets affected so far, past faults included, on links with a fault now."""
        affected = {}
        for (verb, link), count in (await self._counts(links)).items():
            fault = self._faults.get(link, Fault())
            if fault.loss >= 1 if verb == "dropped" else _is_late(fault):
                before = self._struck.get((verb, link), 0)
                affected[verb, link] = before + count - self._begun[verb, link]
        return affected

    async def _counts(self, links: Sequence[Link]) -> dict[tuple[str, Link], int]:
        """Return the kernel's raw counters for ``links``, regardless of faults.

        "dropped" counts packets sent, which are lost while the link is partitioned; "delayed"
        counts packets that have left a netem queue.
        """
        counts = {}
        for node in {source for source, _ in links} & self._holders.keys():
            sent = _sent(self._holders[node].pid)
            dequeued = await self._left_queues(node)
            for peer in [to for source, to in links if source == node and to in sent]:
                counts["dropped", (node, peer)] = sent[peer]
                counts["delayed", (node, peer)] = dequeued.get(peer, 0)
        return counts

    async def _left_queues(self, node: str) -> dict[str, int]:
        """Return how many packets to each peer have passed through a netem queue."""
        if all(source != node for source, _ in self._queues):
            return {}
        result = await run_to_end(*self.entrance(node), "tc", "-s", "-json", "qdisc", "show")
        return {
            queue["dev"].removeprefix("to-"): queue["packets"]
            for queue in msgspec.json.decode(result.printed)
            if queue["kind"] == "netem"
        }

    async def stop(self) -> None:
        """Remove the network; processes that still run in its namespaces are not killed."""
        if self._holders:  # another cluster of this run may get the same addresses
            lines = [f"link del to-{node}" for node in self._holders]
            lines.append(f"addr del {self.address(RUNNER)}/32 dev lo")
            with contextlib.suppress(NodeFailed):  # setup may not have finished
                await self._run(RUNNER, "ip -force", lines)
        for holder in self._holders.values():
            holder.kill()
            await holder.wait()


def _is_late(fault: Fault) -> bool:
    return bool(fault.delay_ns or fault.jitter_ns)


def _times(fault: Fault) -> str:
    """Return the netem options for a delay; netem draws uniformly around a mean."""
    spread_us = fault.jitter_ns // 2000
    return f"delay {fault.delay_ns // 1000 + spread_us}us {spread_us}us limit {DELAYED_MAX}"


def _sent(pid: int) -> dict[str, int]:
    """Return how many packets the namespace of process ``pid`` has sent to each peer."""
    table = Path(f"/proc/{pid}/net/dev").read_text()
    return {peer: int(counts.split()[9]) for peer, counts in re.findall(r"to-(\S+):(.+)", table)}


async def _machine() -> asyncio.subprocess.Process:
    """Start an idle process that holds a new network namespace open."""
    process = await asyncio.create_subprocess_exec(
        *("unshare", "--net", "sh", "-c", "echo; exec sleep infinity"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None, "it is a pipe"
    await process.stdout.readline()
    return process
