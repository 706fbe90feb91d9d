"""Data types for a resource agent's name (`ocf:PROVIDER:TYPE`) and its OCF metadata."""

from dataclasses import dataclass
from enum import Enum

RELOAD = "reload-agent"
"""The OCF 1.1 action that applies changed parameters without a restart."""
REPORT = "report"
"""clusterd's own action, which prints the columns of `resource show`."""


class Standard(Enum):
    """The agent's standard (resource class)."""

    OCF = "ocf"
    SYSTEMD = "systemd"
    LSB = "lsb"
    SERVICE = "service"
    FENCE = "fence"
    """A fence agent. Starting its resource checks that the device responds."""


@dataclass(frozen=True, slots=True, order=True)
class AgentName:
    """Standard, provider and type: `ocf:clusterd:VIP`.

    Only the `ocf` standard has a provider; for the others it is empty.
    """

    standard: str
    provider: str
    type: str

    def __str__(self) -> str:
        parts = [self.standard, self.provider, self.type]
        return ":".join(part for part in parts if part)

    @property
    def is_fence(self) -> bool:
        """Tell whether its resources are fence devices."""
        return self.standard == Standard.FENCE.value

    @property
    def script_path(self) -> str:
        """The path of an init script that is named by it, as `lsb:/opt/x`; else ""."""
        is_script = self.standard in (Standard.LSB.value, Standard.SERVICE.value)
        return self.type if is_script and self.type.startswith("/") else ""

    @property
    def pacemaker_class(self) -> str:
        """The standard under Pacemaker's name."""
        return "stonith" if self.is_fence else self.standard

    @property
    def is_remote_node(self) -> bool:
        """Tell whether this is `ocf:pacemaker:remote`, a remote node connection."""
        return (self.provider, self.type) == ("pacemaker", "remote")

    @staticmethod
    def canonical(text: str) -> str:
        """Translate Pacemaker's spellings `ocf::PROVIDER:TYPE` and `stonith:TYPE`."""
        if text.startswith("ocf::") and text.count(":") == 3:
            return text.replace("::", ":", 1)
        is_fence = text.startswith("stonith:fence_")
        return text.replace("stonith", "fence", 1) if is_fence else text

    @classmethod
    def parse(cls, text: str) -> "AgentName":
        """Read `ocf:PROVIDER:TYPE`, `PROVIDER:TYPE` (ocf) or `STANDARD:TYPE`.

        Raises ValueError with a message for the user.
        """
        parts = cls.canonical(text).split(":")
        if parts[0] in ("systemd", "service"):  # A unit name may have many colons.
            parts = [parts[0], ":".join(parts[1:])]
        if not all(parts) or len(parts) not in (2, 3):
            raise ValueError(
                f"agent name `{text}` does not have the form PROVIDER:TYPE or"
                " ocf:PROVIDER:TYPE"
            )
        if parts[0] in ("systemd", "lsb", "service", "fence"):
            # Template unit instances may contain colons: `systemd:tunnel@10:eth0`.
            return cls(parts[0], "", ":".join(parts[1:]))
        if len(parts) == 3:
            return cls(*parts)
        return cls("ocf", *parts)


SCRIPT = AgentName("ocf", "clusterd", "Script")
POSTGRESQL = AgentName("ocf", "clusterd", "PostgreSQL")
RABBITMQ = AgentName("ocf", "clusterd", "RabbitMQ")
REDIS = AgentName("ocf", "clusterd", "Redis")
VIP = AgentName("ocf", "clusterd", "VIP")
ALERT = AgentName("ocf", "clusterd", "Alert")
LINUX_HA_BRIDGE = AgentName("fence", "", "fence_legacy")
"""Pacemaker's fence agent that runs the Linux-HA plugin named by `plugin`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Parameter:
    """A parameter declared in an agent's metadata."""

    name: str
    kind: str = "string"
    default: str | None = None
    required: bool = False
    unique_group: str | None = None
    reloadable: bool = False
    private: bool = False
    summary: str = ""
    replaces: str = ""
    """A deprecated name that the agent also accepts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationAdvice:
    """Timeout and interval (seconds) an agent recommends for one of its actions."""

    name: str
    timeout: float
    interval: float = 0.0
    depth: int = 0
    role: str | None = None
    automatic: bool = False
    """For a fence agent's `on`: nodes must be unfenced before running resources."""
    on_target: bool = False
    """The action must run on the target node itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentMetadata:
    """The parsed output of an agent's `meta-data` action."""

    name: AgentName
    version: str = ""
    summary: str = ""
    description: str = ""
    parameters: tuple[Parameter, ...] = ()
    operations: tuple[OperationAdvice, ...] = ()
    release: str = ""
    """The release class that the agent declares, as a value of `Release`, or empty."""
    has_report: bool = False
    """The agent lists the action `report`, and declares that it is clusterd's."""

    @property
    def secret_parameters(self) -> tuple[str, ...]:
        """Names of the private parameters, including their deprecated names.

        `user` is left out: it is private only by Pacemaker's default, and messages
        need to name accounts.
        """
        private = (each for each in self.parameters if each.private)
        names = (name for each in private for name in (each.name, each.replaces))
        return tuple(name for name in names if name not in ("", "user"))

    def parameter(self, name: str) -> Parameter | None:
        """Return the parameter of that name, or None if the agent has none."""
        return next((each for each in self.parameters if each.name == name), None)

    def unique_groups(self) -> dict[str, list[str]]:
        """Return the parameters that are unique together, by group."""
        groups: dict[str, list[str]] = {}
        for each in self.parameters:
            if each.unique_group:
                groups.setdefault(each.unique_group, []).append(each.name)
        return groups

    def supports(self, operation: str) -> bool:
        """Tell whether the agent lists an action of that name."""
        return any(each.name == operation for each in self.operations)
