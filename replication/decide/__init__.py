"""Recommends a replication design for a user's requirements, based on simulated runs.

    Needs ──candidates──▶ trials ──simulate──▶ findings ──advise──▶ Advice ──render──▶ one page
    (input)

    needs       the requirements: the questions, and parsers for typed answers
    candidates  the designs that are compared, each with the settings that the requirements allow
    trials      the scenarios that measure them, and metrics with their range over the seeds
    measure     runs the trials and writes the report
    recommend   the best candidate, and the alternatives under other requirements
    products    products that work like a candidate, with their relevant settings
    page        renders the recommendation for the terminal and as HTML

Every recommendation is backed by runs: each number on the page is a metric of a run that the page
links to. To add a candidate, add a row in ``candidates``; to add a product, add a table in
``products.toml``.
"""

from replication.decide.candidates import Candidate
from replication.decide.needs import Needs, make_needs, needs_toml, read_needs
from replication.decide.recommend import Advice, advise
from replication.decide.trials import Trial

__all__ = [
    "Advice",
    "Candidate",
    "Needs",
    "Trial",
    "advise",
    "candidates",
    "make_needs",
    "needs_toml",
    "read_needs",
]
