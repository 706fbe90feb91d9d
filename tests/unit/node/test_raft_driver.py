"""The log with its disk and its electorate: save, then speak; learn, then vote."""

from dataclasses import replace

from clusterd.daemon.codec import WireCodec
from clusterd.model.names import NodeName
from clusterd.node.address_book import AddressBook
from clusterd.node.effects import Effect, Persist, SendRaft
from clusterd.node.raft_driver import (
    SLOW_WRITE_REPORT_INTERVAL,
    RaftDriver,
    RaftOutput,
    WriteTimer,
)
from clusterd.node.settings import NodeSettings
from clusterd.node.state_machine import StateMachine
from clusterd.raft.entry import ConfState, Entry, HardState, Snapshot
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from clusterd.raft.message import Message, MessageKind
from clusterd.safety.timing import FAST
from clusterd.state.apply import apply
from clusterd.state.command import AddMember, Found, IssueToken, Proposal, RemoveMember
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted
from tests.unit.node.harness import N1, N2, N3, WALL, World, three

CODEC = WireCodec()
TOKEN = IssueToken(digest="d", expires_wall=WALL + 1e6, wall=WALL)
PEERS = {2: (N2, "n2:7447")}


def _consensus(*voters: int) -> tuple[RaftDriver, StateMachine]:
    """Return the consensus of voter 1 at the very beginning."""
    command = Found(cluster="demo", node=N1, address="n1:7447", raft_id=1, wall=0.0)
    state, _ = apply(Replicated(), 1, Proposal(request="", command=command))
    snapshot = Snapshot(
        index=1,
        term=1,
        conf_state=ConfState(voters=voters),
        data=CODEC.state_to_bytes(state),
    )
    restored = Restored(hard_state=HardState(term=1, commit=1), snapshot=snapshot)
    settings = NodeSettings(name=N1, raft_id=1, instance="a", timing=FAST)
    config = RaftConfig(
        id=1, election_ticks=10, heartbeat_ticks=2, async_storage_writes=True
    )

    def begin(found: Restored) -> RaftMachine:
        return RaftMachine(config, found, lambda sides: sides - 1)

    state_machine = StateMachine(CODEC, state)
    driver = RaftDriver(settings, begin, restored, state_machine, AddressBook(PEERS))
    driver.is_log_verified = True  # As others say.
    return driver, state_machine


def _kinds(effects: list[Effect]) -> list[str]:
    """Return the effects in one word each."""
    return [
        each.message.kind.value if isinstance(each, SendRaft) else type(each).__name__
        for each in effects
    ]


def _lead_alone() -> tuple[RaftDriver, StateMachine]:
    """Return a lone voter that leads, with nothing left to save."""
    driver, state_machine = _consensus(1)
    while not driver.is_leader:
        driver.tick()
        _save_all(driver)
    _save_all(driver)
    return driver, state_machine


def _save_all(driver: RaftDriver, correlation_id: int | None = None) -> list[str]:
    """Let the disk finish (from this save on); return the requests applied."""
    step = (
        driver.drain() if correlation_id is None else driver.persisted(correlation_id)
    )
    applied = [each.request for each in step.applied]
    for each in step.effects:
        if isinstance(each, Persist) and each.correlation_id:
            applied += _save_all(driver, each.correlation_id)
    return applied


def test_an_entry_is_applied_only_when_it_is_on_disk() -> None:
    """An answer given before the save could be taken back by a power cut."""
    driver, state_machine = _lead_alone()
    driver.propose(state_machine.encode("n1/a/1", TOKEN))

    before = driver.drain()
    (persist,) = before.effects
    assert isinstance(persist, Persist)
    after = _save_all(driver, persist.correlation_id)

    assert before.applied == []
    assert after == ["n1/a/1"]


def test_a_save_may_begin_while_another_is_under_way() -> None:
    """Whoever asks second does not wait for two syncs. Each counts only when done."""
    driver, state_machine = _lead_alone()
    driver.propose(state_machine.encode("n1/a/1", TOKEN))
    (first,) = driver.drain().effects
    driver.propose(state_machine.encode("n1/a/2", TOKEN))
    (second,) = driver.drain().effects
    assert isinstance(first, Persist)
    assert isinstance(second, Persist)

    assert _save_all(driver, first.correlation_id) == ["n1/a/1"]
    assert _save_all(driver, second.correlation_id) == ["n1/a/2"]


