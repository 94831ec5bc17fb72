"""``replication settings``: the keys of scenarios, systems and suites, and their explanations."""

from collections.abc import Iterator, Sequence

import click

from replication.backends.registry import LIKE, installed_backends, load_backend
from replication.cli.options import format_option
from replication.cli.printing import echo, echo_data
from replication.errors import UnknownName
from replication.experiments.suite.definition.language import TOPICS, suite_reference_tables
from replication.plan.load import KEYS_MARKER, scenarios_page
from replication.plan.metrics import METRICS
from replication.plan.metrics.reference import describe_metrics
from replication.plan.moments import format_observation_list
from replication.plan.problems import did_you_mean
from replication.plan.resolution.backend_settings import stated_settings
from replication.plan.schema.reference import (
    ReferenceTable,
    all_reference_tables,
    backend_reference_table,
    describe_setting_values,
    markdown_reference,
    select_tables,
    setting_keys,
)
from replication.plan.units import toml_value
from replication.plan.validation.model_limits import PRODUCT_SPECIFIC, Circumstance, describe_facts
from replication.protocol import Backend, Family
from replication.util.portability import shell_join
from replication.wording.phrases import join_names
from replication.wording.prose import terminal_width, wrap_prose

SUITE = "suite"


@click.command("settings")
@click.argument("part", required=False)
@format_option("text", "md")
def settings_command(part: str | None, output: str) -> None:
    """List all settings of scenarios, systems and suites.

    Settings are printed in the syntax of their file, each with its default and meaning. A key
    without a default is commented out, and shows an example instead. Without PART, the list has
    every key of a scenario. PART selects a part of the reference, which is then also explained:

    \b
    $ replication settings workload.arrival   # a table of a scenario
    $ replication settings heartbeat          # a key, in every table
    $ replication settings raft               # a system and its features
    $ replication settings like:rds           # a model and its sources
    $ replication settings measures           # all metrics
    $ replication settings suite              # the language of suites

    --format md prints a page with all built-in scenarios, the syntax of values and every key.
    """
    if part and part.startswith(LIKE):
        echo("\n\n".join(_describe_model(load_backend(part))))
        return
    tables = all_reference_tables(map(load_backend, installed_backends()))
    if output == "md":
        echo_data(scenarios_page().replace(KEYS_MARKER, markdown_reference(tables)), nl=False)
    elif not part:
        echo(
            "\n\n".join([*map(_format_keys, tables), _further_parts([*_explained(tables), SUITE])])
        )
    elif blocks := [*_describe_scenario_part(tables, part)] or [*_describe_suite_part(part)]:
        echo("\n\n".join(blocks))
    else:
        raise _unknown_part([*tables, *suite_reference_tables()], part)


def _describe_scenario_part(tables: Sequence[ReferenceTable], part: str) -> Iterator[str]:
    """Yield the tables, keys and metrics that ``part`` selects, and a table's explanation."""
    matching = select_tables(tables, part)
    yield from map(_format_keys, matching)
    named = [table for table in matching if table.is_named(part)]
    yield from (wrap_prose(table.explanation) for table in named if table.explanation)
    if part == "moment":
        yield "\n".join(format_observation_list())
    yield from describe_metrics(part)
    further = _explained([table for table in matching if table not in named])
    if matching and select_tables(suite_reference_tables(), part):
        further.append(f"{SUITE}.{part}")
    if further:
        yield _further_parts(further)


def _describe_suite_part(part: str) -> Iterator[str]:
    """Yield the topic, the table or the keys of a suite file that ``part`` selects.

    The tables have long explanations, so a table's subtables are only named.
    """
    name = part.removeprefix(f"{SUITE}.")
    if name in TOPICS:
        yield wrap_prose(TOPICS[name])
        return
    tables = suite_reference_tables()
    matching = tables[:1] if part == SUITE else select_tables(tables, name)
    named = [table for table in matching if part == SUITE or table.is_named(name)]
    yield from map(_format_keys, named or matching)
    yield from (wrap_prose(table.explanation) for table in named if table.explanation)
    if further := [table.path for table in matching if table not in named]:
        yield _further_parts([f"{SUITE}.{path}".removesuffix(".") for path in further])


