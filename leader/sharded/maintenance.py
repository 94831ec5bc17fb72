"""Maintenance of a node's groups on every heartbeat: sleep, splits and leader balancing.

*Sleep.* A group that has been idle for a while, and whose followers have caught up, needs no
heartbeats: its leader announces this once, and all replicas pause their clocks. The node's
heartbeats replace the group's. When a node is suspected, the others wake the groups that it leads;
when it returns, they wake all groups in which it may have missed entries.

*Splits.* A leader counts the requests to its range. Above ``split_rate`` it appends a split to the
log, at the median of the recently requested keys.

*Balancing.* Every node reports how many ranges it leads. A node that leads more than another
transfers the leadership of its busiest range. Small differences are ignored to avoid flapping.
"""

from collections.abc import Callable
from random import Random

from leader.sharded.group import Group, Load
from leader.sharded.groups import Groups
from leader.sharded.peers import Peers
from leader.sharded.settings import ShardedSettings
from leader.v1 import sharded_pb2
from replication.protocol import NodeId
from replication.v1 import control_pb2


class Upkeep:
    """Sends the groups' heartbeats, and decides on sleep, splits and leadership transfers."""

    def __init__(
        self,
        groups: Groups,
        peers: Peers,
        settings: ShardedSettings,
        rng: Random,
        command: Callable[[Group, control_pb2.CommandRequest], None],
    ) -> None:
        """``command`` submits an internal command to a group that this node leads."""
        now_ns = groups.now.monotonic_ns
        self._groups = groups
        self._peers = peers
        self._settings = settings
        self._command = command
        self._sleeps: dict[NodeId, list[sharded_pb2.Sleep]] = {}
        # Add jitter: nodes that balance at the same time might all choose the same target.
        self._balance_due_ns = now_ns + settings.balance_ns + rng.randrange(settings.balance_ns + 1)
        self.due_ns = now_ns

    def take_sleeps(self) -> dict[NodeId, list[sharded_pb2.Sleep]]:
        """Return and clear the pending sleep notices, by peer."""
        sleeps, self._sleeps = self._sleeps, {}
        return sleeps

    def beat(self) -> None:
        """Let every leader that is awake send a heartbeat, or go to sleep."""
        now_ns = self._groups.now.monotonic_ns
        self.due_ns = now_ns + self._settings.heartbeat_ns
        for group in self._groups.awake:
            leader = group.core.leader
            if leader is None:
                continue
            if now_ns - group.load.since_ns >= self._settings.count_ns:
                self._look_at_load(group, now_ns)
            if self._may_sleep(group, now_ns):
                for node in leader.followers:
                    self._sleeps.setdefault(node, []).append(group.sleep_word())
                self._groups.put_to_sleep(group)
            else:
                group.beat()
                self._groups.take(group, [])
        if self._settings.balance_ns and now_ns >= self._balance_due_ns:
            self._balance_due_ns = now_ns + self._settings.balance_ns
            self._balance()

    def _may_sleep(self, group: Group, now_ns: int) -> bool:
        after_ns = self._settings.sleep_after_ns
        return 0 < after_ns <= now_ns - group.busy_ns and group.is_level(self._peers.silent)

    def _look_at_load(self, group: Group, now_ns: int) -> None:
        load, leader, keys = group.load, group.core.leader, group.keys
        assert leader is not None, "only a leader measures load"
        assert keys is not None, "a leader has the state of its group"
        group.rate = load.requests * 1e9 / (now_ns - load.since_ns)
        group.load = Load(now_ns)
        settings = self._settings
        if not 0 < settings.split_rate <= group.rate or len(self._groups) >= settings.ranges_max:
            return
        at = load.middle(keys)
        if at is not None and leader.commands.transfer is None:
            leader.append_extension(sharded_pb2.RangeCommand(at=at).SerializeToString())

    def _balance(self) -> None:
        node, led = self._groups.node, self._groups.led
        alive = (peer for peer in self._peers if peer not in self._peers.silent)
        leads = {peer: self._peers.led_by(peer) for peer in alive}
        leads[node] = len(led)
        threshold = len(led) - 1 - len(led) // 10  # a node below this gets one more
        if min(leads.values()) >= threshold:
            return
        for group in sorted(led, key=lambda g: (-g.rate, g.name)):
            voters = group.core.replica.configuration.voters
            nodes = [voter for voter in voters if voter in leads]
            least = min(nodes, key=lambda voter: (leads[voter], voter), default=node)
            if leads[least] < threshold:
                transfer = control_pb2.TransferLeadership(to=least)
                self._command(group, control_pb2.CommandRequest(transfer_leadership=transfer))
                return
