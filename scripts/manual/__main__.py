"""Build the manual as a website in build/site."""

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from scripts.manual.sources import write_sources

CONFIG = Path(__file__).resolve().parent
ROOT = CONFIG.parents[1]
SITE = ROOT / "build/site"
REDIRECT = """<!doctype html>
<title>clusterd</title>
<meta http-equiv="refresh" content="0; url=docs/index.html">
"""


def main() -> int:
    """Build or check the site, and return the exit status."""
    parser = argparse.ArgumentParser(prog="scripts/site", description=__doc__)
    parser.add_argument("--check", action="store_true", help="write no HTML")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        sources, output = Path(scratch, "sources"), Path(scratch, "site")
        write_sources(ROOT, sources)
        sphinx = [sys.executable, "-m", "sphinx", "--quiet", "--fail-on-warning"]
        sphinx += [f"--conf-dir={CONFIG}", f"--doctree-dir={scratch}/doctrees"]
        sphinx += ["--builder=dummy" if options.check else "--builder=html"]
        status = subprocess.call([*sphinx, sources, output])  # noqa: S603 - own paths
        if status != 0 or options.check:
            return status
        (output / "index.html").write_text(REDIRECT)
        shutil.rmtree(SITE, ignore_errors=True)
        shutil.copytree(output, SITE)
    sys.stdout.write(f"{SITE / 'index.html'}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
