"""Upgrades the record in an earlier ``suite.json``, whose suite may have keys that are gone."""

from typing import Any

from replication.plan.units import toml_value
from replication.suite.planner.cases import NEEDLESS

_EACH_REGION = "{region}"  # in ``set``, it stood for the variant's ``region``
_NEEDLESS_UNTIL_FORMAT_7 = (
    *NEEDLESS,
    "there is no region to isolate, other than a single node",
    "all nodes are alike, so another variant stands for it",
    "the variant whose node it loses does not run",
)


def upgrade_to_format_8(record: dict[str, Any]) -> dict[str, str]:
    """Upgrade ``record`` in place, and return the region of each variant that had one, by its id.

    The keys ``same_node_as`` and ``region`` and the rule ``most-keys`` only chose the targets of
    faults. The cases and their runs have recorded those targets, so no result depends on the keys.
    """
    for case in record["cases"].values():
        case["is_needless"] = case["unavailable"] in _NEEDLESS_UNTIL_FORMAT_7
    places = {}
    for experiment in record["suite"].get("experiment", ()):
        _remove_most_keys(experiment)
        for variant in experiment.get("variant", ()):
            _remove_most_keys(variant)
            variant.pop("same_node_as", None)
            settings = variant.get("set", [])
            if place := variant.pop("region", ""):
                places[f"{experiment['name']}.{variant['name']}"] = place
                settings = [entry.replace(_EACH_REGION, toml_value(place)) for entry in settings]
            # In a setup without regions, such a variant never ran.
            variant["set"] = [entry for entry in settings if place or _EACH_REGION not in entry]
    return places


def _remove_most_keys(table: dict[str, Any]) -> None:
    table["adapt"] = [rule for rule in table.get("adapt", ()) if rule != "most-keys"]
