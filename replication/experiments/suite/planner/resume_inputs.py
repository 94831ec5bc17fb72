"""The inputs that decide the results of a suite. It is resumed only while they are unchanged.

- the contents of the suite file and the scenario files, without their comments
- the user's protocol or adapter, and the modules that it imports, except those of other packages
- an external program, and the code that a script imports or names, such as a ``.jar``
- the installed version of a database, or the cluster file of an attached cluster
- the version, commit and source files of this software, and ``PYTHONHASHSEED``

The command line is compared separately, without the options for output and workers. If a suite has
already finished, a changed input only causes a warning.
"""

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from replication.errors import ConfigError
from replication.experiments.batch.digests import digest_with_software
from replication.experiments.batch.runs import load_scenario
from replication.experiments.suite.definition.load import find_included
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.user_setup.request import Request
from replication.plan.files import read_toml
from replication.plan.load import find_suite, scenario_tables, split_variant


def digest_inputs(request: Request, cases: Sequence[Case]) -> dict[str, str]:
    """Return a hash of each input other than the command line, by the input's description."""
    inputs: defaultdict[str, list[object]] = defaultdict(list)
    for source in request.sources:
        with suppress(ConfigError):  # a file that is gone or unreadable counts as changed
            if path := find_suite(source):
                inputs[f"the suite {source}"] = [table := read_toml(path)]
                if "include" in table and (included := find_included(str(table["include"]), path)):
                    inputs[f"the suite {table['include']}"] = [read_toml(included)]
            else:
                variants = load_scenario(source).variants
                inputs[f"the scenario {split_variant(source)[0]}"].append(variants)
    if setup := request.setup:
        with suppress(ConfigError):
            inputs[f"the setup {setup.source}"] = [scenario_tables(setup.source)]
    backends: dict[str, None] = {}
    for case in cases:
        for scenario in filter(None, (case.scenario, *case.choices)):
            name = split_variant(scenario.source)[0]
            inputs[f"the scenario {name}"].append(scenario.plan.scenario)
            if case.runs:
                backends[scenario.plan.backends[case.family].path] = None
    return digest_with_software(inputs, backends)
