"""Build the packages that many tests install: `python -m tests.packages DIRECTORY`.

The Debian package of this checkout becomes DIRECTORY/clusterd.deb, for
`CLUSTERD_TEST_DEB` and `scripts/storm --package`. That of the latest release goes into
its cache.
"""

import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.compat.release import LATEST, released_package
from tests.source_tree import copy_source


def main(directory: Path) -> None:
    """Build both packages at the same time."""
    with ThreadPoolExecutor() as pool, tempfile.TemporaryDirectory() as scratch:
        released = pool.submit(released_package, LATEST)
        build = [copy_source(Path(scratch)) / "scripts/deb", "--output", directory]
        built = Path(subprocess.check_output(build, text=True).strip())
        (directory / "clusterd.deb").unlink(missing_ok=True)
        (directory / "clusterd.deb").symlink_to(built)
        released.result()


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
