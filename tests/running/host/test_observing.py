"""Listing a replica's contents and recording its progress do not disturb the node."""

import asyncio
from random import Random
from types import SimpleNamespace

import pytest

from replication.node.progress import LogProgress
from replication.node.progress_file import decode_reports
from replication.running.host import contents
from replication.running.host.progress import ProgressLog
from replication.values.contents import items_in_key_order


def list_while_deleting(monkeypatch, iterate):
    """List a store, from which each turn of the node deletes the last key."""
    monkeypatch.setattr(contents, "SLICE_NS", 0)
    store = dict.fromkeys("abcdefgh")

    async def take_turns():
        while store:
            store.popitem()
            await asyncio.sleep(0)

    async def main():
        turns = asyncio.create_task(take_turns())
        try:
            return await contents.list_contents(SimpleNamespace(contents=lambda: iterate(store)))
        finally:
            turns.cancel()

    return "".join(key for key, _ in asyncio.run(main()))


def test_the_node_takes_turns_during_a_listing(monkeypatch):
    assert list_while_deleting(monkeypatch, items_in_key_order) == "abcd"


@pytest.mark.parametrize(
    ("iterate", "listed"),
    [
        (lambda store: iter(store.items()), "abcdefg"),
        (lambda store: ((key, store[key]) for key in sorted(store)), "abcd"),
    ],
)
def test_a_core_whose_iterator_breaks_is_listed_at_once(monkeypatch, iterate, listed):
    assert list_while_deleting(monkeypatch, iterate) == listed


def test_items_come_in_key_order():
    rng = Random(1)
    store = {str(rng.random()): number for number in range(200)}
    assert [*items_in_key_order(store)] == sorted(store.items())


def test_the_key_stride_is_passed_to_the_core(tmp_path):
    def report(*, everything, key_stride):
        return [LogProgress(["n1"], 1, key_stride)]

    log = ProgressLog(tmp_path / "progress", report, key_stride=4)
    log.end_turn(SimpleNamespace(persists=0))
    log.close()
    [(_, _, [progress])] = decode_reports((tmp_path / "progress").read_bytes(), "n1", 0)
    assert progress.last_index == 4
