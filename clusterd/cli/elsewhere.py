"""The client of a cluster elsewhere, from the access file of its context."""

from clusterd.api.access_file import AccessFileError, parse_access_file
from clusterd.api.remote_client import RemoteClient
from clusterd.cli import contexts
from clusterd.cli.options import UsageFault


def client_of(name: str, grace: float) -> RemoteClient:
    """Return a client for this context. Raises UsageFault if there is none."""
    file = contexts.file_of(name)
    try:
        return RemoteClient(parse_access_file(file.read_text()), file, grace)
    except FileNotFoundError:
        known = ", ".join(contexts.names()) or "none"
        raise UsageFault(f'no context "{name}"; there are: {known}') from None
    except (OSError, AccessFileError) as fault:
        raise UsageFault(f"{file}: {fault}") from None
