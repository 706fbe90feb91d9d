"""Record the fixtures of a release: `python -m tests.compat.record COMMIT`, as root.

The commit is extracted from git, this package is copied into it, and
`tests.compat.samples` runs there, so only released code writes the fixtures. The public
interface is read from the installed programs, which must have that commit's source.
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.compat.release import FIXTURES, ROOT, extract
from tests.compat.surface import as_text, surface


def main(commit):
    """Write `fixtures/COMMIT`."""
    target = FIXTURES / commit[:7]
    if target.exists():
        sys.exit(f"{target} exists; the fixtures of a release are never rewritten")
    source = ("clusterd", "resource_agents", "pyproject.toml")
    if subprocess.call(["git", "-C", ROOT, "diff", "--quiet", commit, "--", *source]):
        sys.exit(f"the source of this checkout differs from {commit}")
    subprocess.run([ROOT / "scripts/prepare", "dev"], check=True)
    offered = as_text(surface())
    with tempfile.TemporaryDirectory() as tree:
        extract(commit, tree)
        package = Path(__file__).parent
        shutil.copytree(package, Path(tree, "tests/compat"), dirs_exist_ok=True)
        command = [sys.executable, "-m", "tests.compat.samples", "recorded"]
        subprocess.run(command, cwd=tree, check=True)
        shutil.copytree(Path(tree, "recorded"), target)
    (target / "surface.json").write_text(offered)


if __name__ == "__main__":
    main(sys.argv[1])
