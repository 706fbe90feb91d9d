"""Gaps, planned work and missing data directories lose no acknowledged write.

Each database runs on the package, with the how-to's file and with the distribution's.
"""

import contextlib
import shlex
import threading
import time

import pytest
import yaml

from scripts.lab.waiting import wait_until
from tests.lab.databases import faults
from tests.lab.databases.kinds import ALL
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.shipped import DATABASES
from tests.lab.databases.site import running_site
from tests.lab.debian import clusterd_package
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

SITES = [f"{name}-howto" for name in DATABASES]
SITES += [f"{name}-default" for name, each in DATABASES.items() if each.untuned]
LAG_SECONDS = 15.0
START_TIMEOUT = 360.0
WATCH_SECONDS = 40.0
"""Longer than any of the agents needs to create an empty database."""
_LAG = """
table inet lag {{
    chain output {{
        type filter hook output priority 0;
        ip daddr {{ {0} }} tcp sport {1} drop
        ip daddr {{ {0} }} tcp dport {1} drop
    }}
}}
"""


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


@pytest.fixture(scope="module", params=SITES)
def shared_site(request, tmp_path_factory, package):
    name, _, file = request.param.partition("-")
    database = DATABASES[name]
    kind = database.kind if file == "howto" else database.with_default_file()
    directory = tmp_path_factory.mktemp(name)
    with running_site(directory, kind, Clusterd(), package) as site:
        site.database = database
        yield site


@pytest.fixture
def site(shared_site):
    shared_site.await_whole()
    shared_site.await_service()
    return shared_site


def assert_nothing_lost(site):
    site.await_service()
    with site.paused_writer() as acknowledged:
        assert acknowledged - site.stored() == set()


def apply(site, configuration):
    text = shlex.quote(yaml.safe_dump(configuration))
    script = f"echo {text} >db.yaml; clusterctl config apply db.yaml --yes --wait"
    shell(site.hosts.hosts["n1"], script)


@pytest.mark.parametrize("seconds", [6, 40])
@pytest.mark.parametrize("can_freeze", [True, False], ids=["frozen", "script"])
def test_network_gap(site, can_freeze, seconds):
    apply(site, site.kind.configuration if can_freeze else site.database.with_scripts())
    primary = site.primary()
    hosts = [primary, *site.others(primary)]

    for each in hosts:
        each.cut_off()
    time.sleep(seconds)
    for each in hosts:
        each.reconnect()

    assert_nothing_lost(site)


@contextlib.contextmanager
def lagging_replicas(site):
    """Provide the primary, whose replication stalls for `LAG_SECONDS`."""
    primary = site.primary()
    others = ", ".join(each.address for each in site.others(primary))
    rules = _LAG.format(others, site.database.replication_port)
    shell(primary, f"echo '{rules}' | nft -f -")

    def end():
        with contextlib.suppress(AssertionError):  # A reboot has removed the rules.
            shell(primary, "nft delete table inet lag")

    timer = threading.Timer(LAG_SECONDS, end)
    timer.start()
    time.sleep(2.0)
    try:
        yield primary
    finally:
        timer.join()


@pytest.mark.parametrize(
    "work",
    [
        "standby {node} --yes --wait; clusterctl online {node} --yes",
        "move {resource} --yes --wait",
        "resource restart db --yes --wait",
    ],
    ids=lambda each: each.removeprefix("resource ").split()[0],
)
def test_planned_work_while_replicas_lag(site, work):
    with lagging_replicas(site) as primary:
        command = work.format(node=primary.name, resource=site.kind.moves)
        # A command may be refused, but its failure must not cost a write either.
        shell(primary, f"set +e; clusterctl {command}; true")

    assert_nothing_lost(site)


def test_reboot_while_replicas_lag(site):
    with lagging_replicas(site):
        faults.reboot(site)

    assert_nothing_lost(site)


def test_rename_of_the_clone_and_of_its_primitive(site):
    host, primitive = (
        site.primary(),
        site.kind.configuration["clones"]["db"]["resource"],
    )
    rename = "clusterctl resource rename {} {} --yes --wait"

    shell(host, rename.format("db", "other"))
    time.sleep(WATCH_SECONDS)
    events = shell(host, f"clusterctl events --since {WATCH_SECONDS:.0f}s")
    assert "failed" not in events
    assert " OK " in shell(host, "clusterctl status").splitlines()[0]
    shell(host, rename.format("other", "db"))
    for names in ((primitive, "server"), ("server", primitive)):
        shell(host, "clusterctl resource stop db --yes --wait")
        shell(host, rename.format(*names))
        shell(host, "clusterctl resource start db --yes --wait")
        assert_nothing_lost(site)


@pytest.mark.parametrize("is_on_all", [False, True], ids=["one", "all"])
def test_empty_data_directories(site, is_on_all):
    """The database serves with every write, or else waits until its data is back."""
    host, data = site.primary(), site.database.data
    names = ALL if is_on_all else [host.name]
    empty = f"find {data}/ -mindepth 1 -delete"
    shell(host, "clusterctl resource stop db --yes --wait")
    site.hosts.on_all(f"rm -rf /srv/kept; cp -a {data} /srv/kept; {empty}", names)
    began = time.monotonic()

    shell(host, "clusterctl resource start db --yes --no-wait")
    time.sleep(WATCH_SECONDS)

    if site.seconds_served(began):
        assert not is_on_all
    else:
        # After an operator's start, the wait counts as planned work for a while.
        wait_until(
            "the health FAILED",
            lambda: site.manager.is_failed(host),
            timeout=TIMEOUT,
            interval=2.0,
            describe=lambda: site.manager.describe(host),
        )
        assert not site.seconds_served(began)
        # A pending start fails first, after its timeout if it waits for the others.
        stop = "clusterctl resource stop db --yes --wait || true"
        shell(host, stop, timeout=START_TIMEOUT + TIMEOUT)
        site.hosts.on_all(f"{empty}; cp -a /srv/kept/. {data}/", names)
        shell(host, "clusterctl cleanup db; clusterctl resource start db --no-wait")
    assert_nothing_lost(site)
