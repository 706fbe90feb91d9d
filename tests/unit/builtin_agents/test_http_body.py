"""What a good answer contains."""

import pytest

from clusterd.builtin_agents.http_body import check_body, validate_expectation


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (b"all is fine", "is fine"),
        (b'{"a": 1}', '{"a": 1}'),
        (b"starting\nok", "regex:(?m)^ok$"),
        (b'{"status": "ok"}', "json:/status=ok"),
        (b'{"nodes": [{"up": true}]}', "json:/nodes/0/up=true"),
        (b'{"a/b": {"~": 3}}', "json:/a~1b/~0=3"),
        (b'{"a": "b=c"}', "json:/a=b=c"),
        (b'"ok"', "json:=ok"),
    ],
)
def test_what_is_there_is_found(body: bytes, expected: str) -> None:
    """As a text, by a pattern, or where a JSON pointer leads (RFC 6901)."""
    validate_expectation(expected)

    assert check_body(body, expected) == ""


@pytest.mark.parametrize(
    ("body", "expected", "complaint"),
    [
        (b"bad", "fine", "without `fine`"),
        (b"not ok", "regex:^ok", "without `regex:^ok`"),
        (b'{"status": "down"}', "json:/status=ok", "`/status` with `down`, not `ok`"),
        (b'{"status": "ok"}', "json:/state=ok", "without `/state`"),
        (b"[1]", "json:/1=1", "without `/1`"),
        (b"[1]", "json:/x=1", "without `/x`"),
        (b"<html>", "json:/status=ok", "with what is no JSON"),
        (b"[" * 60000, "json:/status=ok", "with what is no JSON"),
    ],
)
def test_what_is_not_there_is_named(body: bytes, expected: str, complaint: str) -> None:
    """In words that follow "it answers"."""
    assert check_body(body, expected) == complaint


@pytest.mark.parametrize("expected", ["regex:(", "json:/status", "json:status=ok"])
def test_what_expects_nothing_is_refused(expected: str) -> None:
    """Before anything starts."""
    with pytest.raises(ValueError, match=r"^must be"):
        validate_expectation(expected)
