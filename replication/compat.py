"""Aliases for the names of earlier releases.

An alias is the same object as its target, and is resolved on first use.
``docs/reference/python-api.md`` lists the current names.
"""

import sys
from collections.abc import Callable, Collection
from functools import partialmethod, reduce, wraps
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from inspect import (
    Signature,
    getattr_static,
    iscoroutinefunction,
    isfunction,
    ismethod,
    isroutine,
    signature,
)
from types import ModuleType
from typing import Any, Final, TypeVar, cast
from weakref import WeakKeyDictionary

C = TypeVar("C", bound=type)
F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")

_LEADER_ADAPTERS: Final = (
    *("etcd", "galera", "galera_reset", "patroni", "postgresql", "postgresql_monitor"),
    *("postgresql_reset", "postgresql_server", "postgresql_setup", "postgresql_switchover"),
    *("postgresql_transactions", "redis", "redis_reset", "redis_server", "redis_switchover"),
    *("zookeeper", "zookeeper_multi_read"),
)

# Old module -> current module. The submodules of a package move with it.
MODULES: Final = {
    **{f"leader.{name}": f"leader.databases.{name}" for name in _LEADER_ADAPTERS},
    "leaderless.cassandra": "leaderless.databases.cassandra",
    "leaderless.cassandra_tables": "leaderless.databases.cassandra_tables",
    "leader.raft.writes": "replication.values.writes",
    "replication.admission": "replication.node.admission",
    "replication.advice": "replication.addons.decide",
    "replication.amounts": "replication.wording.amounts",
    "replication.clock": "replication.node.clock",
    "replication.counters_and_sets": "replication.values.counters_and_sets",
    "replication.decide": "replication.addons.decide",
    "replication.engines.configuration": "replication.addons.engines.configuration",
    "replication.engines.open_transactions": "replication.addons.engines.open_transactions",
    "replication.events": "replication.node.events",
    "replication.exchange": "replication.checker.formats",
    "replication.extras": "replication.backends.packages",
    "replication.formats": "replication.checker.formats",
    "replication.gate": "replication.node.link_faults",
    "replication.history_files": "replication.history.files",
    "replication.lab.fault_model": "replication.lab.crash_points",
    "replication.legs": "replication.history.delays",
    "replication.models": "replication.backends.models",
    "replication.operations": "replication.node.messages",
    "replication.phrases": "replication.wording.phrases",
    "replication.plan.measures": "replication.plan.metrics",
    "replication.programs": "replication.addons.maelstrom",
    "replication.run.execute": "replication.runner.execute",
    "replication.run.faults": "replication.runner.faults",
    "replication.run.load": "replication.runner.load",
    "replication.run.machine": "replication.runner.node_state",
    "replication.run.nemesis": "replication.runner.nemesis",
    "replication.run.operator": "replication.runner.operator",
    "replication.run.settle": "replication.runner.convergence",
    "replication.runner.machine": "replication.runner.node_state",
    "replication.runner.settle": "replication.runner.convergence",
    "replication.swarm": "replication.fuzz",
    "replication.sweeps": "replication.batch.sweeps",
    "replication.versions": "replication.values.versions",
    "replication.workers": "replication.batch.workers",
}

