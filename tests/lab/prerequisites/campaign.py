"""Run cases on a site, and judge them by what the clients and the receiver saw.

Each service goes through its cases in a thread of its own. A case is over as soon as
its verdict is decided. Those that need a power cut wait for each other, and share it.
"""

import contextlib
import itertools
import json
import subprocess
import threading
import time
from concurrent.futures import Future, wait
from dataclasses import asdict, dataclass, field
from functools import partial

from tests.lab.howto.page import shell
from tests.lab.prerequisites.model import HOLDER
from tests.lab.prerequisites.site import names

OK_AFTER = 120.0
"""Seconds after which a status without a problem promises that a failover works."""
FAILED_AFTER = 30.0
"""Seconds of failed requests after which the status must be FAILED."""
STEADY_AFTER = 40.0
"""Seconds for which a problem must last: longer than an alert and its end take."""
COMEBACK_TIMEOUT = 60.0
MESSAGES_MAX = 3
_LAG = 5.0
"""Seconds by which the latest status and the latest request can differ in age."""


@dataclass
class Result:
    case: str
    outcome: str = "not started"
    """`reported` by the status, whether it `failed over` at a cut, or the drill."""
    violations: list = field(default_factory=list)
    reported_after: float | None = None
    longest_outage: float = 0.0
    problems: list = field(default_factory=list)
    messages: list = field(default_factory=list)
    seconds: float = 0.0


class PowerCuts:
    """Cuts the power once a case needs that, and no other is still in progress."""

    def __init__(self, site):
        self._site = site
        self._changed = threading.Condition()
        self._busy, self._waiting, self._recovering = 0, [], set()

    @contextlib.contextmanager
    def postponed(self, trial):
        """Let a pending cut pass, and then keep the next from happening meanwhile.

        A cut has passed when its incident has ended; that would absorb a new fault.
        """
        with self._changed:
            while self._waiting or self._recovering:
                assert not self._site.stopping.is_set(), "the run was interrupted"
                self._changed.wait(1.0)
            self._busy += 1
        try:
            yield
        finally:
            with self._changed:
                self._busy -= 1
                self._recovering.discard(trial)
                self._changed.notify_all()

    def join(self, trial):
        """Return once the trial's holder has been off, and has booted again."""
        with self._changed:
            self._waiting.append(trial)
            while trial in self._waiting:
                assert not self._site.stopping.is_set(), "the run was interrupted"
                if len(self._waiting) < self._busy:
                    self._changed.wait(1.0)
                    trial.observe()
                    continue
                trials, self._waiting = self._waiting, []
                self._recovering.update(trials)
                self._cut(trials)
                self._changed.notify_all()

    def _cut(self, trials):
        site, holders = self._site, {}
        for trial in trials:
            holders.setdefault(trial.holder(), []).append(trial)
        for host, affected in holders.items():
            host.power_off()
            since = time.monotonic()
            while time.monotonic() < since + COMEBACK_TIMEOUT:
                site.pause(1.0)
                for trial in affected:
                    trial.observe()
                if all(each.is_served(since) for each in affected):
                    break
            for trial in affected:
                trial.judge_power_cut(host, since, holders.keys() - {host})
            host.power_on()
            host.await_boot()
            other = next(each for each in site.rack.hosts if each is not host)
            shell(other, f"clusterctl wait {host.name} --for online")


