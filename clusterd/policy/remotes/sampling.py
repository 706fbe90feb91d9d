"""Choose representative remote members for previews, `explain` and `simulate`.

Remote members that run only independent clones and are in the same condition get the
same plan, so one of them stands for the others.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator

from clusterd.model.cluster import ClusterState, Scope
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.remote_placement import attribute_tests, is_interpreted
from clusterd.model.status import NodeHistory
from clusterd.policy.remotes.hosting import Hosting
from clusterd.policy.remotes.independence import dependencies_of
from clusterd.policy.remotes.slices import remotes_in_rollouts, with_remotes

SAMPLE_MAX = 24
"""Remote members in a sample, apart from those that must be in it."""
PER_CONDITION = 2
"""Two of each, so that a rollout shows that one instance waits for another."""


def sampled(state: ClusterState, required: Iterable[str] = ()) -> ClusterState:
    """Return the state with a sample of its remote members; itself if they are few.

    The `required` nodes are included. If there are too many different conditions, the
    most common one and the rarest ones are.
    """
    remotes = [each for each in state.members if each.is_remote]
    declared = len(state.configuration.nodes) - len(state.members)
    if state.scope is not None or len(remotes) + max(0, declared) <= SAMPLE_MAX:
        return state
    hosting = Hosting(state.configuration, state.status)
    independent = dependencies_of(state.configuration).independent
    wanted = {*required, *remotes_in_rollouts(state)}
    conditions = _Conditions(state)
    hosted = {each.name: hosting.hosted(each.name) for each in remotes}
    chosen: set[NodeName] = set()
    groups: dict[Hashable, list[NodeName]] = {}
    for each in remotes:
        if each.name in wanted or not hosted[each.name] <= independent:
            chosen.add(each.name)
        else:
            key = (hosted[each.name], hosting.selected(each.name), conditions.of(each))
            groups.setdefault(key, []).append(each.name)
    by_size = sorted(groups.values(), key=len)
    size = PER_CONDITION if len(by_size) * PER_CONDITION <= SAMPLE_MAX else 1
    represented: dict[NodeName, int] = {}
    for group in (*by_size[-1:], *by_size[:-1])[: SAMPLE_MAX // size]:
        chosen.update(group[:size])
        if len(group) > size:
            represented[group[size - 1]] = len(group) - size
    omitted: Counter[ResourceName] = Counter(
        top for node, tops in hosted.items() if node not in chosen for top in tops
    )
    scope = Scope(
        omitted=len(remotes) - len(chosen),
        omitted_hosts=dict(omitted),
        represented=represented,
    )
    return with_remotes(state, chosen, scope)


class _Conditions:
    """Summarizes everything about a remote member that can change its plan."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._tests = tuple(attribute_tests(state.configuration))
        self._tested = {each.attribute or "" for each in self._tests}
        self._reads_all = any("%" in each for each in self._tested)
        self._settings = {each.name: each for each in state.configuration.nodes}
        self._requests: dict[str, list[Hashable]] = {}
        for node, request in self._named_requests():
            self._requests.setdefault(node.lower(), []).append(request)

    def _named_requests(self) -> Iterator[tuple[NodeName, Hashable]]:
        for hold in self._state.status.holds:
            if hold.node:
                yield hold.node, (hold.kind, hold.resource)
        for each in self._state.configuration.constraints:
            if isinstance(each, Location | RuledLocation) and each.node is not None:
                yield each.node, (each.resource or each.name, each.score)
        for test in self._tests:
            if test.attribute in ("#uname", "#id") and test.value:
                yield NodeName(test.value), test

    def _is_read(self, attribute: str) -> bool:
        return self._reads_all or attribute in self._tested or is_interpreted(attribute)

    def of(self, member: Member) -> Hashable:
        """Return a value that is equal for members in the same condition."""
        node, status = member.name, self._state.status
        settings = self._settings.get(node)
        attributes = dict(settings.attributes) if settings else {}
        attributes.update((e.name, e.value or "") for e in status.attributes_on(node))
        counts = status.fail_counts_on(node)
        return (
            member.state,
            settings and (settings.standby, settings.maintenance, settings.score),
            frozenset(e for e in attributes.items() if self._is_read(e[0])),
            tuple(self._requests.get(node.lower(), ())),
            frozenset(map(_history_condition, status.histories_on(node))),
            frozenset((e.instance, e.count, bool(e.pause)) for e in counts),
        )


def _history_condition(history: NodeHistory) -> Hashable:
    last, start = history.last, history.last_start
    return (
        history_name(history.instance),
        last and (last.operation, last.code, last.outcome),
        start and start.digest,
        history.failure is not None,
        tuple(history.recurring),
        bool(history.pending),
    )
