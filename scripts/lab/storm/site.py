"""The storm's cluster: the Debian package on hosts with systemd."""

import base64
import contextlib
import http.client
import json
import os
import shlex
import shutil
import socket
import subprocess
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import cast

import yaml

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Fault, Json
from clusterd.model.drain import SERVICE_STOP
from scripts.lab import power_switch
from scripts.lab.address_observer import socket_in
from scripts.lab.forming import form_on_rack
from scripts.lab.host import LabError
from scripts.lab.rack import NETWORK, Host, Rack, call
from scripts.lab.storm import postgres, workload
from scripts.lab.storm.commands import INPUT
from scripts.lab.storm.observer import Observer
from scripts.lab.storm.verdicts import OutageWatch
from scripts.lab.storm.workload import NODES, PAIR, REMOTE, VOTERS, Tree

_SOCKET = "/run/clusterd/api.sock"
DASHBOARD_NODE = VOTERS[0]
_DASHBOARD = ("127.0.0.1", 7440)
_INSTALL = """
rm -f /usr/sbin/policy-rc.d
dpkg --install --no-triggers --force-unsafe-io /lab/clusterd.deb
"""
"""Without triggers: man-db's takes longer than all the rest."""
_FIRST_SECRET = f"TOKEN={workload.FIRST_LABEL}"
_COMMAND_TIMEOUT = 120.0


class Site:
    """Three voters and a remote member, or a pair, with observer and power switch."""

    def __init__(self, rack: Rack, observer: Observer, pair: str = "") -> None:
        self.pair = pair
        """One of `workload.PAIR_KINDS`; empty for four nodes."""
        self.voters = PAIR if pair else VOTERS
        self.rack = rack
        self.observer = observer
        self.hosts = {each.name: each for each in observer.hosts}
        """The hosts that run resources: all but a witness."""
        self.postgres: postgres.Postgres | None = None
        self.outage = OutageWatch()
        self.fenced: list[str] = []
        self.impaired: set[str] = set()
        """The nodes that have a fault now; requests avoid them."""
        self._committed: tuple[int, Tree] = (0, {})
        self._web_token = ""
        self.secrets = {_FIRST_SECRET}
        """The values that the secret may have on a host. A `secret set` that fails
        may still take effect, and is repeated."""
        self.is_rotating = False
        """A CA rotation has begun and is not acknowledged; it too is repeated."""

    def start_command(self, node: str, line: str, text: str) -> subprocess.Popen[str]:
        """Start `clusterctl` on a node, with `text` as its input file and stdin."""
        # A command without input must not replace that of one that is running.
        file = self.rack.shared / Path(INPUT).name if text else Path(os.devnull)
        file.write_text(text)
        enter = self.hosts[node].nsenter_command()
        with file.open() as stdin:
            return subprocess.Popen(
                [*enter, "/usr/bin/clusterctl", *shlex.split(line)],
                env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"},
                stdin=stdin,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,
            )

    def ctl(
        self,
        line: str,
        text: str = "",
        node: str = VOTERS[0],
        *,
        may_fail: bool = False,
    ) -> str:
        """Run a `clusterctl` command, and return its output."""
        process = self.start_command(node, line, text)
        output = process.communicate(timeout=_COMMAND_TIMEOUT)[0]
        if process.returncode and not may_fail:
            raise LabError(f"clusterctl {line}: exit {process.returncode}: {output}")
        return output

    def ask(self, node: str, method: str, **args: Json) -> Tree:
        """Send an API request to one node. Raises ApiError."""
        client = LocalClient(str(self.hosts[node].path(_SOCKET)))
        return cast("Tree", client.request(method, args))

    def request(self, method: str, args: Mapping[str, Json] | None = None) -> Json:
        """Send an API request to the first healthy voter that answers."""
        refusal = ApiError(Fault(code="E-UNREACHABLE", text="no voter is healthy"))
        for node in self.voters:
            try:
                if node not in self.impaired:
                    return self.ask(node, method, **(args or {}))
            except ApiError as error:
                refusal = error
        raise refusal

    def read(self, method: str, **args: Json) -> Tree:
        """Return a document from the first healthy voter that answers."""
        return cast("Tree", self.request(method, args))

    def dashboard(self) -> str:
        """Return the dashboard's first page, or "" if it does not answer."""
        if (pid := self.hosts[DASHBOARD_NODE].pid) is None:
            return ""
        client = http.client.HTTPConnection(*_DASHBOARD)
        try:
            client.sock = socket_in(pid, socket.AF_INET, socket.SOCK_STREAM, 0)
            client.sock.settimeout(5.0)
            client.sock.connect(_DASHBOARD)
            headers = {"Authorization": f"Bearer {self._web_token}"}
            client.request("GET", "/", headers=headers)
            return client.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return ""
        finally:
            client.close()

    @property
    def last_committed(self) -> Tree:
        """What `committed` has read last, for times without quorum."""
        return self._committed[1]

    def committed(self) -> Tree:
        """Return what administrators have set, in the form of `Step.changes`."""
        status = self.read("status")
        # Only after a commit, because each of these requests is logged.
        if self._committed[0] != status["index"]:
            self._committed = (status["index"], self._read_committed(status))
        return {
            **self._committed[1],
            "nodes": tuple(self.hosts),
            "secrets": self.secrets,
            "is_rotating": self.is_rotating,
        }

    def _read_committed(self, status: Tree) -> Tree:
        config = self.read("config-show")
        file = self.read("file-get", name=workload.MANAGED_FILE)
        attributes: Tree = {}
        for each in self.read("attributes", kind="permanent")["attributes"]:
            attributes.setdefault(each["node"], {})[each["name"]] = each["value"]
        return {
            "version": config["version"],
            "config": yaml.load(config["text"], yaml.CSafeLoader),
            "holds": {_hold_name(e): _hold_value(e) for e in status["holds"]},
            "file": base64.b64decode(file["content"]).decode(),
            "attributes": attributes,
            "timing": status["timing"],
        }

    def switch_power(self, _feed: str, action: str, node: str) -> int:
        """Execute a request of the fence agent."""
        if action == "status" and self.hosts[node].pid is None:
            return power_switch.OFF
        if action == "off":
            self.fenced.append(node)
            self.hosts[node].power_off()
        return power_switch.DONE

    def install(self, package: Path) -> None:
        """Boot the hosts and install the package on them."""
        shared = self.rack.shared
        shutil.copy(package, shared / "clusterd.deb")
        units = (
            f"{each}.service" for each in (workload.SLOW_UNIT, workload.DEPOT_UNIT)
        )
        files = {
            workload.SERVICE.split()[-1]: Path(__file__).with_name("service.py"),
            **{f"/etc/systemd/system/{e}": Path(__file__).with_name(e) for e in units},
            "/usr/sbin/fence_lab": power_switch.AGENT,
        }
        for path, source in files.items():
            target = shared / f"image{path}"
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, target)
        if self.postgres:
            self.postgres.add_disks()
        (shared / "install").write_text(
            f"echo 'd {workload.DATABASES}' >/etc/tmpfiles.d/storm.conf\n"
        )
        call(
            *self.rack.on_switch,
            "ip",
            "address",
            "add",
            f"{NETWORK}.1/24",
            "dev",
            "br0",
        )
        with ThreadPoolExecutor() as pool:
            for host in self.rack.hosts:
                host.power_on()
            list(pool.map(_install_package, self.rack.hosts))

    def form(self, *, timing: str, has_fencing: bool) -> None:
        """Create the cluster and apply the first configuration."""
        form_on_rack(
            [self.hosts[each] for each in self.voters],
            "--cluster=storm",
            *([f"--timing={timing}"] if timing else []),
            remotes=[] if self.pair else [self.hosts[REMOTE]],
            witnesses=self.rack.hosts[len(self.hosts) :],
        )
        self.hosts[DASHBOARD_NODE].run("systemctl", "enable", "--now", "clusterd-web")
        self.ctl("user create observer --role read")
        token = self.ctl("user token observer -o json")
        self._web_token = json.loads(token)["token"]
        self.ctl(f"secret set {workload.SECRET}", _FIRST_SECRET)
        config = workload.first_configuration()
        if self.pair:
            config = workload.pair_configuration(self.pair)
            (self.rack.shared / Path(workload.SHARE).name).mkdir()
        if self.postgres:
            self.ctl(f"secret set {postgres.SECRET}", _FIRST_SECRET)
            self.postgres.start()
            self.postgres.add_to(config)
        if has_fencing:
            config["cluster"].setdefault("properties", {})["fencing-action"] = "off"
            config["resources"]["power"] = {
                "agent": "fence:fence_lab",
                "params": {
                    "switch": "/lab/power",
                    "feed": "mains",
                    "pcmk_host_list": " ".join(self.hosts),
                    # Without it, two nodes of equal priority switch each other off.
                    **({"pcmk_delay_base": "n1:3s"} if self.pair else {}),
                },
            }
        self.ctl(f"config apply {INPUT} --yes", yaml.safe_dump(config, sort_keys=False))
        self.ctl(
            f"file install {INPUT} {workload.MANAGED_FILE} --resource page",
            workload.FIRST_LABEL,
        )


