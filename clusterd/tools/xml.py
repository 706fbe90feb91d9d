"""A minimal XML tree. It is written one element per line, because agents grep it."""

from clusterd.tools.exit_codes import CONFIG, NO_INPUT, ToolError

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator

    from clusterd.tools.api_client import Json

_SIZE_MAX = 128 << 20
_DEPTH_MAX = 100


class Element:
    """A tag with attributes, in this order, and children."""

    def __init__(self, tag: str, /, **attributes: str) -> None:
        self.tag = tag
        self.attributes = attributes
        self.children: list[Element] = []

    @property
    def id(self) -> str:
        """The `id` attribute; empty if there is none."""
        return self.attributes.get("id", "")

    def as_data(self) -> "list[Json]":
        """Return the API's form: a list of tag, attributes and children."""
        return [self.tag, {**self.attributes}, [e.as_data() for e in self.children]]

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


def read_xml(path: str) -> Element:
    """Parse a file; `-` is standard input. Raises ToolError."""
    try:
        with open(0 if path == "-" else path, "rb", closefd=path != "-") as file:
            data = file.read(_SIZE_MAX + 1)
    except OSError as error:
        raise ToolError(NO_INPUT, f"cannot read {path}: {error.strerror}") from None
    if len(data) > _SIZE_MAX:
        raise ToolError(CONFIG, f"{path} is larger than {_SIZE_MAX} bytes")
    return parse_xml(data)


def parse_xml(data: bytes) -> Element:
    """Parse a document without its text and comments. Raises ToolError."""
    import pyexpat  # noqa: PLC0415  # Most calls parse nothing.

    stack = [Element("")]

    def start(tag: str, attributes: "dict[str, str]") -> None:
        if len(stack) > _DEPTH_MAX:
            raise ToolError(CONFIG, f"XML is nested more than {_DEPTH_MAX} levels deep")
        stack.append(stack[-1].add(Element(tag, **attributes)))

    def refuse_doctype(*_: object) -> None:
        raise ToolError(CONFIG, "XML with a DOCTYPE is not supported")

    parser = pyexpat.ParserCreate()
    parser.StartElementHandler = start
    parser.EndElementHandler = lambda _: stack.pop()
    parser.StartDoctypeDeclHandler = refuse_doctype
    try:
        parser.Parse(data, True)  # noqa: FBT003  # Positional only.
    except (pyexpat.ExpatError, ValueError, LookupError) as error:
        raise ToolError(CONFIG, f"Couldn't parse input: {error}") from None
    return stack[0].children[0]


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
