"""keepalived and its imported configuration go through the same faults, side by side.

`--adoption=DIR` has one `*.conf` for each case: the file of n1, with addresses in
192.0.2.0/24 and 198.51.100.0/24. n2 has priority 100 and, if a comment says `On n3`,
n3 has 90. Checks test for a file `/run/NAME.ok`, and notify scripts are
`/etc/keepalived/role STATE`. Virtual servers are not compared: the lab has no IPVS.
"""

import re
import shutil
import signal
import time

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.forming import init_and_join
from scripts.lab.topology import NETWORK, lab
from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.long]

SETTLE_SECONDS = 9.0
"""Longer than keepalived needs for two failed checks and an election."""
STABLE_SECONDS = 2.0
MINORITY = "a minority has none"
_ROLE = '#!/bin/sh\necho "$1" >>/run/roles\n'
_LOOK = "ip -o -4 address; ip -o link; ip route; tail -n 1 /run/roles; true"


def pytest_generate_tests(metafunc):
    directory = metafunc.config.getoption("--adoption")
    files = sorted(directory.glob("*.conf")) if directory else []
    missing = pytest.param(None, marks=pytest.mark.skip("needs --adoption=DIR"))
    metafunc.parametrize(
        "file", [pytest.param(e, id=e.stem) for e in files] or [missing]
    )


def _host_texts(file):
    text = file.read_text().replace(f"{NETWORK}.", "198.18.0.")
    text = text.replace("192.0.2.", f"{NETWORK}.").replace("/etc/keepalived/", "/srv/")
    backup = text.replace("state MASTER", "state BACKUP")
    backup = re.sub(
        r"\.10([12])$", lambda e: f".10{3 - int(e[1])}", backup, flags=re.MULTILINE
    )
    priorities = (100, 90) if "On n3" in text else (100,)
    return [
        text,
        *(re.sub(r"priority \d+", f"priority {e}", backup) for e in priorities),
    ]


class Site:
    """Hosts with their keepalived.conf."""

    def __init__(self, built, texts):
        self.lab = built
        code = re.sub("#.*", "", texts[0])
        self.check_files = re.findall(r"/run/\w+\.ok", code)
        self._addresses = re.findall(r"^ +([\d.]+/\d+)(?! via)\b", code, re.MULTILINE)
        self._routes = re.findall(r"\S+ via \S+", code)
        for node, text in zip(built.nodes, texts, strict=True):
            (built.directory / f"{node.name}.conf").write_text(text)
            self._prepare(node)

    def _prepare(self, node):
        node.path("/srv/role").write_text(_ROLE)
        node.path("/srv/role").chmod(0o755)
        self.pass_check(node)

    def pass_check(self, node):
        for each in self.check_files:
            node.path(each).touch()

    def fail_check(self, node):
        for each in self.check_files:
            node.path(each).unlink()

    def power_on(self, node):
        node.power_on()
        self._prepare(node)
        self.start(node)

    def start_keepalived(self, node):
        file = self.lab.directory / f"{node.name}.conf"
        words = [
            "keepalived",
            "--dont-fork",
            "--log-console",
            "--vrrp",
            "-f",
            str(file),
        ]
        node.spawn(words, self.lab.directory / f"{node.name}-keepalived.log")

    start = start_keepalived

    def probe_from_backup(self):
        """Return whether each address answers n2, and its virtual MAC address."""
        found = []
        for ip in (each.partition("/")[0] for each in self._addresses):
            script = (
                f"ip neigh flush to {ip}; (: </dev/tcp/{ip}/9) 2>&1; ip neigh show {ip}"
            )
            output = self.lab.nodes[1].run(["bash", "-c", script]).stdout
            found.append(("refused" in output, re.findall(r"00:00:5e:\S+", output)))
        return found

    def look(self):
        """Return the addresses, virtual MAC, routes and role of each holder."""
        found = {}
        for node in self.lab.alive():
            output = node.run(["sh", "-c", _LOOK]).stdout
            has = [
                each
                for each in (*self._addresses, *self._routes)
                if f"{each} " in output
            ]
            if has:
                has += re.findall(
                    r"00:00:5e:\S+|^(?:master|backup|fault)$", output, re.MULTILINE
                )
                found[node.name] = has
        return found


