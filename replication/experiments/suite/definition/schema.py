"""The tables of a suite file.

``replication settings suite`` prints the keys' descriptions and the docstrings of the classes, so
they are written for the authors of suites.
"""

import re
from collections.abc import Sequence
from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from replication.analysis.intervals import SAMPLES_MIN
from replication.plan.schema.tables import CpuShare, Section, schema_field
from replication.plan.units import format_for_message
from replication.promises import Design

Name = Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]+$")]
Side = Literal["leader", "leaderless"]
SIDES: tuple[Side, ...] = ("leader", "leaderless")
SEEDS_MAX = 20
# In the label of a variant or of a row, ``{setup.NAME}`` is a fact about its own setup.
OWN_SETUP = re.compile(r"\{setup\.([^{}]*)\}")
# ``language.RULES`` describes them, and ``adapted_constants`` has the formulas.
Adaptation = Literal["failover", "worst-case", "recovery", "election-timeout", "most-clients"]
ChartKind = Literal[
    "bars", "grid", "nodes", "capacity", "throughput", "node-shares",
    "read-latency", "write-latency", "writes", "conflicts",
    "availability", "phases", "products",
]  # fmt: skip
MOST_CLIENTS, WORST_CASE = "most-clients", "worst-case"
EACH_NODE = "{node}"  # a choice that contains it stands for one choice for each node


def _parse_quorum_size(value: object) -> object:
    if value in ("majority", "all") or (type(value) is int and value >= 1):
        return value
    expected = 'expected a number from 1, "majority" or "all"'
    raise ValueError(f"{format_for_message(value)} is not a quorum size, {expected}")


QuorumSize = Annotated[int | Literal["majority", "all"], BeforeValidator(_parse_quorum_size)]


class NeedsTable(Section):
    """``experiment.variant.needs``: settings that any suitable system can provide.

    ``needs`` describes settings independently of the system. For Cassandra, for example, ``w`` = 1,
    2 and 3 become the levels ONE, QUORUM and ALL. ``--set n=5`` replaces ``n``, unless the variants
    need different values of ``n``.

    If the chosen system lacks a feature, the variant is skipped. The exception is the first variant
    of each cluster, which then runs without its label and its settings.

    A model can change only ``n``, ``w`` and ``r``, and cannot run a variant that needs ``reads``,
    because it keeps the read path of its product. A model that you choose also keeps its product's
    handling of conflicts, whatever the suite sets in ``leaderless.dynamo.versions``. If it keeps
    siblings where an experiment asks for last-write-wins, the clients of both clusters read before
    each write, unless a setup file describes the workload.
    """

    n: int | None = schema_field(None, "number of replicas", 3, ge=1)
    w: QuorumSize | None = schema_field(
        None, 'replicas that a write waits for: a number, "majority" or "all"', "all"
    )
    r: QuorumSize | None = schema_field(
        None, 'replicas that a read waits for: a number, "majority" or "all"', 1
    )
    quorum: Literal["strict", "sloppy"] | None = schema_field(None, "kind of quorum", "sloppy")
    conflicts: Literal["siblings", "last-write-wins"] | None = schema_field(
        None, "how the store handles concurrent writes", "siblings"
    )
    update: Literal["compare-and-set", "atomic", "crdt"] | None = schema_field(
        None,
        "compare-and-set (a lightweight transaction in Cassandra), atomic (the store applies "
        "the updates in one order) or crdt",
        "crdt",
    )
    reads: Literal["linearizable", "lease", "local"] | None = schema_field(
        None, "consistency of reads", "lease"
    )
    leader: str = schema_field(
        "",
        "node or region of the first leader; a system that cannot place its leader runs anyway",
        "n2",
    )
    design: Design | None = schema_field(
        None, "the variant is skipped for a system of another design", "quorum"
    )
    metric: str = schema_field(
        "",
        "the metric for which the variant exists; the variant is skipped for a database that "
        "does not report it",
        "replication-lag-p50",
    )


