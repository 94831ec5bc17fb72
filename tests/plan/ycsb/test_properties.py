"""Property files are read as java.util.Properties reads them."""

import pytest

from replication.errors import ConfigError
from replication.plan.ycsb.properties import parse_properties
from replication.plan.ycsb.scenario_text import import_ycsb


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            "a=1\r\nb : 2\rc 3\n\td\t=\t4 ",
            [("a", "1", 1), ("b", "2", 2), ("c", "3", 3), ("d", "4 ", 4)],
        ),
        ("# a=1\n  ! b=2\n\nc", [("c", "", 4)]),
        ("a=1\\\n   2\\\n#3\nb=4\\", [("a", "12#3", 1), ("b", "4", 4)]),
        ("# a comment does not continue \\\na=1", [("a", "1", 2)]),
        ("path=C\\:\\\\\nb=2", [("path", "C:\\", 1), ("b", "2", 2)]),
        ("a\\ b\\=c==\\u00e9\\t", [("a b=c", "=é\t", 1)]),
        ("a=1\n\ufeffb=2", [("a", "1", 1), ("b", "2", 2)]),
    ],
)
def test_entries_have_their_names_values_and_lines(text: str, expected: list) -> None:
    assert [(entry.name, entry.value, entry.line) for entry in parse_properties(text)] == expected


def test_an_invalid_escape_sequence_is_refused() -> None:
    with pytest.raises(ConfigError, match="two backslashes"):
        import_ycsb("recordcount=10\nexportfile=C:\\users\\ada", "workload")
