"""The commands ``up``, ``down`` and ``renew``, which manage long-running clusters.

``fault`` and ``status`` import this module and must start quickly, so slow imports are local.
"""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypedDict, Unpack

import click

from replication.cli.options import cluster_option, combine_options, format_option, runs_option
from replication.cli.printing import echo
from replication.errors import ConfigError
from replication.wording.phrases import pluralize

if TYPE_CHECKING:
    from replication.addons.service.state import ClusterState
    from replication.protocol import Backend
    from replication.running.cluster.launcher import ClusterSpec
    from replication.running.cluster.ports import ClientAccess

UP_FOLDER = "up"
DEFAULT_NODES, DEFAULT_DATABASE_NODES = 5, 3  # default cluster sizes
SLOW_FAILOVER_NS = 5_000_000_000  # ``up`` warns if a failover may take longer
NAME_PATTERN = r"[A-Za-z0-9_][A-Za-z0-9._-]*"
NAME_PATTERN_DESCRIPTION = "letters, digits, dots, - and _"
_load_option = click.option(
    "--load",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="A script that creates the initial data of a real database, such as schema.sql.",
)
# For a command that has no other argument. ``chosen_name`` combines the two.
name_or_cluster_option = combine_options(click.argument("name", required=False), cluster_option)


class _AccessOptions(TypedDict):
    """The options of ``up`` that say how clients reach a built-in protocol."""

    port: int | None
    listen: str | None
    tls: Path | None
    no_token: bool


def chosen_name(name: str | None, cluster: str | None) -> str | None:
    """Return the cluster that NAME or --cluster gives; raise ConfigError if the two differ."""
    if name is not None and cluster not in (None, name):
        raise ConfigError([f"{name} and --cluster {cluster} name two clusters, expected one"])
    return cluster if name is None else name


def find_cluster(runs: Path, name: str | None) -> "ClusterState":
    """Return the cluster in ``runs`` that is called ``name``, or the only one for None.

    Raises ConfigError otherwise. A cluster in another folder may belong to another project, so it
    is never chosen, and the error only names the options that select it.
    """
    from replication.addons.service.discovery import user_clusters

    local = running_clusters(runs)
    if clusters := clusters_named(name, local):
        return only_cluster(clusters)
    problem = describe_missing_cluster(runs, name)
    if others := clusters_named(name, user_clusters()):
        problem += f"; to use one in another folder, add its options:{_list_options(others)}"
    elif not local:
        problem += "; start one: replication up raft"
    raise ConfigError([problem])


def clusters_named(name: str | None, clusters: "Sequence[ClusterState]") -> "list[ClusterState]":
    """Return those of ``clusters`` that are called ``name``, or all of them for None."""
    return [state for state in clusters if name in (None, state.name)]


def only_cluster(clusters: "Sequence[ClusterState]") -> "ClusterState":
    """Return the first of ``clusters``; raise ConfigError if there are several."""
    if len(clusters) > 1:
        raise ConfigError([f"several clusters are up; specify one:{_list_options(clusters)}"])
    return clusters[0]


def _list_options(clusters: "Sequence[ClusterState]") -> str:
    return "".join(f"\n    {state.command_options}" for state in clusters)


def describe_missing_cluster(runs: Path, name: str | None) -> str:
    """Say that ``runs`` lacks the cluster ``name``, and which clusters it has instead."""
    wanted = "no cluster" if name is None else f"no cluster named {name!r}"
    names = ", ".join(state.name for state in running_clusters(runs))
    return f"{wanted} is up in {runs / UP_FOLDER}" + (f" (running: {names})" if names else "")


def running_clusters(runs: Path) -> "list[ClusterState]":
    from replication.addons.service.state import list_states

    return [state for state in list_states(runs / UP_FOLDER) if state.is_alive]


