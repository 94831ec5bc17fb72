"""Finds the ways of writing that a column allows, and the fewest settings that lead to each."""

from collections.abc import Iterator

from replication.backends.models import load_models
from replication.backends.registry import LIKE
from replication.errors import ConfigError
from replication.experiments.built_in.shared.records import Method, Way
from replication.experiments.built_in.shared.setup import Setup, changed
from replication.history import OperationKind
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.resolution.model_settings import subtable
from replication.plan.resolution.plan_parts import NATIVE_TYPE_UPDATE, TRANSACTIONAL_WORKLOADS

# For each method: the kind of write, and the versions that a leaderless store may need for it.
_REMEDIES = {
    Method.OVERWRITE: ("put", "lww"),
    Method.COMPARE_AND_SET: ("compare-and-set", ""),
    Method.SIBLINGS: ("put", "dvv"),
    Method.IN_STORE: (NATIVE_TYPE_UPDATE, "dvv"),
}
# Those of primary-backup, of the model of PostgreSQL, and of Patroni.
_SYNCHRONOUS_SETTINGS = (
    {"mode": "semi_sync", "fencing": "true"},
    {"synchronous_mode": "true"},
    {"sync": "true"},
)


def method_of(setup: Setup) -> Method:
    """Return how the clients of a setup change a value."""
    plan, family = setup.plan, setup.family
    if family in plan.transacting:
        return Method.TRANSACTION
    if family in plan.updates_applied:
        return Method.IN_STORE
    if plan.update_kinds.get(family) is OperationKind.COMPARE_AND_SET:
        return Method.COMPARE_AND_SET
    if setup.promises.keeps_siblings:
        return Method.SIBLINGS
    return Method.OVERWRITE if setup.has_updates else Method.BLIND_PUT


def could_have_updates(setup: Setup) -> bool:
    """Return whether a setup has blind puts of single keys, which a read could precede."""
    try:
        reading = changed(setup, ["workload.read_before_write=true"])
    except ConfigError:
        return False
    kind = subtable(setup.plan.scenario, "workload").get("kind")
    return reading.has_updates and not setup.has_updates and kind not in TRANSACTIONAL_WORKLOADS


def ways_of(setup: Setup, retries: int) -> dict[Way, list[str]]:
    """Return each way of writing with the overrides that lead to it, first that of the setup.

    A remedy that uses compare-and-set gets that many ``retries``.
    """
    own = method_of(setup)
    ways: dict[Way, list[str]] = {Way(own): []}
    # These remedies protect one key at a time.
    is_single_key = (
        subtable(setup.plan.scenario, "workload").get("kind") not in TRANSACTIONAL_WORKLOADS
    )
    for method in _REMEDIES if setup.has_updates and is_single_key else ():
        if method is not own and (changes := changes_for(method, setup)):
            if method is Method.COMPARE_AND_SET and retries != setup.plan.conflict_retries:
                changes.append(f"workload.conflict_retries={retries}")
            ways[Way(method)] = changes
    if changes := synchronous_changes(setup):
        # Synchronous replication alone would still lose the updates that race.
        has_remedy = own is Method.OVERWRITE and Way(Method.COMPARE_AND_SET) in ways
        method = Method.COMPARE_AND_SET if has_remedy else own
        names = tuple(_short_name(change) for change in changes if not change.endswith("={}"))
        ways[Way(method, names)] = [*ways[Way(method)], *changes]
    return ways


def changes_for(method: Method, setup: Setup) -> list[str]:
    """Return the fewest overrides with which a setup uses a method; none if it cannot."""
    for changes in _candidates(method, setup):
        try:
            if method_of(changed(setup, changes)) is method:
                return changes
        except ConfigError:
            continue
    return []


def _candidates(method: Method, setup: Setup) -> Iterator[list[str]]:
    backend, (update, versions) = setup.backend, _REMEDIES[method]
    of_clients = f"workload.update.{setup.family}={update}"
    yield [of_clients]
    # A model keeps its product's handling of conflicts.
    if versions and not backend.model and "versions" in setting_names(backend.settings_type):
        of_store = f"{setup.family}.{backend.name}.versions={versions}"
        yield [of_store]
        yield [of_clients, of_store]


def synchronous_changes(setup: Setup) -> list[str]:
    """Return the overrides with which no failover loses a write; none if the setup needs none."""
    backend, side = setup.backend, setup.family
    if setup.promises.durable or not setup.promises.has_leader_per_key:
        return []
    candidates = []
    for name, model in load_models().items():
        # Such a model is the variant of another for a weaker write level.
        if backend.name.removeprefix(LIKE) in model.variants.values():
            levels = [path for path in setup.given if path == f"workload.consistency.{side}"]
            candidates.append([f"cluster.{side}={LIKE}{name}", *(f"{p}={{}}" for p in levels)])
    adjustable = backend.model.adjustable if backend.model else setting_names(backend.settings_type)
    for settings in _SYNCHRONOUS_SETTINGS:
        if settings.keys() <= {*adjustable}:
            candidates.append([f"{side}.{backend.name}.{k}={v}" for k, v in settings.items()])
    for changes in candidates:
        try:
            wanted = changed(setup, changes).plan.backends[side]
        except ConfigError:
            continue
        if changes[0].startswith("cluster."):
            return changes
        for change in changes:
            if changed(setup, [change]).promises.durable:
                return [change]
        # Leave out each setting that already has its value.
        others = {change: [each for each in changes if each != change] for change in changes}
        return [c for c in changes if changed(setup, others[c]).plan.backends[side] != wanted]
    return []


def _short_name(override: str) -> str:
    """Return "fencing=true" for "leader.primary_backup.fencing=true"."""
    path, _, value = override.partition("=")
    return f"{path.rpartition('.')[2]}={value}"
