"""Each recorded override and suite that a release loaded still loads, with the same variants.

``tests/support/released_inputs.py`` generates them, and records them with each release's own code.
"""

import pytest

from replication.batch.runs import load_scenario
from replication.errors import ConfigError
from replication.plan.files import read_toml
from replication.plan.load import earlier_versions, find_scenario, find_suite
from replication.suite.definition.load import load_suite_with_notes
from tests.support.load_probe import planned_variants, write_suite
from tests.support.released_inputs import digest, read_record

RECORD = read_record()
# The names that releases have read in different ways, and an experiment of each other suite.
USUAL_EXPERIMENTS = (
    *("failover.isolation", "failover.region", "failover.region-loss", "failover.slow"),
    *("conflicts.yours", "quick.crash", "capacity.writes"),
)


def scenario_cases():
    """The full level checks a scenario if no release had its file, or if it has earlier ones."""
    for name, entry in RECORD["scenarios"].items():
        is_edited = digest(read_toml(find_scenario(name))) not in entry["digests"]
        is_usual = is_edited or earlier_versions(name)
        yield pytest.param(name, marks=pytest.mark.long if is_usual else pytest.mark.extended)


@pytest.mark.parametrize("name", [*scenario_cases()])
def test_released_overrides_still_load(name):
    entry, broken = RECORD["scenarios"][name], []
    for variant, overrides in entry["loads"].items():
        source = f"{name}:{variant}" if variant else name
        for override in overrides:
            try:
                scenario = load_scenario(source, [override])
            except ConfigError as error:
                broken.append(f"{source} --set {override}: {error.problems[0]}")
                continue
            missing = {*entry["variants"]} - {*scenario.variants}
            if missing and not variant and not scenario.earlier_release:
                broken.append(f"{source} --set {override}: lacks {missing}")
    assert broken == []


@pytest.mark.long
@pytest.mark.core_cases(*USUAL_EXPERIMENTS)
@pytest.mark.parametrize("case", RECORD["suites"])
def test_released_suites_keep_their_variants(case, tmp_path):
    include, experiment = case.split(".")
    tables = read_toml(find_suite(include))["experiment"]
    [built_in] = (table.get("variant", ()) for table in tables if table["name"] == experiment)
    broken = []
    for keys, released in RECORD["suites"][case].items():
        try:
            suite, notes = load_suite_with_notes(write_suite(tmp_path, include, experiment, keys))
            today = {*planned_variants(suite, experiment)}
        except ConfigError as error:
            broken.append(f"{keys}: {error.problems[0]}")
            continue
        # A built-in experiment may gain variants, but a user's own may not.
        inherited = {variant["name"] for variant in built_in}
        readings = [{*names.split()} for names in released]
        matches = [names <= today and today - names <= inherited for names in readings]
        # If the releases disagree, the reading is that of one of them, and a note says which.
        if not (all(matches) or (today in readings and notes)):
            broken.append(f"{keys}: {sorted(today)}, but was {released}")
    assert broken == []
