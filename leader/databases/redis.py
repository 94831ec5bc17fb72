"""Redis: asynchronous master-replica replication, with Sentinel or as a Redis Cluster.

Guarantees: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/ and
https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
"""

import asyncio
import contextlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from leader.databases import redis_reset
from leader.databases import redis_switchover as switchover
from leader.databases.redis_server import (
    PORT,
    SENTINEL_PORT,
    RedisServer,
    ServerSettings,
    Sync,
    format_config,
    server_address,
)
from replication.addons.engines.configuration import with_defaults
from replication.engines.engine import Host
from replication.errors import ConfigError, NotLeader
from replication.promises import Promises
from replication.protocol import MILLISECOND_NS, SECOND_NS, Backend, Family, setting
from replication.v1 import control_pb2, event_pb2, storage_pb2

GOSSIP_POLL_S = 0.05
VIEW_TIMEOUT_S = 2.0  # for a node of Redis Cluster to list the others
TAG, SLOT = "{all}", 3894  # CLUSTER KEYSLOT {all}
MEMBERS_MIN = 6  # for Redis Cluster: three masters, since only they vote, and one replica each
REPLICA_POLL_S = 0.05
PING_S = 1.0  # interval at which a Sentinel pings the master
# A Sentinel connects to a master at most once per PING_S, even to a newly promoted one, and checks
# ten times a second. Until it connects, the new master counts as unresponsive while the votes
# against the old one still apply (sentinel.c: sentinelReconnectInstance, sentinelResetMaster).
SENTINEL_RECONNECT_NS = 1100 * MILLISECOND_NS
SENTINEL_DEFAULTS = {"down-after-milliseconds": 30_000, "failover-timeout": 180_000}
SHORT_TIMEOUT_WARNING = (
    "With such a short timeout, they may also replace the new master and lose the writes that it "
    "has accepted."
)


@dataclass(frozen=True, slots=True)
class RedisSettings(ServerSettings):
    """Settings of Redis with Sentinel, including how a restarted master rejoins."""

    down_after_ns: int = setting(
        1500 * MILLISECOND_NS,
        "time without a response before a master is considered down; at 1.1s or less, a newly "
        "promoted master may be considered down too",
    )
    rejoins: bool = setting(
        True,
        "whether a restarted master rejoins as a replica at once; otherwise the Sentinels "
        "reconfigure it after 10 s, and the writes that it accepts until then are lost",
    )


@dataclass(frozen=True, slots=True)
class RedisClusterSettings(ServerSettings):
    """Server settings for Redis Cluster, which needs at least three masters with a replica each."""

    def problems(self, members: int) -> Iterable[str]:
        yield from ServerSettings.problems(self, members)
        if members < MEMBERS_MIN:
            yield (
                f"Redis Cluster needs at least {MEMBERS_MIN} nodes, but cluster.nodes is "
                f"{members}; add --set cluster.nodes={MEMBERS_MIN}"
            )


