"""Serve remote members on a voter: push their views and propose their commands.

Each step does a bounded amount of work, whatever the number of remote members. The
relay keeps nothing that must survive: a remote member repeats what was not answered.
"""

import math
from dataclasses import dataclass, field, replace
from itertools import islice

from clusterd.membership.peers import Peers
from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.result import OperationResult
from clusterd.node.effects import Effect, SendRemote
from clusterd.node.proposer import Proposer
from clusterd.node.remote.changes import (
    changes_node_data,
    changes_shared_data,
    named_nodes,
)
from clusterd.node.remote.messages import (
    Submit,
    Submitted,
    Subscribe,
    ToVoter,
    Unsubscribe,
    View,
)
from clusterd.node.state_machine import Applied
from clusterd.safety.timing import REMOTE
from clusterd.state.command import Record
from clusterd.state.remotes.authorization import authorize
from clusterd.state.remotes.projection import project, secrets_of
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply

VIEWS_PER_STEP = 10
STEP_INTERVAL = 0.01
"""Seconds between two steps of pushing views, in which the node does its other work."""
BATCH_RESULTS = 100
"""A batch takes no further results once it has this many."""
BATCH_INTERVAL = 0.05
"""Minimum seconds between two batches of results."""
COMMANDS_MAX = 32
"""Uncommitted commands of all remote members; they must not crowd out the voter's."""
REQUEST_ID_MAX = 100

BUDGET_MAX = 200.0
BUDGET_PER_SECOND = 10.0
REQUEST_COST = 5.0
"""The cost of a subscription or a command in a remote's budget; a result costs 1."""

_BUSY = Refused(why=Refusal.BUSY, text="the relay cannot take this request now")


@dataclass(slots=True)
class _Client:
    """One remote member, as its relay sees it."""

    member_id: int
    budget_at: float
    budget: float = BUDGET_MAX
    is_subscribed: bool = False
    view: Replicated | None = None
    """The last view that was sent in this subscription."""
    replies: list[Submitted] = field(default_factory=list)
    """Sent after the next view, so that the member's state includes the command."""

    def spend(self, cost: float, now: float) -> bool:
        """Take `cost` from the token bucket; return whether there was enough."""
        earned = (now - self.budget_at) * BUDGET_PER_SECOND
        self.budget, self.budget_at = min(BUDGET_MAX, self.budget + earned), now
        if self.budget < cost:
            return False
        self.budget -= cost
        return True


