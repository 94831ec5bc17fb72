"""Whatever a sheet tells the student to try has the stated outcome, with every twist.

Each test names its passage of the sheet by a pattern. It starts the lab as a student does, saves
the reference solution, and then runs the command or makes the change that the passage gives.
``test_every_exercise_has_a_test`` fails if a sheet has an exercise that no pattern matches.
"""

import os
import re
import shlex
import subprocess
import sys
import tomllib
from collections import defaultdict
from itertools import count
from pathlib import Path

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.cli.exit_codes import ExitCode
from replication.history import Outcome
from replication.history.files import read_history
from replication.lab.checking.graded_parts import check_lab, failure_reasons, total_points
from replication.lab.definition.catalogue import (
    ANSWERS,
    Task,
    apply_twist,
    constant_pattern,
    read_task,
)
from replication.lab.definition.check_files import import_starter
from replication.lab.definition.courses import course_of_student, find_lab, read_course
from replication.lab.definition.handout import write_new_course
from replication.lab.definition.sheets import render_sheet
from replication.lab.questions.sheet_answers import answers_from_sheet
from replication.lab.scripted import MEMBERS, ScriptedNode
from replication.lab.student_code.sandbox import sandbox
from replication.lab.student_code.sandboxed_runs import Source, serve_script_steps
from replication.plan.units import to_toml
from replication.protocol import SECOND_NS
from replication.report.storage.run_directory import read_findings
from tests.support.harness.small_suite import invoke
from tests.support.labs import (
    CODING_LABS,
    LABS,
    SOLUTIONS,
    alternatives,
    apply_edits,
    failures,
    known_bugs,
    read_solution,
)

NEW_LABS = (11, 12)  # those of ``lab new``
PLAIN = "plain"  # stands for the lab without a twist
CLOSING_SECTION = re.compile(
    r"^## (?:When you are done|To think about)\n(.*?)(?=^## |\Z)", re.M | re.S
)
COMMAND = re.compile(r"^ +(replication (?:simulate|live) .*)", re.MULTILINE)
REQUEST_TO_TRY = re.compile(
    r"(?:^|[.:?*] )(?:Then |Now )?(?:try|set|change|remove|disable|break|check your)\b", re.I
)
REFERENCE = re.compile(r"[A-Z][\w .]+ \d{4}, \*")
# These only ask the student to think, and state no outcome of a run.
QUESTIONS = {
    1: ["Which cluster pays for its design"],
    4: ["How far may two clocks drift apart"],
    6: ["Which configuration would you choose"],
}
PATTERNS = defaultdict(list)  # by the number of the lab


def twist_names(number):
    if number in NEW_LABS:
        return [PLAIN]
    lab = find_lab(str(number))
    names = [twist.name for twist in lab.twist]
    # An experiment with twists gives one to every student.
    return names if lab.is_experiment and names else [PLAIN, *names]


def exercise(numbers, *patterns):
    """Run a test for each twist of the labs. Its ``student`` has the matches of ``patterns``."""
    cases = []
    for number in numbers:
        PATTERNS[number] += patterns
        for twist in twist_names(number):
            cases.append(pytest.param((number, twist, patterns), id=f"{number}-{twist}"))
    parametrize = pytest.mark.parametrize("student", cases, indirect=True)
    return lambda test: pytest.mark.long(parametrize(test))


def with_twist(lab, text):
    """Return a solution that also meets the twist of ``lab``."""
    if lab.applied_twist is None:
        return text
    twists = tomllib.loads((SOLUTIONS / lab.name / "twists.toml").read_text())
    return apply_edits(text, twists[lab.applied_twist.name]["edits"])


def task_with(lab, twist):
    """Return the first assignment of ``lab`` that has the twist of that name."""
    if twist == PLAIN:
        return Task(lab.name, "ada")
    tasks = (Task(lab.name, "ada", f"course-{number}") for number in count())
    return next(task for task in tasks if task.twist(lab).name == twist)


