"""Helpers for ``Core.contents``, which lists the keys of a replica."""

from collections.abc import Iterator, Mapping
from functools import lru_cache
from heapq import heapify, heappop
from typing import TypeVar

from replication.protocol import NodeId
from replication.v1 import control_pb2, storage_pb2

# Replicas are compared many times a second, and most keys are unchanged and equal on all of them.
# A listing that does not fit evicts every entry before its reuse, so all preloaded keys must fit.
CACHE_SIZE = 12_000

T = TypeVar("T")


def items_in_key_order(store: Mapping[str, T]) -> Iterator[tuple[str, T]]:
    """Yield the items of ``store``, which may change meanwhile; keys that are added are omitted.

    The keys are sorted step by step, so that the first item does not wait for a whole sort.
    """
    keys = list(store)
    heapify(keys)
    while keys:
        key = heappop(keys)
        if key in store:
            yield key, store[key]


def key_contents(
    key: str, owners: tuple[NodeId, ...], version: storage_pb2.Version
) -> control_pb2.KeyContents:
    """Return the listing of a key with one version. It is shared, so do not modify it."""
    write_id = version.write_id
    return _build(key, owners, version.tombstone, write_id.client_id, write_id.sequence)


@lru_cache(CACHE_SIZE)
def _build(
    key: str, owners: tuple[NodeId, ...], tombstone: bool, client_id: str, sequence: int
) -> control_pb2.KeyContents:
    contents = control_pb2.KeyContents(key=key, owners=owners)
    write_id = contents.versions.add(tombstone=tombstone).write_id
    write_id.client_id, write_id.sequence = client_id, sequence
    return contents
