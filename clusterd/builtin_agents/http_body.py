"""Match an HTTP response body against the `expect_body` parameter of ApiService.

`fine` must occur in the body, `regex:^ok` must match somewhere in it, and
`json:/status=ok` compares the value at a JSON pointer (RFC 6901).
"""

_REGEX, _JSON = "regex:", "json:"


def validate_expectation(text: str) -> None:
    """Raise ValueError for an invalid regular expression or JSON pointer."""
    if text.startswith(_REGEX):
        import re  # noqa: PLC0415  # 5 ms, only for patterns.

        try:
            re.compile(text.removeprefix(_REGEX))
        except re.error as error:
            raise ValueError(f"must be a regular expression: {error}") from None
    elif text.startswith(_JSON):
        pointer, mark, _ = text.removeprefix(_JSON).partition("=")
        if not mark or (pointer and not pointer.startswith("/")):
            raise ValueError(
                "must have the form json:/POINTER=VALUE, such as json:/status=ok"
            )


def check_body(body: bytes, expected: str) -> str:
    """Return the mismatch, worded to follow "URL returned"; empty if it matches."""
    if expected.startswith(_JSON):
        pointer, _, value = expected.removeprefix(_JSON).partition("=")
        return _check_json(body, pointer, value)
    if expected.startswith(_REGEX):
        import re  # noqa: PLC0415  # 5 ms, only for patterns.

        pattern = expected.removeprefix(_REGEX)
        matches = bool(re.search(pattern, body.decode(errors="replace")))
    else:
        matches = expected.encode() in body
    return "" if matches else f"a body without `{expected}`"


def _check_json(body: bytes, pointer: str, value: str) -> str:
    import json  # noqa: PLC0415  # 6 ms, only for JSON.

    try:
        found = _resolve_pointer(json.loads(body), pointer)
    except (ValueError, RecursionError):
        return "a body that is not JSON"
    except LookupError:
        return f"JSON without `{pointer}`"
    text = found if isinstance(found, str) else json.dumps(found)
    return "" if text == value else f"`{text[:80]}` at `{pointer}`, not `{value}`"


def _resolve_pointer(document: object, pointer: str) -> object:
    """Resolve a JSON pointer; raise LookupError if the value does not exist."""
    for word in pointer.split("/")[1:]:
        key = word.replace("~1", "/").replace("~0", "~")
        if isinstance(document, dict):
            document = document[key]
        elif isinstance(document, list) and key.isdecimal():
            document = document[int(key)]
        else:
            raise LookupError(key)
    return document
