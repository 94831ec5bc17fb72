"""Assembles one node from store, core, links and services, and starts and stops them."""

import asyncio
import contextlib
import logging
import os
import socket
from collections.abc import Coroutine
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import grpc
from grpc_health.v1 import health_pb2_grpc

from replication.backends.registry import load_backend
from replication.errors import ConfigError, OperationError
from replication.node.progress import get_progress_reporter
from replication.node.version_changes import observe_versions
from replication.protocol import HostedCore, Membership, validate_request
from replication.running.host.arrivals import ArrivalLog
from replication.running.host.config import (
    ARRIVALS_FILE,
    EVENTS_FILE,
    MESSAGE_BYTES_MAX,
    PROGRESS_FILE,
    STORE_FILE,
    SYNC_ALWAYS,
    NodeConfig,
    build_settings,
    split_address,
)
from replication.running.host.description import describe_cluster
from replication.running.host.faults import FaultEnforcer
from replication.running.host.forwarding import Forwarder, FutureSink
from replication.running.host.health import HealthService
from replication.running.host.interceptor import AuthAndErrorInterceptor
from replication.running.host.launcher_pipe import LauncherPipe
from replication.running.host.links import InboundConnections, Link
from replication.running.host.node import EventLog, HostNode
from replication.running.host.owner_guard import OWNER_GUARD
from replication.running.host.progress import ProgressLog, VersionLog
from replication.running.host.server import LazyReflection, make_server
from replication.running.host.services import ControlService, StorageService
from replication.running.host.store import Store
from replication.v1 import control_pb2, control_pb2_grpc, event_pb2, storage_pb2_grpc

log = logging.getLogger("replication.running.host")

STOP_GRACE_SECONDS = 0.25  # for in-flight operations to finish at shutdown
LEADERSHIP_TRANSFER_SECONDS = 0.1  # for a leader to transfer leadership at shutdown
QUIET_SECONDS = 0.025  # without a new request, after which the clients are taken to have left
CLOSE_GRACE_SECONDS = 0.05  # for the last answers to be written to their connections
PING_INTERVAL_MS_MIN = 5_000  # half of the shortest keepalive time of gRPC's Go and Java clients

STORAGE_SERVICE = "replication.v1.StorageService"
_CONTROL_SERVICE = "replication.v1.ControlService"
_HEALTH_SERVICE = "grpc.health.v1.Health"

_SERVER_OPTIONS = (
    ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
    ("grpc.max_send_message_length", -1),  # ``message_limits`` refuses a reply with a clear error
    # The launcher may hold the port with a socket of its own, bound and never listening.
    ("grpc.so_reuseport", 1),
    # By default gRPC disconnects a client that pings more often than every five minutes.
    ("grpc.http2.min_ping_interval_without_data_ms", PING_INTERVAL_MS_MIN),
    ("grpc.keepalive_permit_without_calls", 1),
)


