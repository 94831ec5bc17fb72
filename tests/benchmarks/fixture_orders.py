"""Run a suite of all fault kinds in random orders, and check that the order does not matter.

    uv run python -m tests.benchmarks.fixture_orders ORDERS [--first-seed 1] [--systems redis]

Each order is one pytest session of this file, shuffled by its seed. A test checks that it has got
a clean cluster, changes the servers as a careless application would, injects one fault, and checks
the fault's effect. After each session, no process, file or shared memory may be left. Where
namespaces are available, the script has its own shared memory, so that other programs do not count.
"""

import argparse
import asyncio
import contextlib
import ctypes
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory, gettempdir
from typing import Any

import pytest

from replication.addons.engines.sandbox.shared_memory import (
    SEGMENT_TABLE,
    SHARED_MEMORY_FOLDER,
    private_shared_memory_prefix,
)
from replication.running.cluster.cpu_contention import process_tree
from replication.testing import Cluster, ConfigError, Fault

SEED_VARIABLE, SYSTEMS_VARIABLE = "FIXTURE_ORDER_SEED", "FIXTURE_ORDER_SYSTEMS"
INSIDE_VARIABLE = "FIXTURE_ORDER_OWN_MEMORY"
PR_SET_CHILD_SUBREAPER = 36
TIMEOUT_S = 20.0  # of a request that should succeed, and of a failover; TILT mode lasts 30 s
SILENCE_S = 0.3  # how long a request that should get no response waits
TILT_TRIGGER_S = 2.2


class Postgresql:
    """An application of PostgreSQL that opens a connection for each request."""

    write_command = "INSERT"

    def run(self, url: str, *statements: str, timeout_s: float = TIMEOUT_S) -> Any:
        import asyncpg

        async def run() -> Any:
            connection = await asyncpg.connect(url)
            try:
                return [await connection.fetchval(statement) for statement in statements][-1]
            finally:
                connection.terminate()

        return asyncio.run(asyncio.wait_for(run(), timeout_s))

    def claim(self, db: Cluster) -> None:
        """Fail if an earlier test has left its changes, and make the same changes."""
        assert self.run(db.url, "SHOW work_mem") == "4MB"
        changes = (
            "CREATE ROLE app",
            "ALTER SYSTEM SET work_mem = '7MB'",
            "SELECT pg_reload_conf()",
        )
        self.run(db.url, "CREATE TABLE orders ()", *changes)

    def write(self, url: str) -> None:
        self.run(url, "INSERT INTO orders DEFAULT VALUES")

    def count(self, url: str, timeout_s: float = TIMEOUT_S) -> int:
        return int(self.run(url, "SELECT count(*) FROM orders", timeout_s=timeout_s))


class Redis:
    """An application of Redis that opens a connection for each request."""

    write_command = "INCR"

    def run(self, url: str, *command: str, timeout_s: float = TIMEOUT_S) -> Any:
        import redis
        from redis.backoff import NoBackoff
        from redis.retry import Retry

        timeouts = {"socket_timeout": timeout_s, "socket_connect_timeout": timeout_s}
        client: Any = redis.Redis.from_url(url, retry=Retry(NoBackoff(), 0), **timeouts)
        with client:
            return client.execute_command(*command)

    def claim(self, db: Cluster) -> None:
        """Fail if an earlier test has left its changes, and make the same changes."""
        assert self.run(db.url, "DBSIZE") == 0
        assert self.run(db.url, "INFO", "memory")["maxmemory"] == 0
        assert self.run(db.url, "ACL GETUSER", "app") is None
        self.run(db.url, "CONFIG SET", "maxmemory", "70mb")
        self.run(db.url, "ACL SETUSER", "app")

    def write(self, url: str) -> None:
        self.run(url, "INCR", "orders")

    def count(self, url: str, timeout_s: float = TIMEOUT_S) -> int:
        return int(self.run(url, "GET", "orders", timeout_s=timeout_s) or 0)


Application = Postgresql | Redis
APPLICATIONS: dict[str, Application] = {"postgresql": Postgresql(), "redis": Redis()}


@contextlib.contextmanager
def request_fails() -> Iterator[None]:
    import asyncpg
    import redis

    with pytest.raises((OSError, asyncpg.PostgresError, asyncpg.InterfaceError, redis.RedisError)):
        yield


def fails_over(
    db: Cluster, app: Application, inject: Callable[[], Fault], hold_s: float = 0
) -> None:
    old = db.leader
    with inject():
        time.sleep(hold_s)
        assert db.wait_for_leader(TIMEOUT_S) != old
    app.write(db.url)
    assert app.count(db.url) == 1


def kill(db: Cluster, app: Application) -> None:
    fails_over(db, app, db.kill)


def pause(db: Cluster, app: Application) -> None:
    fails_over(db, app, db.pause, TILT_TRIGGER_S)


def partition(db: Cluster, app: Application) -> None:
    fails_over(db, app, db.partition)