class VariantTable(Section):
    """``[[experiment.variant]]``: one cluster with particular settings.

    An experiment without variants gets two, named ``leader`` and ``leaderless``. ``compare``
    measures the variants of an experiment at the same time, as far as they fit on the machine.

    Settings are applied in this order, and later ones win:

    - the scenario file
    - the experiment's ``set`` and its choice
    - a setup file
    - the command line
    - the variant's ``needs`` and ``set``

    Because a variant overrides even the user's settings, its label should name what it replaces.
    """

    name: Name = schema_field("", "required: the variant's name in references", "w3")
    side: Side = schema_field("leader", "required: which cluster it is", "leaderless")
    label: str = schema_field(
        "",
        "text after the system's name, which may quote facts such as {setup.quorums}; a part "
        "between commas is left out if its fact is missing",
        "sloppy quorum",
    )
    scenario: str = schema_field("", "replaces the experiment's scenario", "sloppy-quorum")
    set: list[str] = schema_field([], "changes in addition to those of the experiment", ["w=3"])
    needs: NeedsTable = NeedsTable()
    adapt: list[Adaptation] = schema_field(
        [], "rules in addition to those of the experiment", ["most-clients"]
    )
    requires: str = schema_field(
        "",
        "the only system that may run the variant, because set has settings of that system",
        "dynamo",
    )
    real: bool | None = schema_field(
        None,
        "whether compare measures the variant on real processes; by default as in the experiment",
        False,
    )
    repetitions: int | None = schema_field(
        None, "replaces the experiment's repetitions", 5, ge=0, le=SEEDS_MAX
    )
    relative_to: str = schema_field(
        "",
        "another variant of the experiment, for the references ratio.METRIC and random-node.METRIC",
        "w2",
    )


class ExperimentTable(Section):
    """``[[experiment]]``: a scenario, and the variants that run it.

    A suite needs at least one experiment.

    Repetitions take the choices in turn. Without ``repetitions``, each choice is simulated with
    every seed, and real processes and control runs use the first choice. ``--seeds`` replaces both
    ``seeds`` and ``repetitions``.

    An experiment with ``repetitions = 0`` is skipped, unless you pass ``--seeds`` or include the
    experiment from a built-in suite. If it searches for the capacity, it also runs once when
    ``--set`` changes its objective or its rates.

    A report of ``compare`` takes no throughput from the simulator. It therefore skips a load in
    steps or slices that it may not measure, for example because of ``real = false``.

    You need the following keys only if your suite should work with whichever systems and settings
    its user chooses, as the built-in suites do: ``set_for_databases``, ``set_for_libraries``,
    ``set_as_fallback``, ``keeps``, ``own_setup``, ``fixed_settings`` and ``adapt``. For the rules
    in ``adapt``, run:

        replication settings suite.rules
    """

    name: Name = schema_field(
        "", "required: its name in references, made of letters, digits, - and _", "crash"
    )
    scenario: str = schema_field(
        "",
        "a file next to the suite or a built-in scenario, with its variant if it has any; "
        "required unless every variant has one",
        "shopping-cart:dvv",
    )
    set: list[str] = schema_field(
        [], "changes to the scenario, in the syntax of --set", ["expect=[]"]
    )
    set_for_databases: list[str] = schema_field(
        [],
        "further changes for both clusters, if one of the systems is a real database",
        ["run.settle=1min"],
    )
    set_for_libraries: list[str] = schema_field(
        [],
        "further changes for both clusters, if one of the systems is a third-party library "
        "such as raftos",
        ["run.settle=20s"],
    )
    cpu_share: CpuShare = schema_field(
        1.0,
        "CPU share of each node; it is dropped with --hosts, a database, a library or an "
        "external program",
    )
    set_as_fallback: list[str] = schema_field(
        [],
        "further changes, if the user's settings are invalid in combination with set",
        ["cluster.nodes=5"],
    )
    keeps: list[str] = schema_field(
        [],
        "keys or tables that a setup file does not change; --set still changes them",
        ["workload.keys"],
    )
    adapt: list[Adaptation] = schema_field(
        [], "rules that fit times and limits to the user's choices", ["failover"]
    )
    real: bool = schema_field(
        True,
        "whether compare measures it on real processes instead of simulating it; if one of "
        "its systems cannot be simulated, all its variants are measured",
    )
    simulated_only: bool = schema_field(
        False,
        "whether the experiment is meaningful only in the simulator, so that a real database "
        "skips it",
    )
    seeds: int | None = schema_field(
        None,
        "simulated runs of each variant, by default the suite's seeds, or 1 with choices; "
        "real processes run only once",
        3,
        ge=1,
        le=SEEDS_MAX,
    )
    repetitions: int | None = schema_field(
        None,
        "runs of each variant, whether measured or simulated, in place of seeds; a real "
        "database still runs only once",
        5,
        ge=0,
        le=SEEDS_MAX,
    )
    fixed_settings: bool = schema_field(
        False, "if true, the experiment ignores --set, --nodes and a setup file"
    )
    own_setup: bool = schema_field(
        False,
        "if true, the summary for a setup file leaves the experiment out; a suite that includes "
        "the experiment must set this key again",
    )
    control: bool = schema_field(
        False,
        "whether each variant also runs without its faults: once, or with every seed if a "
        "condition refers to that control run",
    )
    choices: list[str] = schema_field(
        [],
        "up to 20 alternative changes; a choice that contains {node} is repeated for each of "
        "the first 20 nodes",
        ["fault[1].target={node}"],
        max_length=SEEDS_MAX,
    )
    variant: list[VariantTable] = Field(default_factory=list)

    @property
    def variants(self) -> list[VariantTable]:
        """The listed variants; by default one for each side, named after the side."""
        return self.variant or [VariantTable(name=side, side=side) for side in SIDES]

    def choices_for(self, nodes: Sequence[str]) -> list[str]:
        """Return the choices for a cluster of these nodes."""
        choices = []
        for choice in self.choices:
            if EACH_NODE in choice:
                choices += [choice.replace(EACH_NODE, node) for node in nodes[:SEEDS_MAX]]
            else:
                choices.append(choice)
        return choices


