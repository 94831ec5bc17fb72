"""The clients of a schedule: which request comes next."""

from random import Random
from string import ascii_letters
from typing import Any

from replication.lab.scheduling.rates import Rates
from replication.lab.scheduling.stepped_cluster import RequestKind, Schedule

CLIENTS = (1, 11, 12)  # these write repeatedly; the first name is a prefix of the others
REPEATED_DATA = (b"on", b"on", b"off", b"")
# The names decide a key's place on a ring or in a tree. The first is a prefix of the next ones.
SIMILAR_KEYS = ("k1", "k12", "k10", "k17")


class Clients:
    """Draws requests, and remembers the earlier ones on which later ones may build."""

    def __init__(self, schedule: Schedule, rates: Rates, rng: Random) -> None:
        self._rates, self._rng = rates, rng
        self._has_old_contexts = "old-contexts" in schedule.freedoms
        self._has_many_keys = "many-keys" in schedule.freedoms
        # Each has a digit, unlike the names that a solution is likely to use on its disk.
        prefixes = ["k"] if rng.random() < 0.5 else [*ascii_letters, "", "user"]
        numbers = rng.sample(range(100), schedule.key_count)
        names = [f"{rng.choice(prefixes)}{number}" for number in numbers]
        if rng.random() < 0.4:
            names[: len(SIMILAR_KEYS)] = SIMILAR_KEYS[: len(names)]
        self._keys = names
        self._reads: dict[str, list[tuple[int, str]]] = {key: [] for key in names}  # (id, replica)
        self._writes: list[int] = []

    def read(self, action_id: int, node: str, key: str = "") -> tuple[RequestKind, dict[str, Any]]:
        """Return the kind and the fields of the action for a read of ``key``, or of any key."""
        key = key or self._choose_key()
        self._reads[key].append((action_id, node))
        return "read", {"key": key}

    def write(self, action_id: int, node: str) -> tuple[RequestKind, dict[str, Any]]:
        """Return the kind and the fields of the action for a write, a delete or a late attempt."""
        rng, rates, key = self._rng, self._rates, self._choose_key()
        fields: dict[str, Any] = {"key": key}
        if self._writes and rng.random() < rates.late_attempt:
            earlier = rng.choice((self._writes[-12:], self._writes))
            return "write", fields | {"repeats": rng.choice(earlier)}
        self._writes.append(action_id)
        if rng.random() < rates.repeated_data:
            fields["data"] = rng.choice(REPEATED_DATA)
        if rng.random() < rates.known_client:
            fields |= {"client": rng.choice(CLIENTS), "gap": rng.choice((0, 0, 0, 2, 10))}
        if rng.random() < rates.context:
            fields["after"] = self._choose_context(node, key)
        return "delete" if rng.random() < rates.delete else "write", fields

    def burst(self, action_ids: list[int]) -> tuple[RequestKind, list[str]]:
        """Return the kind of a burst's requests, and their keys: new ones, or the usual ones."""
        rng, size = self._rng, len(action_ids)
        if rng.random() < 0.25:
            return "read", [self._choose_key() for _ in action_ids]
        self._writes += action_ids
        if self._has_many_keys and (size > 250 or rng.random() < 0.5):
            first = rng.randrange(1_000, 9_000)
            return "write", [f"k{number}" for number in range(first, first + size)]
        return "write", [self._choose_key() for _ in action_ids]

    def _choose_key(self) -> str:
        """Return a key. The first two are frequent, so that requests conflict among many keys."""
        return self._rng.choice(self._keys[:2] if self._rng.random() < 0.4 else self._keys)

    def _choose_context(self, node: str, key: str) -> int:
        """Return the id of the read on which a write is based, or 0."""
        reads = self._reads[key]
        if not self._has_old_contexts:
            reads = [read for read in reads if read[1] == node][-1:]
        elif self._rng.random() < 0.8:
            reads = reads[-3:]
        return self._rng.choice(reads)[0] if reads else 0
