"""Adapter for PostgreSQL with failover by Patroni.

A node stays the primary as long as it renews its leader key in etcd.

Guarantees: https://patroni.readthedocs.io/en/latest/replication_modes.html
"""

import asyncio
import http.client
import json
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path

from leader.databases.etcd import CLIENT_PORT, Etcd, EtcdSettings
from leader.databases.postgresql import (
    DEFAULT_CONFIGURATION,
    DEPLOYMENT_SETTINGS,
    INITDB_ARGUMENTS,
    INITDB_OPTIONS,
    Postgresql,
    PostgresqlSettings,
    server_promises,
)
from leader.databases.postgresql_server import CONNECTIONS, PORT, PostgresqlServer
from leader.databases.postgresql_setup import (
    ServerSetup,
    check_settings,
    create_data_folder,
    server_prefix,
    shared_memory_settings,
)
from leader.databases.postgresql_transactions import DEFAULT_ISOLATION, ISOLATION_HELP
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.transaction import Isolation
from replication.engines.engine import CommandFailed, Host, Package, SyncPolicy
from replication.errors import ConfigError
from replication.promises import Promises
from replication.protocol import SECOND_NS, Backend, Family, format_exact_duration, setting
from replication.v1 import event_pb2, storage_pb2

LOCKS = Path(__file__).with_name("patroni_dependencies")
API_PORT = 8008
API_TIMEOUT_S = 60.0
MEMBER_POLL_S = 0.2
PROMOTION_NS = 3 * SECOND_NS  # from expiry of the leader key until the successor accepts writes
# A new etcd leader restarts every lease after its election (lessor.go, Promote).
LEASE_RESTART_NS = 4 * SECOND_NS
USERS = "superuser", "replication", "rewind"
# https://patroni.readthedocs.io/en/latest/dynamic_configuration.html
PATRONI_DEFAULTS = {
    "ttl": 30,
    "loop_wait": 10,
    "retry_timeout": 10,
    "synchronous_mode": False,
    "use_pg_rewind": False,
}
CLUSTER_OPTIONS = {"use_pg_rewind": True}
CLUSTER_PARAMETERS = {"max_connections": CONNECTIONS}  # must be equal on all nodes
NODE_PARAMETERS = {"unix_socket_directories": "", "shared_buffers": "16MB"}


class EtcdLeader(StrEnum):
    """The node whose etcd member leads at the start."""

    ANY = "any"
    PRIMARY = "primary"
    STANDBY = "standby"


