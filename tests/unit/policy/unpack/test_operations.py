"""Configured operations."""

import pytest

from clusterd.policy.unpack.operations import find_op, op_meta
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.unpack.builders import params, primitive, unpacked

_OP_DEFAULTS = """<op_defaults><meta_attributes id="d">
  <rule id="dr" boolean-op="and">
    <op_expression id="de" name="start"/>
  </rule>
  <nvpair id="d1" name="timeout" value="77s"/>
</meta_attributes></op_defaults>"""


def _ops(
    *ops: str, inside: str = "", agent: str | None = None
) -> tuple[World, Resource]:
    text = f"{inside}<operations>{''.join(ops)}</operations>"
    given = {} if agent is None else {"agent": agent}
    w = unpacked(primitive("r", text, **given), extra=_OP_DEFAULTS)
    return w, w.by_id["r"]


def _meta(told: tuple[World, Resource], task: str, interval: int = 0) -> dict[str, str]:
    w, resource = told
    return op_meta(w, resource, task, interval, find_op(resource, task, interval))


def test_an_op_is_found_by_name_and_duration() -> None:
    """HIS-60."""
    _, resource = _ops('<op id="m" name="monitor" interval="1min"/>')

    found = find_op(resource, "monitor", 60_000)
    assert found is not None
    assert found.id == "m"
    assert find_op(resource, "monitor", 0) is None


def test_a_disabled_op_is_found_only_on_demand() -> None:
    """HIS-60, ACT-51."""
    _, resource = _ops('<op id="m" name="monitor" interval="10" enabled="false"/>')

    assert find_op(resource, "monitor", 10_000) is None
    assert find_op(resource, "monitor", 10_000, include_disabled=True) is not None


def test_migrations_fall_back_to_migrate_op() -> None:
    """HIS-60."""
    _, resource = _ops('<op id="m" name="migrate" interval="0"/>')

    assert find_op(resource, "migrate_to", 0) is not None


def test_op_attributes_override_meta_blocks() -> None:
    """INP-90, INP-91."""
    block = (
        '<meta_attributes id="b"><nvpair id="c" name="timeout" value="5s"/>'
        '<nvpair id="d" name="record-pending" value="1"/></meta_attributes>'
    )
    told = _ops(f'<op id="m" name="monitor" interval="10s" timeout="9s">{block}</op>')

    assert _meta(told, "monitor", 10_000) == {
        "name": "monitor",
        "interval": "10000",
        "timeout": "9000",
        "record-pending": "1",
    }


def test_defaults_apply_to_the_operations_they_name() -> None:
    """INP-90, INP-14."""
    told = _ops()

    assert _meta(told, "start") == {"timeout": "77000"}
    assert _meta(told, "stop") == {"timeout": "20000"}


def test_a_probe_borrows_the_timeout_of_the_most_frequent_monitor() -> None:
    """INP-90."""
    told = _ops(
        '<op id="m" name="monitor" interval="60s" timeout="1s"/>',
        '<op id="n" name="monitor" interval="10s" timeout="2s"/>',
    )

    assert _meta(told, "monitor") == {"timeout": "2000"}


def test_fence_device_start_uses_pcmk_monitor_timeout() -> None:
    """INP-92."""
    told = _ops(
        inside=params("r", pcmk_monitor_timeout="99s"), agent='class="stonith" type="x"'
    )

    assert _meta(told, "start")["timeout"] == "99000"
    assert _meta(told, "stop")["timeout"] == "20000"


@pytest.mark.parametrize(
    ("attribute", "delay"),
    [
        pytest.param('start-delay="90s"', "90000", id="plain"),
        # 12:00:00 now: 5 minutes after the last multiple, 10 before the next.
        pytest.param('interval-origin="2024-02-29 11:55"', "600000", id="origin"),
    ],
)
def test_start_delay_comes_from_option_or_interval_origin(
    attribute: str, delay: str
) -> None:
    """INP-93."""
    told = _ops(f'<op id="m" name="monitor" interval="15min" {attribute}/>')

    assert _meta(told, "monitor", 900_000)["start-delay"] == delay