def _format_keys(table: ReferenceTable) -> str:
    return "\n".join(table.lines(terminal_width()))


def _explained(tables: Sequence[ReferenceTable]) -> list[str]:
    return [table.path for table in tables if table.explanation]


def _further_parts(parts: Sequence[str]) -> str:
    """Return comments with the commands that explain these parts."""
    return "\n".join(["# Read more with:", *(f"#   replication settings {name}" for name in parts)])


def _unknown_part(tables: Sequence[ReferenceTable], part: str) -> UnknownName:
    names = [name for table in tables for name in (table.path, table.path.rpartition(".")[2])]
    names += [key.name for table in tables for key in table.keys]
    names += [*TOPICS, *(metric.name for metric in METRICS)]
    if part.startswith(f"{SUITE}."):
        hint = "; `replication settings suite` lists the parts of a suite"
    else:
        hint = did_you_mean(part, names) or "; `replication settings` lists everything"
    return UnknownName(part, f'no table, system, key or metric is named "{part}"', hint)


def _describe_model(backend: Backend) -> Iterator[str]:
    """Yield the behaviour, omissions, sources and settings of a model such as ``like:rds``."""
    from replication.analysis.withheld import figure_label  # the analysis is slow to import

    model = backend.model
    assert model is not None, "a like: backend has a model"
    summary = model.basis
    if model.outage and not model.statistic:  # otherwise the basis has it
        summary += f"\n\nOutage after the leader's machine is lost: {model.outage_description}."
        if model.derived:
            summary += (
                " This outage is not documented. It is estimated as timeouts plus election time."
            )
    yield wrap_prose(summary)

    if model.imitates:
        yield wrap_prose("\n- ".join(["What the model imitates:", *model.imitates]))
    omissions = []
    for omission in model.omits:
        figures = join_names([*map(figure_label, omission.figures)], None) or "the whole run"
        facts = describe_facts(model, omission.when, "or")
        if omission.given:
            facts += f", together with {describe_facts(model, omission.given, 'and')}"
        omissions.append(f"With {facts}: {figures}, because {omission.because}.")
    operations = ", ".join(name for name in PRODUCT_SPECIFIC if name not in model.runs)
    omissions.append(f"These operations, which each product does in its own way: {operations}.")
    yield wrap_prose("\n- ".join(["Not modelled:", *omissions]))

    yield wrap_prose(f"Source: {model.source}.")
    yield wrap_prose("\n- ".join(["Settings that a scenario may change:", *_adjustable(backend)]))
    yield _replica_reads(backend)
    yield _format_keys(backend_reference_table(backend))


def _adjustable(backend: Backend) -> Iterator[str]:
    """Yield each setting that a model lets its users change, with its values and its default."""
    model, kind = backend.model, backend.settings_type
    assert model is not None, "a like: backend has a model"
    keys = {key.name: key for key in setting_keys(kind)}
    defaults = stated_settings(kind()) | model.presets
    for name in dict.fromkeys([*model.adjustable, "default_read", "priority", "spread_replicas"]):
        if name in keys:
            values, default = describe_setting_values(kind, name), toml_value(defaults[name])
            # The table of the presets explains the others.
            meaning = "" if name in model.presets else f" ({keys[name].description})"
            yield f"{name}: {values}, by default {default}{meaning}"


def _replica_reads(backend: Backend) -> str:
    """Return the command with which a model reads from one replica, or why it cannot."""
    from replication.analysis.withheld import READS  # the analysis is slow to import

    side, model = backend.family, backend.model
    assert model is not None, "a like: backend has a model"
    if side is Family.LEADERLESS:
        text, setting = "To read from a single replica:", "r=1"
    else:
        text = "To read from the replica at each client's node, which may be stale:"
        if model.rotates_reads:
            text = "To read from each replica in turn, which may be stale:"
        setting = "workload.consistency.leader.get=local"
        for omission in model.omits:
            if omission.applies_to({Circumstance.LOCAL_READS}) and READS in omission.figures:
                return wrap_prose(f"Replica reads are not modelled, because {omission.because}.")
    words = ["replication", "simulate", "steady", backend.name, "--side", side, "--set", setting]
    return f"{wrap_prose(text)}\n  {shell_join(words)}"
