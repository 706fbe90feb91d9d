"""Fence agents: what they read, what their exit codes mean."""

from clusterd.agents.fence import TARGET, adapt_metadata, standard_input, to_ocf_code
from clusterd.model.agent import AgentMetadata, AgentName, Parameter
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation


def told(word: str, target: str = "", /, **params: str) -> list[str]:
    """Return the lines that an agent reads."""
    operation = Operation(
        operation_id="1",
        node=NodeName("n1"),
        session=1,
        instance=InstanceName("power"),
        operation=word,
        agent="fence:fence_x",
        params=params,
        meta={TARGET: target} if target else {},
    )
    return standard_input(operation).splitlines()


def test_the_target_is_named_twice() -> None:
    """As nodename, and as the plug, which most agents want."""
    assert told("off", "n2", ip="10.0.0.9") == [
        "action=off",
        "nodename=n2",
        "plug=n2",
        "ip=10.0.0.9",
    ]


def test_a_plug_that_is_configured_stays() -> None:
    """The outlet need not be called like the node."""
    assert told("off", "n2", plug="7") == ["action=off", "nodename=n2", "plug=7"]


def test_the_host_argument_can_be_another_or_none() -> None:
    """pcmk_host_argument says which; it is not for the agent."""
    assert "port=n2" in told("off", "n2", pcmk_host_argument="port")
    assert told("off", "n2", pcmk_host_argument="none") == ["action=off", "nodename=n2"]


def test_what_is_for_the_cluster_is_not_sent() -> None:
    """A configured action would turn a status into a reboot."""
    lines = told("status", action="off", pcmk_host_list="n1 n2", provides="unfencing")

    assert lines == ["action=status"]


def test_a_line_break_smuggles_no_parameter_in() -> None:
    """What stands behind it would be a line of its own."""
    assert told("off", ip="a\naction=on") == ["action=off", "ip=a"]


def test_a_start_looks_and_metadata_has_another_name() -> None:
    """Its words are not those of resource agents."""
    assert told("start") == ["action=monitor"]
    assert told("meta-data") == ["action=metadata"]


def test_off_is_an_answer_of_status_alone() -> None:
    """Everywhere else 2 is a failure."""
    assert to_ocf_code("status", 2) is ExitCode.NOT_RUNNING
    assert to_ocf_code("off", 2) is ExitCode.GENERIC_ERROR
    assert to_ocf_code("off", 0) is ExitCode.SUCCESS


def test_users_need_not_give_what_the_cluster_supplies() -> None:
    """Agents mark them as required all the same."""
    parameters = tuple(
        Parameter(name=n, required=True) for n in ("action", "plug", "ip")
    )
    metadata = AgentMetadata(name=AgentName("fence", "", "x"), parameters=parameters)

    found = {each.name: each.required for each in adapt_metadata(metadata).parameters}

    assert found == {"plug": False, "ip": True}
