"""``replication check`` against brute force, from the file to the exit code.

``CHECK_HISTORIES=20000 pytest -m long -s FILE`` checks more histories, and prints the counts.
"""

import json
import re
import shlex
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from replication.cli import main
from tests.support.history_files import (
    KINDS,
    OK,
    QUEUES,
    Case,
    history_count,
    random_case,
    write_case,
)
from tests.support.oracles.history_files import (
    OBJECT_CHAINS,
    STRONGEST,
    TRANSACTION_CHAIN,
    default_initial,
    holds,
    is_written_elsewhere,
    possible_initials,
    rewrites,
)

PASS, FAIL, UNDECIDED = 0, 1, 3
SUGGESTION = re.compile(r"there is no violation with another initial state: --initial (.*)")


@dataclass
class Run:
    """One call of the command, with its exit code and verdict line."""

    level: str
    initial: str | None
    code: int
    line: str
    is_final: bool  # False if the output says that another initial state may explain a violation


def check(case: Case, path: Path, level: str, initial: str | None, name_level: bool = True) -> Run:
    """Run the command, and assert that brute force does not refute its verdict."""
    options = ["--model", case.kind] if needs_model(case) else []
    options += ["--level", level] if name_level or level not in STRONGEST else []
    options += [] if initial is None else ["--initial", initial]
    result = CliRunner().invoke(main, ["check", str(path), *options])
    context = f"{shlex.join(options)}\n{path.read_text()}\n{result.output}"
    assert result.exit_code in (PASS, FAIL, UNDECIDED), context
    is_final = "another initial state was not ruled out" not in result.output
    run = Run(level, initial, result.exit_code, result.output.splitlines()[0], is_final)
    is_in_doubt = initial is None and is_written_elsewhere(case, default_initial(case))
    assert not (is_in_doubt and run.code == PASS), context
    if run.code == UNDECIDED:
        assert level not in STRONGEST or not has_results(case) or is_in_doubt, context
        return run
    verdicts = (holds(case, level, state) for state in initial_states(case, run))
    if run.code == PASS:
        assert any(verdict is not False for verdict in verdicts), context
    else:
        assert not any(verdicts), context
    return run


def needs_model(case: Case) -> bool:
    """Return whether the operations alone would suggest another model."""
    return case.kind == "fifo-queue" or (case.kind == "set" and not has_results(case))


def has_results(case: Case) -> bool:
    return any(
        op.outcome == OK and (step.has_result or step.name == "cas")
        for op in case.ops
        for step in op.steps
    )


def initial_states(case: Case, run: Run) -> list[dict[str, object]]:
    """Return the initial states that the options and the stated assumptions of ``run`` allow."""
    if run.initial is None:
        state = default_initial(case)
        is_assumed = any(value != case.empty for value in state.values())
        assert ("assumed to be the initial value" in run.line) is is_assumed, (case, run)
        return [state]
    if run.initial == "unknown":
        is_restricted = "assuming that no initial value is written again" in run.line
        return [
            state
            for state in possible_initials(case)
            if not (is_restricted and rewrites(case, state))
        ]
    given = json.loads(run.initial)
    values = given if isinstance(given, dict) else dict.fromkeys(case.keys, given)
    return [
        {
            key: tuple(value)
            if isinstance(value := values.get(key), list)
            else value
            if value is not None
            else case.empty
            for key in case.keys
        }
    ]


def check_properties(seed: int, directory: Path, counts: Counter[str]) -> None:
    """Check one random history with two levels and two initial states."""
    rng = Random(seed)
    case = random_case(rng)
    path = write_case(case, directory, rng)
    chain = TRANSACTION_CHAIN if case.is_transactional else rng.choice(OBJECT_CHAINS)
    stronger = 0 if rng.random() < 0.6 or case.kind in QUEUES else rng.randrange(len(chain) - 1)
    correct = json.dumps(case.initial)
    initial = rng.choice((None, None, "unknown", "unknown", "{}", correct))
    strong = check(case, path, chain[stronger], initial, rng.random() < 0.5)
    weak = check(case, path, rng.choice(chain[stronger + 1 :]), initial)
    assert (strong.code, weak.code) != (PASS, FAIL), "a stronger level passes, a weaker one fails"
    for run in (strong, weak):
        counts[f"{case.kind} {run.code}"] += 1
        counts[f"{run.level} {run.code}"] += 1
    failed = weak if weak.code == FAIL and rng.random() < 0.5 else strong
    if failed.code != FAIL:
        return
    if path.suffix == ".edn":  # Elle's format defines the initial state
        assert not SUGGESTION.search(failed.line), (case, failed)
    elif suggested := SUGGESTION.search(failed.line):
        counts["suggested"] += 1
        (option,) = shlex.split(suggested[1])
        assert check(case, path, failed.level, option).code == PASS, (case, failed)
    elif initial != correct and not is_excused(case, failed):
        counts["informed"] += 1
        informed = check(case, path, failed.level, correct)
        assert informed.code != PASS or not failed.is_final, (
            f"the correct initial state hides a violation: {case, failed}"
        )


def is_excused(case: Case, run: Run) -> bool:
    """Return whether the verdict rests on a documented assumption that the store did not meet."""
    if (run.level not in STRONGEST or case.kind in QUEUES) and rewrites(case, case.initial):
        return True
    return run.initial is None and any(
        value not in (case.empty, case.initial[key]) for key, value in default_initial(case).items()
    )


def test_no_verdict_contradicts_brute_force_in_two_histories(tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in (40, 41):
        check_properties(seed, tmp_path, counts)
    assert any(name.endswith((f" {PASS}", f" {FAIL}")) for name in counts), counts


@pytest.mark.long
def test_no_verdict_contradicts_brute_force(tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in range(40):
        check_properties(seed, tmp_path, counts)
    assert min(counts[f"linearizable {PASS}"], counts[f"linearizable {FAIL}"]) > 2, counts


@pytest.mark.extended
def test_no_verdict_contradicts_brute_force_in_many_histories(tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in range(1_000, 1_000 + history_count(400)):
        check_properties(seed, tmp_path, counts)
    print(sorted(counts.items()))
    for name in (*KINDS, *TRANSACTION_CHAIN, *OBJECT_CHAINS[0], *OBJECT_CHAINS[1]):
        assert min(counts[f"{name} {PASS}"], counts[f"{name} {FAIL}"]) > 0, (name, counts)
    assert min(counts["suggested"], counts["informed"]) > 10, counts
