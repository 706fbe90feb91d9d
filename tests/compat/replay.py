"""Apply log entries and print the state after every STEP entries (the argument).

The tests run this file's text in the tree of a release too, so it imports only from
`clusterd`. Each line of the input is an entry, and each line of the output a state.
"""

import json
import sys

from clusterd.state.apply import apply
from clusterd.state.replicated import Replicated
from clusterd.wire import command as wire


def without_prose(snapshot):
    """Drop history and reply texts, which replicas may word differently."""
    state = json.loads(snapshot.partition(b" ")[2])
    for entry in state.get("history", ()):
        del entry["text"]
        entry.pop("cause", None)
    for answered in state.get("done", ()):
        answered["reply"].pop("text", None)
        answered["reply"].pop("hint", None)
    return state


def snapshots(entries, step=1):
    """Yield the encoded state after every `step` entries."""
    state = Replicated()
    for index, entry in enumerate(entries, start=1):
        state, _ = apply(state, index, wire.command_from_bytes(entry))
        if index % step == 0:
            yield wire.state_to_bytes(state)


if __name__ == "__main__":
    for each in snapshots(sys.stdin.buffer.read().splitlines(), int(sys.argv[1])):
        sys.stdout.buffer.write(each + b"\n")