@dataclass(frozen=True, slots=True)
class PatroniSettings:
    """Settings of a Patroni cluster.

    The defaults are Patroni's own, except that replication is synchronous.
    """

    sync: bool = setting(True, "whether a standby must confirm a write before it is acknowledged")
    ttl_ns: int = setting(
        30 * SECOND_NS, "lifetime of the leader key; when it expires, a standby is promoted"
    )
    isolation: Isolation = setting(DEFAULT_ISOLATION, ISOLATION_HELP)
    etcd_leader: EtcdLeader = setting(
        EtcdLeader.ANY, "where etcd's leader starts; a failover takes longer if it fails too"
    )

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each setting that Patroni would reject."""
        if self.ttl_ns < 20 * SECOND_NS:
            yield "ttl is too short, expected at least 20s"

    def summary(self, members: int) -> list[str]:
        return ["sync" if self.sync else "async", f"ttl {format_exact_duration(self.ttl_ns)}"]


class Patroni(PostgresqlServer):
    """Patroni adapter: each node runs PostgreSQL, Patroni and an etcd member."""

    package = Package(
        programs=("patroni",),
        debian=("patroni",),
        pypi=("patroni[etcd3]", "psycopg2-binary"),
        pypi_locks=(LOCKS / "wheels.txt", LOCKS / "sources.txt"),
        components=(("postgresql", Postgresql.package), ("etcd", Etcd.package)),
        drivers=Postgresql.package.drivers,
        version=("patroni", "--version"),
        version_min=(2, 1),
        memory_mb=100,
        disk_mb=200,
        start_s=15,
    )
    cannot = Etcd.cannot  # each node runs an etcd member
    failover = "Patroni promotes a standby."
    switchover_note = "restarts as a standby, which closes its connections"
    durable_with = "synchronous_mode"

    def __init__(self, settings: PatroniSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._etcd = Etcd(EtcdSettings(), hosts)
        self._locale: Mapping[str, str] = {}  # options of initdb, in a cluster for applications
        self._wanted_settings: Mapping[str, str] = {}  # the user's, as pg_settings shows them
        self._setup_lock = asyncio.Lock()

    @classmethod
    def failover_time_ns(cls, settings: PatroniSettings) -> int:
        return LEASE_RESTART_NS + settings.ttl_ns + PROMOTION_NS

    @classmethod
    def synced(cls, settings: PatroniSettings) -> SyncPolicy:
        return Postgresql.synced(PostgresqlSettings())

    @classmethod
    def detection_timeout(cls, settings: PatroniSettings) -> tuple[str, int]:
        return "ttl", settings.ttl_ns

    def _failover_settings(self) -> dict[str, object]:
        ttl_s = self.settings.ttl_ns // SECOND_NS
        return {
            "ttl": ttl_s,
            "loop_wait": ttl_s // 3,  # as in the defaults
            "retry_timeout": ttl_s // 3,
            "synchronous_mode": self.settings.sync,
        }

    async def _try_setup(self, host: Host, setup: ServerSetup) -> None:
        """Choose the locale and check the user's settings, once, in a temporary data folder.

        Patroni would skip an invalid setting, and retry forever with a missing locale.
        """
        async with self._setup_lock:
            if not self._locale:
                locale = await create_data_folder(host, "trial", setup, *INITDB_ARGUMENTS)
                self._wanted_settings = await check_settings(host, "trial", setup, self.settings)
                await asyncio.to_thread(shutil.rmtree, host.folder / "trial")
                self._locale = locale

    async def _require_wanted_settings(self) -> None:
        """Raise ConfigError if Patroni has replaced one of the user's settings with its own."""
        # The adapter's own session overrides some settings, and so cannot see the server's value.
        query = "SELECT lower(name), setting FROM pg_settings WHERE source <> 'client'"
        actual = dict(await self._query(self.first_host, query))
        if ignored := [
            f"Patroni does not accept {name} = {value}; it uses {actual[name]}"
            for name, value in self._wanted_settings.items()
            if actual.get(name, value) != value
        ]:
            raise ConfigError(ignored)

    async def prepare(self, host: Host) -> None:
        if self._setup is not None:
            await self._try_setup(host, self._setup)
        setup = self._setup or ServerSetup()
        locale: Sequence[object] = [{name: value} for name, value in self._locale.items()]
        login = {"username": "lab"} | ({"password": setup.password} if setup.password else {})
        etcd_hosts = [f"{peer.address}:{peer.port(CLIENT_PORT)}" for peer in self.hosts.values()]
        configuration = {
            "scope": "lab",
            "name": host.node,
            "restapi": {
                "listen": f"{host.binds}:{host.port(API_PORT)}",
                "connect_address": f"{host.address}:{host.port(API_PORT)}",
            },
            "etcd3": {"hosts": etcd_hosts},
            "bootstrap": {
                "dcs": {
                    **self._failover_settings(),
                    "postgresql": {
                        **CLUSTER_OPTIONS,
                        "parameters": {**CLUSTER_PARAMETERS, **setup.settings},
                    },
                },
                "initdb": [
                    *(locale or ["no-locale"]),
                    {"encoding": "UTF8"},
                    *({name: str(value)} for name, value in INITDB_OPTIONS.items()),
                ],
            },
            "postgresql": {
                "listen": f"{host.binds}:{host.port(PORT)}",
                "connect_address": f"{host.address}:{host.port(PORT)}",
                "data_dir": "postgresql",
                "pgpass": str(host.folder / "pgpass"),  # the default is in the user's home folder
                "authentication": dict.fromkeys(USERS, login),
                "pg_hba": setup.pg_hba_lines,
                "parameters": {**NODE_PARAMETERS, **shared_memory_settings(host), **setup.settings},
            },
        }
        (host.folder / "patroni.yml").write_text(json.dumps(configuration, indent=2))

    def changed(self) -> Iterable[tuple[str, object, object]]:
        written = {
            **self._failover_settings(),
            **CLUSTER_OPTIONS,
            **CLUSTER_PARAMETERS,
            **NODE_PARAMETERS,
            **INITDB_OPTIONS,
        }
        defaults = {**PATRONI_DEFAULTS, **DEFAULT_CONFIGURATION}
        yield from with_defaults(written, defaults, DEPLOYMENT_SETTINGS)
        yield from self._etcd.changed()

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return [[*server_prefix(host), "patroni", "patroni.yml"], *self._etcd.commands(host)]

    async def form(self) -> None:
        """Create the table, and wait for a synchronous standby: no other may be promoted."""
        await super().form()
        if self._wanted_settings:
            await self._require_wanted_settings()
        if self.settings.sync and len(self.hosts) > 1:
            await _wait_for_members(self.first_host, "sync_standby")
        if self.settings.etcd_leader is not EtcdLeader.ANY and len(self.hosts) > 1:
            await self._place_etcd_leader()

    async def _place_etcd_leader(self) -> None:
        """Transfer etcd's leadership, unless it is already where the settings want it."""
        primaries = await _wait_for_members(self.first_host, "leader")
        on_primary = self.settings.etcd_leader is EtcdLeader.PRIMARY
        hosts = [*self.hosts.values()]
        wanted = [host for host in hosts if (host.node in primaries) == on_primary]
        try:
            await asyncio.gather(*map(self._etcd.connect, hosts))
            for host in hosts:
                is_leader = (await self._etcd.status(host)).role == event_pb2.ROLE_LEADER
                if is_leader and host not in wanted:
                    await self._etcd.switch_over(host, wanted)
        finally:
            await self._etcd.close()

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        """Request a switchover: https://patroni.readthedocs.io/en/latest/rest_api.html."""
        role = "sync_standby" if self.settings.sync else "replica"
        eligible = await _wait_for_members(leader, role)
        successor = next((host for host in candidates if host.node in eligible), None)
        if successor is None:
            raise ConfigError([f"Patroni switches over only to a {role}: {', '.join(eligible)}"])
        body = json.dumps({"leader": leader.node, "candidate": successor.node})
        await asyncio.to_thread(_call_api, leader, "/switchover", body)
        return successor

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        problem = "Patroni resumes a paused standby and manages its recovery settings itself"
        raise ConfigError([f"{problem}; use postgresql to test replica lag"])


