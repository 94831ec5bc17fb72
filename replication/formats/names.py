"""Maps different spellings of an operation, such as ``compareAndSet`` and ``CAS``, to one name."""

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


def normalize_name(text: Any) -> str:
    """Normalize a name to lower case with hyphens: "compareAndSet" becomes "compare-and-set"."""
    hyphenated = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", str(text).strip().lstrip(":"))
    return re.sub(r"[\s_./-]+", "-", hyphenated).strip("-").lower()


def canonical_operation(text: Any) -> str | None:
    """Return the canonical name of an operation, or None if the name is unknown."""
    return OPERATIONS.get(normalize_name(text)) if isinstance(text, str) else None
