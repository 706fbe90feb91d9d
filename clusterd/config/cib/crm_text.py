"""Prepare the text of `crm configure show` for crmsh, and trace its CIB to that text.

crmsh does the parsing. It passes agent names to a shell and skips some invalid objects
with a success status, so its input and its result are both checked here.
"""

import codecs
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from lxml import etree

from clusterd.config.cib.document import Element, line_of
from clusterd.config.cib.other_inputs import describe_command

_AGENT_USERS = ("primitive", "rsc_template")
_NAMED = (
    *_AGENT_USERS,
    *("group", "clone", "ms", "master", "bundle", "tag", "alert"),
    *("location", "colocation", "collocation", "order", "rsc_ticket"),
)
_SETTINGS = {
    "property": "crm_config",
    "rsc_defaults": "rsc_defaults",
    "op_defaults": "op_defaults",
}
_SECTIONS = {
    **_SETTINGS,
    "fencing_topology": "fencing-topology",
    **dict.fromkeys(("role", "user", "acl_target", "acl_group"), "acls"),
}
_KEYWORDS = frozenset({*_NAMED, *_SECTIONS, "node", "monitor", "xml"})

_COLOUR = re.compile(r"\x1b(?:\[[0-9;]*m|\(B)")
_CONTROL = re.compile("[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029]")
_WORD = re.compile(r"""(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+|\S""")
_NODE_ATTRIBUTE = re.compile(r"#(uname|id|kind|is_dc|role|health|\w+-(name|version))\b")
"""Built-in attributes, which can begin a continuation line and are not comments."""
_NAME = r"\w(?:[\w.@:+-]|\\x[0-9a-f]{2})*"
_AGENT = re.compile(rf"@?{_NAME}|stonith:\w+/{_NAME}|lsb:(?:/{_NAME})+")
_STACK_PROPERTY = re.compile("(expected-quorum-votes|cluster-infrastructure)=")
_ID = re.compile(r"\w[\w.:-]*")


class CrmTextError(Exception):
    """The text cannot be converted. `line` is 0 if the place is unknown."""

    def __init__(self, line: int, message: str) -> None:
        super().__init__(message)
        self.line = line


@dataclass(frozen=True, slots=True)
class Statement:
    """One statement, without comments and continuation characters."""

    line: int
    words: tuple[str, ...]

    @property
    def name(self) -> str:
        """The id of the object that it defines, or "" if it has none."""
        return self.words[1] if self.words[0] in _NAMED else ""

    @property
    def title(self) -> str:
        """Its keyword and id, as messages name it."""
        return f"{self.words[0]} {self.name}".rstrip()


def is_crm_text(data: bytes) -> bool:
    """Return whether any line begins with a crmsh keyword, and the data is not XML."""
    text = decode(data, "replace")
    if text.lstrip().startswith("<"):
        return False
    keywords = "|".join(_KEYWORDS - {"user", "group", "monitor", "master"})
    return re.search(rf"(?im)^[ \t]*({keywords})[ \t]+[^\s{{]", text) is not None


def read_statements(data: bytes) -> list[Statement]:
    """Return the statements, which are safe to give to crmsh. Raises CrmTextError."""
    try:
        text = decode(data, "strict")
    except UnicodeDecodeError:
        # Only a comment may be in another encoding.
        text = decode(data, "surrogateescape" if b"\0" not in data else "replace")
    lines = list(_logical_lines(text))
    others = [
        (n, each) for n, each in lines if each.split()[0].lower() not in _KEYWORDS
    ]
    for line, each in others:
        if advice := describe_command(each):
            if 2 * len(others) < len(lines):  # Such as the prompt above a listing.
                advice = "this line is a command and not a statement; remove it"
            raise CrmTextError(line, advice)
    return [_read_statement(line, each) for line, each in lines]


def crmsh_input(statements: Sequence[Statement]) -> list[Statement]:
    """Join the `property` statements without an id, which crmsh accepts only once.

    The properties by which an old Pacemaker described its stack are left out.
    """
    joined: dict[object, Statement] = {}
    for each in statements:
        keyword, *rest = each.words
        if keyword == "property":
            rest = [word for word in rest if not _STACK_PROPERTY.match(word)]
            if not rest:
                continue
        is_plain = all(re.match(r"\w[\w.-]*=", word) for word in rest)
        key = keyword if keyword in _SETTINGS and is_plain else each
        if first := joined.get(key):
            joined[key] = replace(first, words=(*first.words, *rest))
        else:
            joined[key] = replace(each, words=(keyword, *rest))
    return list(joined.values())


