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

Text = Annotated[str, Field(min_length=1)]
Port = Annotated[int, Field(ge=1, le=65535)]
Command = Literal["kill", "start", "stop", "pause", "resume", "cut", "heal"]
OURS = ("node", "address", "peers")  # built-in placeholders of every command


class _Table(BaseModel):
    model_config = ConfigDict(extra="forbid", strict=True, frozen=True)


class Tls(_Table):
    """TLS settings. Paths are relative to the site file."""

    ca: Text = ""  # CA certificate file; "": the system's trust store
    certificate: Text = ""  # client certificate file, which may include the key
    key: Text = ""
    verify: bool = True  # whether to verify the server's certificate

    @property
    def files(self) -> tuple[str, str, str]:
        """The paths of the CA, the client key and the client certificate; "" for any not set."""
        return self.ca, self.key or self.certificate, self.certificate

    def named(self) -> dict[str, str]:
        """Return the configured paths by their TOML key."""
        named = {"ca": self.ca, "certificate": self.certificate, "key": self.key}
        return {key: name for key, name in named.items() if name}

    def context(self) -> ssl.SSLContext:
        """Return an SSL context for Python drivers."""
        context = ssl.create_default_context(cafile=self.ca or None)
        if self.certificate:
            context.load_cert_chain(self.certificate, self.key or None)
        if not self.verify:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context


class Site(_Table):
    """The addresses, credentials and fault commands of an attached cluster."""

    engine: Text
    prefix: Text  # of every key that is read or written
    nodes: Annotated[dict[Text, Text], Field(min_length=1)]  # name -> address, or address:port
    user: Text = ""
    password_from: Text = ""  # the environment variable that holds the password
    database: Text = ""
    sentinels: dict[Text, Port] | None = None  # Redis Sentinel ports, if not the default
    tls: Tls | None = None
    # Custom placeholders for commands: ``pod = { n1 = "etcd-0" }`` defines {pod}.
    names: dict[Text, dict[Text, Text]] = {}
    faults: dict[Command, Text] = {}

    def command(self, command: Command, node: str, peers: Sequence[str] = ()) -> str:
        """Return the shell command for ``node``, or "" if undefined. ``peers`` are addresses."""
        placeholders = {"node": node, "address": self.addresses[node], "peers": ",".join(peers)}
        placeholders |= {placeholder: names[node] for placeholder, names in self.names.items()}
        line = self.faults.get(command, "")
        for placeholder, value in placeholders.items():
            line = line.replace(f"{{{placeholder}}}", value)
        return line

    @property
    def password(self) -> str:
        """The password, "" if there is none."""
        return os.environ.get(self.password_from, "")

    def login(self) -> dict[str, Any]:
        """Return the credentials and database as the keyword arguments that most drivers take."""
        named = {"user": self.user, "password": self.password, "database": self.database}
        arguments: dict[str, Any] = {key: value for key, value in named.items() if value}
        return arguments if self.tls is None else arguments | {"ssl": self.tls.context()}

    @property
    def addresses(self) -> dict[str, str]:
        """The address of each node, without its port."""
        return {node: _split(place)[0] for node, place in self.nodes.items()}

    def ports(self, node: str, doors: Sequence[int]) -> dict[int, int]:
        """Map default ports to a node's ports; ``doors`` has the database's, then Sentinel's."""
        configured = [_split(self.nodes[node])[1], (self.sentinels or {}).get(node)]
        return {
            default: int(port) for default, port in zip(doors, configured, strict=False) if port
        }

    def used(self) -> Iterator[str]:
        """Yield the configured keys that not every driver supports."""
        for key in ("user", "password_from", "database", "tls"):
            if getattr(self, key):
                yield key
        if self.tls is not None and not self.tls.verify:
            yield "tls.verify"
        if self.sentinels is not None:
            yield "sentinels"

    def lacking(self) -> Iterator[str]:
        """Yield a message for each password variable or TLS file that this machine lacks."""
        if self.password_from and self.password_from not in os.environ:
            yield (
                f"password_from: the environment variable {self.password_from} is not set; run: "
                f"export {self.password_from}=..."
            )
        for key, name in self.tls.named().items() if self.tls else ():
            if not Path(name).is_file():
                yield f"tls.{key}: file not found: {name}"


def read_site(file: Path) -> Site:
    """Parse a site file. Raises ConfigError with all problems."""
    try:
        site = Site.model_validate(read_toml(file))
    except ValidationError as error:
        raise ConfigError(
            [f"{file}: {_complaint(details)}" for details in error.errors()]
        ) from None
    if problems := [f"{file}: {problem}" for problem in _problems(site)]:
        raise ConfigError(problems)
    if site.tls is None:
        return site
    paths = {key: str(file.parent / name) for key, name in site.tls.named().items()}
    return site.model_copy(update={"tls": site.tls.model_copy(update=paths)})


def _problems(site: Site) -> Iterator[str]:
    for node, place in site.nodes.items():
        address, port = _split(place)
        if not address or (port and not (port.isdecimal() and 0 < int(port) < 65536)):
            yield f'nodes.{node}: "{place}" is not an address such as "10.0.0.1" or "10.0.0.1:5433"'
    for node in site.sentinels or ():
        if node not in site.nodes:
            yield f"sentinels.{node}: no such node in [nodes]"
    for word, names in site.names.items():
        if word in OURS:
            yield f"names.{word}: {{{word}}} is a built-in placeholder; choose another name"
        if missing := [node for node in site.nodes if node not in names]:
            yield f"names.{word}: no value for {', '.join(missing)}"
    if site.tls is not None and site.tls.key and not site.tls.certificate:
        yield "tls.certificate: required when tls.key is set"


def _split(place: str) -> tuple[str, str]:
    """Return address and port ("" if absent) of "db", "db:5433", "::1" or "[::1]:5433"."""
    if place.startswith("["):
        address, _, rest = place[1:].partition("]")
        return address, rest.removeprefix(":")
    if place.count(":") > 1:
        return place, ""
    address, colon, port = place.partition(":")
    return address, port or ("?" if colon else "")


def _complaint(error: ErrorDetails) -> str:
    location = ".".join(str(part) for part in error["loc"] if part != "[key]")
    messages = {
        "missing": "missing",
        "extra_forbidden": "unknown key",
        "literal_error": "unknown key",
    }
    return f"{location}: {messages.get(error['type'], error['msg'])}"
