"""Upgrade the Debian package of the latest release, then administer the hosts.

Three voters and a remote member serve a declared load balancer. All tests share them,
and none may cost a request or restart a resource. A fifth host is in no cluster.
"""

import contextlib
import os
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusterd import __version__
from scripts.lab.rack import NETWORK, Rack, call, cgroup2_root
from scripts.lab.testbed import boot_now
from scripts.lab.waiting import wait_until
from tests.compat.release import LATEST, released_package
from tests.lab.debian import (
    can_build_portable_packages,
    can_install_packages,
    clusterd_package,
    download_repository,
    portable_packages,
)
from tests.lab.howto.debian_cluster import Entry, SwitchTraffic, running_versions
from tests.lab.package_hosts import (
    FIRST_BOOT,
    INSTALL,
    TIMEOUT,
    document,
    on_all,
    shell,
    suspended_installation,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not can_install_packages() or cgroup2_root() is None,
        reason="needs Debian, systemd and cgroup v2",
    ),
]

VIP = f"{NETWORK}.50"
REQUEST_TIMEOUT = 10.0
CONFIGURATION = f"""\
nodes: {{n4: {{kind: remote}}}}
resources:
  page:
    agent: clusterd:Process
    params: {{command: /usr/bin/python3 -S /lab/server.py, check: "tcp:8080"}}
clones:
  pages: {{resource: page}}
constraints:
  location:
    - {{resource: pages, prefers: n4, score: 1}}
load-balancers:
  web:
    address: {VIP}
    listeners:
      http: {{port: 80, members: [{{resource: pages, port: 8080}}]}}
"""
SERVER = r"""
import contextlib, socket
listener = socket.create_server(("", 8080), backlog=1024)
while True:
    with contextlib.suppress(OSError), listener.accept()[0] as client:
        if client.recv(4096):
            client.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok")
"""
MONITOR_INTERVAL = 10.0
AGENT = "/usr/lib/clusterd/lib/ocf/resource.d/clusterd/HAProxy"
AS_AN_AGENT = """
export CLUSTERD_RESOURCE=test
clusterd-python -c 'import clusterd.ocf.program; print(clusterd.__version__)'
/var/lib/clusterd/tools/crm_node -n
"""
LEFT_BY_UPGRADE = """
cd /usr/lib
find . -maxdepth 1 -name 'clusterd?*'
find clusterd -name '*.pth' -o -name site-packages -empty
find clusterd -name '*.py' -newer clusterd/pyvenv.cfg
"""
APPLY = "clusterctl cluster upgrade apply --pause 1s"
DROP_IN = "/etc/systemd/system/clusterd.service.d/override.conf"


def daemon_pid(host):
    return int(host.run("systemctl", "show", "-P", "MainPID", "clusterd"))


def guard_units(hosts):
    """Return the units that the hosts' guards are in."""
    script = "ps -o unit= -p $(pgrep -f 'm clusterd[.]guard ')"
    return {each.strip() for each in on_all(hosts, script)}


def install_with_pause(host, package):
    """Install a package, and let every monitor run while half its files are new."""
    before = shell(host, AS_AN_AGENT)
    with suspended_installation(host, package) as apt:
        time.sleep(MONITOR_INTERVAL + 2)
        assert shell(host, AS_AN_AGENT) == before
    assert apt.returncode == 0
    assert shell(host, LEFT_BY_UPGRADE) == ""


class Site:
    """The hosts, and a client that requests the load balancer every 10 ms."""

    def __init__(self, rack, traffic):
        *self.members, self.spare = rack.hosts
        self.first = self.members[0]
        self.traffic = traffic

    def await_health(self):
        """Wait until the status is OK and the client is served."""
        shell(self.first, "clusterctl wait --wait=2min")
        shell(
            self.first,
            "for _ in $(seq 30); do clusterctl status --check && exit; sleep 1; done;"
            " clusterctl status; exit 1",
        )
        since = boot_now()
        wait_until(
            "requests succeed", lambda: self.traffic.is_served(since), timeout=TIMEOUT
        )

    def resource_pids(self):
        """Return the PIDs of the web server and of HAProxy's master on each member."""
        return on_all(
            self.members,
            "pgrep -f '^/usr/bin/python3 -S /lab/server.py'; pgrep -ox haproxy || true",
        )

    def install(self, hosts, package, **others):
        """Install a package on the hosts, but `others` on the named ones."""

        def install_on(host):
            install_with_pause(host, f"/lab/{others.get(host.name, package)}")

        with ThreadPoolExecutor() as pool:
            list(pool.map(install_on, hosts))

    def reconfigure_proxies(self):
        """Make the HAProxy agent on every node read and apply new settings."""
        for verb in ("drain", "enable"):
            shell(self.first, f"clusterctl lb {verb} web n4:8080 --yes --wait")


