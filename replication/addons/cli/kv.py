"""``replication kv``: single key-value operations on a running cluster."""

import base64
import binascii
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click

from replication.cli.exit_codes import ExitCode
from replication.cli.options import cluster_option, combine_options, runs_option
from replication.cli.printing import echo, echo_data
from replication.errors import ConfigError, Conflict, InvalidRequest, NodeFailed, OperationError
from replication.promises import Family
from replication.wording.phrases import pluralize

if TYPE_CHECKING:
    from replication.addons.service.state import ClusterState
    from replication.running.client.operations import Consistency, WriteOptions
    from replication.store import ReadResult, Store, WriteResult

CONSISTENCY_LEVELS = (
    "one",
    "quorum",
    "local-one",
    "local-quorum",
    "each-quorum",
    "all",
    "any",
    "linearizable",
    "lease",
    "local",
)


class CausalContextParam(click.ParamType[bytes]):
    """A causal context in base64, as ``kv get --json`` prints it."""

    name = "context"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> bytes:
        try:
            return value if isinstance(value, bytes) else base64.b64decode(value, validate=True)
        except (binascii.Error, ValueError):
            self.fail("expected a base64 context, as `kv get --json` prints it", param, ctx)


@dataclass(frozen=True, slots=True)
class _Options:
    """The options of an operation. Those with a default are not accepted by all operations."""

    cluster: str | None
    node: str | None
    consistency: "Consistency | None"
    timeout: float
    as_json: bool
    runs: Path
    replicas: int | None = None
    context: bytes = b""
    blind: bool = False


_common_options = combine_options(  # of every operation
    cluster_option,
    click.option("--node", metavar="NODE", help="Send the request to this node only."),
    click.option(
        "--consistency",
        type=click.Choice(CONSISTENCY_LEVELS),
        help="Consistency level; by default the cluster's.",
    ),
    click.option(
        "--timeout",
        type=click.FloatRange(0.01, 60),
        default=2.0,
        show_default=True,
        help="Seconds to wait for each operation.",
    ),
    click.option("--json", "as_json", is_flag=True, help="Print the full response as JSON."),
    runs_option,
)
replicas_option = click.option(
    "--replicas",
    type=click.IntRange(1, 51),
    help="Quorum size (R or W) for this request. Leaderless clusters only.",
)
context_option = click.option(
    "--context",
    type=CausalContextParam(),
    default=b"",
    help="Causal context from an earlier read; the write replaces the versions it read.",
)
blind_option = click.option(
    "--blind",
    is_flag=True,
    help="Write without reading the key first, so old values stay as siblings. Leaderless only.",
)


@click.group("kv")
def kv_command() -> None:
    """Read and write keys in a running cluster.

    \b
    $ replication up raft
    $ replication kv put color blue
    ok by n2, term 1, log index 4
    $ replication kv get color
    blue
    """


@kv_command.command("get")
@click.argument("key")
@replicas_option
@click.option(
    "--all-replicas",
    is_flag=True,
    help="Show what each node stores for KEY, with its version. Nothing is repaired.",
)
@_common_options
def get_command(key: str, all_replicas: bool, **parameters: Any) -> None:
    """Print the value of KEY.

    Siblings are printed one per line. The exit code is 1 if the key does not exist. With --json the
    response includes the causal context for a later write.

    Use --all-replicas to watch replication lag, siblings and hinted handoff. It does not work with
    real databases.

    \b
    $ replication kv get color
    blue
    $ replication kv get color --all-replicas
    node  role     value   version                           applied index
    n1    replica  'blue'  write ad2eeb2e2c9c4b8e3c354731:1  2
    n2    replica  (down)
    ...
    """
    options = _Options(**parameters)
    if all_replicas:
        _show_replicas(key, options)
        return
    with _open_store(_find_cluster(options), options, writes=False) as store:
        read = store.get(key, consistency=options.consistency, r=options.replicas or 0)
    live = read.values
    if options.as_json:
        echo(json.dumps(_json_record(key, read), indent=2))
    else:
        for value in live:
            echo_data(value.decode(errors="replace"))
    if len(live) > 1:
        note = f"{len(live)} siblings: concurrent writes that have not been reconciled"
        echo(note, err=True)
    if not live:
        echo(f"{key} does not exist", err=True)
        raise SystemExit(1)


def _show_replicas(key: str, options: _Options) -> None:
    """Print each node's copy of ``key``; exit with 1 if none of those that answer has a value."""
    from replication.addons.cli import replica_table
    from replication.addons.service.replicas import inspect_replicas

    others = {
        "--node": options.node,
        "--consistency": options.consistency,
        "--replicas": options.replicas,
    }
    if given := [name for name, value in others.items() if value is not None]:
        raise ConfigError([f"--all-replicas cannot be combined with {given[0]}"])
    copies = inspect_replicas(_find_cluster(options), key, options.timeout)
    if options.as_json:
        echo(json.dumps(replica_table.json_record(key, copies), indent=2))
    else:
        echo("\n".join(replica_table.table_lines(copies)))
    for copy in copies:
        if copy.error:
            echo(copy.error, err=True)
    if not any(copy.has_value for copy in copies):
        echo(f"no node that answered has a value for {key}", err=True)
        raise SystemExit(1)


