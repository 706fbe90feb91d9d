"""Parse the lines of a keepalived.conf into a tree of statements.

The parser accepts more than keepalived does: blocks on one line, semicolons, and
missing or surplus braces.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.keywords import FLAGS, KEYWORDS, LISTS
from clusterd.config.keepalived.source import DEPTH_MAX, KeepalivedError, Line

_TOKEN = re.compile(
    r"""(?:\{\{[^{}]*\}\}|\$\{[^{}]*\}|<%=[^%]*%>|(?<!\S)\{\w+\}(?=[/.:])"""
    r"""|"(?:\\.|[^"\\])*"?|(?<!\S)'[^']*'|[^\s{};"])+|[{};]"""
)
_QUOTED = re.compile(r""""((?:\\.|[^"\\])*)"?|^'([^']*)'""")
_PASSWORD = re.compile(
    r"""\b(auth_pass\w*|password)[ =:]+(?:"[^"]*"|\{\{.*?\}\}|\S+)""", re.IGNORECASE
)
_PLACEHOLDER = re.compile(
    r"\{\{|<%|\$[{(]?\w|\{\w+\}|<[\w .-]+>|\[[A-Za-z_ -]+\]|%\w+%|@\w+@|__\w+__"
    r"|\b[xX]{1,3}\.[xX]{1,3}\b|\d\.[xX]{1,3}\b"
)
_TOP_BLOCKS = frozenset(
    {"global_defs", "vrrp_instance", "vrrp_sync_group", "vrrp_script"}
    | {"vrrp_track_process", "virtual_server", "virtual_server_group"}
)


@dataclass(slots=True, eq=False)
class Statement:
    """A keyword with its values and block, or an entry of a list."""

    place: Place
    keyword: str
    values: list[str] = field(default_factory=list)
    children: list["Statement"] = field(default_factory=list)
    kind: str = "list"
    """The key in `KEYWORDS` for its block, if that is not a list."""
    is_used: bool = False
    """It was converted or reported. `coverage` reports the others."""

    @property
    def name(self) -> str:
        """The first value, if any."""
        return self.values[0] if self.values else ""

    @property
    def words(self) -> list[str]:
        """The keyword and the values."""
        return [self.keyword, *self.values]

    def find(self, *keywords: str) -> list["Statement"]:
        """Return the children with these keywords, without marking them as used."""
        return [each for each in self.children if each.keyword in keywords]

    def take_all(self, *keywords: str) -> list["Statement"]:
        """Return the children with these keywords, and mark them as used."""
        found = self.find(*keywords)
        for each in found:
            each.is_used = True
        return found

    def take(self, *keywords: str) -> "Statement | None":
        """Return the last such child, which overrides the others; mark it as used."""
        found = self.find(*keywords)
        if not found:
            return None
        found[-1].is_used = True
        return found[-1]

    def take_entries(self, *keywords: str) -> list["Statement"]:
        """Return the entries of the lists with these keywords; mark them as used."""
        entries = [e for block in self.take_all(*keywords) for e in block.children]
        for each in entries:
            each.is_used = True
        return entries

    def dismiss(self) -> None:
        """Mark the whole block as used, because one note covers it."""
        for each in self.walk():
            each.is_used = True

    def walk(self) -> Iterator["Statement"]:
        """Yield this statement and all below it."""
        yield self
        for each in self.children:
            yield from each.walk()

    def outline(self) -> list[list[str]]:
        """Return the content without its places, for comparisons."""
        return [each.words for each in self.walk()]


def refuse_placeholder(place: Place, text: str) -> None:
    """Raise KeepalivedError if a value is still to be filled in."""
    if _PLACEHOLDER.search(text):
        raise placeholder_error(place, text)


def placeholder_error(place: Place, text: str) -> KeepalivedError:
    """Return the error for a placeholder."""
    return KeepalivedError(
        place,
        f"`{text[:80]}` is a template placeholder or an undefined parameter; import"
        " the rendered file, or write the value",
    )


def parse(name: str, lines: Sequence[Line], report: ImportReport) -> Statement:
    """Return a statement whose children are the top level. Raises KeepalivedError."""
    rows = [(each.place, _tokens(each.text)) for each in lines]
    unclosed = sum(row.count("{") - row.count("}") for _, row in rows)
    parser = _Parser(Statement(Place(name, 0), "", kind=""), unclosed, report)
    for place, tokens in rows:
        parser.read_line(place, tokens)
    return parser.finish()


