"""Shopping carts for the live page: the items in each stored version, and those that it lost."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import reduce
from operator import or_
from typing import Any

from replication.history import NodeEvent
from replication.plan.model import Update
from replication.plan.plan import Plan
from replication.protocol import NodeId, RequestBody
from replication.running.client.requests import split_elements
from replication.v1 import storage_pb2
from replication.wording.phrases import join_names

ITEMS = (
    "tea", "milk", "eggs", "rice", "jam", "figs", "soap", "oil", "nuts", "salt", "ham", "kiwi",
    "corn", "tofu", "pie", "oats", "cod", "peas", "buns", "cola", "leek", "feta", "beef", "yam",
    "lime", "pear", "plum", "kale", "tuna", "beer", "wine", "cake", "mint", "dill", "sage", "bran",
    "soda", "chai", "brie", "naan", "pita", "okra", "crab", "lamb", "pork", "miso", "soup", "rye",
)  # fmt: skip
SHOWN_ITEMS_MAX = 8  # per cart; the page shows the newest
_ELEMENT = re.compile(r"c(\d+)-(\d+)")  # a client, and the number of its operation


def is_cart_plan(plan: Plan) -> bool:
    """Return whether the clients of ``plan`` add elements to sets, which are shown as carts."""
    return getattr(plan.workload, "update", None) is Update.ADD


@dataclass(slots=True)
class CartTracker:
    """Tracks the items that each write puts in the cart, and the items on each replica.

    Items are numbered in the order in which clients add them. A set of items is a bit mask, since
    every version of a cart that grows for hours is kept. That order differs between the clusters,
    so the name of an item depends only on the write that adds it.
    """

    clients: int  # that add items
    _names: list[str] = field(default_factory=list)  # by number
    _numbers: dict[str, int] = field(default_factory=dict)  # by element of the set
    _written: dict[str, int] = field(default_factory=dict)  # items by write id
    _stored: dict[tuple[NodeId, str], int] = field(default_factory=dict)  # items by node and key

    def record_request(self, body: RequestBody) -> None:
        """Record the items in a write request, before any node stores them."""
        if isinstance(body, storage_pb2.PutRequest | storage_pb2.CompareAndSetRequest):
            items = 0
            for element in split_elements(body.value.decode()):
                if element not in self._numbers:
                    self._numbers[element] = len(self._names)
                    self._names.append(self._item_name(element))
                items |= 1 << self._numbers[element]
            self._written[f"{body.write_id.client_id}:{body.write_id.sequence}"] = items

    def item_added_by(self, write_id: str) -> str:
        """Return the name of the item that a write added: write "c1:18" adds element "c1-18"."""
        return self._item_name(write_id.replace(":", "-"))

    def _item_name(self, element: str) -> str:
        """Return the name of an element such as "c1-18", which no other element has.

        The clients take the names in turn, and number them from the second round on: "figs2".
        """
        match = _ELEMENT.fullmatch(element)
        if match is None:
            return element
        # A client's operations are numbered from 1, and each of its writes follows a read.
        client, earlier_writes = int(match[1]) - 1, int(match[2]) // 2 - 1
        rounds, place = divmod(earlier_writes * self.clients + client, len(ITEMS))
        return f"{ITEMS[place]}{rounds + 1}" if rounds else ITEMS[place]

    def describe_event(self, event: NodeEvent) -> str:
        """Return the caption of an event that compares versions of a cart, or "" for any other.

        A version is named after its newest item. The usual captions would read as if that item
        were the whole cart.
        """
        fields = event.fields
        match event.name:
            case "version_dropped":
                loser, winner = self._newest_items([fields["dropped"], fields["winner"]])
                return f"discards the cart with {loser}: the one with {winner} is newer"
            case "siblings_created":
                carts = [f"one with {item}" for item in self._newest_items(fields["versions"])]
                return f"keeps {len(carts)} carts as siblings: {join_names(carts)}"
            case "siblings_resolved":
                write_id, old = fields["resolved_by"], fields["dropped"]
                before = reduce(or_, (self._written.get(each["write_id"], 0) for each in old), 0)
                if missing := self._newest(before & ~self._written.get(write_id, 0)):
                    return f"replaces its carts with one that lacks {join_names(missing)}"
                kept, added = join_names(self._newest_items(old)), self.item_added_by(write_id)
                return f"stores the merged cart, which keeps {kept} and adds {added}"
        return ""

    def _newest_items(self, versions: Sequence[Mapping[str, Any]]) -> list[str]:
        return [self.item_added_by(version["write_id"]) for version in versions]

    def record_contents(self, node: NodeId, key: str, write_ids: Sequence[str]) -> dict[str, Any]:
        """Record the siblings that a replica now stores, and return fields of a "holds" fact.

        ``carts`` has the size and the newest items of each sibling. ``dropped`` has the newest of
        the items that the replica had before and that no sibling contains any more. A replica that
        stores nothing has handed the cart to another node, which drops no item.
        """
        carts = [self._written.get(write_id, 0) for write_id in write_ids]
        before, now = self._stored.get((node, key), 0), reduce(or_, carts, 0)
        self._stored[node, key] = now
        return {
            "carts": [{"size": cart.bit_count(), "items": self._newest(cart)} for cart in carts],
            "dropped": self._newest(before & ~now) if carts else [],
        }

    def _newest(self, items: int) -> list[str]:
        """Return the names of the newest items in the bit mask ``items``, oldest first."""
        names: list[str] = []
        while items and len(names) < SHOWN_ITEMS_MAX:
            number = items.bit_length() - 1
            names.insert(0, self._names[number])
            items ^= 1 << number
        return names
