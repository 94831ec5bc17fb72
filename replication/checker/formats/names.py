"""Maps different spellings of an operation, such as ``compareAndSet`` and ``CAS``, to one name."""

import re
from functools import lru_cache
from typing import Any

_OPERATIONS = (
    ("read", "get", "r", "load", "fetch", "lookup"),
    ("write", "put", "w", "set", "store", "update", "upsert", "insert"),
    ("delete", "del", "remove", "unset", "erase"),
    ("cas", "compare-and-set", "compare-and-swap", "compare-and-exchange", "cas-put", "put-if"),
    ("add", "inc", "incr", "increment", "incrby", "increment-by", "broadcast"),
    ("subtract", "dec", "decr", "decrement", "decrby", "decrement-by"),
    ("fetch-add", "fetch-and-add", "get-and-add", "get-and-increment"),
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
COUNTER_UPDATES = ("add", "subtract", "fetch-add")
NAMES = tuple(name for name, *_ in _OPERATIONS)


def normalize_name(text: Any) -> str:
    """Normalize a name to lower case with hyphens: "compareAndSet" becomes "compare-and-set"."""
    return _normalize_text(str(text))


@lru_cache(maxsize=4_096)
def _normalize_text(text: str) -> str:
    if re.fullmatch(r"-\d+", text):
        return text  # the code -1 is not the code 1
    hyphenated = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", text.strip().lstrip(":"))
    return re.sub(r"[\s_./-]+", "-", hyphenated).strip("-").lower()


def canonical_operation(text: Any) -> str | None:
    """Return the canonical name of an operation, or None if the name is unknown."""
    return OPERATIONS.get(normalize_name(text)) if isinstance(text, str) else None
