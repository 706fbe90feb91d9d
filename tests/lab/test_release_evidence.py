"""Release evidence from a real runner and guard, on a host with systemd.

Each test has its own instance name. Whenever the evidence is `process`, a kill pass
must really end the resource. What a stop leaves is observed with the host's own tools.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing, contextmanager, suppress
from itertools import count
from pathlib import Path

import pytest

from clusterd.agent_calls.unit_name import UNIT_PROGRAM
from clusterd.host.helpers.runner_protocol import Exited, Noticed, Run
from clusterd.host.resources.stop_records import StopRecords
from scripts.lab.waiting import wait_until
from tests.agents.image import IMAGE, LIMITS
from tests.lab.container_store import store_setup_script
from tests.lab.guard_process import GuardConnection
from tests.lab.systemd_host import can_boot_systemd, systemd_host
from tests.lab.two_hosts import boottime
from tests.process.runner_harness import running_runner

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation_except_first,
    pytest.mark.skipif(
        os.geteuid() != 0 or not can_boot_systemd(), reason="needs systemd"
    ),
]

TREE = Path(__file__).resolve().parents[2]
DAEMON = "setsid sleep 1000 >/dev/null 2>&1 &"
ONESHOT = ("Type=oneshot", "RemainAfterExit=yes", "ExecStart=true")
CGROUPS = "/sys/fs/cgroup/resources"
OWN_CGROUP = "/sys/fs/cgroup/children"
KILL = """
import json, sys, time
from pathlib import Path
from clusterd.host.resources.owned_objects import OwnedObjects
from clusterd.host.resources.killing import kill_pass
names, cgroups, socket = json.loads(sys.argv[1])
while kill_pass(names, cgroups and Path(cgroups), OwnedObjects.beside(Path(socket))):
    time.sleep(0.005)
