"""Masking of an agent's output by its parameters."""

import pytest

from clusterd.model.secrets import mask_agent_output

BUILT_IN = "ocf:clusterd:Check"


def masked(text, agent=BUILT_IN, **params):
    return mask_agent_output(text, agent, params, ("environment", "headers"))


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("command", "redis-server --requirepass swordfish"),
        ("command", "sh -c 'mysqladmin -umonitor -pswordfish ping'"),
        ("command", "sh -c 'PGPASSWORD=swordfish psql'"),
        ("command", "curl -u monitor:swordfish http://127.0.0.1/"),
        ("command", "curl -H 'Authorization: Bearer swordfish'"),
        ("command", "curl -H 'X-Api-Key: swordfish'"),
        ("command", "redis-cli -a swordfish 'ping"),
        ("extra", "-P swordfish"),
        ("options", "rw,password=swordfish,vers=3"),
        ("url", "https://monitor:sword%66ish@example.org/"),
        ("url", "https://example.org/?a=1&token=swordfish&b=2"),
        ("environment", "MODE=test DB_PASS=swordfish"),
        ("headers", "Accept: text/plain\nX-Auth-Token: swordfish"),
    ],
)
def test_ordinary_word_is_masked_where_a_password_stands(name, value):
    assert masked("refused swordfish", **{name: value}) == "refused ***"


@pytest.mark.parametrize("word", ["hunter2", "Tr0ub4dor&3", "correcthorsebattery"])
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("command", "check '{}'"),
        ("command", "check '--login={}'"),
        ("command", "check '-x{}'"),
        ("url", "https://example.org/services/{}"),
        ("environment", "'LOGIN={}'"),
    ],
)
def test_unusual_word_is_masked_in_any_position(name, value, word):
    assert masked(f"refused {word}", **{name: value.format(word)}) == "refused ***"


@pytest.mark.parametrize(
    "command",
    [
        "python3 -m http.server --bind 192.0.2.1 -p 8080 --timeout=30s",
        "sh -c 'test -e /run/shop.ready || exit 1; echo database unreachable'",
        "curl --fail http://node01.example.org:8080/health/ready?full=true",
        "python3 -m gunicorn2 shop",
        "id -u postgres16",
        "pg_isready --username=postgres16",
        "check " + "a:" * 5000,
    ],
)
def test_ordinary_command_is_not_masked(command):
    text = f"ocf-exit-reason:{command}"

    assert masked(text, command=command) == text


def test_end_of_a_secret_is_masked_where_the_output_was_cut():
    text = masked("last output: d4ordfish is wrong", password="Tr0ub4d4ordfish")  # noqa: S106  # A test value.

    assert text == "last output: *** is wrong"


def test_line_that_a_service_quotes_from_its_file_is_masked():
    assert masked("bad line: password = swordfish") == "bad line: password = ***"


def test_generated_password_is_masked_although_its_agent_does_not_flag_it():
    assert (
        masked("k3Jx9QmZp2 refused", "ocf:acme:Db", login="k3Jx9QmZp2") == "*** refused"
    )
