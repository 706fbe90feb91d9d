"""`crm_mon`: cluster status as XML, text or HTML, once or as a daemon.

The ClusterMon agent starts the daemon mode, which rewrites a status file periodically
and runs a program for each resource event. Its imports are deferred to keep one-shot
calls fast.
"""

import posix
import time

from clusterd.tools.call import Call, parse_duration
from clusterd.tools.crm_node import Member, Partition, partition
from clusterd.tools.exit_codes import ERROR, UNIMPLEMENTED, USAGE, ToolError
from clusterd.tools.options import Options
from clusterd.tools.resource_status import Instance, instances, rows
from clusterd.tools.xml import Element, boolean, escaped

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.state.documents import HistoryDocument
    from clusterd.tools.api_client import Json

_MONITOR = Options(
    flags="once=1,one-shot xml=X,as-xml inactive=r,inactive daemon=d,daemonize"
    " verbose=V,verbose version=$,version quiet=Q,quiet"
    " more=n,group-by-node,A,show-node-attributes,f,failcounts,R,show-detail,D,"
    "neg-locations,L,t,timing-details,b,brief,B,c,tickets,o,"
    "operations,N,disable-ncurses fencing=W,watch-fencing simple=s,simple-status",
    valued="as=output-as file=output-to pid=p,pid-file interval=i,interval"
    " html=h,as-html node=node resource=resource include=I,include exclude=U,exclude"
    " program=E,external-agent recipient=e,external-recipient title=html-title",
    optional="more=m,fence-history",
)


def crm_mon(call: Call) -> None:
    """Print the cluster status once, or keep running with `--daemonize`."""
    options = call.read_options(_MONITOR)
    if "html" in options:  # An older spelling.
        options |= {"as": "html", "file": options["html"]}
    if "simple" in options or options.get("as", "text") not in ("text", "xml", "html"):
        raise ToolError(UNIMPLEMENTED, "the output formats are text, xml and html")
    uses_host = options.keys() & {"daemon", "pid", "program"}
    if call.is_from_container and (uses_host or options.get("file", "-") != "-"):
        message = "in a container, crm_mon can only print to standard output"
        raise ToolError(UNIMPLEMENTED, message)
    if "daemon" in options and call.cib_file:
        raise ToolError(UNIMPLEMENTED, "--daemonize cannot be used with CIB_file")
    if "daemon" in options:
        _run_daemon(call, options)
    elif options.get("file", "-") != "-":
        write_status_file(call, options)
    else:
        print_status(call, options)


def write_status_file(call: Call, options: "dict[str, str]") -> None:
    """Write the status to the output file atomically. Raises ToolError."""
    print_status(call, options)
    text = "".join(f"{line}\n" for line in call.lines)
    call.lines.clear()
    draft = f"{options['file']}.{posix.getpid()}"
    try:
        with open(draft, "w", encoding="utf-8") as file:  # noqa: PTH123  # pathlib costs 9 ms.
            file.write(text)
        posix.rename(draft, options["file"])
    except OSError as error:
        words = f"could not write {options['file']}: {error.strerror}"
        raise ToolError(ERROR, words) from None


def print_status(call: Call, options: "dict[str, str]") -> None:
    """Print the status in the requested format."""
    status, cluster = call.api.request("status"), partition(call)
    _filter(status, cluster, options)
    if options.get("as") == "xml" or "xml" in options:
        is_old = options.get("as") != "xml"
        for line in _document(call, status, cluster, is_old=is_old).lines():
            call.write_line(line)
        return
    _print_text(call, status, cluster)
    if options.get("as") == "html":
        title = escaped(options.get("title", "Cluster Status"))
        every = escaped(options.get("interval", "5"))
        head = f"<title>{title}</title><meta http-equiv=refresh content={every}>"
        body = "\n".join(escaped(line) for line in call.lines)
        call.lines[:] = [f"<!DOCTYPE html>{head}", f"<pre>{body}</pre>"]


def _filter(
    status: "dict[str, Json]", cluster: Partition, options: "dict[str, str]"
) -> None:
    """Apply `--node` and `--resource` to the nodes and the top-level resources."""
    node, name = options.get("node", "*"), options.get("resource", "*")
    if node != "*":
        cluster.members = [each for each in cluster.members if each.name == node]
    status["resources"] = [
        top
        for top in rows(status["resources"])
        if name in ("*", *_names(top))
        and (node == "*" or any(node in each.nodes for each in instances(top)))
    ]


