#!/usr/bin/python
"""Ansible module: tell whether this host is in a cluster."""

from __future__ import annotations

DOCUMENTATION = """
module: clusterd_membership
short_description: Tell the role cluster whether a host is in a cluster (internal)
description:
  - Part of the role C(clusterd.ha.cluster). Its results may change in any release.
  - Changes nothing, and also works if clusterd is stopped or not installed.
options:
  wait:
    description: Seconds to wait for a member to have quorum.
    type: int
    default: 0
  data_directory:
    description: The daemon's C(--data).
    type: path
    default: /var/lib/clusterd
  clusterctl:
    description: The path to C(clusterctl), if it is not in the PATH.
    type: path
    default: clusterctl
author: The clusterd authors
"""

EXAMPLES = """
- clusterd.ha.clusterd_membership:
  register: membership
"""

RETURN = """
answer:
  description: The fields of C(Answer) in C(plugin_utils/formation.py).
  type: dict
  returned: success
clusterctl:
  description: The path to C(clusterctl); empty if clusterd is not installed.
  type: str
  returned: success
is_check_mode:
  description: Unlike C(ansible_check_mode), also true under the keyword C(check_mode).
  type: bool
  returned: success
"""

import json
import socket
import time
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.clusterd.ha.plugins.module_utils.clusterctl import (
    ARGUMENTS,
    SEARCH_PATH,
)

UNREACHABLE = 8
"""The exit code of `clusterctl` if no daemon responds."""
MEMBERSHIP_PROBLEMS = ("node-removed", "split-brain")
POLL_INTERVAL = 0.5


def read_identity(directory: str) -> dict | None:
    """Return the content of `node.json`, or None if there certainly is no such file."""
    try:
        return json.loads(Path(directory, "node.json").read_bytes())
    except FileNotFoundError:
        return None
    except ValueError:
        return {}  # The daemon refuses to start, and its error names the way out.


def unusable(error: str) -> dict:
    """Return the answer of a host that is or may be in a cluster, but says no more."""
    return {"state": "unusable", "error": error}


def interpret(identity: dict | None, status: dict) -> dict:
    """Return the answer for a host's identity and the output of `clusterctl status`."""
    if "error" in status:
        return interpret_error(identity, status["error"])
    for problem in status["problems"]:
        if problem.get("kind") in MEMBERSHIP_PROBLEMS:
            return unusable(f"{problem['text']}; hint: {problem['next']}")
    if "full_members" in status:
        return unusable("it is a remote member; take it out of the role's groups")
    peers = {
        node["name"]: {
            "address": node["address"],
            "is_pending": node["member_state"] == "pending",
            "is_reachable": node.get("reachable", True),
        }
        for node in status["nodes"]
        if not node.get("remote")
    }
    if status["node"] not in peers:
        return unusable("it is not among its cluster's nodes; hint: clusterctl status")
    return {
        "state": "member",
        "node": status["node"],
        "cluster": status["cluster"],
        "is_witness": bool(identity and identity.get("is_witness")),
        "has_quorum": status["quorum"]["has"],
        "peers": peers,
    }


def interpret_error(identity: dict | None, error: dict) -> dict:
    """Return the answer of a host on which `clusterctl status` has failed."""
    text = error["text"] + (f"; hint: {error['hint']}" if error["hint"] else "")
    if error["code"] == "E-NO-CLUSTER":
        if identity is None:
            return {"state": "empty"}
        return unusable(
            "it has a cluster's data, but its daemon reports no cluster; hint:"
            " journalctl -u clusterd"
        )
    if error["exit"] != UNREACHABLE:
        return unusable(text)
    if identity is None:
        return {"state": "unstarted", "error": text}
    return unusable(f"it is in a cluster, but {text}")


def ask(module: AnsibleModule, program: str | None) -> dict:
    """Return this host's answer. Raises OSError."""
    directory = module.params["data_directory"]
    if program is None:
        if read_identity(directory) is None:
            return {"state": "empty"}
        return unusable(
            f"{directory} has a cluster's data, but clusterd is not installed; hint:"
            " install it, and the node rejoins"
        )
    _, out, err = module.run_command([program, "status", "-o", "json"])
    try:
        status = json.loads(out)
    except ValueError:
        return unusable(f"`clusterctl status` has failed: {err.strip()[-500:]}")
    return interpret(read_identity(directory), status)


def main() -> None:
    """Return the answer; a member that has just started may first reach quorum."""
    module = AnsibleModule(
        argument_spec={
            "wait": {"type": "int", "default": 0},
            "data_directory": {"type": "path", "default": "/var/lib/clusterd"},
            **ARGUMENTS,
        },
        supports_check_mode=True,
    )
    program = module.get_bin_path(module.params["clusterctl"], opt_dirs=SEARCH_PATH)
    deadline = time.monotonic() + module.params["wait"]
    try:
        answer = ask(module, program)
        while answer.get("has_quorum") is False and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)
            answer = ask(module, program)
    except OSError as error:
        module.fail_json(msg=f"{error}; the task must run as root (become: true)")
    module.exit_json(
        changed=False,
        answer={**answer, "hostname": socket.gethostname().partition(".")[0]},
        clusterctl=program or "",
        is_check_mode=module.check_mode,
    )


if __name__ == "__main__":
    main()
