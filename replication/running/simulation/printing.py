"""Formats replica state and messages as short text.

A version is printed as ``⟦write id⟧``. Printing runs the protocol author's code (``__repr__``), so
it is done in the process that runs the protocol.
"""

from collections.abc import Iterable, Mapping
from itertools import islice
from typing import Any

import msgspec
from google.protobuf.message import Message

from replication.protocol import REQUEST_IDS_PER_LIFETIME
from replication.replica import Request, Value

TEXT_MAX = 160
FIELD_TEXT_MAX = 60  # maximum length of a field that is shown among others
PARTS_MAX = 2_000  # maximum entries compared per field
CHANGES_MAX = 5
ENTRIES_SHOWN_MAX = 4  # a collection with more entries is shown as a count
_BUILT_IN_FIELDS = {"me", "members", "peers", "random", "disk", "now_ns", "wall_ns"}
_STATUS_FIELDS = {"term", "leader", "last_index", "commit_index", "applied_index"}


class StateFormatter:
    """Formats replica state and messages as text that is identical for identical runs."""

    def __init__(self, data: bool = False) -> None:
        """Create a formatter that shows versions by write id, or by value if ``data`` is True."""
        self._data = data
        self.incarnations: set[int] = set()  # process lifetimes: the high bits of request numbers

    def format_value(self, value: object, name: str = "") -> str:
        return truncate_text(self._format_untruncated(value, name))

    def _format_untruncated(self, value: object, name: str = "", depth: int = 0) -> str:
        if depth > 6:
            return "…"

        def format_part(part: object, field: str = "") -> str:
            return self._format_untruncated(part, field, depth + 1)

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
            case int() if value // REQUEST_IDS_PER_LIFETIME in self.incarnations:
                return f"#{value % REQUEST_IDS_PER_LIFETIME}"
            case int() if name.endswith("_ns"):
                return f"{value / 1e9:.3f} s"
            case dict():
                pairs = (f"{format_part(k)}: {format_part(v)}" for k, v in value.items())
                return _format_collection("{}", pairs)
            case list():
                return _format_collection("[]", map(format_part, value))
            case tuple():
                return _format_collection("()", map(format_part, value))
            case set() | frozenset():
                members = sorted(map(format_part, value))
                return _format_collection("{}", members) if members else "set()"
        try:
            return repr(value)
        except Exception as error:
            return f"({type(error).__name__} in its __repr__)"

    def format_message(self, body: object) -> tuple[str, list[tuple[str, str]]]:
        """Return a message's name, and its fields as (name, formatted value) pairs."""
        name = type(body).__name__
        if isinstance(body, msgspec.Struct):
            names = body.__struct_fields__
            return name, [(attr, self.format_value(getattr(body, attr), attr)) for attr in names]
        assert isinstance(body, Message), "a message is a msgspec or protobuf message"
        if "kind" in body.DESCRIPTOR.oneofs_by_name and (kind := body.WhichOneof("kind")):
            name, body = kind, getattr(body, kind)
        fields = body.ListFields() if isinstance(body, Message) else []
        if fields and all(field.is_repeated for field, _ in fields):  # a batch
            name = " and ".join(field.name for field, _ in fields)
        plain = [(field.name, value) for field, value in fields if isinstance(value, int | str)]
        texts = [(attr, self.format_value(value, attr)) for attr, value in plain]
        return name.replace("_", " "), texts

    def state_entries(self, replica: object) -> dict[str, str]:
        """Return a replica's state as a flat mapping from name to text, for finding changes.

        Each element of a dict or list is an entry of its own, such as "values[k1]".
        """
        texts: dict[str, str] = {}
        for name, value in self._visible_fields(replica):
            if isinstance(value, Mapping):
                last = islice(reversed([*value.items()]), PARTS_MAX)
                texts |= {
                    f"{name}[{self.format_value(key)}]": self.format_value(item)
                    for key, item in last
                }
            elif isinstance(value, list):
                first = max(0, len(value) - PARTS_MAX)
                entries = enumerate(value[first:], first)
                texts |= {f"{name}[{place}]": self.format_value(item) for place, item in entries}
            else:
                texts[name] = self.format_value(value, name)
        return texts

    def state_summary(self, replica: object) -> list[tuple[str, str]]:
        """Return (field name, short text) for each public field of a replica."""
        return [
            (name, f"{len(value):,} entries")
            if isinstance(value, Mapping | list | set) and len(value) > ENTRIES_SHOWN_MAX
            else (name, truncate_text(self.format_value(value, name), FIELD_TEXT_MAX))
            for name, value in self._visible_fields(replica)
        ]

    def _visible_fields(self, replica: object) -> list[tuple[str, Any]]:
        if isinstance(replica, Message):  # the status of a core that is not a ``Replica``
            status = replica.ListFields()
            return [(field.name, value) for field, value in status if field.name in _STATUS_FIELDS]
        leads = getattr(replica, "term", 0) or getattr(replica, "leader", "")
        hidden = _BUILT_IN_FIELDS if leads else _BUILT_IN_FIELDS | {"role", "term", "leader"}
        fields = vars(replica).items()
        return [(name, value) for name, value in fields if name not in hidden and name[0] != "_"]


def state_changes(
    before: dict[str, str], after: dict[str, str], key: str | None = None
) -> list[tuple[str, str, str]]:
    """Return (name, old text, new text) for the entries that differ between two states.

    Both states are results of ``StateFormatter.state_entries``. At most ``CHANGES_MAX`` changes are
    returned, and those that concern ``key`` come first.
    """
    changed = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    changed.sort(key=lambda name: f"[{key}]" not in name)
    return [
        (name, before.get(name, "nothing"), after.get(name, "nothing"))
        for name in changed[:CHANGES_MAX]
    ]


def _format_collection(brackets: str, parts: Iterable[str]) -> str:
    shown, size = [], 0
    for part in parts:
        shown.append(part)
        size += len(part)
        if size > TEXT_MAX:
            break
    return brackets[0] + ", ".join(shown) + brackets[1]


def truncate_text(text: str, length_max: int = TEXT_MAX) -> str:
    """Truncate ``text`` to ``length_max`` characters, without splitting a ``⟦write id⟧``."""
    if len(text) <= length_max:
        return text
    kept = text[: length_max - 1]
    if kept.rfind("⟦") > kept.rfind("⟧"):
        kept = kept[: kept.rfind("⟦")]
    return f"{kept}…"


def stored_write_ids(stored: object) -> tuple[str, ...]:
    """Return the write ids in ``stored``, which is one version of a key or a list of siblings."""
    versions = stored if isinstance(stored, list | tuple) else [stored]
    return tuple(
        f"{version.writer}:{version.number}" for version in versions if isinstance(version, Value)
    )
