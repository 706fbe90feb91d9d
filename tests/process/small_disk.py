"""A daemon whose data directory is a small tmpfs in a helper's mount namespace."""

import contextlib
import os
import subprocess
from pathlib import Path

from clusterd.api.client import ApiError
from tests.process.local_daemon import LocalDaemon
from tests.process.remote_cluster import request


class SmallDiskDaemon(LocalDaemon):
    """A daemon whose data directory has 8 MiB and 400 inodes."""

    def __init__(self, directory: Path, name: str) -> None:
        super().__init__(directory, name)
        self.data.mkdir()
        mount = 'mount -t tmpfs -o size=8m,nr_inodes=400 small "$0" && echo && exec cat'
        self._holder = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", mount, str(self.data)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._holder.stdout is not None
        assert self._holder.stdout.readline(), "cannot mount a tmpfs"
        pid = self._holder.pid
        self.wrapper = ("nsenter", f"--target={pid}", "--mount", "--wd")
        self.disk = Path(f"/proc/{pid}/root{self.data}")

    def fill(self) -> None:
        """Take all free blocks."""
        with contextlib.suppress(OSError), (self.disk / "filler").open("ab", 0) as file:
            while True:
                file.write(bytes(4096))

    def fill_inodes(self) -> None:
        """Take all free inodes."""
        with contextlib.suppress(OSError):
            while True:
                (self.disk / f"filler-{os.urandom(8).hex()}").touch()

    def free(self) -> None:
        for each in self.disk.glob("filler*"):
            each.unlink()

    def reserve(self) -> list[Path]:
        return [*self.disk.glob("reserve/*")]

    def refusal(self) -> str:
        """Return the error code of `status`, or "" if it succeeds."""
        try:
            request(self, "status")
        except ApiError as error:
            return error.fault.code
        return ""

    def end(self) -> None:
        super().end()
        self._holder.communicate()
