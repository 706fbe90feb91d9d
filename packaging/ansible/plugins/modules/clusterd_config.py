#!/usr/bin/python
"""Ansible module: apply a cluster configuration."""

DOCUMENTATION = """
module: clusterd_config
short_description: Apply a clusterd configuration
description:
  - Replaces the configuration of the cluster if it differs, ignoring formatting.
  - In check mode it reports the changes and the actions the cluster would take.
  - Holds such as that of C(clusterctl cluster stop) stay in force, with a warning.
  - The warnings of C(clusterctl config apply) become Ansible's warnings.
  - If nothing changes, so do the errors in C(clusterctl status).
options:
  content:
    description: The configuration as YAML text. Either this or O(src). Never logged.
    type: str
  src:
    description: A file on the managed host.
    type: path
  message:
    description: The reason for the change, shown in C(clusterctl config log).
    type: str
    default: ""
  if_version:
    description: Fail unless this is the current configuration version.
    type: int
  wait:
    description: Seconds to wait for a settled cluster; 0 does not wait.
    type: int
    default: 0
  clusterctl:
    description: The path to C(clusterctl), if it is not in the PATH.
    type: path
    default: clusterctl
author: The clusterd authors
"""

EXAMPLES = """
- clusterd.ha.clusterd_config:
    content: "{{ lookup('template', 'cluster.yaml.j2') }}"
    message: third API node
    wait: 60
"""

RETURN = """
version:
  description: The configuration version after the task.
  type: int
  returned: success
changes:
  description: One entry per change. Values that may hold passwords are hidden.
  type: list
  returned: success
plan:
  description: The resulting cluster actions as text; null if not available.
  type: list
  returned: success
"""

import re
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.clusterd.ha.plugins.module_utils.clusterctl import (
    ARGUMENTS,
    attempt,
    diagnostic_line,
    waiting,
)

HIDDEN = "***"
PUBLIC_SUBJECTS = ("constraint", "tag", "fencing level", "member", "load balancer API")
RESOURCES = ("resource", "group", "clone")
"""The subjects that are summarized by their agent or their members."""
PUBLIC_FIELDS = re.compile(
    r"agent|members|resource|operations|name|address|port|order of .*|stickiness"
    r"|(meta|utilization|properties)\.(?!extra|tiebreaker).*"
)


def without_values(change: dict) -> dict:
    """Hide the values of a change, unless they are known to hold no password."""
    subject, field = change["subject"], change["field"]
    is_public = (
        subject in RESOURCES if field is None else PUBLIC_FIELDS.fullmatch(field)
    )
    if is_public or subject in PUBLIC_SUBJECTS:
        return change
    before, after = (change[k] and HIDDEN for k in ("before", "after"))
    rendered = f"{change['rendered'][0]} {subject} {change['name']}".rstrip()
    if field is not None:
        rendered += f"  {field} {before or '(not set)'} → {after or '(not set)'}"
    return {**change, "before": before, "after": after, "rendered": rendered}


def version_of(status: dict) -> int:
    """Return the configuration version in a status; 0 if there is none."""
    return (status.get("config") or {}).get("version", 0)


def errors_of(status: dict) -> list[str]:
    """Return the problems of a status that are errors, each with its next step."""
    errors = (e for e in status.get("problems", ()) if e.get("severity") == "error")
    return [f"{each['text']}; next: {each['next']}" for each in errors]


def fail(module: AnsibleModule, failure: dict, old: int) -> None:
    """Fail the task, and say so if the configuration has replaced version `old`."""
    status, _ = attempt(module, "status")
    if (new := version_of(status)) <= old:
        module.fail_json(**failure)
    undo = f"; to undo it: clusterctl config rollback {old}" if old else ""
    lines = [failure["msg"], *errors_of(status), f"version {new} is in force{undo}"]
    module.fail_json(msg="\n".join(lines), rc=failure["rc"], changed=True)


def main() -> None:
    """Apply, or in check mode only compare."""
    module = AnsibleModule(
        argument_spec={
            "content": {"type": "str", "no_log": True},
            "src": {"type": "path"},
            "message": {"type": "str", "default": ""},
            "if_version": {"type": "int"},
            "wait": {"type": "int", "default": 0},
            **ARGUMENTS,
        },
        mutually_exclusive=[("content", "src")],
        required_one_of=[("content", "src")],
        supports_check_mode=True,
    )
    params = module.params
    text = params["content"]
    if text is None:
        try:
            text = Path(params["src"]).read_text(encoding="utf-8")
        except OSError as error:
            module.fail_json(msg=str(error))
    words = ["config", "apply", "-", "--yes", "-m", params["message"]]
    if params["if_version"] is not None:
        words += ["--if-version", str(params["if_version"])]
    mode = ["--dry-run"] if module.check_mode else waiting(params["wait"])
    before, _ = attempt(module, "status")
    answer, failure = attempt(module, *words, *mode, stdin=text)
    for each in answer.get("diagnostics", ()):
        if each["severity"] == "warning":
            module.warn(diagnostic_line(each))
    if failure:
        fail(module, failure, version_of(before))
    if not answer["changes"]:
        for each in errors_of(before):
            module.warn(each)
    changes = [without_values(each) for each in answer["changes"]]
    preview = [*(each["rendered"] for each in changes), *(answer["summary"] or ())]
    module.exit_json(
        changed=bool(changes),
        diff={"prepared": "".join(f"{each}\n" for each in preview)} if changes else {},
        version=answer["version"],
        changes=changes,
        plan=answer["summary"],
    )


if __name__ == "__main__":
    main()