"""


class Node:
    """A runner on the host, with shortcuts for scripted and shipped agents."""

    def __init__(self, host, runner, cgroups):
        self.host, self.runner, self.cgroups = host, runner, cgroups
        self.daemon = runner.connect()
        self._numbers = count()

    def sh(self, script):
        code, output = self.host.run("sh", "-ec", script)
        assert code == 0, output
        return output.strip()

    def send(
        self, instance, argv, *, inspect=True, environment=(), fields=(), **parameters
    ):
        request = Run(
            run=f"run{next(self._numbers)}",
            argv=tuple(map(str, argv)),
            instance=instance,
            environment={
                "OCF_RESOURCE_INSTANCE": instance,
                **{f"OCF_RESKEY_{name}": str(v) for name, v in parameters.items()},
                **dict(environment),
            },
            watch=True,
            inspect=inspect,
            **{"leased": True, **dict(fields)},
        )
        self.daemon.send(request)
        return request.run

    def result(self, run):
        return self.daemon.expect(Exited, run=run)

    def send_script(self, instance, action, script, **parameters):
        agent = self.runner.agent(f"agent{next(self._numbers)}", script)
        return self.send(instance, (agent, action), **parameters)

    def script(self, instance, action, script, **parameters):
        return self.result(self.send_script(instance, action, script, **parameters))

    def shipped(self, instance, agent, action, **parameters):
        argv = (TREE / "resource_agents" / agent, action)
        names = {"OCF_RESOURCE_PROVIDER": "clusterd", "OCF_RESOURCE_TYPE": agent}
        result = self.result(self.send(instance, argv, environment=names, **parameters))
        assert result.status == 0, result.stderr
        return result

    def unit(self, name, action, **fields):
        argv = (sys.executable, "-m", UNIT_PROGRAM, name, action)
        is_probe = action != "stop" and not fields.get("recheck")
        return self.result(self.send(name, argv, inspect=is_probe, fields=fields))

    def stop(self, instance, script="true", **fields):
        fields = {"timeout": 1.0, **fields}
        return self.script(instance, "stop", script, inspect=False, fields=fields)

    def monitor(self, instance, script="true"):
        fields = {"recheck": True}
        return self.script(instance, "monitor", script, inspect=False, fields=fields)

    def has_stop_record(self, instance):
        return StopRecords.beside(self.runner.socket).read(instance) is not None

    def has_address(self, ip):
        return f" {ip}/" in self.sh("ip -o address show")

    def kill(self, instance):
        arguments = json.dumps([[instance], self.cgroups, str(self.runner.socket)])
        assert self.host.run(sys.executable, "-c", KILL, arguments) == (0, "")

    def count(self, command):
        return int(self.host.run("pgrep", "--count", "--full", f"^{command}$")[1])


@pytest.fixture(scope="module")
def directory():
    with tempfile.TemporaryDirectory() as path:
        yield Path(path)


@pytest.fixture(scope="module")
def host(directory):
    python = (Path(sys.prefix), Path(sys.base_prefix))
    # The tests attach loop devices after the boot.
    bind_mounts = (TREE, *python, directory, Path("/dev"))
    with systemd_host(bind_mounts) as booted:
        network = (
            "ip link add eth0 type veth peer name peer0; ip link set peer0 up;"
            "ip link set eth0 up; ip address add 192.0.2.1/24 dev eth0"
        )
        assert booted.run("sh", "-ec", network) == (0, "")
        assert booted.run("mkdir", CGROUPS, OWN_CGROUP) == (0, "")
        yield booted


def _enter(host):
    """Return a command prefix. The runner must be in a cgroup that the host can see."""
    join = ("sh", "-c", f'echo $$ >{OWN_CGROUP}/cgroup.procs && exec "$@"', "-")
    return ("nsenter", f"--target={host.pid}", "--all", "--", *join)


@contextmanager
def running_guard(host, path):
    """Start a guard on the host, and connect to it as the daemon."""
    command = (*_enter(host), sys.executable, "-m", "clusterd.guard", "--socket", path)
    with subprocess.Popen(command) as guard:
        try:
            wait_until("the guard listens", path.exists)
            with closing(GuardConnection(path)) as connection:
                connection.request(verb="attach")
                yield connection
        finally:
            guard.kill()


@pytest.fixture(scope="module")
def nodes(host, directory):
    """Start a runner with cgroups and one without, which share a guard."""
    path = directory / "guard.sock"
    with ExitStack() as stack:
        connection = stack.enter_context(running_guard(host, path))
        connection.lease(3600)
        found = {}
        for name, cgroups in (("cgroups", CGROUPS), ("plain", None)):
            (directory / name).mkdir()
            options = [
                "--guard",
                str(path),
                *(["--cgroup", cgroups] if cgroups else []),
            ]
            runner = running_runner(directory / name, *options, prefix=_enter(host))
            found[name] = Node(host, stack.enter_context(runner), cgroups)
        yield found


@pytest.fixture(params=["cgroups", "plain"])
def any_node(request, nodes):
    return nodes[request.param]


@pytest.fixture
def node(nodes):
    return nodes["cgroups"]


@pytest.fixture
def name(request):
    return "".join(c if c.isalnum() else "-" for c in request.node.name)


@pytest.fixture
def disk(node, tmp_path):
    """Provide a loop device with ext4, and /srv/disk to mount it on."""
    image = tmp_path / "disk"
    with image.open("wb") as file:
        file.truncate(8 << 20)
    if not shutil.which("mkfs.ext4"):
        pytest.skip("needs mkfs.ext4")
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    attach = ["losetup", "--find", "--show", image]
    attached = subprocess.run(attach, check=False, capture_output=True, text=True)
    if attached.returncode:
        pytest.skip("needs a loop device")
    device = attached.stdout.strip()
    node.sh("mkdir -p /srv/disk")
    yield device
    node.host.run("sh", "-c", "umount /srv/disk; : >/etc/fstab")
    subprocess.run(["losetup", "--detach", device], check=True)


def _wait_for(path):
    return f"until [ -e {path} ]; do sleep 0.01; done"


def test_server_that_the_promotion_starts_is_process_and_is_killed(any_node, name):
    assert any_node.script(name, "start", "true").evidence == "stop"

    assert any_node.script(name, "promote", "setsid sleep 1099 &").evidence == "process"
    any_node.kill(name)
    assert any_node.count("sleep 1099") == 0


def test_promotion_keeps_the_evidence_of_what_the_start_has_added(node, name):
    add = "ip address add 192.0.2.177/24 dev eth0"
    assert node.script(name, "start", add).evidence == "stop"

    assert node.script(name, "promote", DAEMON).evidence == "stop"
    node.kill(name)
    node.sh(add.replace("add 192", "del 192"))


@pytest.mark.parametrize(
    "script",
    [
        "setsid sleep 1001 &",
        "sleep 1001 &",
        "env -i setsid sleep 1001 &",
        "sh -c 'echo $$ >/sys/fs/cgroup/init.scope/cgroup.procs; env -i sleep 1001 &'",
    ],
    ids=["daemon", "background", "no-marker", "other-cgroup"],
)
def test_started_daemon_is_process_and_is_killed(any_node, name, script):
    assert any_node.script(name, "start", script).evidence == "process"
    assert any_node.script(name, "monitor", "true").evidence == "process"

    any_node.kill(name)

    assert any_node.count("sleep 1001") == 0


@pytest.mark.parametrize(
    ("action", "script"),
    [
        ("start", "true"),
        ("start", "sleep 5 &"),
        ("start", "(sleep 0.02; true) &"),
        ("monitor", DAEMON),
        ("status", "true"),
    ],
    ids=["nothing", "sleep", "subshell", "child-of-probe", "lsb"],
)
def test_resource_without_lasting_processes_is_stop(any_node, name, action, script):
    assert any_node.script(name, action, script).evidence == "stop"


@pytest.mark.parametrize(
    ("action", "code", "inspect"),
    [
        ("start", 1, True),
        ("monitor", 7, True),
        ("status", 3, True),
        ("start", 0, False),
    ],
)
def test_no_evidence_unless_inspected_and_running(node, name, action, code, inspect):
    result = node.script(name, action, f"exit {code}", inspect=inspect)

    assert (result.status, result.evidence) == (code, "")


def test_probe_adopts_reported_daemon_with_present_and_future_children(any_node, name):
    gate = f"/run/{name}"
    daemon = f"sleep 1002 & {_wait_for(gate)}; (setsid sleep 1002 &); rm {gate}; wait"
    pid = any_node.sh(f"setsid sh -c '{daemon}' >/dev/null 2>&1 & echo $!")
    assert any_node.script(f"{name}-silent", "monitor", "true").evidence == "stop"

    result = any_node.script(name, "monitor", f"echo {pid} >$CLUSTERD_WATCH")
    any_node.sh(f"touch {gate}; while [ -e {gate} ]; do sleep 0.01; done")

    assert result.evidence == "process"
    any_node.kill(name)
    assert any_node.count("sleep 1002") == 0


def test_probe_does_not_adopt_from_a_stale_watch_file(node, name):
    pid = node.sh("setsid sleep 1003 >/dev/null 2>&1 & echo $!")
    (node.runner.directory / "runner.d/watch" / name).write_text(pid)

    assert node.script(name, "monitor", "true").evidence == "stop"

    node.kill(name)
    assert node.count("sleep 1003") == 1


def test_runner_is_never_adopted(node, name):
    result = node.script(name, "monitor", "echo $PPID >$CLUSTERD_WATCH")

    assert result.evidence == "stop"
    assert "ancestor" in result.evidence_detail


def test_unit_of_an_api_service_is_process_and_is_killed(node, service, name):
    unit = service("ExecStart=/bin/sleep 1031")

    result = node.shipped(name, "ApiService", "start", unit=unit)

    assert result.evidence == "process", result.evidence_detail
    node.kill(name)
    assert node.count("/bin/sleep 1031") == 0


def test_service_started_through_systemctl_is_stop(node):
    unit = "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n"
    node.host.add({f"{e}.service": unit for e in ("tomcat", "helper", "unrelated")})
    node.sh("echo systemctl start unrelated >/run/host-job")
    report = "systemctl show -P MainPID tomcat >$CLUSTERD_WATCH"

    named = node.script("a", "start", f"systemctl start tomcat; {DAEMON}", x="tomcat")
    reported = node.script("b", "monitor", report)
    bystander = node.script("c", "start", f"sh /run/host-job; {DAEMON}")
    unnamed = node.script("d", "start", f"systemctl start helper; {DAEMON}")

    assert (named.evidence, reported.evidence) == ("stop", "stop")
    assert "tomcat.service" in named.evidence_detail
    assert "tomcat.service" in reported.evidence_detail
    assert bystander.evidence == "process"
    assert (
        unnamed.evidence_detail
        == "the resource started systemd unit helper.service, which only the"
        " agent's stop action can stop"
    )


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("ip address add 192.0.2.20/24 dev eth0", "stop"),
        ("ip link add mac0 link eth0 type macvlan", "stop"),
        ("ip link add br0 type bridge; ip address add 10.88.0.1/16 dev br0", "process"),
        ("ip link add box0 type veth peer name box1", "process"),
        ("mkdir -p /srv/tmp; mount -t tmpfs none /srv/tmp", "process"),
    ],
    ids=["address", "macvlan", "container-bridge", "veth", "tmpfs"],
)
def test_daemon_with_a_host_change(node, name, command, expected):
    result = node.script(name, "start", f"set -e; {command}; {DAEMON}")

    assert result.evidence == expected, result


def test_held_address_is_kernel_despite_its_announcer(node, name):
    assert node.shipped(name, "VIP", "start", ip="192.0.2.30").evidence == "kernel"

    probe = node.shipped(name, "VIP", "monitor", ip="192.0.2.30")

    assert (probe.evidence, probe.evidence_detail) == ("kernel", "192.0.2.30 on eth0")
    assert node.script(f"{name}2", "start", "true", ip="192.0.2.30").evidence == "stop"


def test_held_address_with_a_daemon_is_process(node, name):
    vip = f"{sys.executable} {TREE}/resource_agents/VIP start"

    result = node.script(name, "start", f"{vip} || exit; {DAEMON}", ip="192.0.2.31")

    assert result.evidence == "process", result


def test_mount_during_start_stays_fence_until_stopped(node, name, disk):
    started = node.script(name, "start", f"mount {disk} /srv/disk; {DAEMON}")
    assert started.evidence == "fence"
    assert started.evidence_detail == "ext4 mounted on /srv/disk"

    assert node.script(name, "monitor", "true").evidence == "fence"

    node.script(name, "monitor", "exit 7", inspect=False)
    assert node.script(name, "monitor", "true").evidence == "process"


def test_open_block_device_is_fence(any_node, name, disk):
    result = any_node.script(name, "start", f"exec 3<{disk}; {DAEMON}")
    any_node.kill(name)

    assert result.evidence == "fence"


def test_files_on_a_mounted_disk_are_not_fence(node, name, disk):
    node.sh(f"mount {disk} /srv/disk; mkdir -p /srv/bound")
    script = f"mount --bind /srv/disk /srv/bound; exec 3>/srv/disk/data; {DAEMON}"

    result = node.script(name, "start", script, datadir="/srv/disk")
    node.kill(name)
    node.sh("umount /srv/bound")

    assert result.evidence == "process"


def test_probe_without_processes_is_fence_if_it_names_storage(node, name, disk):
    def probe(**parameters):
        node.script(name, "stop", "true")
        return node.script(name, "monitor", "true", **parameters).evidence

    node.sh(f"mount {disk} /srv/disk")

    assert probe(directory="/srv/disk/") == probe(device=disk) == "fence"
    assert probe(a="/", b="/run", c="/srv/disk/data", d="/dev/null") == "stop"
    node.sh(f"echo '{disk} /srv/disk ext4 defaults' >/etc/fstab")
    assert probe(datadir="/srv/disk") == "stop"


@pytest.mark.parametrize(
    ("claim", "expected"), [({"directory": "/srv/disk"}, "process"), ({}, "fence")]
)
def test_mount_during_overlapping_starts(node, name, disk, claim, expected):
    gate = f"/run/{name}"
    bystander = node.send_script(f"{name}2", "start", f"{_wait_for(gate)}; {DAEMON}")

    mounter = node.script(name, "start", f"mount {disk} /srv/disk", **claim)
    node.sh(f"touch {gate}")

    assert mounter.evidence == "fence"
    assert node.result(bystander).evidence == expected


def test_shipped_agents_show_the_class_they_declare(any_node, name, disk):
    mount = {"device": disk, "directory": "/srv/disk"}

    process = any_node.shipped(name, "Process", "start", command="sleep 1004")
    filesystem = any_node.shipped(f"{name}2", "Filesystem", "start", **mount)

    assert (process.evidence, filesystem.evidence) == ("process", "fence")
    any_node.kill(name)
    assert any_node.count("sleep 1004") == 0


@pytest.mark.skipif(not shutil.which("haproxy"), reason="needs haproxy")
def test_haproxy_is_process_and_is_killed(any_node):
    name = "lb-cgroups" if any_node.cgroups else "lb-plain"  # Part of a socket path.
    config = any_node.runner.directory / "haproxy.cfg"
    config.write_text(
        "defaults\n timeout client 5s\nfrontend a\n bind 192.0.2.1:8090\n"
    )

    result = any_node.shipped(name, "HAProxy", "start", config=config)

    assert result.evidence == "process"
    any_node.kill(name)
    assert any_node.count(f".*haproxy .*{config}.*") == 0


def test_podman_container_is_process_and_is_killed(node, name, directory):
    node.sh("mkdir -p /srv/containers; mount -t tmpfs none /srv/containers")
    node.sh(store_setup_script(directory))
    options = LIMITS.replace("--network=host", "--pids-limit=0")
    container = {"image": IMAGE, "command": "sleep 1005", "options": options}

    result = node.shipped(name, "Container", "start", ip="192.0.2.32", **container)

    assert result.evidence == "process", result.evidence_detail
    assert node.count("sleep 1005") == 1
    node.kill(name)
    assert node.count("sleep 1005") == 0


def test_units_are_classified_by_what_killing_them_achieves(node, disk):
    oneshot = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart="
    node.host.add(
        {
            "plain.service": "[Service]\nExecStart=/bin/sleep 1006\nRestart=always\n",
            "once.service": f"{oneshot}/bin/true\n",
            "mounts.service": f"{oneshot}/bin/mount {disk} /srv/disk\n",
        }
    )
    expected = {"plain": "process", "once": "stop", "mounts": "fence"}

    assert {unit: node.unit(unit, "start").evidence for unit in expected} == expected
    for unit in expected:
        node.script(unit, "monitor", "exit 7")  # Drops the evidence of the start.
    assert {unit: node.unit(unit, "status").evidence for unit in expected} == expected

    node.kill("plain")
    assert node.count("/bin/sleep 1006") == 0
    assert node.host.run("systemctl", "start", "plain")[0] != 0


def test_kill_pass_spares_a_teardown_child_with_a_cleared_environment(nodes, name):
    node, gate = nodes["plain"], f"/run/{name}"
    node.script(name, "start", DAEMON)
    child = f"env -i sh -c 'touch {gate}.ready; {_wait_for(gate)}'"
    teardown = {"CLUSTERD_TEARDOWN": "1"}
    stop = node.send_script(name, "stop", child, environment=teardown)
    node.sh(_wait_for(f"{gate}.ready"))

    node.kill(name)

    node.sh(f"touch {gate}")
    assert node.result(stop).status == 0


def test_stop_that_leaves_a_process_fails_until_it_is_killed(any_node, name):
    pid = f"/run/{name}"
    any_node.script(name, "start", f"env -i setsid sleep 1007 & echo $! >{pid}")
    left = (f"process {any_node.sh(f'cat {pid}')} (sleep)",)

    first = any_node.stop(name)
    assert (first.status, first.leftovers) == (1, left)
    assert f"the node still has {left[0]}" in first.stderr
    assert any_node.count("sleep 1007") == 1
    assert any_node.has_stop_record(name)

    forced = any_node.stop(name, forced=True)
    assert (forced.status, forced.leftovers, forced.removed) == (0, (), left)
    assert any_node.count("sleep 1007") == 0
    assert not any_node.has_stop_record(name)


def test_process_that_still_runs_fails_the_stop_although_it_is_reported(node, name):
    pid = f"/run/{name}"
    node.script(name, "start", f"setsid sleep 1031 & echo $! >{pid}")

    stop = node.stop(name, f"cp {pid} $CLUSTERD_KILLED")

    assert (stop.status, len(stop.leftovers)) == (1, 1)
    assert node.stop(name, forced=True).status == 0


def test_stop_of_an_exclusive_resource_without_a_lease_is_checked(node, name):
    frozen = {"leased": False, "release": ""}
    node.script(name, "start", "setsid sleep 1010 &", fields=frozen)

    assert node.stop(name, **frozen).status == 1
    assert node.stop(name, forced=True, **frozen).leftovers == ()
    assert node.count("sleep 1010") == 0


@pytest.mark.parametrize("script", ["exit 1", "setsid sleep 1008 & exec sleep 1008"])
def test_forced_stop_that_fails_or_times_out_reports_nothing_left(node, name, script):
    node.script(name, "start", "setsid sleep 1008 &")

    result = node.stop(name, script, forced=True)

    assert result.status != 0
    assert result.leftovers == ()
    assert node.count("sleep 1008") == 0


def test_timeout_tells_whether_the_resource_has_exited(any_node, name):
    def is_gone(action, **fields):
        script, fields = "sleep 1011 & sleep 1011", {"timeout": 0.3, **fields}
        result = any_node.script(name, action, script, inspect=False, fields=fields)
        assert result.timed_out
        return result.is_resource_gone

    assert not is_gone("monitor")  # Its class is unknown.
    any_node.script(name, "start", DAEMON)
    assert not is_gone("monitor")

    any_node.kill(name)

    assert is_gone("monitor")
    assert is_gone("demote")
    assert not is_gone("monitor", release="stop")
    any_node.script(name, "notify", DAEMON, inspect=False)
    assert not is_gone("demote", release="")
    any_node.kill(name)


def test_stop_waits_for_a_process_that_exits_late_and_spares_epmd(any_node, name):
    gate = f"/run/{name}"
    any_node.sh(f"mkdir {gate}.d; cp /bin/sleep {gate}.d/epmd")
    daemon = f"setsid sh -c '{_wait_for(gate)}; sleep 0.3; touch {gate}.done' &"
    any_node.sh("mount -o remount,exec /run")
    any_node.script(name, "start", f"setsid {gate}.d/epmd 1009 & {daemon}")

    result = any_node.stop(name, f"touch {gate}", timeout=20.0)

    assert (result.status, result.leftovers) == (0, ())
    any_node.sh(f"test -e {gate}.done")
    assert any_node.count(f"{gate}.d/epmd 1009") == 1


def test_address_left_after_a_crash_fails_the_stop_until_it_is_removed(node, name):
    ip = "192.0.2.40"
    node.script(name, "start", f"ip address add {ip}/24 dev eth0", address=ip)
    node.monitor(name, "exit 7")

    first = node.stop(name)
    assert (first.status, first.leftovers) == (1, (f"address {ip} on eth0",))
    assert node.has_address(ip)

    assert node.stop(name, forced=True).status == 0
    assert not node.has_address(ip)
    assert node.has_address("192.0.2.1")


def test_mount_that_is_left_fails_stops_and_probes_until_unmounted(node, name, disk):
    node.script(name, "start", f"mount {disk} /srv/disk", directory="/srv/disk")

    forced = node.stop(name, forced=True)
    probe = node.script(name, "monitor", "exit 7", fields={"timeout": 1.0})

    assert (forced.status, forced.leftovers) == (1, ("mount /srv/disk",))
    assert probe.status == 1
    assert node.has_stop_record(name)
    assert node.stop(name, "umount /srv/disk", timeout=20.0).leftovers == ()


@pytest.mark.parametrize(
    ("settings", "status"),
    [
        ({"release": ""}, 1),
        ({"release": "process"}, 0),
        ({"release": "", "ignores_failed_stop": True}, 0),
    ],
)
def test_operator_can_allow_an_interface_to_stay(node, name, settings, status):
    node.script(name, "start", "ip link add kept link eth0 type macvlan", nic="kept")

    result = node.stop(name, **settings)

    node.sh("ip link del kept")
    assert result.status == status


def test_what_only_appears_during_a_start_is_left_alone(node, name, disk):
    gate, named, other = f"/run/{name}", "192.0.2.41", "192.0.2.42"
    node.sh(f"echo '{disk} /srv/disk ext4 defaults' >/etc/fstab")
    script = f"touch {gate}.ready; {_wait_for(gate)}; {DAEMON}"
    start = node.send_script(name, "start", script, listen=named, data="/srv/disk")
    node.sh(_wait_for(f"{gate}.ready"))
    node.script(f"{name}2", "start", f"ip address add {named}/24 dev eth0", ip=named)
    node.sh(f"ip address add {other}/24 dev eth0; mount /srv/disk; touch {gate}")
    node.result(start)

    failed = node.stop(name, "exit 1", forced=True)
    healthy = node.stop(name, timeout=20.0)

    assert len(failed.leftovers) == 3
    assert (healthy.status, healthy.leftovers) == (0, (f"address {other} on eth0",))
    assert node.has_address(named)
    assert node.has_address(other)


@pytest.mark.parametrize("reports", [False, True])
def test_monitor_notices_a_restart_by_hand(any_node, name, reports):
    pid = f"/run/{name}"
    daemon = f"setsid sleep 1010 >/dev/null 2>&1 & echo $! >{pid}"
    monitor = f"cat {pid} >$CLUSTERD_WATCH" if reports else "true"
    any_node.script(name, "start", daemon)
    assert any_node.monitor(name, monitor).evidence == ""

    any_node.sh(f"kill $(cat {pid}); while [ -e /proc/$(cat {pid}) ]; do :; done")
    any_node.sh(daemon)
    result = any_node.monitor(name, monitor)

    any_node.kill(name)
    survivors = any_node.count("sleep 1010")
    any_node.host.run("sh", "-c", f"kill $(cat {pid})")
    assert (result.evidence, survivors) == (("", 0) if reports else ("stop", 1))


@pytest.fixture
def service(node, name):
    """Provide a function that adds a service with these settings; `@` is its name."""
    unit = name.strip("-").replace("--", "-")

    def add(*lines):
        text = "\n".join(("[Service]", *lines, "")).replace("@", unit)
        node.host.add({f"{unit}.service": text})
        return unit

    return add


@pytest.mark.parametrize(("release", "status"), [("", 1), ("stop", 1), ("process", 0)])
def test_killed_stop_command_fails_the_stop_until_it_finishes(
    node, service, release, status
):
    unit = service(
        "ExecStart=sleep 1011", "ExecStop=sh -c 'test -e /run/@ || kill -9 $$$$'"
    )
    node.unit(unit, "start", release=release)

    assert node.unit(unit, "stop").status == status
    node.sh("systemctl daemon-reload")
    assert node.unit(unit, "stop").status == status
    node.sh(f"touch /run/{unit}")
    assert node.unit(unit, "stop").status == 0


@pytest.mark.variation
def test_failed_stop_command_is_repeated_with_its_settings(node, service):
    node.sh("echo B=file >/run/settings.env")
    unit = service(
        *ONESHOT,
        *("User=nobody", "Environment=A=unit", "EnvironmentFile=/run/settings.env"),
        "WorkingDirectory=-/tmp",
        "ExecStop=sh -c 'echo first >>@'",
        "ExecStop=ls /run/@",
        "ExecStop=sh -c 'echo $(id -un) ${A} ${B} %p >>@'",
    )
    node.unit(unit, "start")

    first = node.unit(unit, "stop")
    node.sh(f"systemctl daemon-reload; systemctl reset-failed {unit}")

    assert first.status == 1
    assert "failed with exit status 2: ls: cannot access" in first.stderr
    assert node.unit(unit, "status").status == 4
    assert node.unit(unit, "stop", forced=True).status == 1
    assert node.has_stop_record(unit)
    node.sh(f"touch /run/{unit}")
    assert [node.unit(unit, "stop").status for _ in range(2)] == [0, 0]
    assert node.sh(f"cat /tmp/{unit}") == f"first\nnobody unit file {unit}"
    assert node.unit(unit, "status").status == 3


def test_override_ends_the_failed_stop_of_a_unit(node, service):
    unit = service(*ONESHOT, "ExecStop=false")
    node.unit(unit, "start")
    assert node.unit(unit, "stop").status == 1

    assert node.unit(unit, "status", waives_failed_stop=True).status == 3

    assert not node.has_stop_record(unit)
    assert node.unit(unit, "status").status == 3
    assert node.unit(unit, "start").status == 0
    assert node.unit(unit, "stop").status == 1


@pytest.mark.parametrize("way_out", ["stop", "override"])
def test_probe_does_not_end_a_failed_stop_of_class_stop(node, name, way_out):
    node.script(name, "start", "true")
    node.stop(name, "exit 1")

    assert [node.script(name, "monitor", f"exit {e}").status for e in (7, 5)] == [1, 1]
    assert node.has_stop_record(name)

    if way_out == "stop":
        node.stop(name)
    else:
        node.script(name, "monitor", "exit 7", fields={"waives_failed_stop": True})
    assert not node.has_stop_record(name)
    assert node.script(name, "monitor", "exit 7").status == 7


@pytest.mark.variation
@pytest.mark.parametrize("signal", ["KILL", "TERM"])
def test_crashed_service_stops_although_its_stop_command_fails(node, service, signal):
    unit = service("ExecStart=sleep 1012", "ExecStop=pgrep -f '^sleep 1012'")
    node.unit(unit, "start", release="stop")
    node.sh(f"kill -{signal} $(systemctl show -P MainPID {unit})")
    node.host.wait_until(f"systemctl is-failed {unit}")

    assert node.unit(unit, "stop").status == 0
    assert node.unit(unit, "status").status == 3


def _slow_stop(*lines, release="", status=1):
    return pytest.param(lines, release, status, marks=pytest.mark.long)


@pytest.mark.variation
@pytest.mark.parametrize(
    ("lines", "release", "status"),
    [
        (["ExecStopPost=sync /run"], "", 0),
        _slow_stop("ExecStart=", "ExecStart=su root -c 'exec sleep 1017'", status=0),
        _slow_stop(release="stop"),
        _slow_stop("ExecStopPost=false"),
        _slow_stop("ExecStopPost=sync /run", "ExecStop=false"),
        _slow_stop("ExecStartPre=systemd-run true"),
        _slow_stop("ExecStartPre=ip address add 192.0.2.44/24 dev eth0"),
    ],
    ids=["cleanup", "su", "configured", "bad-cleanup", "later", "client", "address"],
)
def test_timed_out_stop_command_may_fail_once_its_daemon_is_killed(
    node, service, lines, release, status
):
    unit = service(
        "TimeoutStopSec=2",
        "ExecStart=sleep 1017",
        """ExecStop=sh -c 'pgrep -f "^sleep 1017" && sleep 100'""",
        *lines,
    )
    started = node.unit(unit, "start", release=release)
    assert (release or started.evidence) == "stop"
    wait_until("the daemon", lambda: node.count("sleep 1017"))

    result = node.unit(unit, "stop")

    assert result.status == status, result.stderr
    assert ("failed with exit status 1" in result.stderr) == bool(status)
    assert node.count("sleep 1017") == 0


REMAINING = ("Type=oneshot", "RemainAfterExit=yes")
WITH_PID_FILE = "ExecStart=sh -c 'sleep 1020 & echo $! >/run/@.pid'"
KILL_BY_PID_FILE = "ExecStop=sh -c 'kill $(cat /run/@.pid)'"


def crash(node, unit, command="sleep 1020"):
    node.sh(f"pkill -KILL -f '^{command}'")
    node.daemon.expect(Noticed, instance=unit)


@pytest.mark.variation
@pytest.mark.parametrize(
    "stop",
    [KILL_BY_PID_FILE, "ExecStop=sh -c 'pkill -x -f \"sleep 1020\"'"],
    ids=["file", "name"],
)
def test_crashed_daemon_of_a_oneshot_fails_the_monitor_and_stops(node, service, stop):
    unit = service(*REMAINING, WITH_PID_FILE, stop)
    node.unit(unit, "start")
    assert node.unit(unit, "status", recheck=True).status == 0

    crash(node, unit)

    failed = node.unit(unit, "status", recheck=True)
    assert failed.status == 4
    assert "is active, but its daemon sleep (process" in failed.stderr
    actions = ("stop", "status", "start", "status", "stop")
    assert [node.unit(unit, each).status for each in actions] == [0, 3, 0, 0, 0]


def test_listening_process_is_a_daemon_also_of_a_clone(node, service):
    server = "/usr/bin/python3 -m http.server -b 192.0.2.1 8020"
    unit = service(*REMAINING, f"ExecStart=sh -c '{server} &'")
    node.unit(unit, "start", leased=False)
    node.host.wait_until("ss -Hltn | grep -q :8020")
    assert node.unit(unit, "status", leased=False).status == 0

    crash(node, unit, server)

    assert node.unit(unit, "status", leased=False).status == 4


@pytest.mark.variation
def test_daemon_that_a_reload_replaces_has_not_crashed(node, service):
    reload = [
        f"ExecReload={e.partition('=')[2]}" for e in (KILL_BY_PID_FILE, WITH_PID_FILE)
    ]
    unit = service(*REMAINING, WITH_PID_FILE, KILL_BY_PID_FILE, *reload)
    node.unit(unit, "start")

    node.sh(f"systemctl reload {unit}")

    assert [node.unit(unit, each).status for each in ("status", "stop")] == [0, 0]


@pytest.mark.parametrize(
    "stop",
    [
        [KILL_BY_PID_FILE, "ExecStop=test -e /run/@"],
        ["ExecStop=sh -c 'kill $(cat /run/@.pid); ls /run/@'"],
        ["ExecStop=sh -c 'test -e /run/@ || kill $(cat /run/@.pid) && ip route'"],
    ],
    ids=["next", "same", "skipped"],
)
def test_crash_does_not_excuse_the_rest_of_a_stop(node, service, stop):
    unit = service(*REMAINING, WITH_PID_FILE, *stop)
    node.unit(unit, "start")
    crash(node, unit)

    assert [node.unit(unit, "stop", forced=e).status for e in (False, True)] == [1, 1]
    node.sh(f"touch /run/{unit}")
    assert node.unit(unit, "stop").status == 0


@pytest.mark.parametrize("then", ["true", "sleep 1.1"], ids=["at-once", "later"])
def test_stop_that_fails_after_ending_its_daemon_has_failed(node, service, then):
    stop = f"ExecStop=sh -c 'kill $(cat /run/@.pid); {then}; test -e /run/@'"
    unit = service(*REMAINING, WITH_PID_FILE, stop)
    node.unit(unit, "start")

    assert [node.unit(unit, "stop", forced=e).status for e in (False, True)] == [1, 1]


@pytest.mark.variation
def test_daemon_that_systemd_ends_after_its_stop_command_gave_up_stops(node, service):
    stop = "ExecStop=sh -c 'kill -CONT $(cat /run/@.pid) && sleep 1.1 && false'"
    unit = service(*REMAINING, WITH_PID_FILE, stop)
    node.unit(unit, "start")

    assert node.unit(unit, "stop").status == 0
    assert node.count("sleep 1020") == 0


@pytest.mark.variation
@pytest.mark.parametrize(
    "lines",
    [[], [KILL_BY_PID_FILE.replace("=", "=-")]],
    ids=["unnamed", "optional"],
)
def test_helper_of_a_oneshot_may_end_and_excuses_nothing(node, service, lines):
    stop = "ExecStop=sh -c 'echo not running >&2; false'"
    unit = service(*REMAINING, WITH_PID_FILE, *lines, stop)
    node.unit(unit, "start")
    assert node.unit(unit, "status", recheck=True).status == 0

    node.sh("pkill -f '^sleep 1020'")
    wait_until("its end", lambda: not node.count("sleep 1020"))

    assert node.unit(unit, "status", recheck=True).status == 0
    assert node.unit(unit, "stop").status == 1


def test_stop_kills_the_daemon_in_its_own_session_and_no_other(node, service):
    """Both daemons ignore SIGTERM, and their sessions begin during the unit's start."""
    for number in (1021, 1022):
        node.host.write(
            f"/run/daemon-{number}",
            f"trap '' TERM; sleep {number} >/dev/null & echo $! >/run/{number}.pid",
        )
    node.host.write(
        "/run/stop-1021",
        "pid=$(cat /run/1021.pid); kill $pid || exit\n"
        "while kill -0 $pid; do sleep 0.1; done; false",
    )
    unit = service(
        *REMAINING,
        "ExecStart=sh -c 'su - -c \"sh /run/daemon-1021\"; true'",
        "ExecStart=systemctl start other-su",
        "ExecStop=su - -c 'sh /run/stop-1021'",
    )
    other = "[Service]\nType=oneshot\nExecStart=su - -c 'sh /run/daemon-1022'\n"
    node.host.add({"other-su.service": other})
    assert node.unit(unit, "start").status == 0
    assert "session-" in node.sh("cat /proc/$(cat /run/1021.pid)/cgroup")

    assert node.unit(unit, "stop", timeout=1.0).timed_out
    node.unit(unit, "stop", forced=True)

    assert (node.count("sleep 1021"), node.count("sleep 1022")) == (0, 1)


