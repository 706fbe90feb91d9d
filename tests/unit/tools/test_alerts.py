"""Alert delivery: event following, the targets and the alert agent environment."""

import socket
import ssl
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import cast

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.state.command import Configure
from clusterd.tools.alert_targets import alert_environment, deliver
from clusterd.tools.alerts import EventFollower
from clusterd.views.alerts.messages import AlertDocument, targets_of
from clusterd.views.alerts.senders import abandoned_positions
from clusterd.views.incidents import incidents
from clusterd.views.status import history_since
from tests.agents.certificates import certificate
from tests.fakes.alert_receivers import Smtp, Webhook, receiving
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

EVENT = {
    "cluster": "prod",
    "kind": "failed",
    "at_wall": 1_700_000_000.0,
    "node": "n1",
    "resource": "db",
    "text": "start of db failed on n1",
    "cause": "no disk",
}
ALERT = cast("AlertDocument", EVENT)


class Site:
    """A served fake cluster, and the texts that its followers have sent."""

    def __init__(self, server: ApiServerThread, path: str) -> None:
        self.server, self.path = server, path
        self.sent: list[str] = []

    def follower(self, kinds: str = "configured", suffix: str = "") -> EventFollower:
        """Return a follower that has loaded its position."""

        def send(alert: AlertDocument) -> bool:
            self.sent.append(alert["text"])
            return True

        client, names = (
            LocalClient(self.path, "agent a"),
            (f"alerts-a{suffix}", "alerts-a"),
        )
        follower = EventFollower(client, names, frozenset(kinds.split()), send)
        follower.step()
        return follower

    def configure(self, times: int = 1) -> None:
        """Commit new configuration versions, which produce events."""
        backend = self.server.backend
        change = Configure(text="t", configuration=backend.replicated.configuration)
        for _ in range(times):
            self.server.on_loop(lambda: backend.commit(change))


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    path = str(tmp_path / "api.sock")
    with ApiServerThread(
        FakeBackend.with_nodes("n1", "n2", "n3"), path
    ).serving() as up:
        yield Site(up, path)


def test_event_is_not_repeated_when_position_cannot_be_saved(site: Site) -> None:
    follower = site.follower()
    site.server.on_loop(lambda: setattr(site.server.backend, "has_quorum", False))

    for _ in range(2):
        site.configure()
        for _ in range(2):
            with suppress(ApiError):
                follower.step()

    assert site.sent == ["configuration v2", "configuration v3"]


def test_successor_and_new_target_resume_at_the_stored_position(site: Site) -> None:
    first = site.follower()
    site.configure(2)
    first.step()

    site.follower(suffix="/command")
    site.follower()

    assert site.sent == ["configuration v2", *["configuration v3"] * 2]


@pytest.mark.parametrize(
    ("kinds", "count"), [("configured", 8), ("configured problem", 1)]
)
def test_burst_is_merged_unless_the_filter_lacks_problems(
    site: Site, kinds: str, count: int
) -> None:
    follower = site.follower(kinds)
    site.configure(8)

    while follower.step():
        pass

    assert len(site.sent) == count


def test_position_is_no_event_or_incident_and_ends_with_its_resource(
    site: Site,
) -> None:
    follower = site.follower("attribute")

    assert not follower.step()
    state = site.server.backend.replicated
    assert "alerts-a" not in str(incidents(history_since(state)))
    assert [each.name for each in abandoned_positions(state)] == ["alerts-a"]


def test_mail_has_a_subject_on_one_line_and_every_merged_alert() -> None:
    other = {**ALERT, "text": "n2 is lost", "cause": ""}
    alert = cast(
        "AlertDocument",
        {**ALERT, "text": "é\n\x1b[31mb\x07", "more": [other], "count": 5},
    )
    with receiving(Smtp) as server:
        params = {"mail_to": "a@example.org, b@example.org"}
        assert not deliver(alert, "mail_to", {**params, "smtp_server": server.address})

    (mail,) = server.received
    assert mail["Subject"] == "[prod] é b"
    assert mail["To"] == params["mail_to"]
    for words in ("cause: no disk", "n2 is lost", "3 more"):
        assert words in mail.get_content()


