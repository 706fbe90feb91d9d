"""crm_attribute, crm_master, crm_standby, attrd_updater, crm_failcount."""

from clusterd.tools.call import VERSION, Call, seconds
from clusterd.tools.exits import MISSING, NEVER_SEEN, USAGE, Failed
from clusterd.tools.options import Options

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from clusterd.tools.door import Json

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
_CONFIG = ("crm_config", "rsc_defaults", "op_defaults")
_SCOPES = {
    "transient": "status",
    "permanent": "nodes",
    "utilization": "nodes",
    "cluster": "crm_config",
}
_TOLD = {"dc-version": "2.1.5", "cluster-infrastructure": "corosync"}
"""Options that Pacemaker itself sets; agents ask for them to know their cluster."""
_MISSING = "Error performing operation: No such device or address"


def crm_attribute(call: Call) -> None:
    """Set, delete or query an attribute of a node or of the cluster."""
    _attribute(call, _ATTRIBUTE.read(call.words))


def crm_master(call: Call) -> None:
    """Do the same for the promotion score: an older spelling."""
    given = _MASTER.read(call.words)
    given["promotion"] = given.pop("resource", "")
    given.setdefault("lifetime", "forever")
    _attribute(call, given)


def crm_standby(call: Call) -> None:
    """Keep a node empty, or tell whether that is so."""
    given = {"name": "standby", "default": "off", **_MASTER.read(call.words)}
    given.setdefault("lifetime", "forever")
    _attribute(call, given)


def _attribute(call: Call, given: "dict[str, str]") -> None:
    if "version" in given:
        call.say(VERSION)
        return
    name, kind = _name(call, given), _kind(given)
    node = None if kind == "cluster" else call.node(given.get("node"))
    if "value" in given:
        _set(call, name, kind, node, given["value"])
    elif "delete" in given:
        _set(call, name, kind, node, None)
        if kind != "transient":
            call.say(_deleted(kind, name))
    else:
        value = _query(call, name, kind, node)
        if value is None and kind == "cluster":
            value = _TOLD.get(name)
        value = given.get("default") if value is None else value
        if value is None:
            raise Failed(MISSING, _MISSING)
        shown = f"scope={_SCOPES[kind]}  name={name} value={value}"
        call.say(value if "quiet" in given else shown)


def _name(call: Call, given: "dict[str, str]") -> str:
    if "promotion" in given:
        given.setdefault("lifetime", "reboot")
        return call.promotion_score(given["promotion"])
    if not given.get("name"):
        raise Failed(USAGE, "attribute name must be specified")
    return given["name"]


def _kind(given: "dict[str, str]") -> str:
    lifetime, section = given.get("lifetime"), given.get("type")
    if "capacity" in given:
        return "utilization"
    if section in _CONFIG:
        return "cluster"
    if lifetime == "reboot" or section == "status":
        return "transient"
    if lifetime is None and section is None and not given.get("node"):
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
    call.door.ask(
        "attribute-set",
        name=name,
        kind=kind,
        node=node,
        value=value,
        dampen=dampen,
        agent=call.agent,
    )


def _known(call: Call, name: str, kinds: "tuple[str, ...]") -> "list[dict[str, Json]]":
    answer = call.door.ask("attributes", name=name, deleted=True)
    call.environment = {"OCF_RESKEY_CRM_meta_on_node": str(answer["node"])} | dict(
        call.environment
    )
    found = answer["attributes"]
    rows = found if isinstance(found, list) else []
    return [e for e in rows if isinstance(e, dict) and e["kind"] in kinds]


def _query(call: Call, name: str, kind: str, node: "str | None") -> "str | None":
    known = _known(call, name, (kind,))
    where = "" if kind == "cluster" else (node or call.node(None))
    values = [each["value"] for each in known if each["node"] == where]
    return None if not values or values[0] is None else str(values[0])


def attrd_updater(call: Call) -> None:
    """Set, delete or query a transient attribute; the scheduler need not hear of it."""
    given = _UPDATER.read(call.words)
    if "version" in given:
        call.say(VERSION)
        return
    if "refresh" in given:
        return
    name = given.get("name")
    if not name:
        raise Failed(USAGE, "Command requires --name")
    node = call.node(given.get("node"))
    dampen = seconds(given["dampen"]) if "dampen" in given else None
    kind = _lifetime(call, given, name)
    value = given.get("both", given.get("value"))
    if value is not None:
        _set(call, name, kind, node, value, dampen)
    elif "delete" in given:
        _set(call, name, kind, node, None, dampen)
    elif "delay" not in given:  # A delay alone changes nothing that is kept here.
        _tell(call, name, node, everybody="all" in given)


def _lifetime(call: Call, given: "dict[str, str]", name: str) -> str:
    """Return the kind; a deletion need not say that the attribute is private."""
    if "private" in given or "delete" not in given:
        return "private" if "private" in given else "transient"
    known = _known(call, name, ("private", "transient"))
    return str(known[0]["kind"]) if known else "transient"


def _tell(call: Call, name: str, node: "str | None", *, everybody: bool) -> None:
    known = _known(call, name, ("private", "transient"))
    if not known:
        words = f"Could not query value of {name}: attribute does not exist"
        raise Failed(NEVER_SEEN, words)
    values = {str(each["node"]): each["value"] or "" for each in known}
    where = sorted(values) if everybody else [node or call.node(None) or ""]
    for each in where:
        call.say(f'name="{name}" host="{each}" value="{values.get(each, "")}"')


def crm_failcount(call: Call) -> None:
    """Tell how often a resource failed on a node, or forget it."""
    given = _COUNT.read(call.words)
    resource = given.get("resource") or call.agent
    if not resource:
        raise Failed(USAGE, "resource must be specified")
    name = resource.partition(":")[0]
    if "delete" in given or given.get("value") == "0":
        call.door.ask("cleanup", resource=name, node=call.node(given.get("node")))
        return
    answer = call.door.ask("status")
    node = call.node(given.get("node")) or str(answer["node"])
    count = _count(answer, name, node)
    shown = f"scope=status  name=fail-count-{name} value={count}"
    call.say(count if "quiet" in given else shown)


def _count(answer: "dict[str, Json]", name: str, node: str) -> str:
    failures = answer["failures"]
    for each in failures if isinstance(failures, list) else []:
        if not isinstance(each, dict) or each["node"] != node:
            continue
        if str(each["resource"]).partition(":")[0] == name:
            count = each["count"]
            huge = isinstance(count, int) and count >= 1_000_000
            return "INFINITY" if huge else str(count)
    return "0"
