"""`cibadmin`: query the CIB, and change location constraints.

A change is made to a CIB in memory, which is then written to `CIB_file` or compared
with the live one. The difference must be a single location constraint.
"""

from clusterd.tools import cib_edit
from clusterd.tools.call import Call, parse_duration
from clusterd.tools.cib_edit import NOT_FOUND
from clusterd.tools.cib_file import status_element
from clusterd.tools.crm_node import Member, Partition, partition
from clusterd.tools.exit_codes import (
    CANNOT_CREATE,
    ERROR,
    MISSING,
    OUTDATED,
    UNIMPLEMENTED,
    USAGE,
    ToolError,
)
from clusterd.tools.options import Options
from clusterd.tools.resource_status import rows
from clusterd.tools.xml import Element, boolean, parse_xml, read_xml
from clusterd.tools.xpath import select

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_ADMIN = Options(
    flags="query=Q,query local=l,local verbose=V,verbose version=$,version"
    " force=f,force no_children=n,no-children create=C,create modify=M,modify"
    " replace=R,replace delete=D,delete patch=P,patch may_create=c,allow-create"
    " unsupported=d,delete-all,E,erase,B,bump,u,upgrade pipe=p,xml-pipe"
    " synchronous=s,sync-call",
    valued="path=A,xpath scope=o,scope text=X,xml-text unsupported=x,xml-file"
    " timeout=t,timeout",
)
_COMMANDS = {"query", "create", "modify", "replace", "delete", "patch"}
_SECTIONS = ("resources", "constraints")
_OTHER_SECTIONS = ("crm_config", "nodes", "status", "node_state")


def cibadmin(call: Call) -> None:
    """Query or change the live CIB, or the one in `CIB_file`."""
    options = call.read_options(_ADMIN)
    if "unsupported" in options or not options.keys() & _COMMANDS:
        message = "only -Q, -C, -M, -R, -D and -P are supported, with -X or -p as input"
        raise ToolError(UNIMPLEMENTED, message)
    if len(options.keys() & _COMMANDS) > 1:
        raise ToolError(USAGE, "only one command may be given")
    if "timeout" in options:
        call.api.timeout = parse_duration(options["timeout"]) or call.api.timeout
    if "query" in options:
        query = options.get("path", options.get("scope", ""))
        _print_parts(call, _load(call, query), options)
        return
    given = _input(options)
    document = _load(call, "constraints")
    before = _element(document.as_data())
    epoch = _epoch(before)
    base = cib_edit.source_epoch(given) if given and "patch" in options else None
    try:
        _edit(document, given, options)
    except ToolError as error:
        if error.status != UNIMPLEMENTED and base not in (None, epoch):
            raise ToolError(OUTDATED, "the CIB has changed since it was read") from None
        raise
    if call.cib_file:
        _save(call.cib_file, document)
    else:
        _commit(call, before, document, epoch if base is None else min(base, epoch))


def _print_parts(call: Call, document: Element, options: "dict[str, str]") -> None:
    found = _selected(document, options)
    if not found:
        raise ToolError(MISSING, NOT_FOUND)
    if "no_children" in options:
        found = [Element(each.tag, **each.attributes) for each in found]
    if document in found and not call.cib_file:
        # Only a whole CIB can serve as CIB_file, so other queries save this request.
        document.children[-1].add(status_element(call.api.request("status")))
    if len(found) > 1:
        several = Element("xpath-query")
        several.children = found
        found = [several]
    call.lines += found[0].lines()


def _selected(document: Element, options: "dict[str, str]") -> "list[Element]":
    if "path" in options:
        return select(document, options["path"])
    if "scope" in options:
        return [each for each in document.walk() if each.tag == options["scope"]]
    return [document]


def _input(options: "dict[str, str]") -> "Element | None":
    if "text" in options:
        return parse_xml(options["text"].encode(errors="surrogateescape"))
    if "pipe" in options:
        return read_xml("-")
    if "delete" in options and "path" in options:
        return None
    raise ToolError(USAGE, "the command needs XML: use --xml-text or --xml-pipe")


