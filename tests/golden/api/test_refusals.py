"""How each API method refuses bad arguments, and which kinds of member serve it.

The error codes are part of the released API. A method that is not in `VALID` is called
without arguments.
"""

import asyncio
import base64
import copy
import io
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.authorization import Caller
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Done, Request, decode_response
from clusterd.api.server import LocalServer
from clusterd.model.user import Role
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.backup import FakeBackupSupport
from tests.fakes.lbaas import DECLARED, SETTINGS, Lbaas

HERE = Path(__file__).parent
ABSENT = object()
VALUES = {"absent": ABSENT, '""': "", "1.5": 1.5, "true": True, "[]": [], "{}": {}}
LOOKED_UP = ("node", "resource")
FILE = {"name": "/etc/motd.d/a"}
SERVER = {"balancer": "web", "server": "192.0.2.21:8080"}
HOLD = {"resource": "vip", "node": "n2"}
BALANCER = {"kind": "loadbalancer", "id": "$loadbalancer"}
VALID = {
    "attribute-set": {"name": "a", "value": "b"},
    "cluster-join": {"token": "good-token"},
    "cluster-token-revoke": {"id": "$join-token"},
    "config-diff": {"text": "resources: {}"},
    "config-validate": {"text": "resources: {}"},
    "config-apply": {"text": "resources: {}"},
    "constraint-set": {"name": "c"},
    "file-set": {**FILE, "content": "Yw=="},
    "hand-over": {"node": "n2"},
    "instances": {"resources": ["vip"]},
    "lbaas-create": {"kind": "loadbalancer", "body": {}},
    "lbaas-failover": {"id": "$loadbalancer"},
    "lbaas-list": {"kind": "pool"},
    "lbaas-set-members": {"id": "$pool", "members": []},
    "lbaas-update": {**BALANCER, "body": {"name": "b"}},
    "lbaas-delete": {**BALANCER, "cascade": True},
    "login": {"code": "$code"},
    "node-address": {"addresses": ["n2=10.0.0.9"]},
    "node-convert": {"nodes": ["n3"]},
    "node-link": {"node": "n2", "add": ["10.0.1.2"]},
    "node-reload": {"processes": ["daemon"]},
    "restore": {"digest": "$digest", "replace": True, "dry_run": True},
    "restore-upload": {"digest": "d", "offset": 0, "part": "YQ=="},
    "secret-set": {"name": "db", "value": "x"},
    "server-state": {"resource": "haproxy", "server": "a/b", "state": "drain"},
    "timing-set": {"profile": "default"},
    "user-token-revoke": {"id": "$user-token"},
    "wait": {"node": "n2", "state": "online"},
    **dict.fromkeys(("ban", "unban", "pin", "unpin", "fail"), HOLD),
    **dict.fromkeys(("file-get", "file-remove", "file-rollback", "file-show"), FILE),
    **dict.fromkeys(("lb-drain", "lb-enable"), SERVER),
    **dict.fromkeys(("lbaas-show", "lbaas-stats", "lbaas-status"), BALANCER),
    **{e: {"balancer": "web"} for e in ("lb-export", "lb-render", "lb-show")},
    **{e: {"name": "bob"} for e in ("user-create", "user-remove", "user-token")},
    **{e: {"nodes": ["n1"]} for e in ("standby", "online")},
    **{
        e: {"node": "n2"}
        for e in ("confirm-off", "fence", "fencing-test", "node-remove", "vote")
    },
    **{
        e: {"resource": "vip"}
        for e in ("move", "operation-cancel", "reload", "restart", "settings")
    },
}
"""Arguments that a method accepts; `$NAME` is a value from `Cluster.values`."""


class Output(io.BytesIO):
    """The client's end of a connection."""

    async def drain(self):
        pass


class Server(LocalServer):
    def _caller(self, writer):
        return Caller(role=Role.ADMIN, origin="test")


async def send(backend, verb, output=None, /, **args):
    server, reader = Server(backend), asyncio.StreamReader()
    request = Request(verb=verb, args=args, author="alice", timeout=60.0)
    caller = server._caller(output)
    return await server._handle_request(caller, request, reader, output or Output())


