"""The role `clusterd.ha.cluster`, over SSH, on hosts with systemd and no clusterd."""

import shutil

import pytest

from clusterd import __version__
from clusterd.net.token import PREFIX as TOKEN_PREFIX
from scripts.lab.rack import call, cgroup2_root
from tests.compat.release import LATEST, released_package
from tests.lab.debian import (
    can_build_portable_packages,
    can_install_packages,
    clusterd_package,
    portable_packages,
)
from tests.lab.howto.ansible_site import (
    COLLECTION,
    OWN_RELEASE,
    ansible_site,
    await_node_states,
    node_states,
    own_repository,
)
from tests.lab.howto.debian_cluster import running_versions
from tests.lab.minimal_hosts import (
    VIP,
    await_servers,
    minimal_root,
    shell,
    with_dependencies,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not can_install_packages() or cgroup2_root() is None,
        reason="needs Debian, systemd and cgroup v2",
    ),
    pytest.mark.skipif(not shutil.which("ssh"), reason="needs openssh-client"),
]

PACKAGED_COLLECTION = "/usr/share/ansible/collections/ansible_collections/clusterd/ha"
NO_FACTS = "  gather_facts: false\n"
ONLINE = {"n1": "online", "n2": "online", "n3": "online"}
DROP_CLUSTER_PORT = """
nft 'add table inet lab
add chain inet lab in {type filter hook input priority 0;}
add rule inet lab in th dport 7447 drop
add rule inet lab in th sport 7447 drop'
"""
RAISE_VERSION = """
dpkg-deb --raw-extract clusterd.deb tree
sed -i 's/^Version: .*/Version: 99/' tree/DEBIAN/control
dpkg-deb -Znone --build tree clusterd.deb
rm -r tree
"""
RPM_DEPENDENCIES = """\
Name: base
Version: 1
Release: 1
Summary: Tells RPM what Debian has installed
License: none
Provides: /bin/sh, systemd, dbus, libc.so.6(GLIBC_2.28)(64bit), libstdc++.so.6()(64bit)
%description
%files
"""


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("source"))


@pytest.fixture(scope="module")
def repository(tmp_path_factory, package):
    return own_repository(tmp_path_factory.mktemp("debian"), package)


@pytest.fixture
def site(tmp_path, repository, package):
    with ansible_site(tmp_path, {OWN_RELEASE: repository}, package) as booted:
        # To save time. The hosts have this machine's HAProxy.
        booted.playbook = booted.playbook.replace(
            "  vars:\n", f"{NO_FACTS}  vars:\n    clusterd_extra_packages: []\n"
        )
        yield booted


def sources(collection):
    files = (each for kind in ("py", "yml") for each in collection.rglob(f"*.{kind}"))
    return {each.relative_to(collection) for each in files}


def without_host(inventory, name):
    lines = inventory.splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(f"{name} "))


def assert_in_no_cluster(host):
    assert node_states(host) == []
    shell(host, "test ! -e /var/lib/clusterd/node.json")
    assert f"{VIP}/" not in shell(host, "ip address")


def test_one_run_serves_the_readme_without_showing_a_token(site):
    with site.watching_processes() as command_lines:
        site.play()

    await_servers(site.rack, site.rack.hosts)
    assert any("cluster join" in line for line in command_lines)
    assert [line for line in command_lines if TOKEN_PREFIX in line] == []
    for host in site.rack.hosts:
        journal = shell(host, "journalctl --output=cat --all")
        assert "Invoked with" in journal
        assert TOKEN_PREFIX not in journal
    packaged = site.rack.hosts[0].path(PACKAGED_COLLECTION)
    assert sources(packaged) == sources(COLLECTION)


@pytest.mark.long
def test_reinstalled_first_host_founds_no_second_cluster(site):
    n1, n2, n3 = site.rack.hosts
    site.play()
    site.reinstall(n1)
    steps = "clusterctl node confirm-off n1 && clusterctl node remove n1"

    site.play(fails_with=[f"run on n2: {steps}"])
    site.play("--limit=n1", fails_with=[steps])
    n1.cut_off()
    site.play(fails_with=["n1 did not answer"])
    # The control machine is on the side of the reinstalled host.
    silence = ["n2 did not answer", "n3 did not answer"]
    lenient = "ignore_unreachable: true\n  ignore_errors: true\n  serial: 1"
    site.play(source=n1, keywords=lenient, fails_with=silence)
    site.playbook = site.playbook.replace(NO_FACTS, "")  # Drops them before the role.
    site.play(source=n1, fails_with=silence)
    assert_in_no_cluster(n1)
    await_servers(site.rack, [n2, n3])

    n1.reconnect()
    shell(n2, steps.replace("n1", "n1 --yes"))
    site.play()
    await_servers(site.rack, site.rack.hosts)


