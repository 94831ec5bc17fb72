"""``replication kv``: single key-value operations on a running cluster."""

import asyncio
import base64
import binascii
import json
import secrets
from collections.abc import Sequence
from dataclasses import asdict, replace
from functools import partial
from typing import TYPE_CHECKING, Any, NoReturn

import click

from replication.cli.exit_codes import ExitCode
from replication.cli.options import cluster_option, combine_options, runs_option
from replication.errors import ConfigError
from replication.history import Operation, OperationKind, Outcome

if TYPE_CHECKING:
    from replication.addons.service.state import ClusterState
    from replication.plan.model import PlannedOperation
    from replication.protocol import StorageResponse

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
@_common_options
def get_command(key: str, **options: Any) -> None:
    """Print the value of KEY.

    Siblings are printed one per line. The exit code is 1 if the key does not exist. With --json the
    response includes the causal context for a later write.

    \b
    $ replication kv get color
    blue
    """
    operation, response = _run_single_key_operation(OperationKind.GET, key, options)
    live = operation.live
    if options["as_json"]:
        _print_json(operation, response)
    else:
        for version in live:
            click.echo(version.value)
    if len(live) > 1:
        note = f"{len(live)} siblings: concurrent writes that have not been reconciled"
        click.echo(note, err=True)
    if not live:
        click.echo(f"{key} does not exist", err=True)
        raise SystemExit(1)


@kv_command.command("put")
@click.argument("key")
@click.argument("value")
@replicas_option
@context_option
@blind_option
@_common_options
def put_command(key: str, value: str, **options: Any) -> None:
    """Store VALUE under KEY.

    In a leaderless cluster KEY is read first, and VALUE replaces the versions that were read.

    \b
    $ replication kv put color blue
    ok by n2, term 1, log index 4
    """
    _write_and_print(OperationKind.PUT, key, options, value=value)


@kv_command.command("delete")
@click.argument("key")
@replicas_option
@context_option
@blind_option
@_common_options
def delete_command(key: str, **options: Any) -> None:
    """Delete KEY, leaving a tombstone.

    \b
    $ replication kv delete color
    ok by n2, term 1, log index 5
    """
    _write_and_print(OperationKind.DELETE, key, options)


@kv_command.command("cas")
@click.argument("key")
@click.argument("value")
@click.option("--expected", help="The value that KEY must have; by default KEY must not exist.")
@_common_options
def cas_command(key: str, value: str, expected: str | None, **options: Any) -> None:
    """Compare and set: store VALUE if KEY has the expected value.

    \b
    $ replication kv cas color green --expected blue
    ok by n2, term 1, log index 6
    """
    _write_and_print(OperationKind.COMPARE_AND_SET, key, options, value=value, expected=expected)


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
def transact_command(what: tuple[str, ...], conditions: tuple[str, ...], **options: Any) -> None:
    """Read or write several keys atomically.

    \b
    $ replication kv transact ada=45 bob=55 --if ada=50 --if bob=50
    ok by n2, term 1, log index 7
    $ replication kv transact ada bob
    ada=45
    bob=55
    """
    requested = dict(map(_parse_assignment, what))
    expected = dict(map(_parse_assignment, conditions))
    reads = {*requested.values()} == {None}
    if reads and conditions:
        raise ConfigError(["--if applies only to writes; give KEY=VALUE arguments"])
    if not reads and None in requested.values():
        raise ConfigError(["expected either keys to read, or KEY=VALUE for each key to write"])
    operation, response = _run_transaction(requested, expected, options)
    if not reads:
        _print_write(operation, response, options["as_json"])
        return
    values = {
        key: version.value.decode(errors="replace")
        for key, answer in zip(requested, getattr(response, "reads", [response]), strict=True)
        for version in answer.versions
        if not version.tombstone
    }
    if options["as_json"]:
        click.echo(json.dumps(values, indent=2))
    else:
        for key, value in values.items():
            click.echo(f"{key}={value}")


def _parse_assignment(text: str) -> tuple[str, str | None]:
    key, separator, value = text.partition("=")
    return key, value if separator else None


def _run_transaction(
    requested: dict[str, str | None], expected: dict[str, str | None], options: dict[str, Any]
) -> "tuple[Operation, StorageResponse]":
    """Read the ``requested`` keys that map to None, or write them if ``expected`` holds."""
    from replication.plan.model import PlannedOperation

    client = f"cli-{secrets.token_hex(4)}"
    parts = []
    for number, (key, value) in enumerate(requested.items(), 1):
        kind = OperationKind.GET if value is None else OperationKind.PUT
        if key in expected:
            kind = OperationKind.COMPARE_AND_SET
        condition = expected.pop(key, None)
        parts.append(PlannedOperation(client, number, None, kind, key, value, condition))
    for key, value in expected.items():
        check = PlannedOperation(client, 0, None, OperationKind.GET, key, expected=value)
        parts.append(replace(check, expects_last=True))
    level = options["consistency"]
    first, *others = (replace(part, consistency=level, transaction=client) for part in parts)
    return _run_operation(replace(first, also=tuple(others)), options)


def _write_and_print(kind: OperationKind, key: str, options: dict[str, Any], **fields: Any) -> None:
    operation, response = _run_single_key_operation(kind, key, options, **fields)
    _print_write(operation, response, options["as_json"])