# Module -> old name in it -> "current module:current name".
# The module needs ``__getattr__ = old_names(__name__)``.
NAMES: Final = {
    "leader.databases.postgresql_transactions": {
        "ISOLATION": "leader.databases.postgresql_transactions:ISOLATION_HELP",
        "KEEPS": "leader.databases.postgresql_transactions:GUARANTEED_ISOLATION",
        "SHIPPED": "leader.databases.postgresql_transactions:DEFAULT_ISOLATION",
        "WRITE": "leader.databases.postgresql_transactions:UPSERT",
    },
    "leader.primary_backup": {
        "DefaultRead": "leader.primary_backup.settings:DefaultRead",
        "Mode": "leader.primary_backup.settings:Mode",
        "create": "leader.primary_backup.core:PrimaryBackupCore",
        "is_lossless": "leader.primary_backup.settings:is_lossless",
    },
    "leader.raftos": {
        "create": "leader.raftos.adapter:RaftosCore",
    },
    "leaderless.databases.cassandra": {
        "INSERT": "leaderless.databases.cassandra_tables:STORE.insert",
        "TABLE": "leaderless.databases.cassandra_tables:STORE.name",
    },
    "leaderless.dynamo": {
        "Fanout": "leaderless.dynamo.settings:Fanout",
        "Hints": "leaderless.dynamo.settings:Hints",
        "Purge": "leaderless.dynamo.settings:Purge",
        "Quorum": "leaderless.dynamo.settings:Quorum",
        "ReadRepair": "leaderless.dynamo.settings:ReadRepair",
        "Resolve": "leaderless.dynamo.settings:Resolve",
        "Versions": "replication.values.versions:Versions",
    },
    "replication.analysis": {
        "CHECKS": "replication.analysis.checks:CHECKS",
        "Check": "replication.checker.verdicts:Check",
        "Finding": "replication.checker.findings:Finding",
        "RunFindings": "replication.analysis.findings:RunFindings",
        "RunHeader": "replication.analysis.analyse:RunHeader",
        "SideFindings": "replication.analysis.findings:SideFindings",
        "Verdict": "replication.checker.findings:Verdict",
        "analyse_run": "replication.analysis.analyse:analyse_run",
        "findings_from_json": "replication.analysis.findings:findings_from_json",
        "findings_to_json": "replication.analysis.findings:findings_to_json",
        "judge": "replication.analysis.analyse:judge",
        "known_checks": "replication.analysis.analyse:known_checks",
        "measure_problem": "replication.analysis.metrics.lookup:measure_problem",
    },
    "replication.analysis.findings": {
        "AppearedWrite": "replication.analysis.records.data:UnacknowledgedWrite",
        "ConcurrentPair": "replication.analysis.records.data:ConcurrentPair",
        "Conflict": "replication.analysis.records.data:Conflict",
        "ConflictLedger": "replication.analysis.records.data:ConflictReport",
        "ConflictingKey": "replication.analysis.records.data:ConflictingKey",
        "Coverage": "replication.checker.findings:Coverage",
        "FailoverPicture": "replication.analysis.records.diagrams:FailoverDiagram",
        "FailoverPrediction": "replication.analysis.records.service:FailoverPrediction",
        "FailoverStep": "replication.analysis.records.service:FailoverStep",
        "KeyAtomicity": "replication.analysis.records.data:KeyAtomicity",
        "Ladder": "replication.analysis.findings:ConsistencyLevels",
        "NodeMark": "replication.analysis.records.diagrams:NodeMark",
        "OperationMark": "replication.analysis.records.diagrams:OperationMark",
        "PairedWrite": "replication.analysis.records.data:PairedWrite",
        "PartitionSide": "replication.analysis.records.service:PartitionSide",
        "Pbs": "replication.analysis.records.data:PbsReport",
        "Rung": "replication.analysis.findings:ConsistencyLevelResult",
        "SpaceTime": "replication.analysis.records.diagrams:SpaceTimeDiagram",
        "Spread": "replication.analysis.records.service:GossipUpdate",
        "StaleRead": "replication.analysis.records.data:StaleRead",
        "StandbyNote": "replication.analysis.records.service:StandbyEvent",
        "Upkeep": "replication.analysis.records.service:BackgroundTask",
        "VanishedWrite": "replication.analysis.records.data:LostConflictWrite",
        "VisibilityBin": "replication.analysis.records.data:VisibilityBin",
        "Witness": "replication.checker.findings:Witness",
        "WitnessBand": "replication.checker.findings:FaultBand",
        "WitnessBar": "replication.checker.findings:WitnessBar",
        "WitnessPicture": "replication.checker.findings:WitnessDiagram",
        "combine": "replication.checker.findings:worst_verdict",
        "worst_verdict": "replication.checker.findings:worst_verdict",
    },
    "replication.analysis.view": {
        "Columns": "replication.checker.view:OperationColumns",
        "Window": "replication.checker.view:FaultWindow",
        "begun": "replication.checker.view:by_invocation",
        "ended": "replication.checker.view:by_completion",
    },
    "replication.api": {
        "decide": "replication.addons.decide.measure:decide",
    },
    "replication.engines.engine": {
        "Connections": "replication.addons.engines.connections:ConnectionPool",
        "Held": "replication.addons.engines.engine:StoredValue",
        "LOGBACK": "replication.addons.engines.configuration:LOGBACK_CONFIG",
        "Synced": "replication.addons.engines.roles.report:SyncPolicy",
        "called_back": "replication.addons.engines.connections:await_callback",
        "not_root": "replication.addons.engines.host:non_root_prefix",
        "seconds": "replication.addons.engines.roles.report:format_seconds",
    },
    "replication.addons.engines.open_transactions": {
        "Decide": "replication.addons.engines.open_transactions:ComputeWrites",
        "Found": "replication.addons.engines.open_transactions:ReadResults",
    },
    "replication.engines.transaction": {
        "KEPT": "replication.addons.engines.transaction:ISOLATION_DESCRIPTIONS",
    },
    "replication.checker.formats": {
        "FORMATS": "replication.checker.formats.export:FORMATS",
        "parse_history": "replication.checker.formats.loader:parse_history",
    },
    "replication.lab.crash_points": {
        "OUTAGE_MS": "replication.lab.system_model:OUTAGE_MS",
        "OUTAGE_TEXT": "replication.lab.system_model:OUTAGE_TEXT",
    },
    "replication.lab.scripted": {
        "RESTARTS": "replication.lab.scripted:RESTART_STEP",
        "Sent": "replication.lab.scripted:SentMessages",
        "orders": "replication.lab.scripted:step_sequences",
        "passes": "replication.lab.scripted:wait_step",
        "reads": "replication.lab.scripted:read_step",
        "tells": "replication.lab.scripted:message_step",
        "writes": "replication.lab.scripted:write_step",
    },
    "replication.plan": {
        "Action": "replication.plan.faults:Action",
        "BackendChoice": "replication.plan.model:BackendChoice",
        "ClockFault": "replication.node.clock:ClockFault",
        "ClusterView": "replication.plan.model:ClusterView",
        "Direction": "replication.plan.model:Direction",
        "DiskEffect": "replication.plan.model:DiskEffect",
        "DiskFault": "replication.plan.model:DiskFault",
        "Expectation": "replication.plan.model:Expectation",
        "FaultKind": "replication.plan.fault_kinds:FaultKind",
        "LinkRule": "replication.plan.model:LinkRule",
        "PartitionShape": "replication.plan.model:PartitionShape",
        "Plan": "replication.plan.plan:Plan",
        "PlannedClient": "replication.plan.model:PlannedClient",
        "PlannedFault": "replication.plan.model:PlannedFault",
        "PlannedOperation": "replication.plan.model:PlannedOperation",
        "ResolvedFault": "replication.plan.model:ResolvedFault",
        "Route": "replication.plan.model:Route",
        "Scenario": "replication.plan.scenario:Scenario",
        "ScenarioSummary": "replication.plan.load:ScenarioSummary",
        "Step": "replication.plan.faults:Step",
        "Timing": "replication.plan.model:Timing",
        "Unresolvable": "replication.plan.faults:UnresolvableTarget",
        "find_scenario": "replication.plan.load:find_scenario",
        "list_scenarios": "replication.plan.load:list_scenarios",
        "load_scenario": "replication.plan.load:load_scenario",
        "make_plan": "replication.plan.scenario:make_plan",
        "read_plan": "replication.plan.load:read_plan",
        "read_scenario": "replication.plan.scenario:read_scenario",
        "resolve": "replication.plan.faults:resolve",
        "schedule": "replication.plan.faults:schedule",
    },
    "replication.plan.schema": {
        "FaultTable": "replication.plan.schema.tables:FaultTable",
    },
    "replication.protocol": {
        "CheckRequest": "replication.protocol:RequestValidator",
        "Life": "replication.protocol:ProcessLifetime",
        "NUMBERS_PER_LIFE": "replication.protocol:REQUEST_IDS_PER_LIFETIME",
        "backend_path": "replication.backends.registry:backend_path",
        "begin_life": "replication.protocol:begin_lifetime",
        "check": "replication.protocol:validate_request",
        "installed_backends": "replication.backends.registry:installed_backends",
        "keys_of": "replication.protocol:request_keys",
        "load_backend": "replication.backends.registry:load_backend",
        "of_one_key": "replication.protocol:as_single_key_request",
    },
    "replication.replica": {
        "Held": "replication.replica:StoredValue",
    },
    "replication.run": {
        "Progress": "replication.runner.execute:Progress",
        "Stage": "replication.runner.execute:Stage",
    },
    "replication.runner.convergence": {
        "all_contents": "replication.runner.convergence:fetch_contents",
        "sample": "replication.runner.convergence:compare_replicas",
        "settle": "replication.runner.convergence:wait_for_convergence",
        "until_serving": "replication.runner.convergence:wait_until_serving",
    },
    "replication.runner.execute": {
        "Side": "replication.runner.execute:SideRun",
        "Tell": "replication.runner.execute:ProgressCallback",
    },
    "replication.runner.faults": {
        "Course": "replication.runner.faults:FaultHandler",
        "Links": "replication.runner.faults:LinkRuleSet",
        "Machine": "replication.runner.node_state:NodeFaultState",
        "Note": "replication.runner.faults:EvidenceRecorder",
        "course": "replication.runner.faults:create_handler",
    },
    "replication.runner.load": {
        "Driver": "replication.runner.load:LoadDriver",
        "Target": "replication.runner.load:LoadTarget",
        "Window": "replication.runner.load:LoadWindow",
        "quiet_collector": "replication.runner.load:garbage_collector_disabled",
    },
    "replication.runner.node_state": {
        "Machine": "replication.runner.node_state:NodeFaultState",
    },
    "replication.simulation": {
        "Broken": "replication.simulation.execute:CoreFailure",
        "ClockSettings": "replication.plan.hardware:ClockSettings",
        "DiskSettings": "replication.plan.hardware:DiskSettings",
        "Failure": "replication.fuzz.seeds:Failure",
        "NetworkSettings": "replication.plan.hardware:NetworkSettings",
        "ProcessorSettings": "replication.plan.hardware:ProcessorSettings",
        "SeedResult": "replication.fuzz.seeds:SeedResult",
        "Shrunk": "replication.fuzz.shrinking:ShrunkFailure",
        "Simulated": "replication.simulation.execute:SimulationResult",
        "SimulationSettings": "replication.plan.hardware:SimulationSettings",
        "draw_scenario": "replication.fuzz.seeds:draw_scenario",
        "judge": "replication.fuzz.seeds:find_failure",
        "refuse": "replication.simulation.execute:require_simulatable",
        "shrink_seed": "replication.fuzz.shrinking:shrink_seed",
        "simulate": "replication.simulation.execute:simulate",
        "simulate_both": "replication.simulation.execute:simulate_both",
        "simulate_seed": "replication.fuzz.seeds:simulate_seed",
        "story": "replication.fuzz.timeline:format_timeline",
    },
}

