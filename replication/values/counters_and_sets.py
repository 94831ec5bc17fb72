"""Counters and sets: CRDTs, which replicas merge without conflicts (Shapiro, Preguica, Baquero and
Zawirski, "A comprehensive study of Convergent and Commutative Replicated Data Types", 2011).

Their state is a :class:`Siblings` like that of any key, so every replication path carries them, and
``DottedVersionVectors.merge`` is their merge: commutative, associative, idempotent.

- An **observed-remove set** (§3.3.5, OR-Set) has one version per addition; its dot is the unique
  tag of the paper. Removed tags are those that the vector covers, so none is stored (Bieniusa et
  al., "An optimized conflict-free replicated set", 2012). A removal covers the additions that its
  context covers, and no others: an addition wins over a concurrent removal. So an addition replaces
  an equal one only if its client has read or written that one.
- A **counter** (§3.1.3, PN-Counter) has one version per process lifetime of a coordinator, with the
  sum of the increments that it accepted. Only that coordinator ever replaces the version, so
  nothing is counted twice.

A retry with the same write id has these effects:
- Addition: the element appears once, whichever nodes accepted the attempts. If it was removed
  between the two, it is added again.
- Removal: no further effect, whatever was added meanwhile.
- Increment: it counts once, unless ``RECENT_INCREMENTS_MAX`` later increments of the key went
  through one of the attempts' coordinators before the other coordinators learned of it.

A delete, or a plain put with a context, replaces what its context covers. With a concurrent
increment, the counter keeps the whole sum of that increment's coordinator.
"""

from typing import Final

from replication.errors import InvalidRequest
from replication.v1 import storage_pb2, versions_pb2
from replication.values.versions import EMPTY_VECTOR, Dot, Siblings, Version, VersionVector

INCREMENT: Final = storage_pb2.UPDATE_INCREMENT
ADD: Final = storage_pb2.UPDATE_ADD
REMOVE: Final = storage_pb2.UPDATE_REMOVE
SEPARATOR: Final = b","
RECENT_INCREMENTS_MAX: Final = 32  # increments of each coordinator whose write ids are kept
AMOUNT_MAX: Final = 2**31  # a sum of 2**32 of them still fits
_DIGITS_MAX: Final = 10

WriteIdTuple = tuple[str, int]  # client and sequence


def parse_amount(value: bytes) -> int:
    """Parse the amount of an increment. Raises InvalidRequest unless it is a decimal integer."""
    digits = value.removeprefix(b"-")
    if not digits.isdigit() or len(digits) > _DIGITS_MAX or int(digits) > AMOUNT_MAX:
        raise InvalidRequest(
            f"the amount is {value[:20]!r}, expected an integer from -{AMOUNT_MAX} to {AMOUNT_MAX}"
        )
    return int(value)


def validate_update(body: storage_pb2.PutRequest) -> None:
    """Raise InvalidRequest for an unknown kind of update, or an invalid value."""
    if body.update == INCREMENT:
        parse_amount(body.value)
    elif body.update not in (ADD, REMOVE):
        raise InvalidRequest(f"the update {body.update} is unsupported")
    elif not body.value or SEPARATOR in body.value:
        raise InvalidRequest("a set element must be non-empty, with no comma")


def find_applied_update(
    stored: Siblings, body: storage_pb2.PutRequest, actor: str
) -> Version | None:
    """Return the stored version that already includes this update, or None if it is new.

    This detects retries by write id. For a counter, ``actor``'s own version is preferred.
    """
    if body.update != INCREMENT:
        return stored.find_write(body.write_id)
    own_first = sorted(_counter_versions(stored), key=lambda counter: counter.dot.actor != actor)
    for version in own_first:
        tally = versions_pb2.Tally.FromString(version.value)
        if any(increment.write_id == body.write_id for increment in tally.latest):
            return version
    return None


def updated_value(stored: Siblings, body: storage_pb2.PutRequest, actor: str) -> bytes:
    """Return the value to store for a counter or set update coordinated by ``actor``."""
    if body.update == ADD:
        return body.value
    if body.update == INCREMENT:
        return _tally_after_increment(stored, body, actor).SerializeToString()
    return b""


def build_update_write(
    stored: Siblings, version: Version, removed: bytes, context: VersionVector
) -> Siblings:
    """Return the write that holds the update ``version``, and covers the versions it replaces.

    For a removal, ``removed`` is the element; ``context`` is the client's causal context.
    """
    dot = (version.dot.actor, version.dot.counter)
    replaced = [
        other_dot
        for other_dot, other in stored.versions.items()
        if other_dot != dot and update_replaces_version(version, other, removed, context)
    ]
    vector = EMPTY_VECTOR
    if version.update == INCREMENT:
        vector = _superseded_dots(stored, version.dot.actor, [*replaced, dot])
    for covered in sorted({*replaced, dot}):
        if not vector.covers(*covered):
            vector = vector.with_dot(*covered)
    return Siblings({dot: version}, vector, vector)


