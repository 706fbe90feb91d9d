"""Convert a CIB's `<fencing-topology>` to fencing levels.

Scheduler rules: INP-116.
"""

from collections.abc import Collection, Iterator

from clusterd.config.cib.document import Element, line_of
from clusterd.config.import_report import ImportReport
from clusterd.config.values import is_name
from clusterd.model.configuration import FencingLevel
from clusterd.model.integers import clamped_int
from clusterd.model.names import NodeName, ResourceName

_LEVELS = range(1, 10)
_TARGETS = ("target", "target-pattern", "target-attribute")


def convert_fencing_levels(
    root: Element,
    resources: Collection[str],
    nodes: Collection[str],
    report: ImportReport,
) -> Iterator[FencingLevel]:
    """Yield the valid fencing levels and report the others."""
    for each in root.iterfind("configuration/fencing-topology/fencing-level"):
        problem = _invalid_reason(each, resources, nodes)
        if problem is None:
            yield _level(each)
        elif _is_for_absent_node(each, root):
            report.ignored(line_of(each), f"fencing level: {problem}")
        else:
            report.left_behind(line_of(each), f"fencing level: {problem}")


def _is_for_absent_node(level: Element, root: Element) -> bool:
    """Return whether the target is no node, remote node or guest node of the CIB."""
    names = (
        "configuration/nodes/node[@uname=$name]"
        " | configuration/resources//primitive[@id=$name]"
        " | configuration/resources//nvpair[@name='remote-node'][@value=$name]"
    )
    target = level.get("target")
    return target is not None and not root.xpath(names, name=target)


def _invalid_reason(
    level: Element, resources: Collection[str], nodes: Collection[str]
) -> str | None:
    """Return why a fencing level is invalid, or None."""
    index = level.get("index", "")
    if not index.isdecimal() or clamped_int(index) not in _LEVELS:
        return f"index `{index}` is not between 1 and 9"
    if sum(level.get(each) is not None for each in _TARGETS) != 1:
        return "exactly one of target, target-pattern and target-attribute is required"
    if (level.get("target-attribute") is None) != (level.get("target-value") is None):
        return "target-attribute and target-value must be used together"
    target = level.get("target")
    if target is not None and (target not in nodes or not is_name(target)):
        return f"unknown node `{target}`"
    unknown = [each for each in _devices(level) if each not in resources]
    return f"unknown resource `{unknown[0]}`" if unknown else None


def _level(level: Element) -> FencingLevel:
    target = level.get("target")
    return FencingLevel(
        level=clamped_int(level.get("index", "1")),
        devices=tuple(ResourceName(each) for each in _devices(level)),
        node=None if target is None else NodeName(target),
        pattern=level.get("target-pattern"),
        attribute=level.get("target-attribute"),
        value=level.get("target-value"),
    )


def _devices(level: Element) -> list[str]:
    return [each for each in level.get("devices", "").split(",") if each]
