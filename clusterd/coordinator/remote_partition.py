"""Divide the nodes between the main plan and the batches of remote members.

The main plan has the full members, the remote members that run something other than
independent clones, and the few that a rollout is working on. All other remote members
are planned separately. The division is kept up to date node by node.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable
from itertools import islice

from clusterd.coordinator.attribute_readers import attribute_readers
from clusterd.model.activity import may_be_active
from clusterd.model.clone_timeouts import deferred_restarts
from clusterd.model.cluster import ClusterState, Scope
from clusterd.model.configuration import Configuration
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import primitives_of
from clusterd.model.transition import Transition
from clusterd.policy.remotes.hosting import Hosting
from clusterd.policy.remotes.independence import dependencies_of
from clusterd.policy.remotes.slices import (
    remotes_in_rollouts,
    with_remotes,
    with_resources,
)
from clusterd.state.replicated import Replicated

ROLLOUT_WINDOW = 2
"""Outdated remote members of each clone that the main plan can choose from."""


class RemotePartition:
    """Knows which plan is responsible for each remote member, and builds its input."""

    def __init__(self) -> None:
        self._configuration = Configuration()
        self._hosted: dict[NodeName, frozenset[ResourceName]] = {}
        self._attributes: dict[NodeName, Hashable] = {}
        self._hosts: Counter[ResourceName] = Counter()
        self._coupled: set[NodeName] = set()
        self._outdated: dict[ResourceName, dict[NodeName, None]] = {}
        self._deferred: set[tuple[NodeName, ResourceName]] = set()
        self.in_main_plan: frozenset[NodeName] = frozenset()
        """The remote members that the latest main plan is responsible for."""
        self.samples: frozenset[NodeName] = frozenset()
        """The remote members that it observes; see `_find_samples`."""

    @property
    def remotes(self) -> Collection[NodeName]:
        """All remote members."""
        return self._hosted.keys()

    @property
    def hosted(self) -> Collection[ResourceName]:
        """The top-level resources that any remote member may run, or still runs."""
        return self._hosts.keys()

    def is_separate(self, node: NodeName) -> bool:
        """Tell whether `node` is a remote member that is planned in batches."""
        return (
            node in self._hosted
            and node not in self._coupled
            and node not in self.in_main_plan
        )

    def reconfigure(self, state: Replicated) -> list[NodeName]:
        """Classify all remote members; return those with new resources or settings."""
        before = {each.name: each for each in self._configuration.nodes}
        after = {each.name: each for each in state.configuration.nodes}
        hosted = dict(self._hosted)
        self._configuration = state.configuration
        self.update(
            state, [*hosted, *(e.name for e in state.remotes if e.name not in hosted)]
        )
        return [
            node
            for node, tops in self._hosted.items()
            if node in hosted
            if (tops, after.get(node)) != (hosted[node], before.get(node))
        ]

    def update(self, state: Replicated, nodes: Iterable[NodeName]) -> None:
        """Classify these nodes again."""
        hosting = Hosting(state.configuration, state.status)
        independent = dependencies_of(state.configuration).independent
        for node in nodes:
            is_remote, old = state.is_remote(node), self._hosted.get(node, frozenset())
            new = hosting.hosted(node) if is_remote else frozenset()
            for top in new - old:
                self._hosts[top] += 1
            if not old <= new:
                self._hosts -= Counter(old - new)
            if new <= independent:
                self._coupled.discard(node)
            else:
                self._coupled.add(node)
            if is_remote:
                self._hosted[node] = new
            elif self._hosted.pop(node, None) is not None:
                self._attributes.pop(node, None)
                self.record_outdated([node], ())

    def has_new_attributes(self, state: Replicated, node: NodeName) -> bool:
        """Tell whether a remote member's attributes changed since the last call."""
        readers = attribute_readers(state.configuration, state.status.holds)
        read = readers.read(state.status.attributes_on(node))
        # With other readers, an attribute may have changed while it was not read.
        values = (readers, tuple((e.name, e.kind, e.value) for e in read))
        known, self._attributes[node] = self._attributes.get(node), values
        return values != known

    def record_outdated(
        self,
        nodes: Collection[NodeName],
        outdated: Collection[tuple[ResourceName, NodeName]],
    ) -> bool:
        """Record which of `nodes` are outdated; tell whether a window has changed."""
        before = self._windows()
        for clone, known in self._outdated.items():
            for node in nodes:
                if (clone, node) not in outdated:
                    known.pop(node, None)
        for clone, node in outdated:
            if node in nodes:
                self._outdated.setdefault(clone, {})[node] = None
        return self._windows() != before

    def has_outdated(self, clone: ResourceName) -> bool:
        """Tell whether a remote member is known to have an outdated instance."""
        return bool(self._outdated.get(clone))

    def _windows(self) -> set[NodeName]:
        return {
            node
            for known in self._outdated.values()
            for node in islice(known, ROLLOUT_WINDOW)
        }

    def belong_in_main_plan(self, view: ClusterState) -> frozenset[NodeName]:
        """Return the remote members that the next main plan is responsible for."""
        return frozenset(self._coupled | self._windows() | remotes_in_rollouts(view))

    def main_input(self, state: Replicated, view: ClusterState) -> ClusterState:
        """Return the input of the main plan; `view` itself without remote members."""
        if not self._hosted:
            self.in_main_plan = self.samples = frozenset()
            return view
        self.in_main_plan = self.belong_in_main_plan(view)
        self.samples = frozenset(self._find_samples(state))
        included = self.in_main_plan | self.samples
        scope = Scope(
            observed=self.samples,
            omitted=len(self._hosted) - len(included),
            omitted_hosts=self._omitted_hosts(included),
            omitted_outdated={
                clone: count
                for clone, known in self._outdated.items()
                if (count := len(known) - sum(each in known for each in included))
            },
        )
        return self._slice(view, included, scope)

    def main_state(self, view: ClusterState) -> ClusterState:
        """Return the current state of the nodes in the latest main plan."""
        if not self._hosted:
            return view
        included = (self.in_main_plan | self.samples).intersection(self._hosted)
        return with_remotes(view, included, Scope(observed=self.samples))

    def batch_input(
        self, state: Replicated, view: ClusterState, batch: Collection[NodeName]
    ) -> ClusterState:
        """Return the input for a batch, with only the resources that it depends on."""
        included = {*batch, *self._coupled}
        # A configured node that has not joined cannot have actions.
        others = {*(e.name for e in state.full_members), *self._coupled}
        scope = Scope(
            observed=frozenset(others),
            is_batch=True,
            omitted=len(self._hosted) - len(included),
            omitted_hosts=self._omitted_hosts(included),
        )
        sliced = self._slice(view, included, scope)
        tops = self._resources_for(view, batch)
        return sliced if tops is None else with_resources(sliced, tops)

    def _slice(
        self, view: ClusterState, remotes: Iterable[NodeName], scope: Scope
    ) -> ClusterState:
        sliced = with_remotes(view, remotes, scope)
        assert sliced.scope is not None, "a slice has a scope"
        self._deferred |= sliced.scope.deferred
        return sliced

    def _omitted_hosts(self, included: Iterable[NodeName]) -> dict[ResourceName, int]:
        inside = Counter(top for node in included for top in self._hosted[node])
        return dict(self._hosts - inside)

    def _resources_for(
        self, view: ClusterState, batch: Collection[NodeName]
    ) -> set[ResourceName] | None:
        """Return the top-level resources that a batch needs; None for all."""
        configuration, status = view.configuration, view.status
        own = {top for node in batch for top in self._hosted[node]}
        for node in batch:
            names = [each.instance for each in status.histories_on(node)]
            names += (each.instance for each in status.fail_counts_on(node))
            tops = (configuration.top_of(history_name(each)) for each in names)
            own.update(each.name for each in tops if each)
        dependencies = dependencies_of(configuration)
        needed = dependencies.context_of(own)
        # Other resources are placed by the load of the nodes, to which all contribute.
        if not needed <= dependencies.one_per_node:
            return None
        for device in islice(configuration.fence_devices(), 1):
            top = configuration.top_of(device.name)
            needed.update([top.name] if top else ())
        return needed

    def _find_samples(self, state: Replicated) -> Iterable[NodeName]:
        """Yield a member that runs each clone that another resource can restart.

        The main plan then shows which of its actions wait for instances to stop. The
        last member is taken, because the batches reach it last.
        """
        dependencies = dependencies_of(state.configuration)
        for name in dependencies.restarted_by.keys() & dependencies.independent:
            top = state.configuration.top_of(name)
            if top is None or name not in self._hosts:
                continue
            parts = [each.name for each in primitives_of(top)]
            running = (
                each.name
                for each in reversed(state.remotes)
                if each.state is MemberState.ONLINE and self.is_separate(each.name)
                for part in parts
                if (history := state.status.of(each.name, part)) is not None
                if may_be_active(history)
            )
            yield from islice(running, 1)

    def pop_undeferred(self, view: ClusterState) -> set[NodeName]:
        """Return the nodes with a timed-out instance that no longer has to wait."""
        if not self._deferred:
            return set()
        still = {(each.node, each.name) for each in deferred_restarts(view)}
        ended = self._deferred - still
        self._deferred &= still
        return {node for node, _ in ended}

    def context_facts(
        self, state: Replicated, transition: Transition, tops: Collection[ResourceName]
    ) -> Hashable:
        """Summarize the condition of `tops` in the main plan, to detect changes."""
        if not tops:
            return None

        def concerns(name: str | None) -> bool:
            top = state.configuration.top_of(history_name(InstanceName(name or "")))
            return top is not None and top.name in tops

        members = (*state.full_members, *map(state.member, sorted(self._coupled)))
        updating = self.in_main_plan - self._coupled
        return (
            tuple((e.name, e.state) for e in members if e),
            tuple(
                (
                    each.last and each.last.operation_id,
                    each.failure and each.failure.operation_id,
                    each.last_failure is None,
                    len(each.pending),
                )
                for member in members
                if member
                for each in state.status.histories_on(member.name)
                if concerns(each.instance)
            ),
            tuple(
                (e.kind, e.node, e.instance)
                for e in transition.actions
                if concerns(e.instance) and e.node not in updating
            ),
            tuple(
                (e.verb, e.subject, e.source, e.target)
                for e in transition.summary
                if concerns(e.subject) and e.source not in updating
            ),
        )