def _install_package(host: Host) -> None:
    host.await_boot()
    host.run("setsid", "--wait", "sh", "-ec", _INSTALL, timeout=300.0)


def _hold_value(hold: Tree) -> object:
    return SERVICE_STOP if hold["message"] == SERVICE_STOP else True


def _hold_name(hold: Tree) -> str:
    # A drained server is POOL/NODE:PORT.
    server = hold.get("server", "").rpartition("/")[2].partition(":")[0]
    return " ".join(
        filter(None, (hold["kind"], hold["resource"], server or hold["node"]))
    )


@contextlib.contextmanager
def running_site(
    directory: Path,
    package: Path,
    *,
    timing: str,
    has_fencing: bool,
    has_postgres: bool,
    pair: str = "",
) -> Iterator[Site]:
    """Provide a new cluster. Afterwards `directory` has the journals of its hosts."""
    with contextlib.ExitStack() as stack:
        count = len(PAIR if pair else NODES)
        rack = stack.enter_context(Rack(directory, hosts=count + (pair == "witness")))
        observer = Observer(rack, count, allows_two_holders=pair == "available")
        stack.callback(observer.stop)
        site = Site(rack, observer, pair)
        if has_postgres:
            site.postgres = postgres.Postgres(rack, site.voters)
            stack.callback(site.postgres.stop)
        server = power_switch.FenceServer(rack.shared / "power", site.switch_power)
        stack.callback(server.stop)
        site.install(package)
        site.form(timing=timing, has_fencing=has_fencing or pair == "fence")
        yield site
