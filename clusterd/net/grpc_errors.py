"""Translate gRPC errors into messages that an operator can act on."""

import os
import socket

import grpc

from clusterd.model.names import NodeName
from clusterd.net.authorization import REMOVED_PREFIX
from clusterd.net.certificate_checks import check_credentials
from clusterd.net.errors import CertificateError
from clusterd.net.local_node import LocalNode
from clusterd.state.local.local_view import NOT_LISTENING, REFUSED_BY_PEER, UNKNOWN_CA

# Substrings of gRPC's error details, most specific first.
_CAUSES = (
    (
        "certificate has expired",
        "the peer's certificate or the cluster CA has expired, or this node's clock is"
        " ahead",
    ),
    (
        "not yet valid",
        "the peer's certificate is not valid yet: check the clocks of both nodes",
    ),
    ("BAD_SIGNATURE", UNKNOWN_CA),
    ("CERTIFICATE_VERIFY_FAILED", UNKNOWN_CA),
    ("Hostname Verification", "the peer's certificate belongs to a different node"),
    ("WRONG_VERSION_NUMBER", "the service on that port does not use TLS"),
    ("Connection refused", f"{NOT_LISTENING}: nothing is listening"),
    ("No route to host", "no route to host"),
    ("Network is unreachable", "network is unreachable"),
    ("DNS resolution failed", "cannot resolve the host name"),
    ("Connection timed out", "no response"),
    ("connect() timed out", "no response"),
    ("FD shutdown", "no response"),
)
# A gRPC server that rejects a certificate closes without a TLS alert.
_CLOSED_FRAGMENTS = ("Socket closed", "Connection reset", "handshaker shutdown", "EOF")
# gRPC's text for a write to a call that has ended. It replaces the call's real status.
_FAILED_WRITE = "Internal error from Core"

_REFUSALS = (
    grpc.StatusCode.ALREADY_EXISTS,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.INVALID_ARGUMENT,
)


def is_refusal(error: grpc.aio.AioRpcError) -> bool:
    """Return whether the peer was reached and rejected the call."""
    return error.code() in _REFUSALS


def is_removal(error: grpc.aio.AioRpcError) -> bool:
    """Return whether the peer reports that this node was removed from the cluster."""
    return is_refusal(error) and (error.details() or "").startswith(REMOVED_PREFIX)


def describe_rpc_error(
    error: grpc.aio.AioRpcError, address: str, local: LocalNode
) -> str:
    """Return why a call to `address` failed, as a message for operators."""
    details = error.details() or ""
    if is_refusal(error):
        return f"{REFUSED_BY_PEER}: {details}"
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"{address}: request timed out"
    for fragment, message in _CAUSES:
        if fragment in details:
            return f"{address}: {message}"
    if error.code() is grpc.StatusCode.INTERNAL and _FAILED_WRITE in details:
        return f"{address}: the connection was closed while this node was sending"
    connecting = "failed to connect" in details
    if connecting and any(each in details for each in _CLOSED_FRAGMENTS):
        return f"{address}: {_explain_closed_handshake(local)}"
    return f"{address}: {details or error.code().name.lower()}"


def describe_connect_error(error: Exception, address: str) -> str:
    """Return why a plain TCP connection failed, in the words of a failed call."""
    if isinstance(error, socket.gaierror):
        details = "DNS resolution failed"
    elif isinstance(error, OSError) and error.errno:
        details = os.strerror(error.errno)
    else:
        details = str(error) or "Connection timed out"
    return f"{address}: {dict(_CAUSES).get(details, details)}"


def _explain_closed_handshake(local: LocalNode) -> str:
    try:
        check_credentials(local.credentials, local.node, local.wall())
    except CertificateError as error:
        return f"the peer rejects this node's certificate: {error.text}"
    return (
        "connection closed during the TLS handshake: a firewall drops the packets, or"
        " the peer is stopping, is not a cluster member, or rejects this node's"
        " certificate (different cluster or wrong clock)"
    )


def sender_mismatch_message(claimed: NodeName, proven: NodeName) -> str:
    """Return the error for a message whose sender differs from its certificate."""
    return f"sender claims to be `{claimed}`, but its certificate is for `{proven}`"
