"""The report of ``replication decide``: the recommendation, then the evidence for it."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from replication.addons.decide.candidates import Candidate, leader_region
from replication.addons.decide.explain import (
    cautions,
    describe_requirements,
    describe_runner_up,
    describe_runs,
    describe_settings,
    describe_side,
    describe_workload,
    explain_advice,
    format_with_range,
    headline,
    is_simulated,
    recommended_products,
)
from replication.addons.decide.figures import Figure
from replication.addons.decide.partition import summarize_partition
from replication.addons.decide.products import machine_count, product_test_command
from replication.addons.decide.recommend import Advice
from replication.addons.decide.trials import (
    CRASH,
    CRASH_WRITES,
    FAULT_FREE,
    SLOW,
    Trial,
    summarize_metric,
)
from replication.analysis.metrics.lookup import format_metric
from replication.report.documents.html import to_html
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Command,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
    Table,
    Text,
)
from replication.wording.phrases import upper_first

# Rows of the table that compares all candidates: (label, trial, metric).
LATENCY_ROWS = (
    ("Write latency (median)", FAULT_FREE, "write-p50"),
    ("Read latency (median)", FAULT_FREE, "read-p50"),
)
REGIONAL_ROWS = (  # instead of LATENCY_ROWS, if there are several regions
    ("Write latency from the slowest region (median)", FAULT_FREE, "write-p50-by-region"),
    ("Read latency from the slowest region (median)", FAULT_FREE, "read-p50-by-region"),
)
ROWS = (
    ("Fraction of the load on the busiest node", FAULT_FREE, "busiest-node"),
    ("Write outage after a crash in these runs (median)", CRASH, "write-outage"),
    ("Write latency before one node is slow (p99)", SLOW, "baseline-write-p99"),
    ("Write latency while it is slow (p90)", SLOW, "fault-write-p90"),
    ("Write latency while it is slow (p99)", SLOW, "fault-write-p99"),
)


_DESIGNS_NOTE = (
    "Each linked value leads to a run. A design has the settings that your requirements allow, "
    "such as local reads if reads may be stale. A check mark means that the design guarantees the "
    "property and that no known figure contradicts it."
)
_METHOD = (
    "Latencies were measured without faults, with enough clients that no operation had to queue. "
    f"The outage after a crash was measured with {CRASH_WRITES} writes per run, since it depends "
    "on timeouts and not on the load; single-leader designs use the default timeouts of etcd, "
    "CockroachDB or Patroni. Each design has its own scenario. To reproduce a run:"
)


def summary(advice: Advice) -> Iterator[Block]:
    """Yield what follows the headline, in a terminal and on the page. It fits on one screen."""
    work, best = advice.work, advice.advised
    yield Paragraph(f"For {describe_workload(work)}.")
    yield Paragraph(describe_requirements(advice))
    yield from (Paragraph(caution, "warning") for caution in cautions(advice))
    rows = [
        [
            option.name,
            str(machine_count(work, best, option.product) or "serverless"),
            *(f"{figure.text} ({figure.provenance})" for figure in (option.outage, option.loss)),
        ]
        for option in advice.best_options(best)
    ]
    yield Table(["Product", "Machines", "Worst known write outage", "Lost writes"], rows)
    yield from [Bullets(settings)] if (settings := [*describe_settings(advice)]) else []
    how = "simulated" if is_simulated(advice) else "measured on the built-in protocols"
    yield from (Heading(f"The design, {how}", 3), Bullets([*describe_runs(advice)]))
    if advice.runner_up:
        yield Paragraph(describe_runner_up(advice, advice.runner_up))


def explanation(advice: Advice) -> Iterator[Block]:
    """Yield what only the page has: the answers, and the sources and tests of the products."""
    for answer in explain_advice(advice):
        yield from (Heading(answer.question, 3), Bullets(answer.sentences))
    for product in recommended_products(advice, advice.advised):
        yield Heading(f"Setting up {product.name}", 3)
        if len(advice.work.regions) > 1:
            yield Paragraph(f"Across regions: {product.far}.")
        yield Bullets([Span(source, href=f"https://{source}") for source in product.sources])
        if command := product_test_command(advice.work, product):
            yield Command(command, "Test it")


def render_page(advice: Advice) -> str:
    """Return the report as an HTML page, with relative links to the reports of its runs."""
    method: list[Block] = [Paragraph(_METHOD), *map(Command, _reproduce_commands(advice))]
    details = [
        Details("All compared designs", [_designs_table(advice)]),
        Details("All known figures of the products", [_figures_table(advice)]),
        Details("Method and reproduction", method),
    ]
    return to_html(Document(headline(advice), [*summary(advice), *explanation(advice), *details]))


def linked_trials(advice: Advice) -> Iterator[Trial]:
    """Yield the runs that the page links to. Only these need a report."""
    return (trial for design in advice.trials for _, _, trial in _results(advice, design))


def _designs_table(advice: Advice) -> Table:
    judged = [options[0] for options in advice.options.values()]
    rows: list[list[Cell]] = [["Judged by the product", *(option.name for option in judged)]]
    for need in advice.needs:
        met, unmet = Span("✔", "held"), Span("✘", "failed" if need.is_required else "")
        label = upper_first(need.description) + ("" if need.is_required else " (not required)")
        rows.append([label, *(met if need.met_by[design] else unmet for design in advice.trials)])
    for label, figures in (
        ("Worst known write outage", [option.outage for option in judged]),
        ("Worst known loss of writes", [option.loss for option in judged]),
    ):
        cells = ((f.text, Span(f.provenance, "note", tooltip=f.basis)) for f in figures)
        rows.append([label, *cells])
    results: dict[str, list[Cell]] = {}
    for design in advice.trials:
        for label, value, trial in _results(advice, design):
            link = f"{Path(trial.run.folder or '.').name}/report.html"
            results.setdefault(label, []).append(replace(value, href=link))
    rows += ([label, *cells] for label, cells in results.items())
    columns = [(d.name, Span("recommended" * (d == advice.advised), "held")) for d in advice.trials]
    return Table(["", *columns], rows, note=_DESIGNS_NOTE, content="numbers")


def _results(advice: Advice, candidate: Candidate) -> Iterator[tuple[str, Span, Trial]]:
    """Yield the label and value of each result of a design, and the run that it comes from."""
    trials = advice.trials[candidate]
    latency_rows = REGIONAL_ROWS if len(advice.work.regions) > 1 else LATENCY_ROWS
    for label, trial, name in (*latency_rows, *ROWS):
        if not any(run.name == trial for run in trials):
            continue
        metric = summarize_metric(trials, trial, name)
        value = Span(format_metric(name, metric.value), tooltip=format_with_range(metric))
        yield label, value, metric.trial
    if partition := summarize_partition(advice.work, trials):
        region = leader_region(advice.work)
        for label, text in (
            ("its clients (median)", describe_side(partition.isolated)),
            ("other clients (median)", describe_side(partition.others)),
            ("acknowledged writes lost (most)", partition.lost_writes_text),
        ):
            yield f"Partition isolates {region}: {label}", Span(text), partition.trial


def _figures_table(advice: Advice) -> Table:
    def line(figure: Figure, used: Figure) -> list[Span]:
        note = Span(f" ({figure.provenance}: {figure.basis})", "note")
        return [Span(figure.text, "strong" if figure is used else ""), note]

    rows: list[list[Cell]] = []
    for design, options in advice.options.items():
        for option in options:
            if (product := option.product) is None:
                continue
            notes: list[Text] = [product.caveat]
            if advice.work.together and product.transactions:
                notes.append(f"Transactions: {product.transactions}.")
            notes += (Span(source, "note", f"https://{source}") for source in product.sources[:1])
            outages = [line(figure, option.outage) for figure in option.outages]
            losses = [line(figure, option.loss) for figure in option.losses]
            rows.append([[product.name, Span(design.name, "note")], outages, losses, notes])
    note = "The requirements were judged by the figures in bold."
    return Table(["Product", "Write outage", "Lost writes", "Notes"], rows, note=note)


def _reproduce_commands(advice: Advice) -> Iterator[str]:
    """Yield the command that reproduces the first seed of each scenario of each design."""
    for trials in advice.trials.values():
        first: dict[str, str] = {}
        for trial in trials:
            first.setdefault(trial.name, trial.run.again)
        yield from first.values()
