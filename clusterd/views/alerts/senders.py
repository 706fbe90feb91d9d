"""Read the `Alert` resources from the state, and choose the node that sends."""

from collections.abc import Iterator

from clusterd.model.agent import ALERT
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import PROBLEM_ALERTS_FORMAT
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import ancestry, possible_params
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Primitive, Role
from clusterd.model.rule_matching import RuleFacts, evaluate
from clusterd.state.activity import is_active
from clusterd.state.bans import is_banned, node_attributes
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import why_stopped
from clusterd.views.alerts.messages import (
    POSITION_PREFIX,
    AlertDocument,
    position_names,
    targets_of,
)

_SILENT_VERSIONS = ("", "0.1.0", "0.2.0", "0.3.0", "0.4.0")
"""The versions whose daemons send no problems."""


@IdentityCache
def configured_alerts(configuration: Configuration) -> tuple[Primitive, ...]:
    """Return the `Alert` resources."""
    return tuple(each for each in configuration.primitives() if each.agent == ALERT)


def parameters(state: Replicated, alert: Primitive, node: NodeName) -> dict[str, str]:
    """Return the parameters on `node`. A rule with a date does not apply."""
    attributes = node_attributes(state, node)
    facts = RuleFacts(attributes=attributes, is_undefined=lambda _: True)
    found: dict[str, str] = {}
    for level in ancestry(state.configuration, alert):
        ruled = (e for e in level.rules if e.when is None or evaluate(e.when, facts))
        for values in (*(each.params for each in ruled), level.params):
            found = {**values, **found}
    return found


def may_send(state: Replicated, alert: Primitive, node: NodeName) -> bool:
    """Tell whether `alert` is enabled and allowed on `node`, even in standby."""
    member, top = state.member(node), state.configuration.top_of(alert.name)
    return (
        member is not None
        and top is not None
        and not (member.is_witness or member.is_remote)
        and alert.meta.target_role is not Role.STOPPED
        and not why_stopped(top, state)
        and not is_banned(top, node, state)
    )


def sender(state: Replicated, alert: Primitive) -> NodeName | None:
    """Return the node that sends problems for the nodes that have quorum.

    That is the node of the resource, or else the first that may send. During an
    upgrade, members that are known to be new come first. The others may be new too: the
    log has the version with which a session began, and a reload keeps the session.
    """
    online = [e for e in state.full_members if e.state is MemberState.ONLINE]
    allowed = [each for each in online if may_send(state, alert, each.name)]
    is_upgraded = state.format >= PROBLEM_ALERTS_FORMAT
    able = [e.name for e in allowed if is_upgraded or e.version not in _SILENT_VERSIONS]
    able = able or [each.name for each in allowed]
    running = (node for node in able if is_active(state.status.of(node, alert.name)))
    return next(running, next(iter(able), None))


def message_for_test(
    state: Replicated, node: NodeName, author: str, wall: float
) -> AlertDocument:
    """Return the alert of `clusterctl alert test`."""
    return {
        "cluster": state.cluster,
        "index": state.index,
        "at_wall": wall,
        "kind": "test",
        "text": f"test alert from {node}, requested by {author or 'an operator'}",
        "node": node,
        "resource": "",
        "author": author,
        "cause": "",
        "transition": "",
        "duration": 0.0,
        "operation": "",
        "subjects": [],
    }


def abandoned_positions(state: Replicated) -> Iterator[NodeAttribute]:
    """Yield the history positions of removed alerts and targets."""
    for each in state.status.attributes_on(NodeName("")):
        name, mark, _ = each.name.removeprefix(POSITION_PREFIX).partition("/")
        owner = name.partition(":")[0]
        is_position = (
            each.kind is AttributeKind.CLUSTER
            and each.name.startswith(POSITION_PREFIX)
            and each.writer == name
        )
        if not is_position:
            continue
        configuration = state.configuration
        alert = next((e for e in configuration.primitives() if e.name == owner), None)
        if alert is None:
            yield each
        elif mark and alert.agent == ALERT:
            possible = possible_params(configuration, alert)
            used = {target for params in possible for target in targets_of(params)}
            # The first target depends on the node, so each may have a name of its own.
            if each.name not in position_names(name, ["", *used]).values():
                yield each