def blackhole(db: Cluster, app: Application) -> None:
    fails_over(db, app, db.blackhole)


def kill_at(db: Cluster, app: Application) -> None:
    old = db.leader
    with db.kill(at=app.write_command), request_fails():
        app.write(db.url)
    assert db.leader != old


def switchover(db: Cluster, app: Application) -> None:
    old = db.leader
    app.write(db.url)
    with db.switchover():
        with request_fails():
            app.write(db.url_of(old))
        assert app.count(db.url) == 1


def missed_failover(db: Cluster, app: Application) -> None:
    db.pause(*(node for node in db.nodes if node != db.leader))
    with pytest.raises(ConfigError, match="no failover"), db.pause("leader"):
        pass


def partition_clients(db: Cluster, app: Application) -> None:
    db.partition("clients")  # left for the fixture to heal
    with request_fails():
        app.count(db.url, SILENCE_S)


def lag(db: Cluster, app: Application) -> None:
    with db.lag():
        app.write(db.url)
        assert app.count(db.reader_url) == 0
    assert app.count(db.reader_url) == 1


def delay(db: Cluster, app: Application) -> None:
    db.delay(by="200ms")  # left for the fixture to heal
    started_s = time.monotonic()
    app.count(db.url)
    assert time.monotonic() - started_s >= 0.2


def reset_connections(db: Cluster, app: Application) -> None:
    with socket.create_connection(db.hosts[0], TIMEOUT_S) as connection:
        app.count(db.url)  # meanwhile the proxy accepts the connection
        with db.reset_connections(), pytest.raises(ConnectionResetError):
            connection.recv(1)


FAULTS = (
    *(kill, kill_at, pause, partition, blackhole, switchover, missed_failover),
    *(partition_clients, lag, delay, reset_connections),
)


def shuffled_cases() -> list[Any]:
    """Return the cases of one system after the other, each in the order of the seed."""
    rng = Random(os.environ.get(SEED_VARIABLE, ""))
    return [
        pytest.param(system, fault, id=f"{system}-{fault.__name__}")
        for system in os.environ.get(SYSTEMS_VARIABLE, "").split()
        for fault in rng.sample(FAULTS, len(FAULTS))
    ]


@pytest.mark.parametrize(("system", "fault"), shuffled_cases())
def test_fault(
    replicated: Callable[..., Cluster], system: str, fault: Callable[[Cluster, Application], None]
) -> None:
    db = replicated(system)
    APPLICATIONS[system].claim(db)
    fault(db, APPLICATIONS[system])


def shared_memory() -> set[str]:
    segments = {f"segment {line.split()[1]}" for line in SEGMENT_TABLE.read_text().splitlines()}
    return segments | set(map(str, SHARED_MEMORY_FOLDER.iterdir()))


def remaining_processes() -> list[str]:
    """Return the descendants of this process, which adopts the orphans among them."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    return [f"process {pid}" for pid in process_tree(os.getpid()) if pid != os.getpid()]


def run_order(seed: int, systems: list[str]) -> bool:
    """Run the suite in one order and print a line; return whether all passed, leaving nothing."""
    before, started_s = shared_memory(), time.monotonic()
    with TemporaryDirectory() as folder:
        variables = {
            SEED_VARIABLE: str(seed),
            SYSTEMS_VARIABLE: " ".join(systems),
            "TMPDIR": folder,
        }
        options = ("-q", "--tb=short", "--durations=0", "-p", "no:cacheprovider")
        session = subprocess.run(
            (sys.executable, "-m", "pytest", *options, __file__),
            env=os.environ | variables,
            stdout=subprocess.PIPE,
            text=True,
            check=False,
        )
        left = [*remaining_processes(), *os.listdir(folder), *sorted(shared_memory() - before)]
    passed = f"{len(FAULTS) * len(systems)} passed"
    summary = session.stdout.splitlines()[-1].rpartition(" in ")[0]
    is_same = session.returncode == 0 and summary.startswith(passed)
    if not is_same:
        print(session.stdout)
    elapsed_s = time.monotonic() - started_s
    print(
        f"seed {seed}: {summary}; left: {', '.join(left) or 'nothing'}; {elapsed_s:.0f} s",
        flush=True,
    )
    return is_same and not left


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("orders", type=int)
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--systems", nargs="+", choices=APPLICATIONS, default=list(APPLICATIONS))
    arguments = parser.parse_args()
    prefix = private_shared_memory_prefix(Path(__file__), Path(gettempdir()))
    if prefix and INSIDE_VARIABLE not in os.environ:
        os.execvpe(prefix[0], (*prefix, *sys.orig_argv), os.environ | {INSIDE_VARIABLE: "1"})
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.orders)
    good = sum(run_order(seed, arguments.systems) for seed in seeds)
    print(f"{good} of {len(seeds)} orders passed every test and left nothing")
    return 0 if good == len(seeds) else 1


if __name__ == "__main__":
    sys.exit(main())