@pytest.fixture(scope="module")
def packages(tmp_path_factory, request):
    directory = tmp_path_factory.mktemp("packages")
    with ThreadPoolExecutor() as pool:
        new = pool.submit(clusterd_package, directory / "source")
        shutil.copy(released_package(LATEST), directory / "old.deb")
        (directory / "debian").mkdir()
        download_repository(directory / "debian", "needrestart", "haproxy")
        shutil.copy(new.result(), directory / "new.deb")
    if not request.config.getoption("--gate"):
        if not can_build_portable_packages():
            pytest.skip("needs x86-64, micromamba and rpm")
        portable = portable_packages(tmp_path_factory.mktemp("portable"))
        shutil.copy(portable.deb, directory / "portable.deb")
    shutil.rmtree(directory / "source", ignore_errors=True)
    return directory


def form_cluster(hosts):
    first, *others = hosts
    shell(first, f"clusterctl cluster init --timing=slow --address={first.address}")
    for host in others:
        kind = "--remote" if host is hosts[-1] else ""
        token = document(first, f"cluster token {kind}")["token"]
        shell(host, f"clusterctl cluster join {token}")
    for host in others:
        shell(first, f"clusterctl wait {host.name} --for online")
    shell(first, "clusterctl config apply /lab/cluster.yaml --yes --wait=2min")


@pytest.fixture(scope="module")
def released_site(tmp_path_factory, packages):
    with contextlib.ExitStack() as stack:
        rack = stack.enter_context(Rack(tmp_path_factory.mktemp("rack"), hosts=5))
        shutil.copytree(
            packages, rack.shared, dirs_exist_ok=True, copy_function=os.link
        )
        rack.shared.chmod(0o755)  # APT reads its sources as another user.
        (rack.shared / "install").write_text(FIRST_BOOT)
        (rack.shared / "server.py").write_text(SERVER)
        (rack.shared / "cluster.yaml").write_text(CONFIGURATION)
        for host in rack.hosts:
            host.power_on()
        for host in rack.hosts:
            host.await_boot()
        on_all(rack.hosts[:4], "dpkg --install /lab/old.deb")
        form_cluster(rack.hosts[:4])
        call(*rack.on_switch, "ip", "address", "add", f"{NETWORK}.200/24", "dev", "br0")
        client = Entry("client", lambda: rack.on_switch)
        traffic = SwitchTraffic(client, VIP, 80, REQUEST_TIMEOUT)
        stack.callback(traffic.stop)
        yield Site(rack, traffic)


@contextlib.contextmanager
def without_harm(site):
    """Assert that the block costs no request and restarts nothing."""
    site.await_health()
    start, pids = boot_now(), site.resource_pids()
    assert [len(each.split()) for each in pids] == [2, 2, 2, 1]
    yield
    site.await_health()
    assert [each for each in site.traffic.since(start) if not each.is_ok] == []
    assert site.resource_pids() == pids, shell(site.first, "clusterctl history")
    restarts = on_all(site.members, "systemctl show -P NRestarts clusterd")
    assert set(restarts) == {"0\n"}


def upgrade_and_go_back(site):
    """Upgrade all members, and take them back to the release, n2 first."""
    site.install(site.members, "new.deb")
    shell(site.first, APPLY)
    site.install(site.members, "old.deb")
    site.reconfigure_proxies()  # The new runners execute the released agents.
    shell(site.first, f"{APPLY} n2")
    assert running_versions(site.first) == {LATEST.version, __version__}
    site.reconfigure_proxies()
    shell(site.first, APPLY)
    assert running_versions(site.first) == {LATEST.version}


