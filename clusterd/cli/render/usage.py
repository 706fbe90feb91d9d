"""What resources use, as a table."""

from collections.abc import Sequence

from clusterd.cli.durations import short_text
from clusterd.cli.picture import Cell, Picture, table
from clusterd.state.documents import UsageDocument


def usage_picture(usage: Sequence[UsageDocument], width: int) -> Picture:
    """Render CPU time, memory and process IDs per resource and node."""
    header = ("RESOURCE", "ON", "CPU", "MEMORY", "PIDS")
    return table(header, map(_row, usage), width)


def _row(usage: UsageDocument) -> tuple[Cell, ...]:
    return (
        usage["instance"],
        usage["node"],
        short_text(usage["cpu"]),
        f"{usage['memory'] / 2**20:.0f} MiB",
        " ".join(map(str, usage["pids"])),
    )
