"""A getopt-style option parser: `-n N`, `-nN`, `--name N`, `--name=N`, `-Gq`."""

from clusterd.tools.exit_codes import USAGE, ToolError

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import TypeAlias

    Pairs: TypeAlias = "list[tuple[str, str]]"


class Options:
    """The options of one tool.

    Each entry is `NAME=spelling,spelling`; a single letter is a short option. `flags`
    take no value and `valued` require one. `optional` take a value after `=`, directly
    after the letter, or from the next argument unless that is an option.
    """

    def __init__(self, flags: str, valued: str = "", optional: str = "") -> None:
        self._flags = _spellings(flags)
        self._valued = _spellings(valued)
        self._optional = _spellings(optional)

    def read(self, words: "Sequence[str]") -> "dict[str, str]":
        """Return the given options by name; flags have an empty value."""
        return dict(self.read_all(words))

    def read_all(self, words: "Sequence[str]") -> "Pairs":
        """Return the given options in order, including repeated ones."""
        found: Pairs = []
        rest = list(words)
        while rest:
            word = rest.pop(0)
            if word == "--":
                break
            if word.startswith("--"):
                self._long(word[2:], rest, found)
            elif word.startswith("-") and len(word) > 1:
                self._short(word[1:], rest, found)
        return found

    def _long(self, word: str, rest: "list[str]", found: "Pairs") -> None:
        name, equals, value = word.partition("=")
        if name in self._flags and not equals:
            found.append((self._flags[name], ""))
        elif name in self._optional:
            found.append(
                (self._optional[name], value if equals else _optional_value(rest))
            )
        elif name in self._valued:
            found.append((self._valued[name], value if equals else _next(name, rest)))
        else:
            raise ToolError(USAGE, f"unrecognized option '--{word}'")

    def _short(self, letters: str, rest: "list[str]", found: "Pairs") -> None:
        while letters:
            letter, letters = letters[0], letters[1:]
            if letter in self._flags:
                found.append((self._flags[letter], ""))
            elif letter in self._optional:
                found.append((self._optional[letter], letters or _optional_value(rest)))
                letters = ""
            elif letter in self._valued:
                found.append((self._valued[letter], letters or _next(letter, rest)))
                letters = ""
            else:
                raise ToolError(USAGE, f"invalid option -- '{letter}'")


def _next(name: str, rest: "list[str]") -> str:
    if not rest:
        raise ToolError(USAGE, f"option '{name}' requires an argument")
    return rest.pop(0)


def _optional_value(rest: "list[str]") -> str:
    return rest.pop(0) if rest and not rest[0].startswith("-") else ""


def _spellings(table: str) -> "dict[str, str]":
    found: dict[str, str] = {}
    for entry in table.split():
        name, _, spellings = entry.partition("=")
        found.update(dict.fromkeys(spellings.split(","), name))
    return found
