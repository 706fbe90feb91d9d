"""Matching of HTTP response bodies."""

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
def test_text_regex_and_json_pointer_match(body: bytes, expected: str) -> None:
    validate_expectation(expected)

    assert check_body(body, expected) == ""


@pytest.mark.parametrize(
    ("body", "expected", "complaint"),
    [
        (b"bad", "fine", "a body without `fine`"),
        (b"not ok", "regex:^ok", "a body without `regex:^ok`"),
        (b'{"status": "down"}', "json:/status=ok", "`down` at `/status`, not `ok`"),
        (b'{"status": "ok"}', "json:/state=ok", "JSON without `/state`"),
        (b"[1]", "json:/1=1", "JSON without `/1`"),
        (b"[1]", "json:/x=1", "JSON without `/x`"),
        (b"<html>", "json:/status=ok", "a body that is not JSON"),
        (b"[" * 60000, "json:/status=ok", "a body that is not JSON"),
    ],
)
def test_mismatch_is_described(body: bytes, expected: str, complaint: str) -> None:
    assert check_body(body, expected) == complaint


@pytest.mark.parametrize("expected", ["regex:(", "json:/status", "json:status=ok"])
def test_invalid_expectation_is_rejected(expected: str) -> None:
    with pytest.raises(ValueError, match=r"^must (be|have the form) "):
        validate_expectation(expected)