@pytest.mark.long
def test_second_run_changes_nothing_and_the_last_host_keeps_its_cluster(site):
    n1, n2, n3 = site.rack.hosts
    site.play()
    assert site.play().changes == 0
    site.reinstall(n1)
    site.reinstall(n2)

    site.play(fails_with=["on n3: clusterctl cluster recover"])
    shell(n3, "systemctl kill --signal=SIGKILL clusterd; systemctl stop clusterd")
    site.play(fails_with=["n3: it is in a cluster, but", "systemctl start clusterd"])
    assert_in_no_cluster(n1)

    # A daemon that has just started takes its peers for reachable.
    recover = "until clusterctl cluster recover --yes; do sleep 1; done"
    shell(n3, f"systemctl start clusterd; timeout 30 sh -c '{recover}'")
    site.play()
    await_servers(site.rack, site.rack.hosts)


@pytest.mark.long
def test_pair_is_formed_serially_and_gets_a_third_host_later(site):
    n1, n2, n3 = site.rack.hosts
    complete = site.inventory
    site.inventory = without_host(complete, "n3")

    preview = site.play("--check", "--diff")
    assert "n1 founds cluster web" in preview.output
    assert site.play(keywords="check_mode: true").changes == preview.changes == 3
    shell(n1, "! command -v clusterctl; test ! -e /var/cache/clusterd.deb")
    site.play("-e", "clusterd_package=clusterd", keywords="serial: 1")
    await_servers(site.rack, [n1, n2])

    site.inventory = complete
    assert "n3 joins as n3" in site.play("--check").output
    assert_in_no_cluster(n3)
    site.play("--limit=n3")
    await_servers(site.rack, site.rack.hosts)

    site.inventory = without_host(complete, "n1")
    assert "n1 is a member, but is not listed" in site.play().output
    assert dict(node_states(n2)) == ONLINE
    site.inventory = complete
    assert site.play("--check", "-e", "clusterd_package=").changes == 0
    site.play(
        *("--limit=n2", "-e", "clusterd_address=203.0.113.112"),
        fails_with=["clusterctl node address n2=203.0.113.112"],
    )


@pytest.mark.long
def test_pair_with_a_witness_takes_a_newer_package_and_fails_over(site, package):
    n1, n2, _ = site.rack.hosts
    site.inventory = site.inventory.replace("n3 ", "[arbiter]\nn3 ")
    site.inventory += "[all:vars]\nclusterd_witnesses=arbiter\n"
    site.playbook = site.playbook.replace("hosts: web", "hosts: web:arbiter")

    site.play()

    assert dict(node_states(n1)) == {**ONLINE, "n3": "witness"}
    assert site.play(keywords="environment: {CLUSTERD_CONTEXT: other}").changes == 0

    daemon = shell(n1, "systemctl show --property=MainPID clusterd")
    call("env", "-C", site.directory, "sh", "-ec", RAISE_VERSION)
    site.play("--limit=n1")
    assert shell(n1, "dpkg-query --show clusterd").split() == ["clusterd", "99"]
    assert shell(n1, "systemctl show --property=MainPID clusterd") == daemon
    site.play("--limit=n1", "-e", f"clusterd_package={package}", fails_with=["older"])

    (holder,) = (host for host in (n1, n2) if f"{VIP}/" in shell(host, "ip address"))
    holder.power_off()
    await_servers(site.rack, [n2 if holder is n1 else n1])


