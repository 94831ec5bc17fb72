"""The conflict page in a browser that is as narrow as a phone or a tablet."""

import pytest

from replication.report.documents.html import to_html
from replication.suite.report.compose import compose
from tests.support.harness.own_setup import run_main_table
from tests.support.pictures import browser_page

SETUP = 'workload = { arrival.rate = "30/s", keys.count = 2, read_before_write = true }'
# The figures that begin before their left neighbour ends, or that stick out of their cell.
OVERLAPPING = """spans => spans.filter(span => {
  const own = span.getBoundingClientRect(), cell = span.closest("td").getBoundingClientRect();
  const left = span.previousElementSibling?.closest("a, span")?.getBoundingClientRect();
  return own.left < Math.max(cell.left - 1, left?.right ?? 0) || own.right > cell.right + 1;
}).length"""


@pytest.mark.needs("chromium")
def test_every_figure_has_room(tmp_path):
    results, _ = run_main_table(tmp_path, "conflicts", SETUP, ["yours.leader", "yours.leaderless"])
    with browser_page(390, 800) as page:
        page.set_content(to_html(compose(results)))
        figures = page.locator(".remedies td > a")
        assert figures.count() >= 3
        for width in 390, 768, 1024, 1200:
            page.set_viewport_size({"width": width, "height": 800})
            assert figures.evaluate_all(OVERLAPPING) == 0
            assert page.evaluate("document.documentElement.scrollWidth") == width
