"""Normalization of operation and outcome names in any spelling: ``compareAndSet``, ``CAS``."""

import re
from typing import Any

_OPERATIONS = (
    ("read", "get", "r", "load", "fetch", "lookup"),
    ("write", "put", "w", "set", "store", "update", "upsert", "insert"),
    ("delete", "del", "remove", "unset", "erase"),
    ("cas", "compare-and-set", "compare-and-swap", "compare-and-exchange", "cas-put", "put-if"),
    ("add", "inc", "incr", "increment", "incrby", "increment-by", "broadcast"),
    ("append", "push", "rpush"),
    ("enqueue", "enq", "produce", "publish", "offer"),
    ("dequeue", "deq", "consume", "poll", "pop", "take"),
    ("drain",),
    ("acquire", "lock"),
    ("release", "unlock"),
    ("txn", "transaction"),
    ("transfer",),
)
OPERATIONS = {
    text: name
    for name, *others in _OPERATIONS
    for alias in (name, *others)
    for text in (alias, f":{alias}")
}
NAMES = tuple(name for name, *_ in _OPERATIONS)


def plain(text: Any) -> str:
    """Return a name such as "compareAndSet" or "Compare and_set" in lower case with hyphens."""
    hyphenated = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", str(text).strip().lstrip(":"))
    return re.sub(r"[\s_./-]+", "-", hyphenated).strip("-").lower()


def operation(text: Any) -> str | None:
    """Return the canonical name of an operation, or None if the name is unknown."""
    return OPERATIONS.get(plain(text)) if isinstance(text, str) else None
