"""Answer the tools' queries from the file that `CIB_file` names.

Agents pass the output of `cibadmin -Q` to `crm_mon` in this way. Pacemaker derives the
resource states from the CIB's operation history; clusterd's CIB instead records the
states themselves, in `<clusterd_status>`, so that a file gives the live answer.
"""

from clusterd.tools.api_client import ApiClient
from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError
from clusterd.tools.resource_status import rows, texts
from clusterd.tools.xml import Element, read_xml
from clusterd.tools.xpath import select

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

# Agents search the CIB as text, so these tags contain none of Pacemaker's.
_STATUS = "clusterd_status"
_NODE = "clusterd_member"
_RESOURCE = "clusterd_resource"
_FAILURE = "clusterd_failure"
_FIELDS = {
    _NODE: ("name", "state"),
    _RESOURCE: ("name", "kind", "agent", "state", "role", "shared_name"),
    _FAILURE: ("resource", "node", "count"),
}
_ATTRIBUTE_SETS = (
    ("cluster", "crm_config", "cluster_property_set"),
    ("permanent", "nodes/node", "instance_attributes"),
    ("utilization", "nodes/node", "utilization"),
    ("transient", "status/node_state", "instance_attributes"),
)
"""Each kind of attribute, the path to its owner, and the tag of its set."""


def status_element(status: "dict[str, Json]") -> Element:
    """Convert the result of the API method `status` for the CIB's status section."""
    made = Element(_STATUS, node=str(status["node"]))
    made.children += [_element(_NODE, each) for each in rows(status["nodes"])]
    made.children += [_resource_element(each) for each in rows(status["resources"])]
    made.children += [_element(_FAILURE, each) for each in rows(status["failures"])]
    return made


def _element(tag: str, row: "dict[str, Json]") -> Element:
    return Element(tag, **{key: str(row[key]) for key in _FIELDS[tag] if row.get(key)})


def _resource_element(row: "dict[str, Json]") -> Element:
    made = _element(_RESOURCE, row)
    made.attributes["nodes"] = " ".join(texts(row["nodes"]))
    made.children = [_resource_element(each) for each in rows(row["members"])]
    return made


class CibFile(ApiClient):
    """Takes the place of the daemon; it never contacts the live cluster."""

    _root: "Element | None" = None

    def request(self, method: str, **args: "Json") -> "dict[str, Json]":
        """Return what the API method would for this CIB. Raises ToolError."""
        if method not in ("members", "attributes", "status"):
            message = "with CIB_file, only nodes, attributes and resource states can be"
            raise ToolError(UNIMPLEMENTED, f"{message} queried")
        if self._root is None:
            self._root = read_xml(self.path)  # Only once: it is usually a pipe.
        found = select(self._root, f"/cib/status/{_STATUS}")
        recorded = found[0] if found else Element(_STATUS)
        result: dict[str, Json] = {"node": recorded.attributes.get("node", "")}
        if method == "members":
            return result | _members(self._root)
        if method == "attributes":
            return result | {"attributes": _attributes(self._root, args)}
        if not found and select(self._root, "/cib/configuration/resources/*"):
            # Reporting them as stopped could make an agent start a second primary.
            message = f"{self.path} has no resource states from clusterd's cibadmin -Q"
            raise ToolError(UNIMPLEMENTED, message)
        return result | {
            "nodes": _rows(recorded, _NODE),
            "resources": _rows(recorded, _RESOURCE),
            "failures": _rows(recorded, _FAILURE),
        }


def _rows(parent: Element, tag: str) -> "list[Json]":
    return [_row(each) for each in parent.children if each.tag == tag]


def _row(element: Element) -> "dict[str, Json]":
    given = element.attributes
    row: dict[str, Json] = {key: given.get(key, "") for key in _FIELDS[element.tag]}
    if element.tag == _RESOURCE:
        row["nodes"] = [*given.get("nodes", "").split()]
        row["members"] = _rows(element, _RESOURCE)
    elif element.tag == _FAILURE:
        count = given.get("count", "")
        row["count"] = int(count) if count.isdecimal() else 0
    return row


def _members(root: Element) -> "dict[str, Json]":
    members: list[Json] = []
    coordinator = ""
    for each in select(root, "/cib/status/node_state[@uname]"):
        found = each.attributes
        state = "lost" if found.get("expected") == "member" else "offline"
        members.append(
            {
                "name": found["uname"],
                "number": each.id,
                "state": "online" if found.get("crmd") == "online" else state,
                "remote": found.get("remote_node") == "true",
            }
        )
        if each.id == root.attributes.get("dc-uuid"):
            coordinator = found["uname"]
    has_quorum = root.attributes.get("have-quorum") in ("1", "true")
    return {"coordinator": coordinator, "has_quorum": has_quorum, "members": members}


def _attributes(root: Element, wanted: "dict[str, Json]") -> "list[Json]":
    return [
        {
            "kind": kind,
            "node": owner.attributes.get("uname", ""),
            "name": pair.attributes["name"],
            "value": pair.attributes["value"],
        }
        for kind, path, tag in _ATTRIBUTE_SETS
        if wanted.get("kind") in (None, kind)
        for owner in select(root, path)
        for pair in select(owner, f"{tag}/nvpair[@name][@value]")
        if wanted.get("name") in (None, pair.attributes["name"])
    ]
