"""Units that start their work through another program never work on two hosts.

Two nodes and a witness run the Debian package. The judge is what the work writes to a
directory that all hosts share. The tests share the cluster, and run all units together.
"""

import contextlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby

import pytest

from clusterd.api.client import ApiError
from scripts.lab.forming import form_on_rack
from scripts.lab.rack import NETWORK, Rack
from scripts.lab.storm.commands import INPUT
from scripts.lab.storm.observer import Observer
from scripts.lab.storm.site import Site
from scripts.lab.waiting import wait_until
from tests.agents.image import IMAGE, LIMITS, make_archive
from tests.lab.debian import can_install_packages, clusterd_package

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs Debian and systemd"),
]

WORK = "/lab/writer %p %H"
CONTAINER = f"run --rm --name app {LIMITS} --pids-limit=0 -v /lab:/lab {IMAGE} {WORK}"
LAUNCHERS = {
    "in-docker": f"ExecStart=/usr/bin/docker {CONTAINER}\n"
    "ExecStop=/usr/bin/docker stop -t 1 app\n"
    "[Unit]\nRequires=docker.service\nAfter=docker.service",
    "in-podman": f"ExecStartPre=-podman rm -f app\nExecStart=podman {CONTAINER}\n"
    "ExecStop=podman stop -t 1 app",
    "with-su": f"ExecStart=su - app -c 'exec {WORK}'",
    "with-runuser": f"ExecStart=runuser -l app -c 'exec {WORK}'",
    "with-sudo": f"ExecStart=sudo -i -u app {WORK}",
    "with-run": f"ExecStart=systemd-run --wait --collect -u job {WORK}\n"
    "ExecStop=systemctl stop job",
    "with-tmux": f"ExecStart=sh -c 'tmux new -d -s app {WORK}; exec sleep infinity'\n"
    "ExecStop=tmux kill-session -t app\n"
    "[Unit]\nRequires=terminals.service\nAfter=terminals.service",
}
SERVERS = ("nginx", "postfix", "redis-server", "postgresql")
ANNOUNCED = f"{NETWORK}.12"
FILES = {
    # As process 1 of a container, it ignores SIGTERM.
    "writer": """#!/bin/sh
while :; do echo "$2" >>"/lab/written/$1"; sleep 0.2; done
""",
    "call-router": f"""#!/bin/sh
[ ! -e /lab/needs-router ] || busybox ping -q -c1 -W1 {NETWORK}.1
""",
    "announce": f"""#!/bin/sh -e
case $1 in
up) ip address replace {ANNOUNCED}/24 dev eth0 ;;
down) [ ! -e /lab/refuses ]; ip address del {ANNOUNCED}/24 dev eth0 ;;
esac
""",
    "image/etc/docker/daemon.json": json.dumps(
        {"bridge": "none", "iptables": False, "storage-driver": "vfs"}
    ),
    "image/etc/containers/containers.conf": '[engine]\nruntime="runc"\n',
    "image/etc/containers/storage.conf": '[storage]\ndriver="vfs"\n'
    'runroot="/run/containers/storage"\ngraphroot="/var/lib/containers/storage"\n',
}
UNITS = {
    **{name: f"ExecStop=/lab/call-router\n{text}" for name, text in LAUNCHERS.items()},
    "terminals": "Type=forking\nExecStart=tmux new -d -s idle sleep infinity",
    "announce": "Type=oneshot\nRemainAfterExit=yes\n"
    "ExecStart=/lab/announce up\nExecStop=/lab/announce down",
}
PACKAGES = (*SERVERS, "docker.io", "sudo", "tmux", "libpam-systemd")
PREPARE = f"""
useradd --create-home app
install /dev/stdin /usr/sbin/policy-rc.d <<END
#!/bin/sh
exit 101
END
DEBIAN_FRONTEND=noninteractive dpkg -i --force-unsafe-io /lab/debs/*.deb
systemctl disable {" ".join(SERVERS)}
systemctl start docker
/usr/bin/docker import /lab/container/image.tar {IMAGE}
podman import /lab/container/image.tar {IMAGE}
"""


