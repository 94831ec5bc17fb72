"""The manual's measured figures pool every execution, and its prose agrees with them."""

import shutil
from copy import deepcopy
from pathlib import Path
from types import SimpleNamespace

import pytest

from replication.experiments.built_in.overview import rows
from replication.experiments.suite.definition.references import parse_condition
from tests.benchmarks.rounds import describe_rounds, format_rounds
from tests.support import published, release_figures
from tests.support.harness.sentences import chosen_results
from tests.support.harness.suites import shipped_suite
from tests.support.published import BENCHMARKS, GUIDE, README, Execution, read_stored, render_pages
from tests.support.published_pooled import (
    STATEMENTS,
    check_statements,
    format_cell,
    needed_references,
)
from tests.support.published_quick import ANSWER, check_quick, median_position, name_of
from tests.support.release_figures import SEEDS

STORED = read_stored()


def summaries_with(*figures, name="figure"):
    return [{"figures": {name: [*figure]} if figure else {}} for figure in figures]


def rates(*values):
    return [(value, f"{value:,}/s", "") for value in values]


@pytest.mark.parametrize(
    ("figures", "text"),
    [
        (rates(7200, 11000, 970, 6900, 8000), "7,200/s (970 to 11,000)"),
        (rates(500, 500, 500, 500, 500), "500/s"),
        ([(n, str(n), f" of {60 + n}") for n in (9, 12, 0, 10, 11)], "10 of 70 (0 to 12)"),
        ([(0, "none", "")] * 4 + [(90, "90 ms", "")], "none (none to 90 ms)"),
        ([(900, "900 ms", "")] * 3 + [(1200, "1.2 s", "")] * 2, "900 ms (900 ms to 1.2 s)"),
        ([*rates(1, 2, 3, 4), (9, "at least 9/s", "")], "3/s (1/s to at least 9/s)"),
        ([*rates(1, 2, 3, 4), None], "1/s to 4/s (unknown in 1 of 5 repetitions)"),
        ([None] * 5, "unknown in 5 of 5 repetitions"),
    ],
)
def test_a_cell_has_the_median_and_the_range_of_all_executions(figures, text):
    assert format_cell(summaries_with(*figures), "figure") == text


def test_a_benchmarks_figure_has_the_median_and_the_range_of_its_rounds():
    assert format_rounds([2.04, 9.0, 1.9, 2.4, 1.96], ".1f", " s") == "2.0 s (1.9 to 9.0)"


def test_the_sample_is_the_execution_with_the_median_latency():
    assert median_position(summaries_with(*rates(3, 9, 1, 4, 5), name=name_of(rows.WRITE, 0))) == 3


@pytest.mark.parametrize(
    ("suite", "text"),
    [(suite, text) for suite, own in STATEMENTS.items() for each in own.values() for text in each],
)
def test_one_contrary_execution_stops_the_publication(suite, text):
    condition, contrary = parse_condition(text), deepcopy(STORED["executions"][suite][0])
    figure = contrary["figures"][f"{condition.left.case_id}.{condition.left.metric}"]
    figure[0] = 0 if condition.comparison == ">" else 1
    with pytest.raises(SystemExit, match="does not support"):
        check_statements(suite, [*STORED["executions"][suite], contrary])


@pytest.mark.parametrize("sentence", ANSWER)
def test_an_execution_of_quick_that_lacks_a_sentence_stops_the_publication(sentence):
    contrary = deepcopy(STORED["executions"]["quick"][0])
    contrary["answer"].remove(sentence)
    with pytest.raises(SystemExit, match="does not support"):
        check_quick([*STORED["executions"]["quick"], contrary])


@pytest.mark.parametrize("part", ["quick", "capacity", "comparison"])
@pytest.mark.parametrize("seeds", [(1, 2, 3, 4), (1, 2, 3, 4, 4)])
def test_fewer_than_five_executions_are_refused(part, seeds):
    executions = [Execution(f"--seed {seed}", Path("unread")) for seed in seeds]
    with pytest.raises(SystemExit, match="needs 5 executions"):
        published.publish_measurements({part: executions})


@pytest.mark.parametrize("rounds", [3, 5])
def test_a_benchmark_needs_five_rounds(rounds, tmp_path):
    lines = ["| a |", "|---|", "| 1 |", "", describe_rounds(rounds)]
    (output := tmp_path / "output.txt").write_text("\n".join([*lines, "", "a remark"]))
    if rounds == 5:
        assert published.benchmark_lines(Execution("script", output)) == lines
    else:
        with pytest.raises(SystemExit, match="needs 5 rounds"):
            published.benchmark_lines(Execution("script", output))


def test_the_pages_take_their_rates_and_durations_from_the_stored_executions():
    stored = deepcopy(STORED)
    summaries = [deepcopy(stored["executions"]["capacity"][0]) for _ in SEEDS]
    for summary, figure in zip(summaries, rates(30, 10, 50, 20, 40), strict=True):
        summary["figures"]["paired-writes.leader.throughput"] = figure
    stored["executions"]["capacity"], stored["minutes"]["comparison"] = summaries, 17
    pages = render_pages(stored)
    assert "`replication compare` (about 17 min)" in pages[README]
    assert all("30/s (10 to 50)" in pages[page] for page in (README, GUIDE / "throughput.md"))


