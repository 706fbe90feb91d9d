"""Reduce a decision to a comparable form without action numbers."""

from clusterd.policy.decide import Decision
from clusterd.policy.output.summary_line import texts
from clusterd.policy.world.action import Action


def outcome(decision: Decision) -> tuple[object, ...]:
    """Return the real actions, their edges, the summary and the recheck time."""
    graph = decision.graph
    real = {
        each.action: _name(each.action) for each in graph.synapses if _real(each.action)
    }
    edges = sorted(
        (_name(edge.first), name, edge.flags)
        for action, name in real.items()
        for edge in graph.of_action[action].inputs
    )
    said = sorted(texts(decision.summary)), [str(each) for each in decision.summary]
    return sorted(real.values()), edges, said, decision.world.recheck


def _real(action: Action) -> bool:
    return not action.pseudo


def _name(action: Action) -> str:
    node = action.node.name if action.node is not None else ""
    return f"{action.key} {node} {action.fence_mode} {sorted(action.meta.items())}"
