"""Talk to a real guard and print everything it exposes, as JSON.

Run as `unshare --net python -m tests.compat.guard_session DIRECTORY`.
"""

import json
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

TIMEOUT = 20.0
ADDRESS = {"resource": "vip", "address": "192.0.2.9"}
HOLD = {"verb": "hold", **ADDRESS, "prefix": 24, "nic": "eth0", "session": 3}
NETWORK = (
    "link add eth0 type veth peer name eth1",
    "link set eth0 up",
    "link set eth1 up",
    "address add 192.0.2.1/24 dev eth0",
)


def _connect(path):
    deadline = time.monotonic() + TIMEOUT
    peer = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    peer.settimeout(TIMEOUT)
    while peer.connect_ex(str(path)):
        assert time.monotonic() < deadline, "the guard does not listen"
        time.sleep(0.02)
    return peer


def _request(peer, message):
    peer.send(json.dumps(message).encode())
    return json.loads(peer.recv(65536))


def _await_event(peer, name):
    while (message := json.loads(peer.recv(65536))).get("event") != name:
        pass
    return message


def _nftables():
    listed = subprocess.check_output(["nft", "-j", "list", "ruleset"])
    return {
        f"{kind} {each['family']} {each.get('table', '')} {each['name']}": True
        for item in json.loads(listed)["nftables"]
        for kind, each in item.items()
        if kind in ("table", "set", "chain")
    }


def _converse(path, daemon, agent):
    until = time.clock_gettime(time.CLOCK_BOOTTIME) + 60
    lease = {"verb": "lease", "session": 3, "until": until}
    lease["exclusive"] = {"vip": "kernel"}
    seen = {
        "attach": _request(daemon, {"verb": "attach"}),
        "lease": _request(daemon, lease),
        "expect": _request(agent, {"verb": "expect", **ADDRESS, "session": 3}),
        "hold": _request(agent, HOLD),
        "stale hold": _request(agent, {**HOLD, "session": 2}),
        "status": _request(agent, {"verb": "status"}),
        "nftables": _nftables(),
        "held file": json.loads(Path(f"{path}.held").read_bytes()),
        "until file": Path(f"{path}.until").read_bytes() == struct.pack("=d", until),
    }
    subprocess.run(["ip", "address", "del", "192.0.2.9/24", "dev", "eth0"], check=True)
    seen["lost"] = _await_event(daemon, "lost")
    seen["release"] = _request(agent, {"verb": "release", **ADDRESS})
    daemon.send(json.dumps({**lease, "until": 0.0, "asked": 7.5}).encode())
    seen["released"] = _await_event(daemon, "released")
    _request(agent, {"verb": "attach"})
    daemon.send(json.dumps(lease).encode())
    seen["superseded"] = _await_event(daemon, "superseded")
    agent.send(b'{"verb":"end"}')
    return seen


def _without_variable_values(data):
    """Replace times, the boot ID and prose by an empty value of the same type."""
    if isinstance(data, list):
        return [_without_variable_values(each) for each in data]
    if not isinstance(data, dict):
        return data
    variable = ("at", "until", "remaining", "boot", "reason")
    return {
        key: type(value)()
        if key in variable or key.endswith("_s")
        else _without_variable_values(value)
        for key, value in data.items()
    }


def main(folder):
    """Start a guard in this network namespace and run the session."""
    for line in NETWORK:
        subprocess.run(["ip", *line.split()], check=True)
    path = folder / "guard.sock"
    guard = subprocess.Popen([sys.executable, "-m", "clusterd.guard", "--socket", path])
    try:
        with _connect(path) as daemon, _connect(path) as agent:
            seen = _converse(path, daemon, agent)
            seen["exit status after end"] = guard.wait(TIMEOUT)
    finally:
        guard.kill()
    json.dump(_without_variable_values(seen), sys.stdout)


def run(folder, tree):
    """Return the session with the guard of the source tree `tree`."""
    module = [sys.executable, "-m", "tests.compat.guard_session", folder]
    return json.loads(subprocess.check_output(["unshare", "--net", *module], cwd=tree))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
