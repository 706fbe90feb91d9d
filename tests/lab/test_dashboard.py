"""The dashboard in Chromium, on a cluster with real addresses and faults."""

import os
import signal
import time
from pathlib import Path

import pytest

from scripts.lab.cluster import DAEMON
from scripts.lab.web import login_link, start_web
from tests.browser import browser_page
from tests.lab.balanced_cluster import balanced_cluster

pytestmark = pytest.mark.lab

WATCH_NODE = """name => {
  window.shownAt = new Promise(resolve => new MutationObserver(() => {
    if (document.getElementById(`column-${name}`).classList.contains("bad"))
      requestAnimationFrame(() => resolve(Date.now() / 1000));
  }).observe(document.body, {subtree: true, attributes: true}));
}"""


def _screenshot(page, name):
    if directory := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(directory, f"lab-{name}.png"), full_page=True)


def _delay_of_power_cut(page, cluster, victim):
    """Return the seconds from the coordinator's decision until the page shows it."""
    page.evaluate(WATCH_NODE, victim.name)
    since = time.time()  # noqa: TID251  # All lab hosts share this clock.
    victim.power_off()
    page.locator(f"#column-{victim.name}.bad").wait_for()
    shown = page.evaluate("window.shownAt")
    events = (each for each in cluster.history(since) if each["node"] == victim.name)
    lost = next(each for each in events if each["kind"] == "node-lost")
    return shown - lost["at_wall"]


@pytest.mark.parametrize("power_cuts", [1, pytest.param(5, marks=pytest.mark.long)])
def test_operator_moves_the_address_and_sees_every_fault(capsys, power_cuts):
    with browser_page() as page, balanced_cluster() as balanced:
        cluster = balanced.cluster
        local, *others = cluster.lab.nodes
        web = start_web(cluster, local)
        page.goto(login_link(cluster, local, web.url))
        page.locator("#row-web").get_by_role("link").click()

        target = next(each for each in others if each is not balanced.holder())
        page.get_by_label("Move to").select_option(target.name)
        page.get_by_role("button", name="Show plan").click()
        page.locator("#steps", has_text=f"→ {target.name}").wait_for()
        assert balanced.holder() is not target
        _screenshot(page, "plan")
        page.get_by_role("button", name="Move", exact=True).click()
        page.locator("#runs-on", has_text=target.name).wait_for()
        balanced.await_convergence()
        assert balanced.holder() is target
        _screenshot(page, "resource")

        for action, state in (("Stop", "Stopped"), ("Start", "Started")):
            page.get_by_role("link", name=f"{action}…").click()
            page.locator("#steps", has_text=f"{action.lower()} web on").wait_for()
            page.get_by_role("button", name=action, exact=True).click()
            page.locator("#state", has_text=state).wait_for()
            page.locator("#results").wait_for()
        balanced.await_convergence()
        target = balanced.holder() if balanced.holder() in others else target

        page.goto(f"{web.url}/load-balancers/web")
        with balanced.traffic(slow=0.0):
            page.locator("#traffic section:nth-child(3) polyline").wait_for(
                state="attached"
            )
            page.locator("#traffic", has_text="3 of 3 take traffic").wait_for()
            _screenshot(page, "balancer")

        page.goto(web.url)
        for number in range(power_cuts):
            victim = others[number % 2] if number else target
            delay = _delay_of_power_cut(page, cluster, victim)
            page.locator("#problems", has_text=f"node {victim.name} is").wait_for()
            with capsys.disabled():
                print(f"\nloss of {victim.name} shown after {delay:.2f} s", end="")  # noqa: T201
            cluster.wait(
                "the failover",
                lambda: bool(cluster.holder(cluster.status(), "web")),
                60,
            )
            _screenshot(page, "power-cut")
            victim.power_on()
            cluster.start(victim)
            balanced.await_convergence()
            page.locator(f"#column-{victim.name}.good").wait_for()

        web.process.send_signal(signal.SIGSTOP)
        page.locator("#disconnected", has_text="does not respond").wait_for()
        _screenshot(page, "web-frozen")
        web.process.send_signal(signal.SIGCONT)
        page.locator("#disconnected").wait_for(state="hidden")

        for each in others:
            each.power_off()
        page.locator("#no-quorum").wait_for()
        _screenshot(page, "no-quorum")

        local.send_signal(signal.SIGSTOP, DAEMON)
        page.locator("#daemon-down").wait_for()
        _screenshot(page, "daemon-frozen")

        web.process.kill()
        page.locator("#disconnected", has_text="is lost").wait_for()
