"""Simulated resource agents: the duration and outcome of each operation."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName, ResourceName
from clusterd.model.result import ExitCode
from clusterd.model.status import REJOIN, REJOIN_IF
from clusterd.sim.rng import SeededRandom

ADDRESS = "ocf:clusterd:VIP"
"""Agent type whose resource is an address the guard holds (class kernel)."""
SERVICE = "ocf:sim:Service"
"""Agent type whose resource is of any other kind."""
_FAILING_ACTIONS = ("start", "promote", "monitor", "sync", "gate", "ungate")


class Kind(Enum):
    """What an active resource consists of. Its `stop` or a power cut ends any kind."""

    ADDRESS = "address"
    """The guard holds it."""
    PROCESS = "process"
    """SIGKILL ends it."""
    ROUTE = "route"
    """State without a process, which inspection does not see."""
    MOUNT = "mount"
    """A mounted block device, which inspection sees."""


class Behavior(Enum):
    """How an agent behaves."""

    NORMAL = "normal"
    SLOW = "slow"
    FAILING = "failing"
    """Start, promote, monitor and the calls of a proxy fail; stop works."""
    HANGING = "hanging"
    """The action takes effect but never returns, so it times out."""
    STOP_FAILING = "failing to stop"
    """Stop fails and has no effect."""
    STOP_HANGING = "hanging in stop"
    """Stop never returns and has no effect."""
    STUCK = "failing to demote and stop"
    """Neither has an effect."""
    DEGRADED = "degraded, also after its stop"
    """Stop has no effect, and exits with 190."""
    LEAKING = "leaving it behind in stop"
    """Stop reports success without an effect. Only for what inspection can see."""
    CRASHED = "crashed"
    """Monitor exits with 9; demote and stop fail and have no effect."""
    UNKILLABLE = "crashed and outlives SIGKILL"
    MISCONFIGURED = "misconfigured"
    """Start, monitor and stop exit with 6, and have no effect."""
    LYING = "lying"
    """Start and monitor report success without an effect.

    A monitor that falsely reports "stopped" or "unpromoted" is not simulated, because
    clusterd must trust that.
    """


_CRASHED = {"monitor": ExitCode.PROMOTED_FAILED.value, "demote": 1, "stop": 1}
_WITHOUT_EFFECT = {
    Behavior.STOP_FAILING: {"stop": 1},
    Behavior.STUCK: {"demote": 1, "stop": 1},
    Behavior.DEGRADED: {"stop": ExitCode.DEGRADED.value},
    Behavior.LEAKING: {"stop": 0},
    Behavior.MISCONFIGURED: dict.fromkeys(
        ("start", "monitor", "stop"), ExitCode.NOT_CONFIGURED.value
    ),
    Behavior.CRASHED: _CRASHED,
    Behavior.UNKILLABLE: _CRASHED,
}
"""The actions that do nothing, with their exit codes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Script:
    """The planned course of one agent run, in seconds from its start.

    `effect_at` is when the action takes effect, or None if it has none. `ends_at` is
    None if the agent hangs. A `status` other than 0 is its exit code in any case.
    """

    effect_at: float | None
    ends_at: float | None
    status: int = 0
    lies: bool = False
    """The agent reports success although the resource is not running."""


@dataclass(slots=True, kw_only=True)
class AgentCall:
    """One run of an agent whose action has several steps."""

    action: str
    act: Callable[[], None]
    """Applies the usual effect of the action."""
    deadline: float
    """When the last step must end, or else the run times out."""
    status: int = 0
    """The exit code of a failed step."""


class Agents:
    """Draws the script of each run.

    The nemesis sets behaviors per node and resource.
    """

    def __init__(self, rng: SeededRandom) -> None:
        self._rng = rng
        self._behaviors: dict[tuple[NodeName, ResourceName], Behavior] = {}
        self.needs: dict[tuple[NodeName, ResourceName], ResourceName] = {}
        """The resource that must still run when a teardown stops each of these."""

    def set_behavior(
        self, node: NodeName, name: ResourceName, behavior: Behavior
    ) -> None:
        """Set the behavior of the agent of `name` on `node`."""
        if behavior is Behavior.NORMAL:
            self._behaviors.pop((node, name), None)
        else:
            self._behaviors[node, name] = behavior

    def is_unkillable(self, node: NodeName, name: ResourceName) -> bool:
        """Return whether the resource's process outlives SIGKILL."""
        return self._behaviors.get((node, name)) is Behavior.UNKILLABLE

    def script(
        self, node: NodeName, name: ResourceName, action: str, timeout: float
    ) -> Script:
        """Return what the next run of `action` will do."""
        behavior = self._behaviors.get((node, name), Behavior.NORMAL)
        took = self._rng.between(0.004, 0.06)
        if action in ("start", "stop"):
            took *= self._rng.between(1.0, 5.0)
        if action in (REJOIN, REJOIN_IF):
            took = self._rng.between(0.05, 5.0)
            if self._rng.chance(0.1 if action == REJOIN else 0.5):
                return Script(effect_at=took / 2, ends_at=took, status=1)
        if behavior is Behavior.SLOW:
            took = self._rng.between(0.3, 0.9) * timeout
        effect_at = took * self._rng.between(0.2, 1.0)
        if behavior is Behavior.HANGING:
            return Script(effect_at=effect_at, ends_at=None)
        if (status := _WITHOUT_EFFECT.get(behavior, {}).get(action)) is not None:
            return Script(effect_at=None, ends_at=took, status=status)
        if behavior is Behavior.STOP_HANGING and action == "stop":
            return Script(effect_at=None, ends_at=None)
        if behavior is Behavior.LYING and action in ("start", "monitor"):
            return Script(effect_at=None, ends_at=took, lies=True)
        if behavior is Behavior.FAILING and action in _FAILING_ACTIONS:
            # A failed start may well have brought it up.
            leaves = action == "start" and self._rng.chance(0.3)
            done = effect_at if leaves else None
            return Script(effect_at=done, ends_at=took, status=1)
        return Script(effect_at=effect_at, ends_at=took)