class CounterTable(Section):
    """``[[section.claim.counter]]``: an attempt to refute a claim in another setup.

    A counter-experiment tests the claim with settings that might refute it. If one of its
    conditions is false, the verdict is "Only if" followed by the words in ``only_if``, such as
    "Only if W is less than N".
    """

    holds: list[str] = schema_field(
        [], "the claim, as conditions on this setup", ["crash.w3.lost-writes = 0"]
    )
    only_if: str = schema_field(
        "", "what the claim needs if a condition is false", "W is less than N"
    )
    evidence: str = schema_field(
        "", "a text with references that supports the verdict", "It lost {crash.w3.lost-writes}."
    )


class ClaimTable(Section):
    """``[[section.claim]]``: a general assertion about one design.

    The report shows whether each claim held. A claim without conditions is printed as
    documentation.
    """

    name: Name = schema_field("", "the name by which a statement refers to it", "durable")
    side: Side = schema_field("leader", "the cluster that it is about")
    text: str = schema_field("", "the claim, without references", "No write is lost.")
    holds: list[str] = schema_field(
        [],
        "the conditions of its main experiment, which must all be true",
        ["crash.leader.lost-writes = 0"],
    )
    about: Design | None = schema_field(None, "the only design for which it is shown", "consensus")
    evidence: str = schema_field(
        "",
        "a text with references that supports the verdict; by default, the values in the "
        "conditions",
        "It lost {crash.leader.lost-writes}.",
    )
    counter: list[CounterTable] = Field(default_factory=list)

    @property
    def conditions(self) -> list[str]:
        """The conditions of the claim and of its counter-experiments."""
        return [*self.holds, *(text for counter in self.counter for text in counter.holds)]

    @property
    def evidence_texts(self) -> list[str]:
        """The texts with measurements, of the claim and of its counter-experiments."""
        return [self.evidence, *(counter.evidence for counter in self.counter)]