def _tokens(text: str) -> list[str]:
    """Split a line. Passwords are dropped here, so that nothing can show them."""

    def hide(found: re.Match[str]) -> str:
        closes = found[0].endswith("}") and "{" in text[: found.start()]
        return f"{found[1]} hidden" + " }" * (closes and "}" not in text[found.end() :])

    if re.match(r'[^"]*\bauth_pass|password ', text, re.IGNORECASE):
        text = _PASSWORD.sub(hide, text)
    return _TOKEN.findall(text)


def _unquote(token: str) -> str:
    return _QUOTED.sub(lambda e: (e[1] or e[2] or "").replace('\\"', '"'), token)


class _Parser:
    def __init__(self, root: Statement, unclosed: int, report: ImportReport) -> None:
        self._open = [root]
        self._unclosed = unclosed
        """How many closing braces the file lacks."""
        self._report = report
        self._last: Statement | None = None
        """The statement to which a `{` would belong."""

    def read_line(self, place: Place, tokens: Sequence[str]) -> None:
        is_packed = "{" in tokens or "}" in tokens
        current = None
        for token in tokens:
            if token == "{":  # noqa: S105  # Not a password.
                self._open_block(place)
            elif token == "}":  # noqa: S105
                self._close_block(place)
            elif token != ";":  # noqa: S105
                if current is None or (is_packed and self._begins_next(current, token)):
                    current = self._last = self._begin(place, _unquote(token))
                else:
                    current.values.append(_unquote(token))
                continue
            current = None

    def finish(self) -> Statement:
        while len(self._open) > 1:
            self._close_missing("at the end of the file")
        for each in self._open[0].walk():
            # A list with one entry and no braces.
            is_list = each.keyword in LISTS and each.kind == "list"
            if is_list and each.values and not each.children:
                entry = Statement(each.place, each.values[0], each.values[1:])
                each.values, each.children = [], [entry]
        return self._open[0]

    def _begins_next(self, current: Statement, token: str) -> bool:
        is_complete = bool(current.values) or current.keyword in FLAGS
        is_head = current.kind in _TOP_BLOCKS
        known = KEYWORDS.get(self._open[-1].kind, ())
        return is_complete and not is_head and token in known

    def _begin(self, place: Place, keyword: str) -> Statement:
        parent = self._parent_for(place, keyword)
        is_block = keyword in KEYWORDS and keyword in KEYWORDS.get(parent.kind, ())
        is_list = keyword in LISTS and bool(parent.kind)
        statement = Statement(place, keyword)
        statement.kind = keyword if keyword and is_block and not is_list else "list"
        parent.children.append(statement)
        return statement

    def _parent_for(self, place: Place, keyword: str) -> Statement:
        """Return the innermost block, or an outer one if the keyword belongs there."""
        kinds = [each.kind for each in reversed(self._open)]
        levels = next(
            (n for n, kind in enumerate(kinds) if keyword in KEYWORDS.get(kind, ())), 0
        )
        if self._is_closed_early(keyword):
            self._unclosed += 1
            self._open.append(self._open[-1].children[-1])
            self._report.review(
                place,
                f"the braces put `{keyword}` outside its block, where keepalived"
                " ignores it; it was read as a part of that block",
            )
        elif levels <= self._unclosed:
            for _ in range(levels):
                self._close_missing(f"before line {place.line}")
        elif levels and keyword in _TOP_BLOCKS:
            self._report.review(
                place,
                f"`{keyword}` is inside another block, where keepalived ignores it;"
                " it was read as if it stood outside",
            )
            return self._open[0]
        return self._open[-1]

    def _is_closed_early(self, keyword: str) -> bool:
        """Tell whether a surplus `}` has parted the keyword from its block."""
        block = self._open[-1]
        if self._unclosed >= 0 or not block.children or block.kind == "list":
            return False
        inner = KEYWORDS.get(block.children[-1].kind, ())
        return keyword in inner and keyword not in KEYWORDS[block.kind]

    def _open_block(self, place: Place) -> None:
        if len(self._open) > DEPTH_MAX:
            raise KeepalivedError(place, "the blocks are nested too deeply")
        if self._last is None:
            self._report.changed(place, "a surplus `{` was ignored")
            self._unclosed -= 1
            return
        self._open.append(self._last)
        self._last = None

    def _close_block(self, place: Place) -> None:
        self._last = None
        if len(self._open) > 1:
            self._open.pop()
        else:
            self._report.changed(place, "a surplus `}` was ignored")
            self._unclosed += 1

    def _close_missing(self, where: str) -> None:
        self._unclosed -= 1
        text = f"this block has no `}}`; it was taken to end {where}"
        self._report.review(self._open.pop().place, text)
