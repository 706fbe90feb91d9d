"""An administrator who changes the hosts without telling the cluster.

After each act, either the hosts must be right again in time, or `status` must name the
cause and an alert must have arrived. `cleanup` must hide nothing. When the act is
undone, the problem must end, and an alert must say so.
"""

import contextlib
import json
import random
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from scripts.lab.storm import checks
from scripts.lab.storm.alerts import ALERT, Alerts
from scripts.lab.storm.commands import apply_step
from scripts.lab.storm.inspection import ViolationError, await_clean
from scripts.lab.storm.rounds import RoundRunner
from scripts.lab.storm.schedule import Plan
from scripts.lab.storm.workload import DEPOT_UNIT, SERVICE, Tree, value_at

WITH_EVENT, WITHOUT_EVENT = 10.0, 60.0
"""Seconds in which an act must be repaired or reported."""
ACTS_PER_ROUND = 3
_HOLD_SECONDS = 3.0

_ADDRESS, _ROUTE, _DIRECTORY = "198.51.100.60", "192.0.2.0/24", "/srv/depot"
_PROGRAM = f"{SERVICE} depot first 8070"
_JOB = "sleep 987654"
_RESOURCES: Tree = {
    "depot-ip": {
        "agent": "clusterd:VIP",
        "params": {"ip": f"{_ADDRESS}/32", "nic": "eth0"},
    },
    "depot-route": {
        "agent": "heartbeat:Route",
        "params": {"destination": _ROUTE, "device": "eth0"},
        "meta": {"release": "stop"},
    },
    "depot-files": {
        "agent": "clusterd:Filesystem",
        "params": {"device": "depot", "directory": _DIRECTORY, "fstype": "tmpfs"},
        "meta": {"release": "stop"},
    },
    "depot-job": {"agent": "clusterd:Process", "params": {"command": _JOB}},
    "depot-server": {"agent": f"systemd:{DEPOT_UNIT}"},
}
_PIDS = f"pgrep -fx '{_PROGRAM}'"
_INSPECT = f"""
ip -o address show to {_ADDRESS} | grep -q . && echo address
ip route show {_ROUTE} | grep -q . && echo route
mountpoint -q {_DIRECTORY} && echo mount
systemctl -q is-active {DEPOT_UNIT} && echo unit
{_PIDS} >/dev/null && echo process
pgrep -fx '{_JOB}' >/dev/null && echo job
nft list table inet closed >/dev/null 2>&1 && echo firewall
true
"""
_WHOLE = ["address", "route", "mount", "unit", "process", "job"]
BLOCK_FILE = f"/run/systemd/system/{DEPOT_UNIT}.service.d/clusterd-called-off-its-start"
_FORCE_START = f"rm -f {BLOCK_FILE} && systemctl start {DEPOT_UNIT}"
"""The daemon may restore the block in between, but at most once a second."""
_CLOSE = (
    "nft 'add table inet closed; add chain inet closed input"
    " {{ type filter hook input priority 0; }};"
    " add rule inet closed input tcp dport {port} drop'"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Act:
    """A shell command for the node that has `target`, or for another one.

    A problem names the cause if it contains `cause`. `{port}` is the listener's port.
    """

    command: str
    cause: str
    undo: str = "true"
    target: str = "depot"
    is_on_holder: bool = True
    restarts_nothing: bool = False
    limit: float = WITH_EVENT


ACTS = {
    "remove-address": Act(
        command=f"ip address del {_ADDRESS}/32 dev eth0",
        cause=_ADDRESS,
        restarts_nothing=True,
    ),
    "remove-route": Act(
        command=f"ip route del {_ROUTE}", cause="depot-route", restarts_nothing=True
    ),
    "unmount": Act(command=f"umount {_DIRECTORY}", cause=_DIRECTORY),
    "stop-unit": Act(command=f"systemctl stop {DEPOT_UNIT}", cause=DEPOT_UNIT),
    "kill-unit": Act(command=f"kill -9 $({_PIDS})", cause=DEPOT_UNIT),
    "add-address": Act(
        command=f"ip address add {_ADDRESS}/32 dev eth0",
        undo=f"ip address flush to {_ADDRESS}",
        cause=_ADDRESS,
        is_on_holder=False,
        restarts_nothing=True,
    ),
    "add-route": Act(
        command=f"ip route add {_ROUTE} dev eth0",
        undo=f"ip route flush {_ROUTE}",
        cause=_ROUTE,
        is_on_holder=False,
        restarts_nothing=True,
    ),
    "mount": Act(
        command=f"mount -t tmpfs depot {_DIRECTORY}",
        undo=f"! mountpoint -q {_DIRECTORY} || umount {_DIRECTORY}",
        cause=_DIRECTORY,
        is_on_holder=False,
        restarts_nothing=True,
    ),
    "start-unit": Act(
        command=f"{_FORCE_START} || {{{{ {_FORCE_START}; }}}}",
        undo=f"systemctl stop {DEPOT_UNIT}",
        cause=DEPOT_UNIT,
        is_on_holder=False,
        restarts_nothing=True,
    ),
    "start-process": Act(
        command=f"setsid --fork {_JOB} >/dev/null 2>&1",
        undo=f"pkill -fx '{_JOB}'",
        cause="(sleep)",
        is_on_holder=False,
        restarts_nothing=True,
        limit=WITHOUT_EVENT,
    ),
    "close-port": Act(
        command=_CLOSE,
        undo="nft delete table inet closed",
        cause="{port}",
        target="web",
        limit=WITHOUT_EVENT,
    ),
    "close-standby-port": Act(
        command=_CLOSE,
        undo="nft delete table inet closed",
        cause="{port}",
        target="web",
        is_on_holder=False,
        limit=WITHOUT_EVENT,
    ),
}


def run_round(runner: RoundRunner, plan: Plan) -> None:
    """Perform some acts, each with or without a cleanup. Raises ViolationError."""
    rng = random.Random(plan.position)  # noqa: S311
    with administrator(runner) as acting:
        for name in rng.sample(sorted(ACTS), ACTS_PER_ROUND):
            acting.perform(name, cleanup_after=rng.choice((None, 0.0, 1.0, 4.0)))


@contextlib.contextmanager
def administrator(runner: RoundRunner) -> Iterator["Administrator"]:
    """Add an `Alert`, and a group of an address, a route, a mount and two services."""
    site = runner.site
    added: Tree = {f"config/resources/{name}": e for name, e in _RESOURCES.items()}
    added["config/groups/depot"] = {
        "members": [*_RESOURCES],
        "meta": {"on-doubt": "stop"} if site.pair == "available" else {},
    }
    added["config/resources/pager"] = ALERT
    for node in site.voters:
        site.hosts[node].run("mkdir", "-p", _DIRECTORY)

    def apply(changes: Tree) -> None:
        step = apply_step(site.committed(), changes)
        site.ctl(f"{step.line} --yes --wait", step.text)

    apply(added)
    acting = Administrator(runner)
    acting.await_health("before the first act")
    yield acting
    apply(dict.fromkeys(added))
    runner.await_recovery("after the administrator has left")


class Administrator:
    """Performs acts on the voters, and checks what follows."""

    def __init__(self, runner: RoundRunner) -> None:
        self._runner = runner
        self._site = runner.site

    def perform(self, name: str, *, cleanup_after: float | None = None) -> None:
        """Perform an act, and undo it; `cleanup` runs so many seconds after it."""
        site, act, log = self._site, ACTS[name], self._runner.log
        port = value_at(
            site.committed(), "config/load-balancers/web/listeners/http/port"
        )
        holder = self._holder(act.target)
        others = [each for each in site.voters if each != holder]
        node = holder if act.is_on_holder else others[0]
        alerts, server = Alerts(site.rack.shared), self._server()
        cause = act.cause.format(port=port)

        def problems() -> list[str]:
            return self._unreported(cause, alerts) if self._differences() else []

        log(f"act: {node} {name}, cleanup after {cleanup_after}")
        began = time.monotonic()
        self._shell(node, act.command.format(port=port))
        if cleanup_after is not None and cleanup_after < _HOLD_SECONDS:
            time.sleep(cleanup_after)
            site.ctl("cleanup --yes --no-wait")
        left = began + act.limit - time.monotonic()
        await_clean(site, f"after {name} on {node}", problems, timeout=left)
        log(f"{name} was repaired or reported after {time.monotonic() - began:.1f} s")
        if cleanup_after is not None:
            if cleanup_after >= _HOLD_SECONDS:
                site.ctl("cleanup --yes --no-wait")
            when = f"after {name} on {node} and cleanup"
            await_clean(site, when, problems, timeout=act.limit, hold=_HOLD_SECONDS)
        elif act.restarts_nothing and self._server(holder) != server:
            raise ViolationError(f"interrupted: {name} has restarted the service")
        # A cleanup finds two instances, and may keep the administrator's.
        if self._differences():
            self._shell(node, act.undo)
        self.await_health(f"after {name} was undone", alerts)

    def await_health(self, when: str, alerts: Alerts | None = None) -> None:
        """Wait until the hosts are right, `status` is OK, and the alerts say so."""
        site = self._site

        def problems() -> list[str]:
            if found := self._differences():
                return found
            status = site.read("status")
            if status["failures"] and status["activity"] == "stable":
                site.ctl("cleanup --yes --no-wait")
            # The faults of earlier rounds leave a link flapping for some minutes.
            shown = (e for n in site.voters for e in site.ask(n, "status")["problems"])
            links = [each for each in shown if each["kind"] == "link-impaired"]
            flapping = {e["what"] for e in links if e["text"].endswith("is flapping")}
            others = (e for e in status["problems"] if e["what"] not in flapping)
            found = [f"false alarm: {each['text']}" for each in others]
            found += ["the cluster is not stable"] * (status["activity"] != "stable")
            unresolved = alerts.unresolved(flapping) if alerts else ()
            return found + [f"no alert has ended {each}" for each in unresolved]

        await_clean(site, when, problems, timeout=self._runner.timeout, hold=1.0)

    def _shell(self, node: str, script: str) -> str:
        return self._site.hosts[node].run("sh", "-c", script)

    def _parts(self) -> dict[str, Sequence[str]]:
        found = {e: self._shell(e, _INSPECT).split() for e in self._site.voters}
        return {node: parts for node, parts in found.items() if parts}

    def _differences(self) -> list[str]:
        """Describe the hosts, unless one has the whole group and the others nothing."""
        parts = self._parts()
        if list(parts.values()) == [_WHOLE]:
            return []
        return [f"the hosts have {parts}"]

    def _holder(self, target: str) -> str:
        if target == "depot":
            return next(iter(self._parts()))
        address = self._site.committed()["config"]["load-balancers"][target]["address"]
        return min(checks.hosts_with(self._site.observer.view(), f"address {address}"))

    def _server(self, node: str = "") -> str:
        return self._shell(node or self._holder("depot"), f"{_PIDS} || true")

    def _unreported(self, cause: str, alerts: Alerts) -> list[str]:
        def names_cause(problem: Tree) -> bool:
            return cause in json.dumps([problem["text"], problem["cause"]])

        shown = self._site.read("status")["problems"]
        if not any(map(names_cause, shown)):
            return [f"unreported: {self._differences()}, but status has {shown}"]
        if not any(names_cause(each["problem"]) for each in alerts.of_kind("problem")):
            return [f"unreported: no alert names {cause}"]
        return []
