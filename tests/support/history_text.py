"""Runs ``replication check`` on the text of a history file."""

from pathlib import Path
from typing import Any

import pytest

from replication.checker.findings import Finding
from replication.checker.formats.loader import check_file
from replication.errors import ConfigError


def check_text(folder: Path, text: str, **options: Any) -> Finding:
    path = folder / "history"
    path.write_text(text, encoding="utf-8")
    return check_file(path, **options)


def error_message(folder: Path, text: str, **options: Any) -> str:
    """Return the first problem for which the history is rejected, without the folder's path."""
    with pytest.raises(ConfigError) as raised:
        check_text(folder, text, **options)
    return raised.value.problems[0].replace(f"{folder}/", "")