def test_the_ticket_of_an_earlier_save_says_nothing() -> None:
    """Only the save that is waited for lets things go on."""
    driver, state_machine = _lead_alone()
    driver.propose(state_machine.encode("n1/a/1", TOKEN))
    (persist,) = driver.drain().effects
    assert isinstance(persist, Persist)

    assert _save_all(driver, persist.correlation_id - 1) == []
    assert _save_all(driver, persist.correlation_id) == ["n1/a/1"]


def test_an_answer_waits_for_the_saves_before_it() -> None:
    """What is said about entries that are being saved is no less a promise."""
    driver, state_machine = _consensus(1, 2)
    entry = Entry(term=5, index=2, data=state_machine.encode("n2/a/1", TOKEN))
    told = Message(
        kind=MessageKind.APP, sender=2, to=1, term=5, log_term=1, index=1, commit=1
    )
    driver.step(replace(told, entries=(entry,)))
    (persist,) = driver.drain().effects
    assert isinstance(persist, Persist)

    driver.step(replace(told, log_term=5, index=2))

    assert driver.drain().effects == []
    after = driver.persisted(persist.correlation_id).effects
    assert _kinds(after) == ["AppResp", "AppResp"]


def test_a_vote_is_given_only_when_it_is_on_disk() -> None:
    """A node that forgets its vote could give it twice in one term. Raft, 5.2."""
    driver, _ = _consensus(1, 2)
    ask = Message(kind=MessageKind.VOTE, to=1, sender=2, term=5, log_term=1, index=1)

    driver.step(ask)
    before = driver.drain()
    (persist,) = before.effects
    assert isinstance(persist, Persist)
    after = driver.persisted(persist.correlation_id)

    assert persist.hard_state == HardState(term=5, vote=2, commit=1)
    assert _kinds(after.effects) == ["VoteResp"]


def test_a_leader_sends_entries_while_its_own_disk_still_writes() -> None:
    """Two disks write at once: half the latency. Raft thesis, 10.2.1."""
    driver, state_machine = _consensus(1, 2)
    _elect(driver)
    driver.propose(state_machine.encode("n1/a/1", TOKEN))

    step = driver.drain()

    assert _kinds(step.effects) == ["App", "Persist"]


def test_messages_for_a_number_nobody_knows_are_not_sent() -> None:
    """There is no address for it (yet); raft sends again."""
    driver, _ = _consensus(1, 2, 3)
    while not (step := _ticked(driver)).effects:
        pass

    recipients = {e.to for e in step.effects if isinstance(e, SendRaft)}
    assert recipients == {NodeName("n2")}


def test_a_newcomer_learns_before_it_votes() -> None:
    """As a voter without the log it would hold up every commit."""
    world = World()
    world.bootstrap(N1)
    world.run(2.0)
    seen: list[tuple[tuple[int, ...], tuple[int, ...]]] = []
    world.watch = lambda: _note_electorate(world, seen)

    world.join(N2, through=N1)
    world.run(2.0)

    assert seen == [((1,), ()), ((1,), (2,)), ((1, 2), ())]


def test_a_newcomer_that_never_comes_does_not_hold_up_the_others() -> None:
    """It was let in and then lost its power: it stays a learner."""
    world = World()
    world.bootstrap(N1)
    world.run(2.0)
    world.request(N1, TOKEN)
    add = AddMember(token_digest=TOKEN.digest, node=N2, address="n2:7447", wall=WALL)

    world.request(N1, add)
    world.run(5.0)

    assert world.machine(N1)._driver.voters == (frozenset({1}),)
    assert isinstance(world.request(N1, TOKEN), Accepted)


def test_a_newcomer_gets_its_snapshot_although_the_first_one_was_lost() -> None:
    """The network does not say what it lost, so the leader must ask itself."""
    world = World()
    world.bootstrap(N1)
    world.run(2.0)
    world.cut.add(N2)
    world.join(N2, through=N1)
    world.run(5.0)

    world.cut.clear()
    world.run(5.0)

    assert world.state(N2).members == world.state(N1).members
    assert world.machine(N1)._driver.voters == (frozenset({1, 2}),)


