"""Real Pacemaker and clusterd clusters on which scenarios can be played."""

import contextlib
import select
import socketserver
import threading
import time
from pathlib import Path
from xml.etree.ElementTree import fromstring, tostring

from clusterd.api.client import LocalClient
from clusterd.config.cib.convert import import_cib
from clusterd.config.writer import write
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import (
    COROSYNC_UP,
    corosync_setup,
    debian_hosts,
    form_cluster,
)
from tests.lab.howto.page import shell
from tests.traces.scenarios import EMPTY_CIB, SCORES
from tests.traces.service import Service

AGENT = Path(__file__).with_name("Recorder")
TIMEOUT = 60.0
_PROPERTIES = """
crm_attribute -n stonith-enabled -v false
crm_attribute -n load-threshold -v 10000%
crm_attribute -n node-action-limit -v 16
crm_attribute -n pe-input-series-max -v 0
"""
"""On a busy machine, Pacemaker would otherwise run one action at a time."""


class _AgentHandler(socketserver.StreamRequestHandler):
    """Serves one run of `Recorder`."""

    def handle(self):
        lines = []
        while (line := self.rfile.readline().decode()) != ".\n":
            if not line:
                return  # A cancelled monitor.
            lines.append(line.rstrip("\n"))
        environment = dict(each.partition("=")[::2] for each in lines[1:])
        service = self.server.service
        call = service.begin(*lines[0].split(), environment)
        while not call.may_return:
            if select.select([self.connection], [], [], 0.02)[0]:
                service.kill(call)
                return
        with contextlib.suppress(BrokenPipeError):
            self.wfile.write(b"%d\n" % service.finish(call))


class _RealManager:
    """The part of `scenarios.Manager` that is the same for both products."""

    packages = ()
    quiet_time = 0.5
    """Seconds without a call, for the last result to reach the scheduler."""

    def __init__(self, hosts):
        self.service = Service()
        self._host = hosts.hosts["n1"]

    def reset(self, cib):
        self.service.record()
        self._remove_resources()
        for node, score in SCORES.items():
            self.set_score(node, score)
        self._configure(cib)
        self.until("the start of app", lambda: self.service.nodes_of("app"))
        self.settle()

    def run(self, seconds):
        time.sleep(seconds)

    def until(self, what, condition):
        wait_until(what, condition, timeout=TIMEOUT, describe=self._describe)

    def settle(self):
        def stays_idle():
            before = [each.ended for each in self.service.calls]
            if not all(before):
                return False
            time.sleep(self.quiet_time)
            return self._is_idle() and len(self.service.calls) == len(before)

        self.until("an idle cluster", stays_idle)


class Pacemaker(_RealManager):
    packages = ("pacemaker", "pacemaker-cli-utils")

    def __init__(self, hosts):
        super().__init__(hosts)
        hosts.on_all(
            "systemctl disable --now clusterd clusterd-drain\n"
            f"apt-get install -y {' '.join(self.packages)}\n{corosync_setup(hosts)}"
        )
        shell(self._host, COROSYNC_UP + _PROPERTIES)

    def change_constraints(self, cib):
        self._replace("constraints", cib)

    def set_score(self, node, score):
        attribute = f"crm_attribute -N {node} -l reboot -n master-db"
        is_in_cib = f'[ "$({attribute} -Gq)" = {score} ]'
        shell(self._host, f"until {is_in_cib}; do {attribute} -v {score}; done")

    def standby(self, node):
        shell(self._host, f"crm_attribute -N {node} -n standby -v on")

    def _configure(self, cib):
        parts = "".join(_section(each, cib) for each in ("resources", "constraints"))
        text = f"<configuration>{parts}</configuration>"
        self._host.run("cibadmin", "--modify", "--allow-create", "--xml-text", text)

    def _remove_resources(self):
        self._host.run("crm_resource", "--cleanup")  # A failed stop blocks.
        self._replace("constraints", EMPTY_CIB)
        self._replace("resources", EMPTY_CIB)
        shell(self._host, "crm_attribute -N n3 -n standby -v off")
        self.settle()

    def _replace(self, scope, cib):
        text = _section(scope, cib)
        self._host.run("cibadmin", "--replace", "--scope", scope, "--xml-text", text)

    def _is_idle(self):
        return "S_IDLE" in shell(self._host, 'crmadmin -S "$(crmadmin -Dq)" 2>&1')

    def _describe(self):
        return shell(self._host, "crm_mon -1 -A -r -f")


def _section(name, cib):
    root = fromstring(cib)  # noqa: S314  # The test's own text.
    return tostring(root.find(f"configuration/{name}"), encoding="unicode").strip()


class Clusterd(_RealManager):
    def __init__(self, hosts):
        super().__init__(hosts)
        form_cluster(hosts)
        client = LocalClient(str(self._host.path("/run/clusterd/api.sock")))
        self._request = lambda method, **args: client.request(method, args, TIMEOUT)

    def change_constraints(self, cib):
        self._configure(cib)

    def set_score(self, node, score):
        attribute = {"name": "master-db", "kind": "transient", "agent": "db"}
        self._request("attribute-set", node=node, value=str(score), **attribute)

    def standby(self, node):
        self._request("standby", nodes=[node])

    def _configure(self, cib):
        text = write(import_cib(cib.encode()).configuration)
        self._request("config-apply", text=text)

    def _remove_resources(self):
        self._request("cleanup")  # A failed stop blocks.
        self._configure(EMPTY_CIB)
        self._request("online", nodes=["n3"])
        self.settle()

    def _is_idle(self):
        return self._request("status")["activity"] == "stable"

    def _describe(self):
        return shell(self._host, "clusterctl status; clusterctl history | tail -n 40")


@contextlib.contextmanager
def running(kind, directory):
    """Provide an empty cluster of `Pacemaker` or `Clusterd`, with the agent."""
    with debian_hosts(directory, kind.packages) as hosts:
        hosts.on_all(f"install -D {AGENT} /usr/lib/ocf/resource.d/test/Recorder")
        manager = kind(hosts)
        path = str(hosts.rack.shared / "recorder")
        with socketserver.ThreadingUnixStreamServer(path, _AgentHandler) as server:
            server.service, server.daemon_threads = manager.service, True
            threading.Thread(target=server.serve_forever).start()
            try:
                yield manager
            finally:
                server.shutdown()
