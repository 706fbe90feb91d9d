"""Import the keepalived.conf of one or more hosts, with a report."""

from collections.abc import Sequence
from dataclasses import dataclass

from clusterd.config.cluster_nodes import UNKNOWN_CLUSTER
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.import_report import Disposition, ImportNote, ImportReport, Place
from clusterd.config.import_summary import summarize
from clusterd.config.includes.expansion import ExpansionError, IncludeReadError, expand
from clusterd.config.keepalived.coverage import report_unused
from clusterd.config.keepalived.document import Document
from clusterd.config.keepalived.hosts import HostFile, HostReader, ImportEnvironment
from clusterd.config.keepalived.resources import add_resources
from clusterd.config.keepalived.source import FindFiles, KeepalivedError
from clusterd.config.keepalived.virtual_servers import VirtualServers
from clusterd.config.loader import load


@dataclass(frozen=True, slots=True, kw_only=True)
class KeepalivedImport:
    """The YAML text and the report of what was changed, assumed or omitted."""

    text: str
    report: tuple[ImportNote, ...]
    variables: dict[str, str]
    """The guessed host names, which `config apply --var` can correct."""
    errors: tuple[Diagnostic, ...]
    """Loader errors in the result, such as an exceeded limit."""


def import_keepalived(
    files: Sequence[HostFile], environment: ImportEnvironment, find: FindFiles
) -> KeepalivedImport:
    """Convert one file, or one for each host. Raises KeepalivedError."""
    report = ImportReport()
    reader = HostReader(files, environment, find, report)
    document = Document(reader.read())
    add_resources(document, report, has_route_agent=environment.has_route_agent)
    virtual_servers = VirtualServers(document, report)
    for root in (each.root for each in document.hosts if each.root):
        virtual_servers.add(root)
        report_unused(root, report)
    if not document.resources and not document.balancers:
        reasons = "".join(
            f"\n{e.render('')}"
            for e in summarize(report.notes())
            if e.line and e.disposition is not Disposition.CHANGED
        )
        text = f"there is no address, script or TCP virtual server to import{reasons}"
        raise KeepalivedError(Place(files[0].name, 0), text)
    general = ImportReport()
    _choose_quorum_policy(reader.count(), document, general)
    _advise_on_scripts(document, general)
    _advise_on_links(document, general)
    text = document.write()
    return KeepalivedImport(
        text=text,
        report=(*report.notes(), *general.notes()),
        variables=document.variables(),
        errors=_load_errors(text),
    )


def _choose_quorum_policy(
    count: int | None, document: Document, report: ImportReport
) -> None:
    if count is not None and count > 2:
        report.review(
            0,
            f"with {count} nodes, only a majority has the addresses: a minority has"
            " none, even if all other hosts are off. For keepalived's behaviour, with"
            " two holders in a partition, set `defaults: {on-doubt: start}`",
        )
        return
    document.defaults["on-doubt"] = "start"
    hosts = (
        "there are two hosts"
        if count
        else "assumed that there are two hosts (give their number with `--hosts N`)"
    )
    report.review(
        0,
        f"{hosts}, so `on-doubt: start` lets one serve alone. As with keepalived, a"
        " partition can give an address two holders. To rule that out, remove the"
        " setting and add a third node, a witness, a tie-breaker or a fence device",
    )


def _advise_on_scripts(document: Document, report: ImportReport) -> None:
    tracked = (t.check for h in document.hosts for u in h.units for t in u.tracks)
    has_hooks = any(unit.hooks for host in document.hosts for unit in host.units)
    if has_hooks or any(each.kind == "track_script" for each in tracked):
        report.review(
            0,
            "scripts run as root unless the result names a `user`; keepalived prefers"
            " the user `keepalived_script`",
        )


def _advise_on_links(document: Document, report: ImportReport) -> None:
    roots = (each.root for each in document.hosts if each.root)
    for root in roots:
        blocks = root.find("vrrp_instance")
        names = sorted({e.name for block in blocks for e in block.find("interface")})
        if len(names) > 1:
            report.review(
                0,
                f"keepalived hears its peers on {', '.join(names)}; clusterd uses only"
                " the links of its cluster addresses. Give each node a second link, or"
                " the failure of one network is a partition",
            )
            return


def _load_errors(text: str) -> tuple[Diagnostic, ...]:
    def read_include(entry: str, _includer: str) -> tuple[str, bytes]:
        raise IncludeReadError(entry)

    try:
        expanded = expand("imported", text.encode(), read_include, {}).text
    except ExpansionError as error:
        return error.diagnostics
    loaded = load(expanded, file="imported", metadata=None, nodes=UNKNOWN_CLUSTER)
    return loaded.diagnostics if loaded.configuration is None else ()
