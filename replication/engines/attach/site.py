"""The site file: a TOML description of an attached cluster (example in docs/attach.md)."""

import os
import ssl
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationError
from pydantic_core import ErrorDetails

from replication.errors import ConfigError
from replication.plan.files import read_toml

NonEmptyText = Annotated[str, Field(min_length=1)]
Port = Annotated[int, Field(ge=1, le=65535)]
Command = Literal["kill", "start", "stop", "pause", "resume", "cut", "heal"]
BUILTIN_PLACEHOLDERS = ("node", "address", "peers")  # built-in placeholders of every command


class _StrictModel(BaseModel):
    model_config = ConfigDict(extra="forbid", strict=True, frozen=True)


class Tls(_StrictModel):
    """TLS settings. Paths are relative to the site file."""

    ca: NonEmptyText = ""  # CA certificate file; "": the system's trust store
    certificate: NonEmptyText = ""  # client certificate file, which may include the key
    key: NonEmptyText = ""
    verify: bool = True  # whether to verify the server's certificate

    @property
    def files(self) -> tuple[str, str, str]:
        """The file paths (CA certificate, client key, client certificate); "" if not set."""
        return self.ca, self.key or self.certificate, self.certificate

    def paths_by_key(self) -> dict[str, str]:
        """Return the TLS file paths that are set, keyed by "ca", "certificate" or "key"."""
        named = {"ca": self.ca, "certificate": self.certificate, "key": self.key}
        return {key: name for key, name in named.items() if name}

    def ssl_context(self) -> ssl.SSLContext:
        """Return an SSL context for Python drivers."""
        context = ssl.create_default_context(cafile=self.ca or None)
        if self.certificate:
            context.load_cert_chain(self.certificate, self.key or None)
        if not self.verify:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context


class Site(_StrictModel):
    """The addresses, credentials and fault commands of an attached cluster."""

    engine: NonEmptyText
    prefix: NonEmptyText  # of every key that is read or written
    nodes: Annotated[
        dict[NonEmptyText, NonEmptyText], Field(min_length=1)
    ]  # name -> address, or address:port
    user: NonEmptyText = ""
    password_from: NonEmptyText = ""  # the environment variable that holds the password
    database: NonEmptyText = ""
    sentinels: dict[NonEmptyText, Port] | None = None  # Redis Sentinel ports, if not the default
    tls: Tls | None = None
    # Custom placeholders for commands: ``pod = { n1 = "etcd-0" }`` defines {pod}.
    names: dict[NonEmptyText, dict[NonEmptyText, NonEmptyText]] = {}
    faults: dict[Command, NonEmptyText] = {}

    def command(self, command: Command, node: str, peers: Sequence[str] = ()) -> str:
        """Return the shell command for a fault action on ``node``, with placeholders filled.

        ``peers`` are the addresses that replace ``{peers}``. Returns "" if the site file does not
        define the command.
        """
        placeholders = {"node": node, "address": self.addresses[node], "peers": ",".join(peers)}
        placeholders |= {placeholder: names[node] for placeholder, names in self.names.items()}
        line = self.faults.get(command, "")
        for placeholder, value in placeholders.items():
            line = line.replace(f"{{{placeholder}}}", value)
        return line

    @property
    def password(self) -> str:
        """The password from the environment variable ``password_from``; "" if it is unset."""
        return os.environ.get(self.password_from, "")

    def login_arguments(self) -> dict[str, Any]:
        """Return the credentials and database as the keyword arguments that most drivers take."""
        named = {"user": self.user, "password": self.password, "database": self.database}
        arguments: dict[str, Any] = {key: value for key, value in named.items() if value}
        return arguments if self.tls is None else arguments | {"ssl": self.tls.ssl_context()}

    @property
    def addresses(self) -> dict[str, str]:
        """The address of each node, without its port."""
        return {node: _split_address(place)[0] for node, place in self.nodes.items()}

    def ports(self, node: str, default_ports: Sequence[int]) -> dict[int, int]:
        """Map each default port to the port that the site file sets for ``node``, if any.

        ``default_ports`` is the database's port, followed by Sentinel's port for Redis.
        """
        configured = [_split_address(self.nodes[node])[1], (self.sentinels or {}).get(node)]
        return {
            default: int(port)
            for default, port in zip(default_ports, configured, strict=False)
            if port
        }

    def optional_settings_in_use(self) -> Iterator[str]:
        """Yield the names of the optional settings, such as "tls", that this site file uses.

        Not every database adapter supports all of them.
        """
        for key in ("user", "password_from", "database", "tls"):
            if getattr(self, key):
                yield key
        if self.tls is not None and not self.tls.verify:
            yield "tls.verify"
        if self.sentinels is not None:
            yield "sentinels"

    def missing_credentials(self) -> Iterator[str]:
        """Yield a message for each password variable or TLS file that this machine lacks."""
        if self.password_from and self.password_from not in os.environ:
            yield (
                f"password_from: the environment variable {self.password_from} is not set; run: "
                f"export {self.password_from}=..."
            )
        for key, name in self.tls.paths_by_key().items() if self.tls else ():
            if not Path(name).is_file():
                yield f"tls.{key}: file not found: {name}"


def read_site(file: Path) -> Site:
    """Parse a site file. Raises ConfigError with all problems."""
    try:
        site = Site.model_validate(read_toml(file))
    except ValidationError as error:
        raise ConfigError(
            [f"{file}: {_format_validation_error(details)}" for details in error.errors()]
        ) from None
    if problems := [f"{file}: {problem}" for problem in _validate_site(site)]:
        raise ConfigError(problems)
    if site.tls is None:
        return site
    paths = {key: str(file.parent / name) for key, name in site.tls.paths_by_key().items()}
    return site.model_copy(update={"tls": site.tls.model_copy(update=paths)})


def _validate_site(site: Site) -> Iterator[str]:
    for node, place in site.nodes.items():
        address, port = _split_address(place)
        if not address or (port and not (port.isdecimal() and 0 < int(port) < 65536)):
            yield f'nodes.{node}: "{place}" is not an address such as "10.0.0.1" or "10.0.0.1:5433"'
    for node in site.sentinels or ():
        if node not in site.nodes:
            yield f"sentinels.{node}: no such node in [nodes]"
    for word, names in site.names.items():
        if word in BUILTIN_PLACEHOLDERS:
            yield f"names.{word}: {{{word}}} is a built-in placeholder; choose another name"
        if missing := [node for node in site.nodes if node not in names]:
            yield f"names.{word}: no value for {', '.join(missing)}"
    if site.tls is not None and site.tls.key and not site.tls.certificate:
        yield "tls.certificate: required when tls.key is set"


def _split_address(endpoint: str) -> tuple[str, str]:
    """Split an endpoint such as "db:5433" or "[::1]:5433" into (address, port).

    The port is "" if the endpoint has none, as in "db" or "::1".
    """
    if endpoint.startswith("["):
        address, _, rest = endpoint[1:].partition("]")
        return address, rest.removeprefix(":")
    if endpoint.count(":") > 1:
        return endpoint, ""
    address, colon, port = endpoint.partition(":")
    return address, port or ("?" if colon else "")


def _format_validation_error(error: ErrorDetails) -> str:
    location = ".".join(str(part) for part in error["loc"] if part != "[key]")
    messages = {
        "missing": "missing",
        "extra_forbidden": "unknown key",
        "literal_error": "unknown key",
    }
    return f"{location}: {messages.get(error['type'], error['msg'])}"
