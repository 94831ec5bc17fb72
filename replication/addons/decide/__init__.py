"""Recommends a replication design for a user's requirements, based on simulated runs.

    Needs ──candidates──▶ trials ──simulate──▶ findings ──advise──▶ Advice ──render──▶ one page
    (input)

    needs         the requirements: the questions, and parsers for typed answers
    candidates    the designs that are compared, each with the settings that the requirements allow
    trials        the scenarios that measure them, and metrics with their range over the seeds
    partition     the results of the trial that isolates a region
    products      products that work like a candidate, with their relevant settings
    sizing        whether a product suits the size and rate, and on how many machines
    figures       every known outage and data loss, with its provenance
    requirements  which designs and products meet each requirement, by their worst figure
    recommend     the best candidates, the runners-up, and the advice under other requirements
    timeouts      the shorter timeouts with which more products meet the outage limit
    measure       runs the trials and writes the report
    conclusion    the sentences that say what is recommended, and what was and was not checked
    explain       the sentences that give the evidence
    page          renders them for the terminal and as HTML

To add a candidate, add a row in ``candidates``; to add a product, add tables in ``products.toml``.
"""

from replication.addons.decide.candidates import Candidate
from replication.addons.decide.needs import Needs, make_needs, needs_toml, read_needs
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.trials import Trial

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
