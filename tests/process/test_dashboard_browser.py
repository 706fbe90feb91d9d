"""The dashboard's script and layout in Chromium, over a fake cluster."""

import os
from pathlib import Path

import pytest

from clusterd.model.user import Role, TokenKind
from tests.browser import browser_page, log_in, serious_findings
from tests.fakes import dashboard_scenes as scenes
from tests.fakes.web_site import serve_site

pytestmark = [pytest.mark.process, pytest.mark.long]

PAGES = (
    *("", "nodes", "nodes/n1", "resources/vip", "load-balancers", "load-balancers/web"),
    *("incidents", "configuration", "actions/standby?node=n1", "login"),
    *("nodes/n2", "resources/storage", "actions/stop?resource=database", "nowhere"),
    "actions/confirm-off?node=n2",
)


@pytest.fixture(scope="module")
def page():
    with browser_page() as opened:
        yield opened


@pytest.fixture
def site(page, tmp_path):
    with serve_site(scenes.healthy(), tmp_path) as served:
        log_in(page, served.url, served.token(Role.OPERATE, kind=TokenKind.SESSION))
        yield served
        page.goto("about:blank")


def test_focus_input_and_open_details_survive_an_update(page, site):
    page.locator("#recent summary").first.click()
    page.keyboard.press("/")
    page.keyboard.type("da")

    site.on_loop(lambda: site.backend.lose("n2"))
    page.locator("#problems").wait_for()
    page.keyboard.type("ta")

    assert page.locator("#filter").input_value() == "data"
    assert page.locator("#recent details[open]").count() == 1
    page.locator("#row-data a").focus()

    site.on_loop(lambda: site.backend.come_back("n2"))
    page.locator("#problems").wait_for(state="detached")

    assert page.locator(":focus").inner_text() == "data"


def test_filter_applies_while_typing_and_keeps_the_focus(page, site):
    page.keyboard.press("/")
    page.keyboard.type("vip")
    page.locator("#row-database").wait_for(state="detached")

    assert page.url.endswith("/?q=vip")
    assert page.locator("#row-vip").is_visible()

    for _ in "vip":
        page.keyboard.press("Backspace")
    page.locator("#row-database").wait_for()


def test_long_agent_output_leaves_the_cleanup_button_in_sight(page, tmp_path):
    with serve_site(scenes.failing("/srv/" + "x" * 150), tmp_path) as site:
        log_in(page, site.url, site.token())
        page.set_viewport_size({"width": 1366, "height": 700})
        page.goto(f"{site.url}/resources/exports")

        box = page.locator("#failures .action").first.bounding_box()

        assert box["x"] + box["width"] <= 1366
        page.goto("about:blank")


def test_standby_can_be_confirmed_with_the_keyboard_alone(page, site):
    page.goto(f"{site.url}/nodes/n2")
    for key in ("Tab", "Enter", "Tab", "Tab", "Enter"):  # From the skip link on.
        page.keyboard.press(key)
    page.locator("#steps").wait_for()
    page.wait_for_load_state()
    for key in ("Tab", "Enter", "Tab", "x", "Enter"):
        page.keyboard.press(key)

    page.locator("#holds", has_text="node n2 standby").wait_for()
    assert site.backend.state().status.holds[0].message == "x"


def test_dead_daemon_is_shown_and_hides_the_actions(page, site):
    page.goto(f"{site.url}/actions/standby?node=n2")

    site.run(site.daemon.stop_listening())

    page.locator("#daemon-down").wait_for()
    assert not page.get_by_role("button", name="Put in standby").is_visible()
    assert page.locator(".when-stale").is_visible()


def test_lost_quorum_hides_the_button_of_an_open_plan(page, site):
    page.goto(f"{site.url}/actions/standby?node=n2")

    site.backend.has_quorum = False

    page.locator("#no-quorum").wait_for()
    assert not page.get_by_role("button", name="Put in standby").is_visible()


def test_phone_starts_the_graph_at_the_resource_itself(page, site):
    page.set_viewport_size({"width": 360, "height": 700})
    page.goto(f"{site.url}/resources/vip")
    page.locator("#box-vip").wait_for()
    page.reload()  # The graph is now part of the page as it loads.

    box = page.locator("#box-vip").bounding_box()

    assert 0 <= box["x"] <= 360 - box["width"]


def test_ended_session_returns_to_the_login_page(page, site):
    (cookie,) = (e for e in page.context.cookies() if e["name"].endswith(site.url[-5:]))

    site.client(None).post("/logout", headers={"X-Auth-Token": cookie["value"]})

    page.wait_for_url("**/login")


@pytest.mark.parametrize("scene", scenes.SCENES)
def test_every_page_fits_phone_and_desktop_and_passes_axe(page, tmp_path, scene):
    """With SCREENSHOTS=DIRECTORY, this also saves a picture of every page."""
    directory = os.environ.get("SCREENSHOTS")
    with serve_site(scenes.SCENES[scene](), tmp_path) as site:
        log_in(page, site.url, site.token(user="alice"))
        for path in PAGES:
            page.goto(f"{site.url}/{path}")
            page.locator("[data-loading]").first.wait_for(state="detached")
            for width, theme in ((360, "light"), (1360, "dark"), (1360, "light")):
                page.set_viewport_size({"width": width, "height": 700})
                page.emulate_media(color_scheme=theme)

                assert page.evaluate("document.documentElement.scrollWidth") <= width, (
                    path
                )
                assert serious_findings(page) == [], (path, width, theme)
                if directory:
                    name = path.partition("?")[0].replace("/", "-") or "overview"
                    file = Path(directory, f"{scene}-{name}-{width}-{theme}.png")
                    page.screenshot(path=file, full_page=True)
        page.goto("about:blank")
