"""Run one round: the steps of a command, with faults during one of them."""

import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from clusterd.api.client import ApiError
from scripts.lab.storm import checks
from scripts.lab.storm.commands import COMMANDS, Context, Step
from scripts.lab.storm.faults import FAULTS, Heal, Reach
from scripts.lab.storm.inspection import (
    Check,
    ViolationError,
    await_clean,
    check_verdicts,
    current_placement,
    inspect,
)
from scripts.lab.storm.schedule import (
    SCENARIOS,
    Injection,
    Placement,
    Plan,
    silenced_nodes,
)
from scripts.lab.storm.sightings import Views
from scripts.lab.storm.site import Site
from scripts.lab.storm.workload import VOTERS, Tree
from scripts.lab.storm.write_checker import WriteChecker
from scripts.lab.testbed import wall_now

WRITE_SECONDS = 1.5
"""How long writes accompany a fault. Each one causes a new plan, so later ones could
hide that the cluster is stuck."""
LASTING_SECONDS = 15.0
"""The length of a lasting fault to which the cluster has no need to react. It exceeds
the operation timeouts and the loss timeout of a remote member."""
HOLD_SECONDS = 1.0
"""How long all checks must pass after a fault."""


@dataclass(slots=True)
class RoundRunner:
    """Runs rounds on one cluster. Each wait for the cluster ends after `timeout`."""

    site: Site
    timeout: float
    log: Callable[[str], None]
    acknowledged_writes: int = 0
    _was_in_maintenance: bool = False

    def arrange(self, placement: Placement) -> None:
        """Wait for a new cluster, and move each role to its node."""
        self.await_recovery("in the new cluster")
        for role, node in reversed(list(placement.items())):
            if current_placement(self.site)[role] != node:
                verb = "cluster hand-over" if role == "coordinator" else f"move {role}"
                self.site.ctl(f"{verb} {node} --yes --wait")
                self.await_recovery(f"after `{verb} {node}`")

    def run(self, plan: Plan, label: str) -> None:
        """Run the round of a command. Raises ViolationError."""
        state = self.site.committed()
        context = Context(state=state, label=label, node=plan.node, other=plan.other)
        steps = COMMANDS[plan.command].steps(context)
        with self.checked_round(plan):
            for index, step in enumerate(steps):
                is_hit = index == int(plan.position * len(steps))
                injections = plan.injections if is_hit else ()
                if not self.run_step(step, plan.client, injections):
                    self.run_step(step, plan.client)

    @contextlib.contextmanager
    def checked_round(self, plan: Plan) -> Iterator[None]:
        """Begin a round; afterwards check the lost nodes and the reported health."""
        site, began = self.site, wall_now()
        site.fenced.clear()
        self.acknowledged_writes = 0
        yield
        history = site.read("history", since_wall=began, limit=1000)["entries"]
        failing = plan.node if plan.command in SCENARIOS else None
        lost = checks.lost_nodes(history, failing)
        if found := self.check_losses(plan, lost):
            raise ViolationError(*found)
        if site.read("status")["failures"]:
            # The round has passed. Its fail counts must not affect the next one.
            site.ctl("cleanup --yes --wait")
            self.await_recovery("after cleanup")
        await_clean(
            site,
            "after the round",
            lambda: check_verdicts(site, plan.client),
            timeout=self.timeout,
        )

    def check_losses(self, plan: Plan, lost: Sequence[str]) -> list[str]:
        """Check that the faults explain every node that was lost or fenced."""
        silenced = silenced_nodes(plan.injections)
        if plan.command in SCENARIOS and plan.node in self.site.fenced:
            silenced.add(plan.node)  # A failed stop is a reason for fencing.
        return checks.check_losses(lost, self.site.fenced, silenced)

    def run_step(
        self, step: Step, client: str, faults: Sequence[Injection] = ()
    ) -> bool:
        """Run a step and check its outcome; return whether it has taken effect."""
        site = self.site
        before, views = site.committed(), site.observer.view()
        self._was_in_maintenance = checks.in_maintenance(before)
        if step.sets_secret:
            site.secrets.add(step.text)
        site.is_rotating = step.rotates_ca
        writes = WriteChecker(site) if faults else None
        command = _RunningCommand(site, step, client, self.log)

        def check_step(state: Tree, now: Views) -> list[str]:
            is_acknowledged = command.is_acknowledged()
            if step.sets_secret and is_acknowledged:
                site.secrets.intersection_update([step.text])
            found = checks.check_commit(
                before, state, step.changes, is_acknowledged=is_acknowledged
            )
            if is_acknowledged:
                found += checks.check_effects(step, views, now, state)
                is_pair_hit = site.pair and silenced_nodes(faults)
                if step.moves and not (
                    is_pair_hit or _may_undo_move(faults, step.moves[1])
                ):
                    found += checks.check_move(*step.moves, state, site.observer.view())
            return found

        try:
            self._run_faults(command, faults, writes, check_step)
            command.finish(self.timeout)
        finally:
            command.kill()
            if writes:
                writes.stop()
        if not faults and not command.is_acknowledged():
            raise ViolationError(
                f"`{step.line}` fails without a fault: {command.output}"
            )
        site.is_rotating = step.rotates_ca and not command.is_acknowledged()
        self.await_recovery(
            f"after `{step.line}`", check_step, HOLD_SECONDS if faults else 0.0
        )
        if writes:
            self.acknowledged_writes += writes.acknowledged
            if lost := writes.audit():
                raise ViolationError(f"acknowledged writes are lost: {', '.join(lost)}")
        return command.is_acknowledged() or (
            bool(step.changes) and checks.has_changes(site.committed(), step.changes)
        )

    def _run_faults(
        self,
        command: "_RunningCommand",
        faults: Sequence[Injection],
        writes: WriteChecker | None,
        check: Check,
    ) -> None:
        """Start the command, and inject and heal the faults."""
        early = {each: self.inject(each) for each in faults if each.delay < 0}
        command.start()
        if not writes:
            return
        command.await_connection()

        def run_fault(fault: Injection) -> Heal | None:
            time.sleep(max(0.0, fault.delay))
            heal = early.get(fault) or self.inject(fault)
            if fault.duration is None:
                return heal
            time.sleep(fault.duration)
            heal()
            return None

        with ThreadPoolExecutor() as pool:
            results = pool.map(run_fault, faults)
            time.sleep(WRITE_SECONDS)
            writes.stop()
            lasting = {f: heal for f, heal in zip(faults, results, strict=True) if heal}
        if lasting:
            self._outlast(list(lasting), command, check)
        for heal in lasting.values():
            heal()

    def inject(self, injection: Injection) -> Heal:
        """Begin a fault now, and return the function that heals it."""
        site, fault = self.site, FAULTS[injection.fault]
        self.log(f"inject: {injection}")
        if fault.reach is not Reach.NONE:
            site.impaired.add(injection.node)
        heal = fault.inject(site.hosts[injection.node], site.hosts[injection.peer])

        def heal_and_log() -> None:
            self.log(f"heal: {injection.node} {injection.fault}")
            heal()
            site.impaired.discard(injection.node)

        return heal_and_log

    def _outlast(
        self, faults: Sequence[Injection], command: "_RunningCommand", check: Check
    ) -> None:
        """Wait until the cluster has reacted to the faults and serves despite them."""
        site, end = self.site, time.monotonic() + LASTING_SECONDS
        # What was in maintenance has no lease, and waits for the return of its node.
        may_wait = self._was_in_maintenance and bool(silenced_nodes(faults))
        absent = [e.node for e in faults if FAULTS[e.fault].reach is Reach.ISOLATES]
        site.impaired |= silenced_nodes(faults)

        def problems() -> list[str]:
            site.impaired.update(site.fenced)  # Off, even if its own fault has ended.
            if time.monotonic() < end and not all(map(self._has_reacted, faults)):
                return ["the cluster has not reacted"]
            if command.client not in site.impaired and command.is_running():
                return ["the command has not returned"]
            if may_wait:
                return []
            blocked = self._blocked(command.step)
            return inspect(site, check, absent, has_faults=True, blocked=blocked)

        listed = " and ".join(f"{each.node} {each.fault}" for each in faults)
        await_clean(site, f"during {listed}", problems, timeout=self.timeout)
        site.impaired.clear()

    def _blocked(self, step: Step) -> str | None:
        """Return the resource whose node was lost before it came under a lease."""
        with contextlib.suppress(ApiError):
            waits = self.site.read("status").get("waits", ()) if step.leases else ()
            if any(each["kind"] == "confirmation" for each in waits):
                return step.leases
        return None

    def _has_reacted(self, injection: Injection) -> bool:
        """Tell whether the node is no longer online, or its frozen process is gone."""
        view = self.site.observer.view().get(injection.node)
        is_freeze = injection.fault.endswith("-frozen")
        if is_freeze and view and all(each.state != "T" for each in view.processes):
            return True
        with contextlib.suppress(ApiError):
            nodes = {each["name"]: each for each in self.site.read("status")["nodes"]}
            return nodes[injection.node]["state"] in ("lost", "offline")
        return False

    def await_recovery(
        self, when: str, check: Check = lambda *_: [], hold: float = 0.0
    ) -> None:
        """Power on the fenced nodes, and wait until all checks pass."""

        def problems() -> list[str]:
            for node in self.site.fenced:
                self.site.hosts[node].power_on()
            return inspect(self.site, check)

        await_clean(self.site, when, problems, timeout=self.timeout, hold=hold)
        self.log(f"all checks pass {when}")


