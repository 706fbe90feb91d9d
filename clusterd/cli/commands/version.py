"""`clusterctl version`: of this program and of the daemon; works without one."""

import platform
from typing import TypedDict, cast

import click

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import PROTOCOL, Exit, Json
from clusterd.cli.options import WHOLE, session_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb


class ProgramDocument(TypedDict):
    """A program and the protocol it speaks."""

    version: str
    protocol: int


class DaemonDocument(ProgramDocument):
    """A daemon; without a cluster both names are empty."""

    node: str
    cluster: str


class VersionsDocument(TypedDict):
    """What runs here; `daemon` None: none answers."""

    clusterctl: ProgramDocument
    daemon: DaemonDocument | None


@click.command(cls=Verb)
@session_options(*WHOLE)
def version(session: Session) -> int:
    """Print the versions of clusterctl and of the local daemon.

    Examples:
      clusterctl version
      clusterctl version -o json
    """
    daemon: Json
    try:
        daemon = session.ask("version")
    except ApiError:
        daemon = None  # Not an error: the versions of this program are known.
    if session.is_data:
        own = ProgramDocument(version=__version__, protocol=PROTOCOL)
        told = cast("DaemonDocument | None", daemon)
        session.data(VersionsDocument, {"clusterctl": own, "daemon": told})
        return int(Exit.DONE)
    session.write(f"clusterctl {__version__} (Python {platform.python_version()})")
    if isinstance(daemon, dict):
        where = f" on {daemon['node']}" if daemon.get("node") else ""
        session.write(f"clusterd   {daemon['version']}{where}")
    else:
        session.write("clusterd   not reachable")
    return int(Exit.DONE)
