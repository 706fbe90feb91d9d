"""Whatever should run and serves nowhere is FAILED, however it is grouped."""

from dataclasses import replace

import pytest

from clusterd.analysis.status_text import resource_state
from clusterd.cli.render.status import nagios_result
from clusterd.config.loader import load
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import Configure, Intend, Record, SetHold
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend

NODES = ("n1", "n2", "n3")
GROUP = "groups: {shop: {members: [vip, nginx]}}\n"
CLONED = GROUP + "clones: {shops: {resource: shop}}\n"
ORDERED = "constraints: {order: [{first: vip, then: nginx}]}\n"
DISABLED = "target-role: stopped"


class Backend(FakeBackend):
    """Records the status after each entry of the log."""

    seen = None

    def commit(self, command, request=""):
        reply = super().commit(command, request)
        if self.seen is not None:
            self.seen.append(self.status())
        return reply

    def status(self):
        return status_document(self.state(), self.live(), self.wall)

    def configure(self, layout, vip="", nginx=""):
        text = (
            "resources:\n"
            f"  vip: {{agent: clusterd:Dummy, meta: {{{vip}}}}}\n"
            f"  nginx: {{agent: clusterd:Dummy, meta: {{{nginx}}}}}\n{layout}"
        )
        loaded = load(text, file="test.yaml", metadata=None).configuration
        self.commit(Configure(text=text, configuration=loaded, wall=self.wall))
        self.settle()

    def hold(self, kind, resource, node=None):
        self.commit(SetHold(hold=Hold(kind=kind, resource=resource, node=node)))
        self.settle()

    def verdict(self):
        status = self.status()
        return status["health"], [each["text"] for each in status["problems"]]


def cluster(layout, *, is_broken=False):
    backend = Backend.with_nodes(*NODES, text="")
    backend.failing = {(node, "nginx", "start") for node in NODES if is_broken}
    backend.configure(layout)
    return backend


@pytest.mark.parametrize(
    ("layout", "title"),
    [
        (ORDERED, "nginx is down"),
        (GROUP, "nginx (group shop) is down"),
        (GROUP.replace("vip, nginx", "nginx, vip"), "nginx, vip (group shop) are down"),
        (CLONED, "vip, nginx (clone shops) are down"),
    ],
)
def test_service_that_starts_nowhere_has_failed_and_is_named(layout, title):
    backend = cluster(layout, is_broken=True)

    line, code = nagios_result(backend.status())

    assert backend.verdict() == ("FAILED", [title])
    assert (line.partition(" |")[0], code) == (f"CLUSTER CRITICAL: {title}", 2)


def test_dashboard_shows_a_group_without_its_service_as_down():
    backend = cluster(GROUP)
    for node in NODES:
        backend.hold(HoldKind.BAN, "nginx", node)
    backend.wall += 60

    (group,) = backend.status()["resources"]

    assert backend.verdict() == ("FAILED", ["nginx (group shop) is down"])
    assert (group["state"], resource_state(group)) == ("partial", "down")


@pytest.mark.parametrize("layout", [ORDERED, GROUP, CLONED])
def test_stopping_and_starting_the_last_member_is_no_problem(layout):
    backend = cluster(layout)
    backend.seen = []

    backend.configure(layout, nginx=DISABLED)
    backend.wall += 60
    stopped = backend.verdict()
    backend.configure(layout)

    assert stopped == backend.verdict() == ("OK", [])
    assert "FAILED" not in {each["health"] for each in backend.seen}
    assert not any(each["problems"] for each in backend.seen)


def test_disabled_member_is_noted_and_not_shown_as_down():
    backend = cluster(GROUP, is_broken=True)

    backend.configure(GROUP, nginx=DISABLED)

    (group,) = backend.status()["resources"]
    assert backend.status()["health"] != "FAILED"
    assert group["note"] == "nginx disabled"
    assert [resource_state(e, group) for e in group["members"]] == [
        "started",
        "stopped",
    ]


@pytest.mark.parametrize("layout", [ORDERED, GROUP, CLONED])
def test_service_that_needs_a_disabled_resource_has_failed(layout):
    backend = cluster(layout)

    backend.configure(layout, vip=DISABLED)
    backend.wall += 60

    (problem,) = backend.status()["problems"]
    assert backend.status()["health"] == "FAILED"
    assert problem["cause"] == "it needs vip, which is not running"


