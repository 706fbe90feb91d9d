"""One run of the matrix: a three-node cluster with all kinds, and one fault."""

import compileall
import contextlib
import json
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import clusterd
from clusterd.api.client import ApiError, LocalClient
from scripts.lab.forming import form_on_rack
from scripts.lab.host import LabError
from scripts.lab.rack import STOP_WITHOUT_DRAIN, Rack
from scripts.lab.waiting import wait_until
from tests.lab.matrix import observer
from tests.lab.matrix.kinds import CLEAN_DATABASE, COMMON_FILES, UNITS

TREE = Path(__file__).resolve().parents[3]
STOP_TIMEOUT = "12s"
"""All stops run at once after a lost lease, and some take 3 s on purpose."""
WATCHDOG_TIMEOUT = 2.0
"""The timeout of the `fast` profile; it cannot be set on a pipe by ioctl."""
TIMEOUT = 60.0
WATCH_SECONDS = 3.0
"""How long observation goes on after each phase: longer than a lease, and than the
period of anything that reactivates a service."""

LASTING_FAULTS = (
    "cut-off",
    "daemon-frozen",
    "daemon-down",
    "cut-off-guard-killed",
    "power-cut",
)
"""They are repaired only after the resources have moved."""
FAULTS = (*LASTING_FAULTS, "daemon-killed", "guard-killed", "reboot")


@dataclass
class Outcome:
    """The result of a run. `problems` and `outages` (in seconds) are by kind."""

    problems: dict = field(default_factory=dict)
    outages: dict = field(default_factory=dict)
    classes: dict = field(default_factory=dict)
    cluster_problems: list = field(default_factory=list)
    resets: list = field(default_factory=list)

    @property
    def failed(self):
        """Whether the cluster or any kind has a problem."""
        return bool(self.cluster_problems or any(self.problems.values()))

    def report(self):
        """Return the cluster's problems, and a line for each kind."""
        rows = [
            f"{name:25} {self.classes.get(name, ''):8} {self.outages[name]:5.1f} s  "
            + ("; ".join(problems) or "ok")
            for name, problems in self.problems.items()
        ]
        return "\n".join([*self.cluster_problems, *rows])


