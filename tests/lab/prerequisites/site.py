"""A cluster on the installed package, whose services are broken side by side."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import yaml

from clusterd.api.client import ApiError, LocalClient
from scripts.lab.forming import form_on_rack
from scripts.lab.rack import call
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import debian_hosts, use_package
from tests.lab.howto.page import TIMEOUT, shell
from tests.lab.prerequisites.observers import SWITCH, Client, WebServer, enter_network

_WEBHOOK_PORT = 9000
_PAGER = {
    "agent": "clusterd:Alert",
    "params": {"events": "incidents", "url": f"http://{SWITCH}:{_WEBHOOK_PORT}/"},
}


class Site:
    """The hosts, a client for each service, the alerts, and the latest `status`."""

    def __init__(self, hosts, services, stack):
        self.hosts, self.rack, self.stack = hosts, hosts.rack, stack
        self.services = services
        self.clients = {each.name: Client(each.client) for each in services}
        self.status = {"health": "UNKNOWN", "problems": []}
        self.stopping = threading.Event()
        self.threads = stack.enter_context(
            ThreadPoolExecutor(
                max_workers=64,
                initializer=enter_network,
                initargs=(self.rack.switch_pid,),
            )
        )
        """They are in the switch's network."""
        stack.callback(self.stopping.set)
        self.messages = self.serve(_WEBHOOK_PORT).messages
        self._reader = self.rack.hosts[1]

    def serve(self, port, certificate=None):
        """Start a web server on the switch."""
        server = self.threads.submit(WebServer, port, certificate).result()
        self.stack.callback(server.close)
        return server

    def start(self, timing):
        """Form the cluster, and wait until all clients are served."""
        first = self.rack.hosts[0]
        names = "".join(f"{each.address} {each.name}\n" for each in self.rack.hosts)
        self.hosts.on_all(f"printf '127.0.0.1 localhost\n{names}' >/etc/hosts")
        for service in self.services:
            self.hosts.on_all(service.setup, service.nodes)
        voters, remotes = self.rack.hosts[:3], self.rack.hosts[3:]
        form_on_rack(voters, "--cluster=prod", f"--timing={timing}", remotes=remotes)
        for service in self.services:
            for name, command in service.secrets.items():
                shell(first, f"{command} | clusterctl secret set {name}")
        first.path("/srv/site.yaml").write_text(yaml.safe_dump(self._configuration()))
        shell(first, "clusterctl config apply site.yaml --yes")
        self.threads.submit(self._read_status)
        for client in self.clients.values():
            self.threads.submit(client.run, self.stopping)

    def _configuration(self):
        found = {"resources": {"pager": _PAGER}, "constraints": {}}
        for service in self.services:
            for section, entries in service.configuration.items():
                if section != "constraints":
                    found[section] = found.get(section, {}) | entries
                    continue
                for kind, added in entries.items():
                    found[section].setdefault(kind, []).extend(added)
        return found

    def _read_status(self):
        while not self.stopping.wait(1.5):
            alive = [each for each in self.rack.hosts if each.pid is not None]
            if self._reader not in alive:
                self._reader = alive[0]
            with contextlib.suppress(ApiError):
                socket = self._reader.path("/run/clusterd/api.sock")
                self.status = LocalClient(str(socket)).request("status", {})

    def problems(self, service):
        """Return the problems of `status` that name a service."""
        return [
            each
            for each in self.status["problems"]
            if names(each, service) and not each.get("planned")
        ]

    def holder(self, service):
        """Return the host that has the service's address; None unless one has it."""
        if not service.address:
            return self.rack.hosts[0]
        found = [
            host
            for host in self.rack.hosts
            if host.pid is not None
            and f"-- {service.address}\n"
            in host.path("/proc/1/net/fib_trie").read_text()
        ]
        return found[0] if len(found) == 1 else None

    def is_served(self, service, since):
        return self.clients[service.name].served_at > since

    def wait(self, what, condition, timeout=TIMEOUT):
        def is_over():
            assert not self.stopping.is_set(), "the run was interrupted"
            return condition()

        return wait_until(what, is_over, timeout=timeout, interval=1.0)

    def pause(self, seconds):
        end = time.monotonic() + seconds
        self.wait("the end of a pause", lambda: time.monotonic() > end, seconds + 5)


def names(problem, service):
    return service.name in f"{problem['what']} {problem['text']}"


@contextlib.contextmanager
def running_site(directory, package, services, timing="default"):
    """Yield a site that is starting these services."""

    def prepare(rack):
        use_package(rack, package)

    count = len({"n1", "n2", "n3"}.union(*(each.nodes for each in services)))
    packages = {name for each in services for name in each.packages}
    with contextlib.ExitStack() as stack:
        hosts = stack.enter_context(debian_hosts(directory, packages, count, prepare))
        call(*hosts.rack.on_switch, "ip", "link", "set", "lo", "up")
        site = Site(hosts, services, stack)
        for service in services:
            service.prepare(site)
        site.start(timing)
        yield site
