"""Redis: a master that acknowledges alone, and copies that follow; with Sentinel or as a Cluster.

https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/ and
https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/ say what they promise.
"""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from leader.redis_server import (
    PORT,
    SENTINEL_PORT,
    Server,
    ServerSettings,
    Sync,
    lines,
    place,
)
from replication.engines.engine import Host, seconds
from replication.errors import NotLeader
from replication.promises import Promises
from replication.protocol import MILLISECOND_NS, Backend, Family, setting
from replication.v1 import control_pb2, event_pb2

TAG, SLOT = "{all}", 3894  # CLUSTER KEYSLOT {all}
MEMBERS_MIN = 6  # of a cluster: three masters, since they vote, and a copy of each
FOLLOWS_POLL_S = 0.05
PING_S = 1.0  # between questions of a Sentinel whether the master is there
# A Sentinel connects to a master at most once in PING_S, also to one that was just promoted, and
# looks ten times a second. Until then the new master counts as silent, while the votes against the
# old one still stand (sentinel.c: sentinelReconnectInstance, sentinelResetMaster).
UNHEARD_NS = 1100 * MILLISECOND_NS
HASTY = "With so short a timeout they may replace the new master too, and lose what it has taken."


@dataclass(frozen=True, slots=True)
class RedisSettings(ServerSettings):
    """The same, and what becomes of a master that comes back."""

    down_after_ns: int = setting(
        1500 * MILLISECOND_NS,
        "silence after which a master counts as dead; up to 1.1s a new one may, too",
    )
    rejoins: bool = setting(
        True,
        "a master that comes back is told whom to follow; else its Sentinels do that 10 s later, "
        "and what it takes until then is lost",
    )


@dataclass(frozen=True, slots=True)
class RedisClusterSettings(ServerSettings):
    """The same; a cluster has three masters or more, and each a copy."""

    def problems(self, members: int) -> Iterable[str]:
        """Yield what does not fit together."""
        yield from ServerSettings.problems(self, members)
        if members < MEMBERS_MIN:
            yield f"down_after is for {members} nodes, expected cluster.nodes = {MEMBERS_MIN}"


