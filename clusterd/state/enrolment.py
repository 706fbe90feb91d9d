"""Issue and revoke join tokens, and add the nodes that present them.

The token decides what kind of member a node becomes. From log format 2 on, a member is
also bound to its public key, so a second holder of a token cannot take over its name.
"""

from dataclasses import replace

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.membership import Member, MemberKind, MemberState
from clusterd.model.names import NodeName
from clusterd.state.attributes import set_attributes
from clusterd.state.command import AddMember, IssueToken, RevokeToken, SetAttributes
from clusterd.state.formats import FORMAT_2, can_read
from clusterd.state.history import accept, entry
from clusterd.state.join_claims import check_declared_kind, check_remote_claims
from clusterd.state.replicated import JoinToken, Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply, not_safe

TOKENS_KEPT = 50
TOKEN_ID_LENGTH = 12
"""A token's ID is this many digits of its digest."""


def issue_token(state: Replicated, command: IssueToken) -> tuple[Replicated, Reply]:
    """Store a join token's digest, and drop expired tokens."""
    token = JoinToken(
        digest=command.digest,
        expires_wall=command.expires_wall,
        kind=command.kind,
        uses=command.uses,
        labels=command.labels,
        converts=command.converts,
        author=command.author if state.format >= FORMAT_2 else "",
    )
    kept = [t for t in state.tokens if t.expires_wall > command.wall]
    if len(kept) >= TOKENS_KEPT:
        # A token that is still enrolling many hosts is dropped last.
        kept.remove(next((t for t in kept if not 1 < t.uses > t.joined), kept[0]))
    changed = replace(state, tokens=(*kept, token))
    if token.uses == 1:
        return accept(changed)
    text = f"join token {token_id(token)} for {token.uses} remote members created"
    return accept(changed, entry("audit", text, command.wall, author=command.author))


def revoke_token(state: Replicated, command: RevokeToken) -> tuple[Replicated, Reply]:
    """Delete one token or all of them; the members they enrolled stay."""
    revoked = [t for t in state.tokens if command.digest in ("", t.digest)]
    if not revoked:
        return accept(state)
    changed = replace(state, tokens=tuple(t for t in state.tokens if t not in revoked))
    which = (
        f"join token {token_id(revoked[0])}" if command.digest else "all join tokens"
    )
    event = entry("audit", f"{which} revoked", command.wall, author=command.author)
    return accept(changed, event)


def token_id(token: JoinToken) -> str:
    """Return the name under which a token is listed and revoked."""
    return token.digest[:TOKEN_ID_LENGTH]


def uses_left(token: JoinToken) -> int:
    """Return the number of nodes that the token can still enrol."""
    return 0 if token.used_by else token.uses - token.joined


def may_hold_ca_key(member: Member, state: Replicated) -> bool:
    """Tell whether a member gets and keeps the CA key.

    Before the upgrade is finalized a witness does too: 0.1.0 cannot start without it.
    """
    return member.kind is MemberKind.FULL or state.format < FORMAT_2


def is_restricted_witness(state: Replicated, node: NodeName) -> bool:
    """Tell whether `node` is a witness that must not get the CA key or secrets."""
    member = state.member(node)
    return member is not None and member.is_witness and state.format >= FORMAT_2


def add_member(state: Replicated, command: AddMember) -> tuple[Replicated, Reply]:
    """Add a node, or convert it. A retry by the same node gets the same reply."""
    token = next((t for t in state.tokens if t.digest == command.token_digest), None)
    if token is None or token.expires_wall < command.wall:
        return state, _bad_token("the join token is unknown or has expired")
    if token.used_by and token.used_by != command.node:
        return state, _bad_token(f"the join token was already used by {token.used_by}")
    if token.converts not in ("", command.node):
        return state, _bad_token(f"the join token only converts {token.converts}")
    known = state.member(command.node)
    if command.raft_id and (known is None or known.raft_id != command.raft_id):
        return state, not_safe(
            f"{command.node} is not a member of the cluster that issued the token",
            hint="first run on this node: clusterctl cluster leave",
        )
    if known is not None:
        if token.converts and not known.is_remote:
            return _convert(state, token, known, command)
        if command.raft_id and known.is_witness:
            return _recertify_witness(state, token, known, command)
        return state, _repeat_join(state, token, known, command)
    refused = _check_new_member(state, token, command)
    if refused is not None:
        return state, refused
    return _add_new_member(state, token, command)


def _repeat_join(
    state: Replicated, token: JoinToken, known: Member, command: AddMember
) -> Reply:
    """Accept a join under a member's name only if it comes from that member.

    Any remote token serves a remote member: this is how it gets a new certificate after
    it has missed a CA rotation.
    """
    if known.is_remote:
        fits = token.kind is MemberKind.REMOTE
    else:
        fits = token.used_by == known.name
    if fits and known.key_digest in ("", command.key_digest):
        return Accepted(index=state.index, detail=known.raft_id)
    return Refused(
        why=Refusal.NAME_TAKEN,
        text=f'a node named "{known.name}" ({known.address}) is already a member',
        hint="choose another name, or remove the old member: clusterctl node"
        f" remove {known.name}",
    )


