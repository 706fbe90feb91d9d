"""The client side of joining a cluster: exchange a token for a node certificate.

1. Fetch the join service's certificate chain and check its CA against the token.
2. Reconnect, trusting only that CA.
3. Send the token's secret and a certificate signing request; the key stays here.
"""

import asyncio
import os
import random
import ssl
import sys
from collections.abc import Sequence
from dataclasses import dataclass

import grpc
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from clusterd.model.names import NodeName
from clusterd.net.addresses import split_address
from clusterd.net.certificate_checks import (
    check_chain_dates,
    check_credentials,
    check_issuer,
)
from clusterd.net.channels import CONNECT_DEADLINE, client_options
from clusterd.net.errors import (
    CertificateError,
    FingerprintMismatchError,
    JoinError,
    JoinRefusedError,
    NetworkError,
    NoReachableMemberError,
)
from clusterd.net.join_server import JOIN_SERVICE
from clusterd.net.tls import (
    Credentials,
    common_name,
    create_key,
    fingerprint,
    load_certificate,
    signing_request,
)
from clusterd.net.token import Token
from clusterd.wire.errors import WireError
from clusterd.wire.join import (
    JoinRefused,
    JoinReply,
    JoinRequest,
    request_to_bytes,
    response_from_bytes,
)

_DER = 2  # _ssl.ENCODING_DER
JOIN_DEADLINE = 15.0
"""Seconds to wait for the cluster to commit the new member to its log."""
BUSY_TIMEOUT = 25.0
"""Seconds for which a busy join service is retried; within the CLI's timeout."""
_BUSY_PAUSE_MAX = 4.0


