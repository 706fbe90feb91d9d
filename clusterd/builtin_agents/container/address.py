"""Manage a container's floating IP address by calling the VIP agent.

The address is therefore leased, announced and released like any other VIP.
"""

from clusterd.host.interpreter import PYTHON
from clusterd.ocf.call import META, RESKEY, Call
from clusterd.ocf.faults import BadArguments, Failed, NotConfigured

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from clusterd.builtin_agents.vip.addresses import RoutingDomain
    from clusterd.netlink.route import InterfaceAddress

_REASON = "ocf-exit-reason:"


class ContainerAddress:
    """The address `ip`. `agent` is the path of VIP, which gets `prefix` and `nic`."""

    def __init__(
        self, call: Call, agent: str, *, ip: str, prefix: int, nic: str
    ) -> None:
        self._call = call
        self._agent = agent
        self._ip = ip.partition("/")[0]
        self._parameters = {"ip": ip, "prefix": str(prefix or ""), "nic": nic}

    def acquire(self) -> None:
        """Add the address. Raises Failed, or BadArguments if no interface matches."""
        self._run("start")

    def release(self) -> None:
        """Remove the address, if it is present."""
        self._run("stop")

    def adopt(self) -> None:
        """Put the address under the lease if it is up without one."""
        from clusterd.netlink.route import IFA_PERMANENT  # noqa: PLC0415  # See `_locate`.

        is_leased = self._call.environment.get("CLUSTERD_GUARD")
        if is_leased and any(each.flags & IFA_PERMANENT for each in self._locate()[1]):
            self._run("monitor")

    @property
    def is_present(self) -> bool:
        """Whether the address is on this node."""
        return bool(self._locate()[1])

    def check(self) -> str:
        """Return why the address is unreachable; empty if it is usable."""
        network, present = self._locate()
        if not present:
            return f"container address {self._ip} is not configured on this node"
        link = network.link(present[0].index)
        return (
            ""
            if link.is_operational
            else f"interface {link.name} is down or has no carrier"
        )

    def _locate(self) -> "tuple[RoutingDomain, list[InterfaceAddress]]":
        from clusterd.builtin_agents.vip.addresses import RoutingDomain  # noqa: PLC0415  # 5 ms; few need it.
        from clusterd.netlink.route import RouteSocket, parse_ip  # noqa: PLC0415  # As above.

        network = RoutingDomain(RouteSocket(), nic=self._parameters["nic"])
        return network, network.find(parse_ip(self._ip))

    def _run(self, action: str) -> None:
        from clusterd.ocf.command import run_command  # noqa: PLC0415  # 10 ms.

        seconds = self._call.remaining(reserve=1.0)
        # The `python3` in PATH need not be the one for which clusterd is installed.
        command = [*PYTHON, self._agent, action]
        result = run_command(command, seconds, environment=self._environment(seconds))
        if not result.status:
            return
        known = {each.code: each for each in (BadArguments, NotConfigured)}
        kind = known.get(result.status, Failed)
        raise kind(result.output.rpartition(_REASON)[2].strip())

    def _environment(self, seconds: float) -> dict[str, str]:
        """Return our environment with the parameters replaced by those of VIP."""
        kept = {
            name: value
            for name, value in self._call.environment.items()
            if not name.startswith(RESKEY) or name.startswith(META)
        }
        given = {RESKEY + name: value for name, value in self._parameters.items()}
        return {**kept, **given, f"{META}timeout": str(int(seconds * 1000))}