def _edit(
    document: Element, given: "Element | None", options: "dict[str, str]"
) -> None:
    found = _selected(document, options)
    if given is None:
        for each in found[:1]:
            cib_edit.remove(document, each)
    elif "patch" in options:
        cib_edit.apply_patch(document, given)
    elif "path" in options:
        raise ToolError(UNIMPLEMENTED, "--xpath cannot be combined with XML input")
    elif not found:
        raise ToolError(MISSING, NOT_FOUND)
    elif "create" in options:
        cib_edit.create(found[0], given)
    elif "modify" in options:
        cib_edit.modify(found[0], given, may_create="may_create" in options)
    elif "replace" in options:
        cib_edit.replace(found[0], given)
    else:
        cib_edit.delete(found[0], given)


def _epoch(document: Element) -> int:
    epoch = document.attributes.get("epoch", "")
    return int(epoch) if epoch.isdecimal() else 0


def _save(path: str, document: Element) -> None:
    text = "".join(f"{line}\n" for line in document.lines())
    try:
        with open(path, "w", encoding="utf-8") as file:  # noqa: PTH123  # pathlib costs 9 ms.
            file.write(text)
    except OSError as error:
        message = f"cannot write {path}: {error.strerror}"
        raise ToolError(CANNOT_CREATE, message) from None


def _commit(call: Call, before: Element, after: Element, base: int) -> None:
    """Send the changed constraint to the cluster; refuse any other difference."""
    old, new = _take_constraints(before), _take_constraints(after)
    changed = [name for name in old | new if old.get(name) != new.get(name)]
    if before.as_data()[2] != after.as_data()[2] or len(changed) > 1:
        message = (
            "only one location constraint can be changed at a time (-o constraints);"
            " for anything else use clusterctl config apply"
        )
        raise ToolError(UNIMPLEMENTED, message)
    for name in changed:
        call.api.request("constraint-set", name=name, element=new.get(name), base=base)


def _take_constraints(document: Element) -> "dict[str, Json]":
    """Remove the location constraints from a CIB, and return them by id."""
    found: dict[str, Json] = {}
    for section in select(document, "/cib/configuration/constraints"):
        taken = [e for e in section.children if e.tag == "rsc_location"]
        if not all(each.id for each in taken):
            raise ToolError(USAGE, "<rsc_location> needs the attribute `id`")
        found |= {each.id: each.as_data() for each in taken}
        section.children = [e for e in section.children if e.tag != "rsc_location"]
    return found


def _load(call: Call, query: str) -> Element:
    """Return the CIB; resources and constraints only if `query` may concern them."""
    if call.cib_file:
        return read_xml(call.cib_file)
    known = rows(call.api.request("attributes")["attributes"])
    found = _fetch_sections(call, query)
    sections = [_element([tag, {}, found[tag]]) for tag in _SECTIONS if tag in found]
    document = _cib(partition(call), known, sections)
    document.attributes["epoch"] = str(found.get("epoch", 1))
    return document


def _fetch_sections(call: Call, query: str) -> "dict[str, Json]":
    if query.lstrip("/").partition("/")[0].partition("[")[0] in _OTHER_SECTIONS:
        return {}
    try:
        return call.api.request("cib-sections")
    except ToolError as error:
        # An older daemon lacks the method, and only some users may see parameters.
        # Leave the sections out rather than claim that they are empty.
        if error.status != ERROR or any(each in query for each in _SECTIONS):
            raise
        return {}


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
    by_node: dict[str, list[dict[str, Json]]] = {}
    for each in known:
        by_node.setdefault(str(each["node"]), []).append(each)
    for member in cluster.members:
        own = by_node.get(member.name, [])
        node = Element("node", id=member.number, type=member.type, uname=member.name)
        name = f"nodes-{member.number}"
        _add_set(
            nodes.add(node),
            "instance_attributes",
            name,
            _of(own, "permanent"),
            member.name,
        )
        if capacity := _of(own, "utilization"):
            _add_set(node, "utilization", f"{name}-utilization", capacity, member.name)
        status.add(_state(member, _of(own, "transient")))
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
    if member.is_remote:
        state.attributes["remote_node"] = "true"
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
