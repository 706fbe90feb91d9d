"""`crm_resource`: locate, ban, fail and clean up resources; read their settings."""

import time

from clusterd.tools.call import Call, parse_period
from clusterd.tools.exit_codes import MISSING, OK, UNIMPLEMENTED, USAGE, ToolError
from clusterd.tools.options import Options
from clusterd.tools.resource_status import Instance, instances, rows

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_RESOURCE = Options(
    flags="locate=W,locate ban=B,ban cleanup=C,cleanup,R,refresh list=l,list-raw"
    " clear=U,clear quiet=Q,q,quiet capacity=z,utilization meta=m,meta"
    " operations=O,list-operations fail=F,fail force=f,force"
    " promoted=promoted,master verbose=V,verbose version=$,version",
    valued="resource=r,resource node=N,node,H,host-uname get=g,get-parameter"
    " set=p,set-parameter value=v,parameter-value delete=d,delete-parameter"
    " lifetime=u,lifetime",
)
_COMMANDS = {
    *("locate", "ban", "cleanup", "list", "clear", "operations", "fail"),
    *("get", "set", "delete"),
}
_MODIFIERS = {
    "promoted": ("--promoted", {"ban", "clear"}),
    "lifetime": ("--lifetime", {"ban"}),
    "value": ("--parameter-value", {"set"}),
}
"""Options that only some commands use: their spelling and those commands."""


def crm_resource(call: Call) -> None:
    """Locate, list, clean up, ban or clear a resource; read and set its values."""
    options = call.read_options(_RESOURCE)
    _check_combination(options)
    if "list" in options:
        for resource in rows(call.api.request("status")["resources"]):
            for instance in instances(resource):
                call.write_line(instance.instance)
    elif "operations" in options:
        name = options.get("resource", "").partition(":")[0]
        _list_operations(call, name, options.get("node", ""))
    elif "cleanup" in options:
        selected = options.get("resource")
        call.api.request("cleanup", resource=selected, node=options.get("node"))
    else:
        _handle(call, _named(options), options)


def _check_combination(options: "dict[str, str]") -> None:
    commands = options.keys() & _COMMANDS
    if len(commands) > 1:
        raise ToolError(USAGE, "only one command may be given")
    for name, (spelling, users) in _MODIFIERS.items():
        if name in options and commands - users:
            raise ToolError(USAGE, f"{spelling} does not apply to this command")
    if "set" in options and "value" not in options:
        raise ToolError(USAGE, "--set-parameter needs a value (-v)")


def _handle(call: Call, name: str, options: "dict[str, str]") -> None:
    """Run a command that applies to one resource."""
    if "locate" in options:
        _locate(call, name, is_quiet="quiet" in options)
    elif "get" in options:
        _get_setting(call, name, options)
    elif "set" in options or "delete" in options:
        _change_setting(call, name, options)
    elif "clear" in options:
        node, role = options.get("node"), _role(options)
        call.api.request("unban", resource=name, node=node, **role)
    elif "ban" in options:
        _ban(call, name, options)
    elif "fail" in options:
        call.api.request("fail", resource=name, node=_node(call, options))
    else:
        message = "not offered to agents: clusterctl resource --help"
        raise ToolError(UNIMPLEMENTED, message)


def _named(options: "dict[str, str]") -> str:
    name = options.get("resource", "").partition(":")[0]
    if not name:
        raise ToolError(USAGE, "Must supply a resource id with -r")
    return name


def _locate(call: Call, name: str, *, is_quiet: bool) -> None:
    found = _instances_of(call.api.request("status"), name)
    if not found:
        message = (
            f"Resource '{name}' not found\nError performing operation: No such object"
        )
        raise ToolError(MISSING, message)
    active = [each for each in found if each.is_active]
    for each in active:
        role = " Promoted" if each.role == "Promoted" else ""
        for node in each.nodes:
            line = f"resource {name} is running on: {node}{role}"
            call.write_line(node if is_quiet else line)
    if not active:
        raise ToolError(OK, "" if is_quiet else f"resource {name} is NOT running")


def _instances_of(status: "dict[str, Json]", name: str) -> "list[Instance]":
    return [
        instance
        for resource in rows(status["resources"])
        for instance in instances(resource)
        if name in (instance.name, resource["name"])
    ]


def _role(options: "dict[str, str]") -> "dict[str, Json]":
    return {"promoted": True} if "promoted" in options else {}


def _node(call: Call, options: "dict[str, str]") -> str:
    """Return the node that `--node` names, by default the local one."""
    return call.node(options.get("node")) or str(call.api.request("members")["node"])


