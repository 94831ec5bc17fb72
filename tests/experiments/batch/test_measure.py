"""What follows a round on a busy machine. Simulations take the place of the real clusters."""

import pytest

from replication.analysis.analyse import analyse
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.report.notes.sharing import describe_sharing
from tests.support.harness.imitated_drivers import imitate_drivers

SHORT = ["expect=[]", "run.duration=200ms", "run.warmup=0s", "fault=[]", "workload.keys.count=2"]


def scenario():
    return load_scenario("single-fault:leader-crash", SHORT)


def compare(runs, **options):
    return Batch(runs, **options).execute_one(PlannedRun(scenario(), real=True))


@pytest.mark.long
@pytest.mark.parametrize(("share", "tries"), [("nodes_waited_share", 1), ("disk_stalled_share", 2)])
def test_a_busy_round_is_replaced_by_smaller_ones(share, tries, tmp_path, monkeypatch):
    def overload(history):
        setattr(history.machine, share, 0.5 * len(history.machine.concurrent_with))

    rounds = imitate_drivers(monkeypatch, overload)
    findings = compare(tmp_path)
    assert rounds == [["Raft", "Dynamo"]] * tries + [["Raft"], ["Dynamo"]]
    assert findings.verdict == "valid"
    assert [str(path) for path in tmp_path.glob("2*")] == [findings.folder]


@pytest.mark.long
@pytest.mark.parametrize(("share", "count"), [("nodes_waited_share", 3), ("disk_stalled_share", 4)])
def test_a_machine_that_stays_busy_blames_no_system(share, count, tmp_path, monkeypatch):
    rounds = imitate_drivers(monkeypatch, lambda history: setattr(history.machine, share, 0.5))
    assert (compare(tmp_path).verdict, len(rounds)) == ("unknown", count)


def test_a_violation_in_a_busy_round_is_kept(tmp_path, monkeypatch):
    def lose_data(history):
        history.machine.nodes_waited_share = 0.5
        for operation in history.operations:
            operation.seen = []

    rounds = imitate_drivers(monkeypatch, lose_data)
    assert (compare(tmp_path).verdict, len(rounds)) == ("violated", 1)


@pytest.mark.long
def test_replicas_that_converge_too_slowly_in_a_busy_round_get_another_run(tmp_path, monkeypatch):
    def lag(history):
        if history.machine.concurrent_with:
            history.machine.nodes_waited_share = 0.5
            for sample in history.samples:
                sample.differing = [history.contents[0].key]
            assert analyse(history).findings["convergence"].verdict == "violated"

    rounds = imitate_drivers(monkeypatch, lag)
    assert (compare(tmp_path).verdict, len(rounds)) == ("valid", 3)