@pytest.mark.parametrize("layout", [GROUP, CLONED])
def test_group_with_all_members_disabled_is_ok(layout):
    backend = cluster(layout)

    backend.configure(layout, vip=DISABLED, nginx=DISABLED)
    backend.wall += 60

    assert backend.verdict() == ("OK", [])


@pytest.mark.parametrize(
    ("held", "health"), [("vip", "FAILED"), ("nginx", "DEGRADED"), ("shop", "DEGRADED")]
)
def test_only_its_own_maintenance_excuses_a_member(held, health):
    backend = cluster(GROUP, is_broken=True)

    backend.hold(HoldKind.MAINTENANCE, held)

    assert backend.status()["health"] == health


@pytest.mark.parametrize("layout", [ORDERED, GROUP, CLONED])
def test_failed_stop_is_one_error_that_names_the_service_and_its_node(layout):
    backend = cluster(layout)
    node = min(node for node, name in backend.running if name == "nginx")
    backend.failing = {(node, "nginx", "stop")}

    backend.hold(HoldKind.STANDBY, None, node)

    (problem,) = backend.status()["problems"]
    assert problem["severity"] == "error"
    assert problem["text"].startswith("nginx ")
    assert problem["text"].endswith(f" is blocked on {node}")


def test_recovery_of_a_group_has_not_failed_again_between_its_members():
    backend = cluster(GROUP)
    backend.lose(backend.status()["resources"][0]["nodes"][0])
    backend.seen = []

    backend.settle()

    states = [each["resources"][0]["state"] for each in backend.seen]
    later = backend.seen[states.index("starting") :]
    assert "partial" in states
    assert {each["health"] for each in later} == {"DEGRADED"}


@pytest.mark.parametrize(
    ("layout", "subject"), [("", "nginx"), (GROUP, "nginx (group shop)")]
)
def test_restart_after_a_failure_is_called_that_and_has_not_failed(layout, subject):
    backend = cluster(layout)
    node = next(node for node, name in backend.running if name == "nginx")
    start = backend.state().status.of(node, "nginx").started
    backend.failing = {(node, "nginx", "monitor")}
    monitor = replace(start, operation="monitor", operation_id="m", interval=10.0)
    backend.commit(Intend(operations=(monitor,), wall=backend.wall))
    backend.commit(Record(results=(backend._result(monitor),)))
    backend.failing, backend.seen = set(), []

    backend.settle()

    starting = next(
        status
        for status in backend.seen
        if "starting" in {each["state"] for each in status["resources"]}
    )
    titles = [each["text"] for each in starting["problems"]]
    assert starting["health"] == "DEGRADED"
    assert titles == [f"{subject} is being recovered after a failure"]


def test_database_that_waits_for_an_override_is_no_planned_work():
    clone = "clones: {dbs: {resource: nginx, promotable: true, %s}}"
    running = clone % "synchronous-replicas: 1"
    backend = cluster(running)
    backend.rate("nginx", n1=10, n2=5, n3=5)
    backend.configure(clone % f"synchronous-replicas: 1, meta: {{{DISABLED}}}")
    for node in ("n1", "n2"):
        backend.lose(node)
    backend.settle()
    backend.wall += 3600

    backend.configure(running)

    status = backend.status()
    (found,) = (e for e in status["problems"] if e["kind"] == "resource-not-promoted")
    assert status["health"] == "FAILED"
    assert "--override outdated" in found["next"]


@pytest.mark.parametrize("maximum", [1, 3])
def test_failed_promotion_is_an_error_while_a_promoted_instance_is_missing(maximum):
    clone = f"resource: nginx, promotable: true, promoted-max: {maximum}"
    backend = cluster(f"clones: {{dbs: {{{clone}}}}}")
    backend.failing, backend.seen = {("n1", "nginx", "promote")}, []

    backend.rate("nginx", n1=10, n2=5, n3=5)

    texts = {each["text"] for status in backend.seen for each in status["problems"]}
    assert ("dbs: 2 of 3 instances promoted" in texts) is (maximum == 3)
    assert any(each.endswith("but failed earlier") for each in texts) is (maximum == 1)
