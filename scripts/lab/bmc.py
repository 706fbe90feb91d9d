"""Simulated BMCs for the lab's nodes: OpenIPMI's `ipmi_sim`, on the client host.

`ipmi_sim` passes each power request to `bmc_chassis`, which appends it to a file. A
thread outside all hosts executes the requests in order.
"""

import threading
from collections.abc import Callable
from pathlib import Path

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import NETWORK

SIMULATOR = Path("/usr/bin/ipmi_sim")
CHASSIS = Path(__file__).with_name("bmc_chassis")
USER, PASSWORD = "fencer", "lab-only"
_POLL_INTERVAL = 0.02
_LAN = """\
name "{name}"
set_working_mc 0x20
startlan 1
  addr {address} 623
  priv_limit admin
  allowed_auths_admin md5
  guid {number:032x}
endlan
chassis_control "{chassis} {directory}"
user 2 true "{user}" "{password}" admin 10 md5
"""
_COMMANDS = """\
mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
"""


def prepare_simulator(
    directory: Path, name: str, address: str, number: int
) -> list[str]:
    """Create `directory` with the files of a BMC; return the command that runs it."""
    directory.mkdir()
    (directory / "requests").touch()
    (directory / "power").write_text("1")
    lan, commands = directory / "lan.conf", directory / "commands"
    lan.write_text(
        _LAN.format(
            name=name,
            address=address,
            number=number,
            chassis=CHASSIS,
            directory=directory,
            user=USER,
            password=PASSWORD,
        )
    )
    commands.write_text(_COMMANDS)
    words = (SIMULATOR, "-n", "-c", lan, "-f", commands, "-s", directory)
    return [str(each) for each in words]


class Bmc:
    """The BMC of one node; `on_switched` gets "off" or "on" after each change."""

    def __init__(
        self, cluster: Cluster, node: Host, on_switched: Callable[[str], None]
    ) -> None:
        """Start the simulator, with the node's power on."""
        assert cluster.lab.client is not None, "a lab that is up has a client"
        self._cluster, self._client, self._node = cluster, cluster.lab.client, node
        self._on_switched = on_switched
        self.address = f"{NETWORK}.{210 + node.number}"
        self.off_delay = 0.0
        """Seconds between an accepted power-off request and the loss of power."""
        self.can_power_on = True
        self._directory = cluster.lab.directory / f"bmc-{node.name}"
        self._start_simulator()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def device(self, **params: str) -> dict[str, object]:
        """Return the configuration of a fence device for this BMC."""
        login = {"username": USER, "password": PASSWORD, "lanplus": "1", "cipher": "3"}
        own = {"ip": self.address, "pcmk_host_list": self._node.name}
        return {"agent": "fence:fence_ipmilan", "params": login | own | params}

    def set_reachable(self, *, is_reachable: bool) -> None:
        """Add or remove the BMC's address."""
        verb = "add" if is_reachable else "del"
        self._client.run(["ip", "addr", verb, f"{self.address}/32", "dev", "eth0"])

    def power_on(self) -> None:
        """Boot the node, as its power button would."""
        if not self._node.is_up:
            self._record("on")
            self._node.power_on()
            self._cluster.launch(self._node)

    def power_off(self) -> None:
        """Switch the node off; the BMC keeps running and reports that."""
        self._node.power_off()
        self._record("off")

    def stop(self) -> None:
        """Stop executing requests; the simulator ends with the lab."""
        self._stopping.set()
        self._thread.join()

    def _start_simulator(self) -> None:
        node = self._node
        words = prepare_simulator(self._directory, node.name, self.address, node.number)
        self.set_reachable(is_reachable=True)
        self._client.spawn(words, self._directory / "log")

    def _serve(self) -> None:
        with (self._directory / "requests").open() as requests:
            while not self._stopping.wait(_POLL_INTERVAL):
                wanted = requests.readline().strip()
                if wanted == "1" and self.can_power_on:
                    self.power_on()
                elif wanted == "0" and self._node.is_up:
                    self._stopping.wait(self.off_delay)
                    self.power_off()

    def _record(self, state: str) -> None:
        self._on_switched(state)
        new = self._directory / "power.new"
        new.write_text("1" if state == "on" else "0")
        new.replace(self._directory / "power")
