"""Every page of the dashboard in every state of the cluster."""

from collections import Counter
from dataclasses import replace
from functools import partial

import pytest
from lxml import html

from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.model.user import Role
from clusterd.state.command import Configure, Evict, SetHold
from clusterd.state.history import entry
from clusterd.state.load_balancers.api_records import declared_configuration
from tests.fakes import dashboard_scenes as scenes
from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import serve_site
from tests.unit.web.dashboard.reading import load, text

PAGES = (
    *("/", "/nodes", "/nodes/n1", "/nodes/n2", "/incidents", "/load-balancers"),
    *("/configuration", "/configuration/1", "/load-balancers/web"),
    *("/resources/vip", "/resources/storage", "/resources/exports"),
    "/resources/database",
)
SCENES = {**scenes.SCENES, "large": partial(scenes.large, 120)}
MISSING = {
    "empty": {PAGES[3], *PAGES[7:]},
    "large": {PAGES[8], *PAGES[10:]},
}
MARKUP = '"><img src=x onerror=alert(1)>\n\nevent: expired\n{{ 7*7 }}'


@pytest.fixture(scope="module")
def sites(tmp_path_factory, request):
    """Return a function that gives a reader's or operator's client of a scene."""
    served, clients = {}, {}

    def client(scene, role=Role.OPERATE):
        if scene not in served:
            serving = serve_site(SCENES[scene](), tmp_path_factory.mktemp("s"))
            served[scene] = site = serving.__enter__()
            request.addfinalizer(partial(serving.__exit__, None, None, None))
            clients.update(
                {(scene, e): site.client(e) for e in (Role.READ, Role.OPERATE)}
            )
        return clients[scene, role]

    return client


def assert_well_formed(page):
    """Check what the script, the content security policy and screen readers need."""
    assert [each for each, n in Counter(page.xpath("//@id")).items() if n > 1] == []
    assert len(page.xpath("//h1")) == 1
    assert not page.xpath("//@style | //style | //@*[starts-with(name(), 'on')]")
    assert page.xpath("//script/@src") == ["/static/dashboard.js"]
    assert set(page.xpath("//img/@src")) == {"/static/icon.svg"}
    for link in page.xpath("//@href | //@src | //@action"):
        assert link.startswith(("/", "#", "?"))
        assert not link.startswith("//")
    for icon in page.xpath("//use/@href"):
        assert page.get_element_by_id(icon[1:]).tag == "symbol"


@pytest.mark.parametrize(
    ("scene", "role"),
    [*((each, Role.OPERATE) for each in SCENES), ("failing", Role.READ)],
)
def test_every_page_renders(sites, scene, role):
    for path in PAGES:
        status = 404 if path in MISSING.get(scene, ()) else 200

        page = load(sites(scene, role), path, status)

        assert_well_formed(page)
        assert bool(page.xpath("//*[@id='no-quorum']")) == (scene == "without_quorum")
        if role is Role.READ or scene == "without_quorum":
            assert "/actions/" not in html.tostring(page, encoding="unicode")


@pytest.mark.parametrize(
    ("scene", "path", "element", "expected"),
    [
        ("healthy", "/", "health", "The cluster is healthy No problems."),
        ("healthy", "/", "row-database", "Unpromoted Unpromoted Promoted"),
        ("healthy", "/resources/storage", "why-data", "data is started on n2, because"),
        ("healthy", "/resources/vip", "what-if", "n1 goes down → n2"),
        ("healthy", "/resources/vip", "box-database", "started 3/3"),
        ("healthy", "/resources/vip", "dependencies", "vip runs with api-clone"),
        ("healthy", "/resources/postgres", "instances", "n3 Promoted"),
        ("healthy", "/nodes/n2", "what-if", "one more failure would lose it"),
        ("healthy", "/nodes/n2", "what-if", "start data n3"),
        ("healthy", "/configuration", "text", "+load-balancers:"),
        ("healthy", "/load-balancers", "balancer-web", "5 of 5 active"),
        ("failing", "/", "problems", "node n2 is offline"),
        ("failing", "/", "problems", "clusterctl node show n2"),
        ("failing", "/", "column-n2", "offline"),
        ("failing", "/", "summary", "no vote to spare"),
        ("failing", "/resources/exports", "failures", "cannot bind :2049"),
        ("failing", "/nodes/n1", "what-if", "Quorum is lost"),
        ("failing", "/load-balancers/web", "member-api/n1:5000", "Down HTTP 503"),
        ("failing", "/load-balancers/web", "holds", "kernel update"),
        ("failing", "/incidents?q=lost", "incidents", "n2 is lost"),
        ("failing", "/incidents?q=nothing", "incidents", "No match"),
        ("without_quorum", "/nodes", "no-quorum", "n1 reaches 1 of 3 votes"),
        ("without_quorum", "/", "column-n2", "unreachable"),
        ("without_quorum", "/resources/vip", "explanation", "Not known without quorum"),
        ("without_quorum", "/nodes/n2", "facts", "Unreachable since unknown"),
        ("without_quorum", "/resources/storage", "heading", "Started last known"),
        ("without_quorum", "/", "resource-counts", "Resources last known"),
        ("healthy", "/", "recent", "no failure about this. Recent changes"),
        ("failing", "/", "resource-counts", "6 of 6 running 3 started 3 partial"),
        ("waiting_for_fencing", "/nodes", "node-n2", "voter unknown"),
        ("waiting_for_fencing", "/resources/data", "runs-on", "no online node"),
        ("empty", "/", "matrix", "No resources yet"),
        ("empty", "/load-balancers", "main", "No load balancers yet"),
        ("empty", "/configuration", "main", "No configuration yet"),
        ("large", "/", "row-compute", "117 started"),
        ("large", "/nodes", "nodes", "Since compute-83 Offline"),
        ("large", "/nodes?page=999", "pager", "of 123"),
        ("large", "/nodes?q=STANDBY+remote&page=x", "nodes", "Members 2"),
        ("large", "/nodes/compute-7", "what-if", "Quorum is kept with 3 of 3 votes"),
        ("large", "/resources/compute", "explanation", "remote members are not shown"),
    ],
)
def test_page_shows(sites, scene, path, element, expected):
    assert expected in text(load(sites(scene), path), element)


