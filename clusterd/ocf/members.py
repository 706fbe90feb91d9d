"""Parse the `members` parameter of self-clustering services such as Galera."""

from clusterd.ocf.call import Call
from clusterd.ocf.cluster_tool import this_node
from clusterd.ocf.faults import BadArguments, NotConfigured


class Member:
    """A node that may run the service, and the address at which its peers reach it.

    `port` is 0 for the service's default port.
    """

    def __init__(self, name: str, address: str, port: int) -> None:
        self.name = name
        self.address = address
        self.port = port

    def __str__(self) -> str:
        """Format the address, with the port if one is set."""
        host = f"[{self.address}]" if ":" in self.address else self.address
        return host if not self.port else f"{host}:{self.port}"


def parse_members(text: str) -> list[Member]:
    """Read `n1 n2=192.0.2.2 n3=[2001:db8::3]:5567`; raises NotConfigured.

    A node without an address is reached by its name.
    """
    members: list[Member] = []
    for word in text.replace(",", " ").split():
        name, _, where = word.partition("=")
        address, port = _split_port(where or name)
        is_port = port.isdecimal() and len(port) <= 5
        if not name or not address or not is_port:
            raise NotConfigured(
                f"parameter `members`: `{word}` does not have the form NODE=ADDRESS"
            )
        if name in [each.name for each in members]:
            raise NotConfigured(f"parameter `members` names {name} twice")
        members.append(Member(name, address, int(port)))
    return members


def this_member(members: list[Member], call: Call) -> Member:
    """Return the local node's entry; raise BadArguments if it has none."""
    name = this_node(call)
    for each in members:
        if each.name == name:
            return each
    raise BadArguments(f"this node, {name}, is not in parameter `members`")


def _split_port(where: str) -> tuple[str, str]:
    if where.startswith("["):
        address, _, port = where[1:].partition("]")
        return address, port.removeprefix(":") or "0"
    if where.count(":") == 1:
        address, _, port = where.partition(":")
        return address, port
    return where, "0"
