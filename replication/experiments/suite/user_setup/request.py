"""The user's choices for one execution of a suite."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from replication.experiments.suite.definition.schema import ExperimentTable, VariantTable
from replication.experiments.suite.user_setup.setup_file import SetupFile
from replication.experiments.suite.user_setup.setup_overrides import setup_overrides
from replication.experiments.suite.user_setup.update_overrides import applicable_overrides
from replication.protocol import Family

NODES = "cluster.nodes="


@dataclass(frozen=True, slots=True)
class Request:
    """The user's choices for one execution of a suite."""

    command: str  # the command line, for the report
    real: bool  # ``compare``: use real processes where the suite asks for them
    systems: Mapping[str, str]  # side -> the system given with ``--leader`` or ``--leaderless``
    overrides: Sequence[str] = ()
    seeds: Sequence[int] = ()  # see ``choose_seeds``
    sides: Sequence[str] = tuple(Family)
    keep_runs: bool = False  # every run keeps all its files
    hosts: str = ""  # the address of the Dask scheduler whose machines run the real nodes
    workers: Sequence[str] = ()  # the addresses of its workers, one on each machine
    sources: Sequence[str] = ()  # the suite or the scenarios, as the command line names them
    serial: bool = False  # real clusters run one at a time, and none is reused
    setup: SetupFile | None = None  # its systems and its side are in ``systems`` and ``sides``

    @property
    def changes_settings(self) -> bool:
        """Whether the user gives any setting, on the command line or in a setup file."""
        return bool(self.overrides or (self.setup and self.setup.settings))

    def overrides_of(self, experiment: ExperimentTable, variant: VariantTable) -> list[str]:
        """Return the user's overrides for a variant: the setup file's, then the command line's."""
        from_file = setup_overrides(self.setup, experiment, variant) if self.setup else []
        return applicable_overrides([*from_file, *self.overrides], experiment, variant)

    def for_experiment(self, experiment: ExperimentTable) -> "Request":
        """Return the request without its settings, if the experiment accepts none."""
        if not experiment.fixed_settings:
            return self
        return replace(self, overrides=(), setup=self.setup and replace(self.setup, settings={}))
