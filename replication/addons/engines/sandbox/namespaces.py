"""A virtual network without root: a namespace per node, and a veth pair between any two.

Where namespaces are unavailable, nodes share the host's network instead (``partition_proxy``).

Every node has its own address and port range. The runner also has a veth pair to every node, so it
can reach a node that is partitioned from its peers. Neighbour entries are static instead of
resolved by ARP. To block one direction, the entry gets a wrong MAC address, so packets are dropped
silently, as in a real network failure. The kernel counts the packets sent meanwhile. To delay a
direction, the entry gets the address at which ``packet_delay`` captures its packets.
"""

import asyncio
import contextlib
import os
import re
import socket
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import combinations
from pathlib import Path
from typing import TYPE_CHECKING, Final

from replication.addons.engines.commands import run_subprocess, start_subprocess
from replication.addons.engines.sandbox.addresses import AddressBlock
from replication.addons.engines.sandbox.packet_delay import PacketDelay
from replication.node.link_faults import MessageFault, group_faults_by_link
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed
from replication.util.tasks import gather_to_completion

if TYPE_CHECKING:
    from replication.running.host.timers import TimerfdClock

RUNNER: Final = "runner"
RUNNER_HOST_NUMBER: Final = 254
# The kernel treats all of 127/8 as local unless this route is deleted.
DELETE_LOOPBACK_ROUTE = "route del local 127.0.0.0/8 dev lo table local"
ENABLE_ROUTE_LOCALNET = ("sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet")
# The environment variables in which a launcher tells its child whether it has given it namespaces
# ("1" or "0"), and the ids of its own namespaces, one per line.
DECISION_VARIABLE = "REPLICATION_USES_NAMESPACES"
LAUNCHER_IDS_VARIABLE = "REPLICATION_LAUNCHER_NAMESPACES"
GUARDED_NAMESPACES = "/proc/self/ns/net", "/proc/self/ns/mnt"


def _export_prefix(name: str, shell_word: str) -> tuple[str, ...]:
    """Return a command prefix that sets an environment variable, and adds no process."""
    return "sh", "-c", f'export {name}="{shell_word}"; exec "$@"', "sh"


# Command prefix that gives a process its own network, PID and mount namespaces to administer.
UNSHARE_PREFIX = (
    *_export_prefix(LAUNCHER_IDS_VARIABLE, f"$(readlink {' '.join(GUARDED_NAMESPACES)})"),
    *("unshare", "--user", "--map-root-user", "--net", "--pid", "--mount"),
    *("--fork", "--kill-child", "--mount-proc"),
)
# Without namespaces, root switches to another user, since some databases refuse to run as root, but
# keeps its file capabilities. Without the secure bit, access(2) ignores those capabilities, and
# PostgreSQL calls it on its own programs, which may be in /root/.cache. The user is the system
# account bin or daemon: a person's account could edit the servers' files and gain the capabilities.
FILE_CAPABILITIES = "+dac_override,+fowner"
DROP_ROOT_PREFIX = (
    *("setpriv", "--reuid=2", "--regid=2", "--clear-groups"),
    "--securebits=+no_setuid_fixup",
    *(f"--inh-caps={FILE_CAPABILITIES}", f"--ambient-caps={FILE_CAPABILITIES}"),
)

# Each program is mapped to its package.
REQUIRED_TOOLS = {"ip": "iproute2", "unshare": "util-linux", "nsenter": "util-linux"}


@cache
def supports_namespaces() -> bool:
    """Return whether this machine allows unprivileged namespaces.

    A process under ``isolation_prefix`` takes its launcher's answer, so that the two never differ.
    """
    if decision := os.environ.get(DECISION_VARIABLE):
        return decision == "1"
    return command_succeeds(*UNSHARE_PREFIX, "ip", "link", "set", "lo", "up")


