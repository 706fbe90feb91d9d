"""What requests were told, so that asking again changes nothing."""

from dataclasses import replace

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Answered, Refusal, Refused, Reply

REPLIES_KEPT = 1000
"""Of each kind: those that people named, and those that nodes make up."""

LATE = Refused(why=Refusal.BUSY, text="too late to know whether it was done")
"""What a copy is told when an earlier one may have been applied and forgotten."""

_NAMED = "named/"


def idempotency_id(request: str, left: int) -> str:
    """Return the id of one command of a request that a user named.

    `left`: how many commands of it are to come, this one included. Asked again, a
    request wants only those that were not carried out, so they are counted backwards.
    """
    return f"{_NAMED}{request}/{left}"


def cached_reply(state: Replicated, request: str) -> Reply | None:
    """Return what a request was told; None: it was never seen, or long ago."""
    kept = state.named if request.startswith(_NAMED) else state.done
    return next((each.reply for each in kept if each.request == request), None)


def is_late(proposal: Proposal, index: int) -> bool:
    """Tell whether a copy took so long that an earlier one may be forgotten.

    Between what its sender knew and `index`, at most one request an entry was answered.
    Its sender sees it pass by unanswered, and proposes again.
    """
    return bool(proposal.since) and index - proposal.since > REPLIES_KEPT


def cache_reply(state: Replicated, request: str, reply: Reply) -> Replicated:
    """Keep a reply, and drop the oldest of its kind when there are too many."""
    answered = Answered(request=request, reply=reply)
    if request.startswith(_NAMED):
        return replace(state, named=(*state.named, answered)[-REPLIES_KEPT:])
    return replace(state, done=(*state.done, answered)[-REPLIES_KEPT:])