class Scenario:
    """A cluster whose resources all begin on `victim`, which is not the coordinator."""

    def __init__(self, rack, kinds, *, watchdog):
        self.rack = rack
        self.kinds = kinds
        self.watchdog = watchdog
        self.first_host, self.victim, _ = rack.hosts
        self.outcome = Outcome(problems={kind.name: [] for kind in kinds})
        self._devices = {k.name: rack.add_loop_device() for k in kinds if k.mounts}
        self._fault_at = observer.now()

    def install(self):
        """Write what the hosts install, including the files of `clusterd install`."""
        shared = self.rack.shared
        image = shared / "image"
        shutil.copytree(TREE / "packaging/systemd", image / UNITS.lstrip("/"))
        files = dict(COMMON_FILES)
        for kind in self.kinds:
            files |= self._with_device(kind, kind.files)
        if self.watchdog:
            files[f"{UNITS}/clusterd.service.d/watchdog.conf"] = (
                "[Service]\nExecStart=\n"
                "ExecStart=/usr/bin/clusterd --cgroup --watchdog /lab/watchdog/%H\n"
            )
        for name, text in files.items():
            file = image / name.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755 if text.startswith("#!") else 0o644)
        script = [
            f"ln -sf {sys.prefix}/bin/clusterd {sys.prefix}/bin/clusterctl /usr/bin/",
            "systemctl --root=/ enable clusterd clusterd-drain lab-client",
            *(kind.install for kind in self.kinds),
        ]
        (shared / "install").write_text("\n".join(script) + "\n")
        (shared / "evidence").mkdir()
        probes = {
            "hosts": [host.name for host in self.rack.hosts],
            "probes": {n: p for kind in self.kinds for n, p in kind.probes.items()},
        }
        (shared / "probes.json").write_text(json.dumps(probes))

    def boot(self):
        """Boot all hosts."""

        def boot_one(host):
            host.watchdog_timeout = WATCHDOG_TIMEOUT
            host.power_on()
            host.await_boot()
            host.run("sh", "-ec", "\n".join(kind.prepare for kind in self.kinds))

        with ThreadPoolExecutor() as pool:
            list(pool.map(boot_one, self.rack.hosts))

    def form_cluster(self):
        """Bootstrap the cluster and join the other hosts."""
        form_on_rack(self.rack.hosts, "--cluster=matrix", "--timing=fast")
        wait_until(
            "all nodes online",
            lambda: not self._unsettled(),
            timeout=TIMEOUT,
            error=LabError,
        )

    def start_by_hand(self, host):
        """Start all kinds from one login session, without the cluster."""
        script = "\n".join(
            f"{self._with_device(kind, kind.by_hand)} >>/lab/by-hand.log 2>&1"
            for kind in self.kinds
        )
        session = ("systemd-run", "--scope", "--slice=user.slice", "--unit=login")
        host.run(*session, "sh", "-ec", script)
        self.await_active(self.kinds, [host], "does not start by hand")

    def apply(self):
        """Configure all kinds, and wait until they run on the victim."""
        if first := [kind for kind in self.kinds if kind.starts_first]:
            self._configure(first)
        self._configure(self.kinds)
        self.await_active(self.kinds, [self.victim], "does not run before the fault")
        self.outcome.classes = {r["name"]: r["release"] for r in self._resources()}
        self._save_status("before")

    def run_fault(self, fault):
        """Inject a fault, wait for the failover, repair, and wait for the rejoin."""
        self._fault_at = observer.now()
        (self.rack.directory / "fault-time").write_text(f"{self._fault_at}\n")
        repair = self._inject(fault)
        if fault in LASTING_FAULTS:
            others = [host for host in self.rack.hosts if host is not self.victim]
            if self.watchdog and fault.startswith("daemon-"):
                # The reset repairs the fault, so the victim may get resources again.
                wait_until(
                    "the watchdog fires",
                    lambda: self.victim.resets,
                    timeout=TIMEOUT,
                    error=LabError,
                )
                others = self.rack.hosts
            movable = [
                kind
                for kind in self.kinds
                if self.watchdog or not (kind.mounts or kind.after)
            ]
            self.await_active(movable, others, "does not fail over")
        time.sleep(WATCH_SECONDS)
        self._save_status("during")
        if fault in LASTING_FAULTS and fault != "power-cut" and not self.victim.resets:
            self._check_clean_shutdown()
        repair()
        self._await_settled("after the repair")
        time.sleep(WATCH_SECONDS)
        self.await_active(self.kinds, self.rack.hosts, "does not run in the end")
        self._await_settled("in the end")
        self._save_status("after")

    def evaluate(self):
        """Add overlaps and outages to the outcome, and return it."""
        for kind in self.kinds:
            for name in kind.evidence:
                spans = self._spans(name)
                for earlier, later in observer.find_overlaps(spans)[:3]:
                    self.outcome.problems[kind.name].append(
                        f"overlap: {name} on {self._describe(earlier)}"
                        f" and on {self._describe(later)}"
                    )
                self.outcome.outages[kind.name] = max(
                    self.outcome.outages.get(kind.name, 0), self._outage(spans)
                )
        self.outcome.resets = self.victim.resets
        self.outcome.cluster_problems += [
            f"{host.name} was reset without a fault: {host.resets}"
            for host in self.rack.hosts
            if host.resets and host is not self.victim
        ]
        return self.outcome

    def await_active(self, kinds, hosts, problem):
        """Wait for new evidence of each kind from one of `hosts`, or note `problem`."""
        since = observer.now()
        names = {host.name for host in hosts}
        missing = [(kind, name) for kind in kinds for name in kind.evidence]

        def are_all_seen():
            missing[:] = [
                (kind, name)
                for kind, name in missing
                if not any(
                    s.host in names and s.last > since for s in self._spans(name)
                )
            ]
            return not missing

        with contextlib.suppress(LabError):
            wait_until(
                problem, are_all_seen, timeout=TIMEOUT, interval=0.5, error=LabError
            )
        for kind, name in missing:
            self.outcome.problems[kind.name].append(f"{name} {problem}")

    def _configure(self, kinds):
        timeouts = {"start": {"timeout": "30s"}, "stop": {"timeout": STOP_TIMEOUT}}
        # The three nodes share this machine's cores, and it may be a virtual one.
        properties = {"node-action-limit": 3, "trust-vm-watchdog": True}
        configuration = {
            "cluster": {"name": "matrix", "properties": properties},
            "nodes": {host.name: {} for host in self.rack.hosts},
            "defaults": {"stickiness": 1000},
            "resources": {
                kind.name: {
                    "agent": kind.agent,
                    "params": self._with_device(kind, kind.params),
                    "meta": kind.meta,
                    "operations": timeouts,
                }
                for kind in kinds
            },
            "groups": {
                f"{kind.after}-group": {"members": [kind.after, kind.name]}
                for kind in kinds
                if kind.after
            },
            "constraints": {
                "location": [{"pattern": ".*", "prefers": self.victim.name}]
            },
        }
        (self.rack.shared / "matrix.yaml").write_text(json.dumps(configuration))
        output = self.first_host.run(
            "clusterctl", "config", "apply", "/lab/matrix.yaml", "--yes", "--no-wait"
        )
        (self.rack.directory / "apply.txt").write_text(output)
        self._await_settled("before the fault")

    def _inject(self, fault):
        """Inject a fault; return the function that repairs it."""
        victim = self.victim
        signal_daemon = ("systemctl", "kill", "--kill-who=main", "clusterd", "-s")
        match fault:
            case "cut-off":
                victim.cut_off()
                return victim.reconnect
            case "cut-off-guard-killed":
                victim.cut_off()
                time.sleep(1.1)  # The lease has just ended; the agents are stopping.
                self._kill_guard()
                return victim.reconnect
            case "power-cut":
                victim.power_off()
                return victim.power_on
            case "daemon-frozen":
                victim.run(*signal_daemon, "STOP")
                return lambda: victim.resets or victim.run(*signal_daemon, "CONT")
            case "daemon-down":
                victim.run("sh", "-c", STOP_WITHOUT_DRAIN)
                start = ("systemctl", "start", "clusterd")
                return lambda: victim.resets or victim.run(*start)
            case "daemon-killed":
                victim.run(*signal_daemon, "KILL")
            case "guard-killed":
                self._kill_guard()
            case "reboot":
                with contextlib.suppress(LabError):  # The reboot may end the command.
                    victim.run("systemctl", "reboot")
                wait_until(
                    "the reboot",
                    lambda: victim.resets,
                    timeout=2 * TIMEOUT,
                    error=LabError,
                )
        return lambda: None

    def _kill_guard(self):
        found = self.victim.run("pgrep", "-f", r" -m clusterd\.guard ")
        self.victim.run("kill", "-KILL", *found.split())

    def _check_clean_shutdown(self):
        log = self.rack.shared / "postgres" / f"{self.victim.name}.log"
        if CLEAN_DATABASE in self.outcome.problems and not any(
            "database system is shut down" in line
            and float(line.split()[0]) > self._fault_at
            for line in log.read_text().splitlines()
        ):
            self.outcome.problems[CLEAN_DATABASE].append("no clean shutdown")

    def _status(self):
        socket_path = self.first_host.path("/run/clusterd/api.sock")
        return LocalClient(str(socket_path)).request("status")

    def _resources(self):
        top = self._status()["resources"]
        return [each for entry in top for each in entry["members"] or [entry]]

    def _unsettled(self):
        """Return the reasons why the cluster has not converged."""
        try:
            status, resources = self._status(), self._resources()
        except ApiError as error:
            return [f"no status: {error}"]
        states = {node["name"]: node["state"] for node in status["nodes"]}
        return [
            *(
                f"{host.name} is {states.get(host.name)}"
                for host in self.rack.hosts
                if states.get(host.name) != "online"
            ),
            *(
                f"{r['name']} is {r['state']}"
                for r in resources
                if r["state"] != "started"
            ),
            *([] if status["activity"] == "stable" else [status["activity"]]),
        ]

    def _await_settled(self, when):
        try:
            wait_until(
                when,
                lambda: not self._unsettled(),
                timeout=TIMEOUT,
                interval=0.5,
                error=LabError,
            )
        except LabError:
            self.outcome.cluster_problems.append(f"{when}: {self._unsettled()}")

    def _save_status(self, when):
        with contextlib.suppress(ApiError):
            text = json.dumps(self._status(), indent=1)
            (self.rack.directory / f"status-{when}.json").write_text(text)

    def _spans(self, name):
        return observer.read_spans(self.rack.shared / "evidence" / name)

    def _describe(self, span):
        first, last = span.first - self._fault_at, span.last - self._fault_at
        return f"{span.host} from {first:+.2f} to {last:+.2f} s"

    def _outage(self, spans):
        """Return the longest time since the fault without any active instance."""
        longest, covered = 0.0, self._fault_at
        for span in spans:
            longest = max(longest, span.first - covered)
            covered = max(covered, span.last)
        return longest

    def _with_device(self, kind, value):
        device = self._devices.get(kind.name, "")
        return json.loads(json.dumps(value).replace("@DEVICE@", device))


