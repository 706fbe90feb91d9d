"""Fencing, confirm-off and maintenance from the dashboard, checked on the hosts."""

import signal
import time

import pytest
import yaml

from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.power_switch import PowerSwitch
from scripts.lab.topology import VIP, lab
from scripts.lab.web import login_link, start_web
from tests.browser import browser_page

pytestmark = [pytest.mark.lab, pytest.mark.variation]

TIMEOUT = 60.0
ADDRESS = {
    "agent": "clusterd:VIP",
    "params": {"ip": VIP, "prefix": 24, "nic": "eth0"},
    "meta": {"release": "fence"},
}
"""It fails over only after fencing or a confirmation."""


@pytest.fixture(scope="module")
def page():
    with browser_page() as opened:
        yield opened


class Dashboard:
    """An administrator's browser on the first node; the last one is the victim."""

    def __init__(self, page, cluster, **devices):
        self.page, self.cluster = page, cluster
        local, self.victim = cluster.lab.nodes[0], cluster.lab.nodes[-1]
        cluster.start_all()
        cluster.form()
        document = {
            "cluster": {"properties": {"fencing-action": "off"}},
            "resources": {"vip": ADDRESS, **devices},
            "constraints": {
                "location": [{"resource": each, "prefers": "n1"} for each in devices]
            },
        }
        file = cluster.lab.directory / "cluster.yaml"
        file.write_text(yaml.safe_dump(document))
        cluster.ctl(local, "config", "apply", str(file), "--yes", "--no-wait")
        self.url = start_web(cluster, local).url
        page.goto(login_link(cluster, local, self.url))

    def give_address_to_victim(self):
        cluster, victim = self.cluster, self.victim
        if not victim.is_up:
            victim.power_on()
            cluster.start(victim)
        cluster.wait(
            "all nodes", lambda: cluster.is_converged(cluster.status()), TIMEOUT
        )
        if self.holders() != [victim.name]:
            cluster.ctl(victim, "move", "vip", victim.name, "--yes", "--wait")

    def holders(self):
        """Return the nodes whose kernel has the address."""
        return [
            each.name
            for each in self.cluster.lab.nodes
            if each.is_up and f" {VIP}/" in each.run(["ip", "-o", "address"]).stdout
        ]

    def open_plan(self, path, label):
        self.page.goto(f"{self.url}{path}")
        self.page.get_by_role("link", name=f"{label}…", exact=True).first.click()
        self.page.get_by_role("heading", name="Plan").wait_for()

    def confirm(self, button, name=""):
        if name:
            self.page.get_by_label(f"Type {name} to confirm").fill(name)
        self.page.get_by_role("button", name=button, exact=True).click()
        self.page.wait_for_url("**/*done=*")

    def await_failover(self):
        """Wait until a survivor has the address, and the page names that node."""
        self.cluster.wait("the address", lambda: bool(self.holders()), TIMEOUT)
        (holder,) = self.holders()
        assert holder != self.victim.name
        self.page.goto(f"{self.url}/resources/vip")
        self.page.locator("#runs-on", has_text=holder).wait_for()


class TestThreeNodesWithFenceDevice:
    @pytest.fixture(scope="class")
    @classmethod
    def site(cls, page):
        with lab() as hosts:
            cluster = Cluster(hosts)
            switch = PowerSwitch(cluster)
            # A failed monitor of the broken device would change an open plan.
            power = switch.device("a") | {"operations": {"monitor": {"interval": "1h"}}}
            try:
                yield Dashboard(page, cluster, power=power), switch
            finally:
                page.goto("about:blank")
                switch.stop()

    @pytest.fixture(autouse=True)
    def repaired(self, site):
        dashboard, switch = site
        switch.broken.clear()
        dashboard.give_address_to_victim()
        switch.log.clear()

    def test_fence_powers_the_node_off_only_after_the_confirmation(self, page, site):
        dashboard, switch = site

        dashboard.open_plan("/nodes/n3", "Fence")

        assert "move vip n3 →" in page.locator("#steps").inner_text()
        assert switch.log == []

        dashboard.confirm("Fence", "n3")
        dashboard.await_failover()

        assert switch.log == [("a", "off", "n3")]
        assert not dashboard.victim.is_up

    def test_maintenance_ends_while_a_node_is_off(self, page, site):
        dashboard, _ = site
        dashboard.open_plan("/", "Cluster maintenance")
        dashboard.confirm("Start maintenance")
        dashboard.open_plan("/nodes/n3", "Fence")
        dashboard.confirm("Fence", "n3")
        page.locator("#heading", has_text="Offline").wait_for()

        dashboard.open_plan("/", "End maintenance")

        assert "start vip on" in page.locator("#steps").inner_text()
        assert dashboard.holders() == []

        dashboard.confirm("End maintenance")
        dashboard.await_failover()

    def test_confirm_off_releases_a_node_that_could_not_be_fenced(self, page, site):
        dashboard, switch = site
        switch.broken.add("a")
        dashboard.victim.power_off()
        page.goto(f"{dashboard.url}/nodes/n3")
        page.locator("#recent li.bad", has_text="fencing of n3 failed").first.wait_for()

        dashboard.open_plan("/nodes/n3", "Confirm off")

        assert "start vip on" in page.locator("#steps").inner_text()
        assert dashboard.holders() == []

        dashboard.confirm("Confirm off", "n3")
        dashboard.await_failover()


@pytest.mark.long
def test_confirm_off_lets_one_of_two_nodes_continue_without_quorum(page):
    with lab(nodes=2) as hosts:
        dashboard = Dashboard(page, Cluster(hosts))
        dashboard.give_address_to_victim()
        dashboard.victim.power_off()
        # Its lease expires while it is still the leader, so it tries to evict itself.
        survivor = hosts.nodes[0]
        survivor.send_signal(signal.SIGSTOP, DAEMON)
        time.sleep(1.0)
        survivor.send_signal(signal.SIGCONT, DAEMON)
        page.locator("#no-quorum").wait_for()

        dashboard.open_plan("/nodes/n2", "Confirm off")

        assert dashboard.holders() == []

        dashboard.confirm("Confirm off", "n2")
        dashboard.await_failover()

        assert page.locator("#no-quorum").count() == 0
        page.goto("about:blank")
