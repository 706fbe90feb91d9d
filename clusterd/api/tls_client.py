"""The client of the TLS API, over mutual TLS."""

import socket
import ssl
from dataclasses import replace
from pathlib import Path

from clusterd.api.access_file import Access
from clusterd.api.client import (
    GRACE,
    ApiError,
    Client,
    NoDaemonError,
    describe_os_error,
    unreachable_error,
)
from clusterd.api.protocol import Fault
from clusterd.host.clock import wall_time

CONNECT_SECONDS = 3.0
"""Connection timeout per node, after which the next node is tried."""
_HAS_EXPIRED = 10
"""OpenSSL's X509_V_ERR_CERT_HAS_EXPIRED."""


class TlsClient(Client):
    """Connects to the first reachable node; `file` is the path of `access`."""

    def __init__(self, access: Access, file: Path, grace: float = GRACE) -> None:
        super().__init__(access.cluster, access.user, grace)
        self._access = access
        self._endpoints = access.endpoints
        self._context = ssl.create_default_context(cadata=access.ca_certificate)
        self._context.minimum_version = ssl.TLSVersion.TLSv1_3
        self._context.load_cert_chain(file)

    def _connect(self, timeout: float) -> socket.socket:
        causes, hint = (
            [],
            "check the daemon by running on a cluster node: clusterctl status",
        )
        kind: type[ApiError] = NoDaemonError
        for node, address in self._endpoints:
            try:
                return self._dial(node, address, timeout)
            except ssl.SSLCertVerificationError as error:
                if error.verify_code == _HAS_EXPIRED:
                    causes.append(f"{node} {address}: its certificate has expired")
                    continue
                cause = (
                    "the node's certificate was not issued by the CA in your"
                    " credentials file"
                )
                command = f"clusterctl user create {self.author} --role ROLE"
                hint = f"to get new credentials, run on a cluster node: {command}"
            except OSError as error:
                cause = describe_os_error(error)
                kind = ApiError if isinstance(error, TimeoutError) else kind
            causes.append(f"{node} {address}: {cause}")
        fault = unreachable_error(self.place, "; ".join(causes), hint)
        raise kind(self._diagnose(fault))

    def _diagnose(self, fault: Fault) -> Fault:
        """Report expired credentials, which a node rejects without giving a reason."""
        from cryptography import x509  # noqa: PLC0415  # Slow, and rarely needed.

        own, *_, ca = x509.load_pem_x509_certificates(self._access.pem.encode())
        end = min(own.not_valid_after_utc, ca.not_valid_after_utc)
        if wall_time() < end.timestamp():
            return fault
        subject = f"the certificate of user {self.author}"
        if end == ca.not_valid_after_utc:
            subject = f"the cluster CA in the credentials of user {self.author}"
        return replace(
            fault,
            code="E-EXPIRED",
            text=f"{subject} expired on {end:%Y-%m-%d %H:%M} UTC",
            hint="to get new credentials, run on a cluster node: clusterctl user create"
            f" {self.author} --role ROLE",
        )

    def _dial(self, node: str, address: str, timeout: float) -> socket.socket:
        host, _, port = address.rpartition(":")
        plain = socket.create_connection(
            (host.strip("[]"), int(port)), min(timeout, CONNECT_SECONDS)
        )
        try:
            # Node certificates are issued for the node name, not the address.
            connection = self._context.wrap_socket(plain, server_hostname=node)
        except OSError:
            plain.close()
            raise
        connection.settimeout(timeout)
        return connection