@pytest.mark.long
@pytest.mark.parametrize(
    ("suite", "page", "phrases"),
    [
        ("capacity", README, [("paired-writes.leader", "cpu-share", "{} of a core")]),
        (
            "capacity",
            GUIDE / "throughput.md",
            [
                ("paired-writes.leader", "cpu-share", "{} of a core"),
                ("paired-writes.leader", "slice-load", "| {} |"),
                ("writes.leader", "objective", "With {},"),
            ],
        ),
    ],
    ids=["headline", "capacity"],
)
def test_a_page_names_the_settings_of_its_experiments(suite, page, phrases):
    results, text = chosen_results(suite), page.read_text(encoding="utf-8")
    for case_id, setting, phrase in phrases:
        assert phrase.format(results.cases[case_id].setup[setting]) in text
    assert {".".join(name.split(".")[:2]) for name in needed_references(suite)} <= {*results.cases}


def test_no_two_executions_of_the_comparison_share_a_seed():
    experiments = shipped_suite("comparison").experiment
    tables = [*experiments, *(variant for each in experiments for variant in each.variants)]
    repetitions = max(table.repetitions or 1 for table in tables)
    seeds = [seed + offset for seed in SEEDS for offset in range(repetitions)]
    assert len({*seeds}) == len(seeds)


class Machine:
    """Takes the place of the commands. A suite lacks runs while the machine is busy."""

    def __init__(self):
        self.commands, self.suites, self.publications = [], {}, []
        self.is_busy, self.exit_code = False, 0

    def run(self, command, cwd, output):
        self.commands.append(command)
        output.write_text("")
        if command.startswith("replication"):
            (folder := cwd / "runs/latest").mkdir(parents=True, exist_ok=True)
            (folder / "suite.json").write_text("")
            (folder / "page.json").write_text("")
            state = {"missing": int(self.is_busy), "has_sections": "--full" in command}
            self.suites[folder] = SimpleNamespace(**state)
        return self.exit_code, 600.0 if "--resume" in command else 60.0


@pytest.fixture
def machine(monkeypatch):
    machine = Machine()
    monkeypatch.setattr(release_figures, "run_command", machine.run)
    monkeypatch.setattr(release_figures, "read_results", machine.suites.__getitem__)
    monkeypatch.setattr(release_figures, "read_report", machine.suites.__getitem__)
    monkeypatch.setattr(release_figures, "publish_measurements", machine.publications.append)
    return machine


def test_a_second_call_repeats_nothing_and_publishes_the_same_executions(machine, tmp_path):
    release_figures.main([str(tmp_path), "quick"])
    release_figures.main([str(tmp_path)])
    commands = [*machine.commands]
    release_figures.main([str(tmp_path)])
    assert machine.commands == commands
    started = [command for command in commands if "--resume" not in command]
    assert sorted(started) == sorted(c for own in release_figures.COMMANDS.values() for c in own)
    assert commands.count("replication compare --resume --full") == len(SEEDS)
    first, second, third = machine.publications
    assert first["quick"] == second["quick"]
    assert second == third
    assert {execution.seconds for execution in third["comparison"]} == {60}


@pytest.mark.parametrize("exit_code", [1, 3])
def test_a_finished_suite_is_kept_whatever_its_verdict(machine, tmp_path, exit_code):
    machine.exit_code = exit_code
    release_figures.main([str(tmp_path), "quick"])
    assert len(machine.commands) == len(machine.publications[0]["quick"]) == len(SEEDS)


def test_a_suite_of_a_busy_machine_is_resumed_and_has_no_duration(machine, tmp_path):
    release_figures.main([str(tmp_path), "quick"])
    shutil.rmtree(tmp_path / "quick-2")
    machine.is_busy = True
    with pytest.raises(SystemExit):
        release_figures.main([str(tmp_path), "quick"])
    assert len(machine.publications) == 1
    machine.is_busy, machine.commands = False, []
    release_figures.main([str(tmp_path), "quick"])
    assert machine.commands == ["replication compare --resume"]
    assert [each.seconds for each in machine.publications[1]["quick"]] == [60, None, 60, 60, 60]


def test_a_failed_benchmark_runs_again_and_does_not_stop_the_other_parts(machine, tmp_path):
    machine.exit_code = 1
    with pytest.raises(SystemExit):
        release_figures.main([str(tmp_path), "benchmarks", "conflicts"])
    machine.exit_code, machine.commands = 0, []
    release_figures.main([str(tmp_path), "benchmarks"])
    assert machine.commands == [*BENCHMARKS.values()]
    assert [[*parts] for parts in machine.publications] == [["conflicts"], ["benchmarks"]]
