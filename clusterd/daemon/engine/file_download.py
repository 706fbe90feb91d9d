"""Download a managed file from a voter: a remote member's view has only its digest."""

import asyncio
import contextlib
import secrets
from collections.abc import Callable

from clusterd.model.managed_file import ManagedFile, digest_of
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.remote_client import RemoteClient

CONTENT = b"file-content:"
REQUEST_TIMEOUT = 3.0
RETRY_INTERVAL = 0.5


async def download(
    network: RemoteClient, file: ManagedFile, is_wanted: Callable[[], bool]
) -> bytes:
    """Ask the voters until one has this version. Raises OSError once it is unwanted."""
    request = CONTENT + file.name.encode()
    while is_wanted():
        voters = network.connected
        for voter in secrets.SystemRandom().sample(voters, len(voters)):
            with contextlib.suppress(PeerUnreachableError):
                content = await network.request(voter, request, REQUEST_TIMEOUT)
                if digest_of(content) == file.current.digest:
                    return content
        await asyncio.sleep(RETRY_INTERVAL)
    raise OSError("it was replaced before a voter sent it")