@pytest.mark.variation
def test_failed_start_stops_although_its_cleanup_fails(node, service):
    unit = service("Type=oneshot", "ExecStart=false", "ExecStopPost=false")

    assert node.unit(unit, "start", release="stop").status == 1
    assert node.unit(unit, "stop").status == 0


@pytest.mark.parametrize("then", ["false", "sleep 1000"], ids=["failed", "interrupted"])
def test_unfinished_start_is_not_stopped_while_its_work_runs(node, service, then):
    unit = service(
        *ONESHOT,
        "ExecStart=systemd-run -u @-job sleep 1016",
        f"ExecStart={then}",
        "ExecStop=sh -c 'test -e /run/@ && systemctl stop @-job'",
    )
    assert node.unit(unit, "start", timeout=5.0).status != 0
    node.host.wait_until(f"systemctl is-active {unit}-job")

    assert node.unit(unit, "stop").status == 1
    node.sh(f"touch /run/{unit}")
    assert node.unit(unit, "stop").status == 0
    assert node.count(".*/sleep 1016") == 0


def test_failed_start_that_launched_nothing_stops(node, service):
    unit = service(*ONESHOT, "ExecStart=systemd-run /missing", "ExecStop=false")

    assert node.unit(unit, "start").status == 1
    assert node.unit(unit, "stop").status == 0