@kv_command.command("put")
@click.argument("key")
@click.argument("value")
@replicas_option
@context_option
@blind_option
@_common_options
def put_command(key: str, value: str, **parameters: Any) -> None:
    """Store VALUE under KEY.

    In a leaderless cluster KEY is read first, and VALUE replaces the versions that were read, so
    two consecutive puts don't conflict. To create siblings, skip that read with --blind.

    \b
    $ replication kv put color blue
    ok by n2, term 1, log index 4
    """
    options = _Options(**parameters)
    state = _find_cluster(options)
    with _open_store(state, options) as store:
        result = store.put(key, os.fsencode(value), **_write_options(state, store, key, options))
    _print_write(key, result, options)


@kv_command.command("delete")
@click.argument("key")
@replicas_option
@context_option
@blind_option
@_common_options
def delete_command(key: str, **parameters: Any) -> None:
    """Delete KEY, leaving a tombstone.

    \b
    $ replication kv delete color
    ok by n2, term 1, log index 5
    """
    options = _Options(**parameters)
    state = _find_cluster(options)
    with _open_store(state, options) as store:
        result = store.delete(key, **_write_options(state, store, key, options))
    _print_write(key, result, options)


@kv_command.command("cas")
@click.argument("key")
@click.argument("value")
@click.option("--expected", help="The value that KEY must have; by default KEY must not exist.")
@_common_options
def cas_command(key: str, value: str, expected: str | None, **parameters: Any) -> None:
    """Compare and set: store VALUE if KEY has the expected value.

    \b
    $ replication kv cas color green --expected blue
    ok by n2, term 1, log index 6
    """
    options = _Options(**parameters)
    old, new = None if expected is None else os.fsencode(expected), os.fsencode(value)
    with _open_store(_find_cluster(options), options) as store:
        result = store.compare_and_set(key, old, new, consistency=options.consistency)
    _print_write(key, result, options)


@kv_command.command("transact")
@click.argument("what", nargs=-1, required=True, metavar="KEY...|KEY=VALUE...")
@click.option(
    "--if",
    "conditions",
    multiple=True,
    metavar="KEY=VALUE",
    help="Write only if KEY has this value or, without =VALUE, only if KEY does not exist.",
)
@_common_options
def transact_command(what: tuple[str, ...], conditions: tuple[str, ...], **parameters: Any) -> None:
    """Read or write several keys atomically.

    \b
    $ replication kv transact ada=45 bob=55 --if ada=50 --if bob=50
    ok by n2, term 1, log index 7
    $ replication kv transact ada bob
    ada=45
    bob=55
    """
    options = _Options(**parameters)
    requested = dict(map(_parse_assignment, what))
    expected = dict(map(_parse_assignment, conditions))
    reads = {*requested.values()} == {None}
    if reads and conditions:
        raise ConfigError(["--if applies only to writes; give KEY=VALUE arguments"])
    if not reads and None in requested.values():
        raise ConfigError(["expected either keys to read, or KEY=VALUE for each key to write"])
    state = _find_cluster(options)
    with _open_store(state, options, writes=not reads) as store:
        if reads:
            _print_snapshot(store, [*requested], options)
        else:
            result = _write_atomically(store, requested, expected, options.consistency)
            _print_write(next(iter(requested)), result, options)


def _parse_assignment(text: str) -> tuple[str, bytes | None]:
    key, separator, value = text.partition("=")
    return key, os.fsencode(value) if separator else None


def _print_snapshot(store: "Store", keys: list[str], options: _Options) -> None:
    level = options.consistency
    if len(keys) == 1:  # this works without transactions too
        reads = [store.get(keys[0], consistency=level)]
    else:
        reads = [*store.snapshot(*keys, consistency=level).values()]
    pairs = [(read.key, value.decode(errors="replace")) for read in reads for value in read.values]
    if len(pairs) > len(keys):
        echo(f"{len(pairs)} siblings; `kv get --json` lists their versions", err=True)
    if options.as_json:
        echo(json.dumps(dict(pairs), indent=2))
    else:
        for key, value in pairs:
            echo_data(f"{key}={value}")


def _write_atomically(
    store: "Store",
    writes: dict[str, bytes | None],
    expected: dict[str, bytes | None],
    level: "Consistency | None",
) -> "WriteResult":
    """Write with a transaction, unless only one key is involved."""
    if len(writes | expected) > 1:
        return store.transact(writes, expected, consistency=level)
    ((key, value),) = writes.items()
    if expected:
        return store.compare_and_set(key, expected[key], value or b"", consistency=level)
    return store.put(key, value or b"", consistency=level)


