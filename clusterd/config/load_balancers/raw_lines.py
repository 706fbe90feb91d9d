"""Parse the YAML key `haproxy`, whose lines are copied verbatim into haproxy.cfg."""

from collections.abc import Collection

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.values import read_raw_line, read_raw_options
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import RAW_LINES
from clusterd.model.load_balancer import RawLines

LISTENER_KEYS = ("frontend", "bind")
POOL_KEYS = ("backend", "server")


def read_raw_lines(
    entry: MappingReader, keys: Collection[str], also_allowed: Collection[str] = ()
) -> RawLines:
    """Read the lines under `keys`; report others, except those `also_allowed`."""
    table = entry.mapping("haproxy", RAW_LINES)
    found: dict[str, tuple[str, ...]] = {}
    for field in RAW_LINES.fields:
        key = field.key
        if key in keys:
            read = read_raw_options if key in ("bind", "server") else read_raw_line
            found[field.name] = table.parsed_list(key, read)
        elif table.has(key) and key not in also_allowed:
            owner = "listener" if key in LISTENER_KEYS else "pool"
            owners = "" if key == "global" else f"a {owner} or of "
            detail = " without its own `members`" if key in POOL_KEYS else ""
            entry.report.error(
                Code.NO_EFFECT,
                f"the key `haproxy.{key}` (raw HAProxy configuration) is not allowed"
                f" in a {entry.shape.name}{detail}",
                table.key_span(key),
                f"move it under the `haproxy:` key of {owners}the load balancer",
            )
    return RawLines(**found)
