"""Describes a plan for the live page's headings and for its Setup dialog."""

from typing import Any

from replication.backends.registry import load_backend
from replication.plan.configuration import configuration
from replication.plan.plan import Plan
from replication.protocol import Family

# The settings of the leaderless cluster that have a field of their own in Setup.
QUORUM_SETTINGS = ("n", "w", "r", "quorum", "versions")


def describe_settings(plan: Plan) -> dict[str, Any]:
    """Return the settings that ``plan`` runs with, as fields of a response to the page.

    ``summaries`` are those of a report's column headings. ``fields`` has the ``--set`` path and the
    value for each field of Setup, and omits the settings that the leaderless system does not have.
    """
    backends = {family: load_backend(choice.path) for family, choice in plan.backends.items()}
    fields: dict[str, tuple[str, Any]] = {"nodes": ("cluster.nodes", len(plan.nodes))}
    settings = plan.backends[Family.LEADERLESS].settings
    promises = backends[Family.LEADERLESS].promises(settings, len(plan.nodes))
    for name in QUORUM_SETTINGS:
        if hasattr(settings, name):
            path = f"leaderless.{backends[Family.LEADERLESS].name}.{name}"
            fields[name] = path, getattr(settings, name)
    return {
        "seed": plan.seed,
        "titles": {family.value: backend.title for family, backend in backends.items()},
        "summaries": {
            family.value: configuration(plan, family, backend)
            for family, backend in backends.items()
        },
        "fields": fields,
        "keeps_siblings": promises.keeps_siblings,
    }