def source_lines(statements: Sequence[Statement], root: Element) -> dict[int, int]:
    """Map the lines of crmsh's CIB to those of the statements. Raises CrmTextError."""
    ids = {each.get("id") for each in root.iter()}
    for each in statements:
        if each.name and each.name not in ids:
            raise CrmTextError(each.line, f"crmsh rejected `{each.name}`")
    by_name = {each.name: each.line for each in statements if each.name}
    by_section: dict[str, int] = {}
    by_word: dict[tuple[str, str], int] = {}
    for each in statements:
        section = _SECTIONS.get(each.words[0], each.words[0])
        by_section.setdefault(section, each.line)
        for word in each.words[1:]:
            by_word[section, re.split("[=:]", word)[0].strip("\"'")] = each.line
        if section == "xml" and (name := _parse_xml(each.words[1]).get("id")):
            by_name[name] = each.line
    found: dict[int, int] = {}
    pending = [(root, "", 0)]
    while pending:
        element, section, line = pending.pop()
        if element.tag in (*_SECTIONS.values(), "node"):
            section, line = element.tag, by_section.get(element.tag, 0)
        key = element.get("uname") or element.get("name", "")
        line = by_word.get((section, key)) or by_name.get(element.get("id", ""), line)
        found[line_of(element)] = line
        pending += ((each, section, line) for each in element.iterchildren("*"))
    return found


def decode(data: bytes, errors: str) -> str:
    """Return the text without colours, and with Unix line ends."""
    is_utf_16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_utf_16 else "utf-8-sig", errors)
    return re.sub("\r\n?", "\n", _COLOUR.sub("", text)).rstrip("\x1a")


def _logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield the first line and the text of each statement."""
    start, pending = 0, ""
    for number, line in enumerate([*text.split("\n"), ""], 1):
        content = line.strip()
        is_quoted = not {'"', "'"}.isdisjoint(_WORD.findall(pending))
        is_attribute = pending and _NODE_ATTRIBUTE.match(content)
        if not content.startswith("#") or is_quoted or is_attribute:
            start = start if pending.strip() else number
            pending += line.rstrip().removesuffix("\\")
        if not content.endswith("\\"):
            if pending.strip():
                yield start, pending.strip()
            pending = ""


def _read_statement(line: int, text: str) -> Statement:
    first, *rest = _WORD.findall(text)
    keyword = first.lower()
    if keyword not in _KEYWORDS:
        raise CrmTextError(
            line,
            f"{first[:40]!r} does not begin a configuration statement; the file must"
            " contain only the output of `crm configure show`",
        )
    if keyword == "xml":
        rest = [_checked_xml(line, text[len(first) :])]
    elif "#" in rest:
        rest = rest[: rest.index("#")]
    if stray := {'"', "'", "\\"}.intersection(rest):
        raise CrmTextError(line, f"unmatched `{min(stray)}`")
    if any(map(_CONTROL.search, rest)) or re.search("[\udc80-\udcff]", "".join(rest)):
        raise CrmTextError(
            line, "the statement has a control character or is not UTF-8"
        )
    if keyword in _NAMED and not (rest and _ID.fullmatch(rest[0])):
        raise CrmTextError(line, f"`{keyword}` must be followed by a valid id")
    if keyword in _AGENT_USERS:
        _check_agent(line, "".join(rest[1:2]).strip('"'))
    return Statement(line, (keyword, *rest))


def _check_agent(line: int, agent: str) -> None:
    if not _AGENT.fullmatch(agent):
        raise CrmTextError(line, f"{agent[:80]!r} is not a valid agent name")


def _checked_xml(line: int, text: str) -> str:
    try:
        element = _parse_xml(text)
    except (etree.XMLSyntaxError, ValueError) as error:
        raise CrmTextError(line, f"invalid XML: {error}") from None
    for each in element.iter("{*}primitive", "{*}template"):
        if parts := [
            e for key in ("class", "provider", "type") if (e := each.get(key))
        ]:
            _check_agent(line, ":".join(parts))
    return etree.tostring(element, encoding="unicode")


def _parse_xml(text: str) -> Element:
    if "<!DOCTYPE" in text:
        raise ValueError("a document type is not allowed")
    return etree.fromstring(text)  # Without a document type it has no entities.
