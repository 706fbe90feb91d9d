"""Capture an agent's stdout or stderr, keeping only the last 64 KiB."""

import contextlib
import os

from clusterd.runner.loop import Loop

KEPT_MAX = 64 << 10
"""Bytes kept per stream. The end is kept, because it has the exit reason."""

_READ_MAX = 64 << 10
_READS_AT_END = 32
"""Limits the final reads after the agent exits.

A pipe holds 64 KiB, and a daemon that keeps writing must not delay the result.
"""
_LINGER = 2.0
"""Seconds that a daemon which inherited the pipe may write without SIGPIPE."""


class Output:
    """One output stream of a run, read incrementally into bounded memory."""

    def __init__(self, loop: Loop, descriptor: int) -> None:
        self._loop = loop
        self._descriptor = descriptor
        self._kept = bytearray()
        self._total = 0
        self.is_open = True
        """Whether the pipe is still read; it is closed soon after `finish`."""
        loop.on_readable(descriptor, self._read)

    @property
    def lost_bytes(self) -> int:
        """The number of bytes that were dropped."""
        return max(0, self._total - KEPT_MAX)

    def text(self) -> str:
        """Return the kept output, with invalid UTF-8 replaced by U+FFFD."""
        return bytes(self._kept[-KEPT_MAX:]).decode(errors="replace")

    def finish(self) -> None:
        """Read what is available now; later output is discarded.

        Does not wait for end of file, because daemons started by the agent keep the
        pipe open.
        """
        for _ in range(_READS_AT_END):
            if not self.is_open or not self._read():
                break
        if self.is_open:
            self._loop.after(_LINGER, self._close)

    def _read(self) -> bool:
        try:
            chunk = os.read(self._descriptor, _READ_MAX)
        except BlockingIOError:
            return False
        if not chunk:
            self._close()
            return False
        self._total += len(chunk)
        self._kept += chunk
        if len(self._kept) > 2 * KEPT_MAX:
            del self._kept[:-KEPT_MAX]
        return True

    def _close(self) -> None:
        if self.is_open:
            self.is_open = False
            self._loop.forget(self._descriptor)
            with contextlib.suppress(OSError):
                os.close(self._descriptor)
