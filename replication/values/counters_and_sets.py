"""Counters and sets: CRDTs, which replicas merge without conflicts (Shapiro, Preguica, Baquero and
Zawirski, "A comprehensive study of Convergent and Commutative Replicated Data Types", 2011).

Their state is a :class:`Siblings` like that of any key, so every replication path carries them, and
``DottedVersions.merge`` is their merge: commutative, associative, idempotent.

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
- Increment: it counts once, unless ``LATEST_MAX`` later increments of the key went through one of
  the attempts' coordinators before the other coordinators learned of it.

A delete, or a plain put with a context, replaces what its context covers. With a concurrent
increment, the counter keeps the whole sum of that increment's coordinator.
"""

from typing import Final

from replication.errors import InvalidRequest
from replication.v1 import storage_pb2, versions_pb2
from replication.values.versions import NOTHING, Dot, Siblings, Version, VersionVector

INCREMENT: Final = storage_pb2.UPDATE_INCREMENT
ADD: Final = storage_pb2.UPDATE_ADD
REMOVE: Final = storage_pb2.UPDATE_REMOVE
SEPARATOR: Final = b","
LATEST_MAX: Final = 32  # increments of each coordinator whose write ids are kept
AMOUNT_MAX: Final = 2**31  # a sum of 2**32 of them still fits
_DIGITS_MAX: Final = 10

WriteName = tuple[str, int]  # client and sequence


def amount_of(value: bytes) -> int:
    """Parse the amount of an increment. Raises InvalidRequest unless it is a decimal integer."""
    digits = value.removeprefix(b"-")
    if not digits.isdigit() or len(digits) > _DIGITS_MAX or int(digits) > AMOUNT_MAX:
        raise InvalidRequest(
            f"the amount is {value[:20]!r}, expected an integer from -{AMOUNT_MAX} to {AMOUNT_MAX}"
        )
    return int(value)


def require_form(body: storage_pb2.PutRequest) -> None:
    """Raise InvalidRequest for an unknown kind of update, or an invalid value."""
    if body.update == INCREMENT:
        amount_of(body.value)
    elif body.update not in (ADD, REMOVE):
        raise InvalidRequest(f"the update {body.update} is unsupported")
    elif not body.value or SEPARATOR in body.value:
        raise InvalidRequest("a set element must be non-empty, with no comma")


def recognised(held: Siblings, body: storage_pb2.PutRequest, actor: str) -> Version | None:
    """Return the version that already contains this update, preferring ``actor``'s own."""
    if body.update != INCREMENT:
        return held.holding(body.write_id)
    for version in sorted(_counters(held), key=lambda counter: counter.dot.actor != actor):
        tally = versions_pb2.Tally.FromString(version.value)
        if any(increment.write_id == body.write_id for increment in tally.latest):
            return version
    return None


def value_of(held: Siblings, body: storage_pb2.PutRequest, actor: str) -> bytes:
    """Return the value of the new version that ``actor`` creates for an update."""
    if body.update == ADD:
        return body.value
    return _tally(held, body, actor).SerializeToString() if body.update == INCREMENT else b""


def write_of(held: Siblings, version: Version, removed: bytes, context: VersionVector) -> Siblings:
    """Return the state to merge and replicate: ``version``, and the dots that it replaces.

    For a removal, ``removed`` is the element; ``context`` is the client's causal context.
    """
    dot = (version.dot.actor, version.dot.counter)
    replaced = [
        other_dot
        for other_dot, other in held.versions.items()
        if other_dot != dot and replaces(version, other, removed, context)
    ]
    vector = NOTHING
    if version.update == INCREMENT:
        vector = _superseded(held, version.dot.actor, [*replaced, dot])
    for covered in sorted({*replaced, dot}):
        if not vector.covers(*covered):
            vector = vector.with_dot(*covered)
    return Siblings({dot: version}, vector, vector)


def replaces(version: Version, other: Version, removed: bytes, context: VersionVector) -> bool:
    """Return whether the update ``version`` makes ``other`` redundant, and so replaces it.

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
    return other.value == version.value and (has_read or _is_later(version, other))


def _is_later(version: Version, other: Version) -> bool:
    """Return whether the client that wrote ``other`` wrote ``version`` after it."""
    mine, theirs = version.write_id, other.write_id
    return mine.client_id == theirs.client_id and mine.sequence > theirs.sequence


def shown(siblings: Siblings) -> list[Version]:
    """Return a read's result: one version per counter, per set and per plain write.

    A merged version has the write id and dot of the newest of its parts.
    """
    if not any(version.update for version in siblings.versions.values()):
        return siblings.distinct()
    plain = {dot: version for dot, version in siblings.versions.items() if not version.update}
    versions = Siblings(plain, siblings.vector, siblings.seen).distinct() if plain else []
    counters = _counters(siblings)
    if counters:
        versions.append(_merged(counters, str(total(siblings)).encode()))
    additions = [version for version in siblings.versions.values() if version.update == ADD]
    if additions:
        elements = sorted({version.value for version in additions})
        versions.append(_merged(additions, SEPARATOR.join(elements)))
    return versions or siblings.distinct()


def total(siblings: Siblings) -> int:
    """Return a counter's value; an increment counts once, even if several coordinators list it."""
    names: set[WriteName] = set()
    result = 0
    for version in _counters(siblings):
        tally = versions_pb2.Tally.FromString(version.value)
        result += tally.settled
        for increment in tally.latest:
            name = _name(increment.write_id)
            if name not in names:
                names.add(name)
                result += increment.amount
    return result


def _tally(held: Siblings, body: storage_pb2.PutRequest, actor: str) -> versions_pb2.Tally:
    """Return the tally of ``actor``, including this increment.

    The oldest increments are folded into ``settled``, except those that another coordinator also
    lists: without the write id, the duplicate could not be detected and would count twice.
    """
    tally = versions_pb2.Tally()
    latest: list[versions_pb2.Increment] = []
    elsewhere: set[WriteName] = set()
    for version in _counters(held):
        other = versions_pb2.Tally.FromString(version.value)
        if version.dot.actor == actor:
            tally.settled += other.settled
            latest += other.latest
        else:
            elsewhere.update(_name(listed.write_id) for listed in other.latest)
    latest.append(versions_pb2.Increment(write_id=body.write_id, amount=amount_of(body.value)))
    excess = len(latest) - LATEST_MAX
    for increment in latest:
        if excess > 0 and _name(increment.write_id) not in elsewhere:
            tally.settled += increment.amount
            excess -= 1
        else:
            tally.latest.append(increment)
    return tally


def _superseded(held: Siblings, actor: str, gone: list[Dot]) -> VersionVector:
    """Return all known dots of ``actor``, or none if one of its versions stays live.

    This way a counter's writes leave no holes in the vectors of replicas that missed some.
    """
    top = held.vector.top(actor)
    if not top or any(dot[0] == actor and dot not in gone for dot in held.versions):
        return NOTHING
    holes = held.vector.holes.get(actor)
    return VersionVector({actor: top}, {actor: holes} if holes else None)


def _counters(siblings: Siblings) -> list[Version]:
    return [
        version for _, version in sorted(siblings.versions.items()) if version.update == INCREMENT
    ]


def _merged(versions: list[Version], value: bytes) -> Version:
    newest = max(versions, key=lambda version: (version.dot.counter, version.dot.actor))
    return Version(value=value, write_id=newest.write_id, dot=newest.dot, update=newest.update)


def _name(write_id: storage_pb2.WriteId) -> WriteName:
    return write_id.client_id, write_id.sequence