def test_overview_names_what_recovery_waits_for(tmp_path):
    backend = scenes.healthy()
    session = backend.replicated.member("n2").session
    backend.commit(Evict(node=NodeName("n2"), session=session, reason="no heartbeat"))

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(Role.READ), "/")

    assert "Waiting for the end of the lease of n2" in text(page, "health")


def test_unreachable_node_is_dated_by_its_last_heartbeat(tmp_path):
    class Isolated(FakeBackend):
        def live(self):
            return replace(super().live(), heartbeat_ages={"n2": 30.0})

    backend = Isolated.with_nodes("n1", "n2", "n3")
    backend.has_quorum, backend.wall = False, 1_700_009_000.0

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(Role.READ), "/nodes")

    assert page.xpath("//*[@id='node-n2']//@data-ago") == ["1700008970"]


def test_failure_on_a_node_that_was_lost_has_no_invented_result(tmp_path):
    backend = scenes.failing()
    backend.come_back("n2")
    backend.lose("n3")
    backend.settle()

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(Role.READ), "/resources/exports")

    assert "n3 unknown the result is no longer known" in text(page, "failures")
    assert "exit" not in text(page, "failure-exports-n3")


@pytest.mark.parametrize(
    ("role", "word", "tone"),
    [("started", "Down", "bad"), ("stopped", "Stopped", "idle")],
)
def test_only_a_resource_that_an_operator_stopped_is_grey(tmp_path, role, word, tone):
    backend = FakeBackend.with_nodes("n1", text="")
    backend.failing = {("n1", "app", "start")}
    configuration = f"""
resources:
  app: {{agent: clusterd:Dummy}}
  mail: {{agent: clusterd:Dummy, meta: {{target-role: {role}}}}}
groups: {{shop: {{members: [app], meta: {{target-role: {role}}}}}}}
constraints: {{order: [{{first: shop, then: mail}}]}}
"""
    scenes.configure(backend, configuration, "alice", "")

    with serve_site(backend, tmp_path) as site:
        client = site.client(Role.READ)
        overview, page = load(client, "/"), load(client, "/resources/shop")

    badge = f"//*[@class='badge {tone}'][span='{word}']"
    for row in ("shop", "app", "mail"):
        assert overview.xpath(f"//*[@id='row-{row}']{badge}")
    legend = overview.xpath(f"//*[@id='summary']//li[@class='{tone}']//text()")
    assert f"2 {word.lower()}" in legend
    assert page.xpath(f"//*[@id='heading']{badge}")
    assert page.xpath(f"//*[@id='members']{badge}")
    assert page.get_element_by_id("box-mail").get("class") == tone


def test_reader_sees_scores_but_no_simulation(sites):
    reader = sites("healthy", Role.READ)

    assert "n2 Chosen" in text(load(reader, "/resources/storage"), "why-data")
    assert "Requires the role operate" in text(load(reader, "/nodes/n2"), "what-if")


def test_parameters_that_an_operator_has_loaded_stay_hidden_from_a_reader(sites):
    assert scenes.PASSWORD in text(load(sites("healthy"), "/configuration"))

    reader = sites("healthy", Role.READ)

    changes = text(load(reader, "/configuration"), "changes")
    assert "postgres params.password" in changes
    assert "(changed)" in changes
    for path in PAGES:
        source = html.tostring(load(reader, path), encoding="unicode")
        assert scenes.PASSWORD not in source
        assert "first-password" not in source


