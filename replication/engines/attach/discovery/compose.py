"""A cluster in containers, from a Compose file (https://github.com/compose-spec/compose-spec).

Nodes are reached at their published ports, and partitioned by disconnecting them from the networks
that they share.
"""

import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from replication.engines.attach.discovery.members import NAME, Cluster, Member, choose
from replication.errors import ConfigError
from replication.plan.files import read_text

# $NAME, ${NAME} or ${NAME:-default}, where the default may contain one more; $$ is a literal $.
VARIABLE = re.compile(
    r"\$(?:(?P<dollar>\$)|(?P<bare>[A-Za-z_]\w*)"
    r"|\{(?P<name>[A-Za-z_]\w*)(?:(?P<how>:?[-?+])(?P<other>(?:[^{}]|\{[^{}]*\})*))?\})"
)
# "5432", "5433:5432", "127.0.0.1:5433-5435:5432-5434/tcp"
PORTS = re.compile(
    r"(?:(?:(?P<place>\[[^]]*\]|[^:]+):)?(?P<outer>\d+(?:-\d+)?)?:)?"
    r"(?P<inner>\d+(?:-\d+)?)(?:/(?P<protocol>\w+))?"
)
ANYWHERE = (None, "", "0.0.0.0", "::", "[::]")  # host addresses that mean all interfaces
HERE = "127.0.0.1"


def cluster(document: Mapping[str, Any], file: Path | None, engine: str | None) -> Cluster:
    """Return the cluster among the services. Raises ConfigError.

    ``file`` is None for the output of ``docker compose config``.
    """
    services = _tables(document, "services")
    project = _Project(document, file)
    images = {name: project.images(name) for name in services}
    known, names = choose(images, engine, "service")
    links = list(project.links(names))
    members = [
        Member(
            project.reached(name, known.port),
            {"service": name, **{word: joins[name] for _, word, joins in links if word}},
            project.environment(name),
        )
        for name in names
    ]
    return Cluster(known, members, project.faults(links))


# A network that the nodes share: its name, a placeholder for the options that reconnect a service,
# and those options by service. The placeholder is "" if each service only needs its name as alias.
Link = tuple[str, str, Mapping[str, str]]


