"""`clusterctl user token` and `clusterctl ui`."""

import json
import re
from dataclasses import replace

import pytest

from clusterd.api.authorization import token_digest
from clusterd.host.masking import mask_secrets
from clusterd.state.formats import FORMAT_1
from tests.fakes.console import console


def test_token_is_shown_once_listed_and_revoked(server, tmp_path):
    _, created, listed = console(
        server.path,
        tmp_path,
        "user create bob --role operate --valid-for 1d",
        "user token bob --only load-balancers",
        "user token --list -o json",
    )
    secret, state = created.stdout.strip(), server.backend.state()
    (item,) = json.loads(listed.stdout)["items"]

    assert (item["role"], item["only"]) == ("operate", "load-balancers")
    assert item["expires_wall"] == state.users[0].expires_wall
    assert state.user_tokens[0].digest == token_digest(secret)
    assert secret not in repr(state) + listed.stdout + mask_secrets(f"Bearer {secret}")

    revoke = f"user token --revoke {item['id']}"
    assert [e.code for e in console(server.path, tmp_path, revoke, revoke)] == [0, 5]
    assert server.backend.state().user_tokens == ()


def test_ui_prints_a_link_with_the_code_in_its_fragment(server, tmp_path):
    (done,) = console(server.path, tmp_path, "ui --role read")

    match = re.fullmatch(r"http://127.0.0.1:7440/login#code=(\w+)\n", done.stdout)
    assert "systemctl enable --now clusterd-web" in " ".join(done.stderr.split())
    (code,) = server.backend.state().user_tokens
    assert code.digest == token_digest(match[1])
    assert (code.role.value, code.expires_wall - code.since_wall) == ("read", 60)


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("user token", 64),
        ("user token bob --revoke 1", 64),
        ("user token nobody", 5),
        ("ui --valid-for 2h", 64),
        ("ui --url node1:7440", 64),
    ],
)
def test_invalid_request_creates_no_token(server, tmp_path, command, code):
    (done,) = console(server.path, tmp_path, command)

    assert (done.code, server.backend.state().user_tokens) == (code, ())


def test_events_separate_a_long_kind_from_its_text(server, tmp_path):
    commands = ("user create bob --role read", "user token bob", "events")

    *_, events = console(server.path, tmp_path, *commands)

    assert "user-token-created token " in events.stdout


def test_tokens_need_a_finalized_upgrade(server, tmp_path):
    server.backend.replicated = replace(server.backend.replicated, format=FORMAT_1)

    (done,) = console(server.path, tmp_path, "ui")

    assert "cluster upgrade finalize" in done.stderr
    assert server.backend.state().user_tokens == ()
