"""`cibadmin --query`: a CIB of nodes, attributes, resources and constraints."""

from clusterd.tools.call import Call
from clusterd.tools.crm_node import Member, Partition, partition
from clusterd.tools.exit_codes import ERROR, MISSING, UNIMPLEMENTED, ToolError
from clusterd.tools.options import Options
from clusterd.tools.resource_status import rows
from clusterd.tools.xml import Element, boolean
from clusterd.tools.xpath import select

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_ADMIN = Options(
    flags="query=Q,query local=l,local verbose=V,verbose version=$,version"
    " force=f,force no_children=n,no-children change=C,create,M,modify,R,replace,D,"
    "delete,d,delete-all,E,erase,P,patch,B,bump,u,upgrade"
    " other=c,allow-create,p,xml-pipe,s,sync-call",
    valued="path=A,xpath scope=o,scope input=X,xml-text,x,xml-file timeout=t,timeout",
)
_SECTIONS = ("resources", "constraints")
_OTHER_SECTIONS = ("crm_config", "nodes", "status", "node_state")
_NOTHING = "Call failed: No such device or address"


def cibadmin(call: Call) -> None:
    """Print the CIB, or the parts that a scope or an XPath selects."""
    options = call.read_options(_ADMIN)
    if "query" not in options or "change" in options:
        message = "only queries (-Q) are supported; agents cannot change the CIB"
        raise ToolError(UNIMPLEMENTED, message)
    known = rows(call.api.request("attributes")["attributes"])
    document = _cib(partition(call), known, _sections(call, options))
    found = [document]
    if "path" in options:
        found = select(document, options["path"])
    elif "scope" in options:
        found = [e for e in document.walk() if e.tag == options["scope"]]
    if not found:
        raise ToolError(MISSING, _NOTHING)
    if "no_children" in options:
        found = [Element(each.tag, **each.attributes) for each in found]
    if len(found) > 1:
        several = Element("xpath-query")
        several.children = found
        found = [several]
    for line in found[0].lines():
        call.write_line(line)


def _sections(call: Call, options: "dict[str, str]") -> "list[Element]":
    """Return `<resources>` and `<constraints>`, unless the query is for other parts."""
    query = options.get("path", options.get("scope", ""))
    if query.lstrip("/").partition("/")[0].partition("[")[0] in _OTHER_SECTIONS:
        return []
    try:
        found = call.api.request("cib-sections")
    except ToolError as error:
        # An older daemon lacks the method, and only some users may see parameters.
        # Leave the sections out rather than claim that they are empty.
        if error.status != ERROR or any(each in query for each in _SECTIONS):
            raise
        return []
    return [_element([tag, {}, found[tag]]) for tag in _SECTIONS]


def _element(data: "Json") -> Element:
    """Build an element from the API's list of tag, attributes and children."""
    assert isinstance(data, list)
    tag, attributes, children = data
    assert isinstance(attributes, dict)
    assert isinstance(children, list)
    made = Element(str(tag), **{name: str(v) for name, v in attributes.items()})
    made.children = [_element(each) for each in children]
    return made


def _cib(
    cluster: Partition, known: "list[dict[str, Json]]", sections: "list[Element]"
) -> Element:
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
    configuration.children += sections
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
