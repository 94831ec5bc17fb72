"""The pictures: the comparison's figure of all protocols, the tops of reports, and the live page.

``tests.support.published`` writes the others. This takes the screenshot of the live page, and needs
Chromium:

    uv run --group test python -m tests.support.pictures
"""

import shutil
from contextlib import contextmanager
from textwrap import wrap

from replication.history.record import LOCAL_SLOW_REQUEST_NS
from replication.report.charts import svg
from replication.report.charts.grid import label_grid
from replication.report.charts.requests import legend_entries
from replication.report.charts.svg_file import svg_file
from replication.report.documents.figure_cells import INTERVAL
from tests.support.paths import ROOT

IMAGES = ROOT / "docs/images"
FIGURE, LIVE_PAGE = IMAGES / "comparison.svg", IMAGES / "live.png"
FAULT_TABLE = IMAGES / "failover-strips.png"
MARGIN, LABEL_WIDTH, VALUE_WIDTH, ROW_HEIGHT = 16, 190, 72, 58
WIDTHS = {"requests": 176, "number": 108, "guarantee": 96}
STYLE = """
svg.file text { font-size: 13px; } svg.file .ink { fill: var(--ink); font-weight: 600; }
svg.file .large { font-size: 16px; } svg.file .group { fill: var(--note-ink); font-weight: 600; }
svg.file .small { font-size: 11px; }
"""


def figure_svg(grid):
    """Return a grid as a file that has its own background, in the reader's colour scheme."""
    grid = label_grid(grid)
    lefts = [MARGIN + LABEL_WIDTH]
    for column in grid.columns:
        lefts.append(lefts[-1] + WIDTHS[column.draw])
    width = lefts[-1] + MARGIN
    parts = [svg.text(grid.title, MARGIN, 28, "ink large")]
    first = 0
    for name, count in grid.column_groups:
        parts.append(svg.text(name, lefts[first], 56, ""))
        first += count
    parts += (svg.text(c.title, x, 76, "ink") for c, x in zip(grid.columns, lefts, strict=False))
    top, group = 84, ""
    for row, cells in grid.rows:
        parts.append(svg.line(MARGIN, top, lefts[-1], top, "grid"))
        if row.group != group:
            parts.append(svg.text(group := row.group, MARGIN, top + 19, "group"))
            top += 22
        parts.append(svg.text(row.label, MARGIN, top + 26, "ink"))
        parts.append(svg.text(row.note, MARGIN, top + 43, ""))
        for column, cell, left in zip(grid.columns, cells, lefts, strict=False):
            css = "large" if cell.is_zero else "ink large"
            parts.append(svg.text(cell.value.text, left, top + 28, css))
            if interval := cell.details.get(INTERVAL):
                parts.append(svg.text(interval.text, left, top + 44, "small"))
            if cell.drawing:
                box = {"x": left + VALUE_WIDTH, "width": WIDTHS[column.draw] - VALUE_WIDTH - 14}
                parts.append(svg.element("svg", str(cell.drawing), y=top + 4, **box))
        top += ROW_HEIGHT
    left = MARGIN
    for symbol, meaning in legend_entries([LOCAL_SLOW_REQUEST_NS]):
        parts.append(svg.element("svg", symbol, x=left, y=top + 10, class_="swatch"))
        parts.append(svg.text(meaning, left + 28, top + 21, ""))
        left += 52 + svg.text_width(meaning, 12)
    top += 24
    for line in wrap(f"{grid.caption} Ranges are confidence intervals.", 160):
        parts.append(svg.text(line, MARGIN, top := top + 18, ""))
    return svg_file(parts, width, top + MARGIN, grid.title, STYLE)


@contextmanager
def browser_page(width, height):
    from playwright.sync_api import sync_playwright

    with sync_playwright() as driver:
        browser = driver.chromium.launch(
            executable_path=shutil.which("chromium"), args=["--disable-gpu"]
        )
        try:
            page = browser.new_page(viewport={"width": width, "height": height})
            page.set_default_timeout(120_000)
            yield page
        finally:
            browser.close()


def photograph_report(report, name):
    """Take a screenshot of a suite's report, down to the end of its main figure."""
    with browser_page(1200, 800) as page:
        page.goto(report.resolve().as_uri())
        figure = page.locator("figure:has(table)").first.bounding_box()
        top = {"x": 0, "y": 0, "width": 1200, "height": figure["y"] + figure["height"] + MARGIN / 2}
        page.screenshot(path=IMAGES / name, full_page=True, clip=top)


def photograph_fault_table(report):
    """Take a screenshot of the failover report's table of faults, with its timelines."""
    with browser_page(1200, 800) as page:
        page.goto(report.resolve().as_uri())
        page.add_style_tag(content="figure { width: 920px; padding: 8px 16px; }")
        page.locator("figure:has(table.cells)").first.screenshot(path=FAULT_TABLE)


def photograph_live_page():
    """Take a screenshot of the live page at the end of the exercise that it suggests."""
    from tests.support.live_page import Page, serve

    with serve() as server, browser_page(1280, 720) as blank:
        page = Page(blank.context.browser, server.address)
        page.page.click("#background")
        page.run_for(0.5)
        page.page.click("#split")
        page.run_for(1.5)
        for node, value in (("n1", "tea"), ("n5", "coffee")):
            page.send(node, value)
            page.wait_for_outcomes()
        page.page.click("#heal")
        page.run_for(1)
        page.send("n1")
        page.wait_for_outcomes()
        page.page.screenshot(path=LIVE_PAGE)


if __name__ == "__main__":
    photograph_live_page()
