"""A minimal XML writer with one element per line, because agents grep the output."""

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator


class Element:
    """A tag with attributes, in this order, and children."""

    def __init__(self, tag: str, **attributes: str) -> None:
        self.tag = tag
        self.attributes = attributes
        self.children: list[Element] = []

    def add(self, child: "Element") -> "Element":
        """Append a child and return it."""
        self.children.append(child)
        return child

    def lines(self, indent: str = "") -> "Iterator[str]":
        """Yield the text, one element to a line."""
        pairs = [f' {name}="{escaped(v)}"' for name, v in self.attributes.items()]
        start = f"{indent}<{self.tag}{''.join(pairs)}"
        if not self.children:
            yield f"{start}/>"
            return
        yield f"{start}>"
        for child in self.children:
            yield from child.lines(indent + "  ")
        yield f"{indent}</{self.tag}>"

    def walk(self) -> "Iterator[Element]":
        """Yield this element and its descendants in document order."""
        yield self
        for child in self.children:
            yield from child.walk()


def escaped(text: str) -> str:
    """Escape text for use in an attribute value."""
    for sign, name in (("&", "amp"), ("<", "lt"), (">", "gt"), ('"', "quot")):
        text = text.replace(sign, f"&{name};")
    for sign, number in (("\n", 10), ("\t", 9), ("\r", 13)):
        text = text.replace(sign, f"&#{number};")
    return text


def boolean(value: object) -> str:
    """Return `true` or `false`."""
    return "true" if value else "false"
