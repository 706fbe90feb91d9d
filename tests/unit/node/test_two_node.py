"""Two nodes without a witness: the survivor fences the other, then goes on alone."""

from dataclasses import replace

from clusterd.fencing.agent_result import Answer
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.membership import MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Primitive, Release
from clusterd.model.status import Hold, HoldKind
from clusterd.node.two_node import lost_partner
from clusterd.state.command import IssueToken, RemoveMember, SetHold
from clusterd.state.command import Release as Released
from clusterd.state.reply import Accepted, Refused
from tests.unit.node.harness import N1, N2, N3, WALL, World, one_vip
from tests.unit.node.test_fencing import SWITCH

TOKEN = IssueToken(digest="d", expires_wall=WALL + 1e6, wall=WALL)


def _two(*, with_switch: bool = True, release: Release = Release.KERNEL) -> World:
    """Return two nodes; the VIP runs on one of them."""
    world = World()
    world.bootstrap(N1)
    world.run(2.0)
    world.join(N2, through=N1)
    world.run(2.0)
    plain = one_vip(release)
    switches = (SWITCH,) if with_switch else ()
    wanted = Configuration(resources=(*plain.resources, *switches))
    world.configure(N1, wanted)
    world.settle()
    return world


def _other(name: NodeName) -> NodeName:
    return N2 if name == N1 else N1


def _shots(world: World) -> list[NodeName | None]:
    harmless = (FenceAction.STATUS, FenceAction.MONITOR, FenceAction.LIST)
    return [e.target for e in world.fenced if e.instruction.action not in harmless]


def _lose(world: World, name: NodeName) -> None:
    """Cut its power."""
    world.kill(name)
    world.cut.add(name)
    world.computers[name].active.clear()


def test_the_survivor_fences_the_other_and_takes_over() -> None:
    """Even what is only freed by proof."""
    world = _two(release=Release.FENCE)
    (holder,) = world.holders()
    survivor = _other(holder)

    _lose(world, holder)
    world.until(lambda: world.holders() == [survivor], within=15.0)

    assert _shots(world) == [holder]
    member = world.state(survivor).member(holder)
    assert member is not None
    assert (member.state, member.proof) == (MemberState.OFFLINE, Proof.FENCED)
    assert isinstance(world.request(survivor, TOKEN), Accepted), "it decides alone"


def test_without_a_device_the_survivor_waits() -> None:
    """Both would go on if they had only lost each other."""
    world = _two(with_switch=False)
    (holder,) = world.holders()
    survivor = _other(holder)

    _lose(world, holder)
    world.run(30.0)

    assert world.holders() == []
    told = [note.name for _, name, note in world.notes if name == survivor]
    assert told.count("alone") == 1


def test_a_device_that_leaves_the_power_on_is_not_enough() -> None:
    """Both could take each other's access to a disk, and both go on alone."""
    fabric = replace(SWITCH, meta=Meta(extra={"provides": "unfencing"}))
    world = _two(with_switch=False)
    world.switch = lambda _: Answer(status=0)
    world.configure(N1, Configuration(resources=(*one_vip().resources, fabric)))
    world.settle()
    (holder,) = world.holders()
    let_in = _shots(world)

    _lose(world, holder)
    world.run(20.0)

    assert _shots(world) == let_in
    assert world.holders() == []


def test_a_persons_word_is_as_good_as_a_device() -> None:
    """What the other one had starts here, and everything is decided here."""
    world = _two(with_switch=False)
    (holder,) = world.holders()
    survivor = _other(holder)
    _lose(world, holder)
    world.run(5.0)

    reply = world.request(survivor, _vouched(world, holder))
    world.until(lambda: world.holders() == [survivor], within=5.0)

    assert isinstance(reply, Accepted)
    member = world.state(survivor).member(holder)
    assert member is not None
    assert member.proof is Proof.CONFIRMED


def test_an_old_log_is_not_gone_on_with_by_any_word() -> None:
    """A node that starts alone cannot know what the other one has decided since."""
    world = _two(with_switch=False)
    for name in (N1, N2):
        _lose(world, name)
    world.cut = {N2}
    world.start(N1)
    world.run(5.0)

    reply = world.request(N1, _vouched(world, N2))

    assert isinstance(reply, Refused)
    assert world.holders() == []


def _vouched(world: World, name: NodeName) -> Released:
    member = world.state(_other(name)).member(name)
    assert member is not None
    return Released(
        node=name, session=member.session, proof=Proof.CONFIRMED, author="ann"
    )


