"""Find the resources that cannot work under clusterd, such as the lock manager DLM."""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.config.diagnostic import Code
from clusterd.config.report import Report
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params
from clusterd.model.names import ResourceName
from clusterd.model.resource import Primitive

COROSYNC_HINT = "keep it under Pacemaker, or use the storage on one node at a time"

_TIEBREAKER = AgentName("ocf", "clusterd", "Tiebreaker")
_COROSYNC_AGENTS = {
    "controld": "runs the lock manager DLM",
    "o2cb": "connects OCFS2 to the lock manager DLM",
    "clvm": "runs clvmd with the lock manager DLM",
    "clvmd": "runs clvmd with the lock manager DLM",
    "cmirrord": "runs the log daemon of clustered LVM mirrors",
    "lvmlockd": "runs lvmlockd with the lock manager DLM",
}
_LOCKING_PARAMETERS = {
    ("fstype", "gfs2"): "mounts GFS2",
    ("fstype", "ocfs2"): "mounts OCFS2",
    ("vg_access_mode", "lvmlockd"): "uses lvmlockd",
    ("vg_access_mode", "clvmd"): "uses clvmd",
}


@dataclass(frozen=True, slots=True)
class Refusal:
    """Why a resource cannot run, and the alternative."""

    resource: ResourceName
    cause: str
    hint: str

    @property
    def text(self) -> str:
        """The resource and the cause."""
        return f"`{self.resource}` cannot run under clusterd: {self.cause}"


def refusals(configuration: Configuration) -> Iterator[Refusal]:
    """Yield the refused resources."""
    users = {
        each.name: what
        for each in configuration.primitives()
        if (what := _corosync_service(each))
    }
    # Without such a resource, the storage may use another lock manager.
    for name, what in lock_manager_users(configuration) if users else ():
        users[name] = f"{what} with the lock manager DLM"
    for name, what in users.items():
        yield Refusal(name, f"it {what}, which needs Corosync", COROSYNC_HINT)
    for each in configuration.primitives():
        if each.agent == _TIEBREAKER:
            cause = f"`{each.agent}` is not a resource agent"
            yield Refusal(each.name, cause, "set the cluster property `tiebreaker`")


def check_refused_agents(configuration: Configuration, report: Report) -> None:
    """Report the refused resources."""
    for each in refusals(configuration):
        at = report.span_of("resources", each.resource, "agent")
        report.finding(Code.UNKNOWN_AGENT, each.text, at, each.hint, was_allowed=True)


def lock_manager_users(
    configuration: Configuration,
) -> Iterator[tuple[ResourceName, str]]:
    """Yield the resources that need a cluster lock manager, and what they do."""
    for each in configuration.primitives():
        for params in possible_params(configuration, each):
            for (name, value), what in _LOCKING_PARAMETERS.items():
                if params.get(name, "").lower() == value:
                    yield each.name, what


def _corosync_service(primitive: Primitive) -> str | None:
    agent = primitive.agent
    if agent.type.removesuffix(".service") in ("dlm", "dlm_controld"):
        return _COROSYNC_AGENTS["controld"]
    return _COROSYNC_AGENTS.get(agent.type) if agent.standard == "ocf" else None
