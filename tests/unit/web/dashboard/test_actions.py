"""Changes from the dashboard: the plan comes first, and each can be undone."""

import pytest
from lxml import html

from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.model.user import Role
from clusterd.state.command import SetHold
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


def test_stop_shows_its_dependents_and_start_restores_the_text(site):
    admin = site.browser()
    before = site.backend.state().versions[-1].text

    plan = follow(admin, load(admin, "/resources/database"), "Stop")

    assert "stop vip" in text(plan, "steps")
    assert "clusterctl resource stop database" in text(plan)
    assert site.backend.state().versions[-1].text == before

    submit(admin, plan, message="new schema")
    await_text(admin, "/resources/database", "actions", "Start…")

    assert site.backend.state().versions[-1].message == "new schema"
    assert not [e for e in site.backend.running if "postgres" in str(e)]

    submit(admin, follow(admin, load(admin, "/resources/database"), "Start"))
    await_text(admin, "/resources/database", "facts", "3 of 3")

    assert site.backend.state().versions[-1].text == before


def test_restart_is_planned_and_recorded(site, browser):
    plan = follow(browser, load(browser, "/resources/vip"), "Restart")
    assert "restart vip on n1" in text(plan, "steps")

    submit(browser, plan, message="new certificate")

    await_text(browser, "/incidents", "main", "new certificate")


@pytest.mark.parametrize(
    ("path", "label", "held", "option"),
    [
        ("/", "Cluster maintenance", (None, None), ""),
        ("/nodes/n2", "Maintenance", ("n2", None), " --node n2"),
        ("/resources/vip", "Maintenance", (None, "vip"), " --resource vip"),
    ],
)
def test_maintenance_begins_and_ends_on_the_page(
    site, browser, path, label, held, option
):
    plan = follow(browser, load(browser, path), label)
    assert text(plan).endswith(f"clusterctl maintenance on{option}")

    assert submit(browser, plan).headers["location"] == f"{path}?done=maintenance"

    (hold,) = site.backend.state().status.holds
    assert (hold.kind.value, hold.node, hold.resource) == ("maintenance", *held)
    await_text(browser, path, "holds", "End maintenance")
    submit(browser, follow(browser, load(browser, path), "End maintenance"))
    assert site.backend.state().status.holds == ()


def test_fencing_needs_a_device_and_the_typed_name(site):
    admin = site.browser()
    assert "E-NO-FENCING" in text(load(admin, "/actions/fence?node=n2", 409))
    site.on_loop(lambda: scenes.configure(site.backend, scenes.FENCED_TEXT, "a", ""))

    plan = follow(admin, load(admin, "/nodes/n2"), "Fence")

    assert "n2 will be powered off or reset" in text(plan)
    assert "move data n2 →" in text(plan, "steps")
    assert submit(admin, plan, name="n3").status_code == 409
    assert site.backend.state().fencings == ()

    assert submit(admin, plan, name="n2", message="smoke").status_code == 303
    (fencing,) = site.backend.state().fencings
    assert (fencing.target, fencing.reason) == ("n2", "smoke")


def test_confirm_off_is_offered_for_a_lost_node_and_releases_it(tmp_path):
    with serve_site(scenes.waiting_for_fencing(), tmp_path) as site:
        admin = site.browser()
        assert "Confirm off" not in text(load(admin, "/nodes/n1"))

        plan = follow(admin, load(admin, "/nodes/n2"), "Confirm off")

        assert "data may be lost" in text(plan)
        assert "start data on" in text(plan, "steps")
        assert submit(admin, plan, name="n2").status_code == 303
        await_text(admin, "/resources/storage", "heading", "Started")


def test_without_quorum_only_the_takeover_of_two_nodes_is_offered(tmp_path):
    with serve_site(scenes.alone_of_two(), tmp_path) as site:
        admin = site.browser()
        (link,) = load(admin, "/").xpath("//*[@id='no-quorum']//a/@href")
        page = load(admin, link)
        assert page.xpath("//a[starts-with(@href, '/actions')]/text()") == [
            "Confirm off…"
        ]

        plan = follow(admin, page, "Confirm off")
        assert "continues as the only voter" in text(plan)

        done = submit(admin, plan, name="n2")

        assert done.status_code == 303
        assert site.backend.state().members[1].state.value == "offline"


@pytest.mark.parametrize(
    "request_", ["stop?resource=vip", "fence?node=n2", "confirm-off?node=n2"]
)
def test_role_operate_is_neither_offered_nor_allowed_admin_actions(site, request_):
    operator = site.browser(Role.OPERATE)
    name, _, query = request_.partition("?")
    for path in ("/nodes/n2", "/resources/vip"):
        assert not load(operator, path).xpath(f"//a[contains(@href, '/{name}?')]")
    index = site.backend.state().index

    shown = operator.get(f"/actions/{request_}")
    sent = operator.post(f"/actions/{name}", data=dict([query.split("=")], name="n2"))

    assert (shown.status_code, sent.status_code) == (403, 403)
    assert site.backend.state().index == index


def test_generated_resource_cannot_be_stopped_by_itself(site):
    page = load(site.browser(), "/actions/stop?resource=web-proxy", 409)

    assert "load balancer" in text(page)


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


def test_plans_during_maintenance_say_what_is_deferred_or_unknown(site):
    admin = site.browser()
    deferred = "takes effect only when the cluster manages it again"
    assert deferred not in text(load(admin, "/actions/restart?resource=vip"))

    submit(admin, load(admin, "/actions/maintenance"))
    await_text(admin, "/resources/vip", "heading", "Unmanaged")

    for request in ("restart?resource=vip", "stop?resource=data"):
        assert deferred in text(load(admin, f"/actions/{request}"))
    assert "has failed meanwhile" in text(load(admin, "/actions/end-maintenance"))


def test_failover_that_completes_before_the_confirmation_changes_the_plan(tmp_path):
    backend = scenes.waiting_for_fencing()
    backend.commit(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, node=NodeName("n3"))))
    with serve_site(backend, tmp_path) as site:
        admin = site.browser()
        plan = load(admin, "/actions/end-maintenance?node=n3")
        assert "n2 is lost" in text(plan, "steps")
        submit(admin, load(admin, "/actions/confirm-off?node=n2"), name="n2")
        await_text(admin, "/resources/storage", "heading", "Started")

        refused = submit(admin, plan)

        assert refused.status_code == 409
        assert "as a failover or a retry proceeds" in refused.text
        assert submit(admin, html.fromstring(refused.text)).status_code == 303
        assert site.backend.state().status.holds == ()