class Redis(Server):
    """A server and a Sentinel on each node. Clients ask the Sentinel beside them for the master."""

    product = "Redis"
    doors = PORT, SENTINEL_PORT
    accepts = (*Server.accepts, "sentinels")
    failover = "Its Sentinels promote a replica."

    def __init__(self, settings: RedisSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._masters: dict[str, tuple[str, int]] = {}  # as each Sentinel has it, and the epoch
        # Somebody else's cluster may have none: then nobody replaces a master.
        self._has_sentinels = self.site is None or self.site.sentinels != {}
        self._name = "all"  # of the master, for its Sentinels
        if settings.down_after_ns <= UNHEARD_NS:
            self.failover = f"{self.failover} {HASTY}"

    def _configuration(self, host: Host) -> dict[str, object]:
        master = self._master(host)
        return {} if host is master else {"replicaof": place(master)}

    def _master(self, starting: Host) -> Host:
        """Return who leads, as the Sentinels of the others have it.

        In doubt it is the one whose own Sentinel says so: whoever runs a failover is late.
        """
        others = {node: told for node, told in self._masters.items() if node != starting.node}
        _, _, master = max(
            (
                (epoch, node == told, told)
                for node, (told, epoch) in (others or self._masters).items()
            ),
            default=(0, False, ""),
        )
        return self.hosts.get(master) or next(iter(self.hosts.values()))

    async def prepare(self, host: Host) -> None:
        await super().prepare(host)
        file = host.folder / "sentinel.conf"
        if not file.exists():
            listens = {
                "port": host.port(SENTINEL_PORT),
                "bind": host.binds,
                "protected-mode": "no",
                "sentinel announce-ip": host.address,
            }
            file.write_text(lines(listens))
            if self._masters:  # it had one before
                with file.open("a") as more:
                    more.write(f"sentinel monitor all {self._monitored(host)}\n")
                    more.writelines(
                        f"sentinel {name} all {value}\n" for name, value in self._times().items()
                    )

    def _monitored(self, host: Host) -> str:
        return f"{place(self._master(host))} {len(self.hosts) // 2 + 1}"

    def _times(self) -> dict[str, int]:
        down_after_ms = self.settings.down_after_ns // MILLISECOND_NS
        return {
            "down-after-milliseconds": down_after_ms,
            "failover-timeout": 6 * down_after_ms,  # as in the defaults
        }

    async def form(self) -> None:
        """Let the Sentinels look at the master once its copies follow: next time is 10 s later.

        One after the other: those that miss it at the same moment vote for themselves, and then
        nobody is elected for a long time.
        """
        master = self._clients[next(iter(self.hosts)), PORT]
        while True:
            _, _, copies = await master.execute_command("ROLE")
            if len(copies) == len(self.hosts) - 1:
                break
            await asyncio.sleep(FOLLOWS_POLL_S)
        for node, host in self.hosts.items():
            sentinel = self._clients[node, SENTINEL_PORT]
            await sentinel.execute_command(
                "SENTINEL", "MONITOR", "all", *self._monitored(host).split()
            )
            for name, value in self._times().items():
                await sentinel.execute_command("SENTINEL", "SET", "all", name, value)
            await asyncio.sleep(min(PING_S, self.settings.down_after_ns / 1e9) / len(self.hosts))

    def changed(self) -> Iterable[tuple[str, object, object]]:
        yield "down-after-milliseconds", seconds(self.settings.down_after_ns), "30 s"
        yield from super().changed()
        yield "REPLICAOF for a former master", "at its start" if self.settings.rejoins else "", ""

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        master = self._master(host)
        follows = self.settings.rejoins and self._masters and host is not master
        server = ["redis-server", "redis.conf"]
        if follows:
            server += ["--replicaof", *place(master).split()]
        return [server, ["redis-server", "sentinel.conf", "--sentinel"]]

    async def connect(self, host: Host) -> None:
        latest = max((epoch for _, epoch in self._masters.values()), default=0)
        await super().connect(host)
        if not self._has_sentinels:
            await self.status(host)
            return
        sentinel = self._connect(host, SENTINEL_PORT)
        if self.site is not None:
            await self._find(host, sentinel)
        if not self._masters and self.site is None:
            await sentinel.ping()
            return
        # Whoever has lost this Sentinel has asked another one, and keeps to it:
        # https://redis.io/docs/latest/develop/reference/sentinel-clients/
        if (await self.status(host)).term < latest:
            raise ConnectionError(f"the Sentinel of {host.node} has not heard who is the master")

    async def _find(self, host: Host, sentinel: Any) -> None:
        """Learn what the master is called; one Sentinel may watch several."""
        there = f"{host.address}:{host.port(SENTINEL_PORT)}"
        try:
            watched = await sentinel.sentinel_masters()
        except Exception as error:  # the driver's
            hint = "if there is none, write sentinels = {} into the file"
            raise ConnectionError(f"no Sentinel answers at {there}: {error}; {hint}") from None
        places = {name: f"{each['ip']} {each['port']}" for name, each in watched.items()}
        ours = [name for name, each in places.items() if each in self._nodes]
        if not ours:
            known = ", ".join(each.replace(" ", ":") for each in places.values()) or "no master"
            raise ConnectionError(f"the Sentinel at {there} knows {known}, and none of the nodes")
        self._name = ours[0]

    async def _alone(self, host: Host) -> control_pb2.NodeStatus:
        """Return what a server says of itself, without Sentinels."""
        role = await self._clients[host.node, PORT].execute_command("ROLE")
        leads = role[0] == "master"
        leader = host.node if leads else self._nodes.get(f"{role[1]} {role[2]}", "")
        self._masters[host.node] = leader, 0
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=leads or role[3] == "connected",
            leader=leader,
        )

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        if not self._has_sentinels:
            return await self._alone(host)
        sentinel = self._clients[host.node, SENTINEL_PORT]
        seen = await sentinel.sentinel_master(self._name)
        # As clients do: while the copies are told of a new master, only this has its address yet.
        address = await sentinel.sentinel_get_master_addr_by_name(self._name) or ("", 0)
        role = await self._clients[host.node, PORT].execute_command("ROLE")
        leader = self._nodes.get("{} {}".format(*address), "")
        term = int(seen["config-epoch"])
        self._masters[host.node] = leader, term
        known = min(int(seen["num-slaves"]), int(seen["num-other-sentinels"]))
        leads = role[0] == "master" and leader == host.node
        # One that has not ended a failover yet begins no other one.
        settled = (seen["ip"], seen["port"]) == address and known >= len(self.hosts) - 1
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=settled and (leads or role[3:4] == ["connected"]),
            term=term,
            leader=leader,
        )

    async def _ask(self, host: Host, *command: object) -> Any:
        master, term = self._masters.get(host.node, ("", 0))
        if master != host.node:
            raise NotLeader(master, term)
        return await super()._ask(host, *command)


