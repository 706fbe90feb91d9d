"""The setup steps that the comparison with Pacemaker lists are complete."""

import os
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.topology import NETWORK, VIP, lab
from scripts.lab.waiting import wait_until
from tests.bench.pacemaker import PROGRAMS, is_installed
from tests.lab.systemd_host import SystemdHost, can_boot_systemd, systemd_host
from tests.lab.tutorial import blocks, split_prompt

PAGE = ROOT / "docs/explanation/setup-compared-with-pacemaker.md"
TUTORIAL = ROOT / "docs/tutorial/three-machines.md"
TIMEOUT = 120.0
NAMES = ("n1", "n2", "n3")
HAPROXY_CONFIG = """\
defaults
    mode http
    timeout connect 1s
    timeout client 10s
    timeout server 10s

frontend page
    bind *:80
    http-request return status 200 content-type text/plain lf-string "served by %H\\n"
"""


def _column(number: int) -> list[str]:
    """Return the commands in a table column, each with its host prompt."""
    rows = re.findall(r"^\| \d+ \|(.*)\|(.*)\|$", PAGE.read_text(), re.MULTILINE)
    return [each for row in rows if (each := row[number].strip(" `"))]


def test_clusterd_steps_match_the_start_of_the_tutorial() -> None:
    """`test_tutorial` executes the tutorial, so no step can be missing."""
    typed = [b.lines[0] for b in blocks(TUTORIAL) if b.kind == "console"]
    ours = _column(0)

    assert ours == typed[: len(ours)]
    assert len(ours) <= 6


@pytest.mark.lab
@pytest.mark.long
@pytest.mark.skipif(
    os.geteuid() != 0 or not can_boot_systemd() or not is_installed(),
    reason=f"needs root, systemd and {', '.join(PROGRAMS)}",
)
def test_pacemaker_steps_succeed_and_serve_the_page() -> None:
    with _machines() as hosts:
        for line in _column(1):
            host, command = split_prompt(line)
            code, output = hosts[host].run("bash", "-c", command, timeout=TIMEOUT)
            assert code == 0, f"{line}: {output}"

        wait_until(
            "a page",
            lambda: "served by" in _page(hosts["n3"]),
            timeout=TIMEOUT,
            interval=1.0,
            describe=lambda: hosts["n1"].run("pcs", "status")[1],
        )


def _page(host: SystemdHost) -> str:
    fetch = f"exec 3<>/dev/tcp/{VIP}/80; printf 'GET / HTTP/1.0\r\n\r\n' >&3; cat <&3"
    return host.run("timeout", "3", "bash", "-c", fetch)[1]


@contextmanager
def _machines() -> Iterator[dict[str, SystemdHost]]:
    """Boot three hosts with Debian's default package setup, on one switch."""
    known = "\n".join(f"{NETWORK}.{101 + n} {name}" for n, name in enumerate(NAMES))
    with ExitStack() as stack:
        built = stack.enter_context(lab(0))
        hosts = {name: stack.enter_context(systemd_host(())) for name in NAMES}
        for number, (name, host) in enumerate(hosts.items(), start=101):
            built.plug_in(name, host.pid)
            host.run("hostname", name)
            for command in (
                "ip link set lo up && ip link set eth0 up",
                f"ip addr add {NETWORK}.{number}/24 dev eth0",
                f"printf '%s\n' '127.0.0.1 localhost' '{known}' >/etc/hosts",
                "rm -f /etc/corosync/corosync.conf",
                "systemctl start pcsd",
            ):
                code, output = host.run("sh", "-c", command)
                assert code == 0, f"{command}: {output}"
            write = 'printf %s "$1" >/etc/haproxy/haproxy.cfg'
            host.run("sh", "-c", write, "-", HAPROXY_CONFIG)
        yield hosts
