"""Checks that the load generator and all machines can connect to each other before nodes start.

A firewall that admits only Dask's ports would otherwise look like a cluster that fails to serve.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

from replication.errors import ConfigError
from replication.experiments.batch.dask_cluster import run_on_workers
from replication.running.client.grpc_client import is_listening
from replication.running.host.config import join_address

CONNECT_TIMEOUT_S = 5.0  # long enough for two retransmissions of a lost SYN
LISTEN_S = 30.0  # then a test port closes, even if the command has died
_ADVICE = (
    "Nodes listen on free TCP ports of their worker's address. Allow all TCP ports between these "
    "machines, or choose another address with `dask worker --host`."
)


def require_connectivity(client: Any, workers: Sequence[str]) -> None:
    """Raise ConfigError unless this machine and every worker can reach a new port of each worker.

    ``client`` is a ``distributed.Client``.
    """
    addresses = sorted(run_on_workers(client, workers, _open_test_port).values())
    by_worker = run_on_workers(client, workers, _find_unreachable, addresses)
    by_source = {"this machine": client.sync(_find_unreachable, addresses)}
    by_source |= {f"the Dask worker {worker}": by_worker[worker] for worker in workers}
    problems = [
        f"{source} cannot connect to {', '.join(unreachable)}"
        for source, unreachable in by_source.items()
        if unreachable
    ]
    if problems:
        raise ConfigError([*problems, _ADVICE])


async def _open_test_port(dask_worker: Any) -> str:
    server = await asyncio.start_server(lambda _reader, writer: writer.close(), dask_worker.ip, 0)
    asyncio.get_running_loop().call_later(LISTEN_S, server.close)
    return join_address(dask_worker.ip, server.sockets[0].getsockname()[1])


async def _find_unreachable(addresses: Sequence[str]) -> list[str]:
    results = await asyncio.gather(*(is_listening(each, CONNECT_TIMEOUT_S) for each in addresses))
    return [address for address, is_open in zip(addresses, results, strict=True) if not is_open]
