"""The simulated operating system of one machine: processes, mounts and addresses."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from clusterd.executor.effects import RunAgent
from clusterd.model.names import NodeName, ResourceName
from clusterd.sim.agents import AgentCall, Agents, Kind
from clusterd.sim.clocks import Clock
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.freezer import Freezer
from clusterd.sim.ground_truth import GroundTruth
from clusterd.sim.rng import SeededRandom
from clusterd.sim.stop_records import MemoryStopRecords, RememberedStops


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """State that outlives daemon, guard and runner, but not a reboot."""

    node: NodeName
    loop: EventLoop
    clock: Clock
    rng: SeededRandom
    truth: GroundTruth
    agents: Agents
    kinds: Mapping[ResourceName, Kind]
    has_filter: bool
    kill_agents: Callable[[ResourceName], bool]
    """Kill the runner's agents of a resource; return whether there were any."""
    end_resource: Callable[[ResourceName], None]
    """End a resource on behalf of the guard, the teardown or a kernel timer."""
    on_failed_stop: Callable[[ResourceName], None]
    """Called when a stop of the teardown fails or times out."""
    log: Callable[[str], None]
    """Add a line to the trace."""
    on_agent: Callable[[RunAgent], None] = lambda _: None
    """Called just before an agent of the runner acts, or a monitor looks."""
    refuses: Callable[[RunAgent], bool] = lambda _: False
    """Whether the agent refuses a start or promotion, because of the data."""
    steps: Callable[[ResourceName, AgentCall], Iterator[float] | None] = lambda *_: None
    """The pauses between the steps of an action; None if it has only one step."""
    on_survivor: Callable[[], None] = lambda: None
    """Called when a process outlives the SIGKILL at the end of a lease."""
    reboot: Callable[[Sequence[str]], None] | None = None
    """Resets the machine for these resources; None without `--self-reset`."""
    unknown: set[int] = field(default_factory=set)
    """The activations whose process the node did not start, and cannot find."""
    kept: dict[ResourceName, float] = field(default_factory=dict)
    """Until when this host can reach each address that is cut off from the network."""
    records: MemoryStopRecords = field(default_factory=MemoryStopRecords)
    stops: RememberedStops = field(default_factory=RememberedStops)
    starved_for: list[str] = field(default_factory=list)
    """The resources whose stops keep the guard from feeding the watchdog."""
    kernel: Freezer = field(default_factory=Freezer)
    """Frozen while the whole machine is paused, and killed with its power."""

    def now(self) -> float:
        """Return the boot-time clock."""
        return self.clock.boot_time(self.loop.now)

    def after(self, delay: float, action: Callable[[], None]) -> None:
        """Run `action` in `delay` real seconds, or when the machine resumes."""
        self.loop.after(delay, lambda: self.kernel.do(action))

    def kind_of(self, name: ResourceName) -> Kind:
        """Return what a resource consists of."""
        return self.kinds.get(name, Kind.PROCESS)

    def is_active(self, name: ResourceName) -> bool:
        """Return whether a resource is active on this machine."""
        return self.truth.is_active(name, self.node)

    def is_usable(self, name: ResourceName) -> bool:
        """Return whether a program on this machine can reach a resource here."""
        return self.is_active(name) or self.now() < self.kept.get(name, 0.0)

    def has_process(self, name: ResourceName) -> bool:
        """Return whether a resource has a known process here, which is all of it."""
        activation = self.truth.activation(name, self.node)
        is_known = bool(activation) and activation not in self.unknown
        return is_known and self.kind_of(name) is Kind.PROCESS

    def is_killable(self, name: ResourceName) -> bool:
        """Return whether a resource is active here and SIGKILL would end it."""
        return self.has_process(name) and not self.agents.is_unkillable(self.node, name)

    def leftovers(self, name: ResourceName) -> tuple[str, ...]:
        """Return what the check after a stop sees of a resource."""
        kind = self.kind_of(name)
        is_mounted = kind is Kind.MOUNT and self.is_active(name)
        return (kind.value,) if is_mounted or self.has_process(name) else ()
