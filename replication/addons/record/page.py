"""Renders the main page of the database results: the headline, three tables and the method."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date

from replication.addons.engines.install.support import support_note
from replication.addons.record import experiments
from replication.addons.record.cells import RUNS_MIN, Result, Results, is_unsampled
from replication.addons.record.databases import Database, Row
from replication.addons.record.experiments import Column
from replication.addons.record.runs import Run
from replication.history.record import WAITED_SHARE_MAX
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names, pluralize

PAGE, FOLDER = "record.md", "record"
_UNRECORDED_VERSION = "0.4.0 or earlier"  # those releases did not store their version
READING = f"""\
Each database ran with three nodes on one machine, unless its row says otherwise. Its first row has
its default timeouts and, apart from its label, its default replication settings. The rows below
change what their label says. Each name links to a page with all non-default settings, the causes,
the limits and the commands.

- A cell adds up at least {RUNS_MIN} runs with different seeds. An empty cell was not tested.
- An anomaly, in bold, need not be a bug. The database's page says what its documentation allows,
  and gives the limits of each remedy.
- "None seen in N" means that N operations did not show the anomaly, although the same experiment
  found it in another configuration (the positive control, which the database's page names). It is
  not a proof: these runs are short, and rare bugs need far longer tests.
- N counts only operations that the fault could affect: those that ended after a machine failure or
  partition had begun, and all writes before a power loss.
- A count is the total of all runs. Every run had the anomaly, unless the cell says how many did.
- Counts depend on the workload and on how long the fault lasts. Don't rank databases by them."""
FAILOVER = """\
- **Machine failure.** The leader stops responding without closing its connections. For the first
  0.5 s its own clients still reach it, which stands for replication lag. It returns with its disk
  after the failover. Without a leader, a random node fails.
- **Write downtime** is the longest time in which no client could write. It is mostly the detection
  timeout, which is a setting. Up to 0.5 s of it comes from the clients' own timeout and pause. It
  depends on the phase of the database's timers and on the placement of roles, so the range of a few
  runs is not a bound. Single writes also fail or time out when there is no outage. They are not
  counted here: each database's page has the commands that print them.
- **Partition.** The leader and its clients are isolated for the detection timeout plus 9 to 15 s,
  so a database with a longer timeout gets a longer partition.
- **Power loss.** All nodes lose power at once, and their
  simulated disks discard unsynced writes.
- **Second check.** Every write has its own key. Losses are counted from the clients' final reads,
  and again by separate code that looks for each acknowledged write in the nodes' own final
  contents. If the counts differ, the cell says "not confirmed". The other tables have no second
  check."""
STALE_READS = """\
A read is stale if it misses a write that was acknowledged before the read began. Without a fault,
one client reads and writes one key without pausing, each time at the next node, as behind a load
balancer. It has a separate connection or session at each node, so the test says nothing about
read-your-writes within a session. In the partition, a read that misses a lost write counts too.
Other load on the machine delays replication, and can multiply the counts without a fault."""
TRANSFERS = """\
Concurrent clients move money between ten accounts, without a fault. A lost update leaves a final
total other than 1,000, and a wrong sum is a read of all accounts with another total. The
recommended client uses the locks or conditional writes that the database's documentation offers
for this purpose. The naive client reads two balances and then writes both, with no lock and no
comparison. That is a bug in the application, and it is the positive control."""
_FAILOVER_LOSS = (
    "**With their default replication settings, {} lost acknowledged writes in a failover.**"
)
_POWER_LOSS = "{} lost the writes that they had not yet synced when all nodes lost power."
_NO_LOSS = "No lost write was seen with {}. Others have found rarer losses (see below)."
_STALE = (
    "By default, {} let a read at one node miss a write acknowledged at another, with no fault."
)
_TOTAL_KEPT = "Transfers with locks or conditional writes kept the total on {}."
_TOTAL_WRONG = "Even with locks or conditional writes, transfers showed a wrong total on {}."
_NAIVE_CLIENT = "A deliberately incorrect client, which uses neither, lost updates on {}."
VERSIONS = """\
A run has the clients and the metric definitions of the version of this tool that measured it.
Another version can give other figures. Each database's page has the date and the version
of every result."""
REPRODUCE = """\
Each database's page has the commands that install its release and repeat each cell.
`replication record FOLDER` does all runs that FOLDER lacks, and writes these pages."""


def prose(text: str) -> Span:
    """Return this project's own text, which may have Markdown's links and emphasis."""
    return Span(text, "markdown")


def published_blocks(findings: Sequence[str]) -> list[Block]:
    title = "Published findings that these runs do not show"
    return [Details(title, [Bullets([*map(prose, findings)])])] if findings else []


def summary_page(results: Results) -> Document:
    failover = {"Detection timeout": _detection_timeout, "Write downtime": results.downtime}
    client = {"Recommended client": _transfer_client}
    published = [f"**{_link(d)}.** {d.published[0]}" for d in results.databases if d.published]
    versions = [_version_row(database, results) for database in results.databases]
    hidden = (
        f"`record.json` also has {pluralize(results.hidden_runs, 'run')} of older releases or "
        "earlier experiments, which these pages do not show."
    )
    notes = [VERSIONS, _describe_load(results), REPRODUCE, hidden if results.hidden_runs else ""]
    blocks = [
        Bullets([*map(prose, _headline(results))]),
        Paragraph(prose(READING)),
        Heading("Failover: downtime and lost writes"),
        _table(results, failover, experiments.LOSS_COLUMNS, FAILOVER),
        Heading("Stale reads"),
        _table(results, {}, experiments.STALE_COLUMNS, STALE_READS),
        Heading("Lost updates in concurrent transfers"),
        _table(results, client, experiments.TRANSFER_COLUMNS, TRANSFERS),
        *published_blocks(published),
        Heading("Versions"),
        Table(["", "version", "support", "measured on", "with replication"], versions),
        *(Paragraph(prose(note)) for note in notes),
    ]
    return Document("Database results", blocks)


def _describe_load(results: Results) -> str:
    text = (
        "No cell contains an overloaded run: one in which the load generator waited for a CPU for "
        f"over {100 * WAITED_SHARE_MAX:.0f} % of the time. How long the databases waited is not "
        "measured."
    )
    if results.overloaded_runs:
        text += f" `record.json` has {pluralize(results.overloaded_runs, 'such run')}."
    runs = [run for database in results.databases for run in results.database_runs(database)]
    if unsampled := sum(map(is_unsampled, runs)):
        text += (
            f" In {pluralize(unsampled, 'failover run')}, the phase and the placement of roles "
            "were not varied, and N includes the operations before the fault."
        )
    return text


def _headline(results: Results) -> Iterator[str]:
    """Yield the conclusions about the products' first rows, as far as their cells support them."""
    products = [database for database in results.databases if not database.is_built_in]

    def having(row: Row, result: Result, columns: Sequence[Column]) -> Iterator[bool]:
        return (results.result(results.cell(row, column)) is result for column in columns)

    def affected(*columns: Column) -> list[Database]:
        return [found for found in products if any(having(found.rows[0], Result.FOUND, columns))]

    def unaffected(*columns: Column) -> list[Database]:
        return [rest for rest in products if all(having(rest.rows[0], Result.NONE_SEEN, columns))]

    def sentence(template: str, databases: Sequence[Database], *columns: Column) -> Iterator[str]:
        """Fill in the names, and add the configurations that avoid the anomaly in ``columns``."""
        remedies = [
            f"{row.label} ({database.title})"
            for database in databases
            for row in database.rows[1:]
            if columns and all(having(row, Result.NONE_SEEN, columns))
        ]
        if databases:
            text = template.format(join_names([found.title for found in databases], len(databases)))
            if remedies:
                text += f" That did not happen in our runs with: {'; '.join(remedies)}."
            yield text

    failover = experiments.LOST_IN_FAILURE, experiments.LOST_IN_PARTITION
    power, stale = experiments.LOST_IN_POWER_LOSS, experiments.STALE_WITHOUT_FAULT
    careful = experiments.RECOMMENDED_TOTAL, experiments.RECOMMENDED_SUMS
    naive = experiments.NAIVE_TOTAL
    yield from sentence(_FAILOVER_LOSS, affected(*failover), *failover)
    yield from sentence(_POWER_LOSS, affected(power), power)
    yield from sentence(_NO_LOSS, unaffected(*experiments.LOSS_COLUMNS))
    yield from sentence(_STALE, affected(stale), stale)
    yield from sentence(_TOTAL_KEPT, unaffected(*careful))
    yield from sentence(_TOTAL_WRONG, affected(*careful))
    yield from sentence(_NAIVE_CLIENT, affected(naive), naive)


def _detection_timeout(row: Row) -> str:
    if experiments.FAILURE.name not in row.experiments:
        return ""
    timeout = row.detection_timeout()
    return format_exact_duration(timeout[1]) if timeout else "no failover"


def _transfer_client(row: Row) -> str:
    if experiments.RECOMMENDED.name not in row.experiments:
        return ""
    engine = row.engine(experiments.RECOMMENDED)
    return "[{}]({})".format(*engine.transfer_client) if engine else "conditional transaction"


def _link(database: Database) -> str:
    suffix = " (ours)" if database.is_built_in else ""
    return f"[{database.title}]({FOLDER}/{database.page}){suffix}"


def _table(
    results: Results,
    facts: Mapping[str, Callable[[Row], str]],
    columns: Sequence[Column],
    note: str,
) -> Table:
    """Return a table of the rows that ran one of ``columns``; ``facts`` are further columns."""
    lines = []
    for database in results.databases:
        rows = [
            row for row in database.rows if any(results.runs(row, c.experiment) for c in columns)
        ]
        for row in rows:
            name = f"… {row.label}"
            if row is rows[0]:
                name = ", ".join(filter(None, [_link(database), row.label]))
            cells = [results.text(results.cell(row, column)) for column in columns]
            cells.append(_dates(run for c in columns for run in results.runs(row, c.experiment)))
            lines.append([*map(prose, [name, *(fact(row) for fact in facts.values()), *cells])])
    headings = ["", *facts, *(column.heading for column in columns), "Measured on"]
    return Table(headings, lines, note=prose(note))


def _dates(runs: Iterable[Run]) -> str:
    """Return the date of ``runs``, or the first and the last if they differ."""
    first, *later = sorted({run.date for run in runs})
    return f"{first} to {later[-1]}" if later else first


def describe_release(database: Database, results: Results) -> tuple[str, str]:
    """Return the tested versions of ``database``, and their support on the day of its last run."""
    last = max(results.database_runs(database), key=lambda run: run.date)
    versions = [f"{name} {version}" for name, version in last.components.items()]
    others = f" ({', '.join(versions[1:])})" if len(versions) > 1 else ""
    if database.is_built_in:
        return last.version, "a teaching implementation, not a product"
    day = date.fromisoformat(last.date)
    notes = (support_note(name, version, day) for name, version in last.components.items())
    return last.version + others, "; ".join(filter(None, notes)) or "supported"


def tool_version(run: Run) -> str:
    """Return the version and the commit of this tool that measured ``run``."""
    return run.measured_with or _UNRECORDED_VERSION


def _version_row(database: Database, results: Results) -> list[Cell]:
    runs = sorted(results.database_runs(database), key=lambda run: (run.date, run.measured_with))
    tools = dict.fromkeys(tool_version(run).partition(" (")[0] for run in runs)
    release = describe_release(database, results)
    return [prose(_link(database)), *release, _dates(runs), ", ".join(tools)]
