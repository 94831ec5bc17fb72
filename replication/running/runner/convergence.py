"""Waits for convergence after healing, by comparing the contents of all replicas."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from functools import cache as cache_by_argument
from functools import lru_cache

from replication.history import ContentsSample, ReplicaContents, SeenVersion
from replication.protocol import NodeId
from replication.running.client.requests import to_seen_version
from replication.running.runner.operator import Operator
from replication.running.runner.without_probes import contents_without_probes
from replication.system import NO_MAJORITY_LEFT, NoAnswer, NodeFailed, System
from replication.v1 import control_pb2

POLL_S = 0.12
POLL_S_PER_KEY = 0.0001  # while replicas differ, so that listing many keys leaves time for repair
SERVING_POLL_S = 0.01
SERVING_LIMIT_NS = 30_000_000_000
CONVERGED_SAMPLES_MIN = 2  # samples; nodes are not read atomically, so one sample may miss a write
_FULL_COMPARISONS_MAX = 3  # in one wait of a simulation

WriteId = tuple[str, int]  # client and sequence number
ContentsByNode = Mapping[NodeId, Sequence[control_pb2.KeyContents] | None]  # None: did not answer


async def wait_until_serving(system: System, operator: Operator, limit_ns: int) -> None:
    """Wait until the whole cluster serves requests; raise NodeFailed after ``limit_ns``.

    Members that are out by design are not waited for, nor is a cluster that they leave without a
    majority: its outage is a result of the run.
    """
    give_up_ns = system.clock.now_ns() + limit_ns
    while missing := await _unavailability_reason(system, operator):
        if system.clock.now_ns() >= give_up_ns:
            raise _not_serving_error(missing, limit_ns)
        await asyncio.sleep(SERVING_POLL_S)


async def _unavailability_reason(system: System, operator: Operator) -> str:
    # The members may be known only when the cluster serves again.
    await operator.refresh_members()
    reason = await system.unavailability_reason(operator.members)
    return "" if reason == NO_MAJORITY_LEFT else reason


def _not_serving_error(reason: str, limit_ns: int) -> NodeFailed:
    return NodeFailed(
        "", f"the cluster does not serve requests after {limit_ns / 1e9:g} s: {reason}"
    )


async def wait_for_convergence(
    system: System,
    operator: Operator,
    serving_ns: int,
    limit_ns: int,
    samples: list[ContentsSample],
    cache: "KeyReportCache | None" = None,
) -> ContentsByNode:
    """Compare the replicas repeatedly until they agree twice in a row, or ``limit_ns`` passes.

    ``limit_ns`` counts from when the whole cluster serves requests, since no repair is possible
    before. Raises NodeFailed if the cluster is not serving within ``serving_ns``. The replicas are
    compared at least once. Each result is appended to ``samples`` immediately, so a run that ends
    early keeps them. Returns the members' contents in the last comparison. For ``cache``, see
    ``compare_replicas``.
    """
    clock = system.clock
    give_up_ns = clock.now_ns() + serving_ns
    until_ns: int | None = None  # set once the cluster serves
    taken: list[ContentsSample] = []
    cache = {} if cache is None else cache
    incremental = IncrementalComparison()
    while True:
        contents = await contents_with_former_members(system, operator)
        # Building the index of an incremental comparison pays only in a longer wait.
        if system.simulated and len(taken) >= _FULL_COMPARISONS_MAX:
            taken.append(incremental.compare(contents, clock.now_ns()))
        else:
            taken.append(compare_replicas(contents, clock.now_ns(), cache=cache))
        samples.append(taken[-1])
        if until_ns is None:
            missing = await _unavailability_reason(system, operator)
            if not missing:
                until_ns = clock.now_ns() + limit_ns
            elif clock.now_ns() >= give_up_ns:
                raise _not_serving_error(missing, serving_ns)
        equal = [
            not recent.differing and not recent.unreachable
            for recent in taken[-CONVERGED_SAMPLES_MIN:]
        ]
        settled = len(equal) == CONVERGED_SAMPLES_MIN and all(equal)
        if until_ns is not None and (settled or clock.now_ns() >= until_ns):
            return {node: keys for node, keys in contents.items() if node in operator.members}
        pause_s = 0.0 if equal[-1] else POLL_S_PER_KEY * taken[-1].keys
        left_s = 0.0 if until_ns is None else (until_ns - clock.now_ns()) / 1e9
        await asyncio.sleep(max(POLL_S, min(pause_s, left_s)))


async def contents_with_former_members(system: System, operator: Operator) -> ContentsByNode:
    """Return the contents of all members, and the data that former members must still hand off."""
    contents = dict(await fetch_contents(system, operator.members))
    former_members = [
        node for node in operator.all_time_members if node not in contents and system.is_up(node)
    ]
    for node, keys in (await fetch_contents(system, former_members)).items():
        contents[node] = [entry for entry in keys or () if entry.stand_in]
    return contents


async def fetch_contents(system: System, nodes: Iterable[NodeId]) -> ContentsByNode:
    """Fetch the keys and versions of all ``nodes`` concurrently; None if one does not answer."""

    async def ask(node: NodeId) -> Sequence[control_pb2.KeyContents] | None:
        try:
            return contents_without_probes(await system.contents(node))
        except NoAnswer:
            return None

    queried = list(nodes)
    answers = await asyncio.gather(*(ask(node) for node in queried))
    return dict(zip(queried, answers, strict=True))


async def fetch_simulated_contents(system: System, nodes: Sequence[NodeId]) -> ContentsByNode:
    """Return ``fetch_contents`` without the cost of a task for each node, which answers at once.

    It yields to the event loop at the same points as ``asyncio.gather``: before the calls, and
    twice after them. Simultaneous events thus keep their order, on which a seed's history depends.
    """
    contents: dict[NodeId, Sequence[control_pb2.KeyContents] | None] = dict.fromkeys(nodes)
    await asyncio.sleep(0)
    for node in contents:
        with suppress(NoAnswer):
            contents[node] = contents_without_probes(await system.contents(node))
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    return contents


@dataclass(slots=True)
class _KeyReport:
    """The versions of one key that one node stores, parsed from the node's ``message``."""

    message: control_pb2.KeyContents
    key: str
    owners: frozenset[NodeId]
    write_ids: frozenset[WriteId]  # of the writes
    is_fallback: bool


