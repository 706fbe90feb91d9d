"""What users ask, drawn from the seed, and what they are told."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.node.effects import Answer
from clusterd.node.inputs import Asked
from clusterd.safety.timing import DEFAULT, FAST
from clusterd.sim.clocks import WALL_EPOCH
from clusterd.sim.computers import Computer
from clusterd.sim.daemon import Daemon
from clusterd.sim.dice import SeededDice
from clusterd.sim.register import Register
from clusterd.sim.scenario import (
    PROXIES,
    Scenario,
    Theme,
    configuration,
    with_new_protection,
    with_role,
)
from clusterd.sim.story import Story
from clusterd.sim.world import World
from clusterd.state.command import (
    AddMember,
    CleanUp,
    ClearHold,
    Command,
    Configure,
    EndMove,
    Finalize,
    Forget,
    RemoveMember,
    SetHold,
    StartMove,
)
from clusterd.state.formats import FORMAT
from clusterd.state.reply import Accepted, Refusal, Refused, Reply

_FINAL = (Refusal.UNKNOWN_NODE, Refusal.NAME_TAKEN)
PAUSES = {
    Theme.SERVICES: (0.5, 8.0),
    Theme.LEASES: (0.5, 8.0),
    Theme.LOG: (0.02, 0.8),
}
"""Seconds between two wishes in the profile `fast`."""
IMPATIENCE = 5.0
"""Seconds after which a user asks another node for what must be done.