def test_who_is_no_member_does_not_vote() -> None:
    """Else a machine that was thrown away would count for ever."""
    world = three()
    assert isinstance(world.request(N1, RemoveMember(node=N3, wall=WALL)), Accepted)

    world.run(2.0)

    assert world.machine(N1)._driver.voters == (frozenset({1, 2}),)
    world.kill(N3)
    assert isinstance(world.request(N2, TOKEN), Accepted)


def test_a_restart_finds_the_state_it_left() -> None:
    """Snapshot and log together are the state: nothing is asked of anybody."""
    world = three()
    before = world.state(N3)
    world.cut.update((N1, N2, N3))

    world.kill(N3)
    world.start(N3)

    assert world.state(N3).members == before.members
    assert world.state(N3).tokens == before.tokens


def _note_electorate(
    world: World, seen: list[tuple[tuple[int, ...], tuple[int, ...]]]
) -> None:
    conf = world.machine(N1)._driver._raft.status().conf_state
    if not seen or seen[-1] != (conf.voters, conf.learners):
        seen.append((conf.voters, conf.learners))


def _ticked(driver: RaftDriver) -> RaftOutput:
    driver.tick()
    return driver.drain()


def _elect(driver: RaftDriver) -> None:
    """Let voter 2 vote for voter 1, and acknowledge what it sends."""
    while not driver.is_leader:
        _exchange(driver, _ticked(driver).effects)
    for _ in range(3):
        _exchange(driver, driver.drain().effects)


def _exchange(driver: RaftDriver, effects: list[Effect]) -> None:
    """Save and answer everything, also what follows from it."""
    while effects:
        each = effects.pop(0)
        if isinstance(each, Persist):
            effects.extend(driver.persisted(each.correlation_id).effects)
        elif isinstance(each, SendRaft) and (answer := _answer(each.message)):
            driver.step(answer)
            effects.extend(driver.drain().effects)


def _answer(message: Message) -> Message | None:
    kinds = {
        MessageKind.PRE_VOTE: MessageKind.PRE_VOTE_RESP,
        MessageKind.VOTE: MessageKind.VOTE_RESP,
        MessageKind.APP: MessageKind.APP_RESP,
    }
    kind = kinds.get(message.kind)
    if kind is None:
        return None
    index = message.index + len(message.entries)
    return Message(kind=kind, to=1, sender=2, term=message.term, index=index)


def test_a_quick_save_is_no_matter() -> None:
    """Half of the loss time is allowed."""
    watch = WriteTimer(loss=2.0)
    watch.begin(1, 10.0)

    assert watch.poll_slow_write(11.0) is None


def test_a_slow_save_is_told_with_its_time() -> None:
    """From its beginning, however often it was looked at."""
    watch = WriteTimer(loss=2.0)
    watch.begin(1, 10.0)
    watch.begin(1, 11.0)

    assert watch.poll_slow_write(11.5) == 1.5


def test_the_oldest_save_counts() -> None:
    """Several are under way; the disk answers in order."""
    watch = WriteTimer(loss=2.0)
    for correlation_id in (1, 2, 3):
        watch.begin(correlation_id, 10.0 + correlation_id)

    watch.end(2)

    assert not watch.is_stuck(14.0)
    assert watch.poll_slow_write(15.0) == 2.0


def test_slow_disks_everywhere_are_told_now_and_then() -> None:
    """Else the lead would go round for ever."""
    watch = WriteTimer(loss=2.0)
    told = []
    for correlation_id in range(1, 31):
        watch.begin(correlation_id, 2.0 * correlation_id)
        told.append(watch.poll_slow_write(2.0 * correlation_id + 1.5) is not None)
        watch.end(correlation_id)

    assert sum(told) == 60 / (SLOW_WRITE_REPORT_INTERVAL * 2.0)


def test_a_save_that_hangs_is_told_again() -> None:
    """The first attempt to hand over may have been lost."""
    watch = WriteTimer(loss=2.0)
    watch.begin(1, 0.0)

    told = [now for now in range(12) if watch.poll_slow_write(float(now)) is not None]

    assert told == [2, 4, 6, 8, 10]
