"""Issue join tokens and user certificates; store the data of a new member."""

import contextlib
import shutil

from clusterd import __version__
from clusterd.api.backend import IssuedToken, TokenOptions, UserCredentials
from clusterd.api.errors import request_error
from clusterd.daemon.engine.codec import WireCodec
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.engine.raft_storage import create_log
from clusterd.daemon.identity import NodeIdentity, save_identity
from clusterd.daemon.paths import Paths
from clusterd.host.clock import wall_time
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.net import tls
from clusterd.net.addresses import join_service_address, links_of, tls_api_address
from clusterd.net.certificate_files import (
    delete_ca_key,
    joining_key,
    load_ca,
    load_credentials,
    save_ca,
    save_ca_key,
    save_credentials,
)
from clusterd.net.errors import JoinError
from clusterd.net.join import JoinResult, join
from clusterd.net.token import Token, create_secret, secret_digest, token_text
from clusterd.state.apply import apply
from clusterd.state.command import Found, IssueToken, Proposal
from clusterd.state.formats import FORMAT
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused


async def issue_token(
    engine: Engine, paths: Paths, options: TokenOptions
) -> IssuedToken:
    """Create a join token; the log stores only the hash of its secret."""
    secret, now = create_secret(), wall_time()
    command = IssueToken(
        digest=secret_digest(secret),
        expires_wall=now + options.valid_for,
        author=options.author,
        wall=now,
        kind=options.kind,
        uses=options.uses,
        labels=options.labels,
        converts=options.converts,
    )
    reply = await engine.propose(command)
    if isinstance(reply, Refused):
        raise request_error(reply.why.value, reply.text)
    signers = [
        each
        for each in engine.state().full_members
        if not each.is_witness and each.name != options.converts
    ]
    signers.sort(key=lambda each: each.name != engine.identity.name)
    token = Token(
        addresses=tuple(join_service_address(each.address) for each in signers),
        fingerprint=tls.fingerprint(load_ca(paths.keys).certificate),
        secret=secret,
    )
    return IssuedToken(
        text=token_text(token), expires_wall=command.expires_wall, digest=command.digest
    )


def issue_credentials(
    state: Replicated, paths: Paths, user: str, valid_for: float
) -> UserCredentials:
    """Issue a user certificate; it is valid once `SetUser` is committed."""
    issued = tls.issue_user_credentials(
        load_ca(paths.keys), user, valid_for, wall_time()
    )
    return UserCredentials(
        pem=(issued.certificate + issued.key + issued.trusted_cas).decode(),
        fingerprint=tls.fingerprint(issued.certificate),
        endpoints=tuple(
            (each.name, tls_api_address(each.address))
            for each in state.full_members
            if not each.is_witness
        ),
    )


def create_cluster(paths: Paths, identity: NodeIdentity) -> None:
    """Store the CA, certificate, initial log and identity of the first member."""
    now, links = wall_time(), links_of(identity.address)
    authority = tls.create_ca(identity.cluster, now)
    credentials = tls.issue_node_credentials(authority, identity.name, links, now)
    save_ca(paths.keys, authority)
    save_credentials(paths.keys, credentials)
    command = Found(
        cluster=identity.cluster,
        node=identity.name,
        address=identity.address,
        raft_id=identity.raft_id,
        wall=now,
        format=FORMAT,
    )
    state, _ = apply(Replicated(), 1, Proposal(request="", command=command))
    create_log(paths.log, WireCodec().state_to_bytes(state))
    save_identity(paths.identity, identity)


async def enrol(
    paths: Paths, token: Token, name: NodeName, address: str, *, is_witness: bool
) -> NodeIdentity:
    """Join as the kind of member that the token says. Raises NetworkError."""
    with joining_key(paths.keys) as key:
        joined = await join(
            token,
            name,
            address,
            now_wall=wall_time(),
            version=__version__,
            is_witness=is_witness,
            key=key,
        )
    reply, identity = joined.reply, _identity(joined, address, is_witness=is_witness)
    save_credentials(paths.keys, joined.credentials)
    if reply.authority_key:
        authority = tls.find_ca_for_key(
            reply.authority_certificate, reply.authority_key
        )
        save_ca_key(paths.keys, authority)
    else:
        delete_ca_key(paths.keys)
    if not identity.is_remote:
        create_log(paths.log, None)
    save_identity(paths.identity, identity)
    return identity


async def enrol_again(paths: Paths, token: Token, old: NodeIdentity) -> JoinResult:
    """Ask for a new certificate under this member's own name, ID and key.

    A witness stays one; any other member becomes or stays a remote member. Nothing is
    stored. Raises NetworkError.
    """
    joined = await join(
        token,
        old.name,
        old.address,
        now_wall=wall_time(),
        version=__version__,
        key=load_credentials(paths.keys).key,
        raft_id=old.raft_id,
    )
    kind = tls.certified_member(joined.credentials.certificate).kind
    if kind is not (MemberKind.WITNESS if old.is_witness else MemberKind.REMOTE):
        raise JoinError("the token is not for remote members")
    return joined


def save_remote_membership(
    paths: Paths, joined: JoinResult, address: str
) -> NodeIdentity:
    """Store the result of `enrol_again`, while no engine is running."""
    identity = _identity(joined, address, is_witness=False)
    save_credentials(paths.keys, joined.credentials)
    paths.view.unlink(missing_ok=True)  # The voters in it may have been replaced.
    paths.address_overrides.unlink(missing_ok=True)
    save_identity(paths.identity, identity)
    return identity


def delete_full_member_data(paths: Paths) -> None:
    """Delete what a converted member must not keep. Raises OSError.

    This runs whenever a remote member starts, so it also completes after a crash. The
    first view deletes the secrets that it does not name.
    """
    delete_ca_key(paths.keys)
    for file in paths.log.parent.glob(paths.log.name + "*"):
        file.unlink()
    for directory in (paths.transitions, paths.balancers):
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(directory)


def _identity(joined: JoinResult, address: str, *, is_witness: bool) -> NodeIdentity:
    reply, certified = (
        joined.reply,
        tls.certified_member(joined.credentials.certificate),
    )
    return NodeIdentity(
        cluster=reply.cluster,
        name=certified.name,
        raft_id=reply.raft_id,
        address=address,
        timing=reply.timing,
        seeds=tuple((m.raft_id, m.node, m.address) for m in reply.members),
        is_witness=is_witness or certified.kind is MemberKind.WITNESS,
        is_remote=certified.kind is MemberKind.REMOTE,
    )
