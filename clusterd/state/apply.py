"""Apply a committed log entry to the replicated state.

Every node applies the same proposals in the same order and must reach the same state,
so this code may depend on nothing but its arguments.
"""

from dataclasses import replace
from typing import assert_never

from clusterd.state.attributes import set_attributes
from clusterd.state.command import (
    AddMember,
    Admit,
    Audit,
    CleanUp,
    Clear,
    ClearHold,
    Command,
    Configure,
    Destroy,
    EndFencing,
    EndMove,
    Evict,
    Finalize,
    Forget,
    Found,
    Intend,
    IssueToken,
    Proposal,
    Record,
    Release,
    RemoveMember,
    RemoveUser,
    Restart,
    SetAddress,
    SetAttributes,
    SetHold,
    SetUser,
    SetVote,
    StartFencing,
    StartMove,
    TakeOver,
)
from clusterd.state.configuration import (
    clear_hold,
    configure,
    end_move,
    set_hold,
    start_move,
)
from clusterd.state.deduplication import LATE, cache_reply, cached_reply, is_late
from clusterd.state.destroy import DESTROYED, audit, destroy
from clusterd.state.fencing import end_fencing, start_fencing
from clusterd.state.formats import finalize
from clusterd.state.membership import (
    add_member,
    admit,
    bootstrap,
    clear,
    evict,
    issue_token,
    release,
    remove_member,
    set_address,
    set_vote,
    take_over,
)
from clusterd.state.operations import intend
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.state.restart import restart
from clusterd.state.results import clean_up, forget, record
from clusterd.state.users import remove_user, set_user


def apply(
    state: Replicated, index: int, proposal: Proposal
) -> tuple[Replicated, Reply]:
    """Apply the entry at `index`. A duplicate request only gets its earlier reply."""
    state = replace(state, index=index)
    before = cached_reply(state, proposal.request)
    if before is not None:
        return state, before
    if is_late(proposal, index):
        return state, LATE
    if state.destroyed_by:
        return state, DESTROYED
    changed, reply = _dispatch(state, proposal.command)
    if proposal.request:
        changed = cache_reply(changed, proposal.request, reply)
    return changed, reply


def skip(state: Replicated, index: int) -> Replicated:
    """Advance past an entry without a command: a leader's no-op or a voter change."""
    return replace(state, index=index)


def _dispatch(state: Replicated, command: Command) -> tuple[Replicated, Reply]:
    match command:
        case Intend():
            return intend(state, command)
        case Record():
            return record(state, command)
        case Configure():
            return configure(state, command)
        case SetHold():
            return set_hold(state, command)
        case ClearHold():
            return clear_hold(state, command)
        case StartMove():
            return start_move(state, command)
        case EndMove():
            return end_move(state, command)
        case Restart():
            return restart(state, command)
        case CleanUp():
            return clean_up(state, command)
        case Forget():
            return forget(state, command)
        case SetAttributes():
            return set_attributes(state, command)
        case Found():
            return bootstrap(state, command)
        case Finalize():
            return finalize(state, command)
        case IssueToken():
            return issue_token(state, command)
        case SetUser():
            return set_user(state, command)
        case RemoveUser():
            return remove_user(state, command)
        case AddMember():
            return add_member(state, command)
        case SetAddress():
            return set_address(state, command)
        case SetVote():
            return set_vote(state, command)
        case RemoveMember():
            return remove_member(state, command)
        case Admit():
            return admit(state, command)
        case Evict():
            return evict(state, command)
        case Clear():
            return clear(state, command)
        case Release():
            return release(state, command)
        case StartFencing():
            return start_fencing(state, command)
        case EndFencing():
            return end_fencing(state, command)
        case TakeOver():
            return take_over(state, command)
        case Destroy():
            return destroy(state, command)
        case Audit():
            return audit(state, command)
        case _:
            assert_never(command)
