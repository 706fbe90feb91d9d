"""Schema of the `load-balancers` section: listeners, routes, pools, health checks."""

from dataclasses import replace

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.model.load_balancer import Algorithm, ListenerProtocol, MatchTest

SECTION = "load-balancers"

PORT_MAX = 65535
TIMEOUT_MAX = 24 * 86400.0
"""Seconds. HAProxy counts milliseconds in 31 bits."""
DEFAULT_PEERS_PORTS = range(20000, 30000)
"""Below Linux's ephemeral ports and Kubernetes' node ports."""


def _port(key: str, description: str, unset: str = "") -> Field:
    return Field(
        key,
        Kind.INTEGER,
        description,
        unset=unset,
        required=not unset,
        minimum=1,
        maximum=PORT_MAX,
    )


def _time(key: str, description: str, default: str, minimum: float = 0.001) -> Field:
    return Field(
        key,
        Kind.DURATION,
        description,
        default=default,
        minimum=minimum,
        maximum=TIMEOUT_MAX,
    )


def _count(key: str, description: str, default: str) -> Field:
    return Field(
        key, Kind.INTEGER, description, default=default, minimum=1, maximum=1000
    )


def _raw(description: str) -> Field:
    return Field("haproxy", Kind.TABLE, description, shape="raw-lines")


LOAD_BALANCER = Shape(
    name="load-balancer",
    title="load-balancers.NAME",
    description="A load balancer. It expands to the address resource `NAME` and the"
    " clone `NAME-proxy`, which runs HAProxy (`NAME-haproxy`) on every node. The"
    " address runs on a node with a running proxy. Constraints and tags can refer to"
    " `NAME` and `NAME-proxy`. With a shared address there is no resource `NAME`; that"
    " address prefers a node with a running proxy, but does not stop without one.",
    fields=(
        Field(
            "address",
            Kind.SHORT_TABLES,
            "An IP address, `IP/PREFIX`, the parameters of `clusterd:VIP`, or the name"
            " of a resource that holds an address, which several load balancers can"
            " share. With a list, `NAME` is a group of the resources `NAME-IP`; adding"
            " to the list leaves the other addresses running, but changing one address"
            " to a list restarts it once. An IPv6 address gets"
            " `preferred: no` unless it sets that parameter.",
            required=True,
        ),
        Field("listeners", Kind.TABLES, "The ports to serve.", shape="listener"),
        Field(
            "pools",
            Kind.TABLES,
            "Pools that listeners and routes refer to by name.",
            shape="pool",
        ),
        Field(
            "meta",
            Kind.TABLE,
            "Meta attributes of the address. `target-role`, `managed`, `maintenance`"
            " and `priority` also apply to the proxies.",
            shape="meta",
        ),
        _time(
            "drain-timeout",
            "Maximum time that a planned stop of a member waits for its connections.",
            "30s",
            minimum=0,
        ),
        _time(
            "move-pause",
            "Maximum time that a planned move of the address waits for open requests.",
            "3s",
            minimum=0,
        ),
        _port(
            "peers-port",
            "The port on which the nodes exchange the tables of `source` and"
            " `app-cookie` persistence. Only allowed if a pool uses one of these.",
            unset=f"derived from the name, {DEFAULT_PEERS_PORTS[0]} to"
            f" {DEFAULT_PEERS_PORTS[-1]}",
        ),
        _raw("Extra HAProxy lines for `global` and for all listeners and pools."),
    ),
)