class Redis(RedisServer):
    """Adapter for Redis with Sentinel: each node runs a Redis server and a Sentinel.

    A client that contacts a node asks that node's Sentinel which node is the master.
    """

    product = "Redis"
    client_ports = PORT, SENTINEL_PORT
    sentinel_master_name = "all"
    accepts = (*RedisServer.accepts, "sentinels", "sentinel_password_from")
    failover = "The Sentinels promote a replica."
    switchover_note = "is a read-only replica and keeps its connections"

    def __init__(self, settings: RedisSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._masters: dict[str, tuple[str, int]] = {}  # node -> (master, epoch) per its Sentinel
        # An attached cluster may have no Sentinels, and then has no failover.
        self._has_sentinels = self.site is None or self.site.sentinels != {}
        self._name = self.sentinel_master_name  # the master's name in the Sentinel configuration
        if settings.down_after_ns <= SENTINEL_RECONNECT_NS:
            self.failover = f"{self.failover} {SHORT_TIMEOUT_WARNING}"

    def _configuration(self, host: Host) -> dict[str, object]:
        master = self._current_master(host)
        return {} if host is master else {"replicaof": server_address(master)}

    def _current_master(self, starting: Host) -> Host:
        """Return the master according to the other nodes' Sentinels.

        Within an epoch, prefer a node whose own Sentinel names it as master, because the Sentinel
        that runs a failover updates its view late.
        """
        others = {node: view for node, view in self._masters.items() if node != starting.node}
        views = (others or self._masters).items()
        ranked = [(epoch, node == reported, reported) for node, (reported, epoch) in views]
        _, _, master = max(ranked, default=(0, False, ""))
        return self.hosts.get(master) or self.first_host

    async def prepare(self, host: Host) -> None:
        await super().prepare(host)
        file = host.folder / "sentinel.conf"
        if not file.exists():
            options = {
                "port": host.port(SENTINEL_PORT),
                "bind": host.binds,
                "protected-mode": "no",
                "sentinel announce-ip": host.address,
            }
            if self._masters:  # not the first start: the node has lost its sentinel.conf
                options["sentinel monitor all"] = self._sentinel_monitor_arguments(host)
                for name, value in self._sentinel_timeouts().items():
                    options[f"sentinel {name} all"] = value
            file.write_text(format_config(options))

    def _sentinel_monitor_arguments(self, host: Host) -> str:
        return f"{server_address(self._current_master(host))} {len(self.hosts) // 2 + 1}"

    def _sentinel_timeouts(self) -> dict[str, int]:
        down_after_ms = self.settings.down_after_ns // MILLISECOND_NS
        return {
            "down-after-milliseconds": down_after_ms,
            "failover-timeout": 6 * down_after_ms,  # as in the defaults
        }

    async def form(self) -> None:
        """Wait until all replicas are connected, then make the Sentinels monitor the master.

        The wait matters because a Sentinel looks for new replicas only every 10 s.

        The Sentinels are staggered: if they detect a failure at the same moment, each votes for
        itself, and the split vote delays the failover for a long time.
        """
        master = self._clients[self.first_host.node, PORT]
        while True:
            _, _, replicas = await master.execute_command("ROLE")
            if len(replicas) == len(self.hosts) - 1:
                break
            await asyncio.sleep(REPLICA_POLL_S)
        for node, host in self.hosts.items():
            sentinel = self._clients[node, SENTINEL_PORT]
            arguments = self._sentinel_monitor_arguments(host).split()
            await sentinel.execute_command("SENTINEL", "MONITOR", "all", *arguments)
            for name, value in self._sentinel_timeouts().items():
                await sentinel.execute_command("SENTINEL", "SET", "all", name, value)
            await asyncio.sleep(min(PING_S, self.settings.down_after_ns / 1e9) / len(self.hosts))

    @classmethod
    def detection_timeout(cls, settings: RedisSettings) -> tuple[str, int]:
        return "down-after-milliseconds", settings.down_after_ns

    def changed(self) -> Iterable[tuple[str, object, object]]:
        yield from with_defaults(self._sentinel_timeouts(), SENTINEL_DEFAULTS)
        yield from super().changed()
        yield "REPLICAOF for a former master", "at startup" if self.settings.rejoins else "", ""

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        master = self._current_master(host)
        server = ["redis-server", "redis.conf"]
        if self.settings.rejoins and self._masters and host is not master:
            server += ["--replicaof", *server_address(master).split()]
        return [server, ["redis-server", "sentinel.conf", "--sentinel"]]

    async def connect(self, host: Host) -> None:
        latest = max((epoch for _, epoch in self._masters.values()), default=0)
        await super().connect(host)
        if not self._has_sentinels:
            await self.status(host)
            return
        sentinel = self._connect(host, SENTINEL_PORT)
        if self.site is not None:
            await self._find_master_name(host, sentinel)
        if not self._masters and self.site is None:
            await sentinel.ping()
            return
        # Reject a Sentinel with a stale epoch. A real client that lost this Sentinel would have
        # switched to another one and stayed with it:
        # https://redis.io/docs/latest/develop/reference/sentinel-clients/
        if (await self.status(host)).term < latest:
            raise ConnectionError(
                f"the Sentinel on {host.node} has not learned the current master yet"
            )

    async def _find_master_name(self, host: Host, sentinel: Any) -> None:
        """Find and store the name under which a Sentinel monitors this cluster's master.

        One Sentinel may monitor several clusters. Raises ConnectionError if the Sentinel does not
        respond or monitors none of this cluster's nodes.
        """
        address = host.port_addresses.get(SENTINEL_PORT, host.address)
        endpoint = f"{address}:{host.port(SENTINEL_PORT)}"
        try:
            masters = await sentinel.sentinel_masters()
        except Exception as error:  # any driver error
            hint = "if the cluster has no Sentinels, add sentinels = {} to the cluster file"
            raise ConnectionError(f"no Sentinel responds at {endpoint}: {error}; {hint}") from None
        addresses = {name: f"{master['ip']} {master['port']}" for name, master in masters.items()}
        names = [name for name, address in addresses.items() if address in self._nodes]
        if not names:
            known = ", ".join(address.replace(" ", ":") for address in addresses.values())
            raise ConnectionError(
                f"the Sentinel at {endpoint} monitors {known or 'no master'}, but none of the "
                "nodes in the cluster file; if that is another address of a node, add it to aliases"
            )
        self._name = names[0]

    async def server_state(self, host: Host) -> Mapping[str, object]:
        sentinel = await redis_reset.read_sentinel_state(self._clients[host.node, SENTINEL_PORT])
        return {**await super().server_state(host), **sentinel}

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        await super().undo_changes(host, initial)
        await redis_reset.undo_sentinel_changes(self._clients[host.node, SENTINEL_PORT], initial)

    async def enable_failover(self, host: Host) -> str:
        if await redis_reset.end_tilt(self._clients[host.node, SENTINEL_PORT]):
            return ""
        return f"the Sentinel on {host.node} is in TILT mode"

    async def _status_without_sentinel(self, host: Host) -> control_pb2.NodeStatus:
        role = await self._clients[host.node, PORT].execute_command("ROLE")
        is_master = role[0] == "master"
        leader = host.node if is_master else self._nodes.get(f"{role[1]} {role[2]}", "")
        self._masters[host.node] = leader, 0
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if is_master else event_pb2.ROLE_FOLLOWER,
            serving=is_master or role[3] == "connected",
            leader=leader,
        )

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        if not self._has_sentinels:
            return await self._status_without_sentinel(host)
        sentinel = self._clients[host.node, SENTINEL_PORT]
        master = await sentinel.sentinel_master(self._name)
        # Query as clients do: while replicas are reconfigured, only this returns the new master.
        address = await sentinel.sentinel_get_master_addr_by_name(self._name) or ("", 0)
        role = await self._clients[host.node, PORT].execute_command("ROLE")
        leader = self._nodes.get("{} {}".format(*address), "")
        term = int(master["config-epoch"])
        self._masters[host.node] = leader, term
        sentinels = len(self.hosts) if self.site is None else self.site.sentinel_count
        knows_all = (
            int(master["num-slaves"]) >= len(self.hosts) - 1
            and int(master["num-other-sentinels"]) >= sentinels - 1
        )
        is_master = role[0] == "master" and leader == host.node
        # A Sentinel starts no new failover until the current one has finished. That takes the
        # whole failover-timeout if it tried to reconfigure an isolated replica, which needs five
        # nodes. The other Sentinels then remain a majority even after another failure.
        settled = knows_all and ((master["ip"], master["port"]) == address or sentinels >= 5)
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if is_master else event_pb2.ROLE_FOLLOWER,
            serving=settled and (is_master or role[3:4] == ["connected"]),
            term=term,
            leader=leader,
        )

    async def _run_command(self, host: Host, *command: object) -> Any:
        master, term = self._masters.get(host.node, ("", 0))
        if master != host.node:
            raise NotLeader(master, term)
        return await super()._run_command(host, *command)

    def _clients_on(self, port: int) -> dict[str, Any]:
        return {node: self._clients[node, port] for node in self.hosts}

    async def prepare_switchover(self, leader: Host) -> None:
        sentinels = self._clients_on(SENTINEL_PORT)
        await switchover.wait_for_sentinels(sentinels, self.hosts, self._name, leader)

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        servers, sentinels = self._clients_on(PORT), self._clients_on(SENTINEL_PORT)
        await switchover.transfer_mastership(servers, leader, candidates[0])
        await switchover.announce_master(sentinels, self.hosts, self._name, candidates[0])
        for server in servers.values():  # as Sentinel does, so that the roles survive a restart
            await server.config_rewrite()
        return candidates[0]

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        """Disconnect a replica, and give it credentials that its master rejects.

        Unlike a partition or ``CLIENT PAUSE``, this does not make a Sentinel suspect any server.
        The replica reports ``master_link_status:down`` meanwhile.
        """
        if delay_ns is not None:
            raise ConfigError(["Redis cannot delay replication by a fixed time; omit `by`"])
        await self._set_master_credentials(host, "lagging")
        await self._clients[host.node, PORT].execute_command("CLIENT", "KILL", "TYPE", "master")

    async def end_lag(self, host: Host) -> None:
        await self._set_master_credentials(host, "")
        await self._clients[host.node, PORT].config_rewrite()  # a Sentinel may have saved them

    async def _set_master_credentials(self, host: Host, text: str) -> None:
        for name in ("masteruser", "masterauth"):
            await self._clients[host.node, PORT].config_set(name, text)

    async def wait_for_follower(self, leader: Host, follower: Host) -> None:
        master, replica = self._clients[leader.node, PORT], self._clients[follower.node, PORT]
        await switchover.wait_for_replica(master, replica)


