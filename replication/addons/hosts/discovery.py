"""Finds the machines of a Dask cluster, and checks that they can run the nodes of a plan."""

import re
from collections.abc import Iterable, Sequence

from replication.addons.hosts.connectivity import require_connectivity
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.batch.dask_cluster import dask_client, list_workers, run_on_workers
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.util.portability import require_linux


def require_built_in(backends: Iterable[str]) -> None:
    """Raise ConfigError if one of the backends is a real database or an external program."""
    for backend in map(load_backend, backends):
        if backend.engine is not None or backend.system is not None:
            problem = f"--hosts runs only built-in protocols and models, not {backend.title}"
            advice = "to test a cluster of your own, see --attach in `replication new --help`"
            raise ConfigError([f"{problem}; {advice}"])


def find_hosts(scheduler: str, plans: Sequence[tuple[Plan, Sequence[Family]]]) -> list[str]:
    """Return the address of one worker on each machine, after preparing it to run nodes.

    ``plans`` has the plans that will run, each with its sides. Raises ConfigError if a worker
    cannot run them, or if the machines cannot connect to each other.
    """
    require_linux()
    backends = {plan.backends[side].path for plan, sides in plans for side in sides}
    require_built_in(backends)
    with dask_client(scheduler, backends) as client:
        from distributed.comm.addressing import get_address_host

        by_host: dict[str, str] = {}
        for address in sorted(list_workers(client), key=_numeric_order):
            by_host.setdefault(get_address_host(address), address)
        workers = [*by_host.values()]
        errors = run_on_workers(client, workers, _prepare_worker)
        problems = [f"the Dask worker {name}: {error}" for name, error in errors.items() if error]
        if problems:
            raise ConfigError(problems)
        require_connectivity(client, workers)
    return workers


def _numeric_order(address: str) -> list[str]:
    return [part.zfill(5) for part in re.split(r"(\d+)", address)]


def _prepare_worker(dask_worker: object) -> None:
    require_linux()
    from replication.addons.hosts.worker import install_handler

    install_handler(dask_worker)
