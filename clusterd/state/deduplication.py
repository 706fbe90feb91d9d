"""Cache replies by request id, so that a retried proposal is applied only once."""

from dataclasses import replace

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Answered, Refusal, Refused, Reply

REPLIES_KEPT = 1000
"""Cached replies of each kind: user-supplied and generated request ids."""

LATE = Refused(
    why=Refusal.BUSY,
    text="the retried request is too old: the cluster no longer knows whether it was"
    " already applied",
)
"""The reply to a retry whose original may have left the cache."""

_NAMED = "named/"


def idempotency_id(request: str, left: int) -> str:
    """Return the id of one command of a request with a user-supplied id.

    `left` is the number of remaining commands, including this one. A retry proposes
    only the commands that were not applied, so they are numbered from the end.
    """
    return f"{_NAMED}{request}/{left}"


def cached_reply(state: Replicated, request: str) -> Reply | None:
    """Return the cached reply to a request; None if it is unknown or was evicted."""
    kept = state.named if request.startswith(_NAMED) else state.done
    return next((each.reply for each in kept if each.request == request), None)


def is_late(proposal: Proposal, index: int) -> bool:
    """Tell whether a proposal is so old that its reply may have left the cache.

    Each entry between `proposal.since` and `index` caches at most one reply. The sender
    sees that a late proposal was skipped, and proposes it again.
    """
    return bool(proposal.since) and index - proposal.since > REPLIES_KEPT


def cache_reply(state: Replicated, request: str, reply: Reply) -> Replicated:
    """Cache a reply, dropping the oldest of its kind if the cache is full."""
    answered = Answered(request=request, reply=reply)
    if request.startswith(_NAMED):
        return replace(state, named=(*state.named, answered)[-REPLIES_KEPT:])
    return replace(state, done=(*state.done, answered)[-REPLIES_KEPT:])
