"""Results are the same in one process, in several, and on a Dask cluster that loses a worker."""

import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import product
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.experiments.batch import dask_cluster, digests, workers
from replication.experiments.batch.workers import open_workers, submit_in_order
from replication.experiments.fuzz.seeds import SeedResult, run_seeds
from replication.protocol import Family

RAW = {
    "title": "A swarm",
    "question": "Does anything break?",
    "cluster": {"leaderless": "tests.support.faulty.planted_dynamo:loses_contexts"},
    "workload": {"mix": {"get": 0.4, "put": 0.6}},
    "swarm": {"duration": ["300ms", "600ms"], "rate": ["60/s", "150/s"]},
}
TASKS = [*product(range(1, 21), Family)]
BACKENDS = [RAW["cluster"]["leaderless"]]  # type: ignore[index]


@pytest.fixture(scope="module")
def single_process() -> list[SeedResult]:
    """Return the results of running all tasks in this process."""
    found = list(run_seeds(RAW, "workers", TASKS))
    assert any(result.failure for result in found)
    assert not all(result.failure for result in found)
    return found


class Cluster:
    """A Dask cluster of two worker processes."""

    def __init__(self, folder: Path) -> None:
        self._folder = str(folder)
        self._file = str(folder / "scheduler.json")
        self._log = (folder / "log").open("w")
        self.scheduler = self._start("scheduler", "--host", "127.0.0.1", "--port", "0")
        self.workers = [self._start("worker", "--no-nanny", "--nthreads", "1") for _ in "12"]

    def _start(self, *argv: str) -> "subprocess.Popen[bytes]":
        command = [sys.executable, "-m", "dask", *argv, "--no-dashboard"]
        return subprocess.Popen(
            [*command, "--scheduler-file", self._file],
            env={
                **os.environ,
                "PYTHONPATH": os.getcwd(),
                "DASK_TEMPORARY_DIRECTORY": self._folder,
            },
            stdout=self._log,
            stderr=self._log,
        )

    def address(self) -> str:
        """Return the scheduler's address, once both workers have joined."""
        from distributed import Client

        with Client(scheduler_file=self._file, set_as_default=False) as client:
            client.wait_for_workers(2)
            return str(client.scheduler.address)

    def stop(self) -> None:
        for process in (*self.workers, self.scheduler):
            process.kill()
            process.wait()
        self._log.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    started = Cluster(tmp_path_factory.mktemp("dask"))
    yield started
    started.stop()


@contextmanager
def frozen(process: "subprocess.Popen[bytes]") -> Iterator[None]:
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases("worker")
@pytest.mark.parametrize("victim", ["worker", "scheduler"])
def test_a_frozen_dask_process_is_named_before_and_during_jobs(
    victim: str, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    address = cluster.address()
    with dask_cluster.dask_client(address) as client:
        pids = client.run(os.getpid)
        [worker] = [name for name, pid in pids.items() if pid == cluster.workers[0].pid]
        process, name, error = {
            "worker": (cluster.workers[0], worker, ConfigError),
            "scheduler": (cluster.scheduler, address, dask_cluster.DaskClusterLost),
        }[victim]
        message = f"the Dask {victim} {name} did not answer"
        with monkeypatch.context() as patch, frozen(process):
            patch.setattr(dask_cluster, "ANSWER_S", 2.0)
            with pytest.raises(error, match=message):
                dask_cluster.run_on_workers(client, [*pids], os.getpid)

    def wait_for_jobs() -> None:
        with ExitStack() as resumes_last, open_workers(address, 2) as pool:
            monkeypatch.setattr(dask_cluster, "ANSWER_S", 2.0)
            resumes_last.enter_context(frozen(process))
            while True:  # until the failure, whichever worker gets the jobs
                pool.executor.submit(time.sleep, 0.1).result()

    with pytest.raises(dask_cluster.DaskClusterLost, match=message):
        wait_for_jobs()


@pytest.mark.long
@pytest.mark.processes
def test_a_dask_cluster_gives_the_same_results_although_it_loses_a_worker(
    cluster: Cluster, single_process: list[SeedResult], monkeypatch: pytest.MonkeyPatch
) -> None:
    address = cluster.address()
    with open_workers(address, len(TASKS), BACKENDS) as pool:
        assert list(run_seeds(RAW, "workers", TASKS, pool)) == single_process
        results = run_seeds(RAW, "workers", TASKS, pool)
        first = next(results)
        cluster.workers[0].send_signal(signal.SIGKILL)  # both workers have queued jobs
        assert [first, *results] == single_process
    monkeypatch.setattr(digests, "code_digest", lambda name: "of another version")
    with (
        pytest.raises(ConfigError, match="replication differs between this machine"),
        open_workers(address, 1),
    ):
        pass


@pytest.mark.long
@pytest.mark.processes
def test_several_processes_give_the_same_results_as_one(single_process: list[SeedResult]) -> None:
    with open_workers(2, len(TASKS)) as pool:
        assert list(run_seeds(RAW, "workers", TASKS, pool)) == single_process


def test_jobs_are_submitted_a_few_ahead_and_results_come_in_order() -> None:
    taken: list[int] = []

    def jobs() -> Iterator[int]:
        for number in range(100):
            taken.append(number)
            yield number

    with open_workers(1, 100) as pool:
        for job, result in submit_in_order(pool, str, jobs()):
            assert result.result() == str(job)
            assert len(taken) == job + workers.JOBS_AHEAD_MIN
            if job == 20:
                break


@pytest.mark.parametrize(
    ("name", "hash_seed", "message"),
    [
        ("PYTHONHASHSEED", "6640", "restart the worker with PYTHONHASHSEED=6640$"),
        ("PYTHONHASHSEED", "random", "set the same number here and on"),
        ("only_on_the_client", "6640", "the module only_on_the_client is missing .* PYTHONPATH"),
        ("leader", "6640", "leader differs .* install the same code"),
    ],
)
def test_the_error_for_a_refused_worker_names_what_to_change(
    name: str, hash_seed: str, message: str
) -> None:
    with pytest.raises(ConfigError, match=message):
        dask_cluster._require_same_code({name: "of the client"}, hash_seed)


def test_the_code_digest_covers_imported_modules(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "alone.py").write_text("import helper\n")
    (tmp_path / "helper.py").write_text("import os\n")
    seen = set()
    for text in ("x = 1\n", "x = 2\n", "x = 2\n"):
        (tmp_path / "helper.py").write_text(text)
        digests.code_digest.cache_clear()
        seen.add(digests.code_digest("alone"))
    assert len(seen) == 2


@pytest.mark.long
def test_a_dask_scheduler_that_only_accepts_connections_is_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(dask_cluster, "CONNECT_S", 0.5)
    monkeypatch.setattr(dask_cluster, "ANSWER_S", 0.5)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"tcp://127.0.0.1:{silent.getsockname()[1]}"
        with pytest.raises(ConfigError, match=address), open_workers(address, 1):
            pass


@pytest.mark.long
def test_an_unreachable_dask_scheduler_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dask_cluster, "CONNECT_S", 1)
    nowhere = open_workers("tcp://127.0.0.1:1", 1)
    with pytest.raises(ConfigError, match="cannot connect to a Dask scheduler"), nowhere:
        pass
