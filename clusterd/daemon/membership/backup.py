"""Read this node's secrets for a backup, and probe old members after a restore."""

import asyncio
import os
from collections.abc import Mapping

from clusterd.api.backup_support import ProbeResult, Upload
from clusterd.api.errors import request_error
from clusterd.daemon.membership.lifecycle import Lifecycle
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.health import possible_secret_references
from clusterd.host.secret_files import (
    SecretUnavailableError,
    missing_secrets,
    read_secret,
)
from clusterd.net.addresses import join_service_address
from clusterd.net.certificate_checks import issuing_ca
from clusterd.net.certificate_files import load_credentials
from clusterd.net.errors import NetworkError
from clusterd.net.join import fetch_chain
from clusterd.net.tls import fingerprint


class DaemonBackupSupport:
    """Implements `api.backup_support.BackupSupport` on a full member."""

    def __init__(self, lifecycle: Lifecycle) -> None:
        self._lifecycle = lifecycle
        self.upload = Upload()
        self.restoring = asyncio.Lock()

    @property
    def _paths(self) -> Paths:
        return self._lifecycle.member_engine.paths

    async def read_secrets(self) -> Mapping[str, str]:
        """Return this node's secrets. Raises RequestRefusedError."""
        directory, names = self._paths.secrets, self._lifecycle.secret_names()
        try:
            return await asyncio.to_thread(
                lambda: {name: read_secret(directory, name) for name in names}
            )
        except SecretUnavailableError as error:
            raise request_error("E-BACKUP", str(error)) from None

    def missing_secrets(self) -> tuple[str, ...]:
        """Return the secrets that the configuration uses and this node lacks."""
        configuration = self._lifecycle.member_engine.state().configuration
        references = possible_secret_references(configuration)
        return missing_secrets(self._paths.secrets, references)

    def ca_fingerprint(self) -> str:
        """Return the SHA-256 of this cluster's CA certificate."""
        return fingerprint(issuing_ca(load_credentials(self._paths.keys)))

    async def probe(self, link: str, seconds: float) -> ProbeResult:
        """Fetch the CA certificate that a member's join service shows to anybody."""
        try:
            chain = await fetch_chain(join_service_address(link), seconds)
        except TimeoutError:
            return ProbeResult(error="no response")
        except NetworkError as error:
            return ProbeResult(error=error.text)
        except ConnectionRefusedError:
            return ProbeResult(error="the host is up, but clusterd is not listening")
        except OSError as error:
            is_system_error = type(error) is OSError and error.errno
            text = os.strerror(error.errno or 0) if is_system_error else str(error)
            return ProbeResult(error=text.lower() or "the connection was closed")
        return ProbeResult(fingerprint=fingerprint(chain[-1]))
