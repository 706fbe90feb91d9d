"""Whether the body of an answer is as it should be: by a text, a pattern or JSON.

`fine` is a text that is in it, `regex:^ok` a pattern that is found in it, and
`json:/status=ok` what a JSON pointer (RFC 6901) leads to.
"""

_REGEX, _JSON = "regex:", "json:"


def validate_expectation(text: str) -> None:
    """Raise ValueError, with a sentence, for a pattern or a pointer that is none."""
    if text.startswith(_REGEX):
        import re  # noqa: PLC0415  # 5 ms, only for patterns.

        try:
            re.compile(text.removeprefix(_REGEX))
        except re.error as fault:
            raise ValueError(f"must be a regular expression: {fault}") from None
    elif text.startswith(_JSON):
        pointer, mark, _ = text.removeprefix(_JSON).partition("=")
        if not mark or (pointer and not pointer.startswith("/")):
            raise ValueError("must be such as json:/status=ok")


def check_body(body: bytes, expected: str) -> str:
    """Return what is wrong, to follow "it answers"; empty if nothing is."""
    if expected.startswith(_JSON):
        pointer, _, value = expected.removeprefix(_JSON).partition("=")
        return _complaint_about_json(body, pointer, value)
    if expected.startswith(_REGEX):
        import re  # noqa: PLC0415  # 5 ms, only for patterns.

        pattern = expected.removeprefix(_REGEX)
        is_there = bool(re.search(pattern, body.decode(errors="replace")))
    else:
        is_there = expected.encode() in body
    return "" if is_there else f"without `{expected}`"


def _complaint_about_json(body: bytes, pointer: str, value: str) -> str:
    import json  # noqa: PLC0415  # 6 ms, only for JSON.

    try:
        found = _pointed_at(json.loads(body), pointer)
    except (ValueError, RecursionError):
        return "with what is no JSON"
    except LookupError:
        return f"without `{pointer}`"
    text = found if isinstance(found, str) else json.dumps(found)
    return "" if text == value else f"`{pointer}` with `{text[:80]}`, not `{value}`"


def _pointed_at(document: object, pointer: str) -> object:
    """Follow a pointer; raises LookupError where it leads nowhere."""
    for word in pointer.split("/")[1:]:
        key = word.replace("~1", "/").replace("~0", "~")
        if isinstance(document, dict):
            document = document[key]
        elif isinstance(document, list) and key.isdecimal():
            document = document[int(key)]
        else:
            raise LookupError(key)
    return document
