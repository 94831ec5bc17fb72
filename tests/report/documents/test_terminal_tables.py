"""A table of numbers fits the terminal without breaking a word."""

import pytest

from replication.report.documents.model import Table
from replication.report.documents.terminal import blocks_to_text


@pytest.mark.parametrize("count", range(1, 12))
def test_a_table_with_too_many_columns_is_printed_in_parts(count):
    values = [f"value-{number:04d}" for number in range(count)]
    heads = [f"head{number}" for number in range(count)]
    label = "Primary-backup, asynchronous: acknowledged writes"
    text = blocks_to_text([Table(["", *heads], [[label, *values]], content="numbers")], 80)
    assert max(map(len, text.splitlines())) <= 80
    assert set(text.split()) == {*label.split(), *heads, *values}
    assert text.count("acknowledged") == 1 + (count - 1) // 5


def test_a_long_value_takes_the_room_that_other_columns_leave():
    row = ["Writes discarded by last-write-wins", "115 ms", "149 ms (42 % refused)"]
    text = blocks_to_text([Table(["", "Raft", "Dynamo"], [row], content="numbers")], 80)
    assert "149 ms (42 % refused)" in text
