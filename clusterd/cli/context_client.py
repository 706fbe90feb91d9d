"""Create the API client for a context from the user's saved credentials.

The credentials and endpoints are in the access file of a context, which is a named
cluster on other machines (see `cli.contexts`).
"""

from clusterd.api.access_file import AccessFileError, parse_access_file
from clusterd.api.tls_client import TlsClient
from clusterd.cli import contexts
from clusterd.cli.errors import CommandLineError


def connect_context(name: str, grace: float) -> TlsClient:
    """Return a client. Raises CommandLineError if the context is missing or invalid."""
    file = contexts.access_file(name)
    try:
        return TlsClient(parse_access_file(file.read_text()), file, grace)
    except FileNotFoundError:
        known = ", ".join(contexts.list_names()) or "none"
        raise CommandLineError(f'no context "{name}"; available: {known}') from None
    except (OSError, AccessFileError) as error:
        raise CommandLineError(f"{file}: {error}") from None