class Student:
    """A student who has started and solved a lab in the working directory."""

    def __init__(self, patterns):
        self.task = read_task(Path())
        self.lab = course_of_student(Path(), self.task).lab_of(self.task)
        sheet = Path("README.md").read_text(encoding="utf-8")
        self.passages = [re.search(pattern, sheet) for pattern in patterns]
        assert all(self.passages), f"the sheet has changed: {patterns}"
        self.commands = [each[0] for each in self.passages if each[0].startswith("replication ")]
        self.file = Path(self.lab.file)
        self.runs = 0

    def edit(self, edits):
        self.file.write_text(apply_edits(self.file.read_text(), edits))

    def check(self):
        return check_lab(self.lab, self.task, Path())

    def run(self, command, exit_codes=(ExitCode.MET,)):
        """Run a command of the sheet, and keep its output and the folder of its runs."""
        self.runs += 1
        self.out = Path(f"runs-{self.runs}")
        words = [sys.executable, "-m", *shlex.split(command), "--workers=1", f"--out={self.out}"]
        environment = os.environ | {"COLUMNS": "100", "PYTHONIOENCODING": "utf-8"}
        done = subprocess.run(words, env=environment, capture_output=True, encoding="utf-8")
        assert done.returncode in exit_codes, done.stdout + done.stderr
        self.output = done.stdout

    def folders(self, side):
        """Return the folders of the last command's runs that have ``side``, by the run's name."""
        folders = {path.parent.resolve() for path in self.out.glob(f"*/{side}")}
        return {read_findings(folder).name: folder for folder in folders}

    def figures(self, side, metric):
        """Return a metric of the last command, by the name of the run."""
        runs = self.folders(side).items()
        return {name: metric_value(read_findings(run).sides[side], metric) for name, run in runs}


@pytest.fixture
def student(request, tmp_path, monkeypatch):
    number, twist, patterns = request.param
    if number in NEW_LABS:
        write_new_course(tmp_path / "mine")
        course = tmp_path / "mine"
    else:
        course = task_with(find_lab(str(number)), twist).course
    options = ("--student=ada", f"--course={course}")
    assert invoke("lab", "start", number, tmp_path / "work", *options).exit_code == 0
    monkeypatch.chdir(tmp_path / "work")
    student = Student(patterns)
    lab = student.lab
    assert (lab.applied_twist.name if lab.applied_twist else PLAIN) == twist
    if number in NEW_LABS and not lab.is_experiment:
        student.file.write_text((course / lab.name / "solution.py").read_text())
    elif not lab.is_experiment:
        student.file.write_text(with_twist(lab, read_solution(lab)))
    return student


def exercises_in(sheet):
    """Return the commands, the closing paragraphs, and other lines that ask to try something."""
    closing = "".join(CLOSING_SECTION.findall(sheet)).splitlines()
    requests = [line for line in sheet.splitlines() if REQUEST_TO_TRY.search(line)]
    lines = {line.strip() for line in (*COMMAND.findall(sheet), *closing, *requests)}
    return sorted(line for line in lines if line and not REFERENCE.match(line))


def untested(number, sheet):
    patterns = [*PATTERNS[number], *QUESTIONS.get(number, ())]
    return [line for line in exercises_in(sheet) if not any(re.search(p, line) for p in patterns)]


def test_every_exercise_has_a_test(tmp_path):
    write_new_course(tmp_path)
    built_in = {lab.name for lab in LABS}
    for lab in (*LABS, *(lab for lab in read_course(tmp_path).labs if lab.name not in built_in)):
        assert {twist.name for twist in lab.twist} <= {*twist_names(lab.number)}
        for variant in (lab, *(apply_twist(lab, twist) for twist in lab.twist)):
            for browser in (False, True):
                assert untested(lab.number, render_sheet(variant, browser=browser)) == [], lab.name


@pytest.mark.parametrize(
    ("heading", "text"),
    [
        ("## When you are done", "With one replica fewer, nothing happens."),
        ("## What to do", "It works. Now set R to 1, and it fails."),
        ("## What to do", "    replication simulate well.toml --set cluster.nodes=9"),
    ],
)
def test_a_new_exercise_is_noticed(heading, text):
    sheet = render_sheet(find_lab("5")).replace(heading, f"{heading}\n\n{text}")
    assert untested(5, sheet) == [text.strip()]


CODING = [*(lab.number for lab in CODING_LABS), 11]
OWN_CODE = r"--leader(?:less)? \w+:backend"


