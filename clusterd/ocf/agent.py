"""`Agent`, the base class for writing OCF resource agents in Python.

`Operation` and `offers` declare the actions that an agent supports.
"""

from clusterd.ocf.call import RESKEY, Call
from clusterd.ocf.faults import NotConfigured
from clusterd.ocf.parameter import Parameter
from clusterd.ocf.safe_files import replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

# Parameters that the cluster manager passes to every agent.
RUNNERS_OWN = ("crm_feature_set", "trace_ra", "trace_dir")
# Actions that reject every invalid or unknown parameter.
_STRICT = ("start", "validate-all", "reload-agent", "promote", "migrate_from")


class Operation:
    """A supported action, with its advised timeout and interval in seconds."""

    def __init__(
        self,
        name: str,
        *,
        timeout: float,
        interval: float | None = None,
        depth: int | None = None,
        role: str = "",
    ) -> None:
        self.name = name
        self.timeout = timeout
        self.interval = interval
        self.depth = depth
        self.role = role

    @property
    def method(self) -> str:
        """The name of the method that implements the action."""
        return self.name.replace("-", "_")


def offers(*operations: Operation) -> tuple[Operation, ...]:
    """Return the table of an agent's operations."""
    return operations


class Agent:
    """Base class of a resource agent; a subclass's docstring is its description.

    Declare parameters as class attributes, set `operations = offers(...)`, and write
    one method per operation (`reload-agent` is `reload_agent`). A method returns None
    or an exit code, or raises an `AgentFault`. Pass the class to `program.run`.

    The optional `report(self) -> dict[str, str]` returns columns for `resource show`.
    """

    version = "1.0"
    operations: tuple[Operation, ...] = ()
    passes_on = ""
    """Name prefix of undeclared parameters that the agent forwards elsewhere."""
    is_reusable = False
    """Whether the runner may reuse one process for many actions and resources.

    That costs a sixth of a fork, and is safe only if no action leaves state in the
    process. The runner searches the script for the text `is_reusable = True`.
    """
    is_stopped_if_invalid = False
    """Whether stop succeeds if a required parameter is missing or malformed.

    Set it if those parameters name the resource, so that nothing can be running.
    """
    release = ""
    """The least cautious release class that is safe for its resources: `kernel`,
    `process`, `stop` or `fence`. Empty: the node's evidence alone decides."""

    def __init__(self, call: Call) -> None:
        """Parse the parameters; raise NotConfigured listing all invalid ones."""
        self.call = call
        self.values = read_parameters(type(self), call)

    def __init_subclass__(cls) -> None:
        """Reject a class that lists an operation without a method."""
        for operation in cls.operations:
            if not callable(getattr(cls, operation.method, None)):
                raise TypeError(
                    f"agent class {cls.__name__} declares the operation"
                    f" `{operation.name}` but has no method `{operation.method}`"
                )

    @classmethod
    def parameters(cls) -> "Iterator[Parameter]":
        """Return the parameters in the order of their declaration.

        A parameter that a subclass redeclares keeps its position.
        """
        found: dict[str, Parameter] = {}
        for owner in reversed(cls.__mro__):
            for value in vars(owner).values():
                if isinstance(value, Parameter):
                    found[value.name] = value
        yield from found.values()

    def validate_all(self) -> int | None:
        """Check what parsing cannot, and raise an `AgentFault` if something is wrong.

        Each parameter has already been parsed. Check the local node only at check level
        10 and above.
        """
        return None

    def report_process(self, pid: int) -> None:
        """Report the resource's main process to clusterd's runner.

        The runner triggers a monitor as soon as that process exits. Does nothing if
        CLUSTERD_WATCH is unset.
        """
        path = self.call.environment.get("CLUSTERD_WATCH", "")
        if path:
            write_file(path, f"{pid}\n")

    def report_killed(self, pids: list[int]) -> None:
        """In `stop`, report killed processes that hang on a disk and do no harm.

        They then do not fail the stop. Never do this if another node uses that disk.
        """
        path = self.call.environment.get("CLUSTERD_KILLED", "")
        if path and pids:
            write_file(path, "".join(f"{each}\n" for each in pids))


def read_parameters(agent: type[Agent], call: Call) -> dict[str, object]:
    """Parse the OCF_RESKEY_* variables; raise NotConfigured listing every error.

    Stop and monitor use the default for a malformed optional value, so that a resource
    with a typo in its configuration can still be stopped. Nor does a stop need a
    private parameter, whose secret may be missing.
    """
    values: dict[str, object] = {}
    errors: list[str] = []
    strict = call.action in _STRICT
    for parameter in agent.parameters():
        text = call.environment.get(RESKEY + parameter.name, "")
        try:
            values[parameter.name] = _value(parameter, text)
        except ValueError as error:
            is_secret_of_stop = parameter.private and call.action == "stop"
            is_needed = strict or (parameter.required and not is_secret_of_stop)
            errors += [str(error)] if is_needed else []
            values[parameter.name] = parameter.parse(parameter.default or "")
    if strict:
        errors += _unknown(agent, call.environment)
    if errors:
        raise NotConfigured("; ".join(errors))
    return values


def write_file(path: str, text: str) -> None:
    """Replace a file atomically."""
    replace_file(path, text)


def _value(parameter: Parameter, text: str) -> object:
    if not text.strip():
        if parameter.required:
            raise ValueError(f"parameter `{parameter.name}` is required but not set")
        return parameter.parse(parameter.default or "")
    try:
        return parameter.parse(text)
    except ValueError as error:
        shown = "that value" if parameter.private else f"`{text}`"
        raise ValueError(
            f"parameter `{parameter.name}` {error}, not {shown}"
            + _did_you_mean(text, parameter.choices)
        ) from None


def _unknown(agent: type[Agent], environment: "Mapping[str, str]") -> list[str]:
    known = [parameter.name for parameter in agent.parameters()]
    given = [name[len(RESKEY) :] for name in environment if name.startswith(RESKEY)]
    return [
        f"unknown parameter `{name}`" + _did_you_mean(name, known)
        for name in sorted(given)
        if name not in known
        and not (agent.passes_on and name.startswith(agent.passes_on))
        and name not in RUNNERS_OWN
        and not name.startswith("CRM_meta_")
    ]


def _did_you_mean(word: str, known: "tuple[str, ...] | list[str]") -> str:
    if not known:
        return ""
    import difflib  # noqa: PLC0415  # 5 ms; only after an error.

    matches = difflib.get_close_matches(word, known, n=1)
    return f" (did you mean `{matches[0]}`?)" if matches else ""