def require_own_namespaces() -> None:
    """Raise RuntimeError unless the network and mount namespaces differ from the launcher's."""
    launcher_ids = os.environ.get(LAUNCHER_IDS_VARIABLE, "").split()
    for link in GUARDED_NAMESPACES:
        kind = Path(link).name
        theirs = [entry for entry in launcher_ids if re.fullmatch(rf"{kind}:\[\d+\]", entry)]
        if not theirs or os.readlink(link) in theirs:
            raise RuntimeError(
                f"this process may share the machine's {kind} namespace; start it under "
                f"{__name__}.isolation_prefix()"
            )


def isolation_prefix() -> tuple[str, ...]:
    """Return the command prefix for a process that runs databases."""
    if supports_namespaces():
        return (*_export_prefix(DECISION_VARIABLE, "1"), *UNSHARE_PREFIX)
    can_drop_root = os.geteuid() == 0 and command_succeeds(*DROP_ROOT_PREFIX, "true")
    return (*_export_prefix(DECISION_VARIABLE, "0"), *(DROP_ROOT_PREFIX if can_drop_root else ()))


def enable_loopback() -> None:
    """Let a process under ``isolation_prefix`` run built-in nodes, which listen on loopback."""
    if supports_namespaces():
        require_own_namespaces()
        subprocess.run(("ip", "link", "set", "lo", "up"), check=True)


def command_succeeds(*command: str, env: Mapping[str, str] | None = None) -> bool:
    """Run a command, and return whether it exists and exits with code 0."""
    try:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, env=env)
    except OSError:
        return False
    return not result.returncode


