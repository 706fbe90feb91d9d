"""Explain why a member cannot start with its stored data, and name the way out."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from clusterd import __version__
from clusterd.daemon.identity import NodeIdentity, rejoin_hint
from clusterd.host.storage_errors import (
    CorruptedLogError,
    MissingLogError,
    NotADatabaseError,
)
from clusterd.net.errors import CertificateError, KeyModeError
from clusterd.wire.errors import WireError


class UnusableDataError(Exception):
    """This member's log or certificates are unusable; the message says what to do."""


@contextlib.contextmanager
def explaining_unusable_data(identity: NodeIdentity, data: Path) -> Iterator[None]:
    """Raise UnusableDataError in place of the errors that damaged data causes."""
    rejoin = rejoin_hint(identity.name, data, identity.token_option)
    try:
        yield
    except (CorruptedLogError, MissingLogError, NotADatabaseError) as error:
        if isinstance(error, MissingLogError):
            mount = "if the data directory's file system is not mounted, mount it"
            rejoin = f"{mount}. Otherwise {rejoin}"
        raise UnusableDataError(
            f"{error.path}: {error.cause}; {identity.name} may have lost acknowledged"
            f" entries and must not vote; hint: {rejoin}"
        ) from error
    except KeyModeError:
        raise
    except CertificateError as error:
        raise UnusableDataError(f"{error.text}; hint: {rejoin}") from error
    except WireError as error:
        raise UnusableDataError(
            f"clusterd {__version__} cannot read the Raft log in {data} ({error});"
            " hint: a newer version has written it; install the version that the other"
            " members run"
        ) from error
