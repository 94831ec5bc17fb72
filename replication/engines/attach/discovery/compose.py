"""Finds a database cluster in a Docker Compose file.

The file format: https://github.com/compose-spec/compose-spec

Nodes are reached at their published ports, and partitioned by disconnecting them from the networks
that they share.
"""

import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from replication.engines.attach.discovery.members import (
    SAFE_NAME_PATTERN,
    DiscoveredCluster,
    DiscoveredNode,
    select_database,
)
from replication.errors import ConfigError
from replication.plan.files import read_text

# $NAME, ${NAME} or ${NAME:-default}, where the default may contain one more; $$ is a literal $.
VARIABLE_PATTERN = re.compile(
    r"\$(?:(?P<dollar>\$)|(?P<bare>[A-Za-z_]\w*)"
    r"|\{(?P<name>[A-Za-z_]\w*)(?:(?P<how>:?[-?+])(?P<other>(?:[^{}]|\{[^{}]*\})*))?\})"
)
# "5432", "5433:5432", "127.0.0.1:5433-5435:5432-5434/tcp"
PORT_MAPPING_PATTERN = re.compile(
    r"(?:(?:(?P<place>\[[^]]*\]|[^:]+):)?(?P<outer>\d+(?:-\d+)?)?:)?"
    r"(?P<inner>\d+(?:-\d+)?)(?:/(?P<protocol>\w+))?"
)
WILDCARD_ADDRESSES = (None, "", "0.0.0.0", "::", "[::]")  # host addresses that mean all interfaces
LOCALHOST = "127.0.0.1"


def discover_cluster(
    document: Mapping[str, Any], file: Path | None, engine: str | None
) -> DiscoveredCluster:
    """Return the database cluster that the services of a Compose file define.

    ``document`` is the parsed file and ``file`` its path, or None for the output of ``docker
    compose config``. Raises ConfigError if no single cluster is found.
    """
    services = _definitions_in_section(document, "services")
    project = _ComposeProject(document, file)
    images = {name: project.image_hints(name) for name in services}
    known, names = select_database(images, engine, "service")
    links = list(project.shared_networks(names))
    members = [
        DiscoveredNode(
            project.client_address(name, known.port),
            {"service": name, **{word: joins[name] for _, word, joins in links if word}},
            project.environment(name),
        )
        for name in names
    ]
    return DiscoveredCluster(known, members, project.fault_commands(links))


# A network that the nodes share: its name, a placeholder for the options that reconnect a service,
# and those options by service. The placeholder is "" if each service only needs its name as alias.
SharedNetwork = tuple[str, str, Mapping[str, str]]


