"""Gives a suite the main figure that follows from the user's setup."""

from replication.suite.definition.schema import SectionTable, Suite
from replication.suite.planner.base_plan import forget_compiled_plans
from replication.suite.user_setup.request import Request


def fit_suite(suite: Suite, request: Request) -> Suite:
    """Return the suite with its figure for a setup file.

    The other figure then becomes the first section.
    """
    forget_compiled_plans()
    if request.setup is None or suite.setup_figure is None:
        return suite
    sections = [*suite.section]
    if suite.figure is not None:
        sections.insert(0, SectionTable(title="Stress tests", chart=[suite.figure]))
    changed = {"figure": suite.setup_figure, "setup_figure": None, "section": sections}
    return suite.model_copy(update=changed)
