"""Find other programs that listen on the ports of a running HAProxy.

HAProxy binds with SO_REUSEPORT. The kernel therefore lets a second program of the same
user bind the port later, and divides the new connections between the two.
"""

# ruff: noqa: PTH115, PTH208
# pathlib would cost every monitor 9 ms.
import _socket
import os

from clusterd.netlink.tcp_sockets import TcpListener, TcpSockets
from clusterd.ocf.call import Call
from clusterd.ocf.process import Process, relatives

_LISTED_MAX = 3


def describe_shared_ports(call: Call, master: Process, *, with_wildcards: bool) -> str:
    """Name the ports that HAProxy shares; empty if there is none, or it is unknown.

    A listener on all addresses gets no connections that a listener on one address can
    take, so such a pair counts only `with_wildcards`.
    """
    try:
        pairs = _overlapping(with_wildcards=with_wildcards)
        if not pairs:
            return ""
        ours = _socket_inodes(call, master)
        # A reload may have opened or closed sockets during the search.
        still_open = {e.inode for _, e in _overlapping(with_wildcards=with_wildcards)}
    except OSError:
        return ""
    foreign = still_open - ours
    others = [b for a, b in pairs if a.inode in ours and b.inode in foreign]
    if not others:
        return ""
    listed = ", ".join(sorted({_endpoint(each) for each in others})[:_LISTED_MAX])
    port = min(each.port for each in others)
    return (
        f"another program also listens on {listed} and can take HAProxy's clients;"
        f" to find it: ss -ltnp sport = :{port}"
    )


def _overlapping(*, with_wildcards: bool) -> list[tuple[TcpListener, TcpListener]]:
    """Return the pairs of listeners that accept the same address, in both orders."""
    sockets = TcpSockets()
    try:
        listeners = sockets.listeners()
    finally:
        sockets.close()
    by_port: dict[tuple[int, int, int], list[TcpListener]] = {}
    for each in listeners:
        by_port.setdefault((each.port, len(each.ip), each.interface), []).append(each)
    return [
        (one, other)
        for group in by_port.values()
        for one in group
        for other in group
        if one.inode != other.inode
        and (
            one.ip == other.ip
            or (with_wildcards and not (any(one.ip) and any(other.ip)))
        )
    ]


def _socket_inodes(call: Call, master: Process) -> set[int]:
    """Return the sockets of the master and its workers. Raises OSError."""
    # The master comes first, because it passes new listeners on to a new worker.
    found = _sockets_of(master.pid)
    for each in relatives(call, master):
        found |= _sockets_of(each.pid)
    return found


def _sockets_of(pid: int) -> set[int]:
    found = set()
    for name in os.listdir(f"/proc/{pid}/fd"):
        try:
            target = os.readlink(f"/proc/{pid}/fd/{name}")
        except FileNotFoundError:
            continue  # The connection has ended.
        if target.startswith("socket:["):
            found.add(int(target[8:-1]))
    return found


def _endpoint(listener: TcpListener) -> str:
    if not any(listener.ip):
        return f"*:{listener.port}"
    if len(listener.ip) == 4:
        return f"{_socket.inet_ntop(_socket.AF_INET, listener.ip)}:{listener.port}"
    return f"[{_socket.inet_ntop(_socket.AF_INET6, listener.ip)}]:{listener.port}"
