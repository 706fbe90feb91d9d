"""Decide from the beginning of a file whether Linux can execute it."""

HEAD_BYTES = 256
"""As much as the kernel reads."""


def format_problem(head: bytes) -> str:
    """Return why a file that begins so cannot be executed, as a predicate; or "".

    Any binary file passes, because `binfmt_misc` may know its format.
    """
    if head.startswith((b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff")):
        return "begins with a byte order mark instead of `#!`"
    if not head.startswith(b"#!"):
        is_binary = head.startswith(b"\x7fELF") or b"\0" in head[:HEAD_BYTES]
        return "" if is_binary else "does not begin with a `#!` line"
    if head.partition(b"\n")[0].endswith(b"\r"):
        return "has CRLF (Windows) line endings"
    if not "".join(interpreter_words(head)[:1]).startswith("/"):
        return "has no absolute path in its `#!` line"
    return ""


def interpreter_words(head: bytes) -> list[str]:
    """Return the words of a script's `#!` line; none for another file."""
    line = head[2:].partition(b"\n")[0] if head.startswith(b"#!") else b""
    return line.partition(b"\0")[0].decode(errors="replace").split()
