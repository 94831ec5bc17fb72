"""Answers the questions of an experiment as a student does: with the commands on its sheet."""

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import measure_problem
from replication.errors import ConfigError
from replication.history.files import read_history
from replication.lab.answers import metric_name, read_answer
from replication.lab.catalogue import Lab, Part, Question
from replication.lab.experiments import graded_runs, shared_variant, with_scenario_path
from replication.lab.sheets import SEED, render_sheet
from replication.module_path import child_environment
from replication.plan.load import load_scenario, split_variant
from replication.protocol import Family
from replication.report.storage.run_directory import read_findings

_COMMAND = re.compile(r"replication simulate ((?:\\\n|[^`\n])*)")
_RUNS = "runs"
_EXIT_CODES_WITH_RESULTS = (0, 1, 3)  # valid, violated and unknown


def answers_from_sheet(lab: Lab, seed: int) -> dict[str, str | list[str]]:
    """Return the answer to each question. Raises ConfigError if its command gives no such result.

    That command is the first with the question's scenario and side and the student's seed. If the
    sheet has none, it is the one that ``lab check`` suggests.
    """
    answers: dict[str, str | list[str]] = {}
    with TemporaryDirectory() as temporary:
        folders: dict[tuple[str, ...], Path] = {}
        for question in (question for part in lab.part for question in part.question):
            if question.needs:
                answers[question.name] = question.side
                continue
            place = f'{lab.name}: the question "{question.name}"'
            if problem := measure_problem(metric_name(question)):
                raise ConfigError([f"{place}: {problem}"])
            arguments = tuple(word.replace(SEED, str(seed)) for word in _command_of(question, lab))
            if arguments not in folders:
                folders[arguments] = Path(temporary, str(len(folders)))
                _simulate(lab, arguments, folders[arguments])
            found = _find_side(with_scenario_path(question, lab), folders[arguments] / _RUNS)
            if found is None:
                command = f"replication simulate {shlex.join(arguments)}"
                problem = f"`{command}` has no {question.side} side of {question.scenario}"
                raise ConfigError([f"{place}: {problem}"])
            side, folder = found
            answers[question.name] = read_answer(question, side, read_history(folder))
    return answers


def _command_of(question: Question, lab: Lab) -> Sequence[str]:
    [suggested] = graded_runs(lab, Part(question.name, 1, question=(question,)), Path())
    sources = {question.scenario, suggested[0]}
    for words in _sheet_commands(lab):
        sides = re.findall(r"--side[ =](\S+)", " ".join(words))
        has_side = not sides or sides[-1] == question.side
        # The students' own protocols and control runs are for other steps of the sheet.
        is_other_step = any(word == "--control" or word.endswith(":backend") for word in words)
        has_scenario = any(word.removeprefix("./") in sources for word in words)
        if has_scenario and has_side and not is_other_step:
            return words
    return (*suggested, "--seed", SEED)


def _sheet_commands(lab: Lab) -> Iterator[list[str]]:
    """Yield the arguments of each ``simulate`` command that has the student's seed."""
    for text in _COMMAND.findall(render_sheet(lab)):
        try:
            words = shlex.split(text.replace("\\\n", " "), comments=True)
        except ValueError:
            continue  # it is a sentence with an apostrophe
        if any(SEED in word for word in words):
            yield words


def _simulate(lab: Lab, arguments: Sequence[str], folder: Path) -> None:
    """Run the command in a new ``folder``, which gets the lab's scenario files."""
    folder.mkdir()
    for question in (question for part in lab.part for question in part.question):
        if path := lab.find(split_variant(question.scenario)[0]):
            (folder / path.name).write_bytes(path.read_bytes())
    done = subprocess.run(
        [sys.executable, "-m", "replication", "simulate", *arguments, "--out", _RUNS],
        cwd=folder,
        env=child_environment(),
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
    if done.returncode not in _EXIT_CODES_WITH_RESULTS or not (folder / _RUNS).is_dir():
        command = f"replication simulate {shlex.join(arguments)}"
        raise ConfigError([f"{lab.name}: `{command}` failed: {' '.join(done.stderr.split())}"])


def _find_side(question: Question, runs: Path) -> tuple[SideFindings, Path] | None:
    """Return the findings of the question's side, and the folder of its history."""
    by_name = {}
    for folder in runs.glob(f"*/{question.side}"):
        findings = read_findings(folder.parent)
        by_name[findings.name] = findings.sides[question.side], folder
    name = load_scenario(question.scenario).name
    if name not in by_name:
        name = shared_variant(question.scenario, Family(question.side)).scenario.name
    return by_name.get(name)
