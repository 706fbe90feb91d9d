"""Hosts with a database and a writing client.

What the client saw, and which server follows which, is found without the manager.
"""

import contextlib
import signal
import subprocess
import sys
import time
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from scripts.lab.host import LabError
from scripts.lab.rack import call
from scripts.lab.topology import VIP
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import debian_hosts, use_package
from tests.lab.howto.page import TIMEOUT, shell

WRITER = Path(__file__).with_name("writer.py")
WRITES = 40
"""Acknowledgements in a row after which the database counts as serving."""
REJOIN_SECONDS = 90.0
"""How long a server gets to follow the primary by itself, before it is rebuilt."""
OPERATOR_SECONDS = 400.0
"""How long an outage lasts before an operator ends it; above Patroni's 300 s."""
_OWN_DISK = """
cp -a /var/lib/postgresql/15/. /lab/pg/$(hostname)
rm -r /var/lib/postgresql/15
ln -s /lab/pg/$(hostname) /var/lib/postgresql/15
"""
_EXT4 = """
truncate -s 1400M "$1/image"; mkfs.ext4 -q -m 0 "$1/image"
mount -o loop "$1/image" "$1"
"""


class Result(NamedTuple):
    outage: float
    """The longest time between two acknowledgements, in seconds."""
    lost: int
    """Acknowledged writes that the database no longer has."""
    manual: int
    """Servers that an operator had to rebuild, unlock or revive."""


class Site:
    def __init__(self, hosts, kind, manager):
        self.hosts, self.kind, self.manager = hosts, kind, manager
        self._log = hosts.rack.directory / "acknowledged"
        self._writer = None
        self._since, self._manual = 0.0, 0

    def start_writing(self):
        """Wait until the servers replicate, and start the client."""
        self.await_whole()
        shell(self.primary(), self.kind.create)
        command = [sys.executable, WRITER, self.kind.protocol, VIP]
        with self._log.open("w") as log:
            enter = self.hosts.rack.on_switch
            self._writer = subprocess.Popen([*enter, *command], stdout=log)
        self.await_service()
        self._since = time.monotonic()

    def close(self):
        if self._writer is not None:
            self._writer.kill()
            self._writer.wait()

    @contextlib.contextmanager
    def paused_writer(self):
        """Suspend the client, and provide the numbers of all acknowledged writes."""
        self._writer.send_signal(signal.SIGSTOP)
        try:
            yield set(self._writes(0.0))
        finally:
            self._writer.send_signal(signal.SIGCONT)

    def primary(self):
        """Return the one live host that takes the writes, or None."""
        if self.kind.serving_host and self._writer:  # It uses the writer's account.
            script = f"{self.kind.serving_host} || true"
            name = call(*self.hosts.rack.on_switch, "sh", "-c", script)
            return self.hosts.hosts.get(name.strip())
        return self.address_holder()

    def address_holder(self):
        """Return the one live host that has the address, or None."""
        alive = (each for each in self.hosts.rack.hosts if each.pid is not None)
        found = [e for e in alive if f" {VIP}/" in self._output(e, "ip -4 -o address")]
        return found[0] if len(found) == 1 else None

    def place_address(self, host):
        """Move the load balancer's address to a host."""
        if self.address_holder() is not host:
            shell(host, f"clusterctl move {self.kind.moves} {host.name} --wait")
        assert self.address_holder() is host
        self.await_service()

    def others(self, host):
        return [each for each in self.hosts.rack.hosts if each is not host]

    def await_service(self):
        since = time.monotonic()
        self._wait("acknowledged writes", lambda: len(self._writes(since)) >= WRITES)

    def await_service_or(self, remedy):
        """Wait for the manager to end an outage, and else do that as an operator."""
        since = time.monotonic()
        while len(self._writes(since)) < WRITES:
            if time.monotonic() > since + OPERATOR_SECONDS:
                remedy()
                self._manual += 1
                break
            time.sleep(1.0)
        self.await_service()

    def await_failed(self):
        """Return the seconds until the manager reports an outage, or has ended it."""
        since, host = time.monotonic(), self.hosts.hosts["n1"]
        self._wait(
            "the report",
            lambda: self.manager.is_failed(host) or len(self._writes(since + 1.0)) > 0,
        )
        return time.monotonic() - since

    def await_whole(self):
        """Wait until all replicas follow the primary, and it could fail over."""
        self._wait(
            "all replicas",
            lambda: self._is_whole() and self.manager.is_ready(self.hosts.hosts["n1"]),
            interval=2.5,  # Each look starts several programs.
        )

    def repair(self):
        """Rebuild the servers that do not come back as replicas."""
        with contextlib.suppress(LabError):
            wait_until(
                "the replicas",
                self._has_settled,
                timeout=REJOIN_SECONDS,
                interval=1.0,
                error=LabError,
            )
        self.await_service()
        self._wait("one host with the address", self.primary)
        for host in self.others(self.primary()):
            if not self._follows(host):
                self.manager.rebuild(host, self.kind.rebuild)
                self._manual += 1
        self.await_whole()

    def unlock(self, host):
        """Let the agent start the last primary, if it does not by itself."""
        if self.kind.lock:
            host.run("rm", self.kind.lock)
            self.manager.cleanup(host)
            self._manual += 1

    def result(self):
        """Return what has happened since the previous call."""
        self.await_service()
        writes = self._writes(self._since)
        result = Result(
            outage=max(b - a for a, b in pairwise([self._since, *writes.values()])),
            lost=len(writes.keys() - self.stored()),
            manual=self._manual,
        )
        self._since, self._manual = max(writes.values()), 0
        return result

    def seconds_served(self, since):
        """Count the seconds since a time in which a write was acknowledged."""
        return len({int(at - since) for at in self._writes(since).values()})

    def stored(self, address=VIP):
        """Return the numbers that the server at an address has."""
        read = self.kind.read.replace(VIP, address)
        return set(call(*self.hosts.rack.on_switch, "sh", "-c", read).split())

    def await_copies(self):
        """Wait until every server has what the primary has now, and return that."""
        wanted = self.stored()

        def are_complete():
            with contextlib.suppress(LabError):  # A replica may refuse while it loads.
                return all(
                    wanted <= self.stored(e.address) for e in self.hosts.rack.hosts
                )

        self._wait("the writes on all servers", are_complete)
        return wanted

    def boot(self, *hosts):
        for host in hosts:
            host.power_on()
        for host in hosts:
            host.await_boot()

    def _writes(self, since):
        lines = (each.split() for each in self._log.read_text().split("\n")[:-1])
        return {number: float(at) for at, number in lines if float(at) > since}

    def _is_whole(self):
        primary = self.primary()
        return (
            primary is not None
            and self._output(primary, self.kind.followers) == str(self.kind.servers - 1)
            and all(map(self._follows, self.others(primary)))
        )

    def _has_settled(self):
        """Tell whether each other server follows the primary, or never will."""
        if not self.kind.lock or (primary := self.primary()) is None:
            return self._is_whole()
        return all(
            self._follows(each) or each.path(self.kind.lock).exists()
            for each in self.others(primary)
        )

    def _follows(self, host):
        return self._output(host, f"{self.kind.is_follower} && echo yes") == "yes"

    def _output(self, host, script):
        try:
            return host.run("sh", "-c", script, timeout=10.0).strip()
        except (LabError, subprocess.TimeoutExpired):
            return ""

    def _wait(self, what, condition, interval=0.5):
        try:
            wait_until(
                what, condition, timeout=TIMEOUT, interval=interval, error=LabError
            )
        except LabError as error:
            alive = next(each for each in self.hosts.rack.hosts if each.pid is not None)
            error.add_note(self.manager.describe(alive))
            raise


