"""Effective meta-attributes and the resource fields derived from them."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.world.enums import MultipleActive, Requires, Role
from clusterd.policy.world.resource import Resource
from tests.unit.policy.unpack.builders import meta, params, primitive, unpacked

_DEFAULTS = """<rsc_defaults><meta_attributes id="d">
  <nvpair id="d1" name="resource-stickiness" value="100"/>
</meta_attributes></rsc_defaults>"""


def _one(options: dict[str, str] | None = None, **values: str) -> Resource:
    w = unpacked(primitive("r", meta("r", **values)), options=options)
    return w.by_id["r"]


def test_own_values_override_group_and_defaults() -> None:
    """INP-40."""
    group = primitive("a", meta("a", priority="1")) + primitive("b")
    w = unpacked(
        f'<group id="g">{meta("g", priority="2")}{group}</group>', extra=_DEFAULTS
    )

    assert [w.by_id[name].priority for name in ("a", "b")] == [1, 2]
    assert w.by_id["a"].stickiness == 100


def test_clones_default_to_stickiness_one() -> None:
    """INP-40."""
    w = unpacked(f'<clone id="c">{primitive("r")}</clone>{primitive("s")}')

    assert [w.by_id[name].stickiness for name in ("c", "r:0", "s")] == [1, 1, 0]


@pytest.mark.parametrize(
    ("text", "role"),
    [
        pytest.param("Stopped", Role.STOPPED, id="stopped"),
        pytest.param("Started", Role.UNKNOWN, id="no restriction"),
        pytest.param("Promoted", Role.UNKNOWN, id="not promotable"),
        pytest.param("Running", Role.UNKNOWN, id="invalid"),
    ],
)
def test_only_stopped_target_role_restricts_primitive(text: str, role: Role) -> None:
    """INP-41."""
    assert _one(target_role=text).next_role is role


def test_unpromoted_target_role_restricts_promotable_clone() -> None:
    """INP-41."""
    values = meta("c", promotable="true", target_role="Unpromoted")
    w = unpacked(f'<clone id="c">{values}{primitive("r")}</clone>')

    assert w.by_id["r:0"].next_role is Role.UNPROMOTED


@pytest.mark.parametrize(
    ("text", "threshold"),
    [("3", 3), ("0", 0), ("-1", INFINITY), ("x", INFINITY), ("default", INFINITY)],
)
def test_negative_or_invalid_threshold_is_infinity(text: str, threshold: int) -> None:
    """INP-42."""
    assert _one(migration_threshold=text).threshold == threshold


def test_maintenance_overrides_is_managed() -> None:
    """INP-45."""
    cluster = _one({"maintenance-mode": "true"}, is_managed="true")
    own = _one(maintenance="true", is_managed="true")

    assert not cluster.managed
    assert cluster.in_maintenance
    assert not own.managed
    assert own.in_maintenance


def test_unmanaged_does_not_imply_maintenance() -> None:
    """INP-45."""
    resource = _one(is_managed="false")

    assert not resource.managed
    assert not resource.in_maintenance


@pytest.mark.parametrize(
    ("options", "requires"),
    [
        pytest.param({}, Requires.FENCING, id="fencing"),
        pytest.param({"fencing-enabled": "0"}, Requires.QUORUM, id="no fencing"),
        pytest.param(
            {"fencing-enabled": "0", "no-quorum-policy": "ignore"},
            Requires.NOTHING,
            id="quorum ignored",
        ),
    ],
)
def test_missing_or_invalid_requires_follows_cluster_options(
    options: dict[str, str], requires: Requires
) -> None:
    """INP-50."""
    assert _one(options).requires is requires
    assert _one(options, requires="luck").requires is requires


def test_unfencing_device_makes_unfencing_the_default() -> None:
    """INP-50, ACT-95."""
    device = primitive(
        "f", meta("f", provides="unfencing"), agent='class="stonith" type="x"'
    )
    w = unpacked(device + primitive("r"))

    assert w.unfencing
    assert w.by_id["r"].requires is Requires.UNFENCING
    assert w.by_id["f"].requires is Requires.QUORUM


def test_reconnect_interval_is_failure_timeout() -> None:
    """INP-42."""
    inside = meta("c", failure_timeout="1h") + params("c", reconnect_interval="30s")
    agent = 'class="ocf" provider="pacemaker" type="remote"'
    connection = unpacked(primitive("c", inside, agent=agent)).by_id["c"]

    assert connection.failure_timeout == 30_000
    assert connection.reconnect_interval == 30
    assert connection.allow_migrate


def test_unknown_multiple_active_means_stop_start() -> None:
    """INP-42."""
    assert _one(multiple_active="panic").multiple_active is MultipleActive.STOP_START
    assert _one(multiple_active="block").multiple_active is MultipleActive.BLOCK
