"""HAProxy accepts whatever the model allows, with awkward strings in every value."""

import random
import re
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.builtin_agents.haproxy.release import parse_release
from clusterd.haproxy_config.render import render
from clusterd.haproxy_config.site import Site
from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    ListenerProtocol,
    MatchField,
    MatchTest,
    Persistence,
    Pool,
    PoolMember,
    RedirectKind,
    Route,
    RouteMatch,
)
from clusterd.model.proxy import ProxySpec, ServerMode
from tests.agents.certificates import certificate
from tests.agents.declared_proxy import HAPROXY, needs_haproxy
from tests.unit.haproxy_config.specs import spec_of

pytestmark = [pytest.mark.process, needs_haproxy, pytest.mark.variation]

PIECES = (
    *" \"'#$%\\-{}[](),;!|&ä→a",
    *("--", "-f", "-i", "${X}", "$X", "%[src]", "%T", "\\x00", "\\n", "if", "or", "||"),
)
NAME_CHARACTERS = "!#$%&'*+-.^_`|~aZ0"
NAMES = ("a", "-f", "if", "80", "_", "a.b", "global", "backend", "relay", "x" * 64)
TIMES = (0.0001, 0.25, 60.0, 1e9)


class Generator:
    """Random specs from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)  # noqa: S311
        self.pick = self.random.choice

    def flip(self) -> bool:
        return self.random.random() < 0.5

    def some(self, most: int) -> range:
        return range(self.random.randint(0, most))

    def text(self, least: int = 1) -> str:
        return "".join(self.random.choices(PIECES, k=self.random.randint(least, 5)))

    def token(self) -> str:
        return "".join(
            self.random.choices(NAME_CHARACTERS, k=self.random.randint(1, 5))
        )

    def spec(self) -> ProxySpec:
        pools = [self.pool(name) for name in NAMES if self.flip()]
        names = [name for name in NAMES if self.flip()]
        spec = spec_of(
            [self.listener(name, 1 + i, pools) for i, name in enumerate(names)],
            pools,
            ("203.0.113.10", "2001:db8::10")[: self.random.randint(1, 2)],
        )
        servers = [replace(e, mode=self.pick(list(ServerMode))) for e in spec.servers]
        return replace(spec, servers=tuple(servers))

    def pool(self, name: str) -> Pool:
        protocol = self.pick(list(ListenerProtocol))
        is_http = protocol is ListenerProtocol.HTTP
        check = HealthCheck(
            path=self.pick(["", "/" + self.text()]),
            method=self.pick(["GET", "OPTIONS", "PROPFIND"]),
            host=self.text(0),
            expect=self.pick(["200", "200-399, 404", "100-599"]),
            port=self.pick([0, 1, 9200]),
            interval=self.pick(TIMES),
            timeout=self.pick(TIMES),
            fall=self.pick([1, 100]),
        )
        members = [
            PoolMember(
                address=self.pick(["192.0.2.1", "2001:db8::1"]),
                port=each + 1,
                weight=self.pick([0, 1, 256]),
                backup=self.flip(),
            )
            for each in self.some(4)
        ]
        return Pool(
            name=name,
            members=tuple(members),
            protocol=protocol,
            timeout=self.pick(TIMES),
            algorithm=self.pick(list(Algorithm)),
            persistence=self.pick(
                list(Persistence) if is_http else [Persistence.NONE, Persistence.SOURCE]
            ),
            app_cookie=self.token(),
            check=check if self.flip() else None,
            member_ca=self.pick(["", "a b"]),
            proxy_protocol=self.flip(),
        )

    def listener(self, name: str, port: int, pools: list[Pool]) -> Listener:
        protocol = self.pick(list(ListenerProtocol))
        usable = ["", *(each.name for each in pools if each.protocol is protocol)]
        count = 8 if protocol is ListenerProtocol.HTTP else 0
        return Listener(
            name=name,
            port=port,
            protocol=protocol,
            pool=self.pick(usable),
            routes=tuple(self.route(self.pick(usable)) for _ in self.some(count)),
            tls=self.pick([(), ("a.b",), ("-c", "a.b")]),
            allow=tuple(f"10.{each}.0.0/16" for each in self.some(80)),
            max_connections=self.pick([0, 1, 1_000_000]),
            timeout=self.pick(TIMES),
        )

    def route(self, pool: str) -> Route:
        matches = tuple(self.match() for _ in self.some(self.pick([2, 16])))
        if pool:
            return Route(matches=matches, pool=pool)
        if self.flip():
            kind = self.pick(list(RedirectKind))
            target = "https:8443" if kind is RedirectKind.HTTPS else self.text()
            return Route(matches=matches, redirect=target, redirect_kind=kind)
        return Route(matches=matches, reject=self.random.randint(400, 599))

    def match(self) -> RouteMatch:
        test, value = self.pick(list(MatchTest)), self.text(0)
        field = self.pick(list(MatchField))
        return RouteMatch(
            field=field,
            test=test,
            value=re.escape(value) if test is MatchTest.REGEX else value,
            name="OU" if field is MatchField.CLIENT_SUBJECT else self.token(),
            invert=self.flip(),
        )


@pytest.mark.parametrize(
    "seeds", [range(10), pytest.param(range(10, 150), marks=pytest.mark.long)], ids=str
)
def test_haproxy_accepts_the_rendered_file(seeds: range, tmp_path: Path) -> None:
    release = parse_release(subprocess.check_output([HAPROXY, "-v"], text=True))
    site = Site(account=(65534, 65534), syslog="/absent", version="1", release=release)
    (tmp_path / site.certificates).mkdir()
    for name in (*map(site.secret, ("a b", "a.b", "-c")), site.peer_certificate):
        certificate(tmp_path / name, days=1)
    for name in (site.relayed_pools, site.leaving_addresses):
        (tmp_path / name).touch()
    (tmp_path / site.server_state).write_text("1\n")
    site = replace(site, admin_socket=str(tmp_path.parent / "a b"))
    for seed in seeds:
        file = render(Generator(seed).spec(), site)
        (tmp_path / "haproxy.cfg").write_text(file.text())
        for name, text in file.attachments.items():
            (tmp_path / site.certificates / name).write_text(text)

        done = subprocess.run(
            [str(HAPROXY), "-c", "-f", "haproxy.cfg"],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=False,
        )

        assert (done.returncode, done.stderr) == (0, ""), f"seed {seed}"