def _may_undo_move(faults: Sequence[Injection], destination: str) -> bool:
    """Tell whether the faults can cause a failover from the destination of a move."""
    silenced = silenced_nodes(faults)
    return (
        destination in silenced
        or len(silenced & set(VOTERS)) > 1
        or any(each.fault in ("app-killed", "haproxy-killed") for each in faults)
    )


class _RunningCommand:
    """The `clusterctl` process of a step."""

    def __init__(
        self, site: Site, step: Step, client: str, log: Callable[[str], None]
    ) -> None:
        self.client = client
        self.output = ""
        self._site = site
        self.step = step
        self._log = log
        self._process: subprocess.Popen[str] | None = None

    def start(self) -> None:
        if self._site.hosts[self.client].pid is None:
            hosts = self._site.hosts
            self.client = next(name for name, each in hosts.items() if each.is_up)
        line = f"{self.step.line} --yes"
        self._log(f"{self.client}: clusterctl {line}")
        self._process = self._site.start_command(self.client, line, self.step.text)

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def is_acknowledged(self) -> bool:
        return self._process is not None and self._process.poll() == 0

    def await_connection(self) -> None:
        """Wait until it has opened a socket; its start-up time varies too much."""
        assert self._process is not None
        pid = self._process.pid
        while self.is_running():
            with contextlib.suppress(OSError):
                for child in (
                    Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
                ):
                    links = Path(f"/proc/{child}/fd").iterdir()
                    if any(str(e.readlink()).startswith("socket:") for e in links):
                        return
            time.sleep(0.002)

    def finish(self, timeout: float) -> None:
        assert self._process is not None
        try:
            self.output = self._process.communicate(timeout=timeout)[0].strip()
        except subprocess.TimeoutExpired:
            raise ViolationError(f"`{self.step.line}` does not return") from None
        self._log(f"exit {self._process.returncode}: {self.output}")

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
