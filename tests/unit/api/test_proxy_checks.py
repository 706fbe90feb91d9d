"""The HAProxy check before a commit, and the checks of a load balancer's secrets."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

from clusterd.host.clock import wall_time
from clusterd.model.user import Role
from clusterd.state.formats import FORMAT_2
from tests.agents.certificates import certificate
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console
from tests.fakes.proxy_fleet import FakeProxies
from tests.unit.api.served import (
    HTTPS_BALANCER,
    NOT_ON_N1,
    Served,
    as_role,
    ask,
    findings,
)

WRONG = HTTPS_BALANCER.replace("http-reuse always", "nonsense")


@pytest.fixture
def served(tmp_path: Path) -> Served:
    return Served(FakeBackend.with_nodes("n1", "n2", "n3", text=""), tmp_path)


@pytest.fixture
def running(tmp_path: Path) -> Served:
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=HTTPS_BALANCER)
    backend.wall = wall_time()
    return Served(backend, tmp_path)


@pytest.fixture
def server(served: Served) -> Iterator[ApiServerThread]:
    with ApiServerThread(served.backend, served.path).serving() as serving:
        yield serving
    assert serving.faults == []


@pytest.mark.parametrize(
    ("method", "args"),
    [
        ("config-apply", {}),
        ("config-apply", {"dry_run": True}),
        ("config-diff", {}),
        ("config-validate", {}),
    ],
)
def test_wrong_raw_line_is_an_error_at_its_line(
    served: Served, method: str, args: dict[str, bool]
) -> None:
    response = ask(served, method, text=WRONG, **args)

    assert findings(response) == [
        ("error", 13, "cannot be loaded on n1, n2, n3: unknown keyword 'nonsense'")
    ]
    assert (response["ok"], served.backend.replicated.version) == (False, 0)


def test_error_in_an_included_file_points_into_that_file(
    server: ApiServerThread, tmp_path: Path
) -> None:
    (tmp_path / "site.yaml").write_text("include: [web.yaml]\ncluster: {name: prod}\n")
    (tmp_path / "web.yaml").write_text(WRONG)

    (done,) = console(server.path, tmp_path, f"config apply {tmp_path}/site.yaml")

    assert (done.code, "web.yaml:13:15" in done.stderr) == (64, True), done.stderr


def test_rollback_to_a_version_whose_secret_is_gone_is_refused(
    server: ApiServerThread, tmp_path: Path
) -> None:
    (tmp_path / "web.yaml").write_text(HTTPS_BALANCER)
    console(server.path, tmp_path, f"config apply {tmp_path}/web.yaml", "lb remove web")
    server.backend.proxies.missing_secrets = {"pem"}

    (done,) = console(server.path, tmp_path, "config rollback 1")

    assert "8 |         tls: secret:pem" in done.stderr
    assert (done.code, server.backend.replicated.version) == (64, 2)


def test_node_that_cannot_load_it_is_a_warning_if_another_can(served: Served) -> None:
    served.backend.proxies.without_haproxy = {"n1", "n3"}

    response = ask(served, "config-apply", text=HTTPS_BALANCER)

    assert response["changed"]
    assert findings(response) == [
        ("warning", 3, "cannot be loaded on n1, n3: HAProxy is not installed")
    ]


@pytest.mark.parametrize(
    ("lacking", "expected"), [({"n1"}, []), ({"n2", "n3"}, ["error"])]
)
def test_only_the_nodes_that_will_run_the_proxy_count(
    served: Served, lacking: set[str], expected: list[str]
) -> None:
    served.backend.proxies.without_haproxy = lacking

    response = ask(served, "config-apply", text=HTTPS_BALANCER + NOT_ON_N1)

    assert [each[0] for each in findings(response)] == expected
    assert served.backend.proxies.checked == [("web", "n2"), ("web", "n3")]


def test_standby_node_is_checked_but_cannot_approve(served: Served) -> None:
    text = HTTPS_BALANCER.replace("n3: {}", "n3: {standby: true}")
    served.backend.proxies.without_haproxy = {"n3"}
    warned = ask(served, "config-validate", text=text)
    served.backend.proxies.without_haproxy = {"n1", "n2"}
    refused = ask(served, "config-validate", text=text)

    assert [each[0] for each in findings(warned) + findings(refused)] == [
        "warning",
        "error",
    ]


def test_occupied_port_is_an_error_at_its_line(running: Served) -> None:
    running.backend.proxies.occupied = {444}

    response = ask(running, "config-apply", text=HTTPS_BALANCER.replace("443", "444"))

    assert findings(response) == [
        ("error", 7, "cannot be loaded on n1, n2, n3: port in use")
    ]
    assert not response["changed"]


def test_port_that_another_load_balancer_gives_up_is_a_warning(tmp_path: Path) -> None:
    text = """\
