"""Build one entry of the problems in `clusterctl status`."""

from clusterd.state.documents import ProblemDocument, ProblemKind, Severity


def problem(
    kind: ProblemKind,
    severity: Severity,
    what: str,
    text: str,
    cause: str = "",
    hint: str = "",
    since_wall: float | None = None,
) -> ProblemDocument:
    """Return a problem. Code may read `kind` and `what`; the texts are for people."""
    return {
        "kind": kind,
        "severity": severity,
        "what": what,
        "text": text,
        "cause": cause,
        "since_wall": since_wall,
        "next": hint,
    }
