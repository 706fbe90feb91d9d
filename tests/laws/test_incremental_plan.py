"""The live planner keeps its last plan: nobody must notice."""

from hypothesis import given

from clusterd.model.cluster import ClusterState
from clusterd.policy.live.incremental import plan_incrementally
from clusterd.policy.plan import plan
from tests.laws.live_clusters import LAW, courses, text_of


@LAW
@given(courses())
def test_a_plan_does_not_depend_on_the_one_before(course: list[ClusterState]) -> None:
    """What rests is left out, and the plan is the same to the last word."""
    planned = None
    for state in course:
        planned = plan_incrementally(state, planned)

        assert text_of(planned.transition) == text_of(plan(state))