class AttachedNetwork:
    """A no-op network for an attached cluster, which only knows the nodes' addresses."""

    pid = None

    def __init__(self, addresses: Mapping[str, str]) -> None:
        self._addresses = addresses  # by node

    def address(self, node: str) -> str:
        """Return the address of a node."""
        return self._addresses[node]

    bind_address = address

    def command_prefix(self, node: str) -> tuple[str, ...]:
        """Return an empty prefix: commands run on this machine."""
        return ()

    async def start(self) -> None:
        """Do nothing: the network already exists."""

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Do nothing: an attached cluster's link faults are injected elsewhere."""

    async def affected_message_counts(self, effect: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return zero affected packets for every link."""
        return dict.fromkeys(links, 0)

    async def stop(self) -> None:
        """Do nothing: the network outlives the run."""


class NamespaceNetwork:
    """The network namespaces of one cluster. The caller must run under ``UNSHARE_PREFIX``."""

    pid = None  # no helper process: the kernel forwards the packets

    def __init__(
        self, nodes: Sequence[str], folder: Path, address_block: AddressBlock | None = None
    ) -> None:
        """Describe the network without creating it; ``folder`` holds temporary files.

        If ``address_block`` is given, the nodes get loopback addresses from it, the same ones that
        external applications connect to.
        """
        self._address_block = address_block
        self._hosts_file = folder / "hosts"
        self._host_numbers = {node: number for number, node in enumerate(nodes, 1)}
        self._host_numbers[RUNNER] = RUNNER_HOST_NUMBER
        # One process holds each namespace open.
        self._namespace_processes: dict[str, asyncio.subprocess.Process] = {}
        self._faults: dict[tuple[str, ...], MessageFault] = {}  # active faults, by link
        self._delays: dict[Link, PacketDelay] = {}  # of the links that have ever had a delay
        self._delay_clock: TimerfdClock | None = None
        self._sent_at_fault_start: dict[Link, int] = {}  # packets, when the active fault began
        self._dropped_earlier: dict[Link, int] = {}  # packets, by faults that have ended

    def address(self, node: str) -> str:
        """Return the address at which peers and clients reach ``node``."""
        number = self._host_numbers[node]
        block = self._address_block
        return f"10.77.0.{number}" if block is None else block.address(number)

    bind_address = address

    def command_prefix(self, node: str) -> tuple[str, ...]:
        """Return the prefix that runs a command in the namespace of ``node``."""
        if node == RUNNER:
            return ()
        return ("nsenter", f"--net=/proc/{self._namespace_processes[node].pid}/ns/net", "--")

    async def start(self) -> None:
        """Create the namespaces, veth pairs and routes.

        Raises RuntimeError, before it changes anything, if the caller is not under
        ``UNSHARE_PREFIX``: the links, routes and mounts would be those of the machine.
        """
        require_own_namespaces()
        nodes = [node for node in self._host_numbers if node != RUNNER]
        for node in nodes:
            self._namespace_processes[node] = await _spawn_namespace_process()
        for holder in self._namespace_processes.values():
            assert holder.stdout is not None, "stdout is a pipe"
            await holder.stdout.readline()
        await self._run_batch(RUNNER, "ip", self._veth_commands())
        await gather_to_completion(
            self._run_batch(node, "ip", self._route_commands(node)) for node in self._host_numbers
        )
        if self._address_block is not None:
            await gather_to_completion(
                self._configure(node, *ENABLE_ROUTE_LOCALNET) for node in self._host_numbers
            )
        await self._mount_hosts_file()

    async def _mount_hosts_file(self) -> None:
        """Make this machine's host name resolvable: the namespaces have no DNS server."""
        self._hosts_file.write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        # Failure is ignored: /etc/hosts may not exist as a mount point.
        await run_subprocess("mount", "--bind", str(self._hosts_file), "/etc/hosts")
        self._hosts_file.unlink()  # the mount keeps the contents available

    async def _configure(self, node: str, *command: str, stdin_text: str = "") -> None:
        require_own_namespaces()
        result = await run_subprocess(*self.command_prefix(node), *command, stdin_text=stdin_text)
        if result.returncode:
            raise NodeFailed(node, f"network setup of {node} failed: {result.stderr.strip()}")

    def _veth_commands(self) -> Iterator[str]:
        for one, other in combinations(self._host_numbers, 2):
            ends = self._interface_options(one, other), self._interface_options(other, one)
            yield f"link add {ends[0]} type veth peer {ends[1]}"

    def _interface_options(self, node: str, peer: str) -> str:
        place = "" if node == RUNNER else f" netns {self._namespace_processes[node].pid}"
        return f"name to-{peer} address {self._mac_address(node, peer)}{place}"

    def _mac_address(self, node: str, peer: str, *, captured: bool = False) -> str:
        numbers = captured, self._host_numbers[node], self._host_numbers[peer]
        return "02:00:00:" + bytes(numbers).hex(":")

    def _route_commands(self, node: str) -> Iterator[str]:
        yield "link set lo up"
        yield f"addr add {self.address(node)}/32 dev lo"
        for peer in self._host_numbers:
            if peer != node:
                # With ARP off the kernel sends no packets of its own, which would count as sent.
                yield f"link set to-{peer} arp off"
                yield f"link set to-{peer} up"
                yield f"route add {self.address(peer)}/32 dev to-{peer} src {self.address(node)}"
                yield self._neighbour_command(node, peer, MessageFault())
        if self._address_block is not None:
            yield DELETE_LOOPBACK_ROUTE

    def _neighbour_command(self, node: str, peer: str, fault: MessageFault) -> str:
        # No interface has the MAC address of a link from a node to itself.
        owner = node if fault.loss >= 1 else peer
        mac = self._mac_address(owner, node, captured=_has_delay(fault))
        return f"neigh replace {self.address(peer)} lladdr {mac} dev to-{peer} nud permanent"

    async def _run_batch(self, node: str, tool: str, lines: Iterable[str]) -> None:
        """Run a batch of ``ip`` commands in the namespace of ``node``."""
        batch = "\n".join(lines) + "\n"
        await self._configure(node, *tool.split(), "-batch", "-", stdin_text=batch)

    # Faults.

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active link faults with ``rules``; rules for one link are combined.

        Rules for client links are ignored.
        """
        nodes = self._host_numbers.keys()
        node_rules = [rule for rule in rules if nodes >= {rule.source, rule.destination}]
        wanted = group_faults_by_link(node_rules, "source", "destination")
        changed: dict[str, dict[str, MessageFault]] = {}  # by source and destination
        for node, peer in wanted.keys() | self._faults.keys():
            if wanted.get((node, peer)) != self._faults.get((node, peer)):
                changed.setdefault(node, {})[peer] = wanted.get((node, peer), MessageFault())
        links = [(node, peer) for node in changed for peer in changed[node]]
        self._dropped_earlier |= self._dropped_counts(links)
        await gather_to_completion(self._apply_faults(node, changed[node]) for node in changed)
        self._faults = wanted
        self._sent_at_fault_start |= {link: self._packets_sent(link) for link in links}

    async def _apply_faults(self, node: str, faults: Mapping[str, MessageFault]) -> None:
        """Drop, delay or pass the packets from ``node`` to each peer in ``faults``."""
        for peer, fault in faults.items():
            if _has_delay(fault):
                self._packet_delay(node, peer).injector.fault = fault
        neighbours = [self._neighbour_command(node, peer, fault) for peer, fault in faults.items()]
        await self._run_batch(node, "ip", neighbours)

    def _packet_delay(self, node: str, peer: str) -> PacketDelay:
        from replication.running.host.timers import TimerfdClock  # needs Linux

        if (node, peer) not in self._delays:
            self._delay_clock = self._delay_clock or TimerfdClock()
            self._delays[node, peer] = PacketDelay(
                self._namespace_processes[node].pid,
                f"to-{peer}",
                self._mac_address(peer, node, captured=True),
                self._mac_address(peer, node),
                self._delay_clock,
            )
        return self._delays[node, peer]

    async def affected_message_counts(self, effect: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many packets have been dropped or delayed on each link so far.

        ``effect`` selects the count: "dropped" or "delayed".
        """
        if effect == "dropped":
            return self._dropped_counts(links)
        delayed = {link: delay.injector.delayed for link, delay in self._delays.items()}
        return {link: delayed.get(link, 0) for link in links}

    def _dropped_counts(self, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many packets were sent on each link while it was partitioned."""
        counts = {}
        for link in links:
            counts[link] = self._dropped_earlier.get(link, 0)
            if self._faults.get(link, MessageFault()).loss >= 1:
                counts[link] += self._packets_sent(link) - self._sent_at_fault_start[link]
        return counts

    def _packets_sent(self, link: Link) -> int:
        node, peer = link
        table = Path(f"/proc/{self._namespace_processes[node].pid}/net/dev").read_text()
        return int(table.partition(f"to-{peer}:")[2].split()[9])

    async def stop(self) -> None:
        """Remove the network; processes that still run in its namespaces are not killed."""
        for delay in self._delays.values():
            delay.close()
        if self._delay_clock is not None:
            self._delay_clock.close()
        self._delays, self._delay_clock = {}, None
        if self._namespace_processes:  # another cluster of this run may get the same addresses
            lines = [f"link del to-{node}" for node in self._namespace_processes]
            lines.append(f"addr del {self.address(RUNNER)}/32 dev lo")
            with contextlib.suppress(NodeFailed):  # setup may not have finished
                await self._run_batch(RUNNER, "ip -force", lines)
        for holder in self._namespace_processes.values():
            holder.kill()
            await holder.wait()


def _has_delay(fault: MessageFault) -> bool:
    return bool(fault.delay_ns or fault.jitter_ns)


async def _spawn_namespace_process() -> asyncio.subprocess.Process:
    """Start an idle process that holds a new network namespace, and prints a line once it does."""
    return await start_subprocess(
        *("unshare", "--net", "sh", "-c", "echo; exec sleep infinity"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
    )
