"""`clusterctl lb` commands that edit load balancers, listeners and pool members."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Command, Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import edit_config
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.load_balancer_completion import (
    complete_listeners,
    complete_members,
    complete_pools,
)
from clusterd.cli.options import combine, complete_balancers
from clusterd.cli.session import Session
from clusterd.config.editing import load_balancer_parts
from clusterd.config.editing.assignments import Drop, Edit, Put
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.load_balancer_parts import MemberName
from clusterd.config.editing.objects import path_of, remove_object
from clusterd.config.emitter import Block, Items, Tree, quoted
from clusterd.config.schema_load_balancers import (
    LISTENER,
    LOAD_BALANCER,
    PORT_MAX,
    SECTION,
)


class ListenerOptions(ConfigEditOptions):
    """The options added by `_listener_options`, as click passes them."""

    settings: tuple[str, ...]
    port: int
    members: tuple[str, ...]
    check: str | None


class CreateOptions(ListenerOptions):
    """The options of `create`."""

    addresses: tuple[str, ...]
    listener: str | None


_NAME = click.argument("name", shell_complete=complete_balancers)
_MEMBER = click.argument(
    "member", metavar="[POOL/]MEMBER", shell_complete=complete_members
)
_SETTINGS = click.argument("settings", nargs=-1, metavar="[KEY=VALUE]...")
_REQUIRED_SETTINGS = click.argument(
    "settings", nargs=-1, required=True, metavar="KEY=VALUE..."
)
_listener_options = combine(
    _SETTINGS,
    click.option(
        "--port", type=click.IntRange(1, PORT_MAX), required=True, metavar="PORT",
        help="Port to listen on.",
    ),
    click.option(
        "--member", "members", multiple=True, metavar="MEMBER[,KEY=VALUE]...",
        help="Backend server: IP:PORT, [IPv6]:PORT or RESOURCE:PORT, with optional"
        " settings such as weight or role; repeatable. The default port is the"
        " listener's.",
    ),
    click.option(
        "--check", metavar="PATH",
        help="URL path for HTTP health checks; by default the check is a TCP connect.",
    ),
)  # fmt: skip


def _parse_member(text: str) -> MemberName:
    try:
        return load_balancer_parts.parse_member(text)
    except ValueError as error:
        raise CommandLineError(str(error)) from None


def _pool_and_member(text: str) -> tuple[str, MemberName]:
    pool, _, member = text.rpartition("/")
    return pool, _parse_member(member)


def _new_listener(
    text: str, options: ListenerOptions, settings: Mapping[str, str]
) -> Tree:
    members = [
        load_balancer_parts.member_tree(
            text, _parse_member(name), parse_assignments(keys)
        )
        for name, *keys in (each.split(",") for each in options["members"])
    ]
    checks = dict.fromkeys(("check", "check/path"), options["check"])
    for key, value in {"port": True, "members": members, **checks}.items():
        if value and key in settings:
            raise CommandLineError(
                f"`{key}` is given both as an option and as KEY=VALUE"
            )
    if options["check"]:
        settings = {"check/path": options["check"], **settings}
    return load_balancer_parts.new_listener(options["port"], members, settings)


def _create(text: str, path: Path, tree: Tree, noun: str, hint: str) -> list[Edit]:
    """Return the edit that creates an object; none if it exists unchanged."""
    existing = YamlDocument.of(text).find(path)
    if existing is None:
        return [Put(path, tree)]
    if existing.plain() != plain_of(tree):
        problem = f"{noun} {path[-1]} already exists with different settings"
        raise api_error("E-EXISTS", problem, f"to change it: {hint}", Exit.CONFLICT)
    return []


@click.command(cls=Command)
@click.argument("name")
@click.option(
    "--address", "addresses", multiple=True, required=True, metavar="IP[/PREFIX]",
    help="Virtual IP address, or the name of a resource that holds one; repeatable.",
)  # fmt: skip
@_listener_options
@click.option(
    "--listener", metavar="NAME",
    help="Name of the listener and its pool; by default http, https or tcp.",
)  # fmt: skip
@config_command
def create(session: Session, name: str, **options: Unpack[CreateOptions]) -> int:
    """Create load balancer NAME with one listener (an HAProxy frontend).

    KEY is any configuration key of a listener, as for `lb set`. HAProxy validates the
    generated configuration before the change is committed.

    Examples:
      clusterctl lb create web --address 192.0.2.10 --port 80 --member 192.0.2.21:8080 --member 192.0.2.22:8080 --check /health
      clusterctl lb create site --address 192.0.2.11 --port 443 --member app-clone:8080 tls=secret:site-pem
      clusterctl lb create db --address 192.0.2.12 --port 3306 --member galera-clone,role=promoted protocol=tcp algorithm=single
    """  # noqa: E501  # An example must stay on one line.
    settings = parse_assignments(options["settings"])
    scheme = "https" if settings.get("tls") else "http"
    is_tcp = settings.get("protocol") == "tcp"
    listener_name = options["listener"] or ("tcp" if is_tcp else scheme)
    addresses = tuple(map(quoted, options["addresses"]))

    def edit(text: str) -> list[Edit]:
        listeners = Block(((listener_name, _new_listener(text, options, settings)),))
        address = Items(addresses) if addresses[1:] else addresses[0]
        tree = Block((("address", address), ("listeners", listeners)))
        hint = f"clusterctl lb set {name} KEY=VALUE"
        return _create(text, (SECTION, name), tree, "load balancer", hint)

    return edit_config(session, edit, options)


@click.command(cls=Command)
@_NAME
@config_command
def remove(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Stop and remove load balancer NAME and the constraints that refer to it.

    Its backend servers keep running, and so does a virtual IP that is a separate
    resource.

    Examples:
      clusterctl lb remove web --dry-run
    """
    return edit_config(
        session, lambda text: remove_object(text, name, SECTION), options
    )


