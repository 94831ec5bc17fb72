"""Version order of list-append histories: a read returns all appends to its key, in order.

So every read of a key must be a prefix of the longest one, which gives the version order (Kingsbury
and Alvaro, "Elle", VLDB 2020, §3). Appends that no read observed come after it.
"""

from array import array
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

import numpy as np

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.values import format_value
from replication.checker.transactions.history import APPEND, Action, Anomaly, TransactionHistory
from replication.checker.transactions.versions import VersionOrder
from replication.history import Outcome

Elements: TypeAlias = tuple[Any, ...]
# The reader, the list that it read, and the number of its own appends at the end of that list.
_Read: TypeAlias = tuple[int, Elements, int]


@dataclass(slots=True)
class InferredListVersions:
    """The version order and the anomalies inferred from a history's reads and appends."""

    versions: VersionOrder
    keys: list[Hashable]  # by their number in ``versions``
    took_effect: list[bool]  # by transaction: acknowledged, or unknown and seen
    anomalies: list[Anomaly]
    duplicate_write: str = ""  # describes an element appended twice, which makes reads ambiguous


def infer_version_order(history: TransactionHistory) -> InferredListVersions:
    """Infer each list's version order from the reads, and collect the anomalies found meanwhile."""
    return _ListAppendAnalyzer(history).analyze()


