"""What a node is made of, and how much of that others may see."""

from clusterd.coordinator.duties import Situation
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.executor.machine import ExecutorMachine
from clusterd.membership.heartbeat import Saved
from clusterd.membership.machine import Identity, MembershipMachine
from clusterd.model.agent import AgentName
from clusterd.model.attribute import AttributeChange
from clusterd.model.dice import Dice
from clusterd.model.names import NodeName
from clusterd.node.codec import Codec
from clusterd.node.consensus import Consensus
from clusterd.node.dampening import Dampening
from clusterd.node.desk import Desk
from clusterd.node.directory import Directory
from clusterd.node.facts import Facts
from clusterd.node.fences import Fences
from clusterd.node.ledger import Ledger
from clusterd.node.orders import Orders
from clusterd.node.petitions import Petitions
from clusterd.node.settings import NodeSettings
from clusterd.node.stopwatch import Stopwatch
from clusterd.node.survival import Survival
from clusterd.node.tenure import Tenure
from clusterd.node.ticker import TICKS_PER_LOSS, Ticker, tick_length
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from clusterd.state.replicated import Replicated

APPENDS_AHEAD = 16
"""Messages with entries that a follower may have to answer yet. Of what comes meanwhile
one message is made; and what is lost on the way costs no more than these."""


class NodeParts:
    """The machines of one node, put together from what its disk had."""

    def __init__(
        self,
        settings: NodeSettings,
        codec: Codec,
        restored: Restored,
        dice: Dice,
        now: float,
    ) -> None:
        """Restore from what the disk had; call `start` before anything else."""
        timing = settings.timing
        self.settings = settings
        begun = Replicated()
        if restored.snapshot is not None and restored.snapshot.data:
            begun = codec.state_from_bytes(restored.snapshot.data)
        self._ledger = Ledger(codec, begun)
        self._ledger.append(restored.entries)
        config = RaftConfig(
            id=settings.raft_id,
            election_ticks=TICKS_PER_LOSS,
            heartbeat_ticks=max(1, round(timing.heartbeat / tick_length(timing.loss))),
            max_entries_bytes=settings.append_bytes,
            max_inflight=APPENDS_AHEAD,
            answers_commits=False,
            async_storage_writes=True,
        )
        self._directory = Directory(settings.seeds)

        def begin(found: Restored) -> RaftMachine:
            return RaftMachine(config, found, dice)

        self._consensus = Consensus(
            settings, begin, restored, self._ledger, self._directory
        )
        identity = Identity(
            name=settings.name,
            raft_id=settings.raft_id,
            instance=settings.instance,
            version=settings.version,
        )
        self._membership = MembershipMachine(
            identity, timing.heartbeat, timing.loss, now
        )
        self._executor = ExecutorMachine(settings.name)
        self._orders = Orders(settings.name)
        self._coordinator = CoordinatorMachine(settings.name, timing)
        self._fences = Fences(dice)
        self._survival = Survival(self._consensus, dice)
        self._fence_agents: frozenset[AgentName] = frozenset()
        self._tenure = Tenure(settings.name, timing, now)
        self._desk = Desk(
            Petitions(f"{settings.name}/{settings.instance}"),
            self._consensus,
            self._ledger,
        )
        self._dampening = Dampening()
        self._replay_to = restored.hard_state.commit
        self._leading = 0
        self._leader_at = now
        self._peers: dict[NodeName, str] = {}
        self._learnt: Replicated | None = None
        self._executor_at: float | None = None
        self._stopwatch = Stopwatch(timing.loss)
        self._ticker = Ticker(self._consensus, self._stopwatch, timing.loss, now)
        self._now = now
        self._wall = 0.0

    @property
    def state(self) -> Replicated:
        """The replicated state as this node has it."""
        return self._ledger.state

    @property
    def voters(self) -> frozenset[int]:
        """The raft ids of everybody whose vote counts now."""
        return frozenset().union(*self._consensus.voters)

    @property
    def electorate(self) -> frozenset[int]:
        """The Raft IDs of all voters and learners."""
        return self._consensus.electorate

    @property
    def is_of_one_mind(self) -> bool:
        """Tell whether one voter set decides, and not two that are being exchanged."""
        return len(self._consensus.voters) == 1

    @property
    def takes_part(self) -> bool:
        """Tell whether this voter surely has forgotten nothing (`recollection`)."""
        return self._consensus.is_trusted

    def memory_of(self, node: NodeName) -> Saved | None:
        """Return how far this node knows the disk of another voter to have been."""
        return self._membership.peers.get(node).saved

    def facts(self, now: float) -> Facts:
        """Return what only this node knows, as of `now`."""
        leader = self._directory.name(self._consensus.leader)
        others = [m.name for m in self.state.members if m.name != self.settings.name]
        return Facts(
            is_leader=self._consensus.is_leader,
            is_elector=self.settings.raft_id in self._consensus.electorate,
            leader=leader,
            leader_age=0.0 if leader else now - self._leader_at,
            in_charge=self._coordinator.is_in_charge,
            settled=self._coordinator.is_settled,
            lease_valid=self._tenure.is_valid(now),
            is_releasing=self._tenure.is_releasing,
            lease_left=self._tenure.until - now,
            has_filter=self._membership.has_filter,
            heard_ages=self._membership.peers.ages(others, now),
            term=self._consensus.term,
        )

    @property
    def dampened(self) -> tuple[AttributeChange, ...]:
        """What this node was told of attributes and holds back for a while."""
        return self._dampening.waiting

    def _situation(self) -> Situation:
        return Situation(
            node=self.settings.name,
            state=self.state,
            membership=self._membership,
            voters=self._consensus.voters,
            timing=self.settings.timing,
            now=self._now,
            wall=self._wall,
            shut_out=self._fences.shut_out(self.state),
        )
