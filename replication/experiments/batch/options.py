"""What the caller of ``compare``, ``run`` or ``simulate`` chose, in a shell or in Python."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from replication.plan.load import find_suite, is_shipped
from replication.plan.setup_tables import split_sources
from replication.protocol import Family
from replication.util.portability import shell_join

if TYPE_CHECKING:
    from replication.experiments.batch.workers import WorkerSpec

QUICK, COMPARISON, FAILOVER, CONFLICTS = "quick", "comparison", "failover", "conflicts"
MAIN = "main"  # for ``--section``: a first page, or a figure with its conclusions


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    """The arguments of one command or call. A field has the name of its option's parameter."""

    command: str
    scenarios: Sequence[str] = ()  # a suite or scenarios; none: the default suite
    sides: Sequence[Family] = tuple(Family)
    leader: str | None = None
    leaderless: str | None = None
    overrides: Sequence[str] = ()
    nodes: str | None = None
    seed: int | None = None
    seeds: range | tuple[str] | None = None  # the tuple has a variation of a seed, for the fuzzer
    control: bool = False
    faults: Sequence[str] = ()  # the only ones that the failover report runs
    sections: Sequence[str] = ()  # titles
    full: bool = False  # a built-in report also runs the sections after its first page
    resume: str | None = None  # the name of a stored suite
    keep_runs: bool = False
    runs: Path | None = Path("runs")  # None: nothing is written
    workers: "WorkerSpec" = None
    hosts: str | None = None
    serial: bool = False

    @property
    def is_suite(self) -> bool:
        """Whether the options ask for a suite, rather than for the runs of one scenario."""
        return len(self.scenarios) != 1 or bool(find_suite(self.scenarios[0]) or self.resume)

    @property
    def built_in_page(self) -> str:
        """The name of the report's first page, unless the options name only its sections."""
        names = split_sources(self.scenarios)[0] or [COMPARISON]
        path = find_suite(names[0]) if len(names) == 1 else None
        titles = [title.casefold() for title in self.sections] or [MAIN]
        has_page = (
            path and is_shipped(path) and path.stem in (QUICK, COMPARISON, FAILOVER, CONFLICTS)
        )
        return path.stem if path and has_page and MAIN in titles else ""

    @property
    def has_choices(self) -> bool:
        """Whether any argument or option decides what runs."""
        return self.command_line != RunOptions(command=self.command).command_line

    @property
    def real(self) -> bool:
        """Whether the options ask for real processes, rather than for the simulator."""
        return self.command != "simulate"

    @property
    def systems(self) -> dict[str, str]:
        """The chosen systems by side; a side with the scenario's own system is left out."""
        names = {Family.LEADER: self.leader, Family.LEADERLESS: self.leaderless}
        return {side.value: name for side, name in names.items() if name}

    @property
    def system_overrides(self) -> list[str]:
        """The overrides that select ``systems`` in a scenario."""
        return [f"cluster.{side}={name}" for side, name in self.systems.items()]

    @property
    def seed_numbers(self) -> Sequence[int] | None:
        """The seeds that ``seed`` or ``seeds`` gives; None if the scenario chooses."""
        assert not isinstance(self.seeds, tuple), "only the fuzzer takes a variation"
        return self.seeds if self.seed is None else [self.seed]

    @property
    def command_line(self) -> str:
        """The command that repeats a suite or a report, without the options for its output."""
        words = ["replication", self.command, *self.scenarios]
        words += ["--side", self.sides[0]] if len(self.sides) == 1 else []
        words += (word for side, name in self.systems.items() for word in (f"--{side}", name))
        overrides = [*self.overrides, *([f"cluster.nodes={self.nodes}"] if self.nodes else [])]
        words += (word for override in overrides for word in ("--set", override))
        words += ["--seeds", f"{self.seeds[0]}-{self.seeds[-1]}"] if self.seeds else []
        words += ["--seed", str(self.seed)] if self.seed is not None else []
        words += (word for name in self.faults for word in ("--fault", name))
        words += (word for title in self.sections for word in ("--section", title))
        words += ["--control"] if self.control else []
        words += ["--hosts", self.hosts] if self.hosts else []
        words += ["--serial"] if self.serial else []
        return shell_join(words)