class _ComposeProject:
    """A parsed Compose file, with the environment variables that are substituted in it."""

    def __init__(self, document: Mapping[str, Any], file: Path | None) -> None:
        self._services = _definitions_in_section(document, "services")
        self._networks = _definitions_in_section(document, "networks")
        self._variables = (_read_dotenv(file.parent / ".env") if file else {}) | dict(os.environ)
        folder = file.resolve().parent.name.lower() if file else ""
        self._name = (
            self._variables.get("COMPOSE_PROJECT_NAME")
            or self.interpolate(document.get("name"))
            or re.sub(r"[^a-z0-9_-]", "", folder).lstrip("_-")
        )
        which = (
            f"--file {shlex.quote(str(file.resolve()))}"
            if file
            else f"-p {shlex.quote(self._name)}"
        )
        self._compose = f"docker compose {which}"

    def interpolate(self, value: object) -> str:
        """Return ``value`` as text with each ``${VARIABLE}`` substituted; "" if it is None."""
        return "" if value is None else VARIABLE_PATTERN.sub(self._substitute_variable, str(value))

    def _substitute_variable(self, match: re.Match[str]) -> str:
        if match["dollar"]:
            return "$"
        value, operator = self._variables.get(match["bare"] or match["name"]), match["how"] or ""
        is_set = bool(value) if operator.startswith(":") else value is not None
        if operator.endswith("+") or (operator.endswith("-") and not is_set):
            return self.interpolate(match["other"]) if is_set == operator.endswith("+") else ""
        return value or ""

    def image_hints(self, name: str) -> Sequence[str]:
        """Return the strings from which to recognize the database that a service runs.

        This is the service's image or, if it has none, its name and its build context.
        """
        service = self._services[name]
        if image := self.interpolate(service.get("image")):
            return [image]
        build = service.get("build")
        return [
            name,
            self.interpolate(build.get("context") if isinstance(build, Mapping) else build),
        ]

    def environment(self, name: str) -> Mapping[str, str]:
        """Return the environment of a service, which Compose allows as a mapping or a list."""
        service = self._services[name]
        given, extra = service.get("environment") or {}, {}
        if "--requirepass" in str(service.get("command")):  # Redis has no variable for it
            extra["REDIS_PASSWORD"] = ""
        if isinstance(given, Mapping):
            return {variable: self.interpolate(value) for variable, value in given.items()} | extra
        pairs = (self.interpolate(entry).partition("=") for entry in given)
        return {variable: value for variable, _, value in pairs} | extra

    def client_address(self, name: str, port: int) -> str:
        """Return the address at which clients on this machine reach a service's port."""
        given = self._services[name].get("ports") or ()
        published = {
            inner: endpoint
            for entry in given
            for inner, endpoint in self._published_ports(entry, name)
        }
        if port in published or len(published) == 1:
            return published.get(port) or next(iter(published.values()))
        for joined in self._service_networks(name).values():
            if address := self.interpolate(joined.get("ipv4_address")):
                return address
        raise ConfigError(
            [
                f"services.{name}: port {port} is not reachable from this machine; publish it on "
                f'a fixed port, such as ports: ["{port}:{port}"]'
            ]
        )

    def _published_ports(self, entry: object, name: str) -> Iterator[tuple[int, str]]:
        """Yield (container port, host address:port), skipping dynamically assigned ports."""
        if isinstance(entry, Mapping):
            host_ip, outer, inner, protocol = (
                self.interpolate(entry.get(key))
                for key in ("host_ip", "published", "target", "protocol")
            )
        else:
            match = PORT_MAPPING_PATTERN.fullmatch(self.interpolate(entry))
            if match is None:
                raise ConfigError(
                    [f'services.{name}: "{entry}" is not a port mapping such as "5433:5432"']
                )
            host_ip, outer, inner, protocol = match.group("place", "outer", "inner", "protocol")
        outside, inside = _parse_port_range(outer), _parse_port_range(inner)
        if len(outside) == len(inside) and (protocol or "tcp") == "tcp":
            address = LOCALHOST if host_ip in WILDCARD_ADDRESSES else host_ip
            if ":" in address and not address.startswith("["):
                address = f"[{address}]"
            yield from (
                (container_port, f"{address}:{host_port}")
                for host_port, container_port in zip(outside, inside, strict=True)
            )

    def _service_networks(self, name: str) -> Mapping[str, Mapping[str, Any]]:
        """Return the networks that a service joins, each with the service's options for it."""
        given = self._services[name].get("networks") or ["default"]
        if isinstance(given, list):
            return {str(network): {} for network in given}
        return _definitions_in_section(self._services[name], "networks")

    def shared_networks(self, names: Sequence[str]) -> Iterator[SharedNetwork]:
        """Yield the networks that all these services share."""
        joined = {name: self._service_networks(name) for name in names}
        for network in joined[names[0]]:
            if not all(network in networks for networks in joined.values()):
                continue
            joins = {
                name: self._network_connect_options(name, joined[name][network]) for name in names
            }
            alias_only = all(options == f"--alias {name}" for name, options in joins.items())
            yield self._docker_network_name(network), "" if alias_only else f"join_{network}", joins

    def _network_connect_options(self, name: str, network_config: Mapping[str, Any]) -> str:
        """Return the ``docker network connect`` options that reconnect a service.

        The options restore the service's aliases and fixed IP addresses on that network.
        """
        options = [("--alias", alias) for alias in (name, *(network_config.get("aliases") or ()))]
        options += [
            ("--ip", network_config.get("ipv4_address")),
            ("--ip6", network_config.get("ipv6_address")),
        ]
        return " ".join(
            f"{flag} {shlex.quote(self.interpolate(value))}" for flag, value in options if value
        )

    def _docker_network_name(self, network: str) -> str:
        """Return the full name that Docker gives to a network of the Compose file."""
        definition = self._networks.get(network, {})
        external = definition.get("external")
        name = external.get("name") if isinstance(external, Mapping) else definition.get("name")
        called = self.interpolate(name) or (network if external else f"{self._name}_{network}")
        if not SAFE_NAME_PATTERN.fullmatch(called):
            raise ConfigError([f'networks.{network}: "{called}" is not a valid network name'])
        return called

    def fault_commands(self, links: Sequence[SharedNetwork]) -> dict[str, str]:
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


def _definitions_in_section(
    document: Mapping[str, Any], key: str
) -> Mapping[str, Mapping[str, Any]]:
    """Return a section of a Compose file, such as "services", as definitions by name.

    A missing or null section or definition counts as empty. Raises ConfigError if the section has
    any other shape.
    """
    section = document.get(key) or {}
    if isinstance(section, Mapping):
        tables: dict[str, Any] = {
            str(name): {} if table is None else table for name, table in section.items()
        }
        if all(isinstance(table, Mapping) for table in tables.values()):
            return tables
    raise ConfigError([f"{key}: expected a mapping from names to definitions"])


def _parse_port_range(ports: str | None) -> range:
    """Return the ports in "5432" or "5432-5434"; an empty string gives an empty range."""
    first, _, last = (ports or "").partition("-")
    return range(int(first), int(last or first) + 1) if first.isdecimal() else range(0)


def _read_dotenv(file: Path) -> dict[str, str]:
    """Return the variables in a Compose ``.env`` file, if it exists."""
    lines = read_text(file).splitlines() if file.is_file() else []
    pairs = (line.removeprefix("export ").partition("=") for line in lines)
    return {
        name.strip(): re.sub(r"\s+#.*", "", value.strip()).strip("'\"") for name, _, value in pairs
    }
