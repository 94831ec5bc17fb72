"""Suite files: what is accepted, and how errors are reported."""

import pytest

from replication.errors import ConfigError
from replication.experiments.suite.definition.load import load_suite, suite_of_scenarios
from replication.experiments.suite.definition.schema import SIDES
from replication.plan.load import find_suite, list_scenarios, load_scenario, shipped_suites
from tests.support.harness.small_suite import SUITE


@pytest.mark.long
def test_the_comparison_has_the_eight_rows_with_a_claim_for_each_side():
    sections = [
        section for section in load_suite(find_suite("comparison")).section if section.claim
    ]
    assert [section.title for section in sections] == [
        *("Write bottleneck", "Read performance", "Consistency", "Conflict handling", "Failover"),
        *("Complexity", "Example systems", "Use case", "Latency across regions"),
    ]
    assert all(
        section.chart and {c.side for c in section.claim} == {*SIDES} for section in sections[:8]
    )
    # Its claims come from documentation, so no run could support a finding.
    assert [section.title for section in sections if not section.finding] == ["Example systems"]


def test_suites_are_not_scenarios():
    assert set(shipped_suites()) == {"quick", "comparison", "conflicts", "failover", "capacity"}
    assert not set(shipped_suites()) & {scenario.name for scenario in list_scenarios()}
    with pytest.raises(ConfigError, match="failover is a suite"):
        load_scenario("failover")
    with pytest.raises(ConfigError, match="run it by itself"):
        suite_of_scenarios(["steady", "failover"], control=False)


def test_a_suite_without_sections_shows_the_metrics_of_its_scenarios(suite_file):
    text = '\ufeffsuite = 1\r\n[[experiment]]\r\nname = "a"\r\nscenario = "crash.toml"\r\n'
    suite_file.write_text(text, encoding="utf-8")
    [section] = load_suite(find_suite(str(suite_file))).section
    assert (section.title, [*section.columns]) == ("What does a crash cost?", ["write-outage"])


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("suite = 1", "suite = 2", "mine.toml: suite: "),
        ("seeds = 2", "seeds = 0", "mine.toml: seeds: "),
        ("seeds = 2", "sedes = 2", "seeds"),
        ('"crash.toml"', '"leader-crsh"', 'did you mean "leader-crash"'),
        ('"crash.toml"', '"shopping-cart"', 'select one, such as "shopping-cart:lww"'),
        ('name = "w2"', 'name = "leader"', '"leader" is used twice'),
        ('name = "w2"\nside = "leaderless"', 'name = "w2"', "variant[2]"),
        ("{crash.leader.write-outage}", "{crash.leeder.write-outage}", "crash.leader"),
        ("{crash.leader.write-outage}", "{outage}", "is not a reference"),
        ("{crash.leader.lost-writes}", "{crash.leader.lost-write}", "lost-writes"),
        ("crash.w2.elected > 0", "crash.w2.elected is 0", "is not a condition"),
        ("control = true", "", "has no control run"),
        ('\nof = ["crash"]', '\nof = ["crush"]', 'no experiment or variant "crush"'),
        ('metric = "write-outage", ', "", "result[1]"),
    ],
)
def test_an_error_names_its_place_or_its_cure(suite_file, old, new, message):
    assert old in SUITE
    suite_file.write_text(SUITE.replace(old, new))
    with pytest.raises(ConfigError) as raised:
        load_suite(suite_file)
    assert message in "\n".join(raised.value.problems)


@pytest.mark.parametrize(
    ("figure", "problem"),
    [
        ('kind = "grid", column = [{}], row = [{ of = ["e.leader"], text = ["", ""] }]', "1 text"),
        (
            'kind = "grid", column = [{}], '
            'row = [{ of = ["e.leader"], text = ["a"], metric = "messages" }]',
            "either a metric or a text",
        ),
        ('kind = "bars", row = [{ of = ["e.leader"], text = ["a"] }]', "grid"),
    ],
)
def test_a_row_has_one_content(tmp_path, figure, problem):
    text = f"suite = 1\nfigure = {{ {figure} }}\n"
    text += 'experiment = [{ name = "e", scenario = "single-fault:leader-crash" }]'
    (tmp_path / "mine.toml").write_text(text)
    with pytest.raises(ConfigError, match=problem):
        load_suite(tmp_path / "mine.toml")
