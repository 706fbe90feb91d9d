"""Create clone notification actions and their `notify_*` variables.

Scheduler rules: ACT-100..106.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from clusterd.model.score import INFINITY
from clusterd.policy.act.actions import ensure_action
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.keys import COMPLETION
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN, ORDERED
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

Entry = tuple[Resource, Node | None]
_CHANGES = ("start", "stop", "promote", "demote")
_STATES = {
    Role.STOPPED: ("inactive",),
    Role.STARTED: ("active",),
    Role.UNPROMOTED: ("unpromoted", "active"),
    Role.PROMOTED: ("promoted", "active"),
}
_LEGACY = {"promoted": "master", "unpromoted": "slave"}
_NODELESS = ("inactive",)
KINDS = ("start", "promote", "stop", "demote")
_BETWEEN = (
    ("stop", "start"),
    ("stop", "promote"),
    ("start", "promote"),
    ("demote", "promote"),
    ("demote", "start"),
    ("demote", "stop"),
)
"""The first's confirmed-post comes before the second's pre (ACT-100)."""
NOTIFY_META = (
    "notify_type",
    "notify_operation",
    "notify_key_type",
    "notify_key_operation",
)
"""The last two are used to rebuild the key from a history name."""


@dataclass(slots=True)
class NotifyLists:
    """Instances and their nodes, by state ("active") or action ("start")."""

    entries: dict[str, list[Entry]] = field(default_factory=dict)

    def of(self, word: str) -> list[Entry]:
        """Return the entries under `word`."""
        return self.entries.get(word, [])

    def note(self, word: str, resource: Resource, node: Node | None) -> None:
        """Add an entry under `word`."""
        self.entries.setdefault(word, []).append((resource, node))


@dataclass(slots=True)
class Boundaries:
    """The pseudo-actions around the notifications of one kind (ACT-100)."""

    kind: str
    post: Action
    post_done: Action
    pre: Action | None = None
    pre_done: Action | None = None

    @property
    def actions(self) -> tuple[Action, ...]:
        """The pseudo-actions that exist."""
        every = (self.pre, self.pre_done, self.post, self.post_done)
        return tuple(each for each in every if each is not None)


def order_notifications(
    w: World, clone: Resource, kind: str, action: Action, complete: Action
) -> None:
    """Create the pre and post pseudo-actions around a clone's action (ACT-100).

    Call it for start and stop first, then for promote and demote. The new
    pseudo-actions are also ordered relative to those of the existing kinds.
    """
    pre, pre_done = _pair(w, clone, "pre", kind, kind, action)
    post, post_done = _pair(w, clone, "post", kind, COMPLETION[kind], complete)
    add_edge(w, pre, pre_done, ORDERED, "ACT-100")
    add_edge(w, pre_done, action, ORDERED, "ACT-100")
    _follow(w, complete, post, post_done)
    add_edge(w, pre_done, post, ORDERED, "ACT-100")
    _order_kinds(w, clone, kind)


def _pair(
    w: World, resource: Resource, when: str, kind: str, suffix: str, origin: Action
) -> tuple[Action, Action]:
    """Create a notify pseudo-action and its confirmation, optional if `origin` is."""
    notify = _pseudo(w, resource, f"{when}_notify_{suffix}", "notify", origin)
    done = _pseudo(w, resource, f"confirmed-{when}_notify_{suffix}", "notified", origin)
    for each, type_ in ((notify, when), (done, f"confirmed-{when}")):
        each.meta["notify_type"] = each.meta["notify_key_type"] = type_
        each.meta["notify_operation"] = kind
        each.meta["notify_key_operation"] = suffix
        if when == "post":
            each.priority = INFINITY
            each.runnable = origin.runnable
    return notify, done


def _pseudo(
    w: World, resource: Resource, name: str, task: str, origin: Action
) -> Action:
    key = f"{resource.id}_{name}_0"
    action = ensure_action(w, resource, key, task, None, origin.optional)
    action.pseudo = True
    action.runnable = True
    return action


def _follow(w: World, complete: Action, post: Action, post_done: Action) -> None:
    add_edge(w, complete, post, FIRST_FORCES_THEN, "ACT-100")
    add_edge(w, post, post_done, FIRST_FORCES_THEN, "ACT-100")


def _order_kinds(w: World, clone: Resource, new: str) -> None:
    for first, then in _BETWEEN:
        if new not in (first, then):
            continue
        before, after = _boundaries(clone, first), _boundaries(clone, then)
        if before is not None and after is not None and after.pre is not None:
            add_edge(w, before.post_done, after.pre, ORDERED, "ACT-100")


def _boundaries(clone: Resource, kind: str) -> Boundaries | None:
    post = _named(clone, f"post_notify_{COMPLETION[kind]}")
    post_done = _named(clone, f"confirmed-post_notify_{COMPLETION[kind]}")
    if post is None or post_done is None:
        return None
    pre = _named(clone, f"pre_notify_{kind}")
    pre_done = _named(clone, f"confirmed-pre_notify_{kind}")
    return Boundaries(
        kind=kind, pre=pre, pre_done=pre_done, post=post, post_done=post_done
    )


def _named(resource: Resource, name: str) -> Action | None:
    found = resource.actions_by_key.get(f"{resource.id}_{name}_0".lower())
    return found[-1] if found else None


def fence_notifications(w: World, stop: Action, fence_op: Action) -> None:
    """Create the post-notifications for a stop that fencing implies (ACT-106)."""
    resource = stop.resource
    assert resource is not None, "stops belong to resources"
    post, post_done = _pair(w, resource, "post", "stop", "stonith", fence_op)
    _follow(w, fence_op, post, post_done)
    around = Boundaries(kind="stop", post=post, post_done=post_done)
    lists = NotifyLists()
    collect_lists(resource, lists, activity=False)
    _notify_leaves(w, resource.top_below_bundle, around, lists)


def collect_lists(resource: Resource, lists: NotifyLists, *, activity: bool) -> None:
    """Add the primitives to the lists by role and scheduled action (ACT-101).

    Without `activity`, only the roles are collected.
    """
    for leaf in resource.leaves():
        where = leaf.active[0] if leaf.active else None
        for word in _STATES.get(leaf.role, ()):
            lists.note(word, leaf, None if word in _NODELESS else where)
        if not activity:
            continue
        for action in reversed(leaf.actions):
            if action.task in _CHANGES and _announced(action):
                lists.note(action.task, leaf, action.node)


def _announced(action: Action) -> bool:
    """Return whether the action will happen; fencing implies a stop."""
    if action.optional or action.node is None:
        return False
    return action.runnable or (action.task == "stop" and action.node.unclean)


def _notify_leaves(
    w: World, top: Resource, around: Boundaries, lists: NotifyLists
) -> None:
    is_needed = around.kind == "stop" or lists.of(around.kind)
    for leaf in top.leaves():
        # The instance's own required actions get the lists too (ACT-103).
        own = (a for a in leaf.actions if a.required and a.task in KINDS)
        set_notify_meta(w, leaf, lists, own)
        if not is_needed:
            continue
        if around.kind in ("stop", "demote"):
            _notify_stop_or_demote(w, leaf, around)
        else:
            _notify_start_or_promote(w, leaf, around)


def set_notify_meta(
    w: World, resource: Resource, lists: NotifyLists, actions: Iterable[Action]
) -> None:
    """Attach the `notify_*` meta-attributes to `actions` (ACT-105)."""
    actions = tuple(actions)
    if not actions:
        return
    table = lists_text(w, resource, lists)
    for each in actions:
        each.notify_tables = table


def lists_text(w: World, resource: Resource, lists: NotifyLists) -> dict[str, str]:
    """Return the `notify_*` values: space-separated names, or one space if empty."""
    table: dict[str, str] = {}
    for word in (*_CHANGES, "active", "promoted", "unpromoted", "inactive"):
        chosen = _unique_by_resource(lists.of(word))
        for name in (word, *([_LEGACY[word]] if word in _LEGACY else [])):
            table[f"notify_{name}_resource"] = _joined(r.id for r, _ in chosen)
            if word not in _NODELESS:
                table[f"notify_{name}_uname"] = _joined(
                    n.name for _, n in chosen if n is not None
                )
    allowed = resource.top_below_bundle.table.scores
    table["notify_available_uname"] = _joined(n.name for n in w.nodes if n in allowed)
    table["notify_all_uname"] = _joined(n.name for n in w.nodes)
    if resource.meta.get("container-attribute-target") == "host":
        table["notify_all_hosts"] = _joined(_host(n).name for n in w.nodes)
    return table


def _unique_by_resource(entries: list[Entry]) -> list[Entry]:
    ordered = sorted(entries, key=lambda e: (e[0].id, e[1].id if e[1] else ""))
    first: dict[Resource, Entry] = {}
    for entry in ordered:
        first.setdefault(entry[0], entry)
    return list(first.values())


def _joined(names: Iterable[str]) -> str:
    return " ".join(names) or " "


def _host(node: Node) -> Node:
    """Return the machine a guest node runs on, or the node itself."""
    launcher = node.connection.launcher if node.connection is not None else None
    if launcher is None or not launcher.active:
        return node
    return launcher.active[0]


def _notify_stop_or_demote(w: World, leaf: Resource, around: Boundaries) -> None:
    """Notify the instance on each of its active nodes (ACT-103)."""
    if leaf.role is Role.STOPPED:
        return
    stop = _newest(leaf, "stop")
    for node in leaf.active:
        if stop is not None and stop.pseudo and (node.unclean or node.needs_reset):
            continue
        _pre(w, leaf, node, around)
        if around.kind == "demote" or stop is None or stop.optional:
            _post(w, leaf, node, around)


def _newest(resource: Resource, task: str) -> Action | None:
    return next((a for a in reversed(resource.actions) if a.task == task), None)


def _pre(w: World, leaf: Resource, node: Node, around: Boundaries) -> None:
    if around.pre is not None and around.pre_done is not None:
        _notify(w, leaf, node, (around.pre, around.pre_done))


def _notify(
    w: World, leaf: Resource, node: Node, pair: tuple[Action, Action]
) -> Action | None:
    """Create one notify action between the two pseudo-actions (ACT-104).

    An existing action keeps its `notify_key_*` values.
    """
    parent, done = pair
    if not node.online or not parent.runnable:
        return None
    type_, kind = parent.meta["notify_type"], parent.meta["notify_operation"]
    key = f"{leaf.id}_{type_}_notify_{kind}_0"
    action = ensure_action(w, leaf, key, "notify", node, parent.optional)
    for name in NOTIFY_META:
        action.meta.setdefault(name, parent.meta[name])
    action.notify_tables = parent.notify_tables
    add_edge(w, parent, action, ORDERED, "ACT-104")
    add_edge(w, action, done, ORDERED, "ACT-104")
    return action


def _post(w: World, leaf: Resource, node: Node, around: Boundaries) -> None:
    notify = _notify(w, leaf, node, (around.post, around.post_done))
    if notify is not None:
        notify.priority = INFINITY
    # Monitors wait for the confirmation even if this instance is not notified.
    for each in leaf.actions:
        if each.interval and each.task == "monitor":
            add_edge(w, around.post_done, each, ORDERED, "ACT-104")


def _notify_start_or_promote(w: World, leaf: Resource, around: Boundaries) -> None:
    """Notify the instance on its assigned node (ACT-103)."""
    if leaf.next_role is Role.STOPPED:
        return
    start = _newest(leaf, "start")
    if start is not None and _unreachable(start):
        return
    node = leaf.assigned_node
    if node is None:
        return
    if around.kind != "start" or start is None or start.optional:
        _pre(w, leaf, node, around)
    _post(w, leaf, node, around)


def _unreachable(start: Action) -> bool:
    """Return whether the start waits for a connection that cannot start."""
    connection = start.node.connection if start.node is not None else None
    if connection is None:
        return False
    first = _newest(connection, "start")
    return first is not None and not first.runnable


def create_notifications(w: World, clone: Resource) -> None:
    """Create the notify actions of a clone with `notify` (ACT-101 to ACT-105)."""
    if not clone.notify:
        return
    for kind in KINDS:
        around = _boundaries(clone, kind)
        if around is None:
            continue
        lists = NotifyLists()
        collect_lists(clone, lists, activity=True)
        if lists.of(kind):
            for each in around.actions:
                each.optional = False
        set_notify_meta(w, clone, lists, around.actions)
        _notify_leaves(w, clone, around, lists)
