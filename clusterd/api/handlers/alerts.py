"""The API method behind `clusterctl alert test`."""

import asyncio
from typing import Literal

from clusterd.api.context import RequestContext
from clusterd.api.errors import usage_error
from clusterd.api.peers import ask_members
from clusterd.api.registry import MethodGroup
from clusterd.model.resource import Primitive
from clusterd.model.user import Role
from clusterd.state.documents import DeliveryDocument
from clusterd.views.alerts.messages import mail_addresses, targets_of
from clusterd.views.alerts.senders import (
    configured_alerts,
    may_send,
    parameters,
    sender,
)
from clusterd.wire.peer_calls import TEST_ALERT, AlertTest, Failure

methods = MethodGroup("Alerts")
_TOO_OLD = "that node cannot send a test alert until it runs version 0.6.0"


@methods.add("alert-test", Role.OPERATE, witness_may_not="send a test alert")
async def send_test_alerts(
    context: RequestContext, *, resource: str = "", all_nodes: bool = False
) -> dict[Literal["deliveries"], list[DeliveryDocument]]:
    """Send a test alert to each receiver of all `Alert` resources, or of `resource`.

    The node that sends problems does that, or with `all_nodes` each one that may. A
    failed delivery is not retried. One takes at most 35 s.
    """
    known = configured_alerts(context.state().configuration)
    alerts = [each for each in known if resource in ("", each.name)]
    if not alerts:
        hint = "clusterctl resource create NAME clusterd:Alert events=incidents url=URL"
        if known:
            hint = f"use one of: {', '.join(each.name for each in known)}"
        raise usage_error(f"there is no Alert resource {resource}".rstrip(), hint)
    tests = asyncio.gather(*(_send(context, e, all_nodes=all_nodes) for e in alerts))
    found = await context.await_read(tests, "not every receiver responded")
    return {"deliveries": [delivery for each in found for delivery in each]}


async def _send(
    context: RequestContext, alert: Primitive, *, all_nodes: bool
) -> list[DeliveryDocument]:
    state, current = context.state(), sender(context.state(), alert)
    if not (live := context.backend.live()).has_majority:
        current = live.node  # Without quorum, each node sends for itself.
    allowed = [e.name for e in state.full_members if may_send(state, alert, e.name)]
    nodes = [each for each in allowed if all_nodes or each == current]
    if not nodes:
        error = "it is stopped, or banned from every online node, so it sends nothing"
        return [{"alert": alert.name, "node": "", "receiver": "", "error": error}]
    request = AlertTest(alert=alert.name, author=context.request.author)
    responses = await ask_members(context.backend, TEST_ALERT, request, nodes)
    found: list[DeliveryDocument] = []
    for node, result in sorted(responses.by_node.items()):
        params = parameters(state, alert, node)
        mails = (each for each in targets_of(params) if each.startswith("mail_to"))
        names = dict(zip(mails, mail_addresses(params), strict=True))
        errors = {"": result.text} if isinstance(result, Failure) else result
        # A daemon that does not know the request responds with an empty object.
        why = _TOO_OLD if targets_of(params) else "it has no receiver there"
        found += (
            {"alert": alert.name, "node": node, "receiver": names.get(k, k), "error": v}
            for k, v in (errors or {"": why}).items()
        )
    return found
