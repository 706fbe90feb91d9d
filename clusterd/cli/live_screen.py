"""Full-screen refresh loop for `status --watch`.

Only changed lines are written, which avoids flicker and suits slow links such as a
serial console. Control sequences: ECMA-48, and xterm's private modes 1049 (alternate
screen), 25 (cursor) and 7 (wrapping).
"""

import shutil
import sys
import time
from collections.abc import Callable, Sequence

from clusterd.cli.layout import Lines, ansi_text, for_encoding, plain_text

_BEGIN = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J"
_END = "\x1b[?7h\x1b[?25h\x1b[?1049l"


def watch(render: Callable[[], Lines], seconds: float, *, is_colored: bool) -> None:
    """Display the result of `render` every `seconds`, until KeyboardInterrupt."""
    shown: list[str] = []
    size = shutil.get_terminal_size()
    _send(_BEGIN)
    try:
        while True:
            output = render()
            text = ansi_text(output) if is_colored else plain_text(output)
            if size != shutil.get_terminal_size():
                size, shown = shutil.get_terminal_size(), []
                _send("\x1b[2J")
            lines = text.splitlines()[: size.lines]
            _send(screen_update(shown, lines))
            shown = lines
            time.sleep(seconds)
    finally:
        _send(_END)


def screen_update(old: Sequence[str], new: Sequence[str]) -> str:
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
