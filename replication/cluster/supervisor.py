"""The process that owns a detached cluster.

It is started as ``python -m replication.cluster.supervisor NAME FOLDER``, prints ``UP`` on stdout
once the cluster serves and its state file is written, and stops all nodes on SIGTERM. A node that
exits is logged and stays down, since the user may have killed it on purpose. On SIGHUP the
supervisor starts all nodes that are down.
"""

import asyncio
import logging
import os
import signal
import sys
from pathlib import Path

from replication.cluster.detached import STATE_FILE, UP_LINE, Detached, read_spec, start_ticks
from replication.cluster.launcher import Cluster, ClusterSpec
from replication.cluster.process import process_state
from replication.errors import ReplicationError
from replication.system import Evidence, NodeFailed
from replication.tasks import even_if_one_fails, until_one_fails

log = logging.getLogger("replication.cluster")


async def supervise(name: str, spec: ClusterSpec) -> None:
    """Run the cluster until SIGTERM or SIGINT."""
    loop = asyncio.get_running_loop()
    stop_requested = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop_requested.set)
    restart_requested = asyncio.Event()
    loop.add_signal_handler(signal.SIGHUP, restart_requested.set)
    starting = asyncio.create_task(_start_and_tell(name, spec, stop_requested, restart_requested))
    await stop_requested.wait()
    starting.cancel()
    await asyncio.wait((starting,))
    if not starting.cancelled():
        starting.result()


async def _start_and_tell(
    name: str, spec: ClusterSpec, told: asyncio.Event, wanted: asyncio.Event
) -> None:
    try:
        async with Cluster(spec, spares_lost=True) as cluster:
            for node, error in cluster.lost.items():
                log.warning("node=%s detail=%r", node, str(error))
            await cluster.wait_until_serving()
            _write_state(name, cluster)
            _say_up()
            await until_one_fails((_tell_of_ends(cluster), _start_again(name, cluster, wanted)))
    finally:
        (spec.folder / STATE_FILE).unlink(missing_ok=True)
        told.set()


async def _tell_of_ends(cluster: Cluster) -> None:
    while True:
        await cluster.surprised.wait()
        cluster.surprised.clear()
        for failure in cluster.surprises:
            log.warning("node=%s detail=%r", failure.node, str(failure))
        cluster.surprises.clear()


async def _start_again(name: str, cluster: Cluster, wanted: asyncio.Event) -> None:
    starts = 0
    while True:
        await wanted.wait()
        wanted.clear()
        # The exit of a node that was just killed may not have been reported yet.
        dead = [node for node, pid in cluster.pids().items() if process_state(pid) in "XZ"]
        await even_if_one_fails(map(cluster.kill, dead))
        down = [node for node in cluster.spec.nodes if not cluster.is_running(node)]
        results = await asyncio.gather(*map(cluster.start_node, down), return_exceptions=True)
        for node, result in zip(down, results, strict=True):
            if isinstance(result, Evidence):
                log.info("node=%s detail=%r", node, result.words)
            elif isinstance(result, NodeFailed):
                log.warning("node=%s detail=%r", node, str(result))
            else:
                raise result
        starts += 1
        _write_state(name, cluster, starts)


def _write_state(name: str, cluster: Cluster, starts: int = 0) -> None:
    spec = cluster.spec
    started = start_ticks(os.getpid())
    assert started is not None, "this process runs"
    Detached(
        name=name,
        folder=spec.folder,
        family=spec.family,
        backend=spec.backend.name,
        endpoints=cluster.endpoints,
        secret=cluster.secret,
        supervisor_pid=os.getpid(),
        supervisor_started=started,
        pids=cluster.pids(),
        starts=starts,
    ).write()


def _say_up() -> None:
    """Report readiness to the parent process, and close the pipe to it."""
    os.write(sys.stdout.fileno(), UP_LINE)
    devnull = os.open(os.devnull, os.O_WRONLY)
    os.dup2(devnull, sys.stdout.fileno())
    os.close(devnull)


def main() -> int:
    """Run the supervisor; return the exit code."""
    os.setsid()  # detach from the terminal, so that Ctrl-C there doesn't reach this process
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    name, folder = sys.argv[1:]
    try:
        asyncio.run(supervise(name, read_spec(Path(folder))))
    except ReplicationError as error:
        log.error("%s", error)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