class Trial:
    """One case, from a healthy service to the last alert."""

    def __init__(self, site, case, steady_after):
        self._site, self._case, self._steady_after = site, case, steady_after
        self._services = case.item.services
        self._began = self._repaired = time.monotonic()
        self._reported_since = None
        self._wrong_since = {}
        self._is_awaiting_cut = False
        self._promised = self._services
        """The services without a problem, which must therefore survive a power cut."""
        self._lost_node, self._cut_at = None, 0.0
        self._other_cuts = set()
        """The nodes that lose power for other cases, which judge those incidents."""
        self.result = Result(case.id)

    def run(self, power_cuts):
        site, fault = self._site, self._case.item.fault
        home, *standbys = self._services[0].nodes
        self._settle()
        self._move(home)
        is_holder = self._case.place == HOLDER
        broken = [home] if is_holder else standbys
        self._began = time.monotonic()
        site.hosts.on_all(fault.cause, broken)
        try:
            if self._case.item.unseen and not is_holder:
                self._drill(home, broken[0])
            elif site.wait("a verdict", self._verdict) == "reported":
                self.result.outcome = "reported"
            else:
                self._is_awaiting_cut = True
                self._promised = [e for e in self._services if not site.problems(e)]
                power_cuts.join(self)
        finally:
            self._repaired = max(self._began, self._repaired)
            if not self._lost_node:
                self._repaired = time.monotonic()
            if not site.stopping.is_set():
                site.hosts.on_all(fault.repair, broken)
        self._settle()
        self._judge_messages()
        self.result.seconds = round(time.monotonic() - self._began)

    def holder(self):
        service = self._services[0]
        return self._site.holder(service) or self._site.hosts.hosts[service.nodes[0]]

    def is_served(self, since):
        return all(self._site.is_served(each, since) for each in self._services)

    def observe(self):
        """Note the problems, and check the status against the clients."""
        site, result, now = self._site, self.result, time.monotonic()
        for service in self._services:
            problems = site.problems(service)
            self._note(problems)
            outage = site.clients[service.name].outage()
            result.longest_outage = max(result.longest_outage, round(outage))
            is_failed = site.status["health"] == "FAILED" and any(
                each.get("outage") for each in problems
            )
            is_excused = bool(self._case.item.unseen_outage and problems)
            if outage <= FAILED_AFTER or is_failed or is_excused:
                self._wrong_since.pop(service.name, None)
            elif now > self._wrong_since.setdefault(service.name, now) + _LAG:
                self._violate(f"{service.name} is down for 30 s, but not FAILED")
        if not all(map(site.problems, self._services)):
            self._reported_since = None
        elif self._reported_since is None and not self._is_awaiting_cut:
            self._reported_since = now
            result.reported_after = result.reported_after or round(now - self._began)

    def judge_power_cut(self, host, since, others):
        self._lost_node, self._cut_at = host.name, since
        self._other_cuts = {f"node {each.name}" for each in others}
        self._repaired = time.monotonic()
        self.result.outcome = "failed over"
        if not all(self._site.is_served(each, since) for each in self._promised):
            self.result.outcome = "did not fail over"
            self._violate("no problem after two minutes, but no service after the cut")

    def _verdict(self):
        self.observe()
        now, since = time.monotonic(), self._reported_since
        if since is None:
            return "unreported" if now > self._began + OK_AFTER else None
        outages = [self._site.clients[each.name].outage() for each in self._services]
        is_decided = all(not each or each > FAILED_AFTER + 2 * _LAG for each in outages)
        is_steady = now > since + self._steady_after and self._messages()
        if (is_steady and is_decided) or now > self._began + OK_AFTER + 20:
            return "reported"
        return None

    def _drill(self, holder, standby):
        """Take the service from its holder, as the production checklist says."""
        site, (service,) = self._site, self._services
        self.result.outcome = "drilled"
        if service.moves:
            self._control(f"move {service.moves} {standby} --yes")
            if site.wait("a verdict", self._verdict) != "reported":
                self._violate("the drill does not find the fault")
            return
        self.result.outcome = "drilled with the client"
        # Unlike a standby, this leaves the other services alone.
        (clone,) = service.configuration["clones"]
        self._control(f"resource ban {clone} {holder} --yes")
        try:
            site.wait("a failure", lambda: site.clients[service.name].outage() > 15, 60)
        finally:
            self._control(f"resource unban {clone} {holder} --yes")

    def _note(self, problems):
        for each in problems:
            line = f"{each['kind']} {each['severity']}: {each['text']}: {each['cause']}"
            if line not in self.result.problems[-8:]:
                self.result.problems.append(line)

    def _violate(self, text):
        if text not in self.result.violations:
            self.result.violations.append(text)

    def _move(self, node):
        site = self._site

        def is_there(service):
            if site.holder(service) is site.hosts.hosts[node]:
                return True
            if service.name in service.configuration.get("bundles", ()):
                others = [each for each in service.nodes if each != node]
                for verb, other in itertools.product(("ban", "unban"), others):
                    self._control(f"resource {verb} {service.name} {other} --yes")
            else:
                self._control(f"move {service.moves} {node} --yes")
            site.pause(4.0)
            return False

        for service in self._services:
            site.wait(f"{service.name} on {node}", partial(is_there, service))
        self._settle()

    def _control(self, words):
        """Run clusterctl, whose exit code also depends on the other services."""
        host = self._site.hosts.hosts["n2"]
        with contextlib.suppress(subprocess.TimeoutExpired):
            return shell(host, f"timeout 60 clusterctl {words} 2>&1 || true")

    def _settle(self):
        """Clean up, until the services have no problem and no open incident."""
        site, since, cleaned = self._site, time.monotonic(), {}

        def is_settled():
            problems = [e for each in self._services for e in site.problems(each)]
            for what in {each["what"] for each in problems if " " not in each["what"]}:
                if time.monotonic() > cleaned.get(what, 0.0) + 30:
                    self._control(f"cleanup {what}")
                    cleaned[what] = time.monotonic()
            phases = {each["id"]: each["phase"] for _, _, each in self._messages()}
            is_closed = set(phases.values()) <= {"resolved"}
            return not problems and is_closed and self.is_served(since + 2)

        try:
            site.wait("the end of all problems and incidents", is_settled)
        except AssertionError:
            self._note(e for each in self._services for e in site.problems(each))
            raise

    def _messages(self):
        """Return the time, text and incident of each alert that this case caused."""
        alerts = [
            (at, alert["text"], alert["incident"])
            for at, message in self._site.messages
            for alert in (*message.get("more", ()), message)
            if at > self._began
        ]
        own = {
            incident["id"]
            for _, _, incident in alerts
            if incident["phase"] != "resolved"
            for problem in incident["problems"]
            if problem["what"] == f"node {self._lost_node}"
            or (
                any(names(problem, each) for each in self._services)
                and self._other_cuts.isdisjoint(e["what"] for e in incident["problems"])
            )
        }
        return [each for each in alerts if each[2]["id"] in own]

    def _judge_messages(self):
        messages = self._messages()
        # A node can repair a fault by itself; the power cut is then a second fault.
        earlier = sum(at < self._cut_at for at, _, _ in messages)
        if max(earlier, len(messages) - earlier) > MESSAGES_MAX * len(self._services):
            self._violate(f"{len(messages)} messages")
        if not messages and self.result.outcome in ("reported", "drilled"):
            self._violate("no message")
        if messages and messages[-1][0] < self._repaired:
            self._violate("the last message arrived before the repair")

    def record(self, file):
        self.result.messages = [
            f"{at - self._began:.0f} s: {text}" for at, text, _ in self._messages()
        ]
        with file.open("a") as results:
            results.write(json.dumps(asdict(self.result)) + "\n")


