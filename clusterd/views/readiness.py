"""Word the results of the readiness tests, for `apply`, `cluster health` and status."""

from collections.abc import Iterable, Sequence

from clusterd.state.findings import CLOSED_PORT_KIND, Finding
from clusterd.state.local.local_view import Link, Obstacle
from clusterd.state.local.readiness import (
    CLOSED_PORTS_LABEL,
    ListenerPort,
    Program,
    ProgramKind,
)

MANAGER_HINT = (
    "two managers disturb each other; stop and disable it as in"
    " docs/howto/take-over-a-vip.md"
)
_CLOSED_CAUSE = "connection attempts from other nodes are dropped or rejected"


def program_text(resource: str, parameter: str, program: Program) -> str:
    """Return the statement that a program is unusable, without the nodes."""
    if program.kind in (ProgramKind.USER, ProgramKind.INTERFACE):
        return f"resource `{resource}`: its `{parameter}` cannot be used"
    if program.kind is ProgramKind.SUBNET:
        return f"resource `{resource}`: clients may not reach its `{parameter}`"
    what = "agent" if program.kind is ProgramKind.AGENT else "the program in"
    what = "the unit in" if program.kind is ProgramKind.UNIT else what
    return f"resource `{resource}`: {what} `{parameter or program.name}` cannot be run"


def port_text(port: int, listener: ListenerPort | None) -> str:
    """Return the statement that a listener's port, or else the cluster's, is closed."""
    owner = listener.title if listener else "the cluster"
    return f"TCP port {port} of {owner} is closed"


def port_hint(port: int, firewall: str, *, is_listener: bool) -> str:
    """Return how to open a port, and for a listener how to end its test."""
    hint = {
        "firewalld": f"firewall-cmd --permanent --add-port={port}/tcp &&"
        " firewall-cmd --reload",
        "ufw": f"ufw allow {port}/tcp",
    }.get(firewall, "open it in the firewall")
    if is_listener:
        label = f"clusterctl node attr set NODE {CLOSED_PORTS_LABEL} {port}"
        hint += f"; if it is closed to the nodes on purpose: {label}"
    return hint


def port_findings(
    closed: Iterable[tuple[int, ListenerPort | None, bool]], firewall: str
) -> list[Finding]:
    """Return the findings for closed ports; None stands for the cluster.

    The third item tells whether the port has refused a client, which is an error.
    """
    return [
        Finding(
            CLOSED_PORT_KIND,
            listener.service if listener else "cluster",
            port_text(port, listener).replace("`", ""),
            _CLOSED_CAUSE,
            port_hint(port, firewall, is_listener=bool(listener)),
            is_error=refuses_clients,
        )
        for port, listener, refuses_clients in closed
    ]


def peer_port_finding(peer: str, port: int) -> Finding:
    """Return the finding that a running peer's cluster port is closed to this node."""
    return Finding(
        CLOSED_PORT_KIND,
        "cluster",
        f"TCP port {port} of {peer} is closed to the daemon",
        f"{peer} is running, but drops or rejects connection attempts",
        f"on {peer}: open it in the firewall",
    )


def tools_finding(problem: str) -> Finding:
    """Return the finding that agents cannot execute the `crm_*` commands."""
    return Finding(
        "host-tools-unusable",
        "agents",
        "agents cannot run crm_attribute and the other cluster commands",
        problem,
        "allow execution in clusterd's data directory or in its installation",
    )


def unconnected_obstacle(node: str, cluster: str, links: Sequence[Link]) -> Obstacle:
    """Describe a member that has not yet received the cluster's state."""
    down = [each for each in links if each.state == "down"]
    cause = "no member has connected to it"
    if down:
        cause = "it cannot reach " + ", ".join(
            f"{each.peer} at {each.address} ({each.trouble or 'no response'})"
            for each in down[:3]
        )
    ports = ", ".join(sorted({each.address.rpartition(":")[2] for each in links}))
    return Obstacle(
        cause="links",
        check="links",
        text=f"{node} has joined cluster {cluster}, but has not received its state:"
        f" {cause}",
        hint=f"open TCP port {ports or 7447} on every node, this one included; clusterd"
        " then continues by itself",
        cluster=cluster,
    )