class ImportedSite(Site):
    """The same hosts, after clusterd has taken over from a killed keepalived."""

    def __init__(self, built, texts):
        super().__init__(built, texts)
        self.cluster = Cluster(built)
        self.cluster.start_all()
        init_and_join(self._enrol, built.nodes, "--timing=default")
        for each in built.nodes:
            self.cluster.ctl(built.nodes[0], "wait", each.name, "--for=online")

    def _enrol(self, node, *words):
        """Run `clusterctl`; the cluster gets all links, as the report advises."""
        links = () if "token" in words else (node.address, node.second_address)
        options = (f"--address={each}" for each in links if each)
        return self.cluster.ctl(node, *words, *options).stdout

    def take_over(self):
        """Return the report of the import."""
        cluster = self.cluster
        first, *backups = self.lab.nodes
        files = [str(self.lab.directory / f"{e.name}.conf") for e in self.lab.nodes]
        out = str(self.lab.directory / "site.yaml")
        report = cluster.ctl(first, "config", "import", *files, "--out", out).stderr
        for node in (*backups, first):
            node.send_signal(signal.SIGSTOP, "^keepalived")
            node.send_signal(signal.SIGKILL, "^keepalived")
        log = self.lab.directory / "addresses.log"
        first.spawn(["ip", "-o", "-4", "monitor", "address"], log)
        cluster.ctl(first, "config", "apply", out, "--yes", "--wait", timeout=120)
        first.run(["ip", "address", "add", "127.0.0.2/8", "dev", "lo"])
        wait_until("all events are logged", lambda: "127.0.0.2" in log.read_text())
        assert "Deleted" not in log.read_text()
        return report

    def start(self, node):
        self.cluster.start(node)


def _faults(site):
    """Inject each fault or repair, and yield its name."""
    nodes = site.lab.nodes
    n1 = nodes[0]
    yield "takeover"
    if site.check_files:
        site.fail_check(n1)
        yield "check fails on n1"
        site.pass_check(n1)
        yield "check passes"
        for each in nodes:
            site.fail_check(each)
        yield "check fails everywhere"
        site.pass_check(n1)
        yield "check passes on n1"
        for each in nodes:
            site.pass_check(each)
    for second in (False, True)[: 1 + bool(n1.second_address)]:
        n1.pull_cable(second=second)
        yield f"eth{second:d} of n1 pulled"
        n1.plug_cable(second=second)
        yield f"eth{second:d} of n1 plugged in"
    for each in nodes:
        each.power_off()
        yield f"{each.name} off"
        site.power_on(each)
        yield f"{each.name} on"
    n1.cut_off()
    yield "n1 cut off"
    n1.reconnect()
    yield "n1 reconnected"


def _await_stable(site, expected, what):
    since = time.monotonic()

    def is_stable():
        nonlocal since
        if site.look() != expected:
            since = time.monotonic()
        return time.monotonic() - since >= STABLE_SECONDS

    wait_until(
        f"{what}: {expected}",
        is_stable,
        timeout=40,
        interval=0.4,
        describe=lambda: (site.look(), site.cluster.describe_state()),
        logs=[site.cluster.log_of(each) for each in site.lab.nodes],
    )


@pytest.mark.skipif(not shutil.which("keepalived"), reason="needs keepalived")
def test_address_ends_where_keepalived_puts_it_or_the_report_says_why(file):
    texts = _host_texts(file)
    shape = {"nodes": len(texts), "has_two_links": "eth1" in texts[0]}
    with lab(**shape) as one, lab(**shape) as other:
        reference, imported = Site(one, texts), ImportedSite(other, texts)
        for site in (reference, imported):
            site.start_keepalived(site.lab.nodes[0])
            wait_until("n1 is master", site.look, interval=0.3)
            for each in site.lab.nodes[1:]:
                site.start_keepalived(each)
        report = imported.take_over()
        assert ("a second link" in report) == shape["has_two_links"]

        for name, _ in zip(_faults(reference), _faults(imported), strict=True):
            time.sleep(SETTLE_SECONDS - STABLE_SECONDS)  # An absence has no event.
            before = None
            while before != (theirs := reference.look()):
                before = theirs
                time.sleep(1.0)
            expected = dict(theirs)
            if name == "n1 cut off" and MINORITY in report:
                del expected["n1"]
            _await_stable(imported, expected, name)
            holders = f"keepalived {[*theirs]}, clusterd {[*expected]}"
            print(f"MEASURED {file.stem}: {name}: {holders}")  # noqa: T201  # The result.

        answers = imported.probe_from_backup()
        assert all(is_answered for is_answered, _ in answers)
        assert any(macs for _, macs in answers) == ("use_vmac" in texts[0])