def _recertify_witness(
    state: Replicated, token: JoinToken, known: Member, command: AddMember
) -> tuple[Replicated, Reply]:
    """Spend a witness token on a new certificate for the key that it joined with."""
    if token.kind is not MemberKind.WITNESS:
        return state, not_safe(
            f"{known.name} is a witness, but the token is not for a witness",
            hint="clusterctl cluster token --witness",
        )
    if not known.key_digest or known.key_digest != command.key_digest:
        return state, not_safe(
            f"the cluster has not recorded this key for {known.name}",
            hint=f"run `clusterctl node remove {known.name}`, then join with an empty"
            " data directory",
        )
    text = f"witness {known.name} received a new certificate"
    event = entry("audit", text, command.wall, node=known.name, author=token.author)
    return accept(_use_token(state, token, known), event, detail=known.raft_id)


def _check_new_member(
    state: Replicated, token: JoinToken, command: AddMember
) -> Refused | None:
    if state.format < FORMAT_2:
        return None
    if not can_read(command.version, state.format):
        return not_safe(
            f"{command.node} runs clusterd {command.version}, which cannot read this"
            " cluster's Raft log",
            hint=f"upgrade the package on {command.node}, and run `clusterctl node"
            " reload` there; the token stays valid",
        )
    if token.converts or not uses_left(token):
        return _bad_token("the join token has no uses left")
    if token.kind is not MemberKind.REMOTE:
        return check_declared_kind(state, command.node, is_remote=False)
    if command.is_witness:
        return _bad_token("a token for remote members cannot enrol a witness")
    return check_remote_claims(state, command)


def _add_new_member(
    state: Replicated, token: JoinToken, command: AddMember
) -> tuple[Replicated, Reply]:
    is_remote = token.kind is MemberKind.REMOTE
    member = Member(
        name=command.node,
        raft_id=state.next_raft_id,
        address=command.address,
        since_wall=command.wall,
        version=command.version,
        is_witness=command.is_witness or token.kind is MemberKind.WITNESS,
        has_vote=not is_remote,
        is_remote=is_remote,
        key_digest=command.key_digest,
    )
    changed = replace(
        _use_token(state, token, member),
        members=(*state.members, member),
        next_raft_id=state.next_raft_id + 1,
    )
    if token.labels:
        labels = tuple(
            AttributeChange(
                node=member.name, name=name, kind=AttributeKind.PERMANENT, value=value
            )
            for name, value in token.labels
        )
        labelled, reply = set_attributes(
            changed,
            SetAttributes(changes=labels, author=token.author, wall=command.wall),
        )
        if isinstance(reply, Refused):
            return state, reply
        changed = replace(changed, status=labelled.status)  # One history entry will do.
    role = {
        MemberKind.WITNESS: " as a witness",
        MemberKind.REMOTE: " as a remote member",
    }
    text = f"{member.name} joined{role.get(member.kind, '')} ({member.address})"
    event = entry("joined", text, command.wall, node=member.name)
    return accept(changed, event, detail=member.raft_id)


def check_convertible(member: Member) -> Refused | None:
    """Refuse to convert anything but an online non-voter to a remote member."""
    name = member.name
    if member.is_witness:
        return not_safe(f"{name} is a witness and cannot become a remote member")
    if member.has_vote:
        return not_safe(
            f"{name} is a voter; only a non-voter can become a remote member",
            hint=f"clusterctl quorum vote {name} off",
        )
    if member.state is not MemberState.ONLINE:
        return not_safe(
            f"{name} is {member.state.value}; it must be online to delete its log and"
            " CA key",
            hint=f"start clusterd on {name}, or remove it: clusterctl node remove"
            f" {name}",
        )
    return None


def _convert(
    state: Replicated, token: JoinToken, known: Member, command: AddMember
) -> tuple[Replicated, Reply]:
    """Make a non-voter a remote member; its ID, session and history continue."""
    refused = check_convertible(known)
    if refused is not None:
        return state, refused
    member = replace(known, is_remote=True, key_digest=command.key_digest)
    event = entry(
        "converted",
        f"{member.name} is now a remote member",
        command.wall,
        node=member.name,
        author=token.author,
    )
    # Recorded before the change, so that it counts as an event of a full member.
    changed, reply = accept(
        _use_token(state, token, member), event, detail=known.raft_id
    )
    return changed.with_member(member), reply


def _use_token(state: Replicated, token: JoinToken, member: Member) -> Replicated:
    if member.is_remote:
        used = replace(token, joined=token.joined + 1)
    else:
        used = replace(token, used_by=member.name)
    return replace(state, tokens=tuple(used if t is token else t for t in state.tokens))


def _bad_token(text: str) -> Refused:
    return Refused(
        why=Refusal.BAD_TOKEN,
        text=text,
        hint="create a new token on a member: clusterctl cluster token",
    )
