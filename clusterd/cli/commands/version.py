"""`clusterctl version`: print the client and daemon versions."""

import platform
from typing import NotRequired, TypedDict, cast

import click

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import PROTOCOL, Json
from clusterd.cli.click_types import Command
from clusterd.cli.options import DOCUMENT_FORMATS, session_options
from clusterd.cli.session import Session
from clusterd.host.build import LOADED_BUILD


class ProgramDocument(TypedDict):
    """A program's version and API protocol version. 0.1.0 reports no `build`."""

    version: str
    protocol: int
    build: NotRequired[str]


class DaemonDocument(ProgramDocument):
    """A daemon's version. `node` and `cluster` are empty before it joins a cluster."""

    node: str
    cluster: str


class VersionsDocument(TypedDict):
    """The client and daemon versions. `daemon` is null if it is unreachable."""

    clusterctl: ProgramDocument
    daemon: DaemonDocument | None


@click.command(cls=Command)
@session_options(*DOCUMENT_FORMATS)
def version(session: Session) -> None:
    """Print the versions of clusterctl and of the local daemon.

    Examples:
      clusterctl version
      clusterctl version -o json
    """
    daemon: Json
    try:
        daemon = session.query("version")
    except ApiError:
        daemon = None  # Not an error: the client version can still be printed.
    if session.is_data_output:
        own = ProgramDocument(
            version=__version__, protocol=PROTOCOL, build=LOADED_BUILD
        )
        remote = cast("DaemonDocument | None", daemon)
        session.print_document(VersionsDocument, {"clusterctl": own, "daemon": remote})
        return
    session.write(f"clusterctl {LOADED_BUILD} (Python {platform.python_version()})")
    if isinstance(daemon, dict):
        where = f" on {daemon['node']}" if daemon.get("node") else ""
        session.write(f"clusterd   {daemon.get('build') or daemon['version']}{where}")
    else:
        session.write("clusterd   not reachable")
