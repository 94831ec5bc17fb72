"""The report of ``replication decide``: the recommendation, then the evidence for it."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from replication.addons.decide.candidates import Candidate, name_isolated_places
from replication.addons.decide.conclusion import (
    cautions,
    describe_disks,
    describe_merging,
    describe_requirements,
    describe_ruled_out,
    describe_runners_up,
    describe_shorter_timeouts,
    describe_tie,
    describe_workload,
    describe_zones,
    headline,
    is_simulated,
    recommended_products,
)
from replication.addons.decide.explain import (
    describe_runs,
    describe_settings,
    describe_side,
    explain_advice,
    explain_design,
    format_with_range,
)
from replication.addons.decide.figures import Figure
from replication.addons.decide.partition import summarize_partition
from replication.addons.decide.products import configured_products, product_test_command
from replication.addons.decide.recommend import Advice
from replication.addons.decide.requirements import (
    CAPACITY_KEY,
    LOSS_KEY,
    UPDATES_KEY,
    Requirement,
    condition_of,
)
from replication.addons.decide.sizing import Sizing, describe_assumptions, size_cluster
from replication.addons.decide.trials import (
    CRASH,
    CRASH_WRITES,
    FAULT_FREE,
    SLOW,
    Trial,
    summarize_metric,
)
from replication.analysis.metrics.lookup import format_metric
from replication.report.documents.html import enable_links, to_html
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
from replication.wording.phrases import lower_first, upper_first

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
    ("Failed writes in these runs (median)", CRASH, "unserved-writes"),
    ("Write latency before one node is slow (p99)", SLOW, "baseline-write-p99"),
    ("Write latency while it is slow (p90)", SLOW, "fault-write-p90"),
    ("Write latency while it is slow (p99)", SLOW, "fault-write-p99"),
)


_DESIGNS_NOTE = (
    "Each linked value leads to a run. A design has the settings that your requirements allow, "
    "such as local reads if reads may be stale. A check mark means that the design guarantees the "
    "property and that no known figure contradicts it. The order of the columns is not a ranking."
)
_SHORTER_TIMEOUTS = (
    "Other products miss your outage limit only with their default timeout. A shorter one meets "
    "it, but makes needless failovers more likely:"
)
_METHOD = (
    "Latencies were measured without faults, with enough clients that no operation had to queue. "
    f"The outage after a crash was measured with {CRASH_WRITES} writes per run, since it depends "
    "on timeouts and not on the load; single-leader designs use the default timeouts of etcd, "
    "CockroachDB or Patroni. Each design has its own scenario. To reproduce a run:"
)


def summary(advice: Advice) -> Iterator[Block]:
    """Yield what follows the headline, in a terminal and on the page."""
    yield Paragraph(f"For {describe_workload(advice.work)}.")
    if zones := " ".join(describe_zones(advice.work)):
        yield Paragraph(zones)
    if _has_product(advice):
        yield from map(Paragraph, describe_requirements(advice))
        yield from (Paragraph(caution, "warning") for caution in cautions(advice))
        yield _products_table(advice)
        if advice.tied:
            yield Paragraph(f"{describe_tie(advice)} The report has the settings and caveats.")
            yield Bullets([_describe_products(advice, design) for design in advice.recommended])
        else:
            yield from _settings_and_runs(advice, advice.advised)
    if merging := describe_merging(advice):
        yield Paragraph(merging)
    if advice.shorter_timeouts:
        yield Paragraph(_SHORTER_TIMEOUTS)
        yield Bullets([*describe_shorter_timeouts(advice)])
    if advice.runners_up and not (merging and advice.runners_up == advice.merging):
        yield Paragraph(describe_runners_up(advice))
    yield Paragraph(describe_assumptions(advice.work), "warning")
    ruled_out = "; ".join(describe_ruled_out(advice))
    if ruled_out:
        yield Paragraph(f"Ruled out: {ruled_out}.")
    if advice.latency_command:
        yield Command(advice.latency_command, "Put your latency limit into this file and run")


def explanation(advice: Advice) -> Iterator[Block]:
    """Yield what only the page has: the answers, and the sources and tests of the products."""
    for design in advice.recommended if _has_product(advice) else ():
        blocks = list(_explain_design(advice, design))
        if advice.tied:
            title = _describe_products(advice, design)
            yield Details(title, [*_settings_and_runs(advice, design), *blocks])
        else:
            yield from blocks
    for design in advice.merging if describe_merging(advice) else ():
        if design not in advice.recommended:
            title = f"To keep both values: {lower_first(_describe_products(advice, design))}"
            blocks = [*_settings_and_runs(advice, design), *_explain_design(advice, design)]
            yield Details(title, blocks)
    if advice.shorter_timeouts:
        sources = [shorter.timeout.source for shorter in advice.shorter_timeouts]
        yield Heading("Where are the timeouts documented?", 3)
        yield Bullets([Span(source, href=f"https://{source}") for source in sources])
    for answer in explain_advice(advice):
        yield from (Heading(answer.question, 3), Bullets(answer.sentences))


def _has_product(advice: Advice) -> bool:
    return bool(recommended_products(advice, advice.advised))


def _products_table(advice: Advice) -> Table:
    rows = []
    for design in advice.recommended:
        for option in advice.best_options(design):
            assert option.product is not None
            assert option.sizing is not None
            name = option.name
            if advice.tied and option.product.mode:
                name += f", {option.product.mode}"
            figures = [f"{one.text} ({one.provenance})" for one in (option.outage, option.loss)]
            rows.append([name, _format_machines(option.sizing), *figures])
    rows.sort(key=lambda row: row[0].casefold())
    return Table(["Product", "Machines", "Worst known write outage", "Lost writes"], rows)


def _format_machines(sizing: Sizing) -> str:
    if sizing.larger_machine:
        return f"{sizing.machines:,} larger"
    if sizing.grown_for:
        return f"{sizing.machines:,} for the {sizing.grown_for}"
    return str(sizing.machines or "serverless")


def _describe_products(advice: Advice, design: Candidate) -> str:
    products = [f"{one.name} ({one.data_model})" for one in recommended_products(advice, design)]
    return f"{design.name}: {', '.join(products)}"


def _settings_and_runs(advice: Advice, design: Candidate) -> Iterator[Block]:
    yield Bullets([*describe_settings(advice, design)])
    how = "simulated" if is_simulated(advice) else "measured on the built-in protocols"
    yield from (Heading(f"The design, {how}", 3), Bullets([*describe_runs(advice, design)]))


def _explain_design(advice: Advice, design: Candidate) -> Iterator[Block]:
    for answer in explain_design(advice, design):
        yield from (Heading(answer.question, 3), Bullets(answer.sentences))
    for product in recommended_products(advice, design):
        yield Heading(f"Setting up {product.name}", 3)
        if advice.work.spans_regions:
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
        Details("Size and rate of all products", [_sizing_table(advice)]),
        Details("Method and reproduction", method),
    ]
    blocks = [*summary(advice), *explanation(advice), *details]
    return enable_links(to_html(Document(headline(advice), blocks)))


def linked_trials(advice: Advice) -> Iterator[Trial]:
    """Yield the runs that the page links to. Only these need a report."""
    return (trial for design in advice.trials for _, _, trial in _results(advice, design))


def _designs_table(advice: Advice) -> Table:
    judged = [options[0] for options in advice.options.values()]
    rows: list[list[Cell]] = [["Judged by the product", *(option.name for option in judged)]]
    for need in advice.needs:
        label = upper_first(need.description) + ("" if need.is_required else " (not required)")
        rows.append([label, *(_requirement_mark(advice, need, design) for design in advice.trials)])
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
    chosen = advice.recommended if _has_product(advice) else []
    mark = Span("closest") if advice.missed else Span("recommended", "held")
    columns = [(design.name, mark if design in chosen else Span("")) for design in advice.trials]
    return Table(["", *columns], rows, note=_DESIGNS_NOTE, content="numbers")


def _requirement_mark(advice: Advice, need: Requirement, design: Candidate) -> Span:
    option = advice.options[design][0]
    if not need.met_by[design]:
        return Span("✘", "failed" if need.is_required else "")
    if need.key == CAPACITY_KEY:
        return Span("estimated")
    if need.key == UPDATES_KEY and design.has_leader:
        return Span("with conditional writes")
    reason = option.unchecked_reason(need.key) if option.product else "no known product"
    if reason:
        return Span(f"not checked: {reason}")
    disks = f"on {describe_disks(advice, [design])}" if need.key == LOSS_KEY else ""
    detail = ", ".join(filter(None, [disks, condition_of(need.key, design)]))
    return Span(f"✔ {detail}".rstrip(), "held")


def _sizing_table(advice: Advice) -> Table:
    rows: list[list[Cell]] = []
    for design in advice.trials:
        for product in configured_products(advice.work, design):
            sizing = size_cluster(advice.work, design, product)
            sources = list(product.storage_sources)
            if product.exceeded_limit(advice.work):
                sources.append(product.sources[-1])
            name: list[Text] = [product.name, Span(design.name, "note")]
            result = _format_machines(sizing)
            if sizing.obstacle:
                result = f"ruled out: {sizing.obstacle}"
            elif sizing.larger_machine:
                result += f": {sizing.larger_machine}"
            links = [Span(source, "note", f"https://{source}") for source in sources]
            rows.append([name, product.partitioning, product.memory, result, links])
    return Table(["Product", "Partitioning", "In memory", "Estimated machines", "Sources"], rows)


def _results(advice: Advice, candidate: Candidate) -> Iterator[tuple[str, Span, Trial]]:
    """Yield the label and value of each result of a design, and the run that it comes from."""
    trials = advice.trials[candidate]
    latency_rows = REGIONAL_ROWS if advice.work.spans_regions else LATENCY_ROWS
    for label, trial, name in (*latency_rows, *ROWS):
        if not any(run.name == trial for run in trials):
            continue
        metric = summarize_metric(trials, trial, name)
        value = Span(format_metric(name, metric.value), tooltip=format_with_range(metric))
        yield label, value, metric.trial
    if partition := summarize_partition(advice.work, trials):
        region = name_isolated_places(advice.work)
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
    models = [shorter.trials for shorter in advice.shorter_timeouts]
    for trials in (*advice.trials.values(), *models):
        first: dict[str, str] = {}
        for trial in trials:
            first.setdefault(trial.name, trial.run.again)
        yield from first.values()
