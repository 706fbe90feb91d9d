#!/usr/bin/python
"""Ansible module: online, standby or maintenance for a node."""

DOCUMENTATION = """
module: clusterd_node
short_description: Set a cluster node to online, standby or maintenance
description:
  - C(standby) moves all resources off the node.
  - C(maintenance) leaves its resources running but unmanaged.
  - In check mode it reports what the cluster would do.
options:
  name:
    description: The node, as C(clusterctl node list) names it.
    type: str
    required: true
  state:
    description: The desired state of the node.
    type: str
    choices: [online, standby, maintenance]
    default: online
  message:
    description: The reason, shown in C(clusterctl status) until the node is online.
    type: str
    default: ""
  override:
    description: Safety checks to skip, such as C(last-home) (last eligible node).
    type: list
    elements: str
    default: []
  wait:
    description: Seconds to wait until everything has moved; 0 does not wait.
    type: int
    default: 0
  clusterctl:
    description: The path to C(clusterctl), if it is not in the PATH.
    type: path
    default: clusterctl
author: The clusterd authors
"""

EXAMPLES = """
- clusterd.ha.clusterd_node:
    name: node1
    state: standby
    message: kernel update
    wait: 300
"""

RETURN = """
plan:
  description: The resulting cluster actions as text.
  type: list
  returned: success
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.clusterd.ha.plugins.module_utils.clusterctl import (
    ARGUMENTS,
    call,
    waiting,
)


def main() -> None:
    """Request the state; the daemon reports whether anything changed."""
    module = AnsibleModule(
        argument_spec={
            "name": {"type": "str", "required": True},
            "state": {
                "type": "str",
                "choices": ["online", "standby", "maintenance"],
                "default": "online",
            },
            "message": {"type": "str", "default": ""},
            "override": {"type": "list", "elements": "str", "default": []},
            "wait": {"type": "int", "default": 0},
            **ARGUMENTS,
        },
        supports_check_mode=True,
    )
    params = module.params
    name, message = params["name"], ["-m", params["message"]]
    overridden = [f"--override={each}" for each in params["override"]]
    words = {
        "online": ["online", name],
        "standby": ["standby", name, *message, *overridden],
        "maintenance": ["maintenance", "on", "--node", name, *message],
    }[params["state"]]
    mode = ["--dry-run"] if module.check_mode else waiting(params["wait"])
    answer = call(module, *words, "--yes", *mode)
    module.exit_json(changed=answer["would_change"], plan=answer["plan"] or [])


if __name__ == "__main__":
    main()
