"""Run `clusterctl config import` with Debian's crmsh, without installing Pacemaker."""

import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from tests.lab.debian import download_repository

_ENTER = """
cd "$0"
mount -t overlay crmsh -o lowerdir=usr:/usr /usr
mount -t overlay crmsh -o lowerdir=etc:/etc /etc
mount -t tmpfs crmsh /var/log
mount -t tmpfs crmsh /var/cache
mkdir /var/log/crmsh
exec "$@"
"""


@dataclass(frozen=True)
class Crmsh:
    """The unpacked packages, which each command sees over this machine's files."""

    root: Path

    @classmethod
    def unpack(cls, directory: Path) -> "Crmsh":
        (packages := directory / "packages").mkdir()
        root = directory / "root"
        for each in download_repository(packages, "crmsh").glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", each, root], check=True)
        shutil.copytree(
            root / "lib", root / "usr/lib", symlinks=True, dirs_exist_ok=True
        )
        return cls(root)

    def import_file(self, file: Path, **environment: str) -> tuple[int, str, str]:
        """Return the exit status, the YAML and the report."""
        inside = ["unshare", "--mount", "--net", "sh", "-ec", _ENTER, self.root]
        clusterctl = Path(sys.executable).with_name("clusterctl")
        done = subprocess.run(
            [*inside, clusterctl, "config", "import", file],
            env={"PATH": "/usr/bin:/bin", **environment},
            capture_output=True,
            text=True,
            check=False,
        )
        return done.returncode, done.stdout, done.stderr