def test_a_device_that_fails_gives_nothing_away() -> None:
    """What was tried is forgotten; it is tried again."""
    world = _two()
    (holder,) = world.holders()
    survivor = _other(holder)
    index = world.state(survivor).index
    world.switch = lambda _: Answer(status=1, stderr="no route to host")

    _lose(world, holder)
    world.run(30.0)

    assert world.holders() == []
    assert world.state(survivor).index <= index + 5, "nothing was committed"


def test_a_node_that_starts_alone_fences_nobody() -> None:
    """Both were off; the network is late. The other one may run everything."""
    world = _two()
    for name in (N1, N2):
        _lose(world, name)

    world.cut = {N2}
    world.start(N1)
    world.run(30.0)

    assert _shots(world) == []


def test_the_fenced_node_comes_back_and_votes_again() -> None:
    """It takes over the survivor's log, whatever it had itself."""
    world = _two()
    (holder,) = world.holders()
    survivor = _other(holder)
    _lose(world, holder)
    world.until(lambda: world.holders() == [survivor], within=15.0)

    world.cut.clear()
    world.start(holder)
    world.run(5.0)

    member = world.state(holder).member(holder)
    assert member is not None
    assert member.state is MemberState.ONLINE
    assert world.state(holder) == world.state(survivor)
    assert world.machine(survivor)._driver.voters == (frozenset({1, 2}),)
    assert world.holders() == [survivor]


def test_the_fenced_node_does_not_go_on_with_its_old_log() -> None:
    """It heard the survivor, but that died before it could pass on what it decided."""
    world = _two()
    (fenced,) = world.holders()
    survivor = _other(fenced)
    _lose(world, fenced)
    world.until(lambda: world.holders() == [survivor], within=15.0)
    assert isinstance(world.request(survivor, TOKEN), Accepted)
    shots = len(_shots(world))

    world.cut.clear()
    world.passes_log = False
    world.start(fenced)
    world.run(1.0)
    _lose(world, survivor)
    world.passes_log = True
    world.run(20.0)

    assert len(_shots(world)) == shots
    assert world.holders() == []
    world.cut.clear()
    world.start(survivor)
    world.until(lambda: world.state(fenced) == world.state(survivor), within=10.0)
    assert TOKEN.digest in {each.digest for each in world.state(fenced).tokens}


def test_when_both_shoot_the_delay_decides() -> None:
    """Only the link is cut. The device of the one that shall live waits."""
    world = _two()
    (holder,) = world.holders()
    world.split = True
    slow = replace(SWITCH, params={**SWITCH.params, "pcmk_delay_base": f"{holder}:5s"})
    plain = one_vip()
    world.split = False
    world.configure(N1, Configuration(resources=(*plain.resources, slow)))
    world.settle()

    world.split = True
    world.until(lambda: bool(_shots(world)), within=15.0)
    world.run(8.0)

    assert _shots(world) == [_other(holder)]
    assert world.holders() == [holder]
    (fencing,) = world.state(holder).fencings
    assert fencing.state is FencingState.SUCCEEDED


def test_when_both_shoot_the_more_important_node_lives() -> None:
    """`priority-fencing-delay`, for sites with one device for both."""
    world = _two()
    plain = one_vip()
    properties = Properties(priority_fencing_delay=5.0)
    (vip,) = plain.resources
    assert isinstance(vip, Primitive)
    vip = replace(vip, meta=replace(vip.meta, priority=1))
    world.configure(N1, Configuration(resources=(vip, SWITCH), properties=properties))
    world.settle()
    if world.holders() == [N1]:  # The first by name would live anyhow.
        world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
        world.until(lambda: world.holders() == [N2])

    world.split = True
    world.until(lambda: bool(_shots(world)), within=15.0)
    world.run(8.0)

    assert _shots(world) == [N1]
    assert world.holders() == [N2]


def test_who_was_just_removed_is_no_survivor() -> None:
    """Two members are left, and it is neither: it must not fence one and go on."""
    world = _two()
    world.join(N3, through=N1)
    world.run(3.0)
    hold = Hold(kind=HoldKind.STANDBY, node=N3, since_wall=WALL)
    assert isinstance(world.request(N1, SetHold(hold=hold)), Accepted)
    world.settle()
    assert isinstance(world.request(N1, RemoveMember(node=N3)), Accepted)
    removed = world.machine(N3)
    world.until(lambda: len(removed.voters) == 2)

    world.split = True
    world.run(5.0)

    assert lost_partner(removed._situation()) is None