def test_successful_stop_reports_an_address_that_its_start_added(node, name):
    node.script(name, "start", "ip address add 192.0.2.43/24 dev eth0")

    result = node.stop(name)

    assert (result.status, result.leftovers) == (0, ("address 192.0.2.43 on eth0",))


def test_monitor_notices_work_that_leaves_the_unit_and_the_stop_ends_it(node, service):
    node.host.write("/run/later", "systemd-run --scope sleep 1013; true")
    unit = service(f"ExecStart=sh -c '{_wait_for('/run/@')}; . /run/later'")
    assert node.unit(unit, "start").evidence == "process"
    assert node.unit(unit, "status", recheck=True).evidence == ""
    node.sh(f"touch /run/{unit}")
    wait_until("the work", lambda: node.count(".*/sleep 1013"))

    assert node.unit(unit, "status", recheck=True).evidence == "stop"

    assert node.unit(unit, "stop").status == 0
    assert node.count(".*/sleep 1013") == 0


def test_unit_with_which_a_scope_appears_is_stop(node, service):
    node.host.write("/run/detach", "systemd-run --scope -u side setsid -f sleep 1014")
    unit = service("ExecStartPre=sh /run/detach", "ExecStart=sleep 1000")

    result = node.unit(unit, "start")

    assert result.evidence == "stop"
    assert "side.scope appeared" in result.evidence_detail