@contextlib.contextmanager
def booted(directory, kinds, *, watchdog=False):
    """Yield a scenario whose hosts and observer run; `directory` keeps the logs."""
    # The hosts see the sources read-only and would compile them for every process.
    compileall.compile_dir(Path(clusterd.__file__).parent, quiet=1)
    visible = (TREE, sys.prefix, sys.base_prefix)
    with Rack(directory, hosts=3, read_only=visible) as rack:
        scenario = Scenario(rack, kinds, watchdog=watchdog)
        scenario.install()
        command = [sys.executable, "-I", "-S", observer.__file__, rack.shared]
        with subprocess.Popen(
            [*rack.on_switch, *command], stdin=subprocess.PIPE
        ) as watching:
            scenario.boot()
            yield scenario
        assert watching.returncode == 0, "a probe of the observer failed"


def run(directory, kinds, *, fault, found_running, watchdog):
    """Run one fault against `kinds`; return the outcome, and save it in `directory`."""
    with booted(directory, kinds, watchdog=watchdog) as scenario:
        scenario.form_cluster()
        if found_running:
            scenario.start_by_hand(scenario.victim)
        scenario.apply()
        scenario.run_fault(fault)
        outcome = scenario.evaluate()
    (directory / "outcome.json").write_text(json.dumps(vars(outcome), indent=1))
    return outcome