class Relay:
    """The subscriptions and pending commands of the remote members on one voter."""

    def __init__(self, prefix: str, proposer: Proposer, peers: Peers) -> None:
        """`prefix` starts each request ID and must be unique to this daemon start."""
        self._prefix = prefix
        self._proposer = proposer
        self._peers = peers
        self._clients: dict[NodeName, _Client] = {}
        self._urgent: dict[NodeName, None] = {}
        """The members whose own data changed or who wait for a reply, in order."""
        self._stale: dict[NodeName, None] = {}
        """The members whose view may have changed along with all others."""
        self._push_at = -math.inf
        self._results: dict[NodeName, tuple[str, tuple[OperationResult, ...]]] = {}
        """Per member the request and results that wait for the next batch."""
        self._batch = ""
        """The request ID of the latest batch."""
        self._batch_count = 0
        self._batch_at = -math.inf
        self._waiting: dict[str, list[tuple[NodeName, str]]] = {}
        """Per proposal the members and requests to answer."""

    def view_index(self, node: NodeName) -> int:
        """Return the index of the last view sent to a subscriber; else 0."""
        client = self._clients.get(node)
        return 0 if client is None or client.view is None else client.view.index

    def deadline(self) -> float | None:
        """Return when `flush` must be called next, or None."""
        push = self._push_at if self._urgent or self._stale else None
        if not self._results or self._proposer.is_pending(self._batch):
            return push
        return self._batch_at if push is None else min(push, self._batch_at)

    def receive(
        self,
        member: Member,
        message: ToVoter,
        state: Replicated,
        now: float,
        wall: float,
    ) -> list[Effect]:
        """Process a message from a current remote member."""
        client = self._clients.get(member.name)
        if client is None or client.member_id != member.raft_id:
            client = self._clients[member.name] = _Client(member.raft_id, now)
        match message:
            case Subscribe():
                client.view = None
                client.is_subscribed = client.spend(REQUEST_COST, now)
                self._stale[member.name] = None
            case Unsubscribe():
                client.view, client.is_subscribed = None, False
            case Submit(request=request) if len(request) <= REQUEST_ID_MAX:
                reply = self._submit(member, message, state, now, wall)
                if isinstance(reply, Accepted):
                    self._answer(member.name, request, reply)
                elif reply is not None:
                    refused = Submitted(request=request, reply=reply)
                    return [SendRemote(to=member.name, message=refused)]
        return []

    def _submit(
        self, member: Member, submit: Submit, state: Replicated, now: float, wall: float
    ) -> Reply | None:
        """Queue a command for the log and return None, or return the reply."""
        command = submit.command
        count = len(command.results) if isinstance(command, Record) else 0
        is_affordable = self._clients[member.name].spend(count or REQUEST_COST, now)
        if not is_affordable or state.index < submit.index:
            return _BUSY
        allowed = authorize(state, member, command, wall)
        if isinstance(allowed, Accepted | Refused):
            return allowed
        if isinstance(allowed, Record):
            self._results[member.name] = (submit.request, allowed.results)
            return None
        # Every relay derives the same ID, so a resubmitted command is applied once.
        request = f"remote:{member.raft_id}/{submit.request}"
        if self._proposer.is_pending(request):
            return None
        self._forget_expired()
        if len(self._waiting) >= COMMANDS_MAX:
            return _BUSY
        if refused := self._proposer.submit_relayed(allowed, request, now):
            return refused
        self._waiting[request] = [(member.name, submit.request)]
        return None

    def _forget_expired(self) -> None:
        is_pending = self._proposer.is_pending
        self._waiting = {k: v for k, v in self._waiting.items() if is_pending(k)}

    def _answer(self, node: NodeName, request: str, reply: Reply) -> None:
        if (client := self._clients.get(node)) is not None:
            client.replies.append(Submitted(request=request, reply=reply))
            self._urgent[node] = None

    def on_applied(self, applied: Applied) -> None:
        """Note the replies and views that a committed command makes necessary."""
        if not self._clients:
            return
        for node, request in self._waiting.pop(applied.request, ()):
            self._answer(node, request, applied.reply)
        nodes = named_nodes(applied.command)
        self._urgent.update((e, None) for e in nodes or () if e in self._clients)
        before, after = applied.before, applied.after
        if changes_shared_data(before, after) or (
            nodes is None and changes_node_data(before, after)
        ):
            self.recheck_views()

    def recheck_views(self) -> None:
        """Compare every view with the state, for example after a snapshot."""
        self._stale.update(dict.fromkeys(self._clients))

    def flush(self, state: Replicated, now: float) -> list[Effect]:
        """Submit the next batch of results, and push some of the changed views."""
        if self._results and now >= self._batch_at:
            self._submit_results(now)
        if not (self._urgent or self._stale) or now < self._push_at:
            return []
        self._push_at = now + STEP_INTERVAL
        # Half of a step is reserved, so that neither queue can starve the other.
        urgent = list(islice(self._urgent, VIEWS_PER_STEP))
        reserved = max(VIEWS_PER_STEP // 2, VIEWS_PER_STEP - len(urgent))
        stale = list(islice(self._stale, reserved))
        effects: list[Effect] = []
        for node in dict.fromkeys((*urgent[: VIEWS_PER_STEP - len(stale)], *stale)):
            self._urgent.pop(node, None)
            self._stale.pop(node, None)
            effects.extend(self._push(node, state, now))
        return effects

    def _submit_results(self, now: float) -> None:
        """Propose the results of many members as one entry, one entry at a time."""
        if self._proposer.is_pending(self._batch):
            return
        self._forget_expired()
        results: list[OperationResult] = []
        senders: list[tuple[NodeName, str]] = []
        while self._results and len(results) < BATCH_RESULTS:
            node = next(iter(self._results))
            request, own = self._results.pop(node)
            results += own
            senders.append((node, request))
        self._batch_count += 1
        self._batch = f"{self._prefix}/relayed/{self._batch_count}"
        self._batch_at = now + BATCH_INTERVAL
        record = Record(results=tuple(results))
        if self._proposer.submit_relayed(record, self._batch, now) is None:
            self._waiting[self._batch] = senders

    def _push(self, node: NodeName, state: Replicated, now: float) -> list[Effect]:
        client = self._clients[node]
        effects: list[Effect] = []
        member = state.member(node)
        is_removed = member is None or member.raft_id != client.member_id
        if is_removed:
            del self._clients[node]
        elif now - self._peers.get(node).heard_at > REMOTE.loss:
            client.view, client.is_subscribed = None, False
        if client.is_subscribed:
            view, sent = project(state, node, client.member_id), client.view
            if sent is None or sent != replace(view, index=sent.index, term=sent.term):
                client.view = view
                message = View(state=view, secrets=secrets_of(view))
                effects.append(SendRemote(to=node, message=message))
        effects.extend(SendRemote(to=node, message=each) for each in client.replies)
        client.replies = []
        return effects