class ResultTable(Section):
    """``[[section.result]]``: a table of one metric, after the section's charts."""

    of: list[str] = schema_field([], "the experiments or variants to show", ["crash"])
    metric: str = schema_field("", "the metric to show", "write-outage")
    label: str = schema_field("", "the title; by default the description of the metric", "Outage")
    overview: bool = schema_field(True, "if false, the table comes after the other results")


class StatementTable(Section):
    """``[[section.finding]]``: a statement that may become the heading.

    A statement is a text that is printed only if the runs show it to be true. The first true
    finding of a section becomes its heading. Each paragraph of a ``text`` or ``note`` may also be a
    statement instead of a string.
    """

    text: str = schema_field("", "the statement", "No write was lost")
    claims: list[str] = schema_field(
        [],
        "names of claims that must apply to the chosen system, and hold in their main experiment",
        ["durable"],
    )
    when: list[str] = schema_field(
        [],
        "conditions that must all be true, on variants that ran with their settings; a "
        "possibility must have occurred in most runs",
        ["crash.leader.lost-writes = 0"],
    )
    of: list[str] = schema_field(
        [], "experiments or variants that must have run with their settings", ["crash.w3"]
    )
    requires: str = schema_field(
        "", "a system that must be one of the two chosen systems", "dynamo"
    )


# A paragraph is a plain text, or a statement.
Text = Annotated[
    StatementTable, BeforeValidator(lambda text: {"text": text} if isinstance(text, str) else text)
]


class ColumnTable(Section):
    """``[[section.chart.column]]``: a column of a grid."""

    title: str = schema_field("", "its heading", "{leader}")
    metric: str = schema_field("", "the metric to show; by default that of the chart", "write-p99")
    draw: Literal["bar", "requests", "number", "guarantee"] = schema_field(
        "bar",
        "bar, requests, number, or guarantee, which shows whether the system guarantees the "
        "check that metric names",
    )
    group: str = schema_field("", "a heading that it shares with adjacent columns", "Writes")
    note: str = schema_field("", "a line below the heading", "without a fault")
    about: Design | None = schema_field(
        None, "the text of a row is left out if the column's system has another design", "quorum"
    )


class RowTable(Section):
    """``[[section.chart.row]]``: a row of a grid.

    A row without ``of`` is a summary of each column. With ``draw = "total"`` it adds up a count,
    and with ``draw = "check"`` it gives the worst verdict of the check in ``metric``.

    Where the figure in a cell could mislead, the grid adds a row below it, for example with the
    worst run or the confidence interval.
    """

    label: str = schema_field(
        "",
        "its name, by default that of its first variant; the row is left out if its label "
        "quotes a fact that its first variant lacks",
        "Leader crashes",
    )
    note: str = schema_field("", "a line below the name", "for {setup.fault-duration}")
    group: str = schema_field(
        "",
        "a heading that it shares with adjacent rows; a heading without a fact is left out if "
        "the user's choices could make it untrue",
        "Crashes",
    )
    of: list[str] = schema_field(
        [],
        'one variant for all columns, or a variant for each column; "" leaves a cell empty',
        ["crash.leader", "crash.w2"],
    )
    metric: str = schema_field(
        "",
        "replaces the metric of the columns; a count is then shown with its denominator, as "
        'in "9 of 69"',
        "lost-writes",
    )
    draw: Literal["bar", "requests", "number", "guarantee", "total", "check"] | None = schema_field(
        None, "how the row's cells are drawn; by default as in their columns", "number"
    )
    random_node: bool = schema_field(False, "if true, the row shows random-node.METRIC")
    other_setup: bool = schema_field(
        False,
        "if true, the row's runs have other settings than the columns name, so a summary row "
        "leaves them out",
    )
    text: list[str] = schema_field(
        [], "instead of a metric, a text for each column", ["one", "none"]
    )

    @property
    def covers_column(self) -> bool:
        """Whether the row summarises the variants of the other rows, and has none of its own."""
        return self.draw in ("total", "check")

    @property
    def quotes_setup(self) -> bool:
        """Whether the note has references. In any other note, braces are plain text."""
        return ".setup." in self.note or bool(OWN_SETUP.search(self.note))

    @property
    def has_planned_group(self) -> bool:
        """Whether the group has references, so that the plan decides where the row belongs."""
        return ".setup." in self.group or bool(OWN_SETUP.search(self.group))

    @property
    def own_facts(self) -> list[str]:
        """The names of the facts that the label quotes as ``{setup.NAME}``."""
        return OWN_SETUP.findall(self.label)

    def with_setup_of(self, case_id: str) -> "RowTable":
        """Return the row with each ``{setup.NAME}`` as a reference to one of its variants."""

        def qualify(text: str) -> str:
            return OWN_SETUP.sub(lambda match: f"{{{case_id}.setup.{match[1]}}}", text)

        texts = {"label": self.label, "note": self.note, "group": self.group}
        return self.model_copy(update={name: qualify(text) for name, text in texts.items()})

    def case_ids(self, column_count: int) -> list[str]:
        """Return the variant of each cell; "" for a cell without one."""
        return self.of if len(self.of) > 1 else (self.of or [""]) * column_count


