"""Public re-exports of ``replication.advice``."""

from replication.advice.advise import Advice, advise
from replication.advice.candidates import Candidate, candidates
from replication.advice.needs import Needs, make_needs, needs_toml, read_needs
from replication.advice.trials import Trial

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
