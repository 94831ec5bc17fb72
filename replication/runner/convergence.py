"""Waits for convergence after healing, by comparing the contents of all replicas."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from replication.client.requests import seen_version
from replication.history import ContentsSample, ReplicaContents
from replication.protocol import NodeId
from replication.runner.operator import Operator
from replication.system import NoAnswer, NodeFailed, System
from replication.v1 import control_pb2

POLL_S = 0.12
SERVING_POLL_S = 0.01
SERVING_LIMIT_NS = 30_000_000_000
EQUAL_IN_A_ROW = 2  # samples; nodes are not read atomically, so one sample may miss a write

Contents = Mapping[NodeId, Sequence[control_pb2.KeyContents] | None]  # None: did not answer


async def until_serving(system: System, operator: Operator, limit_ns: int) -> None:
    """Wait until the cluster serves its clients in full; raise NodeFailed when it does not."""
    give_up_ns = system.clock.now_ns() + limit_ns
    while missing := await _missing(system, operator):
        if system.clock.now_ns() >= give_up_ns:
            raise _never_serves(missing, limit_ns)
        await asyncio.sleep(SERVING_POLL_S)


async def _missing(system: System, operator: Operator) -> str:
    # The members may be known only when the cluster serves again.
    await operator.review()
    return await system.missing(operator.members)


def _never_serves(missing: str, limit_ns: int) -> NodeFailed:
    return NodeFailed(
        "", f"the cluster does not serve requests after {limit_ns / 1e9:g} s: {missing}"
    )


async def settle(
    system: System,
    operator: Operator,
    serving_ns: int,
    limit_ns: int,
    samples: list[ContentsSample],
) -> None:
    """Sample until the replicas of every key are equal twice in a row, or for ``limit_ns``.

    The limit counts from when the cluster is fully serving, since no repair is possible before.
    Raises NodeFailed if it is not serving within ``serving_ns``. At least one sample is taken.
    Samples are appended to ``samples`` immediately, so a run that ends early keeps them.
    """
    clock = system.clock
    give_up_ns = clock.now_ns() + serving_ns
    until_ns: int | None = None  # set once the cluster serves
    taken: list[ContentsSample] = []
    cache: Known = {}
    while True:
        taken.append(sample(await _holdings(system, operator), clock.now_ns(), known=cache))
        samples.append(taken[-1])
        if until_ns is None:
            missing = await _missing(system, operator)
            if not missing:
                until_ns = clock.now_ns() + limit_ns
            elif clock.now_ns() >= give_up_ns:
                raise _never_serves(missing, serving_ns)
        equal = [
            not recent.differing and not recent.unreachable for recent in taken[-EQUAL_IN_A_ROW:]
        ]
        settled = len(equal) == EQUAL_IN_A_ROW and all(equal)
        if until_ns is not None and (settled or clock.now_ns() >= until_ns):
            return
        await asyncio.sleep(POLL_S)


async def _holdings(system: System, operator: Operator) -> Contents:
    """Return the contents of all members, and the data that former members must still hand off."""
    contents = dict(await all_contents(system, operator.members))
    former_members = [node for node in operator.ran if node not in contents and system.is_up(node)]
    for node, keys in (await all_contents(system, former_members)).items():
        contents[node] = [entry for entry in keys or () if entry.stand_in]
    return contents


async def all_contents(system: System, nodes: Iterable[NodeId]) -> Contents:
    """Return the contents of all nodes, queried concurrently."""

    async def ask(node: NodeId) -> Sequence[control_pb2.KeyContents] | None:
        try:
            return await system.contents(node)
        except NoAnswer:
            return None

    queried = list(nodes)
    answers = await asyncio.gather(*(ask(node) for node in queried))
    return dict(zip(queried, answers, strict=True))


@dataclass(frozen=True, slots=True)
class _Entry:
    """One node's parsed report of one key, with the original message."""

    said: control_pb2.KeyContents
    key: str
    owners: frozenset[NodeId]
    ids: frozenset[tuple[str, int]]  # of the writes
    stand_in: bool


Known = dict[int, _Entry]  # cache by ``id()`` of the message, which its entry keeps alive


def _entry(said: control_pb2.KeyContents) -> _Entry:
    write_ids = (version.write_id for version in said.versions)
    ids = frozenset((write_id.client_id, write_id.sequence) for write_id in write_ids)
    return _Entry(said, said.key, frozenset(said.owners), ids, said.stand_in)


def sample(
    contents: Contents, time_ns: int, *, absent_differ: bool = True, known: Known | None = None
) -> ContentsSample:
    """Compare the owners of every key. A key whose owners cannot all be asked counts as differing.

    So does a key for which a fallback node holds a version that no owner has yet. With
    ``absent_differ`` False, for sampling during faults, neither rule applies and only the owners
    that answer are compared. Versions are equal when their write ids are, since ids are never
    reused.

    ``known`` is a cache that is refilled for the next call: most keys of a simulated node are
    unchanged, and arrive as the same message objects.
    """
    old_cache = {} if known is None else dict(known)
    new_cache: Known = {} if known is None else known
    new_cache.clear()
    owners: dict[str, set[NodeId]] = {}
    stored: dict[str, dict[NodeId, frozenset[tuple[str, int]]]] = {}
    hinted: dict[str, set[tuple[str, int]]] = {}
    for node, keys in contents.items():
        for message in keys or ():
            entry = new_cache[id(message)] = old_cache.get(id(message)) or _entry(message)
            owners.setdefault(entry.key, set()).update(entry.owners)
            by_node = stored.setdefault(entry.key, {})
            if entry.stand_in:
                hinted.setdefault(entry.key, set()).update(entry.ids)
            else:
                by_node[node] = entry.ids
    differing = []
    for name in sorted(owners):
        answering = [owner for owner in owners[name] if contents.get(owner) is not None]
        versions = {stored[name].get(owner, frozenset()) for owner in answering}
        missing = absent_differ and (
            len(answering) < len(owners[name])
            or not hinted.get(name, frozenset()) <= frozenset().union(*versions)
        )
        if missing or len(versions) > 1:
            differing.append(name)
    unreachable = [node for node, keys in contents.items() if keys is None]
    return ContentsSample(time_ns, len(owners), differing, unreachable)


def replica_contents(contents: Contents) -> list[ReplicaContents]:
    """Return the contents of every replica in the history's format.

    An owner that lacks a key does not report it, so its ownership is taken from the other nodes'
    reports.
    """
    reported = [
        ReplicaContents(
            node,
            key.key,
            node in key.owners and not key.stand_in,
            [replace(seen_version(version), value=None) for version in key.versions],
        )
        for node, keys in contents.items()
        for key in keys or ()
    ]
    present = {(entry.node, entry.key) for entry in reported if entry.owner}
    owners = {
        (owner, key.key) for keys in contents.values() for key in keys or () for owner in key.owners
    }
    lacking = [pair for pair in sorted(owners - present) if contents.get(pair[0]) is not None]
    return reported + [ReplicaContents(node, key, True) for node, key in lacking]
