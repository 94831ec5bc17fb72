"""Timestamps as programs, spreadsheets and people write them."""

from pathlib import Path

import pytest

from replication.checker.findings import Verdict
from replication.checker.formats.times import parse_timestamp
from tests.support.history_text import check_text, error_message


@pytest.mark.parametrize(
    ("text", "same"),
    [
        ("2,340.5", "2340.5"),
        ("2.340,5", "2340.5"),
        ("2 340,5", "2340.5"),
        ("2'340", "2340"),
        ("2,340,000", "2340000"),
        ("0,125", "0.125"),
        ("2026-03-01 08:00:00.25 +0000 UTC", "2026-03-01T08:00:00.25Z"),
        ("2026-03-01 09:00:00.25 +0100 CET m=+3.000000001", "2026-03-01T08:00:00.25Z"),
        ("2026-03-01 05:00:00 -0300 -03", "2026-03-01T08:00:00Z"),
        ("2026/03/01 08:00:00.25", "2026-03-01T08:00:00.25"),
        ("8:00:00,25", "08:00:00.250"),
        ("13 Jan 2026 12:00:01", "2026-01-13T12:00:01"),
        ("3-SEPT-2026 8:00:01.5", "2026-09-03T08:00:01.5"),
        ("3. May 2026, 08:00:01", "2026-05-03T08:00:01"),
        ("2026-Jan-13 12:00:01", "2026-01-13T12:00:01"),
        ("2026.1.3 12:00:01", "2026-01-03T12:00:01"),
        ("January 13th, 2026 at 12:00:01\u202fAM", "2026-01-13T00:00:01"),
        ("Jan. 13, 2026, 12:00:01 PM", "2026-01-13T12:00:01"),
        ("Dec 13 2026 1:00:01pm", "2026-12-13T13:00:01"),
        ("Tue, 13 Jan 2026 12:00:01 GMT", "2026-01-13T12:00:01Z"),
        ("13/Jan/2026:12:00:01 +0100", "2026-01-13T11:00:01Z"),
        ("Sat Jan  3 12:00:01 UTC 2026", "2026-01-03T12:00:01Z"),
        ("Sat Jan 3 12:00:01 +0100 2026", "2026-01-03T11:00:01Z"),
        ("Tue Jan 13 2026 12:00:01 GMT+0100 (Central European Time)", "2026-01-13T11:00:01Z"),
    ],
)
def test_spellings_of_one_time_are_equal(text: str, same: str) -> None:
    assert parse_timestamp(text) == parse_timestamp(same)


@pytest.mark.parametrize(
    "text",
    [
        *("2,340", "2,340,5", "2.340.5", "24:00:00", "2026-03-01 08:00:00 CET"),
        *("13 Jan 26 12:00:01", "Jan 13 12:00:01", "01/02/2026 12:00:01", "13 Jan 2026"),
        *("Tue Jan 13 12:00:01 CST 2026", "13.01.2026 12:00:01", "Jan 2026 12:00:01"),
    ],
)
def test_an_ambiguous_time_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="invalid or ambiguous"):
        parse_timestamp(text)


@pytest.mark.parametrize(
    "text", ["30 Feb 2026 12:00:01", "13 Jan 2026 13:00:01 PM", "2026-02-30 12:00:01"]
)
def test_a_date_that_does_not_exist_is_quoted(text: str) -> None:
    with pytest.raises(ValueError, match=f"'{text}' is an invalid date"):
        parse_timestamp(text)


def test_dates_with_month_names_are_ordered_by_time(tmp_path: Path) -> None:
    january, february = "31 Jan 2026 23:59:5", "1 Feb 2026 00:00:0"
    stale = table(f"{january}8", f"{january}9", f"{february}1", f"{february}2")
    assert check_text(tmp_path, stale).verdict is Verdict.VIOLATED
    earlier = table(f"{february}1", f"{february}2", f"{january}8", f"{january}9")
    assert check_text(tmp_path, earlier).verdict is Verdict.VALID


def table(*times: str) -> str:
    return "op;value;start;end\nwrite;1;{};{}\nread;;{};{}\n".format(*times)


def test_times_of_day_are_ordered_unless_they_may_cross_midnight(tmp_path: Path) -> None:
    stale = table("09:59:59.5", "09:59:59.9", "10:00:00", "10:00:00.1")
    assert check_text(tmp_path, stale).verdict is Verdict.VIOLATED
    late = table("23:59:59.5", "23:59:59.9", "00:00:00", "00:00:00.1")
    assert "may run past midnight" in error_message(tmp_path, late)


def test_a_point_is_not_read_as_decimal_next_to_decimal_commas(tmp_path: Path) -> None:
    message = error_message(tmp_path, table("998,5", "999,5", "1.001", "1.002,5"))
    assert message.startswith("history:3: the time 1.001 is ambiguous in a file that also has")