class ChartTable(Section):
    """``[[section.chart]]``: a chart of some variants.

    The top-level keys ``figure`` and ``summary`` are charts too.

    Kinds of chart
    --------------

    - ``bars`` shows the ``metric`` of each variant as a bar.
    - ``nodes`` shows the ``metric`` by cluster size, with a line for each system.
    - ``grid`` is a table with your own rows and columns.
    - ``phases`` shows the phases of one failover, above the requests of that period.
    - ``writes`` shows the outcomes of writes over time, in the run with the worst loss, or else
      with the median of ``metric`` (``write-outage`` by default).
    - ``conflicts`` shows the writes that became siblings or were lost, over time.
    - ``availability`` shows the writes that were acknowledged during the fault, by region or by
      side of a network partition.
    - ``read-latency`` and ``write-latency`` show the distribution of latency.
    - ``capacity`` shows latency against the offered rate, for a load in steps.
    - ``throughput`` shows latency against throughput, for a load in slices.
    - ``node-shares`` shows each node's fraction of the CPU time and of the bytes sent, for a load
      in slices.
    - ``products`` shows the write outages of real products after a machine failure. Its ``of`` is
      optional, and adds rows.

    Grids
    -----

    A grid has the columns in the list ``column``. It has a row for each entry of the list ``row``,
    and for each variant in ``of``. Titles, labels, and the note and group of a column may contain
    ``{leader}`` and ``{leaderless}``.

    In the title of a grid, ``{setup.NAME}`` quotes a fact of all its variants. In the label, note
    or group of a row, it quotes a fact of the row's first variant that runs.
    """

    kind: ChartKind = schema_field("bars", "what the chart shows")
    title: str = schema_field("", "its title", "Writes over time")
    caption: str = schema_field("", "its caption", "The leader is killed.")
    of: list[str] = schema_field([], "the experiments or variants to draw", ["crash"])
    metric: str = schema_field("", "the metric, for the kinds that need one", "write-outage")
    column: list[ColumnTable] = Field(default_factory=list)
    row: list[RowTable] = Field(default_factory=list)

    @property
    def is_table(self) -> bool:
        return self.kind == "grid"

    def rows(self, suite: "Suite") -> list[RowTable]:
        """Return the rows of a grid: those that it lists, and one for each variant in ``of``."""
        return [*self.row, *(RowTable(of=[case_id]) for case_id in suite.case_ids(self.of))]

    @property
    def selectors(self) -> list[str]:
        """The experiments and variants that the chart shows."""
        return [*self.of, *(case_id for row in self.row for case_id in row.of if case_id)]

    @property
    def labels(self) -> list[str]:
        """The titles of a grid and of its columns and rows, which may name the systems."""
        labels = [OWN_SETUP.sub("", self.title)]
        for column in self.column:
            labels += [column.title, column.note]
        for written in self.row:
            row = written.with_setup_of(next(filter(None, written.of), ""))
            labels += [row.label, row.note] if row.quotes_setup else [row.label]
            if row.has_planned_group:
                labels.append(row.group)
        return labels