def _names(row: "dict[str, Json]") -> "list[str]":
    """Return the names of a resource and its members, without instance numbers."""
    inner = (name for each in rows(row["members"]) for name in _names(each))
    return [str(row["name"]).partition(":")[0], *inner]


def _document(
    call: Call, status: "dict[str, Json]", cluster: Partition, *, is_old: bool
) -> Element:
    words = " ".join(["crm_mon", *call.arguments])
    root = Element("pacemaker-result", **{"api-version": "2.25", "request": words})
    if is_old:
        root = Element("crm_mon", version="2.1.5")
    summary = root.add(Element("summary"))
    summary.add(_coordinator(cluster))
    count = str(len(cluster.members))
    summary.add(Element("nodes_configured", number=count))
    nodes = root.add(Element("nodes"))
    running = _counts(status)
    states = {str(each["name"]): str(each["state"]) for each in rows(status["nodes"])}
    for member in cluster.members:
        nodes.add(_node(member, cluster, states, running))
    resources = root.add(Element("resources"))
    for each in rows(status["resources"]):
        resources.add(_resource(each, cluster))
    attributes = root.add(Element("node_attributes"))
    _add_attributes(call, attributes, cluster)
    if not is_old:
        root.add(Element("status", code="0", message="OK"))
    return root


def _coordinator(cluster: Partition) -> Element:
    if not cluster.coordinator:
        return Element("current_dc", present="false")
    return Element(
        "current_dc",
        present="true",
        version="2.1.5",
        name=cluster.coordinator,
        id=cluster.number_of(cluster.coordinator),
        with_quorum=boolean(cluster.has_quorum),
    )


def _counts(status: "dict[str, Json]") -> "dict[str, int]":
    found: dict[str, int] = {}
    for resource in rows(status["resources"]):
        for instance in instances(resource):
            for node in instance.nodes:
                found[node] = found.get(node, 0) + 1
    return found


def _node(
    member: Member,
    cluster: Partition,
    states: "dict[str, str]",
    running: "dict[str, int]",
) -> Element:
    state = states.get(member.name, member.state)
    return Element(
        "node",
        name=member.name,
        id=member.number,
        online=boolean(member.is_online),
        standby=boolean(state == "standby"),
        standby_onfail="false",
        maintenance=boolean(state == "maintenance"),
        pending=boolean(member.state == "pending"),
        unclean=boolean(member.state == "lost"),
        health="green",
        feature_set="3.19.7",
        shutdown="false",
        expected_up=boolean(member.state in ("online", "lost")),
        is_dc=boolean(member.name == cluster.coordinator),
        resources_running=str(running.get(member.name, 0)),
        type=member.type,
    )


def _resource(row: "dict[str, Json]", cluster: Partition, role: str = "") -> Element:
    role = str(row.get("role") or role)
    if row["kind"] == "primitive":
        return _instance(Instance(row, role), cluster)
    members = rows(row["members"])
    name = str(row["name"])
    if row["kind"] == "group":
        element = Element("group", id=name, number_resources=str(len(members)))
    else:
        element = Element(
            "clone",
            id=name,
            multi_state=boolean(any(each.get("role") for each in members)),
            unique="false",
        )
    managed = boolean(row["state"] != "unmanaged")
    element.attributes |= {"managed": managed, "disabled": "false"}
    if row["kind"] != "group":
        failed = boolean(row["state"] in ("failed", "blocked"))
        element.attributes |= {"failed": failed, "failure_ignored": "false"}
    for each in members:
        element.add(_resource(each, cluster, role))
    return element


def _instance(instance: Instance, cluster: Partition) -> Element:
    element = Element(
        "resource",
        id=instance.name,
        resource_agent=instance.agent,
        role=instance.role,
        active=boolean(instance.is_active),
        orphaned="false",
        blocked=boolean(instance.state == "blocked"),
        managed=boolean(instance.state != "unmanaged"),
        failed=boolean(instance.state in ("failed", "blocked")),
        failure_ignored="false",
        nodes_running_on=str(len(instance.nodes)),
    )
    for node in instance.nodes:
        number = cluster.number_of(node)
        element.add(Element("node", name=node, id=number, cached="true"))
    return element