KeyReportCache = dict[int, _KeyReport]  # by ``id()`` of the message, which its entry keeps alive
_REPLACED = frozenset({("", 0)})  # in place of versions that are not compared; no write has this id


_NO_WRITES: frozenset[WriteId] = frozenset()
_owner_set = lru_cache(maxsize=1_024)(frozenset[NodeId])  # many keys have the same owners


def _parse_key_report(message: control_pb2.KeyContents) -> _KeyReport:
    ids = []
    for version in message.versions:
        write_id = version.write_id
        ids.append((write_id.client_id, write_id.sequence))
    owners = _owner_set(tuple(message.owners))
    return _KeyReport(message, message.key, owners, frozenset(ids), message.stand_in)


def _distinct_listings(
    contents: ContentsByNode,
) -> tuple[list[Sequence[control_pb2.KeyContents]], dict[NodeId, int]]:
    """Return the listings without consecutive repeats, and the position of each node's listing."""
    listings: list[Sequence[control_pb2.KeyContents]] = []
    positions = {}
    for node, keys in contents.items():
        if keys is not None:
            if not listings or keys != listings[-1]:
                listings.append(keys)
            positions[node] = len(listings) - 1
    return listings, positions


def compare_replicas(
    contents: ContentsByNode,
    time_ns: int,
    *,
    absent_differ: bool = True,
    cache: KeyReportCache | None = None,
    writes: Set[WriteId] | None = None,
) -> ContentsSample:
    """Compare the replicas of every key, and return which keys differ.

    Versions are compared by write id, since ids are never reused. A key also counts as differing if
    one of its replicas did not answer, or if a fallback node holds a version that no replica has
    yet. Set ``absent_differ`` to False, for sampling during faults, to disable these two rules and
    compare only the replicas that answered.

    With ``writes``, only those versions are compared. Replicas that have replaced all of them are
    equal, whatever they store.

    ``cache`` keeps the parsed messages for the next call. Most keys of a simulated node are
    unchanged, and arrive as the same message objects, which replicas may also share.
    """
    old_cache = {} if cache is None else dict(cache)
    new_cache: KeyReportCache = {} if cache is None else cache
    new_cache.clear()
    listings, positions = _distinct_listings(contents)
    owners: dict[str, frozenset[NodeId]] = {}
    stored: list[dict[str, frozenset[WriteId]]] = [{} for _ in listings]
    hinted: dict[str, set[WriteId]] = {}
    for keys, ids_by_key in zip(listings, stored, strict=True):
        for message in keys:
            if (entry := new_cache.get(id(message))) is None:
                entry = old_cache.get(id(message)) or _parse_key_report(message)
                new_cache[id(message)] = entry
                if owners.setdefault(entry.key, entry.owners) is not entry.owners:
                    owners[entry.key] |= entry.owners
            ids = entry.write_ids if writes is None else entry.write_ids & writes
            if entry.is_fallback:
                hinted.setdefault(entry.key, set()).update(ids)
            else:
                ids_by_key[entry.key] = _REPLACED if entry.write_ids and not ids else ids

    @cache_by_argument
    def stores_of(nodes: frozenset[NodeId]) -> list[dict[str, frozenset[WriteId]]]:
        return [stored[position] for position in {positions[n] for n in nodes if n in positions}]

    differing = []
    answered = frozenset(positions)
    for name, replicas in owners.items():
        versions = {store.get(name, _NO_WRITES) for store in stores_of(replicas)}
        missing = absent_differ and (
            not replicas <= answered
            or (name in hinted and not hinted[name] <= _NO_WRITES.union(*versions))
        )
        if missing or len(versions) > 1:
            differing.append(name)
    differing.sort()
    unreachable = [node for node, keys in contents.items() if keys is None]
    return ContentsSample(time_ns, len(owners), differing, unreachable)