nodes: {n1: {}, n2: {}, n3: {}}
load-balancers:
  web: {address: 192.0.2.10, listeners: {in: {port: 81, members: [192.0.2.21:80]}}}
  old: {address: 192.0.2.11, listeners: {in: {port: 81, members: [192.0.2.21:80]}}}
"""
    served = Served(FakeBackend.with_nodes("n1", "n2", "n3", text=text), tmp_path)
    served.backend.proxies.occupied = {81}
    swapped = text.replace(".10,", ".x,").replace(".11,", ".10,").replace(".x,", ".11,")

    response = ask(served, "config-apply", text=swapped)

    assert response["changed"]
    assert [each[0] for each in findings(response)] == ["warning", "warning"]


@pytest.mark.parametrize("is_removed", [True, False])
def test_occupied_port_is_a_warning_if_the_change_stops_a_resource(
    tmp_path: Path, *, is_removed: bool
) -> None:
    old = "resources: {old: {agent: ocf:clusterd:HAProxy}}\n"
    text = HTTPS_BALANCER.partition("load-balancers")[0] + old
    served = Served(FakeBackend.with_nodes("n1", "n2", "n3", text=text), tmp_path)
    served.backend.proxies.occupied = {443}

    response = ask(
        served, "config-validate", text=HTTPS_BALANCER + ("" if is_removed else old)
    )

    expected = "warning" if is_removed else "error"
    assert [each[:2] for each in findings(response)] == [(expected, 7)]


def test_stopped_load_balancer_is_checked_too(served: Served) -> None:
    text = WRONG + "    meta: {target-role: stopped}\n"

    assert not ask(served, "config-apply", text=text)["ok"]


def test_lost_and_hung_nodes_do_not_block_a_change(served: Served) -> None:
    served.backend.lose("n3")
    served.backend.proxies.hung = {"n2"}

    response = ask(served, "config-apply", text=HTTPS_BALANCER)

    assert response["changed"]
    assert findings(response) == [
        ("warning", 3, "could not be checked on n2, n3: no response"),
        (
            "warning",
            3,
            "could not check whether `web` can start on n3: the node is not online",
        ),
    ]


def test_check_that_finishes_nowhere_commits_nothing(served: Served) -> None:
    served.backend.proxies.slow = {"n1", "n2", "n3"}

    response = ask(served, "config-apply", text=HTTPS_BALANCER)

    assert (response["ok"], response["changed"]) == (False, False)


def test_node_without_a_cluster_validates_without_haproxy(tmp_path: Path) -> None:
    response = ask(
        Served(FakeBackend(), tmp_path), "config-validate", text=HTTPS_BALANCER
    )

    assert response == {"ok": True, "diagnostics": []}


def test_unchanged_load_balancer_is_not_checked(running: Served) -> None:
    assert ask(running, "config-apply", text=HTTPS_BALANCER + NOT_ON_N1)["changed"]
    assert ask(running, "config-diff", version=1)["ok"]
    assert running.backend.proxies.checked == []


@pytest.mark.parametrize("role", [Role.READ, Role.OPERATE])
def test_raw_lines_of_a_lesser_role_never_reach_haproxy(
    served: Served, role: Role
) -> None:
    as_role(served, role)

    for method in ("config-validate", "config-diff"):
        assert findings(ask(served, method, text=WRONG)) == [
            (
                "warning",
                3,
                "was not validated with `haproxy -c`; only users with role `admin` may"
                " run that check",
            )
        ]
    assert served.fault("config-apply", text=WRONG, dry_run=True).code == "E-FORBIDDEN"
    assert served.backend.proxies.checked == []


def test_role_read_sees_no_raw_line(running: Served) -> None:
    assert "hunter2" in ask(running, "lb-render", balancer="web")["text"]
    as_role(running, Role.READ)

    shown = [ask(running, "lb-show", balancer="web"), ask(running, "lb-list")]

    assert "hunter2" not in json.dumps(shown)
    assert running.fault("lb-render", balancer="web").code == "E-FORBIDDEN"


def _parts(file: Path, days: float = 30) -> tuple[str, str]:
    """Return a new certificate and its key."""
    first, marker, rest = (
        certificate(file, days=days).read_text().partition("-----BEGIN PRIVATE")
    )
    return first, marker + rest


def _encrypted(key: str) -> str:
    return (
        serialization.load_pem_private_key(key.encode(), None)
        .private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.BestAvailableEncryption(b"word"),
        )
        .decode()
    )


def test_unusable_certificate_is_not_distributed(
    running: Served, tmp_path: Path
) -> None:
    (own, key), (other, _) = _parts(tmp_path / "a"), _parts(tmp_path / "b")
    cases = {
        "garbage \ud800": "no certificate in PEM format",
        key: "no certificate in PEM format",
        own: "no private key",
        other + key: "does not match",
        other + own + key: "must come first in the chain",
        own + _encrypted(key): "is encrypted",
        own.rstrip() + key: "a line break is missing",
        key.rstrip() + own: "a line break is missing",
        own[:100] + own[130:] + key: "is damaged",
        own + key[:40] + key[70:]: "is damaged",
    }

    for value, reason in cases.items():
        fault = running.fault("secret-set", name="pem", value=value)
        assert reason in fault.text
        assert "`load-balancers.web.listeners.https.tls`" in fault.text
    assert running.fault("secret-set", name="ca", value=key).code == "E-USAGE"
    assert running.backend.secrets == {}


def test_usable_and_unrelated_secrets_are_stored(
    running: Served, tmp_path: Path
) -> None:
    (own, key), (other, _) = _parts(tmp_path / "a"), _parts(tmp_path / "b")
    values = [("pem", own + other + key), ("pem", key + own), ("ca", own), ("x", "y")]

    for name, value in values:
        response = ask(running, "secret-set", name=name, value=value)
        response.pop("replaced", None)
        assert response == {"name": name, "missed": []}
        assert running.backend.secrets[name] == value


def test_certificate_that_no_haproxy_loads_is_refused(running, tmp_path):
    running.backend.proxies.without_haproxy = {"n1"}
    running.backend.proxies.strict = {"n2", "n3"}

    fault = running.fault(
        "secret-set", name="pem", value="".join(_parts(tmp_path / "a"))
    )

    assert "HAProxy on n2: ca md too weak" in fault.text
    assert running.backend.secrets == {}


@pytest.mark.parametrize(
    ("trouble", "warning"),
    [
        ({"strict": {"n2"}}, "HAProxy on n2: ca md too weak"),
        ({"missing_secrets": {"ca"}}, "no node could check secret pem with HAProxy"),
    ],
)
def test_certificate_is_stored_with_a_warning_if_the_check_is_inconclusive(
    running, tmp_path, trouble, warning
):
    running.backend.proxies = FakeProxies(**trouble)
    value = "".join(_parts(tmp_path / "a"))

    assert ask(running, "secret-set", name="pem", value=value)["warnings"] == [warning]
    assert running.backend.secrets == {"pem": value}


def test_only_this_node_checks_a_certificate_before_format_3(running, tmp_path):
    running.backend.replicated = replace(running.backend.replicated, format=FORMAT_2)

    ask(running, "secret-set", name="pem", value="".join(_parts(tmp_path / "a")))

    assert running.backend.proxies.checked == [("web", "n1")]


def test_expired_certificate_is_stored_with_a_warning(
    running: Served, tmp_path: Path
) -> None:
    value = "".join(_parts(tmp_path / "a", days=-0.5))

    (warning,) = ask(running, "secret-set", name="pem", value=value)["warnings"]

    assert warning.startswith("the certificate in secret pem expired at ")
    assert running.backend.secrets == {"pem": value}


@pytest.mark.parametrize("name", ["pem", "ca"])
def test_used_secret_cannot_be_deleted(running: Served, name: str) -> None:
    assert running.fault("secret-set", name=name).code == "E-NOT-SAFE"
    assert running.backend.secrets == {}