def _promoted_node(call: Call, name: str) -> str:
    found = _instances_of(call.api.request("status"), name)
    nodes = {node for each in found if each.role == "Promoted" for node in each.nodes}
    if len(nodes) != 1:
        message = f"{name} is promoted on {len(nodes)} nodes; specify --node"
        raise ToolError(USAGE, message)
    return nodes.pop()


def _ban(call: Call, name: str, options: "dict[str, str]") -> None:
    """Ban a resource or its promoted role from a node, until cleared or expired."""
    more = _role(options)
    if "lifetime" in options:
        now = time.time()  # noqa: TID251  # `host.clock` is slow to import.
        more["until_wall"] = now + parse_period(options["lifetime"])
    message = f"asked for by the agent of {call.agent}" if call.agent else ""
    if "promoted" in options and "node" not in options:
        node = _promoted_node(call, name)
    else:
        node = _node(call, options)
    call.api.request("ban", resource=name, node=node, message=message, **more)
    if "quiet" not in options:
        what = f"promotion of {name}" if "promoted" in options else name
        call.write_line(
            f"{what} is kept off {node}: clusterctl status shows how to undo it"
        )


def _list_operations(call: Call, name: str, node: str) -> None:
    """Print the last start and active monitors; an empty filter matches all."""
    histories = _histories(call.api.request("state"))
    for resource in rows(call.api.request("status")["resources"]):
        for instance in instances(resource):
            for place in instance.nodes:
                if name in ("", instance.name) and node in ("", place):
                    _print_operations(
                        call,
                        instance,
                        place,
                        histories.get(f"{place}/{instance.name}", {}),
                    )


def _histories(state: "dict[str, Json]") -> "dict[str, dict[str, Json]]":
    found = _as_object(_as_object(state.get("status")).get("history"))
    return {key: _as_object(each) for key, each in found.items()}


def _as_object(value: "Json") -> "dict[str, Json]":
    return value if isinstance(value, dict) else {}


def _print_operations(
    call: Call, instance: Instance, node: str, history: "dict[str, Json]"
) -> None:
    monitors = _as_object(history.get("monitors")).values()
    for each in (history.get("last_start"), *monitors):
        result = _as_object(each)
        if result:
            done = str(result["operation"])
            interval = round(_number(result, "interval") * 1000)
            spent = round(_number(result, "duration") * 1000)
            code = round(_number(result, "code"))
            call.write_line(
                f"{instance.name}\t({instance.agent}):\t {instance.role}:"
                f" {instance.name}_{done}_{interval}"
                f" (node={node}, rc={code}, exec={spent}ms): complete"
            )


def _number(result: "dict[str, Json]", name: str) -> float:
    """Return a numeric field; the codec omits zeros."""
    value = result.get(name, 0)
    return value if isinstance(value, int | float) else 0.0


def _get_setting(call: Call, name: str, options: "dict[str, str]") -> None:
    """Print the effective value of a setting, which may be inherited."""
    kind, key = _setting_kind(options), options["get"]
    value: Json = None
    if call.is_stopping and name == call.agent and kind != "utilization":
        # Agents check their settings before every stop. By then the daemon may be gone,
        # and the resource may have been changed or removed.
        variable = f"CRM_meta_{key.replace('-', '_')}" if kind == "meta" else key
        value = call.environment.get(f"OCF_RESKEY_{variable}")
    if value is None:
        value = _as_object(call.api.request("settings", resource=name)[kind]).get(key)
    if value is None:  # Pacemaker also exits with 0 here.
        raise ToolError(OK, f"Attribute '{key}' not found for '{name}'")
    call.write_line(str(value))


def _change_setting(call: Call, name: str, options: "dict[str, str]") -> None:
    """Set or delete a utilization value; agents cannot change other settings."""
    if _setting_kind(options) != "utilization":
        message = "the configuration is not changed by agents: clusterctl config apply"
        raise ToolError(UNIMPLEMENTED, message)
    what = options["set" if "set" in options else "delete"]
    if not what:
        raise ToolError(USAGE, "the parameter name must not be empty")
    value = options.get("value", "") if "set" in options else None
    call.api.request(
        "attribute-set",
        kind="need",
        name=f"{name}/{what}",
        value=value,
        agent=call.agent,
    )
    place = f"'{name}' option: id={name}-utilization-{what} name={what}"
    call.write_line(
        f"Deleted {place}" if value is None else f"Set {place} value={value}"
    )


def _setting_kind(options: "dict[str, str]") -> str:
    if "capacity" in options:
        return "utilization"
    return "meta" if "meta" in options else "params"
