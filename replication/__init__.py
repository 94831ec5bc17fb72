"""Compare leader-based and leaderless replication under the same workload and faults.

    from replication import compare, load_scenario

    findings = compare(load_scenario("leader-crash"), seed=7)
    print(findings.verdict, findings.sides["leader"].failovers[0].write_outage_ns / 1e6)

A scenario becomes a Plan, a Plan is executed into a History, a History is analysed into findings,
and findings are rendered into a report. Data flows only in that direction.
"""

import sys
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from replication.api import (
        analyse,
        check,
        check_run,
        compare,
        list_scenarios,
        load_scenario,
        run,
        simulate,
        sweep,
    )
    from replication.errors import ConfigError, ReplicationError

__all__ = [
    "ConfigError",
    "ReplicationError",
    "analyse",
    "check",
    "check_run",
    "compare",
    "list_scenarios",
    "load_scenario",
    "run",
    "simulate",
    "sweep",
]


def __getattr__(name: str) -> Any:
    # Import lazily: every node process imports this package and must not load the analysis.
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from replication import api, errors

    # Bind all names at once: importing the API has bound ``run`` to the subpackage of that name.
    globals().update(
        {export: getattr(errors if "Error" in export else api, export) for export in __all__}
    )
    return globals()[name]


def __dir__() -> list[str]:
    return [*globals(), *__all__]


# Old module name -> current location, so that imports written for early releases still work.
MOVED: Final = {
    "admission": "node.admission",
    "amounts": "wording.amounts",
    "clock": "node.clock",
    "counters_and_sets": "values.counters_and_sets",
    "events": "node.events",
    "extras": "backends.packages",
    "gate": "node.gate",
    "history_files": "history.files",
    "legs": "history.delays",
    "models": "backends.models",
    "operations": "node.messages",
    "phrases": "wording.phrases",
    "sweeps": "batch.sweeps",
    "versions": "values.versions",
    "workers": "batch.workers",
}


class _Moved(MetaPathFinder, Loader):
    """Import hook for the names in ``MOVED``, consulted after all other finders."""

    def find_spec(self, fullname: str, path: Any, target: Any = None) -> ModuleSpec | None:
        package, _, name = fullname.rpartition(".")
        known = package == __name__ and name in MOVED
        return ModuleSpec(fullname, self) if known else None

    def exec_module(self, module: ModuleType) -> None:
        new = MOVED[module.__name__.rpartition(".")[2]]
        sys.modules[module.__name__] = import_module(f"{__name__}.{new}")


sys.meta_path.append(_Moved())
