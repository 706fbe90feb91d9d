"""The build version: which code this process loaded, and which is installed now.

`clusterd.__version__` names the release and decides compatibility. A build version
starts with it and differs for every build; `setup.py` describes the format.
"""

import time
from pathlib import Path

PACKAGE = Path(__file__).absolute().parents[1]


def installed_build(package: Path = PACKAGE) -> str:
    """Return the build that a new process would load; empty if there is none.

    A checkout or an editable installation is identified by its newest source file.
    """
    try:
        return (package / "BUILD").read_text(encoding="ascii", errors="replace").strip()
    except OSError:
        pass
    try:
        text = (package / "__init__.py").read_text(encoding="utf-8")
        newest = max(each.stat().st_mtime for each in package.rglob("*.py"))
    except OSError:  # An installation is in progress.
        return ""
    release = text.partition('__version__ = "')[2].partition('"')[0]
    return f"{release}.post{time.strftime('%Y%m%d%H%M%S', time.gmtime(newest))}+source"


def unreported_build(protocol: int) -> str:
    """Return the version of a guard or runner that is too old to report its build."""
    return "0.1.0" if protocol < 2 else "0.2.0"


LOADED_BUILD = installed_build()
"""The build of this process. Long-running programs import this module at startup."""
