"""Build the packages that tests install: `python -m tests.packages DIRECTORY`.

The Debian package of this checkout becomes DIRECTORY/clusterd.deb, for
`CLUSTERD_TEST_DEB` and `scripts/storm --package`. DIRECTORY also gets the portable
packages, for `CLUSTERD_TEST_PORTABLE`. That of the latest release goes into its cache.
"""

import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.compat.release import LATEST, released_package
from tests.source_tree import copy_source


def main(directory: Path) -> None:
    """Build all packages at the same time."""
    with ThreadPoolExecutor() as pool, tempfile.TemporaryDirectory() as scratch:
        released = pool.submit(released_package, LATEST)
        # Copies of one commit, so that all packages have one version.
        source = copy_source(Path(scratch, "native"))
        other = shutil.copytree(source, Path(scratch, "portable"), symlinks=True)
        build = [other / "scripts/package", "--output", directory]
        portable = pool.submit(subprocess.check_call, build)
        build = [source / "scripts/deb", "--output", directory]
        built = Path(subprocess.check_output(build, text=True).strip())
        (directory / "clusterd.deb").unlink(missing_ok=True)
        (directory / "clusterd.deb").symlink_to(built)
        released.result()
        portable.result()


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