POOL_FIELDS = (
    Field(
        "members",
        Kind.SHORT_TABLES,
        'The servers: `IP:PORT`, `"[IPv6]:PORT"` or a mapping. Without a port, the'
        " listener's is used.",
        shape="member",
        required=True,
    ),
    Field(
        "algorithm",
        Kind.WORD,
        "How a member is chosen. `source`: by a hash of the client's address."
        " `single`: all clients use one member until it fails or stops; there is no"
        " failback.",
        choices=choices_of(Algorithm),
        default="round-robin",
    ),
    Field(
        "persistence",
        Kind.SHORT_TABLE,
        "How a returning client is sent to the same member: `none`, `source` (by its"
        " address), `cookie` (set by the proxy) or `{app-cookie: NAME}`.",
        shape="persistence",
        unset="`none`",
    ),
    Field(
        "check",
        Kind.SHORT_TABLE,
        "The health check of the members; `false` disables it.",
        shape="check",
        unset="a TCP connect",
    ),
    Field(
        "member-tls",
        Kind.TABLE,
        "Connect to the members with TLS.",
        shape="member-tls",
        unset="no TLS",
    ),
    Field(
        "proxy-protocol",
        Kind.FLAG,
        "Send the client's address to the members with the PROXY protocol.",
        default="false",
    ),
)
"""The keys that a listener takes in place of `pool`."""

POOL = Shape(
    name="pool",
    title="load-balancers.NAME.pools.NAME",
    description="The members that serve a listener or route. A pool serves either HTTP"
    " or TCP listeners.",
    fields=(*POOL_FIELDS, _raw("Raw `backend` and `server` lines.")),
)

LISTENER = Shape(
    name="listener",
    title="load-balancers.NAME.listeners.NAME",
    description="One port on the load balancer's addresses. It has either `pool` or"
    " the keys of a pool, which define a pool with the listener's name. With `routes`,"
    " both may be omitted; other requests then get status 503.",
    fields=(
        _port("port", "The port to listen on."),
        Field(
            "protocol",
            Kind.WORD,
            "`http` balances requests and adds `X-Forwarded-For` and"
            " `X-Forwarded-Proto`; `tcp` balances connections.",
            choices=choices_of(ListenerProtocol),
            default="http",
        ),
        Field(
            "tls",
            Kind.TEXT_LIST,
            "Terminate TLS with `secret:NAME`, which holds a certificate chain and its"
            " key. Among several, SNI selects; the first is the default.",
            unset="no TLS",
        ),
        Field(
            "allow",
            Kind.TEXT_LIST,
            "The addresses and networks that may connect.",
            unset="all",
        ),
        Field(
            "max-connections",
            Kind.INTEGER,
            "The number of concurrent connections; further clients wait.",
            minimum=1,
            maximum=10_000_000,
            unset="HAProxy's global limit",
        ),
        _time("timeout", "How long a client or member may be inactive.", "1m"),
        Field(
            "routes",
            Kind.LIST,
            "Rules for HTTP requests; the first that matches applies.",
            shape="route",
        ),
        Field("pool", Kind.NAME, "The pool for traffic that matches no route."),
        *(replace(each, required=False) for each in POOL_FIELDS),
        _raw(
            "Extra HAProxy `frontend` and `bind` lines; with `members`, also those"
            " of a pool."
        ),
    ),
)

MEMBER = Shape(
    name="member",
    title="members[]",
    description="A pool member: a fixed `address`, or the nodes that run `resource`.",
    fields=(
        Field("address", Kind.TEXT, 'An IP address, `IP:PORT` or `"[IPv6]:PORT"`.'),
        Field(
            "resource",
            Kind.RESOURCE,
            "Send traffic to the nodes on which this resource, group or clone runs.",
        ),
        Field(
            "role",
            Kind.WORD,
            "Use only the instances of a promotable clone that have this role.",
            choices=("promoted", "unpromoted"),
            unset="any",
        ),
        _port("port", "The member's port.", unset="the listener's"),
        Field(
            "node-attribute",
            Kind.TEXT,
            "With `resource`: the node attribute that holds the node's IP address.",
            unset="the address of the node's first cluster link",
        ),
        Field(
            "weight",
            Kind.INTEGER,
            "The member's share of the traffic; with 0 it gets no new clients.",
            default="1",
            minimum=0,
            maximum=256,
        ),
        Field(
            "backup",
            Kind.FLAG,
            "Use the member only while all others are down.",
            default="false",
        ),
    ),
)

PERSISTENCE = Shape(
    name="persistence",
    title="persistence",
    description="Persistence by a cookie that the application sets.",
    fields=(Field("app-cookie", Kind.TEXT, "The cookie's name.", required=True),),
)

