"""Fence agents: parameters on standard input, one per line, and no arguments.

Source: FenceAgentAPI of fence-agents, and what Pacemaker's fencer sends.
"""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.model.agent import AgentMetadata, OperationAdvice
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation

ENVIRONMENT: Mapping[str, str] = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "LC_ALL": "C",
    # The library of these agents then leaves all time limits to us.
    "PCMK_service": "pacemaker-fenced",
}

PREFIX = "fence_"
"""How the name of every fence agent begins."""

DIRECTORIES = ("/usr/sbin", "/sbin")

TARGET = "fence_target"
"""The meta attribute of an operation that names the node to be fenced."""

HOST_ARGUMENT = "pcmk_host_argument"
"""Parameter of a device: which one of the agent's takes the node; `none`: none."""

CLUSTER_PARAMETERS = frozenset(
    {"action", "provides", "stonith-timeout", "stonith_timeout", "crm_feature_set"}
)
"""Parameters of a device that are for the cluster and not for the agent."""

METADATA_REQUEST = "action=metadata\n"
"""What an agent reads that shall say what it is."""

DEFAULT_OPERATIONS = (
    OperationAdvice(name="start", timeout=20.0),
    OperationAdvice(name="stop", timeout=20.0),
    OperationAdvice(name="monitor", timeout=20.0, interval=60.0),
)
"""How a device is looked after where nothing else is said."""

_ACTIONS = {"start": "monitor", "meta-data": "metadata"}


def action(operation: str) -> str:
    """Return the agent's word for an operation: a device that starts is looked at."""
    return _ACTIONS.get(operation, operation)


def fixed_result(operation: Operation) -> ExitCode | None:
    """Return the answer to what needs no call of the agent, or None.

    A device runs where somebody looks after it, and nowhere else: nothing has to be
    done to end that, and nothing can be found.
    """
    if operation.operation == "stop":
        return ExitCode.SUCCESS
    is_probe = operation.operation == "monitor" and not operation.interval
    if is_probe and operation.expected == ExitCode.NOT_RUNNING.value:
        return ExitCode.NOT_RUNNING
    return None


def standard_input(operation: Operation) -> str:
    """Return what the agent reads for `operation`.

    A value can hold no line break here: what stands behind one would be taken for
    a parameter of its own, so it ends there.
    """
    lines = {"action": action(operation.operation)}
    target = operation.meta.get(TARGET, "")
    if target:
        lines["nodename"] = target
        argument = operation.params.get(HOST_ARGUMENT, "plug")
        if argument != "none" and operation.params.get(argument) in (None, "dynamic"):
            lines[argument] = target
    lines |= {
        name: value
        for name, value in operation.params.items()
        if name not in CLUSTER_PARAMETERS
        and not name.startswith("pcmk_")
        and value != "dynamic"
    }
    return "".join(f"{k}={v.partition(chr(10))[0]}\n" for k, v in lines.items())


def adapt_metadata(metadata: AgentMetadata) -> AgentMetadata:
    """Return the metadata as users see it: what the cluster supplies is not theirs.

    As a resource a device is started, stopped, and looked at every minute.
    """
    given = ("plug", "port", "nodename")
    parameters = tuple(
        replace(each, required=False) if each.name in given else each
        for each in metadata.parameters
        if each.name != "action"
    )
    others = (each for each in metadata.operations if each.name != "monitor")
    return replace(
        metadata, parameters=parameters, operations=(*others, *DEFAULT_OPERATIONS)
    )


def to_ocf_code(operation: str, status: int) -> ExitCode:
    """Return what an exit status says: `status` has 2 for off, all else 0 or not."""
    if status == 0:
        return ExitCode.SUCCESS
    if operation == "status" and status == 2:
        return ExitCode.NOT_RUNNING
    return ExitCode.GENERIC_ERROR