class SectionTable(Section):
    """``[[section]]``: one topic of the report.

    Everything after a section's first chart or table is collapsed. A suite without sections gets
    one for each experiment, unless you write ``section = []``.

    Each paragraph of ``text`` or ``note`` is a string, or a statement with the keys of a
    ``finding``. A statement is printed only if the runs show it to be true.

    ``report`` selects generated content:

    - ``failover`` shows each variant's failed writes, outage and lost or stale data, and the steps
      of a failover.
    - ``recovery`` shows the catch-up of one node.
    - ``conflicts`` shows conflicts and how they were resolved.
    - ``key`` shows the history of one key.
    - ``table`` has a row for each variant.
    """

    title: str = schema_field(
        "", "the topic, which is also the heading if no finding is true", "Availability"
    )
    finding: list[StatementTable] = Field(default_factory=list)
    text: list[Text] = schema_field([], "paragraphs before the chart", ["The leader is killed."])
    report: Literal["", "failover", "recovery", "conflicts", "key", "table"] = schema_field(
        "", "generated content: failover, recovery, conflicts, key or table", "table"
    )
    of: list[str] = schema_field(
        [], "the experiments or variants that the generated content shows", ["crash"]
    )
    columns: dict[str, str] = schema_field(
        {}, 'the headings and metrics for report = "table"', {"Median read": "read-p50"}
    )
    note: list[Text] = schema_field(
        [], "collapsed paragraphs, for example about the method", ["Each run has its own seed."]
    )
    claim: list[ClaimTable] = Field(default_factory=list)
    result: list[ResultTable] = Field(default_factory=list)
    chart: list[ChartTable] = Field(default_factory=list)
    terminal: bool = schema_field(
        False,
        "if true, the terminal prints the section's charts as tables, even if the suite has a "
        "main chart",
    )

    @property
    def statements(self) -> list[StatementTable]:
        return [*self.finding, *self.text, *self.note]

    @property
    def anchor(self) -> str:
        return re.sub(r"[^\w -]", "", self.title.lower()).replace(" ", "-")


class ConclusionTable(StatementTable):
    """``[[conclusion]]``: a statement at the top of the report.

    A statement is a text that is printed only if the runs show it to be true. Its keys ``when``,
    ``claims``, ``of`` and ``requires`` say what the runs have to show.
    """

    topic: str = schema_field(
        "",
        "a few words in bold before the text; a text that begins in lower case continues them",
        "Data loss",
    )
    clause: list[StatementTable] = schema_field(
        [],
        "further statements, which are appended if they are true; unless text ends with a "
        "full stop, begin each with its punctuation",
        [{"text": ", but slower", "claims": ["slower"]}],
    )
    otherwise: str = schema_field(
        "",
        "the text to print if the statement is false or was not tested; it should name no "
        "setting, because a system may have run without it",
        "Writes were lost.",
    )


