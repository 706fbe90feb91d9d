"""`clusterd_replication`: read or replace the replication record of an agent's clone.

Without arguments, it prints a `KEY=VALUE` line for each field. With such words as
arguments, it stores them. Lists are separated by spaces.
"""

from clusterd.tools.call import Call
from clusterd.tools.exit_codes import USAGE, ToolError

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json


def clusterd_replication(call: Call) -> None:
    """Print the record, or replace it."""
    if call.arguments:
        fields = dict(map(_field, call.arguments))
        call.api.request("replication-set", resource=call.agent, **fields)
        return
    for key, value in call.api.request("replication", resource=call.agent).items():
        text = " ".join(map(str, value)) if isinstance(value, list) else value
        call.write_line(f"{key}={text}")


def _field(word: str) -> "tuple[str, Json]":
    key, _, value = word.partition("=")
    if key in ("synchronous", "connected", "outdated"):
        return key, [*value.split()]
    if key in ("revision", "copies", "required") and value.isdecimal():
        return key, int(value)
    if key in ("primary", "data") and value.isprintable():
        return key, value
    raise ToolError(USAGE, f"`{word}` is not a valid field of a replication record")
