"""Read commands from the how-to pages, so that tests run what the reader is told to."""

import shlex
from pathlib import Path

HOWTO = Path(__file__).resolve().parents[1] / "docs/howto"


def documented(page: str, start: str) -> list[str]:
    """Return the arguments of the page's first `clusterctl` line that starts so."""
    lines = (HOWTO / page).read_text().splitlines()
    found = next(e for e in lines if e.startswith(f"    clusterctl {start}"))
    return shlex.split(found.partition(" > ")[0])[1:]
