"""The links of a suite's page work in a browser, and its PDF has no dead one."""

import re

import pytest

from tests.support.pictures import browser_page

pytestmark = pytest.mark.needs("chromium")


def test_a_link_opens_its_section_again_and_the_pdf_has_no_dead_link(finished):
    with browser_page(1280, 800) as page:
        page.goto((finished[1] / "report.html").as_uri())
        pdf = page.pdf()
        link, runs = page.locator('a[href^="#run-"]:visible').first, page.locator("#runs")
        for _ in range(2):
            link.click()
            assert runs.evaluate("section => section.open")
            runs.evaluate("section => { section.open = false }")
    # Chromium lists each named destination with its page.
    destinations = {*re.findall(rb"/([^\s/]+) \[\d+ 0 R /XYZ", pdf)}
    assert {*re.findall(rb"/Dest /([^\s/>]+)", pdf)} <= destinations