@contextlib.contextmanager
def empty_site(directory, kind, manager, package=None, *, can_hang=False):
    """Boot the hosts with this checkout or a `package`; nothing is set up yet.

    With `can_hang`, each host has a file system /lab/pg/HOST that a fault can freeze.
    PostgreSQL's data is always there.
    """
    packages = [*kind.packages, *manager.packages]
    is_postgresql = kind.protocol == "postgresql"

    def prepare(rack):
        if package is not None:
            use_package(rack, package)
        # PostgreSQL gets a file system of its own, which a fault can fill.
        for host in rack.hosts if is_postgresql or can_hang else ():
            (disk := rack.shared / "pg" / host.name).mkdir(parents=True)
            call(
                *rack.on_switch, "mount", "-t", "tmpfs", "-o", "size=1500m", "pg", disk
            )
            if can_hang:
                call(*rack.on_switch, "sh", "-ec", _EXT4, "sh", disk)

    with debian_hosts(directory, packages, kind.servers, prepare) as hosts:
        if is_postgresql:
            hosts.on_all(_OWN_DISK)
        names = "".join(f"{each.address} {each.name}\n" for each in hosts.rack.hosts)
        hosts.on_all(f"echo '127.0.0.1 localhost\n{names}' >/etc/hosts")
        with contextlib.closing(Site(hosts, kind, manager)) as site:
            yield site


@contextlib.contextmanager
def running_site(directory, kind, manager, package=None, *, can_hang=False):
    """Provide a database that replicates, and to which the client writes."""
    kind = manager.adapt(kind)
    with empty_site(directory, kind, manager, package, can_hang=can_hang) as site:
        for names, script in kind.setup:
            site.hosts.on_all(script, names)
        manager.start(site.hosts, kind.configuration)
        site.start_writing()
        yield site
