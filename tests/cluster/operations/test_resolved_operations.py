"""Agents get the scheduler's resolved parameters and timeouts, and start once."""

import pytest

from clusterd.api.config_checks import check_addresses
from clusterd.config.diagnostic import Code
from clusterd.config.loader import load
from clusterd.fencing.configuration import read_fencing_config
from clusterd.model.agent import AgentMetadata, AgentName, Parameter
from clusterd.model.membership import Member
from clusterd.model.stop_plan import stop_plan
from clusterd.state.formats import FORMAT_1, FORMAT_2, readable
from clusterd.views.resources import resource_document
from tests.cluster.configured import apply, calls, given, loaded, running
from tests.cluster.harness import N1

pytestmark = pytest.mark.variation_except_first

WEB = "resources: {web: {agent: test:Echo}}\n"
ON_N1 = '{attribute: "#uname", value: n1}'


def in_group(params):
    return WEB + f"groups: {{shop: {{members: [web], params: {{{params}}}}}}}"


@pytest.mark.parametrize(
    ("text", "starts"),
    [
        pytest.param(in_group("v: group"), [("n1", "group")], id="group"),
        pytest.param(
            f"""
            resources:
              web:
                agent: test:Echo
                rules: [{{when: {ON_N1}, params: {{v: ruled}}}}]
            groups: {{shop: {{members: [web]}}}}
            clones: {{shops: {{resource: shop, params: {{v: clone}}}}}}
            """,
            [("n1", "ruled"), ("n2", "clone"), ("n3", "clone")],
            id="clone, and a rule on one node",
        ),
        pytest.param(
            f"""
            resources:
              web:
                agent: test:Echo
                params: {{v: plain}}
                operations:
                  start: {{rules: [{{when: {ON_N1}, params: {{v: operation}}}}]}}
            """,
            [("n1", "operation")],
            id="rule of an operation",
        ),
    ],
)
def test_inherited_parameter_reaches_the_agent_with_one_start(text, starts):
    world = running(text)

    assert given(world, "start", "v") == starts
    assert calls(world, "stop") == []


def test_changed_group_parameter_restarts_or_reloads_once():
    world = running(in_group("v: old, level: 1"))

    apply(world, in_group("v: new, level: 1"))
    assert given(world, "stop", "v") == [("n1", "old")]
    assert given(world, "start", "v") == [("n1", "new")]

    apply(world, in_group("v: new, level: 2"))
    assert given(world, "reload-agent", "level") == [("n1", "2")]
    assert calls(world, "stop") == []


def test_reload_with_parameters_of_its_own_runs_once():
    text = """
    resources:
      web:
        agent: test:Echo
        params: {level: %d}
        operations: {reload-agent: {params: {v: own}}}
    """
    world = running(text % 1)

    apply(world, text % 2)

    assert given(world, "reload-agent", "v") == [("n1", "own")]


def test_private_parameter_of_a_group_is_marked_for_masking():
    started = running(in_group("key: hush")).state(N1).status.of(N1, "web").started

    assert (started.params, started.private) == ({"key": "hush"}, ("key",))


STOP_ONLY = "rules: [{when: {operation: {name: stop}}, meta: {timeout: 3m}}]"
OTHER_AGENT = "rules: [{when: {agent: {type: Other}}, meta: {timeout: 3m}}]"


@pytest.mark.parametrize(
    ("defaults", "stop", "seconds"),
    [
        ("meta: {timeout: 240s}", "", (240, 240, 240)),
        ("meta: {timeout: 240s}", "timeout: 5s", (240, 240, 5)),
        ("meta: {timeout: 5s}", "", (30, 30, 30)),
        ("meta: {timeout: 5s}", "timeout: default", (30, 30, 5)),
        (STOP_ONLY, "", (30, 30, 180)),
        (OTHER_AGENT, "meta: {timeout: 7s}", (30, 30, 7)),
    ],
)
def test_agent_and_stop_plan_get_the_resolved_timeout(defaults, stop, seconds):
    text = f"""
    operation-defaults: {{{defaults}}}
    resources:
      web: {{agent: test:Echo, operations: {{stop: {{{stop}}}}}, meta: {{%s}}}}
    """
    world = running(text % "")
    (_, start), (_, monitor) = calls(world, "start")[0], calls(world, "monitor")[1]
    apply(world, text % "target-role: stopped")
    ((_, stopped),) = calls(world, "stop")

    assert (start.timeout, monitor.timeout, stopped.timeout) == seconds
    assert stop_plan(loaded(text % ""))["web"].stop_timeout == stopped.timeout


