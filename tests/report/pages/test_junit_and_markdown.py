"""junit.xml and report.md as CI systems and GitHub parse them."""

import re
from xml.etree.ElementTree import Element, fromstring

import pytest

from replication.analysis.findings import RunFindings, Verdict
from replication.report.documents.markdown import RECORDS_MAX, to_markdown
from replication.report.documents.model import Document, Table
from tests.support import findings_sample as sample
from tests.support import reports


def junit(run: RunFindings) -> Element:
    return fromstring(reports.junit(run))


def cases(root: Element, side: str) -> dict[str, Element]:
    suite = next(element for element in root if element.attrib["name"].endswith(f".{side}"))
    return {case.attrib["name"]: case for case in suite.findall("testcase")}


def result(case: Element) -> str | None:
    return next((element.tag for element in case if element.tag != "system-out"), None)


def test_a_suite_per_side_and_a_case_per_check_and_expectation() -> None:
    root = junit(sample.leader_crash())
    assert [suite.attrib["name"] for suite in root] == [
        "leader-crash.leader",
        "leader-crash.leaderless",
    ]
    leader = cases(root, "leader")
    assert "Linearizable" in leader
    assert "expect[1]: linearizability is valid" in leader
    assert all(result(case) is None for case in leader.values())


def test_violated_is_a_failure_with_its_witness() -> None:
    actual = cases(junit(sample.split_writers("lww")), "leaderless")
    failure = actual["Acknowledged writes kept"].find("failure")
    assert failure is not None
    assert "38 of 1,902" in failure.attrib["message"]
    assert "n1 acknowledged c1:401" in (failure.text or "")
    assert result(actual["expect[2]: durability is valid"]) == "failure"


def test_unknown_is_an_error_and_never_a_pass() -> None:
    run = sample.leader_crash()
    finding = run.sides["leader"].findings["linearizability"]
    finding.verdict, finding.coverage.notes = Verdict.UNKNOWN, ["the search ran out of memory"]
    case = cases(junit(run), "leader")["Linearizable"]
    assert result(case) == "error"
    assert "the search ran out of memory" in "".join(case.itertext())


def test_a_property_that_is_not_guaranteed_is_skipped_with_its_result() -> None:
    case = cases(junit(sample.leader_crash()), "leaderless")["Linearizable"]
    assert result(case) == "skipped"
    skipped = case.find("skipped")
    assert skipped is not None
    assert "not guaranteed by this system" in skipped.attrib["message"]


def test_an_interrupted_run_is_an_error_even_without_checks() -> None:
    root = junit(sample.nothing_measured())
    assert result(cases(root, "leader")["run completed"]) == "error"
    assert root.attrib["errors"] == "1"


@pytest.mark.parametrize("build", [sample.leader_crash, sample.hostile, sample.nothing_measured])
def test_suite_counts_match_the_test_cases(build: object) -> None:
    root = junit(build())  # type: ignore[operator]
    for element, suites in [(root, list(root)), *((suite, [suite]) for suite in root)]:
        actual = [case for suite in suites for case in suite.findall("testcase")]
        assert element.attrib["tests"] == str(len(actual))
        totals = {"failures": "failure", "errors": "error"}
        if element is not root:
            totals["skipped"] = "skipped"
        for attribute, tag in totals.items():
            assert element.attrib[attribute] == str(sum(result(case) == tag for case in actual))


# Jenkins's xUnit plugin rejects a file with an attribute that its schema, junit-10.xsd, lacks.
ACCEPTED_ATTRIBUTES = {
    "testsuites": {"name", "time", "tests", "failures", "errors"},
    "testsuite": {"name", "time", "tests", "failures", "errors", "skipped", "timestamp"},
    "testcase": {"name", "time", "classname"},
    "property": {"name", "value"},
    **{tag: {"type", "message"} for tag in ("failure", "error", "skipped")},
    **{tag: set() for tag in ("properties", "system-out")},
}


@pytest.mark.parametrize("build", [sample.leader_crash, sample.hostile, sample.nothing_measured])
def test_every_element_has_only_attributes_that_jenkins_accepts(build: object) -> None:
    for element in junit(build()).iter():  # type: ignore[operator]
        assert element.attrib.keys() <= ACCEPTED_ATTRIBUTES[element.tag], element.tag


def table_rows(text: str) -> list[list[list[str]]]:
    """Return the tables of a Markdown text, as GitHub would split them into cells."""
    tables: list[list[list[str]]] = [[]]
    for line in text.splitlines():
        if line.startswith("|"):
            tables[-1].append(re.split(r"(?<!\\)\|", line)[1:-1])
        elif tables[-1]:
            tables.append([])
    return [table for table in tables if table]


@pytest.mark.long
@pytest.mark.parametrize("build", [sample.leader_crash, sample.hostile, sample.split_writers])
def test_every_table_row_has_as_many_columns_as_its_header(build: object) -> None:
    tables = table_rows(reports.markdown(build()))  # type: ignore[operator]
    assert len(tables) > 6
    for table in tables:
        assert {len(row) for row in table} == {len(table[0])}
        assert set("".join(table[1]).replace(" ", "")) <= {"-", ":"}


def test_markdown_escapes_markup_from_a_run() -> None:
    text = reports.markdown(sample.hostile())
    assert not re.search(r"(?<!\\)<(?!br>)", text)
    assert "\\<script\\>" in text
    assert "\x1b" not in text


def test_a_long_table_is_truncated_with_a_note() -> None:
    table = Table(["node"], [["n1"]] * 60, content="records")
    text = to_markdown(Document("Leases", [table]))
    assert f"report.html has {60 - RECORDS_MAX} more rows." in text