Longer where all is slow: who asks more often than answers can come asks for ever.
"""
USUAL_PACE = DEFAULT.loss / FAST.loss
OnReply = Callable[[NodeName, Command, Reply], None]


class Workload:
    """Users at random nodes. `on_reply` hears of every answer."""

    def __init__(
        self,
        scenario: Scenario,
        world: World,
        computers: dict[NodeName, Computer],
        story: Story,
        on_reply: OnReply,
    ) -> None:
        self._scenario = scenario
        least, most = PAUSES[scenario.theme]
        self._pause = (least * scenario.pace, most * scenario.pace)
        self._impatience = IMPATIENCE * max(1.0, scenario.pace / USUAL_PACE)
        self._world = world
        self._computers = computers
        self._story = story
        self._on_reply = on_reply
        self._beat = SeededDice(scenario.seed, "workload-beat")
        self._luck = SeededDice(scenario.seed, "workload")
        self._dice = self._luck
        """Each wish has its own: leaving one out leaves the others as they are."""
        self._wishes = 0
        self._waiting: dict[int, tuple[NodeName, Command, OnReply | None]] = {}
        self._takers: dict[int, Daemon] = {}
        """Who has each wish that is unanswered: while it lives, that may come true."""
        self._count = 0
        self._is_over = False
        self._is_hushed = False
        self._unheard = 0
        """How much was insisted on and is not done yet."""
        self.register = Register()
        self.on_removed: Callable[[NodeName], None] = lambda _: None
        """Hears of members that an operator removed on a whim."""
        self.wanted = configuration(scenario, self._dice, scenario.format)

    @property
    def wishes(self) -> int:
        """How many wishes there were, left out or not."""
        return self._wishes

    @property
    def count(self) -> int:
        """How much was asked."""
        return self._count

    def begin(self) -> None:
        """Give the cluster its first configuration, then ask for this and that."""
        self.insist(self._configure(self.wanted))
        self._world.after(self._beat.between(*self._pause), self._wish)
        if self._scenario.format < FORMAT and self._luck.chance(0.7):
            delay = self._luck.between(0.1, 0.8) * self._scenario.activity
            self._world.after(delay, lambda: self.insist(self._finalize()))

    def end(self) -> None:
        """Take back everything temporary, so that all is wanted everywhere.

        To be called again while the cluster does not come to rest: what somebody
        asked for on a node that was cut off may be carried out late.
        """
        self._is_over = True
        for name in self._scenario.movable:
            self.wanted = with_role(self.wanted, name, None)
        self.insist(self._configure(self.wanted))
        self.insist(ClearHold(author="end"))
        for node in self._scenario.nodes:
            self.insist(ClearHold(node=node, author="end"))
        movable = self._scenario.movable
        for resource in (*movable, PROXIES) if movable else ():
            self.insist(ClearHold(resource=resource, author="end"))
            for node in self._scenario.nodes:
                self.insist(ClearHold(node=node, resource=resource, author="end"))
        self.insist(CleanUp(author="end"))

    def hush(self) -> None:
        """Let nobody ask anything more, not even again."""
        self._is_hushed = True

    def insist(
        self,
        command: Command,
        on_reply: OnReply | None = None,
        on_refusal: OnReply | None = None,
    ) -> None:
        """Ask one node after another until somebody says that it is done.

        `on_refusal`: or that it can never be, for a member is there, or is not.
        """
        if self._is_hushed:
            return
        done = [False]

        def heard(node: NodeName, asked: Command, reply: Reply) -> None:
            is_final = isinstance(reply, Refused) and reply.why in _FINAL
            hears = on_refusal if is_final else on_reply
            if done[0] or (isinstance(reply, Refused) and not is_final):
                return
            done[0] = True
            self._unheard -= 1
            if hears is not None:
                hears(node, asked, reply)

        def ask_again() -> None:
            if not done[0] and not self._is_hushed:
                self.ask(self._reachable(), command, heard)
                self._world.after(self._impatience, ask_again)

        self._unheard += 1
        ask_again()

    def _reachable(self) -> NodeName:
        """Return any node; once all is healed, none whose machine was taken away."""
        nodes = list(self._computers)
        there = [each for each in nodes if not self._computers[each].is_scrapped]
        return self._luck.pick(there if self._is_over and there else nodes)

    def unrest(self) -> list[str]:
        """Return what is not done yet, as `rest.unrest` does: maybe nobody leads."""
        left = self._unheard + sum(not each.is_dead for each in self._takers.values())
        return [f"{left} requests are not done"] if left else []

    def reaches(self, node: NodeName) -> bool:
        """Tell whether there is such a machine yet."""
        return node in self._computers

    def anybody(self, nodes: Sequence[NodeName]) -> NodeName:
        """Return one of these nodes."""
        return self._luck.pick(nodes)

    def ask(
        self, node: NodeName, command: Command, on_reply: OnReply | None = None
    ) -> None:
        """Ask one node once; there may never be an answer."""
        self._count += 1
        self._waiting[self._count] = (node, command, on_reply)
        self._story.tell(
            self._world.now, node, f"asked #{self._count} {_words(command)}"
        )
        if isinstance(command, Configure):
            self.register.called(self._count, command, self._world.now)
        daemon = self._computers[node].daemon
        if daemon is not None and not self._is_over:
            self._takers[self._count] = daemon
        self._computers[node].feed(Asked(ticket=self._count, command=command))

    def answered(self, answer: Answer) -> None:
        """Take in an answer."""
        self.register.answered(answer.ticket, answer.reply, self._world.now)
        self._takers.pop(answer.ticket, None)
        waiting = self._waiting.pop(answer.ticket, None)
        if waiting is None:
            return
        node, command, on_reply = waiting
        self._story.tell(
            self._world.now, node, f"answers #{answer.ticket} {answer.reply}"
        )
        self._on_reply(node, command, answer.reply)
        if on_reply is not None:
            on_reply(node, command, answer.reply)

    def _wish(self) -> None:
        if self._is_over:
            return
        self._wishes += 1
        if self._wishes not in self._scenario.left_out.wishes:
            self._dice = SeededDice(self._scenario.seed, f"wish-{self._wishes}")
            self._make_one()
        self._world.after(self._beat.between(*self._pause), self._wish)

    def _make_one(self) -> None:
        node = self._dice.pick(list(self._computers))
        command = self._draw()
        machine = self._computers[node].machine
        if isinstance(command, Configure) and machine and self._dice.chance(0.5):
            # Based on what this node shows, which may be outdated.
            command = replace(command, base=machine.state.version)
        self.ask(node, command, self._heard)

    def _heard(self, _: NodeName, command: Command, reply: Reply) -> None:
        if isinstance(command, RemoveMember) and isinstance(reply, Accepted):
            self.on_removed(command.node)

    def _draw(self) -> Command:
        kinds: list[tuple[int, Callable[[], Command]]] = [
            (8, self._reconfigure),
            (8, self._standby),
            (12, self._online),
            (1, self._intrude),
            (1, self._finalize),
        ]
        if self._scenario.movable:
            kinds += [
                (12, self._move),
                (8, self._change_protection),
                (6, self._some_clean_up),
                (4, self._ban),
                (3, self._pin),
                (3, self._maintenance),
                (2, self._give_up_move),
                (2, self._forget),
                (2, self._remove),
            ]
        return self._dice.weighted(kinds)()

    def _configure(self, wanted: Configuration) -> Configure:
        return Configure(
            text=f"# {self._count}",
            configuration=wanted,
            author="sim",
            message=f"wish {self._count}",
            wall=self._wall(),
        )

    def _reconfigure(self) -> Command:
        """Change parameters, roles or everything."""
        dice = self._dice
        if not self._scenario.movable or dice.chance(0.4):
            self.wanted = configuration(self._scenario, dice, self._log_format())
        else:
            name = dice.pick(self._scenario.movable)
            role = dice.pick((None, None, Role.STOPPED))
            self.wanted = with_role(self.wanted, name, role)
        wanted = self.wanted
        if self._scenario.apps and dice.chance(0.15):
            gone = dice.pick(self._scenario.apps)
            kept = tuple(each for each in wanted.resources if each.name != gone)
            wanted = replace(wanted, resources=kept, constraints=())
        return self._configure(wanted)

    def _change_protection(self) -> Command:
        """Change a `release:` or a stop timeout, which restarts nothing."""
        self.wanted = with_new_protection(
            self.wanted, self._scenario, self._dice, self._log_format()
        )
        return self._configure(self.wanted)

    def _log_format(self) -> int:
        machines = [each.machine for each in self._computers.values()]
        formats = [m.state.format for m in machines if m and m.state.members]
        return max(formats, default=self._scenario.format)

    def _standby(self) -> Command:
        return SetHold(hold=self._hold(HoldKind.STANDBY, None))

    def _online(self) -> Command:
        node = self._dice.pick(self._scenario.nodes)
        return ClearHold(kind=HoldKind.STANDBY, node=node, wall=self._wall())

    def _ban(self) -> Command:
        return SetHold(hold=self._hold(HoldKind.BAN, self._resource()))

    def _pin(self) -> Command:
        return SetHold(hold=self._hold(HoldKind.PIN, self._resource()))

    def _maintenance(self) -> Command:
        """Let things be, for a while; the whole cluster, a node or a resource."""
        resource = self._dice.pick((None, self._resource()))
        hold = self._hold(HoldKind.MAINTENANCE, resource)
        node = self._dice.pick((None, hold.node)) if resource is None else None
        until = self._wall() + self._dice.between(3.0, 15.0)
        return SetHold(hold=replace(hold, node=node, until_wall=until))

    def _give_up_move(self) -> Command:
        return EndMove(resource=self._resource(), cause="whim", wall=self._wall())

    def _forget(self) -> Command:
        return Forget(
            node=self._dice.pick(self._scenario.nodes),
            instance=InstanceName(self._resource()),
            wall=self._wall(),
        )

    def _intrude(self) -> Command:
        """Try to join under a name that is taken, or with a token nobody issued."""
        name = self._dice.pick((*self._scenario.nodes, NodeName("stranger")))
        return AddMember(
            token_digest=f"guess-{self._count}", node=name, address="evil.sim:1"
        )

    def _finalize(self) -> Command:
        """End the upgrade from an older version; nothing, if there was none."""
        return Finalize(format=FORMAT, version="1", author=f"user-{self._count}")

    def _remove(self) -> Command:
        """Remove a member, whatever it is doing."""
        node = self._dice.pick(self._scenario.nodes)
        return RemoveMember(node=node, author=f"user-{self._count}", wall=self._wall())

    def _hold(self, kind: HoldKind, resource: ResourceName | None) -> Hold:
        now = self._wall()
        return Hold(
            kind=kind,
            node=self._dice.pick(self._scenario.nodes),
            resource=resource,
            author=f"user-{self._count}",
            since_wall=now,
            until_wall=now + 15.0 if self._dice.chance(0.5) else None,
        )

    def _move(self) -> Command:
        node = self._dice.pick((None, *self._scenario.nodes))
        move = Move(
            resource=self._resource(),
            node=node,
            source=None if node else self._dice.pick(self._scenario.nodes),
            author=f"user-{self._count}",
            since_wall=self._wall(),
        )
        return StartMove(move=move)

    def _some_clean_up(self) -> Command:
        return CleanUp(
            resource=self._dice.pick((None, self._resource())),
            author=f"user-{self._count}",
            wall=self._wall(),
        )

    def _resource(self) -> ResourceName:
        return self._dice.pick(self._scenario.movable)

    def _wall(self) -> float:
        return WALL_EPOCH + self._world.now


def _words(command: Command) -> str:
    match command:
        case Configure(configuration=wanted, message=message):
            names = " ".join(each.name for each in wanted.resources)
            return f"Configure {message}: {names}"
        case SetHold(hold=hold):
            what = [hold.kind.value, hold.resource, hold.node]
            return "SetHold " + " ".join(each for each in what if each)
        case StartMove(move=move):
            return f"StartMove {move.resource} {move.source} -> {move.node}"
        case _:
            return type(command).__name__
