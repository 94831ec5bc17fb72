"""The schedules with partial writes find read inversions, and stay within the system model."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from shutil import copy
from types import ModuleType

import pytest
from msgspec.structs import replace

from replication.lab.checking.schedule_search import Search
from replication.lab.definition.catalogue import Lab, Schedules
from replication.lab.definition.check_files import (
    import_course_file,
    import_starter,
    load_check_functions,
)
from replication.lab.definition.courses import find_lab
from replication.lab.events import Run, Violation, read_run
from replication.lab.scheduling.scheduler import run_schedule
from replication.lab.scheduling.stepped_cluster import Schedule, SteppedCluster
from replication.lab.system_model import Freedom
from tests.support.harness.small_suite import invoke
from tests.support.labs import SOLUTIONS, apply_edits
from tests.support.levels import quick_and_long

QUORUMS = find_lab("quorums")
WRITE_BACK = SOLUTIONS / QUORUMS.name / "alternative_write_back.py"
OPTIONS = Schedules(("linearizability.py",))  # the default sizes
CONDITION = "if len(values) > 1:"
SPREAD = f"{CONDITION}\n                yield from self.spread(request, value)"
STORE = "Store(request.id, request.key, value)"
OWN_COPY = "self.values.get(request.key)"
# Each is an edit of the store with a write-back.
BUGS = {
    "no-write-back": (CONDITION, "if False:"),
    "waits-for-no-reply": (SPREAD, f"{CONDITION} next(self.spread(request, value))"),
    "waits-for-one-reply": (
        SPREAD,
        f"{CONDITION} self.store(request.key, value); yield from self.gather({STORE}, Stored, 1)",
    ),
    "counts-itself-without-storing": (
        SPREAD,
        f"{CONDITION} yield from self.gather({STORE}, Stored, W - 1)",
    ),
    "only-if-its-copy-is-stale": (CONDITION, f"if {OWN_COPY} != value:"),
    "only-if-a-reply-is-stale": (CONDITION, "if any(reply.value != value for reply in replies):"),
}
LATE_RESPONSES = """
class Late(Quorum):
    def answer(self, request, value=None):
        self.response = request, value
        self.set_timer("respond", 80_000_000)

    def on_timer(self, timer):
        super().answer(*self.response)


backend = make(Late)
"""
COURSE = 'format = 1\ntitle = "ABD"\ncode = "abd"\nlabs = ["05-quorums"]\n'
PART = """
twist = []