class RedisCluster(Server):
    """Masters that share the keys, a copy of each, and no Sentinel: the masters vote.

    All keys have one hash tag, as those of one customer would. So one master takes all writes, and
    the others only vote.
    """

    cannot: ClassVar = {"wipe": "a node that comes back without its files is unknown to the others"}
    failover = "Its masters elect a replica."
    doors = (PORT,)
    _to_read = ("READONLY",)

    def __init__(self, settings: RedisClusterSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._shard = list(hosts)  # the nodes that hold our keys
        self._term = 0  # in which they did

    def _key(self, key: str) -> str:
        return TAG + key

    def _configuration(self, host: Host) -> dict[str, object]:
        timeout_ms = self.settings.down_after_ns // MILLISECOND_NS
        return {
            "cluster-enabled": "yes",
            "cluster-node-timeout": timeout_ms,
            "cluster-announce-ip": host.address,
        }

    def changed(self) -> Iterable[tuple[str, object, object]]:
        yield "cluster-node-timeout", seconds(self.settings.down_after_ns), "15 s"
        yield from super().changed()

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return [["redis-server", "redis.conf"]]

    async def form(self) -> None:
        addresses = [
            f"{each.address}:{each.port(PORT)}" for each in in_order(list(self.hosts.values()))
        ]
        create = ("redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", "1")
        await next(iter(self.hosts.values())).run(*create, "--cluster-yes")

    def owners(self, key: str) -> Sequence[str]:
        return self._shard

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        client = self._clients[host.node, PORT]
        seen = await client.execute_command("CLUSTER NODES")
        role = await client.execute_command("ROLE")
        leader, number, term = "", "", 0
        for address, node in seen.items():
            if any(int(slots[0]) <= SLOT <= int(slots[-1]) for slots in node["slots"]):
                leader, number, term = self._node_at(address), node["node_id"], int(node["epoch"])
        if leader and term >= self._term:  # a node that is cut off knows an older master
            copies = [self._node_at(each) for each in seen if seen[each]["master_id"] == number]
            self._term, self._shard = term, [leader, *copies]
        leads = leader == host.node
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=bool(leader) and (role[0] == "master" or role[3] == "connected"),
            term=term,
            leader=leader,
        )

    def _node_at(self, address: str) -> str:
        return self._nodes.get(address.partition("@")[0].replace(":", " "), "")


def in_order(hosts: Sequence[Host]) -> list[Host]:
    """Return all nodes as ``redis-cli`` is to get them: half of them, the masters, come first.

    Only masters vote. Whoever cuts off the first node, which has our keys, and a minority of the
    next ones is to leave most of the masters together, with the copy of the first one. That is the
    second of the copies here: redis-cli gives the first one to the master after it.
    """
    copies = hosts[1 : len(hosts) - len(hosts) // 2 + 1]
    voters = hosts[len(copies) + 1 :]
    return [hosts[0], *voters, copies[0], *reversed(copies[1:])]


def promises(settings: ServerSettings, members: int) -> Promises:
    """Return what Redis says of itself."""
    return Promises(
        "A failover loses the acknowledged writes that the new master had not got, and a master "
        "that is cut off goes on acknowledging for a while. Transactions happen one after the "
        "other.",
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
    consistencies=frozenset(),
    promises=promises,
    engine=Redis,
)
cluster = Backend(
    name="redis_cluster",
    family=Family.LEADER,
    title="Redis Cluster",
    settings_type=RedisClusterSettings,
    summary=RedisClusterSettings.summary,
    consistencies=frozenset(),
    promises=promises,
    engine=RedisCluster,
)
