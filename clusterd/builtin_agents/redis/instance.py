"""The local Redis server, its peers, and what the agent remembers between actions."""

import json
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from clusterd.builtin_agents.redis.client import Client, NotListening
from clusterd.builtin_agents.redis.positions import Server
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import Failed
from clusterd.ocf.launch import owner, write_secret
from clusterd.ocf.members import parse_members, this_member
from clusterd.ocf.process import read_text, remove
from clusterd.ocf.promotion import clear_promotion_score, set_promotion_score

PORT = 6379
NOWHERE = ("127.0.0.1", 0)
"""The source of a replica that follows nobody. It accepts no writes, and Redis lets no
other server copy it."""
LOCAL_SECONDS, PEER_SECONDS = 8.0, 2.0
FULL_SCORE, LOW_SCORE = 2, 1


class Notes:
    """What the agent remembers from the server's start to its stop."""

    def __init__(self, call: Call) -> None:
        self.call = call

    def recall(self, name: str) -> Any:  # JSON.
        """Return a value that was remembered since the server's start, or None."""
        return self._all().get(name)

    def remember(self, name: str, value: object) -> None:
        """Keep a value until the server stops."""
        if (notes := self._all()).get(name) != value:
            write_file(self.call.file("memory"), json.dumps({**notes, name: value}))

    def _all(self) -> dict[str, Any]:
        return dict(json.loads(read_text(self.call.file("memory")) or "{}"))


class Instance(Notes):
    """One member's server."""

    def __init__(self, call: Call, members: str, password: str, user: str) -> None:
        super().__init__(call)
        self.password, self.user = password, user
        self.members = {each.name: each for each in parse_members(members)}
        self.node = this_member([*self.members.values()], call).name
        self.peers = [each for each in self.members if each != self.node]

    def endpoint(self, node: str) -> tuple[str, int]:
        """Return the address and port of a member. Raises Failed."""
        if node not in self.members:
            raise Failed(f"{node} is not in parameter `members`")
        return self.members[node].address, self.members[node].port or PORT

    def connect(self, seconds: float = LOCAL_SECONDS, account: str = "") -> Client:
        """Connect to the local server, which may still have the previous password."""
        address, port = self.endpoint(self.node)
        previous = read_text(self.call.file("password"))
        passwords = [*dict.fromkeys(filter(None, (previous, self.password)))]
        try:  # Loopback first, so that a failure of DNS restarts nothing.
            return Client("127.0.0.1", port, passwords, seconds, account)
        except NotListening:
            return Client(address, port, passwords, seconds, account)

    def connect_to(self, node: str, seconds: float = PEER_SECONDS) -> Client:
        """Connect to another member."""
        return Client(*self.endpoint(node), [self.password], seconds)

    def servers(
        self, nodes: Iterable[str]
    ) -> tuple[dict[str, Server], dict[str, Failed]]:
        """Query other members at once; return their states and the others' errors."""
        found: dict[str, Server] = {}
        errors: dict[str, Failed] = {}

        def query(node: str) -> None:
            try:
                with self.connect_to(node) as client:
                    found[node] = client.server()
            except Failed as error:
                errors[node] = error

        with ThreadPoolExecutor() as pool:
            list(pool.map(query, nodes))
        return found, errors

    def save_password(self) -> None:
        """Remember that the server has the configured password."""
        write_secret(self.call.file("password"), self.password, "")

    def has_lasted(self, name: str, seconds: float, *, is_true: bool) -> bool:
        """Tell whether a condition has held at each call for that long."""
        since = (self.recall(name) or time.monotonic()) if is_true else None
        self.remember(name, since)
        return since is not None and time.monotonic() - since >= seconds

    def set_score(self, score: int) -> None:
        """Offer this instance for a promotion, or withdraw it with 0. Raises Failed."""
        if self.recall("score") != score:
            if score:
                set_promotion_score(score)
            else:
                clear_promotion_score()
            self.remember("score", score)


def forget(call: Call) -> None:
    """Remove the files of an instance that has stopped."""
    for name in ("memory", "password", "conf"):
        remove(call.file(name))


def run_as(call: Call, user: str, *argv: str) -> str:
    """Run a command as the server's user, who controls its paths. Raises Failed."""
    seconds = max(1.0, call.remaining(reserve=5.0))
    done = run_command(argv, seconds, account=owner(user))
    output = " ".join(done.output.split())
    if done.status:
        raise Failed(output)
    return output