class Cluster:
    def __init__(self, site):
        self.site, self.shared = site, site.rack.shared
        self.nodes = site.rack.hosts[:2]

    def status(self, node="n1"):
        with contextlib.suppress(ApiError):
            return self.site.ask(node, "status")
        return {"resources": [], "problems": [], "nodes": [], "activity": ""}

    def wait(self, what, condition):
        def describe():
            return [self.status(each.name)["problems"] for each in self.nodes]

        wait_until(what, condition, timeout=150, interval=1, describe=describe)

    def writers(self):
        """Return the hosts that have written for each unit, in their order."""
        lines = {
            e: (self.shared / "written" / e).read_text().split() for e in LAUNCHERS
        }
        return {name: [e for e, _ in groupby(hosts)] for name, hosts in lines.items()}

    def forget_writes(self):
        for name in LAUNCHERS:
            (self.shared / "written" / name).write_text("")
            (self.shared / "written" / name).chmod(0o666)

    def await_writes(self, node):
        self.wait(
            "writes", lambda: all(node.name in e for e in self.writers().values())
        )

    def settle(self):
        """Wait until one node runs everything; return it and the other node."""

        def holder():
            status = self.status()
            places = {(e["state"], *e["nodes"]) for e in status["resources"]}
            is_whole = all(e["state"] in ("online", "witness") for e in status["nodes"])
            if is_whole and status["activity"] == "stable":
                return [e for e in self.nodes if places == {("started", e.name)}]
            return []

        found = []
        self.wait("one holder", lambda: found.extend(holder()) or found)
        return found[0], self.nodes[found[0] is self.nodes[0]]

    @contextlib.contextmanager
    def handover(self):
        """Assert that every unit's work passes once to the other node."""
        old, new = self.settle()
        self.forget_writes()
        self.await_writes(old)
        yield old, new
        self.await_writes(new)
        old.reconnect()
        self.settle()
        assert self.writers() == {name: [old.name, new.name] for name in LAUNCHERS}

    def announcers(self):
        return [
            e for e in self.nodes if f" {ANNOUNCED}/" in e.run("ip", "-o", "address")
        ]


def write_files(shared):
    header = "[Service]\nTimeoutStopSec=15\n"
    units = {
        f"image/etc/systemd/system/{name}.service": f"{header}{text}\n"
        for name, text in UNITS.items()
    }
    for name, text in (FILES | units).items():
        (shared / name).parent.mkdir(parents=True, exist_ok=True)
        (shared / name).write_text(text)
        (shared / name).chmod(0o755 if text.startswith("#!") else 0o644)
    for name in ("written", "container", "debs/partial"):
        (shared / name).mkdir(parents=True)
    assert make_archive(shared / "container"), "needs podman and busybox"
    download = ("apt-get", "-qq", "install", "--download-only", "--no-upgrade")
    options = ("--no-install-recommends", f"-oDir::Cache::archives={shared}/debs")
    subprocess.run([*download, *options, "-oDebug::NoLocking=1", *PACKAGES], check=True)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    package = clusterd_package(tmp_path_factory.mktemp("package"))
    with contextlib.ExitStack() as stack:
        rack = stack.enter_context(Rack(tmp_path_factory.mktemp("launched"), hosts=3))
        write_files(rack.shared)
        observer = Observer(rack)
        observer.stop()  # It knows only the resources of the storm.
        site = Site(rack, observer)
        made = Cluster(site)
        made.forget_writes()
        site.install(package)
        with ThreadPoolExecutor() as pool:
            list(
                pool.map(lambda e: e.run("sh", "-ec", PREPARE, timeout=300), made.nodes)
            )
        form_on_rack(made.nodes, "--cluster=launched")
        token = json.loads(site.ctl("cluster token --witness -o json"))["token"]
        site.ctl(f"cluster join {token}", node="n3")
        site.ctl("standby n2 --yes")
        operations = {"stop": {"timeout": "30s"}, "monitor": {"interval": "10s"}}
        resources = {
            name: {"agent": f"systemd:{name}", "operations": operations}
            for name in (*SERVERS, *LAUNCHERS, "announce")
        }
        text = json.dumps({"resources": resources})
        site.ctl(f"config apply {INPUT} --yes", text)
        made.await_writes(made.nodes[0])
        site.ctl("wait")
        site.ctl("online n2 --yes")
        yield made


