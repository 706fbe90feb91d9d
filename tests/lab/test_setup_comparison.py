"""Execute and count the setup steps that the comparison with Pacemaker lists."""

import os
import re
import shutil
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.host import Host
from scripts.lab.topology import NETWORK, VIP, lab
from scripts.lab.waiting import wait_until
from tests.lab.debian import (
    attempt,
    can_install_packages,
    clusterd_package,
    download_repository,
    make_fresh,
    path_on,
    shell,
)
from tests.lab.systemd_host import SystemdHost, systemd_host
from tests.lab.tutorial import Block, blocks, split_prompt

PAGE = ROOT / "docs/explanation/setup-compared-with-pacemaker.md"
TUTORIAL = ROOT / "docs/tutorial/three-machines.md"
TIMEOUT = 120.0
NAMES = ("n1", "n2", "n3")
PRODUCTS = ("clusterd", "pcs", "keepalived")
HAPROXY_CONFIG = "/etc/haproxy/haproxy.cfg"
FILES = {
    "clusterd": ("site.yaml",),
    "pcs": (HAPROXY_CONFIG,),
    "keepalived": (HAPROXY_CONFIG, "/etc/keepalived/keepalived.conf"),
}
DEBIAN_PACKAGES = {
    "clusterd": ("haproxy",),
    "pcs": ("haproxy", "pcs", "pacemaker", "corosync"),
    "keepalived": ("haproxy", "keepalived"),
}
WEB_SERVER = (
    "mkdir www; echo served by $(hostname) >www/index.html;"
    " systemd-run python3 -m http.server 8080 --directory /srv/www"
)
"""The backend that the steps for Pacemaker and keepalived leave out."""


def _block(page: Path, kind: str, title: str) -> Block:
    return next(e for e in blocks(page) if (e.kind, e.title) == (kind, title))


def _steps(product: str) -> list[tuple[tuple[str, ...], str]]:
    """Return each command with its hosts; the first is the installation."""
    lines = map(split_prompt, _block(PAGE, "console", product).lines)
    return [(NAMES if host == "all" else (host,), command) for host, command in lines]


def _row(title: str) -> list[str]:
    (cells,) = re.findall(rf"^\| {title} \|(.*)\|$", PAGE.read_text(), re.MULTILINE)
    return [each.strip() for each in cells.split("|")]


def test_table_counts_the_listed_steps() -> None:
    further = [sum(len(hosts) for hosts, _ in _steps(e)[1:]) for e in PRODUCTS]

    assert all(_steps(each)[0][0] == NAMES for each in PRODUCTS)
    assert _row("Install commands per host") == ["1", "1", "1"]
    assert _row("Further commands, on all hosts together") == list(map(str, further))
    assert _row("Files to write") == [str(len(FILES[each])) for each in PRODUCTS]
    assert further[0] <= 6


def test_readme_shows_the_steps_and_the_file_that_are_executed() -> None:
    readme = (ROOT / "README.md").read_text()

    assert "\n".join(_block(PAGE, "console", "clusterd").lines) in readme
    assert "\n".join(_block(TUTORIAL, "file", "site.yaml").lines) in readme


@pytest.mark.lab
@pytest.mark.long
@pytest.mark.skipif(not can_install_packages(), reason="needs Debian and systemd")
@pytest.mark.parametrize("product", PRODUCTS)
def test_steps_give_a_balanced_service_that_survives_a_power_cut(
    product: str, tmp_path: Path
) -> None:
    (tmp_path / "debian").mkdir()
    repository = download_repository(tmp_path / "debian", *DEBIAN_PACKAGES[product])
    package = clusterd_package(tmp_path / "source") if product == "clusterd" else None
    with _machines(repository) as (hosts, client):
        for host in hosts.values():
            if package is not None:
                shutil.copy(package, path_on(host, "/srv"))
            else:
                shell(host, WEB_SERVER)

        _follow_steps(product, hosts)

        _wait_for_servers(client, set(NAMES))
        (holder,) = (n for n, e in hosts.items() if f"{VIP}/" in shell(e, "ip address"))
        # Take the link down first: a host without power closes no connection.
        shell(hosts[holder], "ip link set eth0 down")
        os.kill(hosts[holder].pid, signal.SIGKILL)
        _wait_for_servers(client, set(NAMES) - {holder})


def _follow_steps(product: str, hosts: dict[str, SystemdHost]) -> None:
    (_, installation), *steps = _steps(product)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: shell(host, installation), hosts.values()))
    for name in FILES[product]:
        is_ours = product == "clusterd"
        lines = _block(TUTORIAL if is_ours else PAGE, "file", name).lines
        for host in [hosts["n1"]] if is_ours else hosts.values():
            host.write(str(Path("/srv", name)), "\n".join(lines) + "\n")
    tokens: list[str] = []
    for names, command in steps:
        typed = command
        for number, token in enumerate(tokens, start=1):
            typed = typed.replace(f"TOKEN-{number}", token)
        for name in names:
            code, output = attempt(hosts[name], typed)
            assert code == 0, f"{name}# {command}: {output}"
            tokens += re.findall(r"^\S{40,}$", output, re.MULTILINE)


def _wait_for_servers(client: Host, names: set[str]) -> None:
    """Wait until six requests in a row succeed and reach exactly these servers."""
    fetch = (
        "import urllib.request as r\n"
        "for _ in range(6):"
        f" print(r.urlopen('http://{VIP}/', timeout=2).read().decode())"
    )

    def is_served() -> bool:
        pages = client.run(["python3", "-c", fetch], check=False).stdout
        servers = re.findall(r"served by (\w+)", pages)
        return len(servers) == 6 and set(servers) == names

    wait_until(f"pages from {sorted(names)}", is_served, timeout=TIMEOUT, interval=1.0)


@contextmanager
def _machines(repository: Path) -> Iterator[tuple[dict[str, SystemdHost], Host]]:
    """Boot three Debian hosts and a client on one switch."""
    known = "\n".join(f"{NETWORK}.{101 + n} {name}" for n, name in enumerate(NAMES))
    with ExitStack() as stack:
        built = stack.enter_context(lab(0))
        hosts = {name: stack.enter_context(systemd_host(())) for name in NAMES}
        for number, (name, host) in enumerate(hosts.items(), start=101):
            built.plug_in(name, host.pid)
            host.write("/etc/hosts", f"127.0.0.1 localhost\n{known}\n")
            shell(host, f"hostname {name}; ip link set eth0 up")
            shell(host, f"ip address add {NETWORK}.{number}/24 dev eth0")
            shell(host, f"ip route add default via {NETWORK}.1")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: make_fresh(host, repository), hosts.values()))
        assert built.client is not None
        yield hosts, built.client
