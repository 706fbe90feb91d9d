"""Ansible action of the role `cluster`: turn the hosts' answers into a plan, or fail.

It runs on the control machine. `plugin_utils.formation` makes the decision.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.plugins.action import ActionBase

from ansible_collections.clusterd.ha.plugins.plugin_utils.formation import (
    Answer,
    Host,
    Peer,
    decide,
)


class ActionModule(ActionBase):
    """Takes `cluster`, `config`, `listed`, `witnesses`, and each host's `results`."""

    def run(
        self, tmp: None = None, task_vars: dict[str, Any] | None = None
    ) -> dict[str, Any]:
        """Return the plan; in check mode, it is a change if it has steps."""
        super().run(tmp, task_vars)
        args, variables = self._task.args, task_vars or {}
        results = {result["item"]: result for result in args["results"]}
        hosts = []
        for name in args["listed"]:
            settings = variables["hostvars"][name].get("_clusterd_settings", {})
            hosts.append(
                Host(
                    name=name,
                    answer=_answer(results.get(name, {})),
                    is_witness=name in args["witnesses"],
                    is_in_play=name in variables["ansible_play_batch"],
                    node_name=str(settings.get("node_name", "")),
                    address=str(settings.get("address", "")),
                )
            )
        is_check_mode = bool(self._task.check_mode)
        plan = decide(
            args["cluster"], hosts, config=args["config"], is_check_mode=is_check_mode
        )
        if plan.sponsor is None:
            return {"failed": True, "msg": "\n".join(plan.errors)}

        def described(host: Host) -> dict[str, Any]:
            options = [f"--name={host.node}", f"--address={host.address}"]
            return {
                "host": host.name,
                "node": host.node,
                "is_witness": host.is_witness,
                "options": options if host.address else options[:1],
                "clusterctl": results[host.name]["clusterctl"],
            }

        steps = [f"{host.name} joins as {host.node}" for host in plan.joiners]
        if plan.founder is not None:
            steps.insert(0, f"{plan.founder.name} founds cluster {args['cluster']}")
        is_preview = is_check_mode and bool(steps)
        return {
            "changed": is_preview,
            "warnings": list(plan.warnings),
            "steps": steps,
            "is_founding": plan.founder is not None,
            "sponsor": described(plan.sponsor),
            "joiners": [described(host) for host in plan.joiners],
            "may_configure": plan.is_complete and not is_preview,
        }


def _answer(result: Mapping[str, Any]) -> Answer:
    """Return the answer in a result of `clusterd_membership`; any other is silence."""
    if "answer" not in result:
        error = " ".join(str(result.get("msg", "it was not asked")).split())
        return Answer(state="silent", error=error)
    fields = dict(result["answer"])
    peers = {node: Peer(**peer) for node, peer in fields.pop("peers", {}).items()}
    return Answer(peers=peers, **fields)
