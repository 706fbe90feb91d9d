"""gRPC channel options, server options and TLS credentials."""

import resource
from collections.abc import Callable, Mapping

import grpc

from clusterd.model.names import NodeName
from clusterd.net.errors import NetworkError
from clusterd.net.server_sockets import DSCP, limit_segments
from clusterd.net.tls import Credentials

CONNECT_DEADLINE = 2.0
"""Seconds.

With less, a thousand nodes that reconnect at once never finish their handshakes.
"""

MESSAGE_MAX = 64 * 1024 * 1024
"""Bytes per gRPC message; API responses can be large."""

HANDSHAKE_TIMEOUT = 5.0
"""Seconds a server allows for a TLS handshake; gRPC's default is two minutes."""

ATTACH_TIMEOUT = 20.0
"""The same on the peer port, and for a remote member's first message.

A restarted voter works on the handshakes of all members at once, so they finish late
and together. With a shorter limit none would finish, and the retries would never end.
"""

CONNECTIONS_MAX = 4096
METADATA_MAX = 8 * 1024

INSTANCE_KEY = "clusterd-instance"
"""Metadata for calls without a Hello: the ID of the calling daemon process."""

RAFT_ID_KEY = "clusterd-raft-id"
"""Metadata of every call: the caller's Raft ID. Older daemons do not send it."""


def open_channel(
    address: str,
    peer: NodeName,
    credentials: Credentials,
    overrides: Mapping[str, int] | None = None,
) -> grpc.aio.Channel:
    """Return a channel to `peer` that has its own TCP connection.

    The server at `address` must present a certificate for `peer`.
    """
    current = grpc.ssl_channel_credentials(
        root_certificates=credentials.trusted_cas,
        private_key=credentials.key,
        certificate_chain=credentials.certificate,
    )
    options = [
        *client_options(peer),
        ("grpc.min_reconnect_backoff_ms", int(CONNECT_DEADLINE * 1000)),
        # By default the back-off grows to two minutes.
        ("grpc.initial_reconnect_backoff_ms", 200),
        ("grpc.max_reconnect_backoff_ms", 1000),
        ("grpc.max_send_message_length", MESSAGE_MAX),
        ("grpc.dscp", DSCP),
    ]
    merged = {**dict(options), **(overrides or {})}
    return grpc.aio.secure_channel(address, current, options=[*merged.items()])


def client_options(peer: NodeName) -> list[tuple[str, str | int]]:
    """Return the options of every channel; the server must be named `peer`."""
    return [
        ("grpc.ssl_target_name_override", peer),
        # Channels to one address would otherwise share a connection, and
        # heartbeats would queue behind a snapshot.
        ("grpc.use_local_subchannel_pool", 1),
        # Cluster traffic must not use an HTTP proxy from the environment.
        ("grpc.enable_http_proxy", 0),
        ("grpc.max_receive_message_length", MESSAGE_MAX),
    ]


def server_credentials(
    newest: Callable[[], Credentials], *, wants_certificate: bool
) -> grpc.ServerCredentials:
    """Return server credentials that call `newest` for each new connection.

    With `wants_certificate`, clients must present a certificate from a trusted CA.
    """
    current = newest()

    def changed() -> grpc.ServerCertificateConfiguration | None:
        nonlocal current
        before, current = current, newest()
        return None if current is before else _server_side(current)

    return grpc.dynamic_ssl_server_credentials(
        _server_side(current),
        changed,  # type: ignore[arg-type]  # gRPC documents None as "unchanged".
        require_client_authentication=wants_certificate,
    )


def bind_port(server: grpc.aio.Server, bind: str, tls: grpc.ServerCredentials) -> int:
    """Bind the address and return the port. Raises NetworkError."""
    try:
        port = server.add_secure_port(bind, tls)
    except RuntimeError as error:
        hint = "check that the port is free and the address belongs to this node"
        raise NetworkError(f"cannot listen on {bind}: {error}", hint) from None
    limit_segments(port)
    return port


def _server_side(current: Credentials) -> grpc.ServerCertificateConfiguration:
    return grpc.ssl_server_certificate_configuration(
        [(current.key, current.certificate)], root_certificates=current.trusted_cas
    )


def server_options(
    *,
    message_max: int = MESSAGE_MAX,
    connections_max: int = CONNECTIONS_MAX,
    handshake_timeout: float = ATTACH_TIMEOUT,
) -> list[tuple[str, int]]:
    """Return the options of a gRPC server; the defaults are for the peer port."""
    # Unauthenticated clients must not exhaust the daemon's file descriptors.
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    connections = min(connections_max, descriptors // 4)
    return [
        ("grpc.max_allowed_incoming_connections", connections),
        ("grpc.server_handshake_timeout_ms", int(handshake_timeout * 1000)),
        ("grpc.absolute_max_metadata_size", METADATA_MAX),
        # A second daemon on this port must fail rather than share its connections.
        ("grpc.so_reuseport", 0),
        ("grpc.max_receive_message_length", message_max),
        ("grpc.max_send_message_length", MESSAGE_MAX),
        # Detect and close connections to dead hosts.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.dscp", DSCP),
    ]
