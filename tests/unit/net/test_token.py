"""Encoding and parsing of join tokens."""

import pytest

from clusterd.net.errors import InvalidTokenError
from clusterd.net.token import (
    Token,
    create_secret,
    parse_token,
    secret_digest,
    token_text,
)

TOKEN = Token(
    addresses=("10.0.0.1:7601", "[fd00::2]:7601"),
    fingerprint="ab" * 32,
    secret=b"0123456789abcdef",
)


def test_token_round_trips_even_with_inserted_white_space() -> None:
    text = token_text(TOKEN)

    assert parse_token(text) == TOKEN
    assert parse_token(f"  {text[:40]}\n   {text[40:]}\n") == TOKEN


def test_token_needs_no_shell_quoting() -> None:
    text = token_text(TOKEN)

    assert text.startswith("cluster1-")
    assert text.replace("-", "").replace("_", "").isalnum()


def test_every_truncation_is_detected() -> None:
    text = token_text(TOKEN)

    for length in range(len("cluster1-"), len(text)):
        with pytest.raises(InvalidTokenError, match="truncated"):
            parse_token(text[:length])


def test_every_changed_character_is_detected() -> None:
    text = token_text(TOKEN)

    for place in range(len("cluster1-"), len(text) - 1):
        other = "A" if text[place] != "A" else "B"
        with pytest.raises(InvalidTokenError, match="corrupted"):
            parse_token(text[:place] + other + text[place + 1 :])


@pytest.mark.parametrize("text", ["", "hello", "cluster2-abc", "Cluster1-abc"])
def test_text_without_the_prefix_is_rejected(text: str) -> None:
    with pytest.raises(InvalidTokenError, match="not a join token"):
        parse_token(text)


def test_repr_hides_the_secret() -> None:
    assert "0123456789abcdef" not in repr(TOKEN)


def test_digest_is_deterministic_and_differs_between_secrets() -> None:
    secret = create_secret()

    assert secret_digest(secret) == secret_digest(secret)
    assert secret_digest(secret) != secret_digest(create_secret())
    assert len(secret_digest(secret)) == 64
