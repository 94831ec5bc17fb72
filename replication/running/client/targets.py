"""Checks the arguments of ``replication.store.connect``."""

import os
import re
import ssl
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Protocol, TypeAlias, cast

import grpc

from replication.errors import ConfigError

_ADDRESS = re.compile(r"(?:[\w.-]+|\[[\w:.%]+\]):([0-9]{1,5})")
_PORT_MAX = 65_535


class RunningCluster(Protocol):
    """The part of a test's ``Cluster`` that a client needs."""

    @property
    def nodes(self) -> Sequence[str]: ...

    def url_of(self, node: str) -> str: ...


Target: TypeAlias = str | Iterable[str] | RunningCluster
Tls: TypeAlias = bool | str | os.PathLike[str]


def parse_contacts(target: Target) -> list[str] | dict[str, str]:
    """Return the addresses in ``target``; those of a test's cluster by the names of its nodes."""
    if hasattr(target, "url_of"):
        cluster = cast(RunningCluster, target)
        if "://" in cluster.url_of(cluster.nodes[0]):
            raise ConfigError(["connect: a real database needs its own driver, with `cluster.url`"])
        return {node: cluster.url_of(node) for node in cluster.nodes}
    listed = target.replace(",", " ").split() if isinstance(target, str) else target
    addresses = [*listed] if isinstance(listed, Iterable) else []
    problems = [
        f'connect: the address is {address!r}, expected "HOST:PORT", such as "127.0.0.1:7000"'
        for address in addresses or (target,)
        if not _is_address(address)
    ]
    if problems:
        raise ConfigError(problems)
    return addresses


def _is_address(address: object) -> bool:
    match = _ADDRESS.fullmatch(address) if isinstance(address, str) else None
    return match is not None and 0 < int(match[1]) <= _PORT_MAX


def parse_token(token: str) -> str:
    """Return ``token`` without the line break and byte order mark that its file may have."""
    if isinstance(token, str):
        token = token.removeprefix("\ufeff").strip()
        if token.isascii() and token.isprintable():
            return token
    raise ConfigError(["connect: token: expected one line of ASCII text, as in the token's file"])


def load_credentials(tls: Tls) -> grpc.ChannelCredentials | None:
    """Return credentials that trust the file ``tls``, or gRPC's default authorities for True."""
    if isinstance(tls, bool) or tls is None:
        return grpc.ssl_channel_credentials() if tls else None
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(tls)
        return grpc.ssl_channel_credentials(Path(tls).read_bytes())
    except ssl.SSLError:
        raise ConfigError([f"connect: tls: {tls}: expected certificates, as PEM"]) from None
    except OSError as error:
        raise ConfigError([f"connect: tls: {tls}: {error.strerror}"]) from None