class Cluster:
    """A cluster that has one object of each kind; every request gets a new copy."""

    def __init__(self):
        text = CONFIGURATION + SETTINGS + DECLARED
        self.backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
        self.values = Lbaas(self.backend).build()
        asyncio.run(self._populate())
        self.backend.settle()

    async def _populate(self):
        async def result(verb, output=None, /, **args):
            return (await send(self.backend, verb, output, **args)).data

        await result("vote", node="n3", on=False)
        await result("user-create", name="bob")
        for content in ("YQ==", "Yg=="):
            await result("file-set", **FILE, content=content)
        output = Output()
        self.values |= {
            "join-token": (await result("cluster-token"))["id"],
            "user-token": (await result("user-token", name="bob"))["id"],
            "code": (await result("login-code", valid_for=3600))["token"],
            "digest": (await result("backup", output))["digest"],
        }
        events = map(decode_response, output.getvalue().splitlines())
        self.backup = b"".join(base64.b64decode(each.data) for each in events)

    def _copy(self, kind):
        backend = copy.copy(self.backend)
        backend.is_working, backend.candidates = False, ["n2"]
        backend.backups, backend.secrets = FakeBackupSupport(), {}
        backend._changed = asyncio.Event()
        backend.backups.upload.add(self.values["digest"], 0, self.backup)
        state = backend.replicated
        if kind == "witness":
            own, *others = state.members
            members = (replace(own, is_witness=True), *others)
            backend.replicated = replace(state, members=members)
        elif kind == "remote":
            backend.remote_name = lambda: backend.node
        elif kind == "new":
            backend.replicated = type(state)()
        return backend

    async def call(self, verb, kind="full", /, **changed):
        """Return the response to a valid request with some arguments changed."""
        args = {
            key: self.values[value[1:]] if str(value).startswith("$") else value
            for key, value in {**VALID.get(verb, {}), **changed}.items()
            if value is not ABSENT
        }
        return await send(self._copy(kind), verb, **args)


@pytest.fixture(scope="module")
def cluster():
    return Cluster()


def code(response):
    found = "ok" if isinstance(response, Done) else response.code
    assert found != "E-INTERNAL", response.text  # Not even with --accept.
    return found


def test_error_codes_for_missing_unknown_and_wrongly_typed_arguments(cluster, golden):
    async def describe(verb):
        kind = "new" if verb in ("cluster-init", "cluster-join") else "full"
        usual = code(await cluster.call(verb, kind))
        assert code(await cluster.call(verb, kind, unknown=1)) == usual
        yield f"{verb}: {usual}"
        for name in sorted(METHODS[verb].arguments):
            values = VALUES | ({'"x"': "x"} if name in LOOKED_UP else {})
            outcomes = {}
            for label, value in values.items():
                is_usual = value is ABSENT and name not in VALID.get(verb, {})
                is_endless = (name, value) == ("follow", True)
                if not is_usual and not is_endless:
                    found = code(await cluster.call(verb, kind, **{name: value}))
                    outcomes.setdefault(found, []).append(label)
            found = (f"{' '.join(v)} -> {k}" for k, v in sorted(outcomes.items()))
            yield f"{verb} {name}: {'; '.join(found)}"

    async def describe_all():
        return [f"{e}\n" for verb in sorted(METHODS) async for e in describe(verb)]

    golden(HERE / "arguments.txt", "".join(asyncio.run(describe_all())))


@pytest.mark.parametrize(
    ("verb", "before", "args"),
    [
        ("maintenance", {}, {"on": False, "message": 1, "until_wall": "now"}),
        ("attribute-set", None, {"kind": "ticket", "value": "granted", "node": 1}),
        ("attribute-set", None, {"name": "standby", "value": "on", "dampen": "1s"}),
    ],
)
def test_change_is_not_refused_for_an_argument_that_it_does_not_use(
    cluster, verb, before, args
):
    async def change():
        backend = cluster._copy("full")
        if before is not None:
            await send(backend, verb, **before)
        return await send(backend, verb, **{**VALID.get(verb, {}), **args})

    assert asyncio.run(change()).data["changed"]


def test_refusals_of_witnesses_and_remote_members(cluster, golden):
    async def describe(verb, kind, **changed):
        response = await cluster.call(verb, kind, **changed)
        is_refused = code(response) != "ok" and f"n1 is a {kind}" in response.text
        outcome = f"{response.code} {response.text}" if is_refused else "served"
        return f"{kind} {verb}{f' {changed}' * bool(changed)}: {outcome}\n"

    async def describe_all():
        lines = [
            await describe(verb, kind)
            for kind in ("witness", "remote")
            for verb in sorted(METHODS)
        ]
        lines += [
            await describe(verb, "remote", nodes=["n1", "n2"])
            for verb in ("builds", "node-reload", "online", "standby", "usage")
        ]
        lines.append(await describe("attribute-set", "remote", node="n2"))
        lines.append(await describe("node-address", "remote", addresses=["n1=a"]))
        return lines

    golden(HERE / "members.txt", "".join(asyncio.run(describe_all())))
