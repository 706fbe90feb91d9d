"""The commands of howto/renew-certificates.md, with short-lived certificates."""

import contextlib
import json
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from functools import partial

import pytest

from clusterd.api.access_file import parse_access_file
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.api.tls_client import TlsClient
from clusterd.host.clock import wall_time
from clusterd.net import tls
from clusterd.net.certificate_files import (
    has_ca_key,
    load_ca,
    load_credentials,
    save_credentials,
    save_trusted_cas,
)
from tests.howto import documented
from tests.process.local_daemon import LocalDaemon, machines, start_all
from tests.process.remote_cluster import (
    AGENT,
    SECRETS,
    configure,
    marker,
    request,
)

pytestmark = [pytest.mark.process, pytest.mark.variation]

LONG_TIMEOUT = ("--timeout", "30")
STATUS = ("status", *LONG_TIMEOUT)
command = partial(documented, "renew-certificates.md")


@contextlib.contextmanager
def _cluster() -> Iterator[list[LocalDaemon]]:
    """Yield two full members, a witness and a remote member, with a clone."""
    with machines("n1", "n2", "w", "r1") as nodes:
        first = nodes[0]
        for each in nodes:
            each.agent("Worker", AGENT)
        first.bootstrap()
        kinds = ((), ("--witness",), ("--remote", "--label", "role=compute"))
        for each, kind in zip(nodes[1:], kinds, strict=True):
            assert each.join(first.token(*kind)).returncode == 0
        _wait_online(nodes)
        for name, value in SECRETS.items():
            request(first, "secret-set", {"name": name, "value": value})
        configure(first)
        first.wait("the clone", marker(nodes[-1]).exists)
        yield nodes


def _wait_online(nodes: list[LocalDaemon]) -> None:
    def is_online(node: LocalDaemon) -> bool:
        try:
            status = request(node, "status")
        except ApiError:
            return False
        state = {e["name"]: e["state"] for e in status["nodes"]}.get(node.name)
        return status["quorum"]["has"] and state in ("online", "witness")

    for each in nodes:
        each.wait(f"{each.name} online", partial(is_online, each))


def _shorten_ca(nodes: list[LocalDaemon], left: timedelta) -> None:
    """Let the stored CA of these nodes end at this distance from now."""
    short = tls.extend_ca(load_ca(nodes[0].data / "tls"), wall_time(), left)
    for each in nodes:
        save_trusted_cas(each.data / "tls", short)


def _expire_certificate(node: LocalDaemon, signer: LocalDaemon) -> None:
    keys, ca = node.data / "tls", load_ca(signer.data / "tls")
    old = load_credentials(keys)
    then = wall_time() - tls.NODE_CERTIFICATE_LIFETIME.total_seconds() - 60
    if has_ca_key(keys):
        save_credentials(keys, tls.renew_credentials(old, ca, [], then))
        return
    member = tls.certified_member(old.certificate)
    signing = tls.signing_request(old.key, member.name)
    expired = tls.issue_restricted_certificate(ca, signing, member, then)
    save_credentials(keys, replace(old, certificate=expired))


def _user(node: LocalDaemon) -> TlsClient:
    file = node.directory / "alice.access"
    file.write_text(node.must(*command("user create"), *LONG_TIMEOUT).stdout)
    return TlsClient(parse_access_file(file.read_text()), file)


def _has_logged(node: LocalDaemon, text: str) -> bool:
    return text in node.log


def _extend(node: LocalDaemon) -> str:
    done = node.ctl(*command("cluster key extend"), "--data", str(node.data))
    return done.stdout + done.stderr


def test_running_cluster_warns_early_and_takes_up_an_extension() -> None:
    with _cluster() as nodes:
        n1, n2, _, r1 = nodes
        assert "needs no extension" in _extend(n1)
        for each in nodes:
            each.stop()
        _shorten_ca(nodes, timedelta(minutes=9))
        start_all(nodes)
        _wait_online(nodes)
        warning = "the cluster CA expires in less than a day"

        for each in (n1, r1):
            assert warning in each.ctl(*STATUS).stdout
            assert warning in each.ctl("cluster", "health", *LONG_TIMEOUT).stdout
            assert warning in each.log
        metrics = dict(
            e.rsplit(" ", 1) for e in request(n1, "metrics")["text"].splitlines() if e
        )
        end = float(metrics["clusterd_ca_expiry_timestamp_seconds"])
        assert 0 < end - wall_time() < 9 * 60
        assert (
            float(metrics["clusterd_node_certificate_expiry_timestamp_seconds"]) == end
        )
        assert request(n1, "user-create", {"name": "bob"})[
            "expires_wall"
        ] == pytest.approx(end, abs=1)

        _extend(n2)
        for each in nodes:
            each.wait("the extension", partial(_has_logged, each, "in 89 days"))
        assert _user(n1).request("whoami")["name"] == "alice"

        n1.wait("r1", lambda: n1.ctl(*command("cluster key rotate")).returncode == 0)
        for each in (n1, r1):
            assert "cluster CA" not in each.ctl(*STATUS).stdout


@pytest.mark.long
def test_cluster_returns_after_its_ca_expired_while_no_daemon_ran() -> None:
    with _cluster() as nodes:
        n1, n2, witness, r1 = nodes
        before = (
            n1.must("config", "show", *LONG_TIMEOUT).stdout,
            request(n1, "members")["members"],
        )
        for each in nodes:
            each.stop()
        _shorten_ca(nodes, timedelta(seconds=-60))
        _expire_certificate(n2, n1)
        for each in nodes[1:]:
            each.start()
        for each in (n2, witness):
            waiting = each.ctl(*STATUS)
            assert waiting.returncode == Exit.NOT_SAFE
            assert "the cluster CA certificate expired on" in waiting.stderr
            assert "cluster key extend" in waiting.stderr
        assert "the cluster CA has expired" in r1.ctl(*STATUS).stdout
        assert "no CA key" in _extend(witness)

        assert "now valid until" in _extend(n1)
        n1.start()

        _wait_online(nodes)
        ids = [(e["name"], e["number"]) for e in request(n2, "members")["members"]]
        assert ids == [(e["name"], e["number"]) for e in before[1]]
        assert n2.must("config", "show", *LONG_TIMEOUT).stdout == before[0]
        assert (n2.directory / "secrets/database").read_text() == SECRETS["database"]
        assert marker(r1).read_text() == SECRETS["worker"]
        assert not has_ca_key(witness.data / "tls")
        n1.wait("r1", lambda: n1.ctl(*command("cluster key rotate")).returncode == 0)
        assert _user(n1).request("whoami")["name"] == "alice"


@pytest.mark.long
def test_witness_and_remote_member_replace_an_expired_certificate_by_token() -> None:
    with _cluster() as nodes:
        n1, _, witness, r1 = nodes
        for each in (witness, r1):
            each.stop()
            _expire_certificate(each, n1)
            each.start()
        assert "cluster token --witness" in witness.ctl(*STATUS).stderr
        assert "the certificate of r1 has expired" in r1.ctl(*STATUS).stdout
        assert "not for a witness" in witness.join(n1.token()).stderr

        for each, kind in ((witness, "--witness"), (r1, "--remote")):
            issued = n1.must(*command(f"cluster token {kind}"), "-o", "json")
            each.must("cluster", "join", json.loads(issued.stdout)["token"])

        _wait_online(nodes)
        assert not has_ca_key(witness.data / "tls")