def test_names_messages_and_agent_output_stay_text(tmp_path):
    backend = scenes.failing(agent_output=MARKUP)
    commented = f"# <b>comment</b>\n{scenes.TEXT}".replace(scenes.PASSWORD, "'<i>x'")
    scenes.configure(backend, commented, MARKUP, MARKUP)
    hold = Hold(
        kind=HoldKind.STANDBY, node=NodeName("n2"), author=MARKUP, message=MARKUP
    )
    backend.commit(SetHold(hold=hold))
    backend.replicated = replace(backend.replicated, cluster=MARKUP)
    backend.proxy_errors = {"n1": MARKUP}
    backend.report_proxies()
    shown = " ".join(MARKUP.split())

    with serve_site(backend, tmp_path) as site:
        client = site.client(user=MARKUP)
        pages = {path: load(client, path) for path in PAGES}
        for path, status in (
            ("/?q={}&done=move&origin={}", 200),
            ("/nodes/{}", 404),
            ("/resources/{}", 404),
            ("/load-balancers/{}", 404),
            ("/actions/{}", 404),
            ("/actions/move?resource={}", 404),
            ("/configuration/{}", 404),
        ):
            pages[path] = load(
                client, path.replace("{}", "%22%3E%3Cimg src=x%3E"), status
            )

    for page in pages.values():
        assert_well_formed(page)
    assert shown in text(pages["/"], "holds")
    assert shown in text(pages["/"], "status")
    assert shown in text(pages["/resources/exports"], "failures")
    assert shown in text(pages["/incidents"])
    assert shown in text(pages["/load-balancers/web"], "notes")
    assert shown in text(pages["/configuration"], "versions")
    assert "# <b>comment</b>" in text(pages["/configuration"], "text")
    assert "<i>x" in text(pages["/configuration"], "changes")


def test_login_page_is_public_and_shows_a_refusal(site):
    client = site.client(None)
    client.headers["Origin"] = site.url

    refused = client.post("/login", data={"token": "wrong"})

    assert client.get("/nodes").headers["location"] == "/login"
    assert_well_formed(load(client, "/login"))
    assert refused.status_code == 401
    assert "unknown, revoked or expired" in text(html.fromstring(refused.text))


def test_static_files_are_revalidated_and_limited_to_the_known_ones(site):
    client = site.client(None)

    tag = client.get("/static/dashboard.css").headers["etag"]
    again = client.get("/static/dashboard.css", headers={"If-None-Match": tag})

    assert again.status_code == 304
    assert client.get("/static/__init__.py").status_code == 404


def test_old_version_shows_its_own_changes_and_not_later_ones(tmp_path):
    backend = scenes.healthy()
    scenes.configure(
        backend, scenes.TEXT.replace("203.0.113.10", "203.0.113.11"), "", ""
    )

    with serve_site(backend, tmp_path) as site:
        client = site.client()
        second, third = (text(load(client, f"/configuration/{n}")) for n in (2, 3))

    assert "params.password" in second
    assert "203.0.113.11" not in second
    assert "params.ip 203.0.113.10 → 203.0.113.11" in third
    assert "params.password" not in third


def test_resource_page_has_parameters_operations_and_agent_output(tmp_path):
    with serve_site(scenes.failing(), tmp_path) as site:
        operator, reader = site.browser(Role.OPERATE), site.browser(Role.READ)

        settings = text(load(operator, "/resources/database"), "settings")
        failed = load(operator, "/resources/exports")

        assert "password ***" in settings
        assert "monitor promoted 9" in settings
        assert "ip 203.0.113.10" in text(load(operator, "/resources/vip"), "settings")
        assert "start exports n3 exit 1" in text(failed, "results")
        assert "cannot bind :2049" in text(failed, "results")
        assert "Clean up" in text(failed, "problems")
        assert "Requires the role" in text(load(reader, "/resources/vip"), "settings")


def test_order_after_a_promotion_names_the_action(tmp_path):
    backend = scenes.healthy()
    old = "first: database,"
    promoted = f"{old} first-action: promote, then-action: start,"
    scenes.configure(backend, scenes.TEXT.replace(old, promoted), "alice", "")
    with serve_site(backend, tmp_path) as site:
        shown = text(load(site.browser(), "/resources/api-clone"), "dependencies")

    assert "api-clone starts after database is promoted" in shown
    assert "vip starts after api-clone mandatory" in shown


