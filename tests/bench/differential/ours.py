"""Run clusterd's scheduler on a CIB, with output comparable to `crm_simulate`'s."""

from clusterd.policy.decide import decide
from clusterd.policy.output.dot import dot_lines as our_dot
from clusterd.policy.output.summary_line import texts
from tests.bench.differential.oracle import dot_lines, score_lines, summary_lines
from tests.bench.differential.verdict import Verdict
from tests.cibs import read_cib


def decided(cib: bytes) -> Verdict:
    """Return the comparable result; like `crm_simulate`, treat the CIB as sanitized."""
    decision = decide(read_cib(cib), trail=False, scores=True, sanitized=True)
    world = decision.world
    actions, edges = dot_lines(list(our_dot(world)))
    return Verdict(
        frozenset(score_lines(world.score_lines or [])),
        frozenset(summary_lines(texts(decision.summary))),
        actions,
        edges,
    )
