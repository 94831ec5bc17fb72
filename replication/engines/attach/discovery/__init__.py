"""Generates a site file from an existing description of a cluster.

A site file is the TOML file that tells ``attach:`` how to reach a running cluster.

The input is a Compose file, a list of Kubernetes pods or a list of SSH hosts. Each has a module
here that finds the members and the commands that inject faults into them.
"""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml

from replication.engines.attach.discovery import compose, hosts, kubernetes
from replication.engines.attach.discovery.members import DiscoveredCluster
from replication.errors import ConfigError
from replication.plan.files import read_text
from replication.plan.units import to_toml

STDIN = Path("-")
UNKNOWN_FORMAT_MESSAGE = (
    "expected a Compose file, the output of `kubectl get pods -o json`, or a list of SSH hosts "
    "such as admin@10.0.0.1, one per line"
)


class StringScalarLoader(yaml.SafeLoader):
    """A YAML loader that keeps plain scalars such as 5432, no and 22:22 as strings."""

    yaml_implicit_resolvers = {  # noqa: RUF012
        first: [resolver for resolver in resolvers if resolver[0].endswith((":merge", ":null"))]
        for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }


def generate_site_file(file: Path, engine: str | None) -> str:
    """Return the text of a site file for the cluster that ``file`` describes.

    ``engine`` selects the database if the file describes several.

    Raises ConfigError with the reason if ``file`` describes no cluster.
    """
    name = "standard input" if file == STDIN else file.name
    text = read_text(Path("/dev/stdin") if file == STDIN else file)
    try:
        cluster = _parse_cluster(text, None if file == STDIN else file, engine)
    except ConfigError as error:
        raise ConfigError([f"{name}: {problem}" for problem in error.problems]) from None
    return to_toml(dict(_site_entries(cluster)), "\n".join(_header_lines(cluster, name)))


def _parse_cluster(text: str, file: Path | None, engine: str | None) -> DiscoveredCluster:
    if listed := hosts.parse_host_list(text):
        return hosts.discover_cluster(listed, engine)
    document = _parse_document(text)
    if isinstance(document, Mapping) and "services" in document:
        return compose.discover_cluster(document, file, engine)
    if isinstance(document, Mapping) and "kind" in document:
        return kubernetes.discover_cluster(document, engine)
    raise ConfigError([UNKNOWN_FORMAT_MESSAGE])


def _parse_document(text: str) -> Any:
    try:
        if text.lstrip().startswith("{"):
            return json.loads(text)
        return yaml.load(text, StringScalarLoader)
    except json.JSONDecodeError as error:
        raise ConfigError([f"line {error.lineno}: {error.msg}"]) from None
    except yaml.MarkedYAMLError as error:
        line = f"line {error.problem_mark.line + 1}: " if error.problem_mark else ""
        raise ConfigError([f"{line}{error.problem}"]) from None
    except yaml.YAMLError as error:
        raise ConfigError([str(error).splitlines()[0]]) from None
    except RecursionError:
        raise ConfigError(["the input is nested too deeply"]) from None


def _header_lines(cluster: DiscoveredCluster, name: str) -> Iterator[str]:
    yield f"{cluster.database.title} with {len(cluster.members)} nodes, from {name}."
    yield from cluster.remarks
    variable = cluster.database.login_settings(cluster.members[0].environment).get("password_from")
    if variable and not any(variable in remark for remark in cluster.remarks):
        yield f"Before the run: export {variable}=..."


def _site_entries(cluster: DiscoveredCluster) -> Iterator[tuple[str, Any]]:
    nodes = {f"n{number}": member for number, member in enumerate(cluster.members, 1)}
    yield "engine", cluster.database.engine
    yield "prefix", "replication/"
    yield from cluster.database.login_settings(cluster.members[0].environment).items()
    yield "nodes", {node: member.address for node, member in nodes.items()}
    yield from cluster.database.extra_site_keys.items()
    placeholders = list(cluster.members[0].names)
    yield (
        "names",
        {
            placeholder: {node: member.names[placeholder] for node, member in nodes.items()}
            for placeholder in placeholders
        },
    )
    yield "faults", cluster.faults