def test_load_balancer_is_degraded_while_a_node_of_its_clone_is_down(tmp_path):
    backend = scenes.healthy()
    backend.lose("n2")
    backend.settle()
    with serve_site(backend, tmp_path) as site:
        assert "Degraded" in text(
            load(site.browser(), "/load-balancers/web"), "heading"
        )


def test_wrong_addresses_get_a_page_with_navigation(tmp_path):
    with serve_site(scenes.healthy(), tmp_path) as site:
        browser = site.browser()

        assert browser.get("/resources").headers["location"] == "/"
        for path in ("/configuration/abc", "/nowhere"):
            page = load(browser, path, 404)
            assert page.xpath("//a[@href='/incidents']")
            assert "There is no" in text(page)
            assert "E-USAGE" not in text(page)


@pytest.mark.parametrize(
    ("kind", "tone"),
    [
        ("fencing-failed", "bad"),
        ("fencing", "warn"),
        ("rollout-halted", "warn"),
        ("decided", "idle"),
        ("node-online", "good"),
    ],
)
def test_incident_is_green_only_if_it_is_a_success(tmp_path, kind, tone):
    backend = scenes.healthy()
    state = backend.replicated
    event = replace(entry(kind, "the event", backend.wall), index=state.index)
    backend.replicated = replace(state, history=(*state.history, event))

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(Role.READ), "/incidents?q=the+event")

    assert page.xpath("//ol[@class='timeline']/li/@class") == [tone]


def test_cluster_in_maintenance_is_not_called_healthy(tmp_path):
    backend = scenes.healthy()
    backend.commit(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, author="alice")))

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(), "/")

    assert "The cluster is in maintenance Resources are not" in text(page, "health")
    assert "End maintenance" in text(page, "health")
    assert "6 of 6 unmanaged" in text(page, "resource-counts")


def test_stopped_cluster_shows_who_asked_and_why(tmp_path):
    backend = scenes.healthy()
    hold = Hold(kind=HoldKind.STOP, author="bob", message="power work")
    declared = declared_configuration(backend.replicated)
    backend.commit(Configure(text="", configuration=declared, set_holds=(hold,)))
    backend.settle()

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(), "/")

    assert "The cluster is stopped" in text(page, "health")
    for words in ("cluster stopped", "by bob", "power work", "cluster start"):
        assert words in text(page, "holds")


def test_node_page_marks_a_resource_that_is_degraded_there(tmp_path):
    with serve_site(scenes.degraded(), tmp_path) as site:
        reader = site.client(Role.READ)
        pages = [load(reader, f"/nodes/{name}") for name in ("n1", "n2", "n3")]

    (page,) = (each for each in pages if "data is degraded" in text(each))
    assert "Degraded" in text(page, "row-data")
    assert "Degraded" not in "".join(text(e) for e in pages if e is not page)


def test_fail_counts_have_a_legend(sites):
    assert "∞" in text(load(sites("failing"), "/"), "fail-count-key")
    assert "fail count" not in text(load(sites("healthy"), "/"))


def test_resource_that_may_run_twice_is_shown_before_the_details(sites, tmp_path):
    with serve_site(scenes.optimistic_release(), tmp_path) as site:
        reader = site.client(Role.READ)
        overview, page = load(reader, "/"), load(reader, "/resources/storage")
        unaffected = load(reader, "/resources/vip")

    assert "may run twice" in text(overview, "health")
    for each, later in ((overview, "summary"), (page, "members")):
        (note,) = each.xpath("//*[@id='protection']//li[@class='warn'][1]")
        assert note.text_content().startswith("data: ")
        assert "may run twice during a failover" in note.text_content()
        assert "release" in note.xpath(".//code/text()")
        assert note.xpath(f"following::*[@id='{later}']")
    assert "may run twice" not in text(unaffected)
    assert "may run twice" not in text(load(sites("healthy"), "/"))


@pytest.mark.parametrize(
    ("kind", "fields", "section", "tone"),
    [
        ("node-lost", {}, "faults", "bad"),
        ("node-lost", {"planned_until_wall": 4e9}, "changes", "busy"),
        ("node-lost", {"planned_until_wall": 1.0}, "faults", "warn"),
        ("observed", {"severity": "error"}, "faults", "bad"),
        ("observed", {"severity": "warning"}, "faults", "warn"),
    ],
)
def test_colour_of_an_incident_follows_its_severity(
    tmp_path, kind, fields, section, tone
):
    backend = scenes.healthy()
    state = backend.replicated
    event = entry(kind, "the event", backend.wall, node="n2")
    backend.replicated = replace(state, history=(replace(event, index=1, **fields),))

    with serve_site(backend, tmp_path) as site:
        page = load(site.client(Role.READ), "/")

    assert page.xpath(f"//ol[@id='recent-{section}']/li/@class") == [tone]
