"""Formats replica state and messages as short text.

A version is printed as ``⟦write id⟧``. Printing runs the protocol author's code (``__repr__``), so
it is done in the process that runs the protocol.
"""

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any

import msgspec
from google.protobuf.message import Message

from replication.replica import Request, Value

TEXT_MAX = 160
SHORT = 60  # maximum length of a field that is shown among others
PARTS_MAX = 2_000  # maximum entries compared per field
CHANGES_MAX = 5
FEW = 4  # a collection with more entries is shown as a count
_OWN = {"me", "members", "peers", "random", "disk", "now_ns", "wall_ns"}  # built-in fields
_STATUS = {"term", "leader", "last_index", "commit_index", "applied_index"}
_LIFE = 1 << 32  # request numbers per process lifetime of a replica (``replication.protocol``)


class Printer:
    """Prints values so that equal runs give equal text."""

    def __init__(self, data: bool = False) -> None:
        """With ``data``, a version is shown as its value instead of its write id."""
        self._data = data
        self.lives: set[int] = set()  # process lifetimes: the high bits of request numbers

    def text(self, value: object, name: str = "") -> str:
        """Return a value as one line of text."""
        return cut(self._whole(value, name))

    def _whole(self, value: object, name: str = "", depth: int = 0) -> str:
        if depth > 6:
            return "…"

        def format_part(part: object, field: str = "") -> str:
            return self._whole(part, field, depth + 1)

        match value:
            case str() if value.isidentifier():
                return value
            case Value() if self._data:
                return "a delete" if value.data is None else repr(value.data)[1:]
            case Value():
                deleted = "" if value.data is not None else " (a delete)"
                return f"⟦{value.writer}:{value.number}⟧{deleted}"
            case Request():
                action = "read" if value.value is None else f"write {format_part(value.value)} to"
                return f"{action} {value.key}"
            case msgspec.Struct():
                fields = ((attr, getattr(value, attr)) for attr in value.__struct_fields__)
                inside = ", ".join(f"{attr}={format_part(member, attr)}" for attr, member in fields)
                return f"{type(value).__name__}({inside})"
            case bool():
                return repr(value)
            case int() if value // _LIFE in self.lives:
                return f"#{value % _LIFE}"
            case int() if name.endswith("_ns"):
                return f"{value / 1e9:.3f} s"
            case dict():
                return _listed(
                    "{}", (f"{format_part(k)}: {format_part(v)}" for k, v in value.items())
                )
            case list():
                return _listed("[]", map(format_part, value))
            case tuple():
                return _listed("()", map(format_part, value))
            case set() | frozenset():
                return _listed("{}", iter(sorted(map(format_part, value)))) if value else "set()"
        try:
            return repr(value)
        except Exception as error:
            return f"({type(error).__name__} in its __repr__)"

    def message(self, body: object) -> tuple[str, list[tuple[str, str]]]:
        """Return a message's name and its fields."""
        if isinstance(body, msgspec.Struct):
            names = body.__struct_fields__
            return type(body).__name__, [
                (attr, self.text(getattr(body, attr), attr)) for attr in names
            ]
        assert isinstance(body, Message), "a message is a msgspec or protobuf message"
        name = type(body).__name__
        if "kind" in body.DESCRIPTOR.oneofs_by_name and (kind := body.WhichOneof("kind")):
            name, body = kind, getattr(body, kind)
        fields = body.ListFields() if isinstance(body, Message) else []
        if fields and all(field.is_repeated for field, _ in fields):  # a batch
            name = " and ".join(field.name for field, _ in fields)
        plain = [(field.name, value) for field, value in fields if isinstance(value, int | str)]
        return name.replace("_", " "), [(attr, self.text(value, attr)) for attr, value in plain]

    def parts(self, it: object) -> dict[str, str]:
        """Return a replica's state entry by entry, for comparison."""
        texts: dict[str, str] = {}
        for name, value in self._known(it):
            if isinstance(value, Mapping):
                last = islice(reversed([*value.items()]), PARTS_MAX)
                texts |= {f"{name}[{self.text(key)}]": self.text(item) for key, item in last}
            elif isinstance(value, list):
                first = max(0, len(value) - PARTS_MAX)
                entries = enumerate(value[first:], first)
                texts |= {f"{name}[{place}]": self.text(item) for place, item in entries}
            else:
                texts[name] = self.text(value, name)
        return texts

    def state(self, it: object) -> list[tuple[str, str]]:
        """Return a summary of a replica's state, one line per field."""
        return [
            (name, f"{len(value):,} entries")
            if isinstance(value, Mapping | list | set) and len(value) > FEW
            else (name, cut(self.text(value, name), SHORT))
            for name, value in self._known(it)
        ]

    def _known(self, it: object) -> list[tuple[str, Any]]:
        if isinstance(it, Message):  # the status of a core that is not a ``Replica``
            return [
                (field.name, value) for field, value in it.ListFields() if field.name in _STATUS
            ]
        leads = getattr(it, "term", 0) or getattr(it, "leader", "")
        hidden = _OWN if leads else _OWN | {"role", "term", "leader"}
        fields = vars(it).items()
        return [(name, value) for name, value in fields if name not in hidden and name[0] != "_"]


def differences(
    before: dict[str, str], after: dict[str, str], key: str | None = None
) -> list[tuple[str, str, str]]:
    """Return the changes between two results of ``parts``, those about ``key`` first."""
    changed = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    changed.sort(key=lambda name: f"[{key}]" not in name)
    return [
        (name, before.get(name, "nothing"), after.get(name, "nothing"))
        for name in changed[:CHANGES_MAX]
    ]


def _listed(around: str, parts: Iterator[str]) -> str:
    shown, size = [], 0
    for part in parts:
        shown.append(part)
        size += len(part)
        if size > TEXT_MAX:
            break
    return around[0] + ", ".join(shown) + around[1]


def cut(text: str, most: int = TEXT_MAX) -> str:
    """Truncate a long text without splitting a version's name."""
    if len(text) <= most:
        return text
    kept = text[: most - 1]
    if kept.rfind("⟦") > kept.rfind("⟧"):
        kept = kept[: kept.rfind("⟦")]
    return f"{kept}…"


def ids(held: object) -> tuple[str, ...]:
    """Return the write ids of a key's stored value: one version, or siblings."""
    versions = held if isinstance(held, list) else [held]
    return tuple(
        f"{version.writer}:{version.number}" for version in versions if isinstance(version, Value)
    )