def _add_attributes(call: Call, parent: Element, cluster: Partition) -> None:
    found = rows(call.api.request("attributes", kind="transient")["attributes"])
    by_node: dict[str, list[dict[str, Json]]] = {}
    for each in found:
        by_node.setdefault(str(each["node"]), []).append(each)
    for member in cluster.members:
        if own := by_node.get(member.name):
            node = parent.add(Element("node", name=member.name))
            for each in own:
                name, value = str(each["name"]), str(each["value"])
                node.add(Element("attribute", name=name, value=value))


def _print_text(call: Call, status: "dict[str, Json]", cluster: Partition) -> None:
    lists: dict[str, list[str]] = {
        each: [] for each in ("Online", "OFFLINE", "RemoteOnline", "RemoteOFFLINE")
    }
    for member in cluster.members:
        state = "Online" if member.is_online else "OFFLINE"
        lists[f"Remote{state}" if member.is_remote else state].append(member.name)
    call.write_line("Node List:")
    for title, names in lists.items():
        if names or title == "Online":
            call.write_line(f"  * {title}: [ {' '.join(names)} ]")
    call.write_line("")
    call.write_line("Active Resources:")
    for resource in rows(status["resources"]):
        for instance in instances(resource):
            where = " ".join(instance.nodes)
            line = f"  * {instance.name}\t({instance.agent}):\t {instance.role} {where}"
            call.write_line(line.rstrip())


def _run_daemon(call: Call, options: "dict[str, str]") -> None:
    """Fork a background process that runs until it is killed. Raises ToolError."""
    import os  # noqa: PLC0415
    import threading  # noqa: PLC0415
    from pathlib import Path  # noqa: PLC0415

    if not options.keys() & {"file", "program"}:
        message = (
            "--daemonize requires at least one of --output-to and --external-agent"
        )
        raise ToolError(USAGE, message)
    period = parse_duration(options.get("interval", "5s"))
    if "file" in options:
        write_status_file(call, options)  # Fail early, before detaching.
    index = int(str(call.api.request("status")["index"]))
    if process := os.fork():
        if "pid" in options:
            Path(options["pid"]).write_text(f"{process}\n", encoding="ascii")
        return
    _detach()
    if "program" in options:
        threading.Thread(
            target=_follow_events, args=(call, options, index), daemon=True
        ).start()
    while True:
        time.sleep(period)
        if "file" in options:
            _refresh(call, options)


def _detach() -> None:
    """Release the agent's session and pipes, so that the agent can finish."""
    import os  # noqa: PLC0415

    os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for stream in range(3):
        os.dup2(null, stream)


def _refresh(call: Call, options: "dict[str, str]") -> None:
    try:
        write_status_file(call, options)
    except ToolError:  # The daemon may be restarting; keep the old file.
        call.lines.clear()


def _follow_events(call: Call, options: "dict[str, str]", index: int) -> None:
    """Run the external program for each event after log index `index`, forever."""
    from typing import cast  # noqa: PLC0415

    from clusterd.api.client import ApiError, LocalClient  # noqa: PLC0415

    client = LocalClient(call.api.path, f"agent {call.agent}")
    while True:
        try:
            arguments: dict[str, Json] = {"follow": True, "since_index": index}
            with client.stream("events", arguments, endless=True) as stream:
                for each in stream:
                    event = cast("HistoryDocument", each)
                    _notify(event, options)
                    index = event["index"]
        except ApiError:
            time.sleep(1.0)


def _notify(event: "HistoryDocument", options: "dict[str, str]") -> None:
    import subprocess  # noqa: PLC0415

    from clusterd.tools import alert_targets  # noqa: PLC0415
    from clusterd.views.alerts.messages import DELIVERY_TIMEOUT  # noqa: PLC0415

    environment = alert_targets.alert_environment(event, "CRM_notify_")
    kinds = ("resource", "fencing") if "fencing" in options else ("resource",)
    if environment.get("CRM_notify_kind") not in kinds:
        return
    fixed = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}
    fixed |= {"CRM_notify_recipient": options.get("recipient", "")}
    fixed |= {"CRM_notify_target_rc": "0", "CRM_notify_status": "0"}  # For fencing.
    try:
        subprocess.run(  # noqa: S603  # Configured by the administrator.
            [options["program"]],
            env=fixed | environment,
            timeout=DELIVERY_TIMEOUT,
            check=False,
        )
    except (OSError, subprocess.SubprocessError):
        return  # There is no stderr to report to; continue with the next event.