@pytest.mark.core_cases("5-quick writes")
@exercise(
    CODING,
    rf"replication simulate \S+ --side \w+ {OWN_CODE}(?m:$)",
    rf"replication live \S+ {OWN_CODE}(?m:$)",
)
def test_commands_for_debugging_run_the_solution(student):
    simulate, live = student.commands
    student.run(f"{simulate} --seed 1")
    [run] = student.folders(student.lab.side).values()
    assert any(
        each.outcome is Outcome.OK for each in read_history(run / student.lab.side).operations
    )
    # The command prints the page's address once it has loaded the scenario and the protocol.
    words = [sys.executable, "-m", *shlex.split(live), "--no-browser", "--port=0"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, encoding="utf-8") as server:
        try:
            assert server.stdout.readline().startswith("http://")
        finally:
            server.terminate()


@pytest.mark.core_cases("4-a small machine")
@exercise(
    [1, 4, 6, 10, 12],
    r"replication simulate (?:leader-crash:blind-writes|async-loses-writes|sloppy-stale"
    r"|wan-three-regions|(?:table|seats|carts|quorums|failover|partition).toml)"
    r"(?: --side \w+)? --seed \S+(?: --brief)?(?m:$)",
)
def test_commands_print_the_figures_that_earn_full_points(student, tmp_path):
    """``test_quorums_and_failover.py`` also tests what lab 12 says about its figures."""
    is_new = student.lab.number in NEW_LABS
    course = read_course(tmp_path / "mine") if is_new else course_of_student(Path(), student.task)
    lab = course.lab_of(student.task)
    copied = answers_from_sheet(course, lab, student.task)
    assert copied.problems == []
    Path(ANSWERS).write_text(to_toml(copied.answers), encoding="utf-8")
    numbers = [number for number, part in enumerate(lab.part, 1) if part.question]
    results = [check_lab(lab, student.task, Path(), only=number)[number - 1] for number in numbers]
    score, points = total_points(results)
    assert score == points > 0


VIOLATIONS = "findings.linearizability.violations"


@pytest.mark.extended
@exercise(
    [1],
    r"replication simulate .* --control",
    r"replication simulate .*read_before_write=true",
    "When does the first anomaly occur, and when does the node crash",
    "lets each client read a key before it writes it. Which violations remain",
)
def test_anomalies_need_no_crash_and_some_remain_if_clients_read_first(student):
    with_control, reading_first = student.commands
    student.run(with_control)
    crash, control = student.figures("leaderless", VIOLATIONS).values()
    assert min(crash, control) > 0.9 * max(crash, control) > 0
    assert {*student.figures("leader", VIOLATIONS).values()} == {0}
    for run in student.folders("leaderless").values():
        first = read_findings(run).sides["leaderless"].findings["linearizability"].witnesses[0]
        operations = read_history(run / "leaderless").operations
        times_ns = [each.complete_ns for each in operations if each.index in first.operations]
        assert max(times_ns) < 2.5 * SECOND_NS
    student.run(reading_first)
    [remaining] = student.figures("leaderless", VIOLATIONS).values()
    assert 0 < remaining < crash / 10


@pytest.mark.core_cases("2-a witness")
@exercise(
    [2],
    'The isolated leader still believes .* find the "(.*)" under the second fault',
    r"replication simulate crash.toml .* --full",
    "The old leader serves their reads, although the majority has elected a new one",
)
def test_isolated_leader_answers_its_clients(student):
    student.run(student.commands[0])
    assert re.search(rf"{student.passages[0][1]}\n +reads failed +0 of [1-9]", student.output)
    [run] = student.folders("leader").values()
    servers = {
        each.node
        for each in read_history(run / "leader").operations
        if each.outcome is Outcome.OK and 4 * SECOND_NS < each.complete_ns < 4.5 * SECOND_NS
    }
    assert len(servers) == 2


def known_edits(lab, name):
    [edits] = [bug.edits for bug in known_bugs() if (bug.lab.name, bug.name) == (lab.name, name)]
    return edits


@pytest.mark.extended
@exercise([3], "Remove the rule that a leader commits only entries of its own term")
def test_committing_an_earlier_term_passes_the_scenarios_with_a_crash_or_a_partition(student):
    student.edit(known_edits(student.lab, "commits_an_old_term"))
    results = student.check()
    assert [result.score > 0 for result in results if result.part.scenario] == [True] * 3
    [failure] = [result.failure for result in results if result.failure]
    assert "is leader in term 3 and committed an entry of term 2" in failure.message


