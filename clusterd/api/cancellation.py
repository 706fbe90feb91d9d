"""Decide whether cancelling an operation may get its node fenced."""

from collections.abc import Iterator

from clusterd.model.configuration import Configuration
from clusterd.model.names import history_name
from clusterd.model.resource import OnFail, OperationSpec
from clusterd.model.status import Operation

_STOP_WITHOUT_FENCING = (OnFail.BLOCK, OnFail.IGNORE)


def failure_may_fence(configuration: Configuration, operation: Operation) -> bool:
    """Return whether the failure of an operation may lead to fencing.

    This errs towards yes. An operation can inherit the `on-fail` of another, as a
    demote does from a monitor, and a rule can apply by the time of the failure.
    """
    if not configuration.has_fencing:
        return False
    name, is_stop = history_name(operation.instance), operation.operation == "stop"
    specs = [
        spec
        for each in configuration.primitives()
        if each.name == name
        for spec in each.operations
        if (spec.name == "stop") == is_stop
    ]
    if is_stop:  # It fences by default.
        return not specs or any(e.on_fail not in _STOP_WITHOUT_FENCING for e in specs)
    return OnFail.FENCE.value in _on_fail_values(configuration, specs)


def _on_fail_values(
    configuration: Configuration, specs: list[OperationSpec]
) -> Iterator[str]:
    yield from (each.on_fail.value for each in specs if each.on_fail is not None)
    defaults = configuration.operation_defaults
    rules = [*defaults.rules, *(rule for each in specs for rule in each.rules)]
    for meta in (defaults.meta, *(e.meta for e in specs), *(e.meta for e in rules)):
        yield meta.get("on-fail", "").lower()
