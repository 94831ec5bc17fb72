"""Version vectors with holes are sets of dots: each operation is checked against Python sets."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.v1 import versions_pb2
from replication.values.versions import (
    EMPTY_VECTOR,
    VersionVector,
    copy_vector_to_message,
    vector_from_message,
)
from tests.support.oracles.causal_histories import dots_of, vector_of_dots

Dots = frozenset[tuple[str, int]]
DOTS = st.frozensets(st.tuples(st.sampled_from("abc"), st.integers(1, 12)), max_size=20)


def is_canonical(vector: VersionVector) -> bool:
    """Return whether the vector is in canonical form, so that equal sets compare equal."""
    for actor, bounds in vector.holes.items():
        ascending = list(bounds) == sorted(set(bounds))
        if not bounds or len(bounds) % 2 or not ascending or bounds[-1] > vector.tops[actor]:
            return False
    return all(top > 0 for top in vector.tops.values())


@given(DOTS)
def test_vector_has_exactly_the_dots_put_in(dots: Dots) -> None:
    vector = vector_of_dots(sorted(dots, key=lambda dot: (dot[1] * 7 % 5, dot)))
    assert set(dots_of(vector)) == dots
    assert is_canonical(vector)
    assert all(
        vector.covers(actor, counter) == ((actor, counter) in dots)
        for actor in "abcd"
        for counter in range(1, 15)
    )


@given(DOTS, DOTS)
def test_join_is_the_union(one: Dots, two: Dots) -> None:
    first, second = vector_of_dots(one), vector_of_dots(two)
    joined = first.join(second)
    assert set(dots_of(joined)) == one | two
    assert is_canonical(joined)
    assert joined == second.join(first) == vector_of_dots(one | two)


@pytest.mark.long
@given(DOTS, DOTS)
def test_join_returns_the_operand_that_includes_the_other(one: Dots, two: Dots) -> None:
    first, second = vector_of_dots(one), vector_of_dots(two)
    joined = first.join(second)
    assert (joined is first) == (one >= two)
    assert (joined is second) == (two > one)
    assert first.includes(second) == (one >= two)


@given(DOTS, st.integers(1, 3))
def test_limiting_holes_drops_the_oldest_dots_and_adds_none(dots: Dots, holes_max: int) -> None:
    vector = vector_of_dots(dots)
    kept = vector.limit_holes(holes_max)
    assert set(dots_of(kept)) <= dots
    assert is_canonical(kept)
    assert kept.tops == vector.tops
    for actor, bounds in kept.holes.items():
        assert len(bounds) <= 2 * holes_max
        forgotten = {counter for who, counter in dots - set(dots_of(kept)) if who == actor}
        assert all(bounds[0] <= counter < bounds[1] for counter in forgotten)


@given(DOTS)
def test_vector_round_trips_through_protobuf(dots: Dots) -> None:
    vector = vector_of_dots(dots)
    message = versions_pb2.VersionVector()
    copy_vector_to_message(message, vector)
    parsed = versions_pb2.VersionVector.FromString(message.SerializeToString())
    assert vector_from_message(parsed) == vector


def test_malformed_holes_are_refused() -> None:
    for top, holes in ((5, [2]), (5, [3, 3]), (5, [4, 2]), (5, [0, 2]), (5, [4, 6])):
        message = versions_pb2.VersionVector()
        message.entries.add(actor="a", top=top, holes=holes)
        try:
            vector_from_message(message)
        except ValueError:
            continue
        raise AssertionError(f"holes {holes} below {top} were accepted")


def test_empty_vector_covers_nothing() -> None:
    assert not EMPTY_VECTOR.covers("a", 1)
    assert EMPTY_VECTOR.max_counter("a") == 0
    assert EMPTY_VECTOR.join(EMPTY_VECTOR) is EMPTY_VECTOR
