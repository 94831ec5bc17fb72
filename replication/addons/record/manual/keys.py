"""Lists the keys of scenarios, systems and suites, as ``replication settings`` prints them."""

from collections.abc import Iterator

from replication.backends.registry import installed_backends, load_backend
from replication.experiments.suite.definition.language import TOPICS, suite_reference_tables
from replication.plan.schema.reference import (
    all_reference_tables,
    markdown_explanation,
    markdown_reference,
)


def scenario_key_lines() -> Iterator[str]:
    """Yield a section for each table of a scenario, and for each system."""
    yield markdown_reference(all_reference_tables(map(load_backend, installed_backends())))


def suite_key_lines() -> Iterator[str]:
    """Yield a section for each table of a suite, and for each further topic of its language."""
    yield markdown_reference(suite_reference_tables())
    for name, text in TOPICS.items():
        yield f"\n### {name.capitalize()}\n\n{markdown_explanation(text)}"
