"""The administrative commands of the storm, and what each one promises.

To add one, write a function that returns its steps and list it in `COMMANDS`. The
steps must end with the resources and holds that they began with, so that each round
can be replayed on a new cluster.
"""

import shlex
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import yaml

from scripts.lab.storm.workload import (
    DATABASES,
    MANAGED_FILE,
    NODES,
    SECRET,
    Tree,
    command_of,
    header_lines,
    process_resource,
    value_at,
    with_changes,
)

_LISTENER = "config/load-balancers/web/listeners/http"
_VIP = "config/resources/vip/params/ip"
_WEB_ADDRESS = "config/load-balancers/web/address"
INPUT = "/lab/input"
"""The file in which a command finds `Step.text`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """One call of `clusterctl`, and its effect once it is acknowledged.

    `changes`: new values by path in the committed state (`Site.committed`).
    `restarts`: programs whose processes are replaced, on `restarts_on`.
    `moves`: a resource and its destination.
    `leases`: a resource that has run without a lease, and is restarted under one.
    """

    line: str
    text: str = ""
    changes: Mapping[str, object] = field(default_factory=dict)
    restarts: tuple[str, ...] = ()
    restarts_on: tuple[str, ...] = NODES
    moves: tuple[str, str] | None = None
    leases: str | None = None
    rotates_ca: bool = False
    sets_secret: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Context:
    """What steps are made from. `label` is a value that no earlier round has used.

    `node` is the node of the command's subject, and `other` another voter.
    """

    state: Tree
    label: str
    node: str
    other: str


Steps = Callable[[Context], list[Step]]
Changes = Callable[[Context], dict[str, object]]


@dataclass(frozen=True, slots=True)
class Command:
    """Steps, and the role (`schedule.ROLES`) of the node that they concern most."""

    subject: str
    steps: Steps


def _next_address(context: Context, path: str) -> str:
    network, _, last = value_at(context.state, path).rpartition(".")
    return f"{network}.{int(last) // 10 * 10 + (int(last) + 1) % 10}"


def _new_command(program: str) -> Changes:
    path = f"config/resources/{program}/params/command"
    return lambda context: {path: command_of(program, context.label)}


def _new_address(path: str) -> Changes:
    return lambda context: {path: _next_address(context, path)}


def _new_database(context: Context) -> dict[str, object]:
    return {"config/resources/db/params/state": f"{DATABASES}/{context.label}"}


def _new_header(context: Context) -> dict[str, object]:
    return {f"{_LISTENER}/haproxy/frontend": header_lines(context.label)}


def _new_everything(context: Context) -> dict[str, object]:
    parts = (_new_command("app"), _new_command("page"), _new_address(_VIP))
    return {
        path: value
        for part in (*parts, _new_database, _new_header)
        for path, value in part(context).items()
    }


def apply_step(state: Tree, changes: Mapping[str, object]) -> Step:
    """Return the `config apply` that makes these changes."""
    text = yaml.safe_dump(with_changes(state, changes)["config"], sort_keys=False)
    return Step(line=f"config apply {INPUT}", text=text, changes=changes)


def _apply(changes: Changes) -> Steps:
    return lambda context: [apply_step(context.state, changes(context))]


def _roll_back(changes: Changes) -> Steps:
    def steps(context: Context) -> list[Step]:
        new = changes(context)
        old = {path: value_at(context.state, path) for path in new}
        line = f"config rollback {context.state['version']}"
        return [apply_step(context.state, new), Step(line=line, changes=old)]

    return steps


def _held(hold: str, begin: str, end: str, inside: Steps | None = None) -> Steps:
    """Return steps that set a hold, run the steps `inside`, and clear the hold."""

    def steps(context: Context) -> list[Step]:
        path = f"holds/{hold.format(node=context.node)}"
        return [
            Step(line=begin.format(node=context.node), changes={path: True}),
            *(inside(context) if inside else ()),
            Step(line=end.format(node=context.node), changes={path: None}),
        ]

    return steps


def _maintenance(inside: Steps, resource: str = "") -> Steps:
    option = f" --resource {resource}" if resource else ""
    hold = f"maintenance {resource}".strip()
    return _held(hold, f"maintenance on{option}", f"maintenance off{option}", inside)


def _standby(inside: Steps | None = None) -> Steps:
    return _held("standby {node}", "standby {node}", "online {node}", inside)


def _ban(name: str) -> Steps:
    ban = f"ban {name} {{node}}"
    return _held(ban, f"resource {ban}", f"resource un{ban}")


def _move(name: str) -> Steps:
    return lambda context: [
        Step(line=f"move {name} {context.other}", moves=(name, context.other))
    ]


def _move_postgres(context: Context) -> list[Step]:
    return [Step(line=f"move pg {context.other}", moves=("pg-ip", context.other))]


def _restart(words: str, program: str) -> Steps:
    return lambda _: [Step(line=f"resource restart {words}", restarts=(program,))]


def _stop(section: str, name: str) -> Steps:
    path = f"config/{section}/{name}/meta/target-role"
    hold = f"holds/stop {name}"
    return lambda _: [
        Step(line=f"resource stop {name}", changes={path: "stopped", hold: True}),
        Step(line=f"resource start {name}", changes={path: None, hold: None}),
    ]


def _update_app(context: Context) -> list[Step]:
    command = shlex.quote(command_of("app", context.label))
    changes = _new_command("app")(context)
    return [Step(line=f"resource update app command={command}", changes=changes)]


def _add_resource(context: Context) -> list[Step]:
    command, path = command_of("job", context.label), "config/resources/job"
    return [
        Step(
            line=f"resource create job clusterd:Process command={shlex.quote(command)}",
            changes={f"{path}/params/command": command},
        ),
        Step(line="resource delete job", changes={path: None}),
    ]


def _add_group_member(context: Context) -> list[Step]:
    path, members = "config/resources/job", "config/groups/office/members"
    added = {
        path: process_resource("job", context.label),
        members: ["vip", "job", "app"],
    }
    return [
        apply_step(context.state, added),
        apply_step(context.state, {path: None, members: ["vip", "app"]}),
    ]


def _add_clone(context: Context) -> list[Step]:
    resource, clone = "config/resources/cache", "config/clones/caches"
    added = {
        resource: process_resource("cache", context.label),
        clone: {"resource": "cache"},
    }
    return [
        apply_step(context.state, added),
        Step(line="resource delete caches", changes={resource: None, clone: None}),
    ]


def _clone_and_unclone(context: Context) -> list[Step]:
    resource, clone = "config/resources/cache", "config/clones/caches"
    added = {resource: process_resource("cache", context.label)}
    return [
        apply_step(context.state, added),
        Step(
            line="clone create cache --name caches",
            changes={f"{clone}/resource": "cache"},
        ),
        Step(line="clone delete caches", changes={clone: None}, leases="cache"),
        Step(line="resource delete cache", changes={resource: None}),
    ]


def _delete_and_restore(*paths: str) -> Steps:
    def steps(context: Context) -> list[Step]:
        old = {f"config/{p}": value_at(context.state["config"], p) for p in paths}
        return [
            apply_step(context.state, dict.fromkeys(old)),
            apply_step(context.state, old),
        ]

    return steps


def _set_listener_port(context: Context) -> list[Step]:
    port = 80 + (int(value_at(context.state, f"{_LISTENER}/port")) + 1) % 10
    line = f"lb set web --listener http port={port}"
    return [Step(line=line, changes={f"{_LISTENER}/port": port})]


def _install_file(context: Context) -> list[Step]:
    line = f"file install {INPUT} {MANAGED_FILE}"
    return [
        Step(line=line, text=context.label, changes={"file": context.label}),
        Step(
            line=f"file rollback {MANAGED_FILE}",
            changes={"file": context.state["file"]},
        ),
    ]


def _set_secret(context: Context) -> list[Step]:
    value = f"TOKEN={context.label}"
    return [
        Step(line=f"secret set {SECRET}", text=value, sets_secret=True),
        Step(line="resource restart pages", restarts=("page",)),
    ]


def _reload_node(context: Context) -> list[Step]:
    line = f"node reload {context.node}"
    return [Step(line=line, restarts=("daemon",), restarts_on=(context.node,))]


def _set_attribute(context: Context) -> list[Step]:
    line = f"node attr set {context.node} rack {context.label}"
    return [Step(line=line, changes={f"attributes/{context.node}/rack": context.label})]


def _change_timing(context: Context) -> list[Step]:
    old = context.state["timing"]
    return [
        Step(line=f"cluster timing {name}", changes={"timing": name})
        for name in ("fast" if old == "default" else "default", old)
    ]


def _hand_over(context: Context) -> list[Step]:
    return [Step(line=f"cluster hand-over {context.other}")]


def _single(step: Step) -> Steps:
    return lambda _: [step]


COMMANDS = {
    "change-process": Command("office", _apply(_new_command("app"))),
    "change-address": Command("office", _apply(_new_address(_VIP))),
    "change-clone": Command("any", _apply(_new_command("page"))),
    "change-promotable": Command("dbs", _apply(_new_database)),
    "change-everything": Command("office", _apply(_new_everything)),
    "update-resource": Command("office", _update_app),
    "rollback": Command("office", _roll_back(_new_everything)),
    "add-resource": Command("voter", _add_resource),
    "add-group-member": Command("office", _add_group_member),
    "add-clone": Command("voter", _add_clone),
    "unclone": Command("voter", _clone_and_unclone),
    "delete-group": Command(
        "office", _delete_and_restore("groups/office", "resources/vip", "resources/app")
    ),
    "delete-promotable": Command(
        "dbs", _delete_and_restore("clones/dbs", "resources/db")
    ),
    "move-group": Command("office", _move("office")),
    "move-promoted": Command("dbs", _move("dbs")),
    "move-lb": Command("web", _move("web")),
    "ban-group": Command("office", _ban("office")),
    "ban-clone": Command("any", _ban("pages")),
    "standby": Command("any", _standby()),
    "standby-change": Command("office", _standby(_apply(_new_everything))),
    "maintenance-process": Command("office", _maintenance(_apply(_new_command("app")))),
    "maintenance-address": Command("office", _maintenance(_apply(_new_address(_VIP)))),
    "maintenance-everything": Command("any", _maintenance(_apply(_new_everything))),
    "maintenance-resource": Command("office", _maintenance(_update_app, "office")),
    "restart-process": Command("office", _restart("app", "app")),
    "restart-clone": Command("any", _restart("pages", "page")),
    "restart-rolling": Command("any", _restart("pages --rolling", "page")),
    "stop-group": Command("office", _stop("groups", "office")),
    "stop-clone": Command("any", _stop("clones", "pages")),
    "stop-promotable": Command("dbs", _stop("clones", "dbs")),
    "cleanup": Command("any", _single(Step(line="cleanup"))),
    "lb-header": Command("web", _apply(_new_header)),
    "lb-port": Command("web", _set_listener_port),
    "lb-address": Command("web", _apply(_new_address(_WEB_ADDRESS))),
    "lb-delete": Command("web", _delete_and_restore("load-balancers/web")),
    "lb-drain": Command(
        "any", _held("drain web {node}", "lb drain web {node}", "lb enable web {node}")
    ),
    "file": Command("any", _install_file),
    "secret": Command("any", _set_secret),
    "rotate-ca": Command(
        "any", _single(Step(line="cluster key rotate", rotates_ca=True))
    ),
    "reload-node": Command("any", _reload_node),
    "attribute": Command("any", _set_attribute),
    "timing": Command("voter", _change_timing),
    "hand-over": Command("coordinator", _hand_over),
    "pg-move": Command("pg", _move_postgres),
    "pg-ban": Command("pg", _ban("pg")),
    "pg-standby": Command("pg", _standby()),
}


def default_commands(has_postgres: bool) -> tuple[str, ...]:  # noqa: FBT001
    """Return the commands that a storm can use."""
    return tuple(k for k, v in COMMANDS.items() if has_postgres or v.subject != "pg")
