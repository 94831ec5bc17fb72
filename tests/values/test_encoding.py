"""States and contexts are serialized exactly as the protobuf library would."""

from zlib import crc32

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.v1 import storage_pb2, versions_pb2
from replication.values.versions import (
    EMPTY_VECTOR,
    Siblings,
    VersionVector,
    decode,
    decode_context,
    encode,
    encode_context,
)

ACTORS = st.sampled_from(["n1#0", "n2#ü", "n" * 200])
BOUNDS = st.sets(st.integers(2, 2**62), min_size=1, max_size=5).map(sorted)


@st.composite
def vectors(draw):
    tops, holes = {}, {}
    for actor, (*bounds, top) in draw(st.dictionaries(ACTORS, BOUNDS)).items():
        tops[actor] = top
        if pairs := len(bounds) // 2:
            holes[actor] = tuple(bounds[: 2 * pairs])
    return VersionVector(tops, holes)


def as_message(vector):
    message = versions_pb2.VersionVector()
    for actor, top in sorted(vector.tops.items()):
        message.entries.add(actor=actor, top=top, holes=vector.holes.get(actor, ()))
    return message


@pytest.mark.long
@given(vectors(), st.none() | vectors(), st.sampled_from([0, 100, 20_000]))
def test_a_state_has_the_bytes_of_its_message(vector, seen, value_bytes):
    versions = {
        dot: storage_pb2.Version(value=bytes(value_bytes), dot={"actor": dot[0], "counter": dot[1]})
        for dot in vector.tops.items()
    }
    siblings = Siblings(versions, vector, vector if seen is None else seen)
    message = versions_pb2.Siblings(
        versions=[versions[dot] for dot in sorted(versions)],
        vector=as_message(vector) if vector.tops else None,
        seen=None if siblings.seen == vector else as_message(seen),
    )
    assert encode(siblings) == message.SerializeToString()
    assert decode(encode(siblings)).is_equivalent(siblings)


@pytest.mark.long
@given(vectors().filter(lambda vector: vector.tops), vectors(), st.integers(-(2**63), 2**63 - 1))
def test_a_context_has_the_bytes_of_its_message(vector, other, timestamp_ns):
    message = versions_pb2.Context(
        key_check=crc32(b"k"), vector=as_message(vector), timestamp_ns=timestamp_ns
    )
    context = encode_context("k", vector, timestamp_ns)
    assert context == message.SerializeToString()
    for likely in EMPTY_VECTOR, vector, other:
        assert decode_context("k", context, likely) == vector
