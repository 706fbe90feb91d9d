"""Emulate Pacemaker's attribute commands, such as `crm_attribute`, for OCF agents.

The others are `crm_master`, `crm_standby`, `attrd_updater` and `crm_failcount`.
"""

from clusterd.tools.call import Call, parse_duration
from clusterd.tools.exit_codes import (
    MISSING,
    NEVER_SEEN,
    UNIMPLEMENTED,
    USAGE,
    ToolError,
)
from clusterd.tools.options import Options

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_ATTRIBUTE = Options(
    flags="delete=D,delete,delete-attr query=G,query,get-value quiet=q,Q,quiet"
    " capacity=z,utilization verbose=V,verbose version=$,version"
    " ignored=!,inhibit-policy-engine",
    valued="name=n,name,attr-name,attr value=v,update,attr-value default=d,default"
    " lifetime=l,lifetime node=N,node,U,uname type=t,type set=s,set-name"
    " id=i,id",
    optional="promotion=p,promotion",
)
_MASTER = Options(
    flags="delete=D,delete,delete-attr query=G,query,get-value quiet=q,Q,quiet"
    " verbose=V,verbose version=$,version",
    valued="value=v,update,attr-value node=N,node,U,uname lifetime=l,lifetime"
    " resource=r,resource,resource-id id=i,id",
)
_UPDATER = Options(
    flags="delete=D,delete query=Q,query all=A,all private=p,private quiet=q,quiet"
    " refresh=R,refresh delay=Y,update-delay verbose=V,verbose version=$,version",
    valued="name=n,name value=U,v,update both=B,update-both dampen=d,delay"
    " node=N,node section=S,section set=s,set lifetime=l,lifetime",
)
_COUNT = Options(
    flags="delete=D,delete query=G,query quiet=q,Q,quiet verbose=V,verbose"
    " version=$,version",
    valued="resource=r,resource node=N,node,U,uname operation=n,operation"
    " interval=I,interval value=v,update lifetime=l,lifetime id=i,id",
)
_SCOPES = {
    "transient": "status",
    "permanent": "nodes",
    "utilization": "nodes",
    "cluster": "crm_config",
}
_FIXED_PROPERTIES = {"dc-version": "2.1.5", "cluster-infrastructure": "corosync"}
"""Properties that Pacemaker sets itself; agents read them to detect the stack."""
_MISSING = "Error performing operation: No such device or address"


def crm_attribute(call: Call) -> None:
    """Set, delete or query an attribute of a node or of the cluster."""
    _attribute(call, call.read_options(_ATTRIBUTE))


def crm_master(call: Call) -> None:
    """Set, delete or query a promotion score, with the older syntax."""
    options = call.read_options(_MASTER)
    options["promotion"] = options.pop("resource", "")
    options.setdefault("lifetime", "forever")
    _attribute(call, options)


def crm_standby(call: Call) -> None:
    """Set, delete or query a node's standby attribute."""
    options = {"name": "standby", "default": "off", **call.read_options(_MASTER)}
    options.setdefault("lifetime", "forever")
    _attribute(call, options)


def _attribute(call: Call, options: "dict[str, str]") -> None:
    name, kind = _name(call, options), _kind(options)
    node = None if kind == "cluster" else call.node(options.get("node"))
    if "value" in options:
        _set(call, name, kind, node, options["value"])
    elif "delete" in options:
        _set(call, name, kind, node, None)
        if kind != "transient":
            call.write_line(_deleted(kind, name))
    else:
        value = _query(call, name, kind, node)
        if value is None and kind == "cluster":
            value = _FIXED_PROPERTIES.get(name)
        value = options.get("default") if value is None else value
        if value is None:
            raise ToolError(MISSING, _MISSING)
        shown = f"scope={_SCOPES[kind]}  name={name} value={value}"
        call.write_line(value if "quiet" in options else shown)


def _name(call: Call, options: "dict[str, str]") -> str:
    if "promotion" in options:
        options.setdefault("lifetime", "reboot")
        return call.promotion_score(options["promotion"])
    if not options.get("name"):
        raise ToolError(USAGE, "attribute name must be specified")
    return options["name"]


def _kind(options: "dict[str, str]") -> str:
    lifetime, section = options.get("lifetime"), options.get("type")
    if lifetime not in (None, "reboot", "forever"):
        raise ToolError(USAGE, f"invalid lifetime {lifetime}; use reboot or forever")
    if section not in (None, *_SCOPES.values(), "forever", "reboot"):
        message = f"section {section} is not supported; use nodes, status or crm_config"
        raise ToolError(UNIMPLEMENTED, message)
    if "capacity" in options:
        return "utilization"
    if section == "crm_config":
        return "cluster"
    if lifetime == "reboot" or section in ("status", "reboot"):
        return "transient"
    if lifetime is None and section is None and not options.get("node"):
        return "cluster"
    return "permanent"