@pytest.mark.long
def test_changed_configuration_waits_for_the_end_of_an_upgrade(site):
    n1, _, n3 = site.rack.hosts
    old = shutil.copy(released_package(LATEST), site.rack.shared / "old.deb")
    complete = site.inventory
    site.inventory = without_host(complete, "n3")
    site.play("-e", f"clusterd_package={old}")

    site.play()
    file = site.directory / "site.yaml"
    file.write_text(file.read_text().replace("user: nobody", "user: daemon"))
    site.play(fails_with=["was not applied", "clusterctl cluster upgrade apply"])
    assert "user: nobody" in shell(n1, "clusterctl config show")
    shell(n1, "clusterctl cluster upgrade apply --pause 1s")
    shell(n1, "clusterctl cluster upgrade finalize --yes --wait")

    # The third host comes from an image with the last release.
    shell(n3, "DEBIAN_FRONTEND=noninteractive apt-get install --yes /lab/old.deb")
    site.inventory = complete
    preview = site.play("--diff")
    assert "params.user" in preview.output
    assert "user: daemon" in shell(n1, "clusterctl config show")
    assert running_versions(n1) == {__version__}
    assert LATEST.version not in shell(n1, "clusterctl cluster info")
    await_servers(site.rack, site.rack.hosts)


@pytest.mark.long
def test_second_cluster_and_failed_joins_are_named_and_can_be_repaired(site):
    n1, n2, n3 = site.rack.hosts
    site.play("-e", "clusterd_members=typo", fails_with=["name of an inventory group"])
    site.play("--limit=n2,n3", fails_with=["Run the role on n1 first"])
    site.play("--limit=n1")
    shell(n3, f"clusterctl cluster init --cluster web --address {n3.address}")
    site.play(fails_with=["the hosts report different clusters"])
    shell(n3, "clusterctl cluster stop --wait --yes; clusterctl cluster destroy --yes")

    shell(n2, DROP_CLUSTER_PORT.replace("7447", "7448"))
    site.play(fails_with=["n2 has not joined", "7448"])
    shell(n2, f"nft delete table inet lab\n{DROP_CLUSTER_PORT}")
    site.play("-e", "clusterd_wait=1", fails_with=["contact on the cluster port"])
    site.play(fails_with=["n2 has joined cluster web", "open TCP port 7447"])
    # As if the power had failed before the join was stored.
    shell(n2, "systemctl stop clusterd; rm /var/lib/clusterd/node.json")
    shell(n2, "nft delete table inet lab")
    site.play(fails_with=["Run on n1: clusterctl node remove n2"])

    shell(n1, "clusterctl node remove n2 --yes")
    site.play()
    await_node_states(n3, **ONLINE)
    await_servers(site.rack, site.rack.hosts)


@pytest.mark.long
@pytest.mark.skipif(
    not can_build_portable_packages(), reason="needs x86-64, micromamba and rpm"
)
def test_portable_packages_are_installed_by_apt_dnf_and_zypper(tmp_path_factory):
    """Debian 11 has Python 3.9, as RHEL 9 does. No host has Python's APT library."""
    new = tmp_path_factory.mktemp
    packages = portable_packages(new("source"))
    tools = {"11": "", "12": "dnf rpm", "13": "zypper rpm"}
    repositories = {}
    for release, more in tools.items():
        wanted = f"openssh-server python3 iproute2 {more}"
        shutil.copy(packages.deb, found := new("debian"))
        (found / "wanted").write_text(wanted)
        names = f"{wanted} haproxy python3-apt"
        repositories[release] = with_dependencies(found, release, names)
    roots = map(minimal_root, tools)

    with ansible_site(new("rack"), repositories, packages.deb, roots) as site:
        shared = site.rack.shared
        (shared / "base.spec").write_text(RPM_DEPENDENCIES)
        call("rpmbuild", "-bb", f"--define=_topdir {shared}/rpm", shared / "base.spec")
        for host in site.rack.hosts[1:]:
            shell(
                host,
                "mkdir -p /etc/rpm /etc/dnf/vars; echo 9 >/etc/dnf/vars/releasever",
            )
            shell(host, "echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros")
            shell(host, "rpm --install --nodeps /lab/rpm/RPMS/*/base-*.rpm")
        files = f"{{'n1': '{packages.deb}'}}.get(inventory_hostname, '{packages.rpm}')"
        choice = ("-e", f'{{"clusterd_package": "{{{{ {files} }}}}"}}')

        site.play("--check", *choice)
        site.play(*choice)

        await_servers(site.rack, site.rack.hosts)
        assert site.play(*choice).changes == 0
        for host in site.rack.hosts[1:]:
            shell(host, "rpm --query clusterd")