class _ListAppendAnalyzer:
    def __init__(self, history: TransactionHistory) -> None:
        self._transactions = history.all
        self._writers: defaultdict[Hashable, dict[Any, int]] = defaultdict(dict)  # of each element
        self._reads: defaultdict[Hashable, list[_Read]] = defaultdict(list)
        self._intermediate: set[tuple[Hashable, Any]] = set()  # intermediate appends
        # By key: appends of one transaction, where it made several.
        self._multi_appends: defaultdict[Hashable, list[Elements]] = defaultdict(list)
        self._anomalies: list[Anomaly] = []
        self._repeated = ""
        self._count, self._writer = array("q"), array("q")
        self._reader, self._read_key, self._seen = array("q"), array("q"), array("q")
        self._took_effect = [txn.outcome is Outcome.OK for txn in self._transactions]

    def analyze(self) -> InferredListVersions:
        for number, transaction in enumerate(self._transactions):
            actions = transaction.actions
            if transaction.outcome is Outcome.FAIL:
                continue
            if len(actions) > 1 and len({key for _, key, _ in actions}) < len(actions):
                self._process_repeated_keys(number, actions)
                continue
            for name, key, value in actions:
                if name == APPEND:
                    self._record_append(number, key, value)
                elif value is not NO_RESULT:
                    self._reads[key].append((number, value or (), 0))
        for number, transaction in enumerate(self._transactions):
            if transaction.outcome is Outcome.FAIL:
                # An element that another transaction also appended is attributed to that one.
                for name, key, value in transaction.actions:
                    if name == APPEND:
                        self._writers[key].setdefault(value, number)
        keys = list(self._writers | self._reads)
        unseen = [self._record_version_order(key) for key in keys]
        versions = VersionOrder(
            np.frombuffer(self._count, dtype=np.int64),
            np.frombuffer(self._writer, dtype=np.int64),
            np.frombuffer(self._reader, dtype=np.int64),
            np.frombuffer(self._read_key, dtype=np.int64),
            np.frombuffer(self._seen, dtype=np.int64),
        )
        for number, (key, elements) in enumerate(zip(keys, unseen, strict=True)):
            writers = {self._writers[key][element] for element in elements}
            later = sorted(writer for writer in writers if self._took_effect[writer])
            if later:
                versions.unobserved_writers[number] = later
        return InferredListVersions(
            versions, keys, self._took_effect, self._anomalies, self._repeated
        )

    def _record_append(self, number: int, key: Hashable, value: Any) -> None:
        writers = self._writers[key]
        if value not in writers:
            writers[value] = number
        elif not self._repeated:
            one, other = (self._transactions[writer].line for writer in (writers[value], number))
            action = f"{format_value(value)} was appended to {format_value(key)}"
            self._repeated = f"{action} twice (lines {one} and {other})"

    def _process_repeated_keys(self, number: int, actions: Sequence[Action]) -> None:
        """Record the reads and appends of a transaction that uses a key more than once.

        A read that contradicts the transaction's own operations is recorded as an anomaly.
        """
        known: dict[Hashable, Elements] = {}  # each list before this transaction's appends
        own: defaultdict[Hashable, Elements] = defaultdict(tuple)
        remaining: defaultdict[Hashable, list[Any]] = defaultdict(list)
        for name, key, value in reversed(actions):
            if name == APPEND:
                remaining[key].append(value)
        for name, key, value in actions:
            appended = own[key]
            if name == APPEND:
                self._record_append(number, key, value)
                own[key] = (*appended, value)
                remaining[key].pop()
                if remaining[key]:
                    self._intermediate.add((key, value))
                continue
            if value is NO_RESULT:
                continue
            value = value or ()
            before = value[: len(value) - len(appended)]
            if not set(remaining[key]).isdisjoint(value):
                self._anomalies.append(Anomaly("future read", (number,), key, value))
            elif value != known.get(key, before) + appended:
                self._anomalies.append(Anomaly("internal", (number,), key, value))
            else:
                known[key] = before
                self._reads[key].append((number, value, len(appended)))
                continue
            self._reads[key].append((number, value, 0))
        for key, appended in own.items():
            if len(appended) > 1:
                self._multi_appends[key].append(appended)

    def _record_version_order(self, key: Hashable) -> Iterable[Any]:
        """Record the version order of the list ``key``, and the version that each read saw.

        Returns the appended elements that no read observed.
        """
        reads, writers = self._reads[key], self._writers[key]
        longest: Elements = max((value for _, value, _ in reads), key=len, default=())
        in_order: list[int] = []
        seen = [0]  # by length of a read: the number of versions that it includes
        for element in longest:
            writer = writers.get(element)
            if writer is not None and self._transactions[writer].outcome is not Outcome.FAIL:
                self._took_effect[writer] = True
                if not in_order or in_order[-1] != writer:
                    in_order.append(writer)
            seen.append(len(in_order))
        self._count.append(len(in_order))
        self._writer.extend(in_order)
        unseen = writers.keys() - set(longest)
        witness = next((reader for reader, value, _ in reads if value == longest), -1)
        if len(seen) > len(in_order) + 1 or len(set(longest)) < len(longest):
            self._check_elements(witness, key, longest)
        if key in self._multi_appends:
            self._check_skipped_appends(key, longest)
        compatible = True
        for reader, value, own in reads:
            length = len(value)
            if value == longest[:length]:
                self._reader.append(reader)
                self._read_key.append(len(self._count) - 1)
                self._seen.append(seen[length - own])
                if self._intermediate and length > own:
                    self._check_intermediate_read(reader, key, value[length - own - 1])
            else:
                self._anomalies.append(Anomaly("incompatible order", (reader, witness), key, value))
                self._check_elements(reader, key, value)
                compatible = False
        return unseen if compatible else ()

    def _check_intermediate_read(self, reader: int, key: Hashable, element: Any) -> None:
        """Record an intermediate read if ``element`` is not its writer's last append to the key."""
        if (key, element) in self._intermediate and self._writers[key][element] != reader:
            involved = reader, self._writers[key][element]
            self._anomalies.append(Anomaly("intermediate read", involved, key, element))

    def _check_skipped_appends(self, key: Hashable, longest: Elements) -> None:
        """Check that reads contain each transaction's appends in order, with none skipped."""
        position = {element: at for at, element in enumerate(longest)}
        for appended in self._multi_appends[key]:
            positions = [position.get(element, len(longest)) for element in appended]
            for before, after, element in zip(positions, positions[1:], appended, strict=False):
                if after < before:
                    reader = next(txn for txn, value, _ in self._reads[key] if len(value) > after)
                    involved = reader, self._writers[key][element]
                    self._anomalies.append(Anomaly("skipped append", involved, key, element))

    def _check_elements(self, reader: int, key: Hashable, value: Elements) -> None:
        """Record an anomaly for each element that was never appended, is repeated or aborted."""
        for element, count in Counter(value).items():
            writer = self._writers[key].get(element)
            if writer is None:
                self._anomalies.append(Anomaly("value from nowhere", (reader,), key, element))
                continue
            if count > 1:
                self._anomalies.append(Anomaly("duplicate element", (reader, writer), key, element))
            if self._transactions[writer].outcome is Outcome.FAIL:
                self._anomalies.append(Anomaly("aborted read", (reader, writer), key, element))
            else:
                self._took_effect[writer] = True