def _deleted(kind: str, name: str) -> str:
    if kind == "cluster":
        return f"Deleted crm_config option: id=cib-bootstrap-options-{name} name={name}"
    return f"Deleted nodes attribute: id=nodes-{name} name={name}"


def _set(
    call: Call,
    name: str,
    kind: str,
    node: "str | None",
    value: "str | None",
    dampen: "float | None" = None,
) -> None:
    if call.is_teardown and kind == "transient":
        return  # The eviction of the node clears these, and there may be no quorum.
    call.api.request(
        "attribute-set",
        name=name,
        kind=kind,
        node=node,
        value=value,
        dampen=dampen,
        agent=call.agent,
    )


def _fetch_attributes(
    call: Call, name: str, kinds: "tuple[str, ...]"
) -> "list[dict[str, Json]]":
    response = call.api.request("attributes", name=name, deleted=True)
    call.environment = {"OCF_RESKEY_CRM_meta_on_node": str(response["node"])} | dict(
        call.environment
    )
    found = response["attributes"]
    rows = found if isinstance(found, list) else []
    return [e for e in rows if isinstance(e, dict) and e["kind"] in kinds]


def _query(call: Call, name: str, kind: str, node: "str | None") -> "str | None":
    known = _fetch_attributes(call, name, (kind,))
    where = "" if kind == "cluster" else (node or call.node(None))
    values = [each["value"] for each in known if each["node"] == where]
    return None if not values or values[0] is None else str(values[0])


def attrd_updater(call: Call) -> None:
    """Set, delete or query a transient or private node attribute."""
    options = call.read_options(_UPDATER)
    if "refresh" in options:
        return
    name = options.get("name")
    if not name:
        raise ToolError(USAGE, "Command requires --name")
    node = call.node(options.get("node"))
    dampen = parse_duration(options["dampen"]) if "dampen" in options else None
    kind = _lifetime(call, options, name)
    value = options.get("both", options.get("value"))
    if value is not None:
        _set(call, name, kind, node, value, dampen)
    elif "delete" in options:
        _set(call, name, kind, node, None, dampen)
    elif "delay" in options:
        message = "the delay cannot be changed alone; use --update-both"
        raise ToolError(UNIMPLEMENTED, message)
    else:
        _print_values(call, name, node, all_nodes="all" in options)


def _lifetime(call: Call, options: "dict[str, str]", name: str) -> str:
    """Return the attribute kind; a deletion need not repeat `--private`."""
    if "private" in options or "delete" not in options:
        return "private" if "private" in options else "transient"
    known = _fetch_attributes(call, name, ("private", "transient"))
    return str(known[0]["kind"]) if known else "transient"


def _print_values(
    call: Call, name: str, node: "str | None", *, all_nodes: bool
) -> None:
    known = _fetch_attributes(call, name, ("private", "transient"))
    if not known:
        message = f"Could not query value of {name}: attribute does not exist"
        raise ToolError(NEVER_SEEN, message)
    values = {str(each["node"]): each["value"] or "" for each in known}
    where = sorted(values) if all_nodes else [node or call.node(None) or ""]
    for each in where:
        call.write_line(f'name="{name}" host="{each}" value="{values.get(each, "")}"')


def crm_failcount(call: Call) -> None:
    """Query or clear the fail count of a resource on a node."""
    options = call.read_options(_COUNT)
    if options.keys() & {"operation", "interval"}:
        message = "fail counts are kept per resource, not per operation or interval"
        raise ToolError(UNIMPLEMENTED, message)
    if options.get("value", "0") != "0":
        raise ToolError(UNIMPLEMENTED, "a fail count can only be set to 0")
    resource = options.get("resource") or call.agent
    if not resource:
        raise ToolError(USAGE, "resource must be specified")
    name = resource.partition(":")[0]
    if "delete" in options or options.get("value") == "0":
        call.api.request("cleanup", resource=name, node=call.node(options.get("node")))
        return
    response = call.api.request("status")
    node = call.node(options.get("node")) or str(response["node"])
    count = _count(response, name, node)
    shown = f"scope=status  name=fail-count-{name} value={count}"
    call.write_line(count if "quiet" in options else shown)


def _count(response: "dict[str, Json]", name: str, node: str) -> str:
    failures = response["failures"]
    for each in failures if isinstance(failures, list) else []:
        if not isinstance(each, dict) or each["node"] != node:
            continue
        if str(each["resource"]).partition(":")[0] == name:
            count = each["count"]
            huge = isinstance(count, int) and count >= 1_000_000
            return "INFINITY" if huge else str(count)
    return "0"