MEMBER_TLS = Shape(
    name="member-tls",
    title="member-tls",
    description="TLS between the proxy and the members.",
    fields=(
        Field(
            "ca",
            Kind.TEXT,
            "`secret:NAME` with the CA that signs the members' certificates.",
            required=True,
        ),
    ),
)

CHECK = Shape(
    name="check",
    title="check",
    description="A health check: an HTTP request if `path` is set, else a TCP connect.",
    fields=(
        Field("path", Kind.TEXT, "The path to request, such as `/health`."),
        Field("method", Kind.TEXT, "The request method.", default="GET"),
        Field("host", Kind.TEXT, "The `Host` header of the request."),
        Field(
            "expect",
            Kind.TEXT,
            "Healthy status codes and ranges, separated by commas.",
            default="200-399",
        ),
        _port("port", "The port to check.", unset="the member's"),
        _time("interval", "Time between checks.", "2s", minimum=0.01),
        _time("timeout", "Time after which a check fails.", "2s"),
        _count("fall", "Consecutive failures after which a member is down.", "3"),
        _count("rise", "Consecutive successes after which it is up again.", "2"),
    ),
)

ROUTE = Shape(
    name="route",
    title="routes[]",
    description="A route matches if all of its conditions hold. It has exactly one of"
    " `pool`, `redirect` and `reject`.",
    fields=(
        Field("host", Kind.SHORT_TABLE, "The host name, without port.", shape="match"),
        Field(
            "path",
            Kind.SHORT_TABLE,
            "A prefix of the path, which is percent-decoded and has repeated slashes"
            " merged. If a route rejects by path, paths with `.` or `..` segments or"
            " invalid escapes get status 400.",
            shape="match",
        ),
        Field("header", Kind.SHORT_TABLES, 'A header: `"NAME: VALUE"`.', shape="match"),
        Field("cookie", Kind.SHORT_TABLES, "A cookie: `NAME=VALUE`.", shape="match"),
        Field(
            "pool",
            Kind.NAME,
            "Send the request to this pool, or to the members of this listener.",
        ),
        Field("redirect", Kind.TEXT, "Redirect the client to this URL."),
        Field(
            "reject",
            Kind.INTEGER,
            "Refuse the request with this HTTP status.",
            minimum=400,
            maximum=599,
        ),
    ),
)

MATCH = Shape(
    name="match",
    title="routes[].CONDITION",
    description="The long form of a route's `host`, `path`, `header` or `cookie`.",
    fields=(
        Field("name", Kind.TEXT, "The name of the header or cookie."),
        Field(
            "test",
            Kind.WORD,
            "How the request is compared with `value`.",
            choices=choices_of(MatchTest),
            unset="`starts-with` for a path, otherwise `equals`",
        ),
        Field(
            "value",
            Kind.TEXT,
            "The text, or a regular expression in the syntax"
            " that Python and PCRE share.",
            required=True,
        ),
        Field("invert", Kind.FLAG, "Match if the test fails.", default="false"),
    ),
)

RAW_LINES = Shape(
    name="raw-lines",
    title="haproxy",
    description="HAProxy configuration that is inserted unchanged, one line per item."
    " A line cannot open a new section.",
    fields=(
        Field("global", Kind.TEXT_LIST, "Lines for `global`.", attribute="global_"),
        Field("frontend", Kind.TEXT_LIST, "Lines for the listener's `frontend`."),
        Field("backend", Kind.TEXT_LIST, "Lines for the pool's `backend`."),
        Field("bind", Kind.TEXT_LIST, "Options appended to each `bind` line."),
        Field("server", Kind.TEXT_LIST, "Options appended to each `server` line."),
    ),
)

LOAD_BALANCER_SHAPES = (
    LOAD_BALANCER,
    LISTENER,
    POOL,
    MEMBER,
    PERSISTENCE,
    CHECK,
    MEMBER_TLS,
    ROUTE,
    MATCH,
    RAW_LINES,
)
