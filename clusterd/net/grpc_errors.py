"""From what gRPC says to what an operator can act upon."""

import grpc

from clusterd.model.names import NodeName
from clusterd.net.authorization import REMOVED_PREFIX
from clusterd.net.certificate_checks import check_credentials
from clusterd.net.errors import CertificateError
from clusterd.net.local_node import LocalNode

_OTHER_CA = "its certificate was issued by another cluster's authority"

# Fragments of the C core's messages, the telling ones first.
_CAUSES = (
    ("certificate has expired", "its certificate has expired"),
    (
        "not yet valid",
        "its certificate is not valid yet: its clock or ours is wrong",
    ),
    ("BAD_SIGNATURE", _OTHER_CA),
    ("CERTIFICATE_VERIFY_FAILED", _OTHER_CA),
    ("Hostname Verification", "another node answers there"),
    ("WRONG_VERSION_NUMBER", "what answers there does not speak TLS"),
    ("Connection refused", "connection refused: nothing listens there"),
    ("No route to host", "no route to host"),
    ("Network is unreachable", "network is unreachable"),
    ("DNS resolution failed", "its host name is unknown"),
    ("Connection timed out", "no answer"),
    ("FD shutdown", "no answer"),
)
# A gRPC server that rejects a certificate hangs up without an alert.
_CLOSED_FRAGMENTS = ("Socket closed", "Connection reset", "handshaker shutdown", "EOF")

_REFUSALS = (
    grpc.StatusCode.ALREADY_EXISTS,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.INVALID_ARGUMENT,
)


def is_refusal(error: grpc.aio.AioRpcError) -> bool:
    """Tell whether the peer was reached, knows who asks, and says no."""
    return error.code() in _REFUSALS


def is_removal(error: grpc.aio.AioRpcError) -> bool:
    """Return whether the peer reports that this node was removed from the cluster."""
    return is_refusal(error) and (error.details() or "").startswith(REMOVED_PREFIX)


def describe_rpc_error(
    error: grpc.aio.AioRpcError, address: str, local: LocalNode
) -> str:
    """Return why a call to `address` failed, in words for an operator."""
    details = error.details() or ""
    if is_refusal(error):
        return f"it refused: {details}"
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"{address}: no answer in time"
    for fragment, message in _CAUSES:
        if fragment in details:
            return f"{address}: {message}"
    connecting = "failed to connect" in details
    if connecting and any(each in details for each in _CLOSED_FRAGMENTS):
        return f"{address}: {_explain_closed_handshake(local)}"
    return f"{address}: {details or error.code().name.lower()}"


def _explain_closed_handshake(local: LocalNode) -> str:
    try:
        check_credentials(local.credentials, local.node, local.wall())
    except CertificateError as error:
        return f"it rejects our certificate: {error.text}"
    return (
        "it hung up during the handshake: it rejects our certificate (another "
        "cluster, or its clock is wrong), or it is not a member at all"
    )


def sender_mismatch_message(claimed: NodeName, proven: NodeName) -> str:
    """Return the refusal of a message that names another sender."""
    return f"this is `{proven}` by its certificate, not `{claimed}`"