def _find_cluster(options: _Options) -> "ClusterState":
    """Return the chosen cluster; raise ConfigError if the other options do not fit it."""
    from replication.addons.cli.clusters import find_cluster

    state = find_cluster(options.runs, options.cluster)
    problems = []
    if options.node not in (None, *state.endpoints):
        nodes = ", ".join(state.endpoints)
        problems.append(f"unknown node {options.node!r}; the nodes are {nodes}")
    if options.replicas is not None and state.family is Family.LEADER:
        problems.append(f"--replicas applies only to leaderless clusters, not to {state.backend}")
    if problems:
        raise ConfigError(problems)
    return state


@contextmanager
def _open_store(
    state: "ClusterState", options: _Options, *, writes: bool = True
) -> Iterator["Store"]:
    """Yield a client of the cluster. A failed operation ends the command."""
    from replication.addons.service.detached import open_store

    try:
        with open_store(state, options.node, options.timeout) as store:
            yield store
    except OperationError as error:
        _exit_with_failure(state, error, definite=error.definite or not writes)
    except UnicodeError:
        raise ConfigError(["a key is not valid UTF-8"]) from None


def _write_options(
    state: "ClusterState", store: "Store", key: str, options: _Options
) -> "WriteOptions":
    """Return the options of a put or delete; in a leaderless cluster, after reading ``key``."""
    level, replicas, context = options.consistency, options.replicas or 0, options.context
    if state.family is Family.LEADERLESS and not (options.blind or context):
        try:
            # The read waits for no more replicas than the write.
            read = store.get(key, consistency="one" if level == "any" else level, r=replicas)
        except OperationError as error:
            echo("nothing was written: the preceding read failed; --blind skips it", err=True)
            _exit_with_failure(state, error, definite=True)
        context = read.context
    return {"consistency": level, "w": replicas, "context": context}


def _exit_with_failure(state: "ClusterState", error: OperationError, *, definite: bool) -> NoReturn:
    outcome = "failed" if definite else "outcome unknown (it may have taken effect, or may still)"
    echo(f"{outcome}: {error.reason}: {error.message}", err=True)
    if isinstance(error, InvalidRequest):
        raise SystemExit(int(ExitCode.USAGE))
    if not isinstance(error, Conflict):
        for line in _describe_outage(state):
            echo(line, err=True)
    raise SystemExit(int(ExitCode.VIOLATED if definite else ExitCode.UNKNOWN))


def _describe_outage(state: "ClusterState") -> list[str]:
    """Return lines about the nodes that do not respond and about the faults in effect.

    The error of a request cannot say this, because it has only the view of one node.
    """
    from replication.addons.service.requests import query_overview

    try:
        cluster = query_overview(state)["cluster"]
    except (ConfigError, NodeFailed):  # the daemon speaks another protocol, or has just stopped
        return []
    lines, nodes = [], cluster["nodes"]
    responding = sum(node["state"] == "up" for node in nodes.values())
    if responding < len(nodes):
        line = f"{responding} of {pluralize(len(nodes), 'node')} "
        line += "responds" if responding == 1 else "respond"
        if state.family is Family.LEADER and 2 * responding <= len(nodes):
            line += f", so {state.name} has lost its majority"
        lines.append(line)
    if cluster["faults"]:
        lines += (f"fault: {fault}" for fault in cluster["faults"])
        lines.append(f"To end all faults, run: replication fault heal {state.command_options}")
    return lines


def _print_write(key: str, result: "WriteResult", options: _Options) -> None:
    record = _json_record(key, result)
    text = f"ok by {record['served_by']}"
    if record["term"]:
        text += f", term {record['term']}, log index {record['log_index']}"
    if record["replicas"]:
        text += f", replicas {', '.join(record['replicas'])}"
    if record["dot"]:
        text += f", dot {record['dot']}"
    echo(json.dumps(record, indent=2) if options.as_json else text)


def _json_record(key: str, result: "ReadResult | WriteResult") -> dict[str, Any]:
    from replication.running.client.requests import format_dot, to_seen_version

    served = result.response.served
    fields = {field.name: value for field, value in result.response.ListFields()}
    return {
        "key": key,
        "outcome": "ok",
        "served_by": served.node,
        "attempts": result.attempts,
        "term": served.term or None,
        "log_index": served.log_index or None,
        "replicas": [replica.node for replica in served.replicas],
        "fallbacks": [replica.node for replica in served.replicas if replica.fallback],
        "dot": format_dot(fields["dot"]) if "dot" in fields else None,
        "write_id": getattr(result, "write_id", None),
        "versions": [asdict(to_seen_version(version)) for version in fields.get("versions", ())],
        "context": base64.b64encode(result.context).decode() or None,
    }
