"""Turns the options of ``replication up`` into the ports, token and TLS file of a cluster."""

import errno
import os
import secrets
import socket
import ssl
from collections.abc import Callable
from ipaddress import ip_address
from pathlib import Path

from replication.errors import ConfigError
from replication.running.cluster.ports import ClientAccess, new_socket
from replication.running.host.config import LOOPBACK

TOKEN_FILE = "token"
PORT_MAX = 65_535
# Below the ports of outgoing connections, which could take them while the cluster is down.
AUTOMATIC_PORTS = range(20_000, 30_000)
AUTOMATIC_ATTEMPTS = 100


def choose_access(
    folder: Path,
    nodes: int,
    previous_port: int,
    warn: Callable[[str], None],
    *,
    port: int | None,
    listen: str | None,
    tls: Path | None,
    no_token: bool,
) -> ClientAccess:
    """Return how clients will reach the cluster in ``folder``; raise ConfigError if they cannot.

    Without a ``port``, the nodes keep their previous ports if those are free.
    """
    if listen is None and (tls or no_token):
        raise ConfigError([f"up: {'--tls' if tls else '--no-token'} applies only with --listen"])
    host = "" if listen is None else _parse_host(listen)
    tls_file = "" if tls is None else _checked_tls_file(tls)
    if port is not None:
        if problem := _port_problem(host or LOOPBACK, port, nodes):
            raise ConfigError([f"up: --port {port}: {problem}"])
    elif not previous_port:
        port = _free_ports(host or LOOPBACK, nodes)
    elif problem := _port_problem(host or LOOPBACK, port := previous_port, nodes):
        warn(f"{problem}, so the nodes get other ports than before; --port chooses them")
        port = _free_ports(host or LOOPBACK, nodes)
    return ClientAccess(
        port, host, _stored_token(folder) if host and not no_token else "", tls_file
    )


def _parse_host(text: str) -> str:
    try:
        host = str(ip_address(text.strip().strip("[]")))
        with new_socket(host) as probe:
            probe.bind((host, 0))
    except (ValueError, OSError):
        expected = "expected an IP address of this machine, or 0.0.0.0 for all"
        raise ConfigError([f'up: --listen: cannot listen on "{text}", {expected}']) from None
    return host


def _port_problem(host: str, first: int, count: int) -> str:
    """Return why ``count`` ports from ``first`` cannot be used; "" if they can."""
    if first + count - 1 > PORT_MAX:
        return f"{count} nodes need {count} consecutive ports, and the last port is {PORT_MAX}"
    for port in range(first, first + count):
        with new_socket(host) as probe:
            # Connections of the previous cluster may still be in TIME_WAIT.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((host, port))
            except OSError as error:
                is_used = error.errno == errno.EADDRINUSE
                return f"port {port} is in use" if is_used else f"port {port}: {error.strerror}"
    return ""


def _free_ports(host: str, count: int) -> int:
    for _ in range(AUTOMATIC_ATTEMPTS):
        if not _port_problem(host, first := secrets.choice(AUTOMATIC_PORTS), count):
            return first
    raise ConfigError([f"up: found no {count} free consecutive ports; choose them with --port"])


def _checked_tls_file(path: Path) -> str:
    try:
        # The password keeps OpenSSL from prompting for that of an encrypted key.
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(path, password="")
    except ssl.SSLError:
        expected = "expected a certificate chain and its unencrypted private key, as PEM"
        raise ConfigError([f"up: --tls: {path}: {expected}"]) from None
    except OSError as error:
        raise ConfigError([f"up: --tls: {path}: {error.strerror}"]) from None
    return str(path.resolve())


def _stored_token(folder: Path) -> str:
    """Return the cluster's token, which is created at the first use."""
    path = folder / TOKEN_FILE
    if not path.exists():
        folder.mkdir(parents=True, exist_ok=True)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as stream:
            stream.write(secrets.token_hex(16) + "\n")
    return read_token(folder)


def read_token(folder: Path) -> str:
    """Return the token in a cluster's folder, which the user may have replaced."""
    path = folder / TOKEN_FILE
    token = path.read_text(encoding="utf-8-sig", errors="replace").strip()
    if not (token and token.isascii() and token.isprintable()):
        raise ConfigError([f"{path}: expected one line of ASCII text; delete it for a new token"])
    return token
