"""`cibadmin --query`: a minimal CIB of nodes and attributes, with an XPath subset."""

from clusterd.tools.call import Call
from clusterd.tools.crm_node import Member, Partition, partition
from clusterd.tools.exit_codes import MISSING, UNIMPLEMENTED, USAGE, ToolError
from clusterd.tools.options import Options
from clusterd.tools.resource_status import rows
from clusterd.tools.xml import Element, boolean

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_ADMIN = Options(
    flags="query=Q,query local=l,local verbose=V,verbose version=$,version"
    " force=f,force no_children=n,no-children",
    valued="path=A,xpath scope=o,scope",
)
_NOTHING = "Call failed: No such device or address"


def cibadmin(call: Call) -> None:
    """Print the nodes and their attributes as CIB XML."""
    options = call.read_options(_ADMIN)
    if "query" not in options:
        raise ToolError(UNIMPLEMENTED, "only queries (-Q) are offered here")
    document = _cib(partition(call), rows(call.api.request("attributes")["attributes"]))
    found = [document]
    if "path" in options:
        found = list(select(document, options["path"]))
    elif "scope" in options:
        found = [e for e in document.walk() if e.tag == options["scope"]]
    if not found:
        raise ToolError(MISSING, _NOTHING)
    if len(found) > 1:
        several = Element("xpath-query")
        several.children = found
        found = [several]
    for line in found[0].lines():
        call.write_line(line)


def select(root: Element, path: str) -> "list[Element]":
    """Return the matches of `//tag[@name='value']//tag...` in document order.

    `/` is treated like `//`, which is unambiguous for the queries that agents make.
    """
    found = [root]
    for number, (tag, tests) in enumerate(_steps(path)):
        below = [
            each
            for element in found
            for each in element.walk()
            if number == 0 or each is not element
        ]
        unique = list(dict.fromkeys(below))
        found = [each for each in unique if _matches(each, tag, tests)]
    return found


def _steps(path: str) -> "list[tuple[str, list[tuple[str, str]]]]":
    steps = []
    for step in _split_path(path):
        tag, _, rest = step.partition("[")
        tests = [
            _predicate(each, path) for each in rest.rstrip("]").split("][") if each
        ]
        steps.append((tag, tests))
    if not steps:
        raise ToolError(USAGE, f"an empty path: {path}")
    return steps


def _split_path(path: str) -> "list[str]":
    """Split a path into steps, ignoring slashes inside quotes."""
    steps, quote = [""], ""
    for sign in path:
        if sign in "'\"" and quote in ("", sign):
            quote = "" if quote else sign
        if sign == "/" and not quote:
            steps.append("")
        else:
            steps[-1] += sign
    return [each for each in steps if each]


def _predicate(text: str, path: str) -> "tuple[str, str]":
    name, equals, value = text.strip().partition("=")
    if not name.startswith("@"):
        raise ToolError(UNIMPLEMENTED, f"a path that is not understood here: {path}")
    return name[1:].strip(), value.strip().strip("'\"") if equals else "*"


def _matches(element: Element, tag: str, tests: "list[tuple[str, str]]") -> bool:
    if tag not in ("*", element.tag):
        return False
    return all(
        name in element.attributes and value in ("*", element.attributes[name])
        for name, value in tests
    )


def _cib(cluster: Partition, known: "list[dict[str, Json]]") -> Element:
    root = Element(
        "cib",
        **{
            "crm_feature_set": "3.19.7",
            "validate-with": "pacemaker-3.9",
            "epoch": "1",
            "num_updates": "0",
            "admin_epoch": "0",
            "have-quorum": "1" if cluster.has_quorum else "0",
            "dc-uuid": cluster.number_of(cluster.coordinator),
        },
    )
    configuration = root.add(Element("configuration"))
    options = configuration.add(Element("crm_config"))
    _add_set(options, "cluster_property_set", "cib-bootstrap-options", known, "")
    nodes = configuration.add(Element("nodes"))
    configuration.add(Element("resources"))
    configuration.add(Element("constraints"))
    status = root.add(Element("status"))
    for member in cluster.members:
        node = Element("node", id=member.number, type="member", uname=member.name)
        name = f"nodes-{member.number}"
        _add_set(
            nodes.add(node),
            "instance_attributes",
            name,
            _of(known, "permanent"),
            member.name,
        )
        status.add(_state(member, _of(known, "transient")))
    return root


def _of(known: "list[dict[str, Json]]", kind: str) -> "list[dict[str, Json]]":
    return [each for each in known if each["kind"] == kind]


def _state(member: Member, known: "list[dict[str, Json]]") -> Element:
    state = Element(
        "node_state",
        id=member.number,
        uname=member.name,
        in_ccm=boolean(member.is_online),
        crmd="online" if member.is_online else "offline",
        join="member" if member.is_online else "down",
        expected="member" if member.state in ("online", "lost") else "down",
    )
    transient = state.add(Element("transient_attributes", id=member.number))
    name = f"status-{member.number}"
    _add_set(transient, "instance_attributes", name, known, member.name)
    return state


def _add_set(
    parent: Element, tag: str, identity: str, known: "list[dict[str, Json]]", node: str
) -> None:
    found = parent.add(Element(tag, id=identity))
    for each in known:
        if each["node"] == node:
            name, value = str(each["name"]), str(each["value"])
            pair = Element("nvpair", id=f"{identity}-{name}", name=name, value=value)
            found.add(pair)