@pytest.fixture(scope="module")
def site(released_site, request):
    """Upgrade all members and finalize.

    Outside the merge gate, they go back once, and n2 then gets the portable package,
    which has another Python.
    """
    site, first, second = released_site, *released_site.members[:2]
    with without_harm(site):
        if request.config.getoption("--gate"):
            site.install(site.members, "new.deb")
        else:
            upgrade_and_go_back(site)
            site.install(site.members, "new.deb", n2="portable.deb")
        assert shell(second, "/var/lib/clusterd/tools/crm_node -n") == "n2\n"
        site.reconfigure_proxies()  # The released runners execute the new agents.
        shell(first, APPLY)
        shell(first, "clusterctl cluster upgrade finalize --yes --wait")
        site.reconfigure_proxies()
    return site


def test_upgrade_ends_finalized_with_the_new_build_in_every_process(site):
    builds = shell(site.first, "clusterctl cluster upgrade")

    assert builds.count("current") == 3 * len(site.members)
    assert LATEST.version not in builds
    assert "finalized" in shell(site.first, "clusterctl history")
    limits = on_all(site.members, "systemctl show -P TasksMax clusterd")
    assert set(limits) == {"infinity\n"}
    assert guard_units(site.members) == {"clusterd-guard.service"}
    script = "cat /proc/$(systemctl show -P MainPID clusterd)/cmdline"
    assert all("--self-reset" in each for each in on_all(site.members, script))


def test_package_contains_the_alert_rules(site):
    rules = "/usr/share/clusterd/prometheus/clusterd.rules.yaml"

    assert "alert: ClusterError" in shell(site.members[0], f"cat {rules}")


def test_package_contains_the_pages_that_hints_name(site):
    pages = re.findall(
        r"docs/\S+\.md", shell(site.first, "clusterctl cluster health -o json || :")
    )

    assert pages
    shell(site.first, f"cd /usr/share/doc/clusterd; ls {' '.join(pages)}")


@pytest.mark.variation
def test_reload_applies_the_options_of_the_unit_or_refuses_them(site):
    host = site.members[2]
    host.path(DROP_IN).parent.mkdir(exist_ok=True)

    def override(options, settings=""):
        command = f"ExecStart=\nExecStart=/usr/bin/clusterd --cgroup {options}"
        host.path(DROP_IN).write_text(f"[Service]\n{settings}\n{command}\n")

    def refusal():
        return shell(host, "! clusterctl node reload --process daemon")

    with without_harm(site):
        before = daemon_pid(host)
        override("--watchdog /lab/absent")
        assert "systemctl daemon-reload" in refusal()
        shell(host, "systemctl daemon-reload")
        assert "changes --watchdog, which a reload cannot apply" in refusal()
        override("--metricz")
        shell(host, "systemctl daemon-reload")
        assert "unrecognized arguments: --metricz" in refusal()
        assert daemon_pid(host) == before

        override("--metrics 127.0.0.1:9747")
        shell(host, "systemctl daemon-reload; systemctl reload clusterd")
        assert "clusterd_quorum" in shell(host, "curl -sS 127.0.0.1:9747/metrics")

        host.path("/etc/default/clusterd").write_text(
            "OPTIONS=--metrics 127.0.0.1:9748"
        )
        override("$OPTIONS", "EnvironmentFile=/etc/default/clusterd")
        shell(host, "systemctl daemon-reload; clusterctl node reload")
        assert "clusterd_quorum" in shell(host, "curl -sS 127.0.0.1:9748/metrics")
        shell(host, "! curl -s 127.0.0.1:9747/metrics")


def address_holder(site):
    """Return the node with the address, which has the package of Debian's Python."""
    holder = next(each for each in site.members if VIP in each.run("ip", "address"))
    if holder is site.members[1]:
        shell(holder, f"clusterctl move web {site.first.name} --yes --wait")
        return site.first
    return holder


@pytest.mark.variation
def test_needrestart_defers_the_daemon_after_a_library_update(site):
    host = address_holder(site)
    with without_harm(site):
        before = daemon_pid(host)
        shell(host, f"apt-get update; NEEDRESTART_SUSPEND=1 {INSTALL} needrestart")
        library = "$(realpath /usr/lib/*/libssl.so.3)"
        shell(host, f"cp {library} /usr/lib/new; mv /usr/lib/new {library}")

        output = shell(host, "needrestart -r a -l")

        assert "clusterd.service" in output.partition("being deferred")[2], output
        assert daemon_pid(host) == before


