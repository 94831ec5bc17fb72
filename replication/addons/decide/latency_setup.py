"""The setup file with which the failover report tests a latency limit on the advised designs."""

from typing import Any

from replication.addons.decide.candidates import longest_round_trip_ms
from replication.addons.decide.recommend import Advice
from replication.addons.decide.trials import FAULT_FREE, LOCAL_LATENCY_MS, scenario_tables
from replication.plan.scenario import read_scenario
from replication.plan.units import to_toml
from replication.plan.validation.unused_settings import unused_settings

SETUP_FILE = "latency-limit.toml"
_HEADING = "Your workload on the advised designs. Replace the expected limits with your own."


def setup_text(advice: Advice) -> str:
    """Return the user's cluster and workload, with one advised design for each side that has one.

    The limit is an example, which leaves room for a round trip to the leader and one to a majority.
    """
    needs = advice.work
    designs = {design.side: design for design in reversed([advice.advised, *advice.tied])}
    tables: dict[str, Any] = {"cluster": {}}
    for side, design in sorted(designs.items()):
        trial = scenario_tables(needs, design, FAULT_FREE)
        # The report refuses a setting that has no effect, and those of a model include some.
        for family, *path in unused_settings(read_scenario(trial, design.key, design.name).plan):
            if family == side and path[0] == design.backend:
                trial[side][design.backend].pop(path[1], None)
        tables["cluster"] |= trial["cluster"]
        tables[side] = trial[side]
        tables.setdefault("workload", trial["workload"])
    if len(designs) == 1:
        tables["run"] = {"side": advice.advised.side}
    limit = f"{LOCAL_LATENCY_MS + 2 * longest_round_trip_ms(needs) * needs.spans_regions}ms"
    rates = {"write-p99": needs.writes_per_s, "read-p99": needs.reads_per_s}
    tables["expect"] = [{"measure": name, "below": limit} for name in rates if rates[name]]
    return to_toml(tables, _HEADING)