class _BusyError(JoinError):
    """The join service is at its limit of connections or requests."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinResult:
    """The new member's credentials and the cluster's reply."""

    credentials: Credentials
    reply: JoinReply


async def join(
    token: Token,
    node: NodeName,
    address: str,
    *,
    now_wall: float,
    version: str = "",
    is_witness: bool = False,
    key: bytes | None = None,
    raft_id: int = 0,
) -> JoinResult:
    """Join as `node`, reachable by the other members at `address`.

    The token's addresses are tried in turn until one responds. Raises JoinError or a
    subclass, or CertificateError (usually a wrong clock). If the response was lost, the
    token may be used up for other nodes but still admits this one with the same `key`.
    See `JoinRequest` for `raft_id`.
    """
    key = key or create_key()
    request = JoinRequest(
        node=node,
        address=address,
        request=signing_request(key, node),
        secret=token.secret,
        version=version,
        is_witness=is_witness,
        raft_id=raft_id,
    )
    reply = await _retry_while_busy(token, request, now_wall)
    credentials = Credentials(
        certificate=reply.certificate, key=key, trusted_cas=reply.authority_certificate
    )
    check_credentials(credentials, node, now_wall)
    return JoinResult(credentials=credentials, reply=reply)


async def _retry_while_busy(
    token: Token, request: JoinRequest, now_wall: float
) -> JoinReply:
    """Retry with jitter while too many other hosts are joining."""
    clock = asyncio.get_running_loop().time
    deadline, longest = clock() + BUSY_TIMEOUT, 0.1
    while True:
        try:
            return await _try_members(token, request, now_wall)
        except _BusyError as error:
            if clock() > deadline:
                hint = "join again with the same token"
                if "handshake" in error.text.lower():  # It has the first large packets.
                    hint = f"check that the path carries the interface's MTU; {hint}"
                raise JoinError(error.text, hint) from None
        longest = min(2 * longest, _BUSY_PAUSE_MAX)
        await asyncio.sleep(random.uniform(0, longest))  # noqa: S311  # Jitter.


async def _try_members(
    token: Token, request: JoinRequest, now_wall: float
) -> JoinReply:
    causes: dict[str, str] = {}
    is_busy = False
    for address in token.addresses:
        try:
            chain = await _fetch_verified_chain(address, token, now_wall)
        except TimeoutError:
            causes[address] = "no response"
        except OSError as error:
            # gRPC closes connections above its limit before the TLS handshake.
            is_busy |= isinstance(error, ConnectionResetError)
            causes[address] = _describe_connect_error(error)
        except (FingerprintMismatchError, CertificateError):
            raise
        except NetworkError as error:
            causes[address] = error.text
        else:
            return await _send_join_request(address, chain, request)
    failure = NoReachableMemberError(causes)
    raise _BusyError(failure.text) if is_busy else failure


def _describe_connect_error(error: OSError) -> str:
    # The OS error text is clearer than the messages of asyncio and ssl.
    if isinstance(error, ssl.SSLError):
        return "the service on that port does not use TLS"
    if error.errno is not None and error.errno > 0:
        return os.strerror(error.errno).lower()
    return error.strerror or str(error)


async def _fetch_verified_chain(
    address: str, token: Token, now_wall: float
) -> Sequence[bytes]:
    chain = await fetch_chain(address, CONNECT_DEADLINE)
    found = fingerprint(chain[-1])
    if found != token.fingerprint:
        raise FingerprintMismatchError(address, token.fingerprint, found)
    member, ca = load_certificate(chain[0]), load_certificate(chain[-1])
    check_issuer(member, ca, f"the certificate presented by {address}")
    check_chain_dates(chain[0], ca, now_wall)
    return chain


async def _send_join_request(
    address: str, chain: Sequence[bytes], request: JoinRequest
) -> JoinReply:
    options = client_options(common_name(chain[0]))
    tls = grpc.ssl_channel_credentials(root_certificates=chain[-1])
    async with grpc.aio.secure_channel(address, tls, options=options) as channel:
        call = channel.unary_unary(f"/{JOIN_SERVICE}/Join", None, None)
        try:
            data = await call(request_to_bytes(request), timeout=JOIN_DEADLINE)
            response = response_from_bytes(data)
        except grpc.aio.AioRpcError as error:
            raise _to_join_error(address, error) from None
        except WireError as error:
            raise JoinError(
                f"invalid join response from {address}: {error}",
                "check that both nodes run compatible clusterd versions",
            ) from None
    if isinstance(response, JoinRefused):
        raise JoinRefusedError(response.reason, response.hint)
    return response


def _to_join_error(address: str, error: grpc.aio.AioRpcError) -> JoinError:
    if error.code() in (
        grpc.StatusCode.RESOURCE_EXHAUSTED,
        grpc.StatusCode.UNAVAILABLE,
    ):
        return _BusyError(f"{address}: {error.details()}")
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return JoinError(
            f"{address} did not answer the join request within {JOIN_DEADLINE:.0f} s",
            "the cluster may have lost quorum; check `clusterctl status` on a "
            "member, then join again with the same token",
        )
    return JoinError(
        f"{address}: {error.details() or error.code().name.lower()}",
        f"check the clusterd log on {address}, then join again with the same token",
    )


async def fetch_chain(address: str, seconds: float) -> tuple[bytes, ...]:
    """Return a server's PEM certificate chain, its own certificate first.

    Nothing is verified: the caller must check the fingerprint before it sends a secret.
    Raises OSError, TimeoutError or JoinError.
    """
    host, port = split_address(address)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    async with asyncio.timeout(seconds):
        _, writer = await asyncio.open_connection(host, port, ssl=context)
    try:
        tls = writer.get_extra_info("ssl_object")
        chain = _unverified_chain(tls)
    finally:
        # No TLS shutdown is needed: no data was exchanged.
        writer.transport.abort()
    if len(chain) < 2:
        raise JoinError(
            f"{address} did not present a cluster CA certificate",
            f"check that {address} is a member's join port (peer port + 1)",
        )
    certificates = map(x509.load_der_x509_certificate, chain)
    return tuple(each.public_bytes(Encoding.PEM) for each in certificates)


def _unverified_chain(tls: ssl.SSLObject) -> list[bytes]:
    if sys.version_info >= (3, 13):
        return list(tls.get_unverified_chain())
    # Before Python 3.13 this method is private.
    inner = tls._sslobj  # type: ignore[attr-defined]  # noqa: SLF001
    return [each.public_bytes(_DER) for each in inner.get_unverified_chain()]