# "module:Class" -> old member name -> current name. The class needs ``@with_old_members``.
MEMBERS: Final = {
    "leader.multi_leader.core:AsyncCore": {"home_of": "home_leader_of"},
    "leader.raft.core:RaftCore": {"stand": "start_election"},
    "replication.analysis.findings:SideFindings": {
        "doubt": "inconclusive_reason",
        "promises_nothing": "has_no_guarantees",
    },
    "replication.checker.view:View": {
        "held": "final_contents",
        "once": "cached",
        "sources": "source_writes",
        "told": "events_named",
    },
    "replication.addons.decide.trials:Trial": {"kept_up": "sustained_planned_rate"},
    "replication.addons.engines.connections:ConnectionPool": {"idle": "wait_until_idle"},
    "replication.addons.engines.engine:Engine": {
        "copies_first": "starts_first_node_alone",
        "doors": "client_ports",
        "ends_by": "shutdown_signal",
        "forget": "delete_prefix",
        "how_to_forget": "delete_prefix_command",
        "lapses": "expiry_note",
        "loads": "supports_load_script",
        "move_in": "create_test_table",
        "move_out": "drop_test_table",
        "renew": "reset_database",
        "replaced_ns": "failover_time_ns",
        "together": "starts_in_parallel",
    },
    "replication.addons.engines.roles.report:SyncPolicy": {"words": "description"},
    "replication.addons.engines.transaction:Isolation": {"told": "describe", "words": "sql_name"},
    "replication.addons.engines.transaction:Transaction": {"local": "allows_stale_reads"},
    "replication.fuzz.shrinking:ShrunkFailure": {"story": "timeline"},
    "replication.plan.fault_kinds:FaultKind": {"is_of_links": "affects_links"},
    "replication.plan.model:LinkRule": {"verb": "effect_name"},
    "replication.plan.plan:Plan": {
        "cuts_power": "has_power_loss",
        "distances": "region_delay_rules",
        "fault_random": "fault_rng",
        "on_real_nodes": "for_real_processes",
        "on_side": "adapt_operations",
    },
    "replication.promises:Promises": {"nothing": "guarantees_nothing"},
    "replication.lab.scripted:StepResult": {"story": "description"},
    "replication.lab.scripted:ScriptedNode": {
        "answered": "has_succeeded",
        "begin": "reset",
        "played": "applied_steps",
        "tell": "run_sequences",
        "told": "deliver",
        "wake": "advance_time",
    },
    "replication.replica:Replica": {"homes": "preference_list", "ring": "on_timer"},
    "replication.runner.node_state:NodeFaultState": {"bring_back": "release_and_restart"},
}

