"""Parse a load balancer's backend pool, with its servers and health check."""

from collections.abc import Sequence
from dataclasses import dataclass

from clusterd.config.diagnostic import Code, Span
from clusterd.config.load_balancers.raw_lines import (
    LISTENER_KEYS,
    POOL_KEYS,
    read_raw_lines,
)
from clusterd.config.load_balancers.tls import read_member_tls
from clusterd.config.load_balancers.values import (
    endpoint_text,
    read_attribute,
    read_endpoint,
    read_host_header,
    read_ip,
    read_method,
    read_path,
    read_statuses,
    read_token,
)
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Path
from clusterd.config.schema_load_balancers import (
    CHECK,
    LISTENER,
    MEMBER,
    PERSISTENCE,
)
from clusterd.config.symbols import SymbolTable
from clusterd.config.values import InvalidValueError, read_flag, read_word
from clusterd.config.yaml_tree import MappingNode, Node
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    ListenerProtocol,
    Persistence,
    Pool,
    PoolMember,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Bundle, Clone, Role

_SINGLE = "`algorithm: single`"


@dataclass(frozen=True, slots=True)
class PoolReader:
    """Reads one pool. `users` are the listeners that send traffic to it."""

    entry: MappingReader
    users: Sequence[Listener]
    symbols: SymbolTable
    configuration: Configuration
    """Has all resources."""

    def read(self, name: str) -> Pool:
        """Return the valid parts of the pool."""
        entry = self.entry
        algorithm = entry.word("algorithm", Algorithm)
        protocol = self._protocol(name)
        persistence, cookie = self._persistence(algorithm, protocol)
        authority, member_tls = read_member_tls(entry, protocol)
        proxy_version = entry.parsed("proxy-protocol", _read_proxy_version)
        if protocol is ListenerProtocol.TCP and entry.flag("http2"):
            hint = "remove `http2`: a TCP listener passes HTTP/2 through"
            entry.refuse(("http2",), "`protocol: tcp`", hint)
        check, users = _read_check(entry), self.users
        # A listener has reported its misplaced raw lines already.
        others = ("global", *LISTENER_KEYS) if entry.shape is LISTENER else ()
        return Pool(
            name=name,
            members=self._members(algorithm, is_checked=check is not None),
            protocol=protocol,
            timeout=max((e.timeouts.member or e.timeout for e in users), default=60.0),
            algorithm=algorithm,
            persistence=persistence,
            app_cookie=cookie,
            check=check,
            member_ca=authority,
            proxy_protocol=bool(proxy_version),
            raw=read_raw_lines(entry, POOL_KEYS, others),
            member_tls=member_tls,
            proxy_protocol_version=proxy_version or 2,
            http2=entry.flag("http2"),
            connect_timeout=max((e.timeouts.connect for e in users), default=0.0),
            tunnel_timeout=max((e.timeouts.tunnel for e in users), default=0.0),
        )

    def _protocol(self, name: str) -> ListenerProtocol:
        users = {each.protocol: each.name for each in self.users}
        if len(users) > 1:
            self.entry.report.error(
                Code.BAD_VALUE,
                f"pool `{name}` is used by the HTTP listener"
                f" `{users[ListenerProtocol.HTTP]}` and the TCP listener"
                f" `{users[ListenerProtocol.TCP]}`",
                self.entry.report.span_of(*self.entry.path),
                "define one pool per protocol",
            )
        return next(iter(users)) if len(users) == 1 else ListenerProtocol.HTTP

    def _persistence(
        self, algorithm: Algorithm, protocol: ListenerProtocol
    ) -> tuple[Persistence, str]:
        entry, cookie = self.entry, ""
        if isinstance(entry.node("persistence"), MappingNode):
            table = entry.mapping("persistence", PERSISTENCE)
            kind = Persistence.APP_COOKIE
            cookie = table.parsed("app-cookie", read_token) or ""
        else:
            kind = entry.parsed("persistence", _read_persistence) or Persistence.NONE
        if kind is not Persistence.NONE and algorithm is Algorithm.SINGLE:
            hint = "remove `persistence`: all clients use the same pool member"
            entry.refuse(("persistence",), _SINGLE, hint)
        elif protocol is ListenerProtocol.TCP and kind.value.endswith("cookie"):
            entry.report.error(
                Code.NO_EFFECT,
                f"`{kind.value}` persistence needs an HTTP listener",
                entry.value_span("persistence"),
                "use `persistence: source`, or `protocol: http`",
            )
        return kind, cookie

    def _members(
        self, algorithm: Algorithm, *, is_checked: bool
    ) -> tuple[PoolMember, ...]:
        members: list[PoolMember] = []
        lines: dict[tuple[str, int], int] = {}
        for node, path in self.entry.one_or_more("members"):
            member = self._member(node, path, algorithm, is_checked=is_checked)
            if member is None:
                continue
            members.append(member)
            # The servers of followed resources are named NODE:PORT.
            key = (member.address, member.port)
            if key in lines:
                self._report_duplicate(member, lines[key], node.span)
            lines.setdefault(key, node.span.line)
        return tuple(members)

    def _report_duplicate(self, member: PoolMember, line: int, at: Span) -> None:
        if member.address:
            shown = endpoint_text(member.address, member.port)
            message = f"duplicate pool member {shown}; first listed at line {line}"
            hint = (
                "remove the duplicate; to give a pool member more traffic, raise its"
                " `weight`"
            )
        else:
            message = (
                f"the pool member at line {line} is also a resource on port"
                f" {member.port}"
            )
            hint = (
                "on the same node, both resources would have the same address and"
                " port; use another port or pool"
            )
        self.entry.report.error(Code.DUPLICATE_NAME, message, at, hint)

    def _member(
        self, node: Node, path: Path, algorithm: Algorithm, *, is_checked: bool
    ) -> PoolMember | None:
        if not isinstance(node, MappingNode):
            found = self.entry.parsed_item("members", node, read_endpoint)
            port = found and (found[1] or self._listener_port(node.span))
            return PoolMember(address=found[0], port=port) if found and port else None
        entry = MappingReader(node, MEMBER, path, self.entry.report)
        kind = entry.exactly_one(("address", "resource"))
        if algorithm is Algorithm.SINGLE:
            hint = "remove `weight`: one pool member gets all traffic"
            entry.refuse(("weight",), _SINGLE, hint)
        if not is_checked:
            hint = "remove this key, or enable the check"
            entry.refuse(("check-address", "check-port"), "`check: false`", hint)
        port = entry.maybe_integer("port")
        role = entry.maybe_word("role", Role)
        attribute = entry.parsed("node-attribute", read_attribute) or ""
        weight, backup = entry.integer("weight"), entry.flag("backup")
        address, resource = "", None
        if kind == "address":
            hint = "remove this key, or use `resource` instead of `address`"
            entry.refuse(("role", "node-attribute"), "`address`", hint)
            address, own_port = _read_address(entry)
            port = port or own_port
        elif kind == "resource":
            hint = "remove this key: each node is checked at its own address"
            entry.refuse(("check-address",), "`resource`", hint)
            resource = self._followed_resource(entry, role)
        if not (address or resource):
            return None
        if port is None and not entry.has("port"):
            port = self._listener_port(node.span)
        if port is None:
            return None
        return PoolMember(
            port=port,
            address=address,
            resource=resource,
            role=role,
            node_attribute=attribute,
            weight=weight,
            backup=backup,
            check_address=entry.parsed("check-address", read_ip) or "",
            check_port=entry.maybe_integer("check-port") or 0,
        )

    def _listener_port(self, at: Span) -> int | None:
        ports = {each.port for each in self.users}
        if len(ports) == 1:
            return ports.pop() or None  # 0: the listener's port has an error.
        reason = "listeners with different ports use" if ports else "no listener uses"
        self.entry.report.error(
            Code.MISSING_KEY,
            f"the pool member needs a port, because {reason} this pool",
            at,
            "write `IP:PORT`, or set `port`",
        )
        return None

    def _followed_resource(
        self, entry: MappingReader, role: Role | None
    ) -> ResourceName | None:
        text = entry.reference("resource")
        if text is None:
            return None
        name, at = ResourceName(text), entry.value_span("resource")
        if name not in self.symbols.sections:
            self.symbols.unknown_resource(name, entry, "resource")
            return None
        top = self.configuration.top_of(name)
        if isinstance(top, Clone | Bundle) and top.name != name:
            kind = "clone" if isinstance(top, Clone) else "bundle"
            message = (
                f"`{name}` is part of a {kind}; a pool member must name the {kind}"
            )
            hint = f"write `{top.name}` instead of `{name}`"
            entry.report.error(Code.WRONG_KIND, message, at, hint)
            return None
        is_promotable = (isinstance(top, Clone) and top.promotable) or (
            isinstance(top, Bundle) and bool(top.promoted_maximum)
        )
        if role is not None and top is not None and not is_promotable:
            entry.report.error(
                Code.WRONG_KIND,
                f"`{name}` is not a promotable clone, so it is never {role.value}",
                entry.value_span("role"),
                "remove `role`, or name a clone with `promotable: true`",
            )
        return name