@pytest.mark.variation
def test_routine_commands_leave_the_daemon_and_the_resources_alone(site):
    host = address_holder(site)
    with without_harm(site):
        before = daemon_pid(host)
        for command in (
            "systemctl daemon-reload",
            "systemctl daemon-reexec",
            "systemctl restart systemd-journald",
            "systemd-tmpfiles --clean",
            "dpkg-reconfigure clusterd",
            f"apt-get update; NEEDRESTART_MODE=a {INSTALL} --reinstall haproxy",
            f"systemctl mask clusterd; {INSTALL} --reinstall /lab/new.deb",
            "systemctl unmask clusterd",
            "nft flush ruleset",
        ):
            shell(host, command)
            assert shell(host, LEFT_BY_UPGRADE) == ""

        site.reconfigure_proxies()
        wait_until(
            "the filter is back",
            lambda: "clusterd" in shell(host, "nft list tables"),
            timeout=30,
        )
        assert daemon_pid(host) == before
        shell(host, "clusterctl node reload")


@pytest.fixture
def installed_spare(released_site):
    """Return the host that is in no cluster, with the new package."""
    host = released_site.spare
    shell(host, "dpkg --install --skip-same-version /lab/new.deb")
    return host


@pytest.mark.variation
def test_package_is_configured_although_its_unit_is_masked_or_fails(released_site):
    host = released_site.spare

    output = shell(host, "systemctl mask clusterd; dpkg --install /lab/new.deb")

    assert "clusterd.service is masked" in output
    assert shell(host, "systemctl is-enabled clusterd || :") == "masked\n"
    shell(host, "dpkg --remove clusterd; systemctl unmask clusterd")

    host.path(DROP_IN).parent.mkdir()
    host.path(DROP_IN).write_text("[Service]\nExecStartPre=/bin/false\nRestart=no\n")
    output = shell(host, "dpkg --install /lab/new.deb")

    assert "run `clusterd install`" in output
    host.path(DROP_IN).unlink()
    assert "clusterd is running" in shell(host, "clusterd install")


@pytest.mark.variation
def test_daemon_does_not_start_on_a_kernel_that_cannot_run_agents(installed_spare):
    host = installed_spare
    host.path(DROP_IN).parent.mkdir(exist_ok=True)
    host.path(DROP_IN).write_text("[Service]\nSystemCallFilter=~pidfd_open:ENOSYS\n")

    shell(host, "systemctl daemon-reload; ! systemctl restart clusterd")

    assert shell(host, "systemctl show -P ExecMainStatus clusterd") == "78\n"
    journal = "journalctl -u clusterd"
    wait_until("the reason", lambda: "needs Linux 5.4" in shell(host, journal))


@pytest.mark.variation
def test_install_warns_of_what_the_host_lacks(installed_spare):
    host = installed_spare
    install = "clusterd install --no-start --web"
    assert "warning" not in shell(host, install)

    old_kernel = "systemd-run --pipe -p SystemCallFilter=~pidfd_open:ENOSYS"
    assert "warning: clusterd needs Linux 5.4" in shell(host, f"{old_kernel} {install}")
    no_cgroups = f"unshare --mount sh -ec 'umount -l -a -t cgroup2; {install}'"
    assert "warning: without cgroup v2" in shell(host, no_cgroups)
    shell(host, "chmod o-r /usr/lib/clusterd")
    assert "`chmod -R a+rX /usr/lib/clusterd`" in shell(host, install)


@pytest.mark.variation
def test_agents_work_until_an_interrupted_upgrade_is_completed(released_site):
    host = released_site.spare
    failing = "head -c 2000000 /lab/new.deb >/srv/part.deb; ! dpkg -i /srv/part.deb"
    shell(host, "dpkg --install /lab/old.deb")
    shell(host, failing)
    assert shell(host, LEFT_BY_UPGRADE) == ""

    with suspended_installation(host, "/lab/new.deb"):
        shell(host, "pkill -KILL -x dpkg")
    shell(host, failing)

    assert "<resource-agent" in shell(host, f"CLUSTERD_RESOURCE=x {AGENT} meta-data")
    shell(host, "dpkg --install /lab/new.deb")
    assert shell(host, LEFT_BY_UPGRADE) == ""
    shell(host, "dpkg --remove clusterd")