# "module:function" -> old parameter -> current name. It needs ``@with_old_keywords``.
KEYWORDS: Final = {
    "replication.checker.verdicts:Check.__init__": {"judge": "look"},
    "replication.addons.decide.measure:decide": {"tell": "on_progress"},
    "replication.addons.engines.connections:ConnectionPool.__init__": {"most": "max_per_node"},
    "replication.addons.engines.connections:await_callback": {"begin": "send_request"},
    "replication.addons.engines.transaction:Isolation.describe": {"shipped": "default_level"},
    "replication.lab.elections:one_vote_in_each_term": {
        "ask": "request_vote",
        "leads": "heartbeat",
    },
    "replication.lab.scripted:ScriptedNode.run_sequences": {"stories": "sequences"},
    "replication.plan.plan:Plan.sides": {"asked": "requested"},
}

# The members of ``Engine`` in its first release. Any other name may mean something else in an
# adapter that is older than the member.
_FIRST_ENGINE_MEMBERS: Final = frozenset(
    {
        *("cannot", "close", "commands", "connect", "contents", "form", "hosts", "operate"),
        *("owners", "package", "ports", "prepare", "read", "schema", "settings", "site"),
        *("status", "swap", "write"),
    }
)
_ALIAS_NAMES: WeakKeyDictionary[type, set[str]] = WeakKeyDictionary()


