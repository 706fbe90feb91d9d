"""The subset of XPath that agents pass to `cibadmin --xpath`.

A path is a sequence of steps `//tag[test][test]`. A test is `@name`, `@name='value'`,
`starts-with(@name,'value')` or `contains(@name,'value')`; `and` joins tests. Anything
else is refused, because a wrong answer is worse than none.
"""

from clusterd.tools.exit_codes import UNIMPLEMENTED, USAGE, ToolError
from clusterd.tools.xml import Element

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import TypeAlias

    Test: TypeAlias = "tuple[str, str, str]"
    """Operator, attribute name and value."""

_OPERATORS: "dict[str, Callable[[str, str], bool]]" = {
    "=": str.__eq__,
    "starts-with": str.startswith,
    "contains": str.__contains__,
}


def select(root: Element, path: str) -> "list[Element]":
    """Return the matches of `path` in document order. Raises ToolError.

    `/` is treated like `//`, which is unambiguous for the queries that agents make.
    """
    found = [root]
    for number, (tag, tests) in enumerate(_Parser(path).steps()):
        below = dict.fromkeys(
            each
            for element in found
            for each in element.walk()
            if number == 0 or each is not element
        )
        found = [each for each in below if _matches(each, tag, tests)]
    return found


def _matches(element: Element, tag: str, tests: "list[Test]") -> bool:
    return tag in ("*", element.tag) and all(
        name in element.attributes
        and _OPERATORS[operator](element.attributes[name], value)
        for operator, name, value in tests
    )


class _Parser:
    def __init__(self, path: str) -> None:
        self._path = path
        self._rest = path.strip()

    def steps(self) -> "list[tuple[str, list[Test]]]":
        if not self._rest.strip("/"):
            raise ToolError(USAGE, f"empty XPath: {self._path}")
        steps: list[tuple[str, list[Test]]] = []
        while self._rest:
            if not (self._take("//") or self._take("/")) and steps:
                raise self._unsupported()
            tag = "*" if self._take("*") else self._name()
            tests = []
            while self._take("["):
                tests.append(self._test())
                while self._take("and"):
                    tests.append(self._test())
                self._expect("]")
            steps.append((tag, tests))
        return steps

    def _test(self) -> "Test":
        if self._take("@"):
            name = self._name()
            if self._take("="):
                return "=", name, self._literal()
            return "contains", name, ""
        function = self._name()
        if function not in _OPERATORS:
            raise self._unsupported()
        self._expect("(")
        self._expect("@")
        name = self._name()
        self._expect(",")
        value = self._literal()
        self._expect(")")
        return function, name, value

    def _name(self) -> str:
        rest = self._rest
        ends = (n for n, c in enumerate(rest) if not (c.isalnum() or c in "_-"))
        name = rest[: next(ends, len(rest))]
        if not name:
            raise self._unsupported()
        self._expect(name)
        return name

    def _literal(self) -> str:
        quote = self._rest[:1]
        if quote not in ("'", '"'):
            return self._name()  # A number, or a word that lost its quotes to a shell.
        value = self._rest[1:].partition(quote)[0]
        self._expect(f"{quote}{value}{quote}")
        return value

    def _take(self, text: str) -> bool:
        is_next = self._rest.startswith(text)
        if is_next:
            self._rest = self._rest[len(text) :].lstrip()
        return is_next

    def _expect(self, text: str) -> None:
        if not self._take(text):
            raise self._unsupported()

    def _unsupported(self) -> ToolError:
        return ToolError(UNIMPLEMENTED, f"unsupported XPath: {self._path}")