def update_replaces_version(
    version: Version, other: Version, removed: bytes, context: VersionVector
) -> bool:
    """Return whether the counter or set update ``version`` replaces the version ``other``.

    For a removal, ``removed`` is the element. ``context`` is the client's causal context.

    Any update replaces tombstones: what they covered stays covered. An addition that the writer has
    not seen stays, or a later removal by that writer would remove it too.
    """
    if other.tombstone:
        return True
    if version.update == INCREMENT:
        return other.update == INCREMENT and other.dot.actor == version.dot.actor
    if other.update != ADD:
        return False
    has_read = context.covers(other.dot.actor, other.dot.counter)
    if version.update == REMOVE:
        return other.value == removed and has_read
    return other.value == version.value and (
        has_read or _is_later_write_of_same_client(version, other)
    )


def _is_later_write_of_same_client(version: Version, other: Version) -> bool:
    mine, theirs = version.write_id, other.write_id
    return mine.client_id == theirs.client_id and mine.sequence > theirs.sequence


def visible_versions(siblings: Siblings) -> list[Version]:
    """Return the versions that a read shows to the client, with counters and sets merged.

    All parts of a counter become one version, and so do all elements of a set. Such a version has
    the write id and dot of its newest part. Plain writes stay separate siblings.
    """
    if not any(version.update for version in siblings.versions.values()):
        return siblings.distinct_versions()
    plain = {dot: version for dot, version in siblings.versions.items() if not version.update}
    versions = Siblings(plain, siblings.vector, siblings.seen).distinct_versions() if plain else []
    counters = _counter_versions(siblings)
    if counters:
        versions.append(_merged_version(counters, str(counter_total(siblings)).encode()))
    additions = [version for version in siblings.versions.values() if version.update == ADD]
    if additions:
        elements = sorted({version.value for version in additions})
        versions.append(_merged_version(additions, SEPARATOR.join(elements)))
    return versions or siblings.distinct_versions()


def counter_total(siblings: Siblings) -> int:
    """Return a counter's value: the sum of all increments, counting a retried one once."""
    names: set[WriteIdTuple] = set()
    result = 0
    for version in _counter_versions(siblings):
        tally = versions_pb2.Tally.FromString(version.value)
        result += tally.settled
        for increment in tally.latest:
            name = _write_id_tuple(increment.write_id)
            if name not in names:
                names.add(name)
                result += increment.amount
    return result


def _tally_after_increment(
    stored: Siblings, body: storage_pb2.PutRequest, actor: str
) -> versions_pb2.Tally:
    """Return the running total of the coordinator ``actor`` after the increment ``body``.

    A tally lists its recent increments by write id, and sums up older ones in ``settled``. An
    increment that another coordinator also lists stays listed: without its write id, the duplicate
    could not be detected and would count twice.
    """
    tally = versions_pb2.Tally()
    latest: list[versions_pb2.Increment] = []
    elsewhere: set[WriteIdTuple] = set()
    for version in _counter_versions(stored):
        other = versions_pb2.Tally.FromString(version.value)
        if version.dot.actor == actor:
            tally.settled += other.settled
            latest += other.latest
        else:
            elsewhere.update(_write_id_tuple(listed.write_id) for listed in other.latest)
    latest.append(versions_pb2.Increment(write_id=body.write_id, amount=parse_amount(body.value)))
    excess = len(latest) - RECENT_INCREMENTS_MAX
    for increment in latest:
        if excess > 0 and _write_id_tuple(increment.write_id) not in elsewhere:
            tally.settled += increment.amount
            excess -= 1
        else:
            tally.latest.append(increment)
    return tally


def _superseded_dots(stored: Siblings, actor: str, replaced_dots: list[Dot]) -> VersionVector:
    """Return a vector of all of ``actor``'s dots, if an increment supersedes them all.

    The vector is empty if ``actor`` has a stored version that is not in ``replaced_dots``. Covering
    all its dots avoids holes in the vectors of replicas that missed some increments.
    """
    top = stored.vector.max_counter(actor)
    if not top or any(dot[0] == actor and dot not in replaced_dots for dot in stored.versions):
        return EMPTY_VECTOR
    holes = stored.vector.holes.get(actor)
    return VersionVector({actor: top}, {actor: holes} if holes else None)


def _counter_versions(siblings: Siblings) -> list[Version]:
    return [
        version for _, version in sorted(siblings.versions.items()) if version.update == INCREMENT
    ]


def _merged_version(versions: list[Version], value: bytes) -> Version:
    newest = max(versions, key=lambda version: (version.dot.counter, version.dot.actor))
    return Version(value=value, write_id=newest.write_id, dot=newest.dot, update=newest.update)


def _write_id_tuple(write_id: storage_pb2.WriteId) -> WriteIdTuple:
    return write_id.client_id, write_id.sequence
