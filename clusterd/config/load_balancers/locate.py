"""Find the YAML line and column that caused an HAProxy configuration error."""

from collections.abc import Iterable

from clusterd.config.diagnostic import Code, Diagnostic, Span
from clusterd.config.report import START, Path, Report, split_lines
from clusterd.config.schema_load_balancers import SECTION
from clusterd.config.yaml_tree import MappingNode, Node, Scalar, SequenceNode, read
from clusterd.model.proxy import ProxyProblem


def locate_problems(
    text: str, file: str, balancer: str, problems: Iterable[ProxyProblem]
) -> tuple[Diagnostic, ...]:
    """Return an error for each problem, at the value or its nearest written parent.

    The text is parsed again, because `Loaded` is pickled and carries no such spans.
    """
    text = text.removeprefix("\ufeff")
    lines = split_lines(text)
    root = read(text, Report(file, lines))
    report = Report(file, lines)
    for each in problems:
        at = _span(root, balancer, each.path) if root is not None else START
        report.error(Code.BAD_VALUE, each.text, at)
    return report.diagnostics()


def _span(root: Node, balancer: str, path: Path) -> Span:
    paths = [path]
    if path[:1] in (("listeners",), ("pools",)):
        # The model does not record whether a pool was written inside its listener.
        paths += [(section, *path[1:]) for section in ("listeners", "pools")]
    found = [_descend(root, (SECTION, balancer, *each)) for each in paths]
    return max(found, key=lambda each: each[0])[1]


def _descend(node: Node, path: Path) -> tuple[int, Span]:
    """Return how many keys of `path` exist, and the span of the last of them."""
    at = START
    for depth, key in enumerate(path):
        if isinstance(node, SequenceNode) and key.isdigit():
            if int(key) >= len(node.items):
                return depth, at
            node = node.items[int(key)]
            at = node.span
            continue
        entries = node.entries if isinstance(node, MappingNode) else ()
        found = next((each for each in entries if each[0].text == key), None)
        if found is not None:
            node = found[1]
            at = node.span if isinstance(node, Scalar) else found[0].span
        elif key != "0":  # A single value stands for a list of one.
            return depth, at
    return len(path), at
