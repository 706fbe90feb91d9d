"""`confirm-off`: a person's word that a node is off, also where nobody can decide."""

from clusterd.api.arguments import known_node
from clusterd.api.asked import Asked
from clusterd.api.changing import change
from clusterd.api.faults import RequestRefused, no_quorum, refused
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.model.membership import Proof
from clusterd.state.command import Release
from clusterd.state.reply import Refused

_PAIR = 2


async def confirm_off(asked: Asked) -> Json:
    """Let others take over; of two nodes, let this one go on alone."""
    live, state = asked.door.live(), asked.state()
    if live.may_decide:
        return await change(asked)
    node = known_node(asked.arguments.text("node"), state)
    member = state.member(node)
    if live.removal or member is None or len(live.voters) != _PAIR or node == live.node:
        raise no_quorum(live)
    if live.reaches(node):
        text = f"{node} is on: it was heard just now"
        raise RequestRefused(Fault(code="E-NOT-SAFE", text=text, exit=Exit.NOT_SAFE))
    released = Release(
        node=node,
        session=member.session,
        proof=Proof.CONFIRMED,
        author=asked.request.author,
        wall=asked.door.now_wall(),
    )
    is_dry, index = asked.arguments.flag("dry_run"), state.index
    if not is_dry:
        reply = await asked.confirmed(asked.door.propose(released))
        if isinstance(reply, Refused):
            raise refused(reply)
        index = reply.index
    return {
        "index": index,
        "changed": not is_dry,
        "dry_run": is_dry,
        "would_change": True,
        "summary": [f"{node} confirmed off: {live.node} goes on alone"],
        "plan": None,
    }
