"""A minimal XML writer with one element per line, because agents grep the output."""

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator


class Element:
    """A tag with attributes, in this order, and children."""

    def __init__(self, tag: str, /, **attributes: str) -> None:
        self.tag = tag
        self.attributes = attributes
        self.children: list[Element] = []

    def add(self, child: "Element") -> "Element":
        """Append a child and return it."""
        self.children.append(child)
        return child

    def lines(self, indent: str = "") -> "Iterator[str]":
        """Yield the text, one element to a line."""
        valid = {_valid_name(name): value for name, value in self.attributes.items()}
        pairs = [f' {name}="{escaped(value)}"' for name, value in valid.items()]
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


_ESCAPES = {
    # XML 1.0 cannot represent these characters, not even as references.
    **dict.fromkeys((*range(0x20), *range(0xD800, 0xE000), 0xFFFE, 0xFFFF), "\ufffd"),
    # These are valid, but would end the line or act on a terminal.
    **{n: f"&#{n};" for n in (9, 10, 13, *range(0x7F, 0xA0), 0x2028, 0x2029)},
    **str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;"}),
}


def escaped(text: str) -> str:
    """Escape text for an attribute value; control characters become U+FFFD."""
    return text.translate(_ESCAPES)


def _valid_name(name: str) -> str:
    """Replace what an XML name cannot contain; booth chooses attribute names."""
    made = "".join(
        each if each.isascii() and (each.isalnum() or each in "_.-") else "_"
        for each in name
    )
    return made if made[:1].isalpha() or made[:1] == "_" else f"_{made}"


def boolean(value: object) -> str:
    """Return `true` or `false`."""
    return "true" if value else "false"
