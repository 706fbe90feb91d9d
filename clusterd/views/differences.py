"""Describe the differences between two scheduler inputs, one line each."""

from collections.abc import Iterator

from clusterd.model.cluster import ClusterState
from clusterd.model.names import history_name
from clusterd.model.status import Hold
from clusterd.state.activity import is_active


def differences(old: ClusterState, new: ClusterState) -> list[str]:
    """Return what changed from `old` to `new`; empty if nothing relevant did."""
    return [
        *_configuration(old, new),
        *_members(old, new),
        *_changed(_active_nodes(old), _active_nodes(new), "runs on", "nowhere"),
        *_changed(_failures(old), _failures(new), "fail count", "0"),
        *_holds(old, new),
    ]


def _configuration(old: ClusterState, new: ClusterState) -> Iterator[str]:
    if old.version != new.version:
        yield f"configuration v{old.version} → v{new.version}"
    if old.has_quorum != new.has_quorum:
        yield "quorum gained" if new.has_quorum else "quorum lost"


def _members(old: ClusterState, new: ClusterState) -> Iterator[str]:
    before = {each.name: each.state.value for each in old.members}
    after = {each.name: each.state.value for each in new.members}
    for name in dict.fromkeys([*before, *after]):
        was, now = before.get(name, "not a member"), after.get(name, "not a member")
        if was != now:
            yield f"node {name}: {was} → {now}"


def _active_nodes(state: ClusterState) -> dict[str, str]:
    homes: dict[str, list[str]] = {}
    for history in state.status.history.values():
        if is_active(history):
            homes.setdefault(history_name(history.instance), []).append(history.node)
    return {name: " ".join(sorted(nodes)) for name, nodes in sorted(homes.items())}


def _failures(state: ClusterState) -> dict[str, str]:
    counts = {
        f"{history_name(each.instance)} on {each.node}": str(each.count)
        for each in state.status.fail_counts
    }
    return dict(sorted(counts.items()))


def _changed(
    old: dict[str, str], new: dict[str, str], label: str, absent: str
) -> Iterator[str]:
    for name in dict.fromkeys([*old, *new]):
        was, now = old.get(name, absent), new.get(name, absent)
        if was != now:
            yield f"{name} {label}: {was} → {now}"


def _holds(old: ClusterState, new: ClusterState) -> Iterator[str]:
    before, after = old.status.holds, new.status.holds
    yield from (f"+ {_describe_hold(each)}" for each in after if each not in before)
    yield from (f"- {_describe_hold(each)}" for each in before if each not in after)


def _describe_hold(hold: Hold) -> str:
    target = " ".join(each for each in (hold.resource, hold.node) if each)
    return (
        f"{hold.kind.value} {target or 'cluster'} by {hold.author or 'an unknown user'}"
    )