async def _wait_for_members(host: Host, role: str) -> list[str]:
    """Return the members with ``role``, as Patroni on ``host`` reports them, once there is one.

    Patroni chooses a synchronous standby up to loop_wait after a change.
    """
    while True:
        members = json.loads(await asyncio.to_thread(_call_api, host, "/cluster"))["members"]
        if names := [member["name"] for member in members if member["role"] == role]:
            return names
        await asyncio.sleep(MEMBER_POLL_S)


def _call_api(host: Host, path: str, body: str | None = None) -> str:
    """GET ``path`` from a node's REST API, or POST ``body`` to it; raise CommandFailed."""
    address = host.binds, host.port(API_PORT)
    with closing(http.client.HTTPConnection(*address, timeout=API_TIMEOUT_S)) as connection:
        connection.request("GET" if body is None else "POST", path, body)
        response = connection.getresponse()
        text = response.read().decode()
    if response.status != http.client.OK:
        raise CommandFailed(f"Patroni on {host.node} answered {path} with: {text}")
    return text


def promises(settings: PatroniSettings, members: int) -> Promises:
    """Return Patroni's documented guarantees."""
    durability = (
        "An acknowledged write survives a failover."
        if settings.sync
        else "A failover loses acknowledged writes that had not reached the new primary."
    )
    guarantees = server_promises(
        durability, settings.isolation, standbys=int(settings.sync), synced=True
    )
    # Without synchronous_mode_strict, a primary that has no standby left commits alone.
    return replace(guarantees, write_copies=1) if members <= 2 else guarantees


backend = Backend(
    name="patroni",
    family=Family.LEADER,
    title="PostgreSQL with Patroni",
    settings_type=PatroniSettings,
    summary=PatroniSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Patroni,
)
