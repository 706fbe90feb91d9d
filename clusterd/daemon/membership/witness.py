"""Delete the CA key and secrets that a witness got before the upgrade was finalized."""

import contextlib
from collections.abc import Callable

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.health import possible_secret_references
from clusterd.host.secret_files import PREFIX as SECRET_PREFIX
from clusterd.host.secret_files import SecretUnavailableError, write_secret
from clusterd.model.note import Level, Note
from clusterd.net.certificate_files import delete_ca_key, has_ca_key
from clusterd.state.enrolment import is_restricted_witness


async def discard_keys(
    engine: Engine, paths: Paths, log: Callable[[Note], None]
) -> None:
    """At finalization, delete the CA key and secrets that this witness got earlier."""
    name = engine.identity.name
    await engine.wait_until(lambda state: is_restricted_witness(state, name))
    if not has_ca_key(paths.keys):
        return
    values = possible_secret_references(engine.state().configuration)
    try:
        for value in (each for each in values if each.startswith(SECRET_PREFIX)):
            with contextlib.suppress(SecretUnavailableError):  # An invalid name.
                write_secret(paths.secrets, value.removeprefix(SECRET_PREFIX), None)
        delete_ca_key(paths.keys)
    except OSError as error:
        text = f"cannot delete {error.filename}: {error.strerror}; delete it by hand"
        log(Note(name="not-deleted", level=Level.ERROR, text=text))
        return
    text = (
        "deleted the CA key and the configured secrets, which a witness does not need;"
        " to invalidate copies of the key, run on another node: clusterctl cluster key"
        " rotate"
    )
    log(Note(name="audit", level=Level.NOTICE, text=text))
