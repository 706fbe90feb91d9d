"""Release evidence from a real runner and guard, on a host with systemd.

Each test has its own instance name. Whenever the evidence is `process`, a kill pass
must really end the resource.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from itertools import count
from pathlib import Path

import pytest

from clusterd.agents.unit_name import UNIT_PROGRAM
from clusterd.host.runner_protocol import Exited, Run
from tests.agents.image import IMAGE, LIMITS
from tests.lab.container_store import store_setup_script
from tests.lab.guard_process import GuardConnection
from tests.lab.systemd_host import can_boot_systemd, systemd_host
from tests.process.runner_harness import TIMEOUT, running_runner

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        os.geteuid() != 0 or not can_boot_systemd(), reason="needs systemd"
    ),
]

TREE = Path(__file__).resolve().parents[2]
DAEMON = "setsid sleep 1000 >/dev/null 2>&1 &"
CGROUPS = "/sys/fs/cgroup/resources"
OWN_CGROUP = "/sys/fs/cgroup/children"
KILL = """
import json, sys, time
from pathlib import Path
from clusterd.host.owned_objects import OwnedObjects
from clusterd.host.killing import kill_pass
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

    def send(self, instance, argv, *, inspect=True, environment=(), **parameters):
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
            leased=True,
            inspect=inspect,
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

    def unit(self, name, action):
        argv = (sys.executable, "-m", UNIT_PROGRAM, name, action)
        return self.result(self.send(name, argv))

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
    bind_mounts = (TREE, Path(sys.prefix), Path(sys.base_prefix), directory)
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


@pytest.fixture(scope="module")
def nodes(host, directory):
    """Start a runner with cgroups and one without, which share a guard."""
    path = directory / "guard.sock"
    command = (*_enter(host), sys.executable, "-m", "clusterd.guard", "--socket", path)
    with ExitStack() as stack:
        guard = stack.enter_context(subprocess.Popen(command))
        stack.callback(guard.kill)
        deadline = time.monotonic() + TIMEOUT
        while not path.exists():
            assert time.monotonic() < deadline, "the guard does not listen"
            time.sleep(0.01)
        connection = GuardConnection(path)
        stack.callback(connection.close)
        connection.request(verb="attach")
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
        node.script(unit, "stop", "true")  # Drops the evidence of the start.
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