@pytest.mark.long
def test_a_passing_disturbance_leaves_the_pairs_side_by_side(tmp_path, monkeypatch):
    def disturb(history):
        history.machine.nodes_waited_share = 0.5 if len(rounds) == 2 else 0

    rounds = imitate_drivers(monkeypatch, disturb)
    runs = [PlannedRun(scenario(), 1, ["leader"], real=True, turn=n // 2) for n in range(4)]
    assert [run for run, _ in Batch(tmp_path, writes_all_pages=False).execute(runs)] == runs
    assert [*map(len, rounds)] == [2, 2, 2]


@pytest.mark.long
@pytest.mark.parametrize(
    ("syncs_ms", "needs_steady_disk"), [([120, 2], True), ([120, 130], True), ([120], False)]
)
def test_a_round_with_a_slow_sync_is_repeated_once_if_that_could_decide_its_result(
    syncs_ms, needs_steady_disk, tmp_path, monkeypatch
):
    def disturb(history):
        history.machine.longest_sync_ns = syncs_ms[len(rounds) - 1] * 1_000_000

    rounds = imitate_drivers(monkeypatch, disturb)
    options = {"real": True, "turn": 1, "needs_steady_disk": needs_steady_disk}
    runs = [PlannedRun(scenario(), 1, ["leader"], **options) for _ in range(2)]
    outcomes = dict(Batch(tmp_path, writes_all_pages=False).execute(runs))
    assert [*map(len, rounds)] == [2] * len(syncs_ms)
    kept = {outcomes[run].sides["leader"].machine.longest_sync_ns for run in runs}
    assert kept == {syncs_ms[-1] * 1_000_000}


@pytest.mark.long
def test_later_rounds_shrink_only_after_a_second_busy_one(tmp_path, monkeypatch):
    def overload(history):
        history.machine.nodes_waited_share = 0.5 * len(history.machine.concurrent_with)

    rounds = imitate_drivers(monkeypatch, overload)
    runs = [PlannedRun(scenario(), 1, ["leader"], real=True, turn=n // 2) for n in range(6)]
    assert [run for run, _ in Batch(tmp_path).execute(runs)] == runs
    assert [*map(len, rounds)] == [2, 1, 1, 2, 1, 1, 1, 1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("waited", "others", "attempts"),
    [
        pytest.param([0.04, 0.04], 0.5, 2, id="hardly-waited"),
        pytest.param([0.2, 0.2], 0.02, 2, id="waited-only-for-each-other"),
        pytest.param([0.2, 0.04, 0.2, 0.2, 0.04], 0.5, 5, id="passing"),
        pytest.param([0.2] * 4, 0.5, 4, id="lasting"),
    ],
)
def test_a_run_that_needs_an_idle_machine_runs_alone_and_is_repeated_if_disturbed(
    waited, others, attempts, tmp_path, monkeypatch
):
    def disturb(history):
        history.machine.nodes_waited_share = waited[len(rounds) - 1]
        history.machine.others_share = others

    rounds = imitate_drivers(monkeypatch, disturb, cores=64)
    options = {"real": True, "turn": 1, "needs_idle_machine": True}
    runs = [PlannedRun(scenario(), 1, [side], **options) for side in ("leader", "leaderless")]
    outcomes = dict(Batch(tmp_path, writes_all_pages=False).execute(runs))
    assert [*map(len, rounds)] == [1] * attempts
    kept = [
        side.machine.nodes_waited_share for run in runs for side in outcomes[run].sides.values()
    ]
    assert kept == [waited[-1]] * 2
    assert len([*tmp_path.glob("2*")]) == 2


@pytest.mark.long
@pytest.mark.parametrize(
    ("rate", "waited", "sizes"),
    [
        pytest.param("20/s", 0.02, [2], id="light"),
        pytest.param("20/s", 0.1, [2, 1, 1], id="waited"),
        pytest.param("200/s", 0.02, [1, 1], id="heavy"),
    ],
)
def test_light_runs_across_regions_share_the_machine_unless_their_nodes_wait(
    rate, waited, sizes, tmp_path, monkeypatch
):
    def disturb(history):
        history.machine.nodes_waited_share = waited * len(history.machine.concurrent_with)

    rounds = imitate_drivers(monkeypatch, disturb, cores=64)
    regions = 'cluster.regions=["us-east", "us-west", "eu-west"]'
    distant = load_scenario(
        "single-fault:leader-crash", [*SHORT, regions, f"workload.arrival.rate={rate}"]
    )
    options = {"real": True, "turn": 1, "needs_idle_machine": True}
    runs = [PlannedRun(distant, 1, [side], **options) for side in ("leader", "leaderless")]
    assert len(dict(Batch(tmp_path, writes_all_pages=False).execute(runs))) == 2
    assert [*map(len, rounds)] == sizes


@pytest.mark.long
@pytest.mark.parametrize("serial", [False, True])
def test_the_report_says_what_ran_together(serial, tmp_path, monkeypatch):
    rounds = imitate_drivers(monkeypatch)
    text = describe_sharing(compare(tmp_path, serial=serial).sides.values())
    assert len(rounds) == 1 + serial
    assert text.startswith("Raft and Dynamo ran at the same time") is not serial
    assert text in (tmp_path / "latest/report.html").read_text()
