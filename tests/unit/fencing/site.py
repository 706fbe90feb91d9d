"""A test site: fake power switches and virtual time around a real `Fencer`.

A switch responds after `seconds`, with the results set by `Site.script` or else
according to the power state. Unit and property tests share it.
"""

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device import Device, HostCheck
from clusterd.fencing.effects import CallAgent, Effect, Finished, KillAgent, LogNote
from clusterd.fencing.inputs import AgentFinished, Configure, Input, Peers, Submit, Wake
from clusterd.fencing.machine import Fencer
from clusterd.fencing.request import Entry, Origin, Request
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Level, Topology
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.random_source import RandomSource

DONE = Answer(status=0)
OFF = Answer(status=2)
REFUSED = Answer(status=1, stderr="refused")
MUTE = None
"""No answer at all: the call hangs until its limit."""

ALL = frozenset({"on", "off", "reboot", "status", "monitor"})


def _lowest(sides: int) -> int:
    assert sides > 0
    return 0


def node(number: int) -> NodeName:
    """Return `node1`, `node2` ..."""
    return NodeName(f"node{number}")


NODES = frozenset(node(each) for each in range(1, 5))


def switch(
    name: str,
    *,
    actions: Iterable[str] = ALL,
    check: HostCheck = HostCheck.NONE,
    **more: object,
) -> Device:
    """Return a device that can fence every node and supports all actions."""
    build: Callable[..., Device] = Device
    return build(
        name=ResourceName(name),
        agent="fence_test",
        actions=frozenset(actions),
        check=check,
        **more,
    )


def level(index: int, *devices: str, of: int = 1) -> Level:
    """Return a level of one node."""
    names = tuple(ResourceName(each) for each in devices)
    return Level(index=index, devices=names, node=node(of))


def request(
    number: str = "r1",
    *,
    target: int = 1,
    action: FenceAction = FenceAction.REBOOT,
    origin: Origin = Origin.CLUSTER,
    delay: float = 0.0,
    only: str | None = None,
) -> Request:
    """Return a request of the coordinator."""
    return Request(
        number=number,
        target=node(target),
        action=action,
        requested_by="node2",
        reason="it is silent",
        origin=origin,
        delay=delay,
        only=only,
    )


@dataclass
class Site:
    """Feeds the fencer and performs its effects in virtual time."""

    devices: tuple[Device, ...] = ()
    levels: tuple[Level, ...] = ()
    settings: Settings = field(default_factory=Settings)
    alive: tuple[int, ...] = (2, 3)
    seconds: float = 1.0
    scripts: dict[tuple[str, FenceAction], deque[Answer | None]] = field(
        default_factory=dict
    )
    listing: str = ""
    attributes: dict[NodeName, dict[str, str]] = field(default_factory=dict)
    rng: RandomSource = field(default=_lowest)

    def __post_init__(self) -> None:
        """Configure the fencer and its peers."""
        self.now = 100.0
        self.fencer = Fencer("7", self.rng)
        self.calls: list[CallAgent] = []
        self.times: list[float] = []
        self.finished: list[Finished] = []
        self.finished_at: list[float] = []
        self.killed: list[KillAgent] = []
        self.notes: list[str] = []
        self.crowded = False
        """Whether a device was ever called while it was busy."""
        self.answered: list[tuple[CallAgent, Answer]] = []
        self.powered: dict[NodeName | None, bool] = {}
        self.pending: list[tuple[float, CallAgent, Answer]] = []
        self.feed(self.configuration())
        self.set_alive(*self.alive)

    def configuration(self, nodes: frozenset[NodeName] = NODES) -> Configure:
        """Return what the fencer is told."""
        return Configure(
            devices=self.devices,
            topology=Topology(self.levels, self.attributes),
            settings=self.settings,
            nodes=nodes,
        )

    def script(self, device: str, action: FenceAction, *answers: Answer | None) -> None:
        """Let the next calls of this action end so; MUTE hangs."""
        self.scripts[device, action] = deque(answers)

    def set_alive(self, *numbers: int) -> None:
        """Set the nodes that can run agents."""
        self.feed(Peers(alive=frozenset(node(each) for each in numbers), here=node(2)))

    def submit(self, asked: Request | None = None) -> None:
        """Request a fencing."""
        self.feed(Submit(request=asked if asked is not None else request()))

    def feed(self, what: Input) -> None:
        """Hand in one input and perform the effects."""
        for effect in self.fencer.handle(what, self.now):
            self._perform(effect)

    def run(self, until: float = float("inf")) -> None:
        """Let time pass until nothing is due any more, or until an instant."""
        while (coming := self._next()) is not None and coming <= until:
            self.now = max(self.now, coming)
            self._step()
        if until != float("inf"):
            self.now = max(self.now, until)

    def result(self) -> Entry:
        """Return how the only fencing ended."""
        assert len(self.finished) == 1, self.finished
        return self.finished[0].entry

    def call_names(self) -> list[str]:
        """Return the calls as `device action`, in order."""
        return [f"{each.device} {each.instruction.action.value}" for each in self.calls]

    def succeeded(self) -> bool:
        """Return whether the only fencing succeeded."""
        return self.result().state is FencingState.SUCCEEDED

    def _next(self) -> float | None:
        times = [each[0] for each in self.pending]
        deadline = self.fencer.deadline()
        if deadline is not None:
            times.append(deadline)
        return min(times, default=None)

    def _step(self) -> None:
        for entry in sorted(self.pending, key=lambda each: each[0]):
            at, call, answer = entry
            if at <= self.now:
                self.pending.remove(entry)
                self._act(call, answer)
                self.answered.append((call, answer))
                self.feed(AgentFinished(run=call.run, answer=answer))
                return
        self.feed(Wake())

    def _act(self, call: CallAgent, answer: Answer) -> None:
        if answer.status == 0:
            match call.instruction.action:
                case FenceAction.OFF:
                    self.powered[call.target] = False
                case FenceAction.ON | FenceAction.REBOOT:
                    self.powered[call.target] = True
                case _:
                    pass

    def _perform(self, effect: Effect) -> None:
        match effect:
            case CallAgent():
                busy = [e[1] for e in self.pending if e[1].device == effect.device]
                self.crowded = self.crowded or bool(busy)
                self.calls.append(effect)
                self.times.append(self.now)
                self._answer_later(effect)
            case KillAgent():
                self.killed.append(effect)
                self.pending = [e for e in self.pending if e[1].run != effect.run]
            case Finished():
                self.finished.append(effect)
                self.finished_at.append(self.now)
            case LogNote(note=note):
                self.notes.append(f"{note.name}: {note.text}")

    def _answer_later(self, call: CallAgent) -> None:
        action = call.instruction.action
        script = self.scripts.get((call.device, action))
        answer = script.popleft() if script else self._natural(call)
        if answer is MUTE or self.seconds > call.timeout:
            late = Answer(timed_out=True, duration=call.timeout)
            self.pending.append((self.now + call.timeout, call, late))
        else:
            self.pending.append((self.now + self.seconds, call, answer))

    def _natural(self, call: CallAgent) -> Answer:
        match call.instruction.action:
            case FenceAction.STATUS:
                return DONE if self.powered.get(call.target, True) else OFF
            case FenceAction.LIST:
                return Answer(status=0, stdout=self.listing)
            case _:
                return DONE