@pytest.mark.parametrize(("log_format", "stored"), [(FORMAT_1, 120), (FORMAT_2, 0)])
def test_format_1_stores_inherited_timeouts_explicitly(log_format, stored):
    configuration = loaded(WEB + "operation-defaults: {meta: {timeout: 120s}}")

    (web,) = readable(configuration, log_format).primitives()

    assert {each.timeout for each in web.operations} == {stored}


def test_stop_plan_allows_for_the_longest_timeout_of_a_date_rule():
    night = "{when: {date: {test: date_spec, spec: {hours: 2}}}, meta: {timeout: 9m}}"
    text = WEB + f"operation-defaults: {{meta: {{timeout: 1m}}, rules: [{night}]}}"

    assert stop_plan(loaded(text))["web"].stop_timeout == 540


def test_operation_options_become_meta_attributes_but_an_implied_block_does_not():
    text = """
    operation-defaults: {meta: {my-option: x}}
    resources: {web: {agent: test:Echo, meta: {%s}}}
    """
    world = running(text % "")
    assert given(world, "start", "CRM_meta_my_option") == [("n1", "x")]

    apply(world, text % "target-role: stopped")
    assert given(world, "stop", "CRM_meta_on_fail") == [("n1", None)]


def test_start_waits_for_the_stop_of_a_resource_with_the_same_group_address():
    text = """
    resources: {a: {agent: test:Echo}, b: {agent: test:Echo}}
    groups:
      first: {members: [a], params: {ip: %s}}
      second: {members: [b], params: {ip: %s}}
    """
    world = running(text % ("x", "y"))
    world.computers[N1].failing.add("stop")

    apply(world, text % ("z", "x"))

    assert given(world, "stop", "ip")[0] == ("n1", "x")
    assert calls(world, "start") == []


def test_status_shows_the_address_that_a_rule_selected():
    rule = f"rules: [{{when: {ON_N1}, params: {{ip: 192.0.2.1}}}}]"
    world = running(f"resources: {{web: {{agent: test:Echo, {rule}}}}}")

    state = world.state(N1)
    web = resource_document(state.configuration.resources[0], state)

    assert web["address"] == "192.0.2.1"


@pytest.mark.parametrize(
    "setting",
    [
        "params: {ip: 192.0.2.1}",
        f"rules: [{{when: {ON_N1}, params: {{ip: 192.0.2.1}}}}]",
    ],
)
def test_address_of_a_group_counts_as_given_and_may_not_be_a_members(setting):
    vip = AgentMetadata(
        name=AgentName("ocf", "clusterd", "VIP"),
        parameters=(Parameter(name="ip", required=True),),
    )
    text = f"""
    resources: {{vip: {{agent: clusterd:VIP}}}}
    groups: {{site: {{members: [vip], {setting}}}}}
    """
    member = Member(name=N1, raft_id=1, address="192.0.2.1:7447")

    found = load(text, file="f", metadata={str(vip.name): vip})
    assert found.diagnostics == ()
    (error,) = check_addresses(found, text, "f", [member], {}).diagnostics
    assert error.code is Code.MEMBER_ADDRESS


def test_fence_device_inherits_the_parameters_of_its_group():
    text = """
    resources: {pdu: {agent: "fence:fence_apc"}}
    groups: {power: {members: [pdu], params: {ip: 192.0.2.9}}}
    """
    configuration = load(text, file="f", metadata=None).configuration

    (device,) = read_fencing_config(configuration, {}, nodes={N1}).configure.devices

    assert device.params["ip"] == "192.0.2.9"