SMALLER_QUORUM = r"Set ([WR]) to (\d), so that R \+ W = N, and check again"
NO_OVERLAP = r"\d \+ \d is not more than 5|Quorums of these sizes need not overlap"


def with_smaller_quorum(student, text):
    name, size = student.passages[0].groups()
    text = constant_pattern(name).sub(rf"\g<1>{size}", text)
    assert sum(int(constant_pattern(each).search(text)[2]) for each in "WR") == len(MEMBERS)
    return text


@pytest.mark.core_cases("5-quick writes")
@exercise([5], SMALLER_QUORUM)
def test_check_fails_with_quorums_that_need_not_overlap(student):
    student.file.write_text(with_smaller_quorum(student, student.file.read_text()))
    found = [result.failure for result in student.check() if result.failure]
    assert found
    for failure in found:
        # A script counts the quorums, and a scenario finds a read that missed the write quorum.
        reason = " ".join([failure.message, *failure.causes])
        assert re.search(f"{NO_OVERLAP}|None of the queried replicas had acknowledged", reason)


@pytest.mark.extended
@exercise([5], SMALLER_QUORUM)
def test_differently_written_solutions_fail_with_those_quorums_too(student):
    for path in alternatives(student.lab):
        text = with_smaller_quorum(student, with_twist(student.lab, path.read_text()))
        _, failure = next(failures(student.lab, text, student.task))
        assert re.search(NO_OVERLAP, failure.message), path.name


@pytest.mark.extended
@exercise(
    [6],
    r"replication simulate .* --control",
    r"Why does R \+ W ≤ N cause hardly any stale reads there",
)
def test_small_quorums_have_hardly_any_stale_reads_without_faults(student):
    student.run(student.commands[0])
    stale = student.figures("leaderless", "stale-reads")
    for variant in ("n3-w1-r1", "n3-w2-r1"):
        faulty, control = (stale[name] for name in sorted(stale) if variant in name)
        assert control < faulty / 5, stale


@pytest.mark.extended
@exercise(
    [6],
    r"replication simulate table.toml .* --brief(?m:$)",
    r"replication simulate sloppy-stale .* --brief",
    "The report of each command also shows latencies, and during which fault requests failed",
)
def test_reports_show_latencies_and_when_requests_failed(student):
    for command in student.commands:
        student.run(command)
        [page] = re.findall(r"^Report: (.*)", student.output, re.MULTILINE)
        text = " ".join(re.sub("<[^>]*>", " ", Path(page).read_text(encoding="utf-8")).split())
        assert re.search(r"Fault \d, .* writes failed .* median write [\d.]+ ms", text)


@exercise([7], "an item that was removed from a cart can reappear. Find an order")
def test_removed_item_reappears_if_another_client_writes_concurrently(student):
    source = Source(student.lab.file, student.file.read_text())
    with sandbox(serve_script_steps, source, MEMBERS) as process:
        node = ScriptedNode(process, import_starter(student.lab))
        node.reset()
        node.put("cart", b"milk eggs")
        (first, _), (second, _) = node.get("cart"), node.get("cart")
        removal, _ = node.put("cart", b"eggs", after=first)
        assert node.has_succeeded(removal)
        assert [value.data for value in node.values["cart"]] == [b"eggs"]
        node.put("cart", b"milk eggs tea", after=second)
        assert {value.data for value in node.values["cart"]} == {b"eggs", b"milk eggs tea"}


@pytest.mark.extended
@exercise(
    [8],
    "replication simulate sloppy-stale .*",
    r"a read can miss an acknowledged write although R \+ W > N",
)
def test_only_the_sloppy_quorum_has_stale_reads(student):
    student.run(student.commands[0])
    stale = student.figures("leaderless", "stale-reads")
    assert [name for name in stale if stale[name]] == ["sloppy-stale:sloppy"], stale
    assert re.search(rf"Stale reads +{max(stale.values()):.0f} ", student.output)


@pytest.mark.extended
@exercise([9], "Check your code, and read why deleted keys come back")
def test_check_explains_why_deleted_keys_come_back(student):
    student.edit(known_edits(student.lab, "forgets_deletes"))
    failed = [result for result in student.check() if result.failure]
    assert "Deleted keys stay deleted" in [result.part.name for result in failed]
    reason = " ".join(failure_reasons(failed[0]))
    assert re.search("tombstone.* old value", reason), reason