def old_names(module: str) -> Callable[[str], Any]:
    """Return a module-level ``__getattr__`` that resolves the module's entries in ``NAMES``."""

    def resolve(name: str) -> Any:
        if name not in NAMES[module]:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        target, _, attribute = NAMES[module][name].partition(":")
        return reduce(getattr, attribute.split("."), import_module(target))

    return resolve


def with_callable_module(function: F) -> F:
    """Make the module that defines ``function`` callable: calling it calls the function.

    This decorator is for a function that a package used to export under the same name as its
    module. ``from package import name`` now gives the module, and an ordinary alias for the
    function would hide that module.
    """

    class CallableModule(ModuleType):
        __call__ = staticmethod(function)

    sys.modules[function.__module__].__class__ = CallableModule
    return function


def with_old_keywords(function: F) -> F:
    """Let ``function`` also accept its old parameter names, as listed in ``KEYWORDS``."""
    renames = KEYWORDS[f"{function.__module__}:{function.__qualname__}"]

    @wraps(function)
    def call(*args: Any, **keywords: Any) -> Any:
        renamed = {new: keywords.pop(old) for old, new in renames.items() if old in keywords}
        return function(*args, **keywords, **renamed)

    return cast(F, call)


def with_old_members(cls: C) -> C:
    """Add the old names of renamed members to ``cls`` as aliases, as listed in ``MEMBERS``.

    A subclass may override a member under its old or its new name. The override is then visible
    under both names, so calls and ``super()`` work with both. Apply this decorator last, above
    ``@dataclass``.
    """
    renames = MEMBERS[f"{cls.__module__}:{cls.__qualname__}"]
    for old, new in renames.items():
        _add_alias(cls, old, new, getattr_static(cls, new, None))

    def init_subclass(subclass: type, /, **options: Any) -> None:
        super(cls, subclass).__init_subclass__(**options)  # type: ignore[arg-type]
        for old, new in renames.items():
            _mirror_override(subclass, old, new, getattr_static(cls, new, None))

    assert "__init_subclass__" not in vars(cls), "it would be replaced"
    cls.__init_subclass__ = classmethod(init_subclass)  # type: ignore[assignment]
    return cls