class RedisCluster(RedisServer):
    """Redis Cluster adapter: sharded masters with one replica each; masters vote on failover.

    All keys share one hash tag, as the keys of one customer would. So one master takes all writes,
    and the others only vote.
    """

    cannot: ClassVar = {
        "wipe": "the other nodes do not recognize a node that restarts without its files"
    }
    failover = "The masters elect a replica as the new master."
    client_ports = (PORT,)
    switchover_note = "is a replica, keeps its connections and redirects them with MOVED"
    mode = "cluster"
    _redirects_replica_reads = True

    def __init__(self, settings: RedisClusterSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._shard = list(hosts)  # the nodes that hold the workload's keys
        self._term = 0  # the epoch in which ``_shard`` was observed

    def _redis_key(self, key: str) -> str:
        return TAG + key

    def _configuration(self, host: Host) -> dict[str, object]:
        timeout_ms = self.settings.down_after_ns // MILLISECOND_NS
        return {
            "cluster-enabled": "yes",
            "cluster-node-timeout": timeout_ms,
            "cluster-announce-ip": host.address,
        }

    @classmethod
    def detection_timeout(cls, settings: RedisClusterSettings) -> tuple[str, int]:
        return "cluster-node-timeout", settings.down_after_ns

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return [["redis-server", "redis.conf"]]

    async def form(self) -> None:
        hosts = cluster_creation_order(list(self.hosts.values()))
        addresses = [f"{host.address}:{host.port(PORT)}" for host in hosts]
        create = ("redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", "1")
        await self.first_host.run(*create, "--cluster-yes")

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        """Run https://redis.io/docs/latest/commands/cluster-failover/ on the master's replica."""
        known = await self._wait_for_known_replicas(leader)
        replicas = [host for host in candidates if host.node in known]
        if not replicas:
            eligible = ", ".join(sorted(known)) or "it has none"
            raise ConfigError([f"only a replica of {leader.node} can replace it: {eligible}"])
        await self._clients[replicas[0].node, PORT].execute_command("CLUSTER", "FAILOVER")
        return replicas[0]

    async def _wait_for_known_replicas(self, master: Host) -> set[str]:
        """Return the replicas of ``master``, once all nodes that respond agree on them.

        A former master's new role spreads by gossip, and it needs the other masters' votes. A
        partitioned node never agrees, so after the node timeout the master's view counts.
        """
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self.settings.down_after_ns / SECOND_NS):
                while True:
                    asked = (self._replicas_seen_by(node, master) for node in self.hosts)
                    answers = await asyncio.gather(*asked, return_exceptions=True)
                    views = [view for view in answers if isinstance(view, set)]
                    if all(view and view == views[0] for view in views):
                        break
                    await asyncio.sleep(GOSSIP_POLL_S)
        return await self._replicas_seen_by(master.node, master)

    async def _replicas_seen_by(self, observer: str, master: Host) -> set[str]:
        async with asyncio.timeout(VIEW_TIMEOUT_S):
            listed = await self._clients[observer, PORT].execute_command("CLUSTER NODES")
        nodes = {self._node_at_address(address): entry for address, entry in listed.items()}
        master_id = nodes[master.node]["node_id"]
        return {node for node, entry in nodes.items() if entry["master_id"] == master_id}

    def owners(self, key: str) -> Sequence[str]:
        return self._shard

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        client = self._clients[host.node, PORT]
        nodes = await client.execute_command("CLUSTER NODES")
        role = await client.execute_command("ROLE")
        leader, master_id, term = "", "", 0
        for address, node in nodes.items():
            if any(int(slots[0]) <= SLOT <= int(slots[-1]) for slots in node["slots"]):
                leader = self._node_at_address(address)
                master_id, term = node["node_id"], int(node["epoch"])
        if leader and term >= self._term:  # a partitioned node reports a stale master
            replicas = [peer for peer in nodes if nodes[peer]["master_id"] == master_id]
            self._term, self._shard = term, [leader, *map(self._node_at_address, replicas)]
        is_master = leader == host.node
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if is_master else event_pb2.ROLE_FOLLOWER,
            serving=bool(leader) and (role[0] == "master" or role[3] == "connected"),
            term=term,
            leader=leader,
        )

    def _node_at_address(self, address: str) -> str:
        return self._nodes.get(address.partition("@")[0].replace(":", " "), "")


