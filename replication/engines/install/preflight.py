"""Checks the prerequisites of a run with real databases before anything starts."""

import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from importlib.util import find_spec
from pathlib import Path

from replication.backends.packages import install_command
from replication.backends.registry import load_backend
from replication.cluster import processes
from replication.engines.attach import partitions
from replication.engines.attach.site import Site
from replication.engines.disk import control
from replication.engines.engine import Engine
from replication.engines.install.packages import find, how_to_get, is_old, version
from replication.engines.sandbox import namespaces
from replication.errors import ConfigError
from replication.plan.model import FaultKind, PlannedFault
from replication.plan.plan import Plan
from replication.protocol import Backend, Family

TAKEN = [kind for kind in FaultKind if kind.form.on_databases]


def refuse(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError with every reason why these sides cannot run on this machine."""
    processes.refuse(plan)
    problems = []
    backends = {family: load_backend(plan.backends[family].path) for family in families}
    sites = [
        backend.engine.site is None for backend in backends.values() if backend.engine is not None
    ]
    if len(set(sites)) > 1:
        problems.append(
            f"{plan.name}: an attached cluster cannot share a run with a database that the run "
            "starts; run each side separately"
        )
    for family, backend in backends.items():
        if backend.system is not None:
            problems += [
                f"{plan.name}: {problem}" for problem in backend.system.refusals(plan, family)
            ]
        if backend.engine is not None:
            problems += [f"{plan.name}: {problem}" for problem in _problems(plan, family, backend)]
    if problems:
        raise ConfigError(problems)


def costs(plan: Plan, families: Sequence[Family]) -> Iterator[str]:
    """Yield the memory use and startup time of each database to be started."""
    for family in families:
        backend = load_backend(plan.backends[family].path)
        if backend.engine is not None and backend.engine.site is None:
            package, nodes = backend.engine.package, len(plan.nodes)
            yield (
                f"{backend.title}: {nodes} nodes need about {nodes * package.memory_mb:,} MB of "
                f"memory and, on an idle machine, {package.start_s:g} s to start"
            )


def _problems(plan: Plan, family: Family, backend: Backend) -> Iterator[str]:
    engine = backend.engine
    assert engine is not None, "the backend is a real database"
    yield from missing(backend, len(plan.nodes))
    if engine.site is not None:
        yield from _unfit(plan, engine.site)
    for fault in plan.faults:
        if family in fault.targets and (why := _refusal(fault, plan, family, backend)):
            yield f"fault[{fault.number}]: cannot inject {fault.kind} into {backend.title}: {why}"
    if plan.regions and engine.site is not None:
        yield (
            f"{backend.title} is attached, so it cannot be placed in regions; use a scenario "
            "without cluster.regions"
        )
    elif plan.regions and not namespaces.delays():
        yield f"{backend.title} cannot be placed in regions: {_no_delays()}"
    if plan.replica_counts:
        yield f"{backend.title} does not support workload.replicas; use workload.consistency"


def missing(backend: Backend, nodes: int) -> Iterator[str]:
    """Yield what this machine lacks to connect to a database and, unless attached, to start it."""
    assert backend.engine is not None, "the backend is a real database"
    package = backend.engine.package
    for driver in package.drivers:
        if find_spec(driver.partition(".")[0]) is None:
            wanted = install_command("engines")
            yield f"the Python driver for {backend.title} is not installed; run: {wanted}"
    if backend.engine.site is not None:
        return
    installation = find(backend.name, package)
    installed_version = version(package, installation)
    if installation.missing:
        lacking = f"is not installed ({', '.join(installation.missing)} not found)"
        yield f"{backend.title} {lacking}; {how_to_get(backend.name, package)}"
    elif package.version and not installed_version:
        yield (
            f"`{' '.join(package.version)}` prints no version; check that the program is "
            f"{backend.title}"
        )
    elif is_old(package, installed_version):
        oldest = ".".join(map(str, package.version_min))
        yield f"{backend.title} {installed_version} is too old, expected {oldest} or later"
    if (free_mb := _free_mb()) < nodes * package.memory_mb:
        needed = f"{nodes} nodes of {backend.title} need {nodes * package.memory_mb:,} MB"
        yield f"{needed} of memory, but only {free_mb:,} MB are free"
    if not namespaces.namespaces() and not backend.engine.ports:
        yield f"{backend.title} needs {_namespaces()}"


def _free_mb() -> int:
    match = re.search(r"MemAvailable: +(\d+) kB", Path("/proc/meminfo").read_text())
    return int(match[1]) // 1024 if match else sys.maxsize


def _unfit(plan: Plan, site: Site) -> Iterator[str]:
    """Yield the mismatches between a plan and an attached cluster."""
    if list(site.nodes) != list(plan.nodes):
        planned, actual = ", ".join(plan.nodes), ", ".join(site.nodes)
        hint = f"; add --set cluster.nodes={len(site.nodes)}" * (len(site.nodes) != len(plan.nodes))
        yield f"the scenario has nodes {planned}, but the cluster has {actual}{hint}"
    yield from site.lacking()


NO_FUSE = (
    "FUSE, which is unavailable on this machine; make /dev/fuse writable (modprobe fuse; in "
    "Docker, --device /dev/fuse)"
)
NO_DELAYS = "this kernel cannot delay packets (no sch_netem)"


def _refusal(fault: PlannedFault, plan: Plan, family: Family, backend: Backend) -> str:
    """Return why a fault cannot be injected into a database, or "" if it can."""
    assert backend.engine is not None, "the backend is a real database"
    engine: type[Engine] = backend.engine
    site = engine.site
    if fault.kind in engine.cannot:
        return engine.cannot[fault.kind]
    if fault.kind not in TAKEN:
        return f"expected {', '.join(TAKEN[:-1])} or {TAKEN[-1]}"
    if fault.kind is FaultKind.LOSS and fault.loss < 1:
        return "partial packet loss is not supported; a link drops all packets or none"
    if site is not None and fault.kind in partitions.OF_LINKS:
        return partitions.refusal(fault, plan, family, site.faults["cut"])
    if fault.kind in (FaultKind.DELAY, FaultKind.JITTER) and not namespaces.delays():
        return _no_delays()
    if fault.kind is FaultKind.DISK and not control.works():
        return f"this needs {NO_FUSE if namespaces.namespaces() else _namespaces()}"
    return ""


def _no_delays() -> str:
    """Return why this machine cannot delay packets."""
    return NO_DELAYS if namespaces.namespaces() else f"this needs {_namespaces()}"


def _namespaces() -> str:
    """Return what this machine lacks for network namespaces."""
    tools = {name for tool, name in namespaces.TOOLS.items() if shutil.which(tool) is None}
    if tools:
        return f"{' and '.join(sorted(tools))} (not installed on this machine)"
    return (
        "user namespaces, which are disabled on this machine; in Docker use --privileged, on "
        "Ubuntu run sysctl kernel.apparmor_restrict_unprivileged_userns=0"
    )