@click.command("up")
@click.argument("backend")
@click.option("--name", help="Name of the cluster; by default the name of the backend.")
@click.option(
    "--nodes",
    type=click.IntRange(1, 51),
    help=f"Number of nodes. Default: the cluster's previous size, or {DEFAULT_NODES} for a new "
    f"cluster ({DEFAULT_DATABASE_NODES} for a real database).",
)
@click.option(
    "--set",
    "overrides",
    multiple=True,
    metavar="SETTING=VALUE",
    help="Change a setting; `replication settings` lists them.",
)
@click.option(
    "--sync",
    type=click.Choice(["always", "off"]),
    default="always",
    show_default=True,
    help="Whether writes are synced to disk before they are acknowledged.",
)
@click.option(
    "--port",
    type=click.IntRange(1, 65_535),
    help="Port of the first node; the others get the following ports. Default: the cluster's "
    "previous ports.",
)
@click.option(
    "--listen",
    metavar="IP",
    help="Serve clients on this address, such as 0.0.0.0, and require a token from them. "
    "Default: only your own programs and root's on this machine, without a token.",
)
@click.option(
    "--tls",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="With --listen: encrypt with this PEM file, a certificate chain and its private key.",
)
@click.option("--no-token", is_flag=True, help="With --listen: accept any client.")
@_load_option
@runs_option
@format_option("text", "json")
def up_command(
    backend: str,
    name: str | None,
    nodes: int | None,
    overrides: tuple[str, ...],
    sync: str,
    load: Path | None,
    runs: Path,
    output: str,
    **access_options: Unpack[_AccessOptions],
) -> None:
    """Start a cluster of BACKEND and keep it running.

    BACKEND is one of `replication systems`, a model, or module:attribute. A built-in protocol
    keeps its data in runs/up/NAME for the next start, which reuses the number of nodes, the ports
    and the settings unless they are given. A node whose data is corrupt stays down, and the command
    prints how to rebuild it; the other nodes serve if there are enough of them.

    A real database starts empty, and `replication down` deletes its data. The first address is a
    proxy to the current leader.

    The cluster runs until `replication down`, but if you interrupt or kill this command before the
    cluster is ready, its nodes stop too. Use it with `replication kv`, or from your own programs.
    Without --listen, a cluster accepts only your own programs and root's.

    The other commands act only on the clusters in the folder runs, or in the one that --out names.
    Only `replication status` also finds your clusters in other folders. If several clusters are up,
    select one with --cluster NAME.

    \b
    $ replication up dynamo --set w=1 --set r=1
    dynamo is up: 5 nodes
    n1  127.0.0.1:21873
    ...
    $ replication kv put color blue
    $ replication down
    $ replication up raft --listen 0.0.0.0 --port 7000
    $ replication up postgresql
    postgresql is up: 3 nodes
    leader  postgresql://lab@127.77.1.100:10432/test
    ...
    """
    from replication.addons.service.detached import start_protocol_cluster
    from replication.addons.service.state import SPEC_FILE, read_spec
    from replication.backends.registry import backend_path, load_backend
    from replication.plan.model import BackendChoice
    from replication.running.cluster.launcher import ClusterSpec

    definition = load_backend(backend)
    name = name or definition.name.replace(":", "-")
    if definition.system is not None:
        expected = "a built-in protocol or a database"
        raise ConfigError([f"up: {definition.title} is a program, expected {expected}"])
    if not re.fullmatch(NAME_PATTERN, name):  # it becomes the name of a folder
        problem = f'"{name}" is not a valid name, expected {NAME_PATTERN_DESCRIPTION}'
        raise ConfigError([f"up: --name: {problem}"])
    folder = runs / UP_FOLDER / name
    if definition.engine is not None:
        for option, value in {"sync": sync != "always", **access_options}.items():
            if value not in (None, False):
                flag = f"--{option.replace('_', '-')}"
                raise ConfigError([f"up: {flag} applies only to built-in protocols"])
        nodes = nodes or DEFAULT_DATABASE_NODES
        _up_database(definition, name, nodes, overrides, folder, load, output)
        return
    if load is not None:
        raise ConfigError(["up: --load applies only to real databases"])
    path = backend_path(backend)
    nodes, settings = _resolve_nodes_and_settings(definition, path, folder, nodes, overrides)
    promises = definition.promises(settings, nodes)
    has_data = (folder / SPEC_FILE).exists()
    if promises.election and has_data and promises.election.failover_ns > SLOW_FAILOVER_NS:
        seconds = promises.election.failover_ns / 1e9
        note = f"{name} has existing data: electing a leader may take up to {seconds:g} s."
        echo(note, err=output == "json")
    spec = ClusterSpec(
        nodes=tuple(f"n{number}" for number in range(1, nodes + 1)),
        backend=BackendChoice(backend, path, settings),
        family=definition.family,
        folder=folder,
        sync=sync,
    )
    state = start_protocol_cluster(
        name, spec, partial(_resolve_access, spec, access_options), partial(_report_wait, name)
    )
    spec = replace(spec, access=read_spec(folder, with_token=True).access)
    _print_protocol_cluster(state, spec, promises.sentence, output)