def _print_write(operation: Operation, response: "StorageResponse", as_json: bool) -> None:
    if as_json:
        _print_json(operation, response)
    else:
        click.echo(f"ok by {format_served_by(operation)}")


def format_served_by(operation: Operation) -> str:
    text = operation.node or "?"
    if operation.term is not None:
        text += f", term {operation.term}, log index {operation.log_index}"
    if operation.replicas:
        text += f", replicas {', '.join(operation.replicas)}"
    if operation.dot is not None:
        text += f", dot {operation.dot}"
    return text


def _run_single_key_operation(
    kind: OperationKind, key: str, options: dict[str, Any], **fields: Any
) -> "tuple[Operation, StorageResponse]":
    from replication.plan.model import PlannedOperation

    planned = PlannedOperation(
        client=f"cli-{secrets.token_hex(4)}",
        sequence=1,
        due_ns=None,
        kind=kind,
        key=key,
        consistency=options["consistency"],
        replicas=options.get("replicas") or 0,
        **fields,
    )
    return _run_operation(planned, options)


def _run_operation(
    planned: "PlannedOperation", options: dict[str, Any]
) -> "tuple[Operation, StorageResponse]":
    from replication.addons.cli.clusters import find_cluster
    from replication.protocol import Family

    state = find_cluster(options["runs"], options["cluster"])
    replicas, context = options.get("replicas"), options.get("context", b"")
    problems = []
    if options["node"] not in (None, *state.endpoints):
        nodes = ", ".join(state.endpoints)
        problems.append(f"unknown node {options['node']!r}; the nodes are {nodes}")
    if replicas is not None and state.family is Family.LEADER:
        problems.append(f"--replicas applies only to leaderless clusters, not to {state.backend}")
    if problems:
        raise ConfigError(problems)
    steps = [planned]
    if state.family is Family.LEADERLESS and not (options.get("blind", True) or context):
        steps.insert(0, _preceding_read(planned))
    send = partial(_send_operations, state, steps, timeout_s=options["timeout"], context=context)
    operation, response = asyncio.run(send(options["node"]))
    refused = operation.error == "QuorumUnreachable" and options["node"] is None
    if refused and (node := _substitute_if_excluded(state, operation.node)):
        operation, response = asyncio.run(send(node))
    if operation.outcome is not Outcome.OK or response is None:
        if operation.kind is not planned.kind:
            click.echo("nothing was written: the preceding read failed; --blind skips it", err=True)
        _exit_with_failure(operation)
    return operation, response


def _substitute_if_excluded(state: "ClusterState", node: str | None) -> str | None:
    """Return another replica if ``node`` is permanently excluded from the cluster."""
    from replication.addons.service.requests import query_overview

    nodes = query_overview(state)["cluster"]["nodes"]
    if node not in nodes or nodes[node]["role"] != "excluded":
        return None
    return next((name for name in nodes if nodes[name]["role"] == "replica"), None)


def _preceding_read(write: "PlannedOperation") -> "PlannedOperation":
    """Return the read that fetches the context for ``write``. It waits for no more replicas."""
    level = "one" if write.consistency == "any" else write.consistency
    return replace(write, kind=OperationKind.GET, value=None, consistency=level)


async def _send_operations(
    state: "ClusterState",
    steps: "Sequence[PlannedOperation]",
    node: str | None,
    timeout_s: float,
    context: bytes,
) -> "tuple[Operation, StorageResponse | None]":
    from replication.addons.service.detached import create_kv_client
    from replication.client.requests import CausalContext
    from replication.client.routing import Topology
    from replication.client.session import Session
    from replication.plan.model import PlannedClient, Route

    nodes = tuple(state.endpoints)
    name, key = steps[0].client, steps[0].key
    client = PlannedClient(name, node or nodes[0], Route.PINNED if node else Route.FOLLOW)
    session = Session(client, Topology(state.family, nodes), int(timeout_s * 1e9))
    if context:
        session.recorder.contexts[key] = CausalContext(context, ())
    calls = create_kv_client(state)
    try:
        for step in steps:  # a write carries the context of the read before it
            finished, response = await calls.run(session, step)
            if finished.operation.outcome is not Outcome.OK:
                break
    finally:
        await calls.close()
    return finished.operation, response


def _exit_with_failure(operation: Operation) -> NoReturn:
    definite = operation.outcome is Outcome.FAIL
    outcome = "failed" if definite else "outcome unknown (it may have taken effect, or may still)"
    click.echo(f"{outcome}: {operation.error}: {operation.message}", err=True)
    if operation.error == "InvalidRequest":
        raise SystemExit(int(ExitCode.USAGE))
    raise SystemExit(int(ExitCode.VIOLATED if definite else ExitCode.UNKNOWN))


def _print_json(operation: Operation, response: "StorageResponse") -> None:
    context = getattr(response, "context", b"")
    names = ("attempts", "term", "log_index", "replicas", "fallbacks", "dot", "write_id")
    record = {
        "key": operation.key,
        "outcome": operation.outcome.value,
        "served_by": operation.node,
        **{name: getattr(operation, name) for name in names},
        "versions": [asdict(version) for version in operation.seen],
        "context": base64.b64encode(context).decode() if context else None,
    }
    click.echo(json.dumps(record, indent=2))