def _read_address(member: MappingReader) -> tuple[str, int | None]:
    def read(text: str) -> tuple[str, int | None]:
        if not member.has("port"):
            return read_endpoint(text)
        if text.count(":") > 1 and not text.startswith("["):
            return read_ip(text), None  # With `port`, IPv6 needs no brackets.
        ip, port = read_endpoint(text)
        if port is not None:
            raise InvalidValueError(
                "the port is set in both `address` and `port`", "remove the key `port`"
            )
        return ip, None

    return member.parsed("address", read) or ("", None)


def _read_persistence(text: str) -> Persistence:
    try:
        return Persistence(read_word(text, ("none", "cookie", "source")))
    except InvalidValueError as error:
        hint = f"{error.hint} or `{{app-cookie: NAME}}`"
        raise InvalidValueError(error.message, hint) from None


def _read_proxy_version(text: str) -> int:
    """Return the version of the PROXY protocol, or 0 for none."""
    if text in ("v1", "v2"):
        return int(text[1])
    try:
        return 2 if read_flag(text) else 0
    except InvalidValueError:
        raise InvalidValueError("must be `v1`, `v2`, `true` or `false`") from None


def _read_check_flag(text: str) -> bool:
    try:
        return read_flag(text)
    except InvalidValueError:
        raise InvalidValueError(
            "must be `false` or a mapping", "for an HTTP check, write `{path: /health}`"
        ) from None


def _read_check(pool: MappingReader) -> HealthCheck | None:
    if not isinstance(pool.node("check"), MappingNode):
        return (
            None if pool.parsed("check", _read_check_flag) is False else HealthCheck()
        )
    entry = pool.mapping("check", CHECK)
    if not entry.has("path"):
        hint = "set `path` to make the health check use HTTP"
        entry.refuse(("method", "host", "expect"), "a TCP check", hint)
    return HealthCheck(
        path=entry.parsed("path", read_path) or "",
        method=entry.parsed("method", read_method) or "",
        host=entry.parsed("host", read_host_header) or "",
        expect=entry.parsed("expect", read_statuses) or "",
        port=entry.maybe_integer("port") or 0,
        interval=entry.duration("interval"),
        timeout=entry.duration("timeout"),
        fall=entry.integer("fall"),
        rise=entry.integer("rise"),
        tls=entry.maybe_flag("tls"),
        selects_role=entry.flag("selects-role"),
    )
