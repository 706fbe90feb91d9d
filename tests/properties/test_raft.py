"""Property tests: Raft stays safe under any schedule of faults."""

from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from clusterd.raft import quorum
from clusterd.raft.conf_change import Change, ChangeKind, ConfChange, Transition
from clusterd.raft.machine import RaftConfig
from clusterd.raft.quorum import VoteResult
from tests.properties.raft_cluster import Cluster, Crash

SIZE = 5
ELECTION_TICKS = 5

anyone = st.integers(1, SIZE)
islands = st.sets(anyone, min_size=2)
positions = st.integers(0, 1000)
kinds = st.sampled_from(
    [ChangeKind.ADD_NODE, ChangeKind.ADD_LEARNER, ChangeKind.REMOVE_NODE]
)
changes = st.builds(
    ConfChange,
    changes=st.lists(st.builds(Change, kind=kinds, node=anyone), max_size=3).map(tuple),
    transition=st.sampled_from(Transition),
)


class Schedule(RuleBasedStateMachine):
    """Runs random steps on a group and checks the invariants after each."""

    voters = SIZE
    cluster: Cluster
    is_calm: bool

    @initialize(
        pre_vote=st.booleans(),
        check_quorum=st.booleans(),
        max_bytes=st.sampled_from([1, 64]),
        is_elected=st.booleans(),
    )
    def begin(
        self, *, pre_vote: bool, check_quorum: bool, max_bytes: int, is_elected: bool
    ) -> None:
        """Start a group, mostly with a leader, so that schedules get far.

        A byte means one entry per message.
        """
        config = RaftConfig(
            id=1,
            election_ticks=ELECTION_TICKS,
            heartbeat_ticks=1,
            pre_vote=pre_vote,
            check_quorum=check_quorum,
            max_entries_bytes=max_bytes,
            max_inflight=3,
            max_committed_bytes=max_bytes,
        )
        self.is_calm = pre_vote and check_quorum
        self.cluster = Cluster(config, self.voters, SIZE - self.voters)
        if is_elected:
            self.cluster.heal(2 * ELECTION_TICKS)

    @rule(node=anyone, ticks=st.integers(1, 2 * ELECTION_TICKS))
    def time_passes(self, node: int, ticks: int) -> None:
        for _ in range(ticks):
            self.cluster.tick(node)

    @rule(nodes=st.lists(anyone, min_size=1, max_size=5))
    def nodes_work(self, nodes: list[int]) -> None:
        for node in nodes:
            self.cluster.work(node)

    @rule(node=anyone, crash=st.sampled_from(Crash))
    def node_crashes_at_work(self, node: int, crash: Crash) -> None:
        self.cluster.work(node, crash)

    @rule(node=anyone)
    def node_restarts(self, node: int) -> None:
        self.cluster.restart(node)

    @rule(places=st.lists(positions, min_size=1, max_size=5))
    def messages_arrive(self, places: list[int]) -> None:
        for place in places:
            self.cluster.deliver(place)

    @rule(place=positions)
    def message_arrives_twice(self, place: int) -> None:
        self.cluster.deliver(place, keep=True)

    @rule(place=positions)
    def message_is_lost(self, place: int) -> None:
        self.cluster.lose(place)

    @rule(node=anyone)
    def propose(self, node: int) -> None:
        self.cluster.propose(node)

    @rule(node=anyone, island=islands, rounds=st.integers(1, 4))
    def campaign_in_partition(self, node: int, island: set[int], rounds: int) -> None:
        self.cluster.machines[node].campaign()
        self.cluster.talk({*island, node}, rounds)

    @rule(node=anyone, island=islands, rounds=st.integers(1, 3))
    def propose_in_partition(self, node: int, island: set[int], rounds: int) -> None:
        self.cluster.propose(node)
        self.cluster.talk({*island, node}, rounds)

    @rule()
    def drop_all_messages(self) -> None:
        self.cluster.messages.clear()

    @rule(node=anyone, to=anyone)
    def transfer_leadership(self, node: int, to: int) -> None:
        self.cluster.machines[node].transfer(to)

    @rule(node=anyone)
    def forget_leader(self, node: int) -> None:
        self.cluster.machines[node].forget_leader()

    @rule(node=anyone, peer=anyone, is_snapshot=st.booleans())
    def report_delivery_failure(
        self, node: int, peer: int, *, is_snapshot: bool
    ) -> None:
        if is_snapshot:
            self.cluster.machines[node].report_snapshot(peer, ok=False)
        else:
            self.cluster.machines[node].report_unreachable(peer)

    @rule(node=anyone, keep_tail=st.integers(0, 5))
    def log_is_compacted(self, node: int, keep_tail: int) -> None:
        """Put a snapshot in place of what was applied."""
        self.cluster.compact(node, keep_tail)

    @rule()
    def run_one_healthy_round(self) -> None:
        self.cluster.heal(1)

    @invariant()
    def safety_holds(self) -> None:
        """One leader per term, matching logs, complete leaders, equal states."""
        if hasattr(self, "cluster"):
            self.cluster.observe()

    def teardown(self) -> None:
        """Once all is well, there is a leader and everybody has the same state.

        Without pre-vote and check-quorum, members that were removed may disturb
        the others for ever.
        """
        if hasattr(self, "cluster") and self.is_calm:
            self.cluster.heal(10 * ELECTION_TICKS)
            self.cluster.assert_agreement()


