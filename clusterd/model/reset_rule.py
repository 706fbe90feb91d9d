"""Decide for which resources a node resets itself if it cannot stop them."""

from clusterd.model.activity import may_be_promoted
from clusterd.model.agent import SCRIPT
from clusterd.model.backoff import configured_on_fail
from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import activating_operation, release_setting
from clusterd.model.guard_rule import ResetRule
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Primitive, Release
from clusterd.model.status import NodeHistory

_TRUE = ("true", "yes", "y", "on", "1")


def ignores_failed_stop(configuration: Configuration, primitive: Primitive) -> bool:
    """Tell whether the primitive's stop operation always has `on-fail: ignore`."""
    stops = (each for each in primitive.operations if each.name == "stop")
    return configured_on_fail(configuration, stops) == {"ignore"}


def reset_rule(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> ResetRule:
    """Return the rule for a primitive of class `stop` on the node of `history`."""
    top = configuration.top_of(name)
    has_replicas = isinstance(top, Clone) and not top.copies and top.maximum != 1
    if has_replicas and not may_be_promoted(history):
        return ResetRule.NEVER  # A replica has no successor.
    if _ignores_errors(configuration, name, history):
        return ResetRule.NEVER
    if release_setting(configuration, name)[0] is Release.STOP:
        return ResetRule.UNLESS_STOPPED
    return ResetRule.UNLESS_FORCED


def _ignores_errors(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> bool:
    primitive = configuration.primitive(name)
    if primitive is not None and ignores_failed_stop(configuration, primitive):
        return True
    # A deleted resource has its parameters only in the operation, as in some views.
    source = (
        primitive if primitive and primitive.params else activating_operation(history)
    )
    return (
        source is not None
        and str(source.agent) == str(SCRIPT)
        and source.params.get("ignore_errors", "").strip().lower() in _TRUE
    )