def start_campaign(site, cases, file, steady_after=STEADY_AFTER):
    """Start the cases; return a future of each one's result, which `file` gets too.

    Those that break several services come last, one at a time.
    """
    futures = {each.id: Future() for each in cases}
    power_cuts = PowerCuts(site)

    def run_in_turn(selected, setup=None):
        try:
            if setup is not None:
                setup.result()
            for case in selected:
                trial = Trial(site, case, steady_after)
                try:
                    with power_cuts.postponed(trial):
                        trial.run(power_cuts)
                except Exception as error:
                    if not site.stopping.is_set():
                        trial.result.violations.append(f"not completed: {error}")
                        trial.record(file)
                    raise
                trial.record(file)
                futures[case.id].set_result(trial.result)
        except Exception as error:  # noqa: BLE001  # The service is in an unknown state.
            for case in selected:
                if not futures[case.id].done():
                    futures[case.id].set_exception(error)

    def run_all():
        setups = [site.threads.submit(_finish_setup, site, e) for e in site.services]
        wait(setups)  # They need a stable cluster, which any case would disturb.
        threads = [
            site.threads.submit(
                run_in_turn, [e for e in cases if e.item.services == (each,)], setup
            )
            for each, setup in zip(site.services, setups, strict=True)
        ]
        for thread in threads:
            thread.result()
        run_in_turn([each for each in cases if len(each.item.services) > 1])

    site.threads.submit(run_all)
    return futures


def _finish_setup(site, service):
    def is_running():
        is_stable = site.status.get("activity") == "stable" or site.is_served(
            service, 0
        )
        return is_stable and not site.problems(service) and site.holder(service)

    if service.finish:
        shell(site.wait(f"the start of {service.name}", is_running), service.finish)
