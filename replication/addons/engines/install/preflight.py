"""Checks the prerequisites of a run with real databases before anything starts."""

import shutil
from collections.abc import Iterator, Sequence
from importlib.util import find_spec

import psutil

from replication.addons.engines.attach import partitions
from replication.addons.engines.attach.site import Site
from replication.addons.engines.disk import control
from replication.addons.engines.engine import Engine
from replication.addons.engines.install.packages import (
    detect_version,
    find_installation,
    install_hint,
    is_version_too_old,
)
from replication.addons.engines.sandbox import namespaces
from replication.backends.packages import install_command
from replication.backends.registry import load_backend
from replication.plan.model import FaultKind, PlannedFault, Route
from replication.plan.plan import Plan
from replication.protocol import Backend, Family
from replication.wording.phrases import join_names

SUPPORTED_FAULT_KINDS = [kind for kind in FaultKind if kind.spec.supported_on_databases]


def database_problems(plan: Plan, families: Sequence[Family]) -> Iterator[str]:
    """Yield each reason why this machine cannot run the plan's databases for ``families``."""
    backends = {family: load_backend(plan.backends[family].path) for family in families}
    if len({backend.engine.site is None for backend in backends.values() if backend.engine}) > 1:
        yield (
            "an attached cluster cannot share a run with a database that the run starts; run each "
            "cluster separately"
        )
    for family, backend in backends.items():
        if backend.engine is not None:
            yield from _side_problems(plan, family, backend)


def _side_problems(plan: Plan, family: Family, backend: Backend) -> Iterator[str]:
    yield from missing_prerequisites(backend, len(plan.nodes))
    yield from unsupported_problems(plan, family, backend)


def unsupported_problems(plan: Plan, family: Family, backend: Backend) -> Iterator[str]:
    """Yield each part of a plan that cannot run on its database, even if that is installed."""
    engine = backend.engine
    assert engine is not None, "the backend is a real database"
    if engine.site is not None:
        yield from _site_mismatches(plan, engine.site)
    for fault in plan.faults:
        if family in fault.targets and (why := _fault_problem(fault, plan, family, engine)):
            yield f"fault[{fault.number}]: cannot inject {fault.kind} into {backend.title}: {why}"
    places = "zones" if plan.zones else "regions"
    if plan.innermost_places and engine.site is not None:
        yield (
            f"{backend.title} is attached, so it cannot be placed in {places}; use a scenario "
            f"without cluster.{places}"
        )
    elif plan.innermost_places and (why := _namespace_problem()):
        yield f"{backend.title} cannot be placed in {places}: {why}"
    if family is Family.LEADERLESS and plan.clients[0].route is Route.TOKEN_AWARE:
        yield f'the clients of {backend.title} are not token-aware; use workload.route = "follow"'
    if plan.replica_counts:
        yield f"{backend.title} does not support workload.replicas; use workload.consistency"


def missing_prerequisites(backend: Backend, nodes: int) -> Iterator[str]:
    """Yield a message for each requirement of a database that this machine does not meet.

    An attached cluster needs only the Python driver. A cluster that the run starts also needs the
    database's programs, enough memory for ``nodes`` nodes, and a way to keep other users out:
    a private network, or else Unix sockets in place of all its ports.
    """
    assert backend.engine is not None, "the backend is a real database"
    package = backend.engine.package
    for driver in package.drivers:
        if find_spec(module := driver.partition(".")[0]) is None:
            wanted = install_command("engines", module)
            yield f"the Python driver for {backend.title} is not installed; run: {wanted}"
    if backend.engine.site is not None:
        return
    installation = find_installation(backend.name, package)
    installed_version = detect_version(package, installation)
    if installation.missing:
        lacking = f"is not installed ({', '.join(installation.missing)} not found)"
        yield f"{backend.title} {lacking}; {install_hint(backend.name, package)}"
    elif package.version and not installed_version:
        command = " ".join(package.version)
        yield f"`{command}` prints no version; check that the program is {backend.title}"
    elif is_version_too_old(package, installed_version):
        oldest = ".".join(map(str, package.version_min))
        yield f"{backend.title} {installed_version} is too old, expected {oldest} or later"
    if (free_mb := _free_memory_mb()) < nodes * package.memory_mb:
        needed = f"{nodes} nodes of {backend.title} need {nodes * package.memory_mb:,} MB"
        yield f"{needed} of memory, but only {free_mb:,} MB are free"
    if not namespaces.supports_namespaces() and not backend.engine.unix_sockets:
        yield f"to keep other users out, {backend.title} needs {_missing_namespace_support()}"


def _free_memory_mb() -> int:
    return psutil.virtual_memory().available // 2**20


def _site_mismatches(plan: Plan, site: Site) -> Iterator[str]:
    if list(site.nodes) != list(plan.nodes):
        planned, actual = ", ".join(plan.nodes), ", ".join(site.nodes)
        hint = f"; add --set cluster.nodes={len(site.nodes)}" * (len(site.nodes) != len(plan.nodes))
        yield f"the scenario has nodes {planned}, but the cluster has {actual}{hint}"
    yield from site.missing_credentials()


NO_FUSE = (
    "FUSE, which is unavailable on this machine; make /dev/fuse writable (modprobe fuse; in "
    "Docker, --device /dev/fuse)"
)


def _fault_problem(fault: PlannedFault, plan: Plan, family: Family, engine: type[Engine]) -> str:
    """Return why a fault cannot be injected into a database, or "" if it can."""
    site = engine.site
    if fault.kind in engine.cannot:
        return engine.cannot[fault.kind]
    if fault.kind not in SUPPORTED_FAULT_KINDS:
        return f"a real database supports only {join_names(SUPPORTED_FAULT_KINDS, None)}"
    if fault.kind is FaultKind.LOSS and fault.loss < 1:
        return "partial packet loss is not supported; a link drops all packets or none"
    if site is not None and fault.kind in partitions.LINK_FAULT_KINDS:
        return partitions.unsupported_partition_reason(fault, plan, family, site.faults["cut"])
    if fault.kind in (FaultKind.DELAY, FaultKind.JITTER):
        return _namespace_problem()
    if fault.kind is FaultKind.DISK and not control.can_mount_disks():
        return _namespace_problem() or f"this needs {NO_FUSE}"
    return ""


def _namespace_problem() -> str:
    return "" if namespaces.supports_namespaces() else f"this needs {_missing_namespace_support()}"


def _missing_namespace_support() -> str:
    """Describe the missing tools or kernel feature that network namespaces need here."""
    tools = {name for tool, name in namespaces.REQUIRED_TOOLS.items() if shutil.which(tool) is None}
    if tools:
        return f"{' and '.join(sorted(tools))} (not installed on this machine)"
    return (
        "user namespaces, which are disabled on this machine; in Docker use --privileged, on "
        "Ubuntu run sysctl kernel.apparmor_restrict_unprivileged_userns=0"
    )
