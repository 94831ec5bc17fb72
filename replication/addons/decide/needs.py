"""The user's requirements: the questions of ``replication decide``, and parsers for answers."""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from decimal import Decimal
from functools import cache
from math import inf
from pathlib import Path
from typing import Any

from replication.history.outline import PlaceNoun
from replication.plan.files import read_toml
from replication.plan.problems import Problems
from replication.plan.regions import (
    REGION_ALIASES,
    REGIONS_MAX,
    ZONE_ROUND_TRIP_NS_MAX,
    builtin_cities,
    find_region,
    merge_round_trips,
    region_pairs_without_round_trip,
)
from replication.plan.resolution.backend_settings import parse_settings
from replication.plan.resolution.region_names import complete_round_trips
from replication.plan.schema.reference import ReferenceKey, ReferenceTable, setting_keys
from replication.plan.schema.tables import NODES_MAX
from replication.plan.units import NUMBER, format_for_message, parse_duration_ns, parse_number
from replication.plan.validation.zones import unknown_distance_problem, zone_problems
from replication.plan.zones import implied_regions, zone_names
from replication.protocol import MILLISECOND_NS, VALUE_BYTES_MAX, setting

ROUND_TRIP_MS_MAX = 2_000  # the duration of every trial grows with the longest round trip
_RATE_BOUND = 1e30  # beyond it or its inverse, arithmetic on the rates could overflow
_DEFAULT_KEYS = 500
_CAPACITY_KEYS = (
    "data_bytes",
    "machine_disk_bytes",
    "machine_memory_bytes",
    "machine_reads_per_s",
    "machine_writes_per_s",
)


