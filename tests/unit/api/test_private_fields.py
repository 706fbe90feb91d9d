"""The private fields of load balancers reach neither role `read` nor a report."""

import asyncio
import json
import re
import tarfile
from dataclasses import fields

import pytest

from clusterd.api.authorization import Caller
from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError
from clusterd.api.handlers import METHODS
from clusterd.api.lbaas.kinds import KINDS
from clusterd.api.protocol import Request
from clusterd.config.redaction import PRIVATE_FIELD, parameters
from clusterd.model.load_balancer import RawLines
from clusterd.model.private_fields import PRIVATE_FIELDS
from clusterd.model.user import Role
from tests.fakes.api_server import ApiServerThread
from tests.fakes.console import console
from tests.fakes.lbaas import SETTINGS, Lbaas, backend_with

MARKER = "zq"
"""Short, so that masking by a search for the value cannot pass the tests."""
TEXT = (
    SETTINGS
    + """\
load-balancers:
  web:
    address: 192.0.2.65
    haproxy: {global: [setenv A zq0]}
    listeners:
      http:
        port: 80
        members: [192.0.2.21:8080]
        check: {path: "/?k=zq1"}
        haproxy:
          frontend: [description zq2]
          backend: [description zq3]
          bind: [name zq4]
          server: [id zq5]
        routes:
          - {path: /zq6, redirect: "https://x.example.org/?t=zq7"}
          - {path: /zqj, redirect-prefix: "https://x.example.org/zqk"}
          - {host: zq8.org, header: "X-A: zq9", cookie: a=zqa, reject: 403}
          - host: {value: zqb.org}
            path: {value: /zqc, test: equals}
            header: [{name: X-B, value: zqd}, "X-C: zqe"]
            cookie: {name: b, value: zqf}
            reject: 403
"""
)
GUESS = TEXT.replace(MARKER, "no")


@pytest.fixture(scope="module")
def cluster():
    """Return a client and object ids. Two versions and the API have marked fields."""
    api = Lbaas(backend_with(TEXT.replace(MARKER, f"{MARKER}old")))
    assert api.call("config-apply", text=TEXT)["changed"]
    ids = api.build()
    api.update("healthmonitor", ids["healthmonitor"], url_path="/zqg")
    api.update("rule", ids["rule"], type="HEADER", key="X-D", value="zqh")
    url = "https://y.example.org/?t=zqi"
    api.update("l7policy", ids["l7policy"], action="REDIRECT_TO_URL", redirect_url=url)
    return api, ids


def ask(api, role, method, arguments):
    """Return the events and the result or error of one request, as text."""
    found = []

    async def emit(event):
        found.append(event)

    async def run():
        context = RequestContext(
            request=Request(verb=method, args=arguments, author="eve", timeout=60.0),
            caller=Caller(name="eve", role=role, origin="test"),
            backend=api.backend,
            deadline=asyncio.get_running_loop().time() + 60.0,
        )
        found.append(await METHODS[method].run(context, emit))

    try:
        asyncio.run(run())
    except RequestRefusedError as error:
        found.append(repr(error.fault))
    return json.dumps(found)


def requests(api, ids):
    """Yield every method of role `read` with each set of arguments that it takes."""
    balancers = [e.name for e in api.backend.replicated.configuration.load_balancers]
    declared = {kind: api.list(kind) for kind in KINDS}
    variants = [
        {},
        {"since_index": 0},
        *({"balancer": each} for each in balancers),
        *({"resource": each} for each in balancers),
        *({"kind": kind} for kind in KINDS),
        *({"kind": k, "id": e} for k in KINDS for e in {ids[k], *declared[k]}),
        {"version": 1},
        {"version": 1, "to_version": 2},
        *({"text": each} for each in (GUESS, "resources: {}", "resources: [")),
        *({"text": e, "with_configuration": True} for e in (GUESS, "resources: {}")),
    ]
    for method in METHODS.values():
        names = method.arguments.keys()
        if method.role is Role.READ:
            yield from ((method.name, e) for e in variants if e.keys() <= names)


def test_every_private_field_has_a_marker(cluster):
    api, _ = cluster
    configuration = api.backend.replicated.configuration
    found = {
        tuple(each for each in at if isinstance(each, str))[-3:-1]
        for at, value in parameters(configuration).items()
        if at[-1] == PRIVATE_FIELD and MARKER in value
    }

    assert found == {each.stored for each in PRIVATE_FIELDS}
    assert len(found) == 3 + len(fields(RawLines))
    for kind, name in (each.octavia for each in PRIVATE_FIELDS if each.octavia):
        assert any(MARKER in (each or "") for each in api.list(kind, key=name))


def test_no_method_shows_a_private_field_to_role_read(cluster):
    api, ids = cluster
    marked = re.compile(rf"\b{MARKER}(old)?\w\b")
    calls = list(requests(api, ids))

    def revealing(role):
        return {m for m, args in calls if marked.search(ask(api, role, m, args))}

    assert revealing(Role.READ) == set()
    assert revealing(Role.OPERATE) == {"config-diff", "lbaas-list", "lbaas-show"}


@pytest.mark.parametrize("method", ["config-diff", "config-validate"])
def test_role_read_cannot_confirm_a_guess(cluster, method):
    right, wrong = (
        ask(cluster[0], Role.READ, method, {"text": each}) for each in (TEXT, GUESS)
    )

    assert right == wrong
    assert '"ok": true' in right


@pytest.mark.parametrize("option", ["", "--sanitize"])
def test_report_has_no_private_field(cluster, tmp_path, option):
    target, socket = tmp_path / "report.tar.gz", str(tmp_path / "s")

    with ApiServerThread(cluster[0].backend, socket).serving():
        (done,) = console(socket, tmp_path, f"report {target} {option}")

    assert done.code == 0, done.stderr
    with tarfile.open(target) as archive:
        files = {
            each.name.partition("/")[2]: archive.extractfile(each).read().decode()
            for each in archive
        }
    assert [name for name, text in files.items() if MARKER in text] == []
    assert "X-D" in files["state.json"]
    assert "name: X-B" in files["config-show.json"]