def _report_wait(name: str) -> None:
    echo(f"waiting for another process that is starting or stopping {name}", err=True)


def _resolve_access(spec: "ClusterSpec", options: _AccessOptions) -> "ClientAccess":
    from replication.addons.service.access import choose_access
    from replication.addons.service.state import SPEC_FILE, read_spec

    def warn(text: str) -> None:
        echo(f"warning: {text}", err=True)

    folder = spec.folder.resolve()
    previous_port = read_spec(folder).access.first_port if (folder / SPEC_FILE).exists() else 0
    return choose_access(folder, len(spec.all_nodes), previous_port, warn, **options)


def _print_protocol_cluster(
    state: "ClusterState", spec: "ClusterSpec", guarantees: str, output: str
) -> None:
    from replication.addons.service.access import TOKEN_FILE
    from replication.addons.service.detached import describe_corrupt_node
    from replication.addons.service.requests import query_overview

    overview, access, count = query_overview(state), spec.access, len(spec.nodes)
    running = f"{len(state.pids)} of " if len(state.pids) < count else ""
    lines = [f"{state.name} is up: {running}{pluralize(count, 'node')}. {guarantees}"]
    for node, pid in state.pids.items():
        if about := overview["cluster"]["nodes"].get(node):
            role = "  leader" if about["role"] == "leader" else ""
            lines.append(f"{node:4} {about['url']}  pid {pid}{role}")
    if access.token:
        token_file = spec.folder / TOKEN_FILE
        lines.append(f'Clients send "authorization: Bearer TOKEN", with the token in {token_file}.')
    elif access.host:
        lines.append("Any client that can reach these ports can read and write.")
    if access.host and not access.tls_file:
        lines.append("Connections are not encrypted; --tls encrypts them.")
    echo(json.dumps(overview, indent=2) if output == "json" else "\n".join(lines))
    for node in state.endpoints:
        if node not in state.pids:
            echo(describe_corrupt_node(state, node), err=True)


def _up_database(
    backend: "Backend",
    name: str,
    nodes: int,
    overrides: Sequence[str],
    folder: Path,
    load: Path | None,
    output: str,
) -> None:
    from replication.addons.service.detached import start_database_cluster
    from replication.addons.service.requests import query_overview
    from replication.plan.load import apply_overrides
    from replication.testing.cluster import read_script

    chosen, errors = apply_overrides({}, overrides)
    if errors:
        raise ConfigError([f"up: {problem}" for problem in errors])
    script, on_wait = read_script(load), partial(_report_wait, name)
    state = start_database_cluster(name, backend.name, nodes, chosen, folder, script, on_wait)
    overview = query_overview(state)
    lines = [
        f"{name} is up: {pluralize(nodes, 'node')}",
        *address_lines(overview["cluster"]),
        *(f"{node:7} {address}" for node, address in state.endpoints.items()),
    ]
    echo(json.dumps(overview, indent=2) if output == "json" else "\n".join(lines))


