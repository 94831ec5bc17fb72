"""Reads text and TOML files in the encodings that editors commonly use."""

import codecs
import tomllib
from pathlib import Path
from typing import Any

from replication.errors import ConfigError

_BYTE_ORDER_MARKS = {
    codecs.BOM_UTF8: "utf-8-sig",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}


def read_text(path: Path) -> str:
    """Return the text of a file, decoded according to its byte order mark or else as UTF-8.

    Raises ConfigError if the file cannot be read or decoded.
    """
    try:
        data = path.read_bytes()
    except OSError as error:
        raise ConfigError([f"{path}: {error.strerror}"]) from None
    encoding = next(
        (codec for mark, codec in _BYTE_ORDER_MARKS.items() if data.startswith(mark)), "utf-8"
    )
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ConfigError(
            [f"{path.name}: line {line} is not UTF-8 text; save it as UTF-8"]
        ) from None


def read_toml(path: Path) -> dict[str, Any]:
    """Return the tables of a TOML file; raise ConfigError with the error and its location."""
    try:
        return tomllib.loads(read_text(path))
    except tomllib.TOMLDecodeError as error:
        raise ConfigError([f"{path.name}: {error}"]) from None
    except RecursionError:
        raise ConfigError([f"{path.name}: tables are nested too deeply"]) from None
