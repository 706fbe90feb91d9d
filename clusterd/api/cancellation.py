"""Decide whether cancelling an operation may get its node fenced."""

from clusterd.model.backoff import configured_on_fail
from clusterd.model.configuration import Configuration
from clusterd.model.names import history_name
from clusterd.model.resource import OnFail
from clusterd.model.status import Operation

_STOP_WITHOUT_FENCING = (OnFail.BLOCK, OnFail.IGNORE)


def failure_may_fence(configuration: Configuration, operation: Operation) -> bool:
    """Return whether the failure of an operation may lead to fencing.

    This errs towards yes. An operation can inherit the `on-fail` of another, as a
    demote does from a monitor, and a rule can apply by the time of the failure.
    """
    if not configuration.has_fencing:
        return False
    primitive = configuration.primitive(history_name(operation.instance))
    is_stop = operation.operation == "stop"
    operations = primitive.operations if primitive else ()
    specs = [each for each in operations if (each.name == "stop") == is_stop]
    if is_stop:  # It fences by default.
        return not specs or any(e.on_fail not in _STOP_WITHOUT_FENCING for e in specs)
    return OnFail.FENCE.value in map(
        str.lower, configured_on_fail(configuration, specs)
    )