class ChangingSchedule(Schedule):
    """The same, while voters and learners come and go."""

    voters = 3

    @rule(node=anyone, change=changes)
    def change_configuration(self, node: int, change: ConfChange) -> None:
        self.cluster.change(node, change)


TestAnySchedule = Schedule.TestCase
TestAnyScheduleWithChanges = ChangingSchedule.TestCase
TestAnySchedule.settings = settings(stateful_step_count=60)
TestAnyScheduleWithChanges.settings = settings(stateful_step_count=60)

voter_sets = st.frozensets(st.integers(1, 6))
acknowledged = st.dictionaries(st.integers(1, 6), st.integers(0, 8))


@given(incoming=voter_sets, outgoing=voter_sets, acked=acknowledged)
def test_commit_index_matches_brute_force(
    incoming: frozenset[int], outgoing: frozenset[int], acked: dict[int, int]
) -> None:

    def is_on_enough_disks(voters: frozenset[int], index: int) -> bool:
        count = sum(acked.get(voter, 0) >= index for voter in voters)
        return not voters or 2 * count > len(voters)

    committed = quorum.joint_committed(incoming, outgoing, acked)

    candidates = [
        index
        for index in range(9)
        if is_on_enough_disks(incoming, index) and is_on_enough_disks(outgoing, index)
    ]
    empty = not incoming and not outgoing
    assert committed == (quorum.MAX_INDEX if empty else max(candidates))


@given(
    incoming=voter_sets,
    outgoing=voter_sets,
    votes=st.dictionaries(st.integers(1, 6), st.booleans()),
)
def test_vote_is_pending_only_while_missing_votes_matter(
    incoming: frozenset[int], outgoing: frozenset[int], votes: dict[int, bool]
) -> None:

    def is_won_if_silent_say(answer: bool) -> bool:  # noqa: FBT001  # Named.
        return all(
            not side or 2 * sum(votes.get(v, answer) for v in side) > len(side)
            for side in (incoming, outgoing)
        )

    result = quorum.joint_vote(incoming, outgoing, votes)

    assert (result is VoteResult.WON) == is_won_if_silent_say(answer=False)
    assert (result is VoteResult.LOST) == (not is_won_if_silent_say(answer=True))


@given(first=voter_sets.filter(bool), data=st.data())
def test_disjoint_voters_cannot_both_win(
    first: frozenset[int], data: st.DataObject
) -> None:
    ayes = data.draw(st.frozensets(st.sampled_from(sorted(first))))

    one = quorum.majority_vote(first, {voter: voter in ayes for voter in first})
    other = quorum.majority_vote(first, {voter: voter not in ayes for voter in first})

    assert not (one is VoteResult.WON and other is VoteResult.WON)


@given(change=changes, context=st.binary(max_size=20))
def test_conf_change_round_trips(change: ConfChange, context: bytes) -> None:
    written = ConfChange(
        changes=change.changes, transition=change.transition, context=context
    )

    assert ConfChange.from_bytes(written.to_bytes()) == written