def assert_classes(cluster):
    found = {e["resource"]: e for e in cluster.status()["protection"]}
    assert {name: each["release"] for name, each in found.items()} == {
        **dict.fromkeys(SERVERS, "process"),
        **dict.fromkeys((*LAUNCHERS, "announce"), "stop"),
    }, found
    assert [found[each]["waits_for"] for each in SERVERS] == [""] * len(SERVERS)
    assert max(found[each]["wait"] for each in SERVERS) < 5


def test_move_has_one_writer_and_servers_keep_their_class(cluster):
    with cluster.handover() as (old, _):
        cluster.site.ctl(f"standby {old.name} --yes --wait")
        cluster.site.ctl(f"online {old.name} --yes")
    assert_classes(cluster)


@pytest.mark.parametrize(
    "crash",
    [
        "/usr/bin/docker kill app; podman kill app; systemctl kill -s KILL job"
        " nginx redis-server 'postfix@*' 'postgresql@*'",
        "systemctl kill -s KILL --kill-who=main in-docker in-podman with-run with-su",
    ],
    ids=["work", "client"],
)
def test_crash_is_recovered(cluster, crash):
    holder, other = cluster.settle()
    cluster.site.ctl(f"standby {other.name} --yes")
    units = ("in-docker", "in-podman", "with-run")
    show = ("systemctl", "show", "-P", "InvocationID", *units)
    before = set(holder.run(*show).split())

    holder.run("sh", "-c", f"{crash}; true")  # `kill` fails if a cgroup empties early.

    cluster.wait("restarts", lambda: len(set(holder.run(*show).split()) - before) == 3)
    cluster.forget_writes()
    cluster.await_writes(holder)
    active = f"systemctl is-active {' '.join(SERVERS)} postfix@- || true"
    cluster.wait(
        "servers", lambda: set(holder.run("sh", "-c", active).split()) == {"active"}
    )
    cluster.site.ctl("cleanup --wait")
    cluster.site.ctl(f"online {other.name} --yes")
    assert cluster.settle()[0] is holder


@pytest.mark.parametrize("way_out", ["cleanup", "override"])
def test_failed_stop_blocks_a_move_until_it_succeeds_or_is_overridden(cluster, way_out):
    (old, new), ctl = cluster.settle(), cluster.site.ctl
    override = f"cleanup announce --node {old.name} --override failed-stop"
    (cluster.shared / "refuses").touch()

    for command in ("move announce --yes --wait", "cleanup announce --wait"):
        ctl(command, may_fail=True)
        cluster.wait("the hint", lambda: override in str(cluster.status()["problems"]))
        assert cluster.announcers() == [old]

    if way_out == "override":
        old.run("ip", "address", "del", f"{ANNOUNCED}/24", "dev", "eth0")
        cluster.wait("the override", lambda: "cleared" in ctl(override, may_fail=True))
        cluster.wait("the start", cluster.announcers)
    (cluster.shared / "refuses").unlink()
    ctl("cleanup announce --wait", may_fail=True)
    cluster.wait(
        "the recovery", lambda: "announce" not in str(cluster.status()["problems"])
    )
    if cluster.announcers() == [new]:
        ctl("move announce --yes --wait")
    assert cluster.announcers() == [old]


def test_cut_off_node_stops_its_work_without_a_reset(cluster):
    with cluster.handover() as (old, _):
        old.cut_off()

    assert old.resets == []


def test_cut_off_node_with_failing_stops_is_reset_in_time(cluster):
    (cluster.shared / "needs-router").touch()
    with cluster.handover() as (old, _):
        old.cut_off()

    assert old.resets == ["reboot"]
