"""Writes and compares the times at which the entries of zips were saved.

A zip records the local time without its zone. Our downloads therefore add the time in UTC, as the
extended timestamp of Info-ZIP (proginfo/extrafld.txt).
"""

import struct
import time
import zipfile
from dataclasses import dataclass
from datetime import datetime, timedelta

_EXTENDED_TIMESTAMP, _HAS_MODIFICATION_TIME = 0x5455, 1
_TIME_ZONES_SPAN = timedelta(hours=26)  # from UTC-12 to UTC+14


@dataclass(frozen=True, slots=True)
class SaveTime:
    """When an entry of a zip was saved."""

    local: datetime
    utc_s: int | None = None  # since 1970

    def is_certainly_before(self, other: "SaveTime") -> bool:
        """Return whether this time is earlier, whatever the two time zones were."""
        if self.utc_s is not None and other.utc_s is not None:
            return self.utc_s < other.utc_s
        return other.local - self.local > _TIME_ZONES_SPAN


def new_entry(name: str) -> zipfile.ZipInfo:
    """Return a compressed entry that records the current time."""
    now_s = int(time.time())
    entry = zipfile.ZipInfo(name, time.localtime(now_s)[:6])
    entry.compress_type, entry.external_attr = zipfile.ZIP_DEFLATED, 0o600 << 16
    entry.extra = struct.pack("<HHBI", _EXTENDED_TIMESTAMP, 5, _HAS_MODIFICATION_TIME, now_s)
    return entry


def read_save_time(entry: zipfile.ZipInfo) -> SaveTime | None:
    """Return when ``entry`` was saved, or None if its date is invalid."""
    try:
        local = datetime(*entry.date_time)
    except ValueError:
        return None
    offset = 0
    while offset + 9 <= len(entry.extra):
        kind, size, flags, utc_s = struct.unpack_from("<HHBI", entry.extra, offset)
        if kind == _EXTENDED_TIMESTAMP and size >= 5 and flags & _HAS_MODIFICATION_TIME:
            return SaveTime(local, utc_s)
        offset += 4 + size
    return SaveTime(local)