class HostProcess:
    """The parts of one node process: store, protocol core, peer links and gRPC server."""

    def __init__(self, config: NodeConfig) -> None:
        """Open the store and make the core, without starting anything.

        Raises ConfigError, and CorruptStore when the store is damaged. Must be called on a running
        loop.
        """
        self._config = config
        backend = load_backend(config.backend)
        assert backend.create is not None, "a real database has no core: it runs its own processes"
        assert backend.message_type is not None, "the backend must declare its message type"
        settings = build_settings(backend, config.settings, len(config.members))
        promises = backend.promises(settings, len(config.members))
        check_request = partial(validate_request, backend, promises)
        membership = Membership(config.node, config.members)
        core = backend.create(membership, settings, Random(f"{config.seed}/{config.node}"))
        folder, data_folder = Path(config.folder), Path(config.data_folder or config.folder)
        synced = config.sync == SYNC_ALWAYS
        self._store = Store(data_folder / STORE_FILE, config.sync)
        may_be_behind = (folder / EVENTS_FILE).exists() or config.node not in config.members
        self._events = EventLog(folder / EVENTS_FILE, config.node, is_required=config.progress)
        fault_rng = Random(f"{config.seed}/{config.node}/links")
        power_rng = Random(f"{config.seed}/{config.node}/power")
        parse = backend.message_type.FromString
        self._links = {
            peer: Link(config.node, peer, config.addresses[peer], config.secret, fault_rng, parse)
            for peer in config.peers
        }
        self._inbound = InboundConnections(self._links, config.secret)
        progress = get_progress_reporter(core) if config.progress else None
        self._progress = None
        if progress is not None:
            self._progress = ProgressLog(folder / PROGRESS_FILE, progress, config.key_stride)
        changes = observe_versions(core) if config.progress else None
        self._versions = None if changes is None else VersionLog(folder / PROGRESS_FILE, changes)
        self.node = HostNode(
            core,
            self._store,
            self._links,
            self._events,
            sync_writes=synced,
            progress=self._progress,
            versions=self._versions,
            client_addresses=config.client_addresses,
            wall_correction_ns=config.wall_correction_ns,
            cancels_requests=backend.model is None or backend.model.cancels_requests,
        )
        self._arrivals = None
        # A catch-up is measured only if the progress of all keys is known.
        if may_be_behind and config.progress and config.key_stride == 1:
            self._arrivals = ArrivalLog(folder / ARRIVALS_FILE, self.node.receive)
        if backend.hosted:
            hosted: HostedCore = core  # type: ignore[assignment]
            hosted.attach(data_folder, self.node.perform)
        self._tasks: list[asyncio.Task[None]] = []  # background tasks, cancelled at shutdown
        forwarder = Forwarder(self.node, has_single_leader=promises.has_leader)
        description = describe_cluster(config, backend.family, settings, promises)
        self._storage = StorageService(self.node, check_request, forwarder, description)
        self._health = HealthService(STORAGE_SERVICE)
        self._faults = FaultEnforcer(self.node)
        control = ControlService(self.node, self._faults, check_request, power_rng)
        own_token = "" if config.public_address else config.token
        self._is_owner_only = not own_token
        self._servers = [self._make_server(own_token, control)]
        if config.public_address:
            self._servers.append(self._make_server(config.token))

    def _start_task(self, work: Coroutine[Any, Any, None]) -> None:
        """Run ``work`` until the shutdown. If it raises an error, the node fails."""

        def on_done(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and isinstance(error := task.exception(), Exception):
                self.node.fail(error)

        self._tasks.append(asyncio.create_task(work))
        self._tasks[-1].add_done_callback(on_done)

    def _make_server(self, token: str, control: ControlService | None = None) -> grpc.aio.Server:
        """Return the node's own server, or without ``control`` the one at its public address."""
        options: list[tuple[str, object]] = [*_SERVER_OPTIONS]
        if control is not None and self._is_owner_only:
            options.append(OWNER_GUARD.server_option)
        server = make_server([AuthAndErrorInterceptor(self._config.secret, token)], options)
        storage_pb2_grpc.add_StorageServiceServicer_to_server(self._storage, server)
        health_pb2_grpc.add_HealthServicer_to_server(self._health, server)
        services = [STORAGE_SERVICE, _HEALTH_SERVICE]
        if control is not None:
            control_pb2_grpc.add_ControlServiceServicer_to_server(control, server)
            services.append(_CONTROL_SERVICE)
        server.add_generic_rpc_handlers((LazyReflection(tuple(services)),))
        return server

    def _open_grpc_ports(self) -> None:
        config = self._config
        own, *others = self._servers
        guarded_count = OWNER_GUARD.listener_count
        own.add_insecure_port(config.address)
        if self._is_owner_only and OWNER_GUARD.listener_count == guarded_count:
            problem = f"grpcio {grpc.__version__} cannot keep other users out of the node"
            raise ConfigError([f"{problem}; install grpcio 1.76"])
        for public in others:
            if config.tls_file:
                pem = Path(config.tls_file).read_bytes()
                credentials = grpc.ssl_server_credentials([(pem, pem)])
                public.add_secure_port(config.public_address, credentials)
            else:
                public.add_insecure_port(config.public_address)

    async def start(self, launcher: LauncherPipe | None = None) -> None:
        """Open the node's ports, start the core and begin serving clients and peers.

        The node enforces the faults from ``launcher``. Raises ConfigError if an address is in use.
        """
        address, peer_address = self._config.address, self._config.peer_address
        for endpoint in (split_address(address), peer_address):
            _ensure_address_free(*endpoint)
        try:
            self._open_grpc_ports()
            self._listener = await asyncio.get_running_loop().create_server(
                self._inbound.accept,
                *peer_address,
                reuse_port=True,
                start_serving=False,
            )
        except (OSError, RuntimeError) as error:
            problem = f"the node cannot listen on its client or peer address: {error}"
            raise ConfigError([problem]) from None
        self._start_task(self._update_health_status())
        started = event_pb2.NodeStarted(
            pid=os.getpid(),
            recovered_records=self._store.recovered_records,
            torn_bytes=self._store.torn_bytes,
        )
        if launcher is not None:
            launcher.watch(self._faults.apply_line)
            self.node.update_faults = launcher.read
            for link in self._links.values():
                link.update_faults = launcher.read
        # The core runs before the first request can come.
        self.node.start(event_pb2.Event(node_started=started))
        members, receiver = self._config.members, self._arrivals or self.node
        for peer, link in self._links.items():
            # A spare node may start late or never, so its links connect on demand.
            at_once = self._config.node in members and peer in members
            link.start(receiver.receive, self.node.fail, connect_now=at_once)
        await self._listener.start_serving()
        for server in self._servers:
            await server.start()
        self.node.limit_cpu(self._config.cpu_share)

    @property
    def connected(self) -> bool:
        """Whether this node's links to all initial cluster members are connected."""
        members = self._config.members
        return all(link.connected for peer, link in self._links.items() if peer in members)

    async def _update_health_status(self) -> None:
        while True:
            await self.node.serving_changed.wait()
            self.node.serving_changed.clear()
            self._health.set_serving(self.node.serving)

    async def _transfer_leadership(self) -> None:
        """Transfer leadership if this node leads, so its shutdown costs no election timeout.

        A core without leadership transfer, or without a successor, refuses; shutdown continues.
        """
        if self.node.core.status().role != event_pb2.ROLE_LEADER:
            return
        answer = FutureSink()
        request = control_pb2.CommandRequest(transfer_leadership=control_pb2.TransferLeadership())
        deadline_ns = self.node.now_ns() + int(LEADERSHIP_TRANSFER_SECONDS * 1e9)
        with contextlib.suppress(OperationError, TimeoutError):
            async with asyncio.timeout(LEADERSHIP_TRANSFER_SECONDS):
                self.node.submit(answer, 0, request, deadline_ns)
                await answer.future

    async def _drain(self) -> None:
        """Refuse new operations until the others are answered and the clients have left.

        A server that is closing cancels the calls that still arrive, and their clients cannot tell
        whether they were executed. So it stays open for as long as it has something to refuse.
        """
        self.node.begin_drain()
        self._health.begin_drain()
        self._storage.begin_drain()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STOP_GRACE_SECONDS):
                while True:
                    refused = self.node.inbox_refused
                    await asyncio.sleep(QUIET_SECONDS)
                    is_quiet = refused == self.node.inbox_refused
                    if is_quiet and self.node.is_drained and self._storage.is_drained:
                        return

    async def stop(self, reason: str) -> None:
        """Shut the node down: let running operations finish briefly, sync the store, and close.

        After a node failure nothing more is performed or synced: the state of the core and the
        store cannot be trusted.
        """
        failed = self.node.failed.done()
        if not failed:
            await self._transfer_leadership()
        self.node.record_stopping_event(reason)
        if not failed:
            await self._drain()
        # Only once. Of two calls that overlap in grpc.aio, one frees the server and the other may
        # still use it: the process then dies before its last sync.
        for server in self._servers:
            await server.stop(None if failed else CLOSE_GRACE_SECONDS)
        for task in self._tasks:
            task.cancel()
        self._listener.close()
        self._inbound.close()
        for link in self._links.values():
            await link.stop()
        self.node.close()
        if failed:
            self._store.abandon()
        else:
            self._store.close()
        if self._arrivals is not None:
            self._arrivals.close()
        self._events.close()
        if self._progress is not None:
            self._progress.close()
        if self._versions is not None:
            self._versions.close()


def _ensure_address_free(host: str, port: int) -> None:
    """Raise ConfigError when the address is in use: SO_REUSEPORT would share the port silently."""
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        probe.settimeout(0.5)
        if probe.connect_ex((host, port)) == 0:
            raise ConfigError([f"another process is listening on {host}:{port}"])
