"""The cluster daemon: runs a real database for applications, and injects faults on command.

``replication.engines.service.client`` starts it as ``python -m replication.engines.service.daemon
ORDER``. It prints one line when the database is ready or has failed to start. It then accepts
commands on a socket in its folder: one line of JSON each, answered by one line. It exits on
SIGTERM, or when the process that ``Order.lifeline`` refers to exits.
"""

import asyncio
import contextlib
import logging
import os
import resource
import shutil
import signal
import socket
import sys
from collections.abc import Callable

import msgspec
import uvloop

from replication.engines.service.cluster import Exposed
from replication.engines.service.messages import Asked, Order
from replication.errors import ConfigError, ReplicationError

COMMAND_BYTES_MAX = 1 << 30  # a command may contain a database schema
FILES_MAX = 1 << 16  # two per client; bounded because MariaDB sizes a table by this limit


async def _serve(
    cluster: Exposed, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    """Read one command and send its reply."""
    with contextlib.suppress(ConnectionError), contextlib.closing(writer):
        line = await reader.readline()
        if not line:
            return
        answer: dict[str, object]
        try:
            answer = {"ok": await cluster.answer(msgspec.json.decode(line, type=Asked))}
        except ConfigError as error:
            answer = {"refused": error.problems}
        except ReplicationError as error:
            answer = {"error": str(error)}
        except Exception as error:  # any driver error
            logging.exception("it failed to do %s", line)
            answer = {"error": f"{type(error).__name__}: {error}"}
        writer.write(msgspec.json.encode(answer) + b"\n")
        await writer.drain()


async def keep(order: Order, tell: Callable[[dict[str, object]], None]) -> None:
    """Run a cluster until shutdown. ``tell`` is called once it is ready; errors are raised."""
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, ended.set)
    if order.lifeline is not None:
        lifeline = order.lifeline

        def orphaned() -> None:
            loop.remove_reader(lifeline)
            ended.set()

        loop.add_reader(lifeline, orphaned)
    ending = asyncio.create_task(ended.wait())
    cluster = Exposed(order)
    try:
        starting = asyncio.create_task(cluster.start())
        await asyncio.wait((starting, ending), return_when=asyncio.FIRST_COMPLETED)
        if not starting.done():
            starting.cancel()
            await asyncio.wait((starting,))
            return
        await starting
        updating = asyncio.create_task(cluster.update())
        server = await asyncio.start_unix_server(
            lambda *ends: _serve(cluster, *ends),
            sock=socket.socket(fileno=order.commands),
            limit=COMMAND_BYTES_MAX,
        )
        tell({"ok": ""})
        await asyncio.wait((updating, ending), return_when=asyncio.FIRST_COMPLETED)
        server.close()
        if updating.done():
            updating.result()  # re-raises a bug of ours, which ends the daemon
        updating.cancel()
    finally:
        await cluster.stop()


def main() -> int:
    """Run the daemon; return its exit code."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(message)s")
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, FILES_MAX), hard_limit))
    order = msgspec.json.decode(sys.argv[1], type=Order)
    reply_fd = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keep driver output out of the protocol

    def tell(answer: dict[str, object]) -> None:
        with contextlib.suppress(BrokenPipeError):  # the parent has stopped waiting
            os.write(reply_fd, msgspec.json.encode(answer) + b"\n")
        os.close(reply_fd)

    try:
        uvloop.run(keep(order, tell))
    except ConfigError as error:
        tell({"refused": error.problems})
    except ReplicationError as error:
        tell({"error": str(error)})
    finally:
        if order.lifeline is not None:  # the folder is temporary
            shutil.rmtree(order.folder, ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
