"""Property test: the live planner's cache does not change its plans."""

from hypothesis import given

from clusterd.model.cluster import ClusterState
from clusterd.policy.live.incremental import plan_incrementally
from clusterd.policy.plan import plan
from tests.properties.live_clusters import LAW, courses, text_of


@LAW
@given(courses())
def test_incremental_plan_equals_full_plan(course: list[ClusterState]) -> None:
    planned = None
    for state in course:
        planned = plan_incrementally(state, planned)

        assert text_of(planned.transition) == text_of(plan(state))