def find_override(target: object, name: str) -> Any:
    """Like ``getattr``, but skip what a subclass happens to call ``name`` for its own purposes.

    The result is the nearest member, under the old or the current name, that fits the base class's
    declaration. If a class defines both, the parameter names decide, and then the old name wins.
    ``target`` is an instance or a class.
    """
    instance, cls = (None, target) if isinstance(target, type) else (target, type(target))
    namespaces = [_own_members(base) for base in cls.__mro__]
    declarations = [members[name] for members in namespaces if name in members]
    if not declarations:
        return getattr(target, name)
    declared = declarations[-1]
    renames = (MEMBERS.get(f"{base.__module__}:{base.__qualname__}", {}) for base in cls.__mro__)
    names = [*(old for table in renames for old, new in table.items() if new == name), name]
    if instance is not None:
        # Python does not bind the attributes of an instance.
        own = vars(instance)
        namespaces.insert(0, {key: staticmethod(own[key]) for key in names if key in own})
    for members in namespaces:
        found = [members[key] for key in names if key in members and _fits(members[key], declared)]
        if len(found) > 1:
            found.sort(key=lambda member: _parameters(member) != _parameters(declared))
        for member in found:
            return member.__get__(instance, cls) if hasattr(type(member), "__get__") else member
    return getattr(target, name)


def wrong_overrides(cls: type, base: type, always_called: Collection[str]) -> dict[str, str]:
    """Return a message for each member of ``base`` that ``cls`` overrides in a way that cannot fit.

    The keys are the current names. A member of ``cls`` is taken for its own, and not reported, if
    ``cls`` overrides the member of ``base`` under its other name. The members in ``always_called``
    are used without ``find_override``, so a decorator may supply some of their arguments.
    """
    own: dict[str, tuple[type, Any]] = {}
    declared: dict[str, tuple[type, Any]] = {}
    for ancestor in reversed(cls.__mro__[:-1]):
        members = declared if ancestor in base.__mro__ else own
        members |= {name: (ancestor, member) for name, member in _own_members(ancestor).items()}
    renames = MEMBERS.get(f"{base.__module__}:{base.__qualname__}", {})
    problems = {}
    for name in own:
        current = renames.get(name, name)
        if name.startswith("_") or current not in declared:
            continue
        (owner, member), model = own[name], declared[current][1]
        names = [current, *(old for old, new in renames.items() if new == current)]
        if any(_fits(own[other][1], model) for other in names if other in own):
            continue
        # Old names, such as "ring" and "loads", are common words.
        is_unrelated = name != current and None in (_as_method(member), _as_method(model))
        if not (is_unrelated or (name in always_called and hasattr(member, "__wrapped__"))):
            problem = f"is {_declaration(name, member)}, expected {_declaration(name, model)}"
            problems[current] = f"{owner.__name__}.{name} {problem}"
    return problems


def wrong_engine_overrides(adapter: type, engine: type) -> list[str]:
    """Return the messages of ``wrong_overrides`` for a subclass of ``Engine``."""
    return [*wrong_overrides(adapter, engine, _FIRST_ENGINE_MEMBERS).values()]


def _declaration(name: str, member: Any) -> str:
    """Return how a member of a class is declared, such as "`def read(self, request)`"."""
    if _as_method(member) is None:
        return "a value"
    function = getattr(member, "__func__", member)
    if not isfunction(function):
        return "a function with other parameters"
    plain = [one.replace(annotation=one.empty) for one in signature(function).parameters.values()]
    keyword = "async def" if iscoroutinefunction(function) else "def"
    decorator = "" if function is member else f"@{type(member).__name__} "
    return f"`{decorator}{keyword} {name}{Signature(plain)}`"


def engine_interface(engine: T) -> T:
    """Return a view of a database adapter, or of its class, that has only its real overrides.

    Use an adapter through this view, because it may be older than a member of ``Engine`` and have
    its own member of that name.
    """
    return cast(T, _EngineInterface(engine))


class _EngineInterface:
    def __init__(self, engine: object) -> None:
        object.__setattr__(self, "_engine", engine)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """The adapter's class, so that ``isinstance`` sees through the view."""
        return type(self._engine)

    def __setattr__(self, name: str, value: object) -> None:
        vars(self).pop(name, None)
        setattr(self._engine, name, value)

    def __getattr__(self, name: str) -> Any:
        member = (getattr if name in _FIRST_ENGINE_MEMBERS else find_override)(self._engine, name)
        if ismethod(member) or isfunction(member):
            # Comparing signatures is too slow to repeat for each request.
            vars(self)[name] = member
        return member