class IncrementalComparison:
    """Gives the results of ``compare_replicas`` for repeated samples.

    It compares only the keys whose messages are other objects than in the previous sample. That
    suits simulated nodes, which reuse the message of an unchanged key.
    """

    def __init__(self, *, absent_differ: bool = True) -> None:
        self._absent_differ = absent_differ
        self._listings: dict[NodeId, Sequence[control_pb2.KeyContents]] = {}
        # For each node, the messages by their ``id()``, in the order of its listing.
        self._messages: dict[NodeId, dict[int, control_pb2.KeyContents]] = {}
        self._holders: dict[str, set[tuple[NodeId, int]]] = {}  # each key's nodes and message ids
        self._differing: set[str] = set()

    def compare(self, contents: ContentsByNode, time_ns: int) -> ContentsSample:
        """Return the sample for ``contents``, whose listings the caller must not change later."""
        listings = {node: keys for node, keys in contents.items() if keys is not None}
        if listings.keys() != self._listings.keys():
            self._listings, self._messages, self._holders, self._differing = {}, {}, {}, set()
        changed: set[str] = set()
        for node, keys in listings.items():
            if keys != self._listings.get(node):
                changed |= self._replace_listing(node, keys)
        self._differing -= changed
        for key in changed:
            if not self._holders[key]:
                del self._holders[key]
            elif self._differs(key):
                self._differing.add(key)
        unreachable = [node for node in contents if node not in listings]
        return ContentsSample(time_ns, len(self._holders), sorted(self._differing), unreachable)

    def _replace_listing(self, node: NodeId, keys: Sequence[control_pb2.KeyContents]) -> set[str]:
        """Store a node's new listing, and return the keys that have changed."""
        old, new = self._messages.get(node, {}), dict(zip(map(id, keys), keys, strict=True))
        self._listings[node], self._messages[node] = keys, new
        changed = set()
        for identity in old.keys() ^ new.keys():
            key = (new if identity in new else old)[identity].key
            self._holders.setdefault(key, set()).symmetric_difference_update([(node, identity)])
            changed.add(key)
        return changed

    def _differs(self, key: str) -> bool:
        holders = [*self._holders[key]]
        if len(holders) > len(dict(holders)):  # a node lists the key twice, and the last one counts
            holders.sort(key=lambda holder: [*self._messages[holder[0]]].index(holder[1]))
        reports: KeyReportCache = {}
        owners: set[NodeId] = set()
        stored = {}
        hinted: set[WriteId] = set()
        for node, identity in holders:
            if identity not in reports:
                reports[identity] = _parse_key_report(self._messages[node][identity])
            report = reports[identity]
            owners |= report.owners
            if report.is_fallback:
                hinted |= report.write_ids
            else:
                stored[node] = report.write_ids
        versions = {stored.get(node, _NO_WRITES) for node in owners if node in self._listings}
        is_absent = not (owners <= self._listings.keys() and hinted <= _NO_WRITES.union(*versions))
        return len(versions) > 1 or (is_absent and self._absent_differ)


def replica_contents(contents: ContentsByNode) -> list[ReplicaContents]:
    """Convert the contents that the nodes reported into the history's per-replica records.

    A node does not report a key that it should store but lacks. It gets an empty record for that
    key if another node's report lists it as a replica.
    """
    listings, positions = _distinct_listings(contents)
    parsed = [[_parse_stored_key(message) for message in keys] for keys in listings]
    reported = []
    for node, position in positions.items():
        for key, replicas, is_fallback, versions in parsed[position]:
            reported.append(
                ReplicaContents(node, key, node in replicas and not is_fallback, versions)
            )
    present = {(entry.node, entry.key) for entry in reported if entry.owner}
    owners = {(owner, key) for keys in parsed for key, replicas, _, _ in keys for owner in replicas}
    lacking = [pair for pair in sorted(owners - present) if contents.get(pair[0]) is not None]
    return reported + [ReplicaContents(node, key, True) for node, key in lacking]


def _parse_stored_key(
    message: control_pb2.KeyContents,
) -> tuple[str, frozenset[NodeId], bool, list[SeenVersion]]:
    versions = [to_seen_version(version) for version in message.versions]
    for version in versions:
        version.value = None
    return message.key, _owner_set(tuple(message.owners)), message.stand_in, versions
