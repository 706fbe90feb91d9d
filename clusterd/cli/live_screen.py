"""Full-screen refresh loop for `status --watch`.

Only changed lines are written, which avoids flicker and suits slow links such as a
serial console. Control sequences: ECMA-48, and xterm's private modes 1049 (alternate
screen), 25 (cursor) and 7 (wrapping).
"""

import shutil
import sys
import time
from collections.abc import Callable, Sequence

from clusterd.cli.picture import Picture, for_encoding, inked, text_of

_BEGIN = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J"
_END = "\x1b[?7h\x1b[?25h\x1b[?1049l"


def watch(render: Callable[[], Picture], seconds: float, *, is_colored: bool) -> None:
    """Display the result of `render` every `seconds`, until KeyboardInterrupt."""
    shown: list[str] = []
    size = shutil.get_terminal_size()
    _send(_BEGIN)
    try:
        while True:
            output = render()
            text = inked(output) if is_colored else text_of(output)
            if size != shutil.get_terminal_size():
                size, shown = shutil.get_terminal_size(), []
                _send("\x1b[2J")
            lines = text.splitlines()[: size.lines]
            _send(changes(shown, lines))
            shown = lines
            time.sleep(seconds)
    finally:
        _send(_END)


def changes(old: Sequence[str], new: Sequence[str]) -> str:
    """Return the control sequences that turn the old lines into the new ones."""
    parts = [
        f"\x1b[{row};1H{line}\x1b[K"
        for row, line in enumerate(new, start=1)
        if row > len(old) or old[row - 1] != line
    ]
    if len(new) < len(old):
        parts.append(f"\x1b[{len(new) + 1};1H\x1b[J")
    return "".join(parts)


def _send(text: str) -> None:
    if text:
        sys.stdout.write(for_encoding(text, sys.stdout.encoding))
        sys.stdout.flush()