def test_client_without_a_stop_command_fails_to_stop_while_its_work_runs(node, service):
    unit = service("ExecStart=systemd-run --wait -u job sleep 1015")
    assert node.unit(unit, "start").evidence == "stop"
    node.host.wait_until("systemctl is-active job")

    assert [node.unit(unit, "stop").status for _ in range(2)] == [1, 1]
    node.sh("systemctl stop job")
    assert node.unit(unit, "stop").status == 0


def test_process_that_is_the_client_of_a_daemon_is_stop(node, name):
    result = node.shipped(
        name, "Process", "start", command="systemd-run --wait sleep 99"
    )

    assert result.evidence == "stop"


def test_guard_removes_addresses_at_the_time_limit_and_the_stop_fails(host, directory):
    """This is last: its guard replaces the filter of the other one."""
    ips = {"slow": "192.0.2.50", "hung": "192.0.2.51"}
    unit = f"""[Service]
ExecStartPre=ip address add {ips["slow"]}/24 dev eth0
ExecStart=sleep infinity
ExecStop=sh -c 'mkdir /run/slow-once && sleep 100'
ExecStopPost=sleep 1
ExecStopPost=ip address del {ips["slow"]}/24 dev eth0
"""
    agent = f"""case $1 in
start) ip address add $OCF_RESKEY_address/24 dev eth0 ;;
stop) {_wait_for("/run/hung")} ;;
esac"""
    host.add({"slow.service": unit})
    place = directory / "cut-off"
    place.mkdir()
    path = place / "guard.sock"
    with (
        running_guard(host, path) as guard,
        running_runner(place, "--guard", str(path), prefix=_enter(host)) as runner,
    ):
        node = Node(host, runner, None)
        assert node.unit("slow", "start").evidence == "stop"
        node.script("hung", "start", agent, address=ips["hung"])
        assert all(map(node.has_address, ips.values()))

        guard.send(
            verb="lease",
            session=1,
            until=boottime() + 0.5,
            exclusive=dict.fromkeys(ips, "stop"),
            stops={each: [0, 100, 0, 2] for each in ips},
        )

        wait_until(
            "they are gone", lambda: not any(map(node.has_address, ips.values()))
        )
        assert node.has_stop_record("hung"), "its stop is still running"
        node.sh("touch /run/hung")

        def released():
            with suppress(TimeoutError):
                return guard.wait_for_event("released")
            return None

        assert wait_until("the teardown ends", released)["left"] == ["slow"]
        assert node.has_stop_record("slow")
        assert not node.has_stop_record("hung")