def address_lines(cluster: Mapping[str, Any]) -> list[str]:
    """Return one line for each address of a cluster that belongs to no single node."""
    lines = [
        f"{label:7} {cluster[key]}"
        for label, key in (("leader", "url"), ("reader", "reader_url"))
        if cluster[key]
    ]
    if sentinels := [f"{place['host']}:{place['port']}" for place in cluster["sentinels"]]:
        lines.append(f"Sentinels of the master {cluster['master_name']}: {' '.join(sentinels)}")
    return lines


def _resolve_nodes_and_settings(
    backend: "Backend", path: str, folder: Path, nodes: int | None, overrides: Sequence[str]
) -> tuple[int, Any]:
    """Return the node count and settings; those not given are the stored ones, or defaults."""
    from replication.addons.service.state import SPEC_FILE, read_spec
    from replication.plan.load import apply_overrides
    from replication.plan.problems import Problems
    from replication.plan.resolution.backend_settings import read_settings, setting_names
    from replication.plan.resolution.priority import check_priority
    from replication.running.host.config import build_settings

    stored = read_spec(folder) if (folder / SPEC_FILE).exists() else None
    if stored is not None and stored.backend.path != path:
        stored = None  # a different backend: refused at startup
    nodes = nodes or (len(stored.nodes) if stored else DEFAULT_NODES)
    problems = Problems("up")
    chosen, errors = apply_overrides({}, overrides)
    for problem in errors:
        problems.add_full_message((), problem)
    settings = read_settings(backend, chosen, (backend.name,), None if stored else nodes, problems)
    if stored is None:  # a stored cluster has its leader, and its members may have changed
        check_priority(backend, settings, nodes, (backend.name,), problems)
    problems.raise_if_any()
    if stored is not None:
        names = setting_names(backend.settings_type)
        given = {names[key]: getattr(settings, names[key]) for key in chosen}
        settings = build_settings(backend, asdict(stored.backend.settings) | given, nodes)
    return nodes, settings


@click.command("down")
@name_or_cluster_option
@click.option(
    "--all", "everything", is_flag=True, help="Stop all clusters that are up in the folder runs."
)
@runs_option
def down_command(name: str | None, cluster: str | None, everything: bool, runs: Path) -> None:
    """Stop a running cluster.

    A built-in protocol keeps its data for the next `replication up`. The data of a real database is
    deleted. NAME can be omitted if only one cluster is up in the folder runs.

    \b
    $ replication down
    raft is down
    """
    from replication.addons.service.detached import stop_cluster
    from replication.addons.service.state import list_states

    name = chosen_name(name, cluster)
    if everything and name is not None:
        raise ConfigError([f"--all cannot be combined with the name of a cluster ({name})"])
    states = list_states(runs / UP_FOLDER) if everything else [find_cluster(runs, name)]
    for state in states:
        outcome = "is down" if stop_cluster(state) else "was already down"
        echo(f"{state.name} {outcome}")
    if not states:
        echo(describe_missing_cluster(runs, None))


@click.command("renew")
@name_or_cluster_option
@_load_option
@click.option("--keep-data", is_flag=True, help="Only heal the cluster and start a new timeline.")
@runs_option
def renew_command(
    name: str | None, cluster: str | None, load: Path | None, keep_data: bool, runs: Path
) -> None:
    """Prepare a running database for the next test.

    It heals all faults, deletes all data and starts a new timeline. The addresses stay the same.

    \b
    $ replication renew --load schema.sql
    postgresql is ready
    """
    from replication.addons.service.requests import request
    from replication.testing.cluster import read_script

    if keep_data and load is not None:
        raise ConfigError(["renew: --load replaces all data; do not combine it with --keep-data"])
    state = find_cluster(runs, chosen_name(name, cluster))
    if not state.is_database and not keep_data:
        problem = f"{state.name} is a built-in protocol, which keeps its data"
        raise ConfigError([f"renew: {problem}; add --keep-data"])
    request(state, "reset", script=read_script(load), keep_data=keep_data)
    echo(f"{state.name} is ready")
