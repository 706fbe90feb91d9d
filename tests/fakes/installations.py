"""The installed and running builds of a fake cluster's nodes."""

from collections.abc import Sequence

from clusterd.api.dry_run import stop_if_dry_run
from clusterd.state.local.builds import PROCESSES, BuildsDocument
from clusterd.wire.peer_calls import BuildReport, Cause, Failure

OLD, NEW = "0.7.0.post1+gaaaa", "0.7.0.post2+gbbbb"


class FakeInstallations:
    """Every node runs OLD until it is changed in `nodes`."""

    def __init__(self) -> None:
        self.nodes: dict[str, BuildsDocument] = {}
        self.broken: set[tuple[str, str]] = set()
        """The nodes and processes whose new code cannot start."""
        self.refusals: dict[str, list[str]] = {}
        """By node, the answers to its next requests; an empty one accepts."""
        self.reloads: list[str] = []

    def report(self, node: str) -> BuildsDocument:
        """Return a node's document, which the caller may change."""
        default = BuildsDocument(
            name=node,
            installed=OLD,
            running=dict.fromkeys(PROCESSES, OLD),
            reloading=False,
            error="",
            unavailable="",
            manual=False,
        )
        return self.nodes.setdefault(node, default)

    def builds(self, node: str) -> BuildReport | Failure:
        """Return the response from which the API makes the node's document."""
        report = self.report(node)
        if report["unavailable"]:
            cause = Cause.UNSUPPORTED if report["manual"] else Cause.UNREACHABLE
            return Failure(report["unavailable"], cause)
        return BuildReport(
            installed=report["installed"],
            running=report["running"],
            is_reloading=report["reloading"],
            error=report["error"],
        )

    def reload(self, node: str, processes: Sequence[str]) -> Failure | None:
        """Replace the processes, unless one of them is broken."""
        if self.refusals.get(node) and (refusal := self.refusals[node].pop(0)):
            return Failure(refusal)
        stop_if_dry_run()
        self.reloads.append(f"{node} {' '.join(processes)}")
        report = self.report(node)
        is_broken = any((node, each) in self.broken for each in processes)
        report["error"] = "reload failed: ImportError: no" if is_broken else ""
        if not is_broken:
            report["running"] |= dict.fromkeys(processes, report["installed"])
        return None