class _Project:
    """A Compose file with its variables."""

    def __init__(self, document: Mapping[str, Any], file: Path | None) -> None:
        self._services = _tables(document, "services")
        self._networks = _tables(document, "networks")
        self._variables = (_dotenv(file.parent / ".env") if file else {}) | dict(os.environ)
        folder = file.resolve().parent.name.lower() if file else ""
        self._name = (
            self._variables.get("COMPOSE_PROJECT_NAME")
            or self.text(document.get("name"))
            or re.sub(r"[^a-z0-9_-]", "", folder).lstrip("_-")
        )
        which = (
            f"--file {shlex.quote(str(file.resolve()))}"
            if file
            else f"-p {shlex.quote(self._name)}"
        )
        self._compose = f"docker compose {which}"

    def text(self, value: object) -> str:
        """Return a value with its variables interpolated; "" for None."""
        return "" if value is None else VARIABLE.sub(self._fill, str(value))

    def _fill(self, found: re.Match[str]) -> str:
        if found["dollar"]:
            return "$"
        value, operator = self._variables.get(found["bare"] or found["name"]), found["how"] or ""
        is_set = bool(value) if operator.startswith(":") else value is not None
        if operator.endswith("+") or (operator.endswith("-") and not is_set):
            return self.text(found["other"]) if is_set == operator.endswith("+") else ""
        return value or ""

    def images(self, name: str) -> Sequence[str]:
        """Return the image of a service or, without one, its name and build context as hints."""
        service = self._services[name]
        if image := self.text(service.get("image")):
            return [image]
        build = service.get("build")
        return [name, self.text(build.get("context") if isinstance(build, Mapping) else build)]

    def environment(self, name: str) -> Mapping[str, str]:
        """Return the environment of a service, which Compose allows as a mapping or a list."""
        service = self._services[name]
        given, extra = service.get("environment") or {}, {}
        if "--requirepass" in str(service.get("command")):  # Redis has no variable for it
            extra["REDIS_PASSWORD"] = ""
        if isinstance(given, Mapping):
            return {variable: self.text(value) for variable, value in given.items()} | extra
        pairs = (self.text(entry).partition("=") for entry in given)
        return {variable: value for variable, _, value in pairs} | extra

    def reached(self, name: str, port: int) -> str:
        """Return the address at which clients on this machine reach a service's port."""
        given = self._services[name].get("ports") or ()
        published = {
            inner: endpoint for entry in given for inner, endpoint in self._published(entry, name)
        }
        if port in published or len(published) == 1:
            return published.get(port) or next(iter(published.values()))
        for joined in self._joined(name).values():
            if address := self.text(joined.get("ipv4_address")):
                return address
        raise ConfigError(
            [
                f"services.{name}: port {port} is not reachable from this machine; publish it on "
                f'a fixed port, such as ports: ["{port}:{port}"]'
            ]
        )

    def _published(self, given: object, name: str) -> Iterator[tuple[int, str]]:
        """Yield (container port, host address:port), skipping dynamically assigned ports."""
        if isinstance(given, Mapping):
            host_ip, outer, inner, protocol = (
                self.text(given.get(key)) for key in ("host_ip", "published", "target", "protocol")
            )
        else:
            match = PORTS.fullmatch(self.text(given))
            if match is None:
                raise ConfigError(
                    [f'services.{name}: "{given}" is not a port mapping such as "5433:5432"']
                )
            host_ip, outer, inner, protocol = match.group("place", "outer", "inner", "protocol")
        outside, inside = _range(outer), _range(inner)
        if len(outside) == len(inside) and (protocol or "tcp") == "tcp":
            address = HERE if host_ip in ANYWHERE else host_ip
            if ":" in address and not address.startswith("["):
                address = f"[{address}]"
            yield from (
                (container_port, f"{address}:{host_port}")
                for host_port, container_port in zip(outside, inside, strict=True)
            )

    def _joined(self, name: str) -> Mapping[str, Mapping[str, Any]]:
        """Return the networks of a service, with its options for each."""
        given = self._services[name].get("networks") or ["default"]
        if isinstance(given, list):
            return {str(network): {} for network in given}
        return _tables(self._services[name], "networks")

    def links(self, names: Sequence[str]) -> Iterator[Link]:
        """Yield the networks that all these services share."""
        joined = {name: self._joined(name) for name in names}
        for network in joined[names[0]]:
            if not all(network in networks for networks in joined.values()):
                continue
            joins = {name: self._options(name, joined[name][network]) for name in names}
            alias_only = all(options == f"--alias {name}" for name, options in joins.items())
            yield self._called(network), "" if alias_only else f"join_{network}", joins

    def _options(self, name: str, how: Mapping[str, Any]) -> str:
        """Return the ``docker network connect`` options that restore a service's connection."""
        options = [("--alias", alias) for alias in (name, *(how.get("aliases") or ()))]
        options += [("--ip", how.get("ipv4_address")), ("--ip6", how.get("ipv6_address"))]
        return " ".join(
            f"{flag} {shlex.quote(self.text(value))}" for flag, value in options if value
        )

    def _called(self, network: str) -> str:
        """Return Docker's name for a network."""
        definition = self._networks.get(network, {})
        external = definition.get("external")
        name = external.get("name") if isinstance(external, Mapping) else definition.get("name")
        called = self.text(name) or (network if external else f"{self._name}_{network}")
        if not NAME.fullmatch(called):
            raise ConfigError([f'networks.{network}: "{called}" is not a valid network name'])
        return called

    def faults(self, links: Sequence[Link]) -> dict[str, str]:
        """Return the commands that inject faults into a service and undo them."""
        commands = {
            name: f"{self._compose} {verb} {{service}}"
            for name, verb in (
                ("kill", "kill"),
                ("start", "start"),
                ("stop", "stop"),
                ("pause", "pause"),
                ("resume", "unpause"),
            )
        }
        if links:
            container = f"$({self._compose} ps --all --quiet {{service}})"
            commands["cut"] = " && ".join(
                f"docker network disconnect {network} {container}" for network, _, _ in links
            )
            commands["heal"] = " && ".join(
                f"docker network connect {f'{{{word}}}' if word else '--alias {service}'} "
                f"{network} {container}"
                for network, word, _ in links
            )
        return commands


def _tables(document: Mapping[str, Any], key: str) -> Mapping[str, Mapping[str, Any]]:
    """Return the mapping of mappings under ``key``, treating omitted or null ones as empty."""
    section = document.get(key) or {}
    if isinstance(section, Mapping):
        tables: dict[str, Any] = {
            str(name): {} if table is None else table for name, table in section.items()
        }
        if all(isinstance(table, Mapping) for table in tables.values()):
            return tables
    raise ConfigError([f"{key}: expected a mapping from names to definitions"])


def _range(ports: str | None) -> range:
    """Return the ports in "5432" or "5432-5434"; an empty string gives an empty range."""
    first, _, last = (ports or "").partition("-")
    return range(int(first), int(last or first) + 1) if first.isdecimal() else range(0)


def _dotenv(file: Path) -> dict[str, str]:
    """Return the variables in a Compose ``.env`` file, if it exists."""
    lines = read_text(file).splitlines() if file.is_file() else []
    pairs = (line.removeprefix("export ").partition("=") for line in lines)
    return {
        name.strip(): re.sub(r"\s+#.*", "", value.strip()).strip("'\"") for name, _, value in pairs
    }