class SetOptions(ConfigEditOptions):
    """The options of `set`."""

    settings: tuple[str, ...]
    listener: str | None
    pool: str | None


@click.command("set", cls=Command)
@_NAME
@_REQUIRED_SETTINGS
@click.option(
    "--listener", metavar="NAME", shell_complete=complete_listeners,
    help="Change the settings of this listener.",
)  # fmt: skip
@click.option(
    "--pool", metavar="NAME", shell_complete=complete_pools,
    help="Change the settings of this pool.",
)  # fmt: skip
@config_command
def set_keys(session: Session, name: str, **options: Unpack[SetOptions]) -> int:
    """Change settings of load balancer NAME, or of one of its listeners or pools.

    Write nested keys with slashes, and lists and mappings as one line of YAML. An empty
    VALUE removes the key.

    Examples:
      clusterctl lb set web drain-timeout=1m
      clusterctl lb set web --pool http algorithm=least-connections check/path=/ready
      clusterctl lb set web --listener http 'allow=[10.0.0.0/8, 192.0.2.0/24]'
    """
    settings = parse_assignments(options["settings"])
    listener_name, pool = options["listener"], options["pool"]
    if listener_name is not None and pool is not None:
        raise CommandLineError("--listener and --pool are mutually exclusive")

    def edit(text: str) -> Iterator[Edit]:
        path, shape = path_of(text, name, SECTION), LISTENER  # It has a pool's keys.
        if listener_name:
            path = load_balancer_parts.listener_path(text, name, listener_name)
        elif pool:
            path = load_balancer_parts.pool_path(text, name, pool)
        else:
            shape = LOAD_BALANCER
        return load_balancer_parts.setting_edits(shape, path, settings)

    return edit_config(session, edit, options)


@click.group(cls=Group)
def listener() -> None:
    """Add and remove the listeners of a load balancer.

    Examples:
      clusterctl lb listener add web admin --port 8081 --member 192.0.2.21
    """


@listener.command("add")
@_NAME
@click.argument("listener_name", metavar="LISTENER")
@_listener_options
@config_command
def add_listener(
    session: Session, name: str, listener_name: str, **options: Unpack[ListenerOptions]
) -> int:
    """Add LISTENER to load balancer NAME, with new servers or an existing pool.

    Examples:
      clusterctl lb listener add web admin --port 8081 --member 192.0.2.21
      clusterctl lb listener add web https --port 443 pool=http tls=secret:web-pem
    """
    settings = parse_assignments(options["settings"])

    def edit(text: str) -> list[Edit]:
        path = (*path_of(text, name, SECTION), "listeners", listener_name)
        hint = f"clusterctl lb set {name} --listener {listener_name} KEY=VALUE"
        return _create(
            text, path, _new_listener(text, options, settings), "listener", hint
        )

    return edit_config(session, edit, options)


@listener.command("remove")
@_NAME
@click.argument("listener_name", metavar="LISTENER", shell_complete=complete_listeners)
@config_command
def remove_listener(
    session: Session,
    name: str,
    listener_name: str,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Remove LISTENER, including its own `members` list, from load balancer NAME.

    Examples:
      clusterctl lb listener remove web admin
    """

    def edit(text: str) -> list[Edit]:
        return [Drop(load_balancer_parts.listener_path(text, name, listener_name))]

    return edit_config(session, edit, options)


@click.group(cls=Group)
def member() -> None:
    """Add, change and remove the backend servers (pool members) of a load balancer.

    MEMBER is IP:PORT, [IPv6]:PORT or RESOURCE:PORT. A listener's own `members` list
    is a pool with the listener's name. POOL and PORT may be omitted where that is
    unambiguous.

    Examples:
      clusterctl lb member add web 192.0.2.23:8080
    """


@member.command("add")
@_NAME
@click.argument("member", metavar="[POOL/]MEMBER")
@_SETTINGS
@config_command
def add_member(
    session: Session,
    name: str,
    member: str,
    settings: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add backend server MEMBER to a pool of load balancer NAME.

    KEY is weight, backup, role or node-attribute.

    Examples:
      clusterctl lb member add web 192.0.2.23:8080 weight=2
      clusterctl lb member add web http/api-clone:8080 --wait
    """
    place, pairs = _pool_and_member(member), parse_assignments(settings)

    def edit(text: str) -> Iterable[Edit]:
        return load_balancer_parts.add_member(text, name, *place, pairs)

    return edit_config(session, edit, options)


@member.command("set")
@_NAME
@_MEMBER
@_REQUIRED_SETTINGS
@config_command
def set_member(
    session: Session,
    name: str,
    member: str,
    settings: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Change settings of backend server MEMBER; an empty VALUE removes the setting.

    Examples:
      clusterctl lb member set web 192.0.2.23:8080 weight=5 backup=
    """
    place, pairs = _pool_and_member(member), parse_assignments(settings)

    def edit(text: str) -> Iterable[Edit]:
        return load_balancer_parts.update_member(text, name, *place, pairs)

    return edit_config(session, edit, options)


@member.command("remove")
@_NAME
@_MEMBER
@config_command
def remove_member(
    session: Session, name: str, member: str, **options: Unpack[ConfigEditOptions]
) -> int:
    """Remove backend server MEMBER from load balancer NAME; open requests may finish.

    Examples:
      clusterctl lb member remove web http/192.0.2.23:8080
    """
    place = _pool_and_member(member)

    def edit(text: str) -> Iterable[Edit]:
        return [load_balancer_parts.remove_member(text, name, *place)]

    return edit_config(session, edit, options)