[[part]]
name = "Reads are linearizable"
points = 12
schedules = { invariants = ["linearizability.py"] }
"""


def assuming(lab: Lab, *freedoms: Freedom) -> Lab:
    return replace(lab, model=replace(lab.model, assumes=(*lab.model.assumes, *freedoms)))


def partial_writes(lab: Lab, seed: int, options: Schedules = OPTIONS) -> list[Schedule]:
    return [each for each in Search(lab, options, seed).schedules() if each.has_partial_writes]


def runs(lab: Lab, store: ModuleType, seed: int, options: Schedules = OPTIONS) -> Iterator[Run]:
    starter = import_starter(lab)
    for schedule in partial_writes(lab, seed, options):
        output = run_schedule(SteppedCluster(store.backend, schedule), schedule)
        assert not output.error
        yield read_run(output, schedule.size, starter)


def first_violation(lab: Lab, store: ModuleType, seed: int) -> Violation | None:
    check, *_ = load_check_functions(lab.path("linearizability.py"))
    try:
        for run in runs(lab, store, seed):
            check(run, None)
    except Violation as violation:
        return violation
    return None


def edited_store(folder: Path, edits: Sequence[Sequence[str]], addition: str = "") -> ModuleType:
    text = apply_edits(WRITE_BACK.read_text(encoding="utf-8"), edits) + addition
    (folder / "store.py").write_text(text, encoding="utf-8")
    return import_course_file(folder / "store.py")


def assert_inversion_in_ten_seeds(lab: Lab, store: ModuleType) -> None:
    for seed in range(10):
        violation = first_violation(lab, store, seed)
        assert violation is not None, seed
        assert "write its value back" in violation.hint


@pytest.mark.quick_cases("no-write-back")
@pytest.mark.parametrize("bug", BUGS)
def test_a_missing_or_incomplete_write_back_fails_in_every_seed(bug: str, tmp_path: Path) -> None:
    assert_inversion_in_ten_seeds(QUORUMS, edited_store(tmp_path, [BUGS[bug]]))


@pytest.mark.long
def test_a_store_that_responds_on_a_timer_fails_too(tmp_path: Path) -> None:
    store = edited_store(tmp_path, [BUGS["no-write-back"]], LATE_RESPONSES)
    assert_inversion_in_ten_seeds(QUORUMS, store)


@pytest.mark.long
@pytest.mark.parametrize("freedom", ["delay", "loss"])
def test_either_delay_or_loss_is_enough(freedom: Freedom, tmp_path: Path) -> None:
    store = edited_store(tmp_path, [BUGS["no-write-back"]])
    assert_inversion_in_ten_seeds(assuming(QUORUMS, freedom), store)


@quick_and_long(1, 10)
def test_a_store_with_a_write_back_passes(size: int) -> None:
    store = import_course_file(WRITE_BACK)
    assert [first_violation(QUORUMS, store, seed) for seed in range(size)] == [None] * size


def test_messages_keep_their_order_in_a_model_without_delay() -> None:
    for run in runs(assuming(QUORUMS, "delay"), import_course_file(WRITE_BACK), 1):
        sent_at = [event.cause.index for event in run.events if event.cause is not None]
        assert sent_at
        assert sent_at == sorted(sent_at)


def test_every_message_arrives_in_a_model_without_loss() -> None:
    options = replace(OPTIONS, heal_ms=200)
    for run in runs(assuming(QUORUMS, "loss"), import_course_file(WRITE_BACK), 1, options):
        received = sum(event.kind == "receive" for event in run.events)
        assert received == sum(len(event.sent) for event in run.events) > 0


def test_a_leader_is_elected_and_gets_the_writes() -> None:
    lab = find_lab("log")
    run = next(runs(lab, import_course_file(SOLUTIONS / lab.name / "solution.py"), 1))
    writes = [event for event in run.events if event.request and event.request.kind != "read"]
    assert {event.role for event in writes} == {"leader"}


@pytest.mark.parametrize(
    "lab",
    [
        assuming(QUORUMS, "concurrent-requests"),
        assuming(QUORUMS, "delay", "loss"),
        find_lab("election"),
    ],
    ids=["one-request", "perfect-network", "no-clients"],
)
def test_a_model_that_excludes_partial_writes_gets_none(lab: Lab) -> None:
    assert partial_writes(lab, 1) == []


def test_they_are_added_to_the_random_schedules() -> None:
    schedules = [*Search(QUORUMS, OPTIONS, 1).schedules()]
    assert schedules[OPTIONS.count :] == partial_writes(QUORUMS, 1) != []


@pytest.mark.long
def test_lab_check_explains_the_inversion(tmp_path: Path) -> None:
    course, folder = tmp_path / "course", tmp_path / "lab"
    (course / QUORUMS.name).mkdir(parents=True)
    (course / "course.toml").write_text(COURSE, encoding="utf-8")
    (course / QUORUMS.name / "lab.toml").write_text(PART, encoding="utf-8")
    invoke("lab", "start", 5, folder, "--student", "ada", "--course", course)
    copy(SOLUTIONS / QUORUMS.name / "solution.py", folder / QUORUMS.file)
    printed = " ".join(
        invoke("lab", "check", folder, "--course", course, "--part", 4).stdout.split()
    )
    assert printed.startswith("0 of 12 points")
    assert "read inversion" in printed