def test_each_mail_address_is_accepted_or_refused_by_itself() -> None:
    with receiving(Smtp) as server:
        server.refused["b@example.org"] = b"450 4.2.0 try later"
        params = {"mail_to": "a@example.org b@example.org"}
        params["smtp_server"] = server.address
        errors = [deliver(ALERT, each, params) for each in targets_of(params)]
        server.refused = {"me@x": b"553 unknown"}
        errors.append(deliver(ALERT, "mail_to.2", params))
        errors.append(deliver(ALERT, "mail_to.2", {**params, "mail_from": "me@x"}))

    assert errors == [
        *("", "the mail server refused b@example.org: 450 4.2.0 try later", ""),
        "the mail server refused the sender in `mail_from`: 553 unknown",
    ]
    assert [each[9] for each in server.commands if each.startswith("rcpt")] == [*"abb"]
    host = socket.gethostname()
    assert server.commands[0] == f"ehlo {host if '.' in host else '[127.0.0.1]'}"


def test_webhook_gets_the_login_of_its_url_and_needs_a_trusted_ca(tmp_path) -> None:
    pem = certificate(tmp_path / "hook.pem", days=1)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    with receiving(Webhook, context) as hook:
        params = {"url": f"https://ops:p%40ss@{hook.address}/"}
        errors = [
            deliver(ALERT, "url", {**params, "ca_file": each})
            for each in (str(pem), "", "/missing")
        ]

    assert (errors[0], hook.commands) == ("", ["Basic b3BzOnBAc3M="])
    assert "certificate verify failed" in errors[1]
    assert errors[2].startswith("cannot load `ca_file` `/missing`")


def test_command_gets_the_recipient(tmp_path) -> None:
    command = """sh -c 'echo "$CRM_alert_desc" >"$CRM_alert_recipient"'"""
    params = {"command": command, "recipient": str(tmp_path / "log")}

    assert not deliver(ALERT, "command", params)
    assert (tmp_path / "log").read_text() == "no disk\n"


def test_redirected_alert_is_not_delivered() -> None:
    class Moved(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(301)
            self.send_header("Location", "/new")
            self.end_headers()

        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()

    with receiving(Moved) as hook:
        error = deliver(ALERT, "url", {"url": f"http://{hook.address}/old"})

    assert error == "HTTP status 301; correct the URL"


def test_errors_name_the_cause_but_no_url_or_command() -> None:
    with receiving(Webhook) as hook, receiving(Smtp) as mail:
        hook.is_down = mail.is_down = True
        url = f"http://{hook.address}/token"
        errors = [
            deliver(ALERT, "url", {"url": url}),
            deliver(ALERT, "url", {"url": f"{url} token"}),
            deliver(ALERT, "command", {"command": "false token"}),
            deliver(ALERT, "command", {"command": "/no/token"}),
            deliver(ALERT, "mail_to", {"mail_to": "a@b", "smtp_server": mail.address}),
        ]

    assert errors[0] == "HTTP status 503"
    assert "421" in errors[-1]
    assert all(errors)
    assert "token" not in str(errors)


def test_environment_matches_pacemaker_alert_agents() -> None:
    failed = alert_environment({**EVENT, "kind": "failed"})
    lost = alert_environment({**EVENT, "kind": "node-lost", "resource": ""})
    other = alert_environment({**EVENT, "kind": "configured", "resource": ""})

    assert failed["CRM_alert_kind"] == "resource"
    assert (failed["CRM_alert_task"], failed["CRM_alert_rc"]) == ("start", "1")
    assert failed["CRM_alert_desc"] == "no disk"
    assert (lost["CRM_alert_kind"], lost["CRM_alert_desc"]) == ("node", "lost")
    assert (failed["CRM_alert_interval"], failed["CRM_alert_target_rc"]) == ("0", "0")
    assert other["CRM_alert_kind"] == "node"


@pytest.mark.parametrize(
    ("kind", "resource", "expected"),
    [
        ("problem", "db", ("resource", "1")),
        ("resolved", "", ("node", "0")),
        ("failover", "db", ("resource", "0")),
        ("self-reset", "", ("fencing", "0")),
    ],
)
def test_environment_has_a_kind_and_the_text(
    kind: str, resource: str, expected: tuple[str, str]
) -> None:
    found = alert_environment({**EVENT, "kind": kind, "resource": resource})

    assert (found["CRM_alert_kind"], found["CRM_alert_rc"]) == expected
    assert found["CRM_alert_desc"] == EVENT["text"]