def cluster_creation_order(hosts: Sequence[Host]) -> list[Host]:
    """Order the nodes for ``redis-cli --cluster create``: masters first, then replicas.

    Half of the nodes become masters.

    Only masters vote. A partition that isolates the first node, which holds the workload's keys,
    and a minority of the next nodes must leave a majority of the masters connected to the first
    node's replica. That replica is listed second, because redis-cli assigns the first replica to
    the next master.
    """
    replicas = hosts[1 : len(hosts) - len(hosts) // 2 + 1]
    voters = hosts[len(replicas) + 1 :]
    return [hosts[0], *voters, replicas[0], *reversed(replicas[1:])]


def promises(settings: ServerSettings, members: int) -> Promises:
    """Return Redis's documented guarantees."""
    return Promises(
        "A failover loses acknowledged writes that had not reached the new master, and an "
        "isolated master keeps acknowledging writes for a while. Transactions execute serially.",
        one_order=True,
        fresh=True,
        converges=True,
        transactions=True,
        has_leader=True,
        synced=settings.synced is Sync.ALWAYS,
    )


backend = Backend(
    name="redis",
    family=Family.LEADER,
    title="Redis with Sentinel",
    settings_type=RedisSettings,
    summary=RedisSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Redis,
)
cluster = replace(
    backend,
    name="redis_cluster",
    title="Redis Cluster",
    settings_type=RedisClusterSettings,
    summary=RedisClusterSettings.summary,
    consistencies=frozenset(),
    engine=RedisCluster,
)
