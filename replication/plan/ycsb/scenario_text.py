"""Writes the commented scenario for a YCSB property file."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from textwrap import wrap

from replication.errors import ConfigError
from replication.plan.files import parse_toml
from replication.plan.scenario import read_scenario
from replication.plan.units import toml_value
from replication.plan.ycsb.properties import Properties, parse_properties, printable
from replication.plan.ycsb.translation import Setting, translate

WIDTH = 80
PROPERTIES_MAX = 1_000
PROPERTY_FILE_BYTES_MAX = 1024**2

_CLUSTER = """
[cluster]
nodes = 3
# regions = ["Virginia", "Frankfurt", "Tokyo"]
"""
_FAULT = """
# To see a failover, raise run.duration to "8s" and uncomment this fault.
# [[fault]]
# kind = "kill"
# at = "3s"
# for = "3s"
# target = "leader"
"""


@dataclass(frozen=True, slots=True)
class ImportedScenario:
    """A valid scenario, and the lines that list what it lacks of the YCSB file."""

    text: str
    untranslated: Sequence[str]


def import_ycsb(text: str, source: str) -> ImportedScenario:
    """Return the scenario for the property file ``source``; raise ConfigError if there is none."""
    source = printable(source)
    if "\0" in text:
        raise ConfigError([f"{source}: the file is not text; save it as UTF-8"])
    try:
        entries = list(islice(parse_properties(text), PROPERTIES_MAX + 1))
    except ValueError as error:
        problem = f"{printable(str(error))}; write a backslash in a value as two backslashes"
        raise ConfigError([f"{source}: {problem}"]) from None
    if len(entries) > PROPERTIES_MAX:
        problem = f"the file has too many entries, expected at most {PROPERTIES_MAX:,}"
        raise ConfigError([f"{source}: {problem}"])
    translation = translate(Properties(entries), source)

    untranslated = ["Not translated:"] if translation.untranslated else []
    for sentence in translation.untranslated:
        untranslated += wrap(f"- {sentence}", WIDTH - 2, subsequent_indent="  ")
    lines = [
        f"# Translated from the YCSB file {source}.",
        "# `replication settings` lists every key; omitted keys have their default.",
        *(["#"] if untranslated else []),
        *(f"# {line}" for line in untranslated),
        "",
        f"title = {toml_value(f'YCSB: {source}')}",
        'question = "What are the latency and the throughput of this workload?"',
        f"measures = {toml_value(translation.measures)}",
        *_table_lines("run", translation.run),
        _CLUSTER.rstrip(),
        *_table_lines("workload", translation.workload),
        *_table_lines("leaderless.dynamo", translation.dynamo),
        _FAULT,
    ]
    scenario = "\n".join(lines)
    read_scenario(parse_toml(scenario), source, f"the scenario for {source}")
    return ImportedScenario(scenario, untranslated)


def _table_lines(name: str, settings: Sequence[Setting]) -> Iterator[str]:
    if settings:
        yield f"\n[{name}]"
    for setting in settings:
        yield from wrap(setting.origin, WIDTH, initial_indent="# ", subsequent_indent="# ")
        yield f"{setting.key} = {toml_value(setting.value)}"