@dataclass(frozen=True, slots=True)
class Needs:
    """The user's workload and requirements. The defaults suit a typical application."""

    regions: tuple[str, ...] = setting(
        (),
        "cities or regions of your data centres, such as Frankfurt, Virginia; empty: one "
        "data centre",
    )
    round_trips: Mapping[str, Mapping[str, str]] | None = setting(
        None, "custom round-trip times between regions or zones", {"paris": {"tokyo": "220ms"}}
    )
    reads_per_s: float = setting(100, "reads per second")
    writes_per_s: float = setting(50, "writes per second")
    value_bytes: int = setting(256, "value size in bytes")
    keys: int = setting(_DEFAULT_KEYS, "number of keys in active use")
    longest_outage_ns: int = setting(5_000_000_000, "longest acceptable write downtime")
    may_lose_writes: bool = setting(
        False, "may an acknowledged write be lost, for example when a machine is destroyed?"
    )
    may_read_stale: bool = setting(False, "may a read return a stale value?")
    can_merge: bool = setting(False, "can the application merge concurrently written values?")
    one_order: bool = setting(False, "do writes need a total order, as for locks and unique names?")
    together: bool = setting(False, "do you need multi-key transactions, as for money transfers?")
    n: int = setting(3, "leaderless: replicas of each key (N)")
    w: int | None = setting(
        None, "leaderless: write quorum (W); default: derived from your requirements", 2
    )
    r: int | None = setting(
        None, "leaderless: read quorum (R); default: derived from your requirements", 2
    )
    data_bytes: int | None = setting(
        None, "size of one copy of all data; default: keys times value_bytes", "500 GB"
    )
    machine_disk_bytes: int | None = setting(
        None, "data that one machine holds on disk; default: assume 2 TB", "2 TB"
    )
    machine_memory_bytes: int | None = setting(
        None, "data that it holds in memory; default: assume 64 GB", "64 GB"
    )
    machine_reads_per_s: float | None = setting(
        None, "reads that one machine serves; default: an assumption that the advice states", 50_000
    )
    machine_writes_per_s: float | None = setting(None, "writes that it serves instead", 10_000)
    zones: tuple[str, ...] = setting(
        (), "instead of regions: availability zones, 2ms apart; a number, or a list of names", 3
    )

    def problems(self, members: int) -> Iterator[str]:
        for name in _CAPACITY_KEYS:
            value = getattr(self, name)
            if value is not None and not 1 <= value <= _RATE_BOUND:
                yield f"{name} is {value}, expected 1 to {_RATE_BOUND:g}"
        active_bytes = self.keys * self.value_bytes
        if self.data_bytes and self.keys != _DEFAULT_KEYS and 0 < self.data_bytes < active_bytes:
            yield (
                f"data_bytes is {self.data_bytes:,}, expected at least keys times value_bytes, "
                f"{active_bytes:,}"
            )
        if self.keys > _RATE_BOUND:
            yield f"keys is {self.keys}, expected at most {_RATE_BOUND:g}"
        for name in ("keys", "n", "w", "r"):
            value = getattr(self, name)
            if value is not None and value < 1:
                yield f"{name} is {value}, expected 1 or more"
        if not 0 <= self.value_bytes <= VALUE_BYTES_MAX:
            yield f"value_bytes is {self.value_bytes:,}, expected 0 to {VALUE_BYTES_MAX:,}"
        for name, places in (("regions", self.regions), ("zones", self.zones)):
            if len(places) > REGIONS_MAX:
                yield f"{name} has {len(places):,} entries, expected at most {REGIONS_MAX}"
        if self.zones and self.regions:
            yield "zones and regions are both set, expected only one of them"
        if len(regions := implied_regions(self.zones)) > 1:
            yield f"zones are in {' and '.join(regions)}; list these in regions instead"
        if self.n > NODES_MAX:
            yield f"n is {self.n:,}, expected at most {NODES_MAX:,}"
        for name in ("w", "r"):
            if (getattr(self, name) or 1) > self.n:
                yield f"{name} is {getattr(self, name)}, expected at most n = {self.n}"
        for name in ("reads_per_s", "writes_per_s"):
            value = getattr(self, name)
            if value > 0 and not 1 / _RATE_BOUND <= value <= _RATE_BOUND:
                yield f"{name} is {value:g}, expected {1 / _RATE_BOUND:g} to {_RATE_BOUND:g}, or 0"
        if min(self.reads_per_s, self.writes_per_s) < 0 or not self.rate:
            yield (
                "reads_per_s and writes_per_s must not be negative, and at least one must be "
                "positive"
            )

    @property
    def rate(self) -> float:
        """The total number of reads and writes per second."""
        return self.reads_per_s + self.writes_per_s

    @property
    def total_bytes(self) -> int:
        """The size of one copy of all data."""
        return self.data_bytes or self.keys * self.value_bytes

    @property
    def stored_keys(self) -> int:
        """The number of all keys, including those that are not in active use."""
        return max(self.keys, self.total_bytes // max(1, self.value_bytes))

    @property
    def loaded_keys(self) -> float:
        """The number of keys that share the load; infinite if the user has stated no size."""
        if self.keys != _DEFAULT_KEYS:
            return self.keys
        return self.stored_keys if self.data_bytes else inf

    @property
    def must_keep_updates(self) -> bool:
        """Whether the application merges concurrent updates, and may lose none of them."""
        return self.can_merge and not self.may_lose_writes

    @property
    def places(self) -> tuple[str, ...]:
        """The zones or regions, over which the nodes and the clients are spread."""
        return tuple(self.zones or self.regions)

    @property
    def sites(self) -> list[tuple[str, ...]]:
        """The places, grouped into the zones of each region.

        The user's regions count as zones of one region if all of them are within
        ``ZONE_ROUND_TRIP_NS_MAX`` of each other. Products are chosen and sized by site.
        """
        if self.zones:
            return [self.places]
        distances_ns = self.distances_ns
        sites: list[tuple[str, ...]] = []
        for region in self.regions:
            for index, site in enumerate(sites):
                if all(distances_ns[region, other] <= ZONE_ROUND_TRIP_NS_MAX for other in site):
                    sites[index] = (*site, region)
                    break
            else:
                sites.append((region,))
        return sites

    @property
    def spans_regions(self) -> bool:
        """Whether some places are too far apart to be zones of one region."""
        return len(self.sites) > 1

    @property
    def place_noun(self) -> PlaceNoun:
        return "zone" if self.zones or len(self.sites) == 1 < len(self.places) else "region"

    @property
    def distances_ns(self) -> Mapping[tuple[str, str], int]:
        """Round-trip times by pair of places. The user's values override the built-in ones."""
        own = (self.round_trips or {}).items()
        rows = tuple((one, tuple(row.items())) for one, row in own)
        return _distances_ns(self.places, rows, bool(self.zones))


@cache
def _distances_ns(
    places: tuple[str, ...],
    own: tuple[tuple[str, tuple[tuple[str, str], ...]], ...],
    are_zones: bool,
) -> Mapping[tuple[str, str], int]:
    parsed = {one: {other: parse_duration_ns(text) for other, text in row} for one, row in own}
    regions, zones = ((), places) if are_zones else (places, ())
    return merge_round_trips(complete_round_trips(regions, zones, parsed))


def read_needs(path: str | Path) -> Needs:
    """Read the requirements from a TOML file; raise one ConfigError that lists all problems."""
    return make_needs(read_toml(Path(path)), str(path))


def make_needs(tables: Mapping[str, Any], source: str) -> Needs:
    """Parse the requirements from TOML ``tables``; raise a ConfigError listing all problems."""
    problems = Problems(source)
    own = tables.get("round_trips")
    named = own if isinstance(own, Mapping) else {}
    rows = [row for row in named.values() if isinstance(row, Mapping)]
    known = {*named, *(region for row in rows for region in row)}
    parsed = dict(tables)
    for key in _TYPED_KEYS:
        value = tables.get(key.name)
        try:
            if isinstance(value, str):
                parsed[key.name] = parse_typed_answer(key, value, known)
            elif isinstance(value, float) and key.name.endswith(("keys", "_bytes")):
                # TOML reads 2e10 as a float.
                parsed[key.name] = int(value) if value.is_integer() else value
            elif key.name == "regions" and isinstance(value, list):
                parsed[key.name] = _distinct_regions(map(str, value), known)
        except ValueError as error:
            problems.add(key.name, str(error))
            del parsed[key.name]
    try:
        parsed["zones"] = _parse_zones(tables.get("zones", []))
    except ValueError as error:
        problems.add("zones", str(error))
        del parsed["zones"]
    needs = parse_settings(Needs, parsed, (), 0, problems, "replication decide --example")
    problems.raise_if_any()
    assert isinstance(needs, Needs), "errors were raised above"
    for one, row in (needs.round_trips or {}).items():
        for other, text in row.items():
            try:
                if parse_duration_ns(text) > ROUND_TRIP_MS_MAX * MILLISECOND_NS:
                    raise ValueError(f"{text} is too long, expected at most {ROUND_TRIP_MS_MAX}ms")
            except ValueError as error:
                problems.add(("round_trips", one, other), str(error))
    if needs.zones:
        for name, message in zone_problems(needs.zones, needs.round_trips or {}, needs.zones):
            problems.add(name, message)
        problems.raise_if_any()
        if problem := unknown_distance_problem(needs.zones, needs.round_trips or {}):
            problems.add("zones", problem)
    problems.raise_if_any()
    for one, other in region_pairs_without_round_trip(needs.regions, needs.distances_ns):
        problem = f'no round-trip time between {one} and {other}; add one such as "80ms"'
        problems.add("round_trips", problem)
    problems.raise_if_any()
    return needs


def needs_toml() -> str:
    """Return the text of an example requirements file, with every key at its default value."""
    lines = ReferenceTable("", "", setting_keys(Needs)).lines()
    hint = "# Enter your requirements, then run: replication decide needs.toml"
    return "\n".join([hint, "", *lines, ""])


# The keys whose values may be written as a user would type them, such as "10k" or "2 TB".
_TYPED_KEYS = tuple(
    key for key in setting_keys(Needs) if key.name not in ("round_trips", "zones", "n", "w", "r")
)
# The questions asked interactively; the other keys can only be set in a file.
QUESTIONS: tuple[ReferenceKey, ...] = tuple(
    key for key in _TYPED_KEYS if key.name not in _CAPACITY_KEYS
)

_NUMBER = re.compile(rf"({NUMBER})\s*(k|m|million|billion)?")
_AMBIGUOUS_DOT = re.compile(r"[1-9]\d{0,2}\.\d{3}")  # it may separate thousands
_GROUP_SEPARATOR = re.compile(r"(?<=\d)[ '](?=\d)")
_THOUSANDS = {"k": 1_000, "m": 1_000_000, "million": 1_000_000, "billion": 10**9}
_BYTES = re.compile(
    r"(.*?)\s*(kilo|mega|giga|tera|peta|[kmgtp])?(?:i?b|bytes?)?", re.IGNORECASE | re.DOTALL
)
_BYTE_UNITS = {"k": 2**10, "m": 2**20, "g": 2**30, "t": 2**40, "p": 2**50}
_TIME = re.compile(rf"({NUMBER}|an?|one)\s*([a-z]+)", re.IGNORECASE)
_TIME_UNITS = {
    "ms": ("ms", "millisecond", "milliseconds"),
    "s": ("s", "sec", "secs", "second", "seconds"),
    "m": ("m", "min", "mins", "minute", "minutes"),
    "h": ("h", "hour", "hours"),
}
_YES, _NO = ("y", "yes", "true"), ("n", "no", "false")


def parse_typed_answer(key: ReferenceKey, text: str, custom_regions: Collection[str] = ()) -> Any:
    """Convert what the user typed for the question ``key`` into a value for a requirements file.

    ``custom_regions`` are the regions with user-defined round trips. Raises ValueError with a hint
    on what to type.
    """
    readers: dict[str, Callable[[str], Any]] = {
        "regions": lambda typed: _parse_regions(typed, custom_regions),
        "longest_outage": _parse_duration,
        "value_bytes": _parse_size,
        "reads_per_s": _parse_rate,
        "writes_per_s": _parse_rate,
        "data_bytes": _parse_size,
        "machine_disk_bytes": _parse_size,
        "machine_memory_bytes": _parse_size,
        "machine_reads_per_s": _parse_rate,
        "machine_writes_per_s": _parse_rate,
    }
    read = readers.get(key.name, _parse_yes_no if isinstance(key.value, bool) else _parse_count)
    return read(text.strip())


def _parse_amount(text: str, expected: str, multiple: int = 1) -> Decimal:
    match = _NUMBER.fullmatch(_GROUP_SEPARATOR.sub("_", text.casefold().removesuffix("/s").strip()))
    if match is None or _AMBIGUOUS_DOT.fullmatch(match[1]):
        is_dotted = match is not None or re.fullmatch(r"[\d.]+", text)
        more = " (omit the dot, which is ambiguous)" if is_dotted else ""
        raise ValueError(f'"{text}" is not {expected}{more}')
    multiple *= _THOUSANDS.get(match[2], 1)
    return parse_number(match[1], is_small_unit=multiple == 1) * multiple


def _parse_count(text: str) -> int:
    expected = "a whole number such as 2000"
    amount = _parse_amount(text, expected)
    if amount != int(amount):
        raise ValueError(f'"{text}" is not {expected}')
    return int(amount)


def _parse_rate(text: str) -> float:
    amount = _parse_amount(text, "a number such as 2000 or 20.5")
    return int(amount) if amount == int(amount) else float(amount)


def _parse_size(text: str) -> int:
    match = _BYTES.fullmatch(text)
    assert match is not None, "the pattern matches any text"
    multiple = _BYTE_UNITS.get((match[2] or "")[:1].casefold(), 1)
    expected = 'a size such as 256 or "1.5 GB"'
    amount = _parse_amount(match[1], expected, multiple)
    if multiple == 1 and amount != int(amount):
        raise ValueError(f'"{text}" is not {expected}')
    return round(amount)


def _parse_duration(text: str) -> str:
    match = _TIME.fullmatch(text)
    if match is None:
        if re.fullmatch(r"[\d.]+", text):
            raise ValueError(f'"{text}" has no unit, expected "{text} s" or "{text} minutes"')
        raise ValueError(f'"{text}" is not a duration such as "10 s" or "1 minute"')
    units = (unit for unit, spellings in _TIME_UNITS.items() if match[2].casefold() in spellings)
    if (unit := next(units, None)) is None:
        raise ValueError(f'"{match[2]}" is not a time unit, expected ms, s, minutes or hours')
    written = f"{1 if match[1][0].isalpha() else match[1]}{unit}"
    parse_duration_ns(written)  # raises ValueError if it is invalid
    return written


def _parse_yes_no(text: str) -> bool:
    if text.casefold() not in (*_YES, *_NO):
        raise ValueError(f'"{text}" is neither yes nor no')
    return text.casefold() in _YES


def _parse_zones(value: object) -> list[str]:
    """Return the names of the zones in a file: a number, or a list in which each counts once."""
    if type(value) is int and 1 <= value <= REGIONS_MAX:
        return zone_names(value)
    if not isinstance(value, list) or not all(isinstance(name, str) and name for name in value):
        expected = (
            f'a number from 1 to {REGIONS_MAX}, or names such as ["us-east-1a", "us-east-1b"]'
        )
        raise ValueError(f"{format_for_message(value)} cannot be used, expected {expected}")
    spellings: dict[str, str] = {}
    for name in value:
        spellings.setdefault(find_region(name) or name.casefold(), name)
    return list(spellings.values())


def _parse_regions(text: str, custom_regions: Collection[str]) -> list[str]:
    names = [name.strip() for name in re.split(r"[,;/+]|\band\b", text) if name.strip()]
    if len(names) == 1 and names[0] not in custom_regions and find_region(names[0]) is None:
        names = names[0].split()
    return _distinct_regions(names, custom_regions)


def _distinct_regions(names: Iterable[str], custom_regions: Collection[str]) -> list[str]:
    """Return each region once, under the first name that the user gave it."""
    custom = {name.casefold(): name for name in custom_regions}
    spellings: dict[str, str] = {}
    for name in names:
        if own_name := custom.get(name.casefold()):
            spellings.setdefault(own_name, own_name)
        elif region := find_region(name):
            aliases = {alias.casefold(): alias for alias in REGION_ALIASES[region]}
            spellings.setdefault(region, aliases.get(name.casefold(), region))
        else:
            cities = ", ".join(builtin_cities())
            raise ValueError(
                f"unknown region {name}. Built-in regions: {cities}; for others, set round_trips "
                "in a file, or zones for availability zones (replication decide --example)"
            )
    return list(spellings.values())