class Suite(Section):
    """A whole suite file.

    A suite combines several scenarios into one report, and tests your claims about them. It lists
    experiments, each of which runs a scenario on several variants. A variant is one system with
    particular settings. The rest of the file describes the report.

    Every key named ``of`` lists experiments, such as ``"crash"``, or single variants, such as
    ``"crash.w3"``.

    These commands describe the rest of the language:

        replication settings suite.experiment   # a scenario and its runs
        replication settings suite.variant      # a system and its settings
        replication settings suite.needs        # settings for any system
        replication settings suite.rules        # faults that fit the setup
        replication settings suite.references   # results and conditions
        replication settings suite.facts        # texts that quote the setup
        replication settings suite.conclusion   # a statement at the top
        replication settings suite.section      # a topic of the report
        replication settings suite.claim        # a claim and its test
        replication settings suite.chart        # charts and grids
    """

    suite: Literal[1] = schema_field(1, "required: the version of the file format, which is 1")
    title: str = schema_field(
        "", "title of the report; by default the file's name", "One node crashes"
    )
    include: str = schema_field(
        "", "a built-in suite or a file next to this one, whose experiments come first", "quick"
    )
    merge: bool | None = schema_field(
        None, "false lets an experiment or variant replace an included one of the same name", False
    )
    introduction: str = schema_field(
        "", "a paragraph below the main chart", "Both clusters lost the same node."
    )
    note: list[Text] = schema_field(
        [], "paragraphs about the method", ["Each run has its own seed."]
    )
    diagram: bool = schema_field(False, "whether the report has a diagram of the two designs")
    summary: ChartTable | None = schema_field(
        None,
        "a chart that is measured and printed before the main chart; by default the included "
        "suite's figure",
        {"metric": "write-p50", "of": ["crash"]},
    )
    figure: ChartTable | None = schema_field(
        None,
        "the main chart, below the conclusions; the terminal prints it as a table",
        {"metric": "write-outage", "of": ["crash"]},
    )
    see_also: list[str] = schema_field(
        [],
        "other suites or scenarios, whose commands are printed at the end of the output",
        ["failover"],
    )
    seeds: int = schema_field(
        SAMPLES_MIN, "simulated runs of each variant, from 1 to 20", ge=1, le=SEEDS_MAX
    )
    stretch: bool = schema_field(
        False,
        "whether the times and rates in set may be stretched with their scenario, unless the "
        "experiment has the rule failover; true in the built-in suites",
    )
    majority_quorums: bool = schema_field(
        False,
        "whether a model that defaults to W = R = 1, such as like:cassandra, runs with "
        "majority quorums unless you or a variant set W and R",
    )
    experiment: list[ExperimentTable] = Field(default_factory=list)
    conclusion: list[ConclusionTable] = Field(default_factory=list)
    section: list[SectionTable] = Field(default_factory=list)

    @property
    def claims(self) -> list[ClaimTable]:
        return [claim for section in self.section for claim in section.claim]

    @property
    def main_charts(self) -> list[ChartTable]:
        """The summary and the figure, in the order in which they are measured and printed."""
        return [chart for chart in (self.summary, self.figure) if chart]

    @property
    def statements(self) -> list[StatementTable]:
        statements = [*self.note, *self.conclusion]
        statements += (clause for conclusion in self.conclusion for clause in conclusion.clause)
        statements += (statement for section in self.section for statement in section.statements)
        return statements

    @property
    def conditions(self) -> list[str]:
        """The conditions of all claims and statements."""
        of_claims = [text for claim in self.claims for text in claim.conditions]
        return [*of_claims, *(text for statement in self.statements for text in statement.when)]

    @property
    def own_setup_cases(self) -> set[str]:
        """The ids of the variants that don't describe a setup file."""
        return {*self.case_ids([each.name for each in self.experiment if each.own_setup])}

    def variant(self, case_id: str) -> VariantTable:
        """Return the variant with the id "experiment.variant"."""
        name, _, variant_name = case_id.partition(".")
        [experiment] = (each for each in self.experiment if each.name == name)
        return next(variant for variant in experiment.variants if variant.name == variant_name)

    def seed_count(self, experiment: ExperimentTable) -> int:
        """Return with how many seeds an experiment is simulated, unless the user chooses seeds."""
        return experiment.seeds or (1 if experiment.choices else self.seeds)

    def case_ids(self, selectors: list[str]) -> list[str]:
        """Return the ids ("experiment.variant") that experiment names or ids select."""
        known = [f"{e.name}.{variant.name}" for e in self.experiment for variant in e.variants]
        return [
            case_id
            for selector in selectors
            for case_id in known
            if selector in (case_id, case_id.partition(".")[0])
        ]
