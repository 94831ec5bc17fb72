"""Node process lifecycle: configuration, start-up, signals and shutdown (see ``config``)."""

import asyncio
import gc
import logging
import os
import signal
import sys
import time
from pathlib import Path

import uvloop

from replication.errors import ConfigError, CorruptStore
from replication.running.host.config import (
    EXIT_BUG,
    EXIT_CONFIG,
    EXIT_DATA_LOSS,
    EXIT_OK,
    EXIT_SYSTEM,
    NodeConfig,
    format_ready_line,
)
from replication.running.host.launcher_pipe import LauncherPipe
from replication.util.portability import die_with_launcher

log = logging.getLogger("replication.running.host")


def main(config_path: str) -> int:
    """Run the node configured in ``config_path`` until it stops; return the exit code."""
    try:
        config = NodeConfig.from_json(Path(config_path).read_text())
    except (OSError, ConfigError) as error:
        print(f"{config_path}: {error}", file=sys.stderr)
        return EXIT_CONFIG
    _log_to_stderr(config.node)
    try:
        die_with_launcher()
        if config.core is not None:
            os.sched_setaffinity(0, [config.core])
        return uvloop.run(_serve(config))
    except Exception as error:
        return _log_exit_reason(error)


async def _serve(config: NodeConfig) -> int:
    from replication.running.host.process import HostProcess

    loop = asyncio.get_running_loop()
    stop_reason: asyncio.Future[str] = loop.create_future()

    def request_stop(reason: str) -> None:
        if not stop_reason.done():
            stop_reason.set_result(reason)

    # Installed first, so that a SIGTERM during start-up also exits cleanly.
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, request_stop, number.name)
    launcher = LauncherPipe(lambda: request_stop("the launcher is gone"))
    process = HostProcess(config)
    await process.start(launcher)
    _tune_garbage_collector()
    failed = process.node.failed
    if not failed.done():
        sys.stdout.write(format_ready_line(config.node, config.address))
        sys.stdout.flush()
    await asyncio.wait((stop_reason, failed), return_when=asyncio.FIRST_COMPLETED)
    if failed.done():
        code = _log_exit_reason(failed.result())
        await process.stop(f"failed: {failed.result()!r}")
        return code
    await process.stop(stop_reason.result())
    # Something may have gone wrong while stopping, the last sync for instance.
    return _log_exit_reason(failed.result()) if failed.done() else EXIT_OK


def _tune_garbage_collector() -> None:
    """Keep the garbage collector from repeatedly scanning all of a node's data.

    A node's data is freed by reference counting; only library garbage has cycles, and it is
    short-lived. Full collections cost a fifth of a loaded node's CPU and pause it for up to 0.1 s
    per 100,000 objects, which looks like a slow network to the cluster, so they are rare. The other
    thresholds are low, because a young object can refer to many values, as a snapshot's chunk does.
    But the first exceeds what a few hundred requests in flight allocate, or each batch of them
    would start a collection.
    """
    gc.freeze()
    gc.set_threshold(4_000, 3, 1_000)


def _log_exit_reason(error: BaseException) -> int:
    """Log why the node exits, with a traceback if unexpected; return the exit code."""
    match error:
        case ConfigError():
            for problem in error.problems:
                log.error("end=config problem=%r", problem)
            return EXIT_CONFIG
        case CorruptStore():
            log.critical("end=DATA_LOSS detail=%r", str(error))
            return EXIT_DATA_LOSS
        case OSError():
            log.critical("end=system detail=%r", str(error), exc_info=error)
            return EXIT_SYSTEM
        case _:
            log.critical("end=bug detail=%r", repr(error), exc_info=error)
            return EXIT_BUG


def _log_to_stderr(node: str) -> None:
    formatter = logging.Formatter(f"%(asctime)s level=%(levelname)s node={node} %(message)s")
    formatter.converter = time.gmtime
    formatter.default_time_format = "time=%Y-%m-%dT%H:%M:%S"
    formatter.default_msec_format = "%s.%03dZ"
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(formatter)
    # Configure the root logger, so that grpc and asyncio write to the same log.
    logging.basicConfig(level=logging.WARNING, handlers=[handler])
    log.setLevel(logging.INFO)


def run_and_exit(config_path: str) -> None:
    """Run the node until it stops, then exit the process without interpreter cleanup."""
    code = main(config_path)
    sys.stdout.flush()
    sys.stderr.flush()
    # Everything is closed by now. Finalising the interpreter would cost a tenth of a second more.
    os._exit(code)
