"""Detect partial, dangling and failed live migrations in the history.

Scheduler rules: HIS-115..119.
"""

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.active_nodes import add_active
from clusterd.policy.history.record import Rc, Record, Status, is_newer
from clusterd.policy.history.replay import Replay
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_CHANGING = frozenset({"start", "stop", "migrate_to", "migrate_from"})


class ResourceHistory:
    """Queries one resource's history on any node, by node name (HIS-116)."""

    def __init__(self, w: World, resource: Resource) -> None:
        self._w = w
        self._id = resource.history_id or resource.id

    def _operations(self, node_name: str) -> tuple[HistoryOp, ...]:
        """Return the node's recorded operations in document order."""
        node = self._w.node(node_name)
        if node is None:
            return ()
        found = self._w.histories.get(node, {}).get(self._id)
        return found.operations if found is not None else ()

    def find(
        self, node_name: str, task: str, peer_attribute: str, peer: str
    ) -> HistoryOp | None:
        """Return the first migration of that kind with that peer."""
        for each in self._operations(node_name):
            if each.get("operation") == task and each.get(peer_attribute) == peer:
                return each
        return None

    def find_success(
        self, node_name: str, task: str, peer_attribute: str, peer: str
    ) -> HistoryOp | None:
        """Return that migration if it succeeded."""
        found = self.find(node_name, task, peer_attribute, peer)
        if found is None:
            return None
        record = Record(found)
        return found if (record.rc, record.status) == (Rc.OK, Status.DONE) else None

    def has_newer_operation(self, node_name: str, than: HistoryOp) -> bool:
        """Return whether the node has a later start, stop or migration."""
        return any(
            each.get("operation") in _CHANGING and is_newer(each, than)
            for each in self._operations(node_name)
        )

    def has_newer_state(
        self,
        node_name: str,
        source: str,
        departure: HistoryOp | None,
        arrival: HistoryOp | None,
    ) -> bool:
        """Return whether the node's history supersedes the migration.

        Entries are compared with `arrival` if it is known, but on the source with
        `departure`: call ids on one node are more reliable than the clocks of two.
        """
        than = arrival or departure
        if departure is not None and node_name.lower() == source.lower():
            than = departure
        assert than is not None
        return self.has_newer_operation(node_name, than) or self._seen_stopped(
            node_name, than
        )

    def _seen_stopped(self, node_name: str, than: HistoryOp) -> bool:
        """Return whether a later monitor found the resource stopped."""
        for each in self._operations(node_name):
            if each.get("operation") == "monitor":
                record = Record(each)
                stopped = (Rc.NOT_RUNNING, Status.DONE)
                return (record.rc, record.status) == stopped and is_newer(each, than)
        return False

    def is_unknown_on(self, node_name: str) -> bool:
        """Return whether the node has no definite result for the resource."""
        return all(
            each.get("rc-code") in {None, str(int(Rc.UNKNOWN))}
            for each in self._operations(node_name)
        )


def apply_migrate_to(replay: Replay, record: Record) -> None:
    """Interpret a successful migrate_to using both nodes' histories (HIS-117)."""
    names = _endpoints(replay, record)
    if names is None:
        return
    source, target = names
    history = ResourceHistory(replay.w, replay.resource)
    arrival = history.find(target, "migrate_from", "migrate_source", source)
    left_behind = history.has_newer_operation(source, record.entry)
    if arrival is not None and left_behind:
        return
    outdated = history.has_newer_state(target, source, record.entry, arrival)
    if left_behind and outdated:
        return
    if arrival is not None and _succeeded(Record(arrival)):
        _note_dangling(replay)
        return
    replay.resource.role = Role.STARTED
    active = replay.w.node(target)
    if outdated or active is None or not active.online:
        active = None
    if arrival is not None and Record(arrival).status != Status.PENDING:
        _apply_failed_migrate_from(replay, active)
    elif not _will_be_probed(replay, history, target):
        _apply_partial_migration(replay, source, active, may_fail=not left_behind)


def _endpoints(replay: Replay, record: Record) -> tuple[str, str] | None:
    """Return (source, target) if both are recorded and one is this node (HIS-115)."""
    source = record.entry.get("migrate_source")
    target = record.entry.get("migrate_target")
    if not source or not target:
        return None
    here = source if record.task == "migrate_to" else target
    return (source, target) if here.lower() == replay.node.name.lower() else None


def _succeeded(arrival: Record) -> bool:
    return arrival.status == Status.DONE and arrival.rc == Rc.OK


def _note_dangling(replay: Replay) -> None:
    """Record that it migrated but was not stopped on the source (ACT-15)."""
    replay.resource.role = Role.STOPPED
    replay.resource.dangling.append(replay.node)
    replay.note(
        "live-migrated to another node, but not yet stopped on this one", "HIS-117"
    )


def _apply_failed_migrate_from(replay: Replay, active: Node | None) -> None:
    """Mark it failed on the target, or recover it if it is not active there."""
    if active is not None:
        add_active(replay.w, replay.resource, active, failed=True)
    else:
        _require_recovery(replay.resource)


def _will_be_probed(replay: Replay, history: ResourceHistory, target: str) -> bool:
    """Return whether the target's history was cleaned, so that it will be probed."""
    node = replay.w.node(target)
    return node is not None and node.online and history.is_unknown_on(target)


def _apply_partial_migration(
    replay: Replay, source: str, active: Node | None, *, may_fail: bool
) -> None:
    """Record a migration whose migrate_from has not completed."""
    resource = replay.resource
    if active is not None:
        add_active(replay.w, resource, active, failed=False)
        origin = replay.w.node(source)
        if origin is not None and origin.online:
            resource.partial_source = origin
            resource.partial_target = active
            replay.note(f"partially migrated to {active.name}", "HIS-117")
    elif may_fail:
        _require_recovery(resource)


def _require_recovery(resource: Resource) -> None:
    """Mark it failed, so that it is stopped and not migrated."""
    resource.failed = resource.must_stop = True
    resource.allow_migrate = resource.migratable = False


def apply_failed_migration(replay: Replay, record: Record) -> None:
    """Interpret a failed migrate_to or migrate_from."""
    names = _endpoints(replay, record)
    if names is None:
        return
    replay.resource.role = Role.STARTED
    if record.task == "migrate_to":
        _after_failed_migrate_to(replay, record.entry, *names)
    else:
        _after_failed_migrate_from(replay, record.entry, *names)


def _after_failed_migrate_to(
    replay: Replay, departure: HistoryOp, source: str, target: str
) -> None:
    """HIS-118: it may be active on the target."""
    history = ResourceHistory(replay.w, replay.resource)
    arrival = history.find_success(target, "migrate_from", "migrate_source", source)
    if not history.is_unknown_on(target) and not history.has_newer_state(
        target, source, departure, arrival
    ):
        _add_if_online(replay, target, failed=False)
    elif not history.has_newer_operation(source, departure):
        replay.resource.dangling.append(replay.node)


def _after_failed_migrate_from(
    replay: Replay, arrival: HistoryOp, source: str, target: str
) -> None:
    """HIS-119: it may still be active on the source."""
    history = ResourceHistory(replay.w, replay.resource)
    departure = history.find_success(source, "migrate_to", "migrate_target", target)
    if not history.is_unknown_on(source) and not history.has_newer_state(
        source, source, departure, arrival
    ):
        _add_if_online(replay, source, failed=True)


def _add_if_online(replay: Replay, name: str, *, failed: bool) -> None:
    """Record the resource as active on the named node, if that is online."""
    node = replay.w.node(name)
    if node is not None and node.online:
        add_active(replay.w, replay.resource, node, failed=failed)
