"""A table of numbers fits the terminal without breaking a word."""

import re
from random import Random

import pytest
from rich.cells import cell_len

from replication.report.documents.aligned_table import lay_out
from replication.report.documents.model import Span, Table, plain_text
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


SPLIT_BRAIN = Table(
    ["", "Raft", "fencing-off", "fencing-on"],
    [
        ["Lost writes", "0", "81", "0"],
        ["Fault 1: the leader is in a minority", "", "", ""],
        [Span("writes answered only after the fault", indent=1), "28 of 74", "0 of 80", "18 of 79"],
    ],
    content="numbers",
    groups=["", "Primary-backup", "Primary-backup"],
    is_spaced=True,
)


def lines(table, width):
    return [plain_text(line).rstrip() for block in lay_out(table, width) for line in block.lines]


def test_figures_are_right_aligned_below_the_name_of_their_group():
    assert lines(SPLIT_BRAIN, 80) == [
        "                                                  ─── Primary-backup ────",
        "                                            Raft  fencing-off  fencing-on",
        "Lost writes                                    0           81           0",
        "",
        "Fault 1: the leader is in a minority",
        "  writes answered only after the fault  28 of 74      0 of 80    18 of 79",
    ]


def test_labels_and_headings_are_wrapped_before_the_columns_are_split():
    assert [len(lay_out(SPLIT_BRAIN, width)) for width in (60, 40, 39)] == [1, 1, 2]
    assert lines(SPLIT_BRAIN, 40)[-1].split("  ")[-3:] == ["28 of 74", " 0 of 80", "18 of 79"]


def draw_table(rng):
    """Return a table in which each figure names its row and its column."""
    count = rng.randint(1, 7)
    words = ["writes", "answered", "only", "after", "the", "fault", "東京"]
    names = ["Raft", "fencing-off", "election_timeout_max=long", "東京 and Paris"]
    rows = []
    for row in range(rng.randint(1, 5)):
        label = Span(" ".join(rng.choices(words, k=rng.randint(1, 8))), indent=rng.randint(0, 2))
        rows.append(
            [label, *(f"{row}{column} of {10 ** rng.randint(0, 3)}" for column in range(count))]
        )
    groups = sorted(rng.choices(["", "Dynamo", "Primary-backup with fencing"], k=count))
    return Table(["", *rng.choices(names, k=count)], rows, content="numbers", groups=groups)


@pytest.mark.parametrize("width", [24, 30, 40, 60, 80])
def test_a_narrow_terminal_has_each_figure_once_unbroken_and_in_its_column(width):
    for seed in range(40):
        table = draw_table(Random(seed))
        figures, ends = [], {}
        for line in lines(table, width):
            assert cell_len(line) <= width, seed
            for found in re.finditer(r"(?<!\S)\d(\d) of \d+", line):
                figures.append(found[0])
                ends.setdefault(found[1], set()).add(cell_len(line[: found.end()]))
        assert sorted(figures) == sorted(cell for row in table.rows for cell in row[1:]), seed
        assert all(len(own) == 1 for own in ends.values()), seed


def test_a_control_character_cannot_reach_the_terminal():
    text = "a\x1b[31m"
    table = Table([text, text], [[text, text]], content="numbers", groups=[text])
    assert "\x1b" not in "".join(lines(table, 80))
