"""Translates what a variant needs into the settings of the system that the user chose."""

from replication.backends.models import find_model
from replication.experiments.suite.definition.schema import NeedsTable
from replication.plan.metrics import find_metric
from replication.plan.resolution.backend_settings import setting_names
from replication.promises import Design, Promises
from replication.protocol import Backend
from replication.v1 import storage_pb2

_VERSIONS = {"siblings": "dvv", "last-write-wins": "lww"}
_UPDATES = {"compare-and-set": "compare-and-set", "atomic": "type", "crdt": "type"}
_DESIGN_NAMES: dict[Design, str] = {
    "single-leader": "single leader",
    "consensus": "consensus protocol",
    "quorum": "read and write quorums",
}


def skip_reason(needs: NeedsTable, backend: Backend, promises: Promises) -> str:
    """Return why the variant is useless on this system even with its defaults; else ""."""
    if needs.design and needs.design not in promises.designs:
        return f"{backend.title} has no {_DESIGN_NAMES[needs.design]}"
    if needs.update == "compare-and-set" and backend.lacks_compare_and_set:
        return f"{backend.title} has no compare-and-set"
    metric = find_metric(needs.metric) if needs.metric else None
    if metric and metric.builtin_only and backend.create is None:
        return (
            f"this tool does not observe what the nodes of {backend.title} send and do internally"
        )
    return ""


def unmet_reason(needs: NeedsTable, backend: Backend, promises: Promises) -> str:
    """Return what the system lacks of ``needs``; "" if ``overrides_for`` provides all of it."""
    title, adjustable = backend.title, _adjustable_settings(backend)
    if _quorum_sizes(needs, promises).keys() - adjustable:
        return f"{title} has no settings N, W and R"
    if backend.model:
        for name, size in _quorum_sizes(needs, promises).items():
            fixed = getattr(promises, name)
            if name not in backend.model.adjustable and size != fixed:
                return f"{backend.model.system} always has {name.upper()} = {fixed}"
    policy = "siblings" if promises.keeps_siblings else "last-write-wins"
    if needs.conflicts and promises.one_order:
        return f"{title} orders all writes of a key, so it has no conflicts to resolve"
    if needs.conflicts not in (None, policy) and "versions" not in adjustable:
        return f"{title} resolves conflicts by {policy}, not by {needs.conflicts}"
    quorum = "strict" if promises.strict_quorum else "sloppy" if promises.n else None
    if needs.quorum not in (None, quorum) and "quorum" not in adjustable:
        return f"{title} has no {needs.quorum} quorum"
    if needs.reads and backend.model:
        return "a model keeps the read path of its product"
    levels = {storage_pb2.Consistency.Name(level) for level in backend.consistencies}
    if needs.reads and f"CONSISTENCY_{needs.reads.upper()}" not in levels:
        return f'our client for {title} has no read level "{needs.reads}"'
    if needs.update == "atomic" and not (promises.counters_and_sets and promises.one_order):
        return f"our client for {title} has no atomic updates of counters and sets"
    has_crdts = promises.counters_and_sets and not promises.one_order
    if needs.update == "crdt" and not has_crdts and "versions" not in adjustable:
        return f"our client for {title} has no CRDT counters and sets"
    return ""


def overrides_for(needs: NeedsTable, backend: Backend, promises: Promises) -> list[str]:
    """Return the overrides, as for ``--set``, that give the system what a variant needs."""
    side, adjustable = backend.family.value, _adjustable_settings(backend)
    wanted = {
        **_quorum_sizes(needs, promises),
        "quorum": needs.quorum,
        "versions": needs.conflicts and _VERSIONS[needs.conflicts],
        "default_read": needs.reads,
    }
    if needs.update == "crdt" and not (needs.conflicts or promises.counters_and_sets):
        wanted["versions"] = _VERSIONS["siblings"]
    overrides = [
        f"{side}.{backend.name}.{name}={value}"
        for name, value in wanted.items()
        if value and name in adjustable
    ]
    if needs.reads and "default_read" not in adjustable:
        overrides.append(f"workload.consistency.{side}.get={needs.reads}")
    if needs.leader and backend.preferred_leaders is not None:
        overrides.append(f"{side}.{backend.name}.priority={needs.leader}")
    if needs.update:
        overrides.append(f"workload.update.{side}={_UPDATES[needs.update]}")
    return overrides


def majority_overrides(system: str) -> list[str]:
    """Return the overrides that give majority quorums to a model whose default is W = R = 1."""
    model = find_model(system)
    if model is None or (model.documented.get("w"), model.documented.get("r")) != (1, 1):
        return []
    majority = model.documented["n"] // 2 + 1
    return [f"leaderless.{system}.{name}={majority}" for name in ("w", "r")]


def _quorum_sizes(needs: NeedsTable, promises: Promises) -> dict[str, int]:
    """Return those of N, W and R that a variant needs, as numbers."""
    copies = needs.n or promises.n
    if needs.n and promises.n_per_region:
        copies *= promises.n // promises.n_per_region
    named = {"majority": copies // 2 + 1, "all": copies}
    sizes = needs.model_dump(include={"n", "w", "r"}, exclude_none=True)
    return {name: named.get(size, size) for name, size in sizes.items()}


def _adjustable_settings(backend: Backend) -> set[str]:
    """Return the settings that a variant may change. A model stays a model of its product."""
    names = {*setting_names(backend.settings_type)}
    return names & {"n", "w", "r"} if backend.model else names