def _mirror_override(subclass: type, old: str, new: str, declared: object) -> None:
    """If ``subclass`` overrides only the name ``old`` or only ``new``, alias the other to it.

    An override that ``subclass`` inherits from a mixin counts too. A member that does not fit
    ``declared`` is the subclass's own, and is neither aliased nor hidden.
    """
    visible = (getattr_static(subclass, name, declared) for name in (old, new))
    if not all(isinstance(one, _AttributeAlias) or _fits(one, declared) for one in visible):
        return
    members = next(vars(base) for base in subclass.__mro__ if {old, new} & vars(base).keys())
    if new not in members and not isinstance(members[old], _AttributeAlias):
        setattr(subclass, new, members[old])
        _ALIAS_NAMES.setdefault(subclass, set()).add(new)
    elif old not in members:
        _add_alias(subclass, old, new, members[new])


def _fits(member: object, declared: object) -> bool:
    """Return whether ``member`` can override ``declared``.

    Data overrides data. A method must accept the declared method's required arguments, and may be
    a coroutine function only if that is one.
    """
    if member is declared or _has_same_parameters(member, declared):
        return True
    method, model = _as_method(member), _as_method(declared)
    if method is None or model is None:
        return method is model
    required = [one for one in signature(model).parameters.values() if one.default is one.empty]
    try:
        signature(method).bind(*required)
    except (TypeError, ValueError):
        return False
    return iscoroutinefunction(model) or not iscoroutinefunction(method)


def _has_same_parameters(member: object, declared: object) -> bool:
    """Recognise the usual override without ``signature``, which would slow each node's start."""
    if not (isfunction(member) and isfunction(declared)):
        return False
    own, model = (
        (one.__code__.co_argcount, one.__code__.co_kwonlyargcount, iscoroutinefunction(one))
        for one in (member, declared)
    )
    return own == model and not (member.__code__.co_kwonlyargcount or declared.__defaults__)


def _as_method(member: Any) -> Any:
    """Return a member of a class as an instance would call it, or None if it is data."""
    is_function = callable(member) or isinstance(member, (classmethod, partialmethod))
    if is_function and hasattr(type(member), "__get__"):
        member = member.__get__(object(), object)
    return member if callable(member) else None


def _parameters(member: object) -> list[str]:
    method = _as_method(member)
    return [] if method is None else [*signature(method).parameters]


def _add_alias(cls: type, old: str, new: str, member: object) -> None:
    is_method = isroutine(member) or isinstance(member, property)
    setattr(cls, old, member if is_method else _AttributeAlias(new))
    _ALIAS_NAMES.setdefault(cls, set()).add(old)


def _own_members(cls: type) -> dict[str, Any]:
    """Return the members of ``cls`` without aliases, which miss a later patch of their target."""
    aliases = _ALIAS_NAMES.get(cls, ())
    return {name: member for name, member in vars(cls).items() if name not in aliases}


class _AttributeAlias:
    """Descriptor that forwards reads and writes to another attribute."""

    def __init__(self, target: str) -> None:
        self._target = target

    def __get__(self, instance: object, owner: type) -> Any:
        return getattr(owner if instance is None else instance, self._target)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self._target, value)


class _ModuleAliases(MetaPathFinder, Loader):
    """Import hook that redirects the old module names in ``MODULES`` to the current modules."""

    def find_spec(self, fullname: str, path: Any, target: Any = None) -> ModuleSpec | None:
        package, _, name = fullname.rpartition(".")
        if fullname in MODULES:
            return ModuleSpec(fullname, self, loader_state=MODULES[fullname])
        # Without this, a submodule would be executed a second time under its old name.
        if package in MODULES and find_spec(current := f"{MODULES[package]}.{name}"):
            return ModuleSpec(fullname, self, loader_state=current)
        return None

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        sys.modules[module.__name__] = import_module(module.__spec__.loader_state)


def install() -> None:
    """Make the old module names importable."""
    # First, because in an updated checkout a leftover ``__pycache__`` directory would make an old
    # package importable as an empty namespace package.
    sys.meta_path.insert(0, _ModuleAliases())
    # ``run`` is a function of the API and was also a package. An import that finds the package
    # already loaded does not bind it in ``replication``, where it would replace the function.
    package = ModuleType("replication.run")
    vars(package).update(__path__=[], __getattr__=old_names(package.__name__))
    sys.modules[package.__name__] = package