@pytest.mark.extended
@exercise(
    [9],
    "replication simulate .*nodes=40",
    "replication simulate .*nodes=80",
    "Run your code on 40 replicas, and then on 80",
    "limit on messages is meant for 20 replicas.* How do the numbers of stale reads and messages",
)
def test_messages_grow_with_the_cluster_and_only_their_limit_fails(student):
    messages = []
    for command in student.commands:
        student.run(command, exit_codes=[ExitCode.MET, ExitCode.VIOLATED])
        assert all("messages" in line for line in re.findall("✘.*", student.output))
        assert re.search(r"Stale reads, expected below \d+ +\d", student.output)
        messages += student.figures("leaderless", "messages").values()
    assert 1.5 < messages[1] / messages[0] < 2.5


QUICK = r"replication simulate quick --nodes 5 --seed \S+ --fault \S+"
GUESSED_ROWS = {
    "  (?:in a region far|across regions)": r"\d+ ms",
    "Node crashes": r"\d+ ms|[\d.]+ s|none",
    "Node's network is slow": r"[\d.]+ ms",
    "Node is isolated": "yes|no|some keys",
    "  stale reads": r"none|[\d.]+ %",
    "Clients update the same keys": r"[\d.]+ %",
}


def assert_table_has_a_row_for_each_guess(output, *, has_small_messages=False):
    for row, figure in GUESSED_ROWS.items():
        if has_small_messages and re.search("region|slow", row):
            assert re.search(rf"^{row}.*  all fail +({figure})$", output, re.MULTILINE), output
            continue
        assert re.search(rf"^{row}.*?(  +({figure})){{2}}", output, re.MULTILINE), output


@pytest.mark.extended
@pytest.mark.parametrize("quorums", twist_names(5))
@exercise([10], rf"{QUICK} --leader log:backend --leaderless quorum:backend")
def test_own_protocols_run_side_by_side_with_the_twists_of_their_labs(student, quorums):
    course = task_with(find_lab("5"), quorums).course
    for lab in (find_lab("3"), find_lab("5")):
        assigned = Task(lab.name, "ada", course).assigned(lab)
        Path(lab.file).write_text(with_twist(assigned, read_solution(lab)))
    student.run(student.commands[0])
    assert "Log and Quorum" in student.output
    # As the sheet says, three entries per round trip are too few for a long or slow link.
    is_limited = "[:3]" in Path("log.py").read_text()
    assert_table_has_a_row_for_each_guess(student.output, has_small_messages=is_limited)
    assert re.search("compare-and-set +all fail +all fail", student.output)


@pytest.mark.extended
@exercise(
    [10],
    rf"{QUICK} --set w=2 --set r=2",
    rf"{QUICK} (--leader log:backend) (--leaderless quorum:backend)",
    r"for the built-in Dynamo, take the column (\S+)\.",
)
def test_built_in_systems_take_the_place_of_missing_solutions(student):
    built_in, own = student.commands
    without_log, without_quorum = (own.replace(each, "") for each in student.passages[1].groups())
    for lab in (find_lab("3"), find_lab("5")):
        Path(lab.file).write_text(read_solution(lab))
    for command, systems in (
        (built_in, "Raft and Dynamo"),
        (without_log, "Raft and Quorum"),
        (without_quorum, "Log and Dynamo"),
    ):
        student.run(command)
        assert systems in student.output
        assert_table_has_a_row_for_each_guess(student.output)
        assert (f"Dynamo {student.passages[2][1]}" in student.output) == ("Dynamo" in systems)


@pytest.mark.extended
@exercise(
    [10],
    "replication simulate majority-lost .*",
    "a quorum store can fail most writes without an outage",
)
def test_strict_quorum_fails_most_writes_without_a_long_outage(student):
    student.run(student.commands[0])
    acknowledged = student.figures("leaderless", "fault-writes-acknowledged")["majority-lost:safe"]
    dynamo_ns, raft_ns = (
        student.figures(side, "write-outage")["majority-lost:safe"]
        for side in ("leaderless", "leader")
    )
    assert 0 < acknowledged < 0.5
    assert dynamo_ns < raft_ns / 4
