"""Read the mount points of this mount namespace. Source: proc(5)."""

import re
from pathlib import Path

MOUNT_TABLE = Path("/proc/self/mountinfo")
_OCTAL_ESCAPE = re.compile(r"\\([0-7]{3})")


def mount_points() -> set[str]:
    """Return where something is mounted; automount triggers do not count."""
    lines = MOUNT_TABLE.read_bytes().decode(errors="replace").split("\n")[:-1]
    return {unescape(each.split(" ")[4]) for each in lines if " - autofs " not in each}


def unescape(text: str) -> str:
    """Decode a field of the mount table or of /etc/fstab."""
    return _OCTAL_ESCAPE.sub(lambda found: chr(int(found[1], 8)), text)
