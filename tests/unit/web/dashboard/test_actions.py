"""Changes from the dashboard: the plan comes first, and each can be undone."""

import pytest
from lxml import html

from clusterd.model.user import Role
from tests.fakes import dashboard_scenes as scenes
from tests.fakes.web_site import serve_site
from tests.unit.web.dashboard.reading import await_text, load, text


@pytest.fixture
def site(tmp_path):
    with serve_site(scenes.healthy(), tmp_path) as served:
        yield served


@pytest.fixture
def browser(site):
    """Return a browser that has the CSRF token only in its forms."""
    client = site.browser(Role.OPERATE)
    del client.headers["X-CSRF-Token"]
    return client


def submit(browser, page, **changes):
    (form,) = page.xpath("//main//form")
    return browser.post(form.action, data={**dict(form.form_values()), **changes})


def follow(browser, page, label):
    return load(browser, page.xpath(f"//a[text()='{label}…']/@href")[0])


def test_move_shows_its_plan_and_can_be_moved_back(site, browser):
    index = site.backend.state().index

    plan = load(browser, "/actions/move?resource=vip&node=n2")

    assert "move vip n1 → n2" in text(plan, "steps")
    assert "vip is interrupted" in text(plan)
    assert site.backend.state().index == index

    done = submit(browser, plan, message="disk swap")

    await_text(browser, "/resources/vip", "facts", 'operate-user "disk swap"')
    back = follow(browser, load(browser, done.headers["location"]), "Move back")
    assert "move vip n2 → n1" in text(back, "steps")


def test_standby_is_undone_from_the_page_and_a_repeated_post_does_nothing(
    site, browser
):
    plan = follow(browser, load(browser, "/nodes/n2"), "Put in standby")
    assert "move data n2 →" in text(plan, "steps")
    assert submit(browser, plan).headers["location"] == "/nodes/n2?done=standby"
    await_text(browser, "/", "holds", "node n2 standby")

    undone = submit(browser, follow(browser, load(browser, "/"), "Bring online"))
    repeated = submit(browser, plan)

    assert (undone.status_code, repeated.status_code) == (303, 303)
    assert site.backend.state().status.holds == ()


def test_drain_is_undone_from_the_page(site, browser):
    plan = follow(browser, load(browser, "/load-balancers/web"), "Drain")
    assert "web: drain http/192.0.2.21:8080" in text(plan)
    submit(browser, plan)
    await_text(browser, "/", "holds", "web/http/192.0.2.21:8080 drained")

    submit(browser, follow(browser, load(browser, "/"), "End drain"))

    assert not site.backend.state().balancers["web"].drains


def test_cleanup_from_a_problem_clears_the_failures(tmp_path):
    with serve_site(scenes.failing(), tmp_path) as site:
        browser = site.browser(Role.OPERATE)
        site.backend.failing = set()
        assert site.backend.state().status.fail_counts

        submit(browser, follow(browser, load(browser, "/"), "Clean up"))

        assert not site.backend.state().status.fail_counts


def test_plan_that_has_changed_is_shown_again_instead_of_committed(site, browser):
    plan = load(browser, "/actions/standby?node=n2")
    submit(browser, load(browser, "/actions/move?resource=vip&node=n2"))
    await_text(browser, "/resources/vip", "runs-on", "n2")

    refused = submit(browser, plan, message="kept")

    assert refused.status_code == 409
    assert site.backend.state().status.holds == ()
    again = html.fromstring(refused.text)
    assert "move vip n2 →" in text(again, "steps")
    assert submit(browser, again).status_code == 303
    assert site.backend.state().status.holds[0].message == "kept"


def test_form_without_its_csrf_token_changes_nothing(site, browser):
    refused = submit(browser, load(browser, "/actions/standby?node=n2"), csrf="")

    assert refused.status_code == 403
    assert site.backend.state().status.holds == ()


def test_standby_of_the_last_node_needs_a_second_look(site, browser):
    for node in ("n2", "n3"):
        submit(browser, load(browser, f"/actions/standby?node={node}"))

    refusal = load(browser, "/actions/standby?node=n1", 409)

    assert "E-LAST-HOME" in text(refusal)
    plan = follow(browser, refusal, "Show the plan anyway")
    assert "vip stops and is not restarted" in text(plan)
    assert "clusterctl standby n1 --override last-home" in text(plan)


@pytest.mark.parametrize(
    ("path", "status", "expected"),
    [
        ("/actions/move", 400, "`resource` is missing"),
        ("/actions/standby?node=n9", 404, "n9"),
        ("/actions/online?node=n1", 200, "there is nothing to change"),
    ],
)
def test_request_that_changes_nothing_has_no_button(browser, path, status, expected):
    page = load(browser, path, status)

    assert expected in text(page)
    assert not page.xpath("//main//button[not(@type)]")
