#!/usr/bin/python
"""Ansible module: return the cluster status."""

DOCUMENTATION = """
module: clusterd_info
short_description: Return the status of a clusterd cluster
description:
  - Returns the output of C(clusterctl status -o json). Works without quorum.
options:
  wait:
    description: Seconds to wait first until the cluster has settled; 0 does not wait.
    type: int
    default: 0
  clusterctl:
    description: The path to C(clusterctl), if it is not in the PATH.
    type: path
    default: clusterctl
author: The clusterd authors
"""

EXAMPLES = """
- clusterd.ha.clusterd_info:
    wait: 60
  register: cluster
- ansible.builtin.assert:
    that: cluster.status.health == "OK"
"""

RETURN = """
status:
  description: Health, quorum, nodes, resources, holds and problems.
  type: dict
  returned: success
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.clusterd.ha.plugins.module_utils.clusterctl import (
    ARGUMENTS,
    call,
)


def main() -> None:
    """Return the status without changing anything."""
    module = AnsibleModule(
        argument_spec={"wait": {"type": "int", "default": 0}, **ARGUMENTS},
        supports_check_mode=True,
    )
    seconds = module.params["wait"]
    if seconds:
        call(module, "wait", "--timeout", f"{seconds}s")
    module.exit_json(changed=False, status=call(module, "status"))


if __name__ == "__main__":
    main()
