"""Ask the node's self-fencing process (the guard) to add or remove a virtual IP.

The guard drops the address if the node's lease expires.

If CLUSTERD_GUARD names the guard's socket, the agent does not add the address itself.
The guard adds it with a lifetime, so the kernel removes it even if the node is frozen.
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket

from clusterd.netlink.route import IFA_NOPREFIXROUTE, InterfaceAddress, format_ip
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.process import read_text

_RESPONSE_MAX = 65536


def is_reserved(call: Call, ip: bytes) -> bool:
    """Return whether a member uses this address for cluster traffic."""
    guard = call.environment.get("CLUSTERD_GUARD")
    return bool(guard) and format_ip(ip) in read_text(f"{guard}.reserved").split()


def hold_address(
    call: Call, address: InterfaceAddress, nic: str, *, timeout: float = 0.0
) -> None:
    """Put the address under the lease, adding it if needed; raises Failed.

    `timeout`: seconds to wait for the guard, by default most of the action's time.
    """
    request: dict[str, str | int] = {
        "prefix": address.prefix,
        "nic": nic,
        "label": address.label,
    }
    # Omit default values: an older guard does not know these keys.
    if address.scope:
        request["scope"] = address.scope
    if address.metric:
        request["metric"] = address.metric
    if not address.preferred:
        request["preferred"] = False
    if address.flags & IFA_NOPREFIXROUTE:
        request["noprefixroute"] = True
    session = call.environment.get("CLUSTERD_SESSION", "")
    if session.isdecimal():
        request["session"] = int(session)
    _request(call, "hold", address.ip, request, timeout)


def release_address(call: Call, ip: bytes, nic: str, *, is_shared: bool) -> None:
    """Request the guard to remove the address; raises Failed.

    `is_shared`: another interface has a leased copy of this link-local address. An
    older guard would remove that one, so it gets a request that it refuses; the caller
    deletes its own copy in any case.
    """
    if is_shared:
        address = f"{format_ip(ip)}%{nic}"
        _send(call, {"verb": "release", "address": address}, 0.0)
    else:
        _request(call, "release", ip, {"nic": nic} if nic else {}, 0.0)


def _request(
    call: Call, verb: str, ip: bytes, more: dict[str, str | int], timeout: float
) -> None:
    address = format_ip(ip)
    response = _send(call, {"verb": verb, "address": address, **more}, timeout)
    if response.get("ok") is not True:
        reason = response.get("reason") or "no reason given"
        raise Failed(
            f"clusterd's self-fencing process refused to {verb} {address}: {reason}"
        )


def _send(
    call: Call, request: dict[str, str | int], timeout: float
) -> dict[str, object]:
    return _exchange(
        call.environment["CLUSTERD_GUARD"],
        {**request, "resource": call.instance},
        timeout or call.remaining(reserve=min(1.0, call.timeout / 10)),
    )


def _exchange(
    path: str, request: dict[str, str | int], seconds: float
) -> dict[str, object]:
    import json  # noqa: PLC0415  # 4 ms, and a monitor rarely comes here.

    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    try:
        connection.settimeout(max(0.1, seconds))
        connection.connect(path)
        connection.send(json.dumps(request).encode())
        response = json.loads(connection.recv(_RESPONSE_MAX) or b"null")
    except OSError as error:
        reason = str(error) or type(error).__name__
        raise Failed(
            f"clusterd's self-fencing process at {path} does not respond: {reason}"
        ) from None
    except ValueError:
        raise Failed(
            f"clusterd's self-fencing process at {path} sent an invalid response"
        ) from None
    finally:
        connection.close()
    return response if isinstance(response, dict) else {}
