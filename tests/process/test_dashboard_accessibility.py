"""A quick axe check; test_dashboard_browser.py covers every page, state and theme."""

import pytest

from tests.browser import browser_page, log_in, serious_findings
from tests.fakes import dashboard_scenes as scenes
from tests.fakes.web_site import serve_site

pytestmark = [pytest.mark.process, pytest.mark.variation]

PAGES = (
    ("", "light"),
    ("resources/exports", "dark"),
    ("actions/standby?node=n3", "light"),
)


def test_main_pages_of_a_failing_cluster_pass_axe(tmp_path):
    with serve_site(scenes.failing(), tmp_path) as site, browser_page() as page:
        log_in(page, site.url, site.token())
        for path, theme in PAGES:
            page.emulate_media(color_scheme=theme)
            page.goto(f"{site.url}/{path}")
            page.locator("[data-loading]").first.wait_for(state="detached")

            assert serious_findings(page) == [], path
