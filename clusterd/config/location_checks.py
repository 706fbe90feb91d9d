"""Expand the key `check` of a location constraint into a rule, and recognize that rule.

A check is a cloned `clusterd:Check` or `clusterd:Ping`. It passes on a node where its
attribute is above 0, and fails where that is 0 or not set. The rule comes with an order
constraint, so that a resource is not stopped only because a result is still missing.
"""

from collections.abc import Collection
from dataclasses import replace

from clusterd.config.constraint_names import derived_name
from clusterd.config.diagnostic import Code
from clusterd.config.mapping_reader import MappingReader
from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Order, OrderKind, RuledLocation
from clusterd.model.inheritance import possible_params
from clusterd.model.names import ConstraintName, ResourceName
from clusterd.model.resource import Clone, Primitive, Role
from clusterd.model.score import INFINITY

_AGENTS = ("ocf:clusterd:Check", "ocf:clusterd:Ping")


def check_constraint_name(location: RuledLocation, check: str) -> ConstraintName:
    """Return the default name of a location constraint with this check."""
    subject = derived_name(location).removesuffix("-rule")
    return ConstraintName(f"{subject}-check-{check}")


def read_check(
    entry: MappingReader,
    location: RuledLocation,
    configuration: Configuration,
    defined: Collection[ResourceName],
) -> RuledLocation | None:
    """Expand the entry's `check`; None after an error.

    `defined` includes the resources that `configuration` lacks because of an error.
    """
    text = entry.reference("check")
    if text is None or not _is_score_valid(entry, location):
        return None
    name, at = ResourceName(text), entry.value_span("check")
    checks = {each.name: each for each in _checks(configuration)}
    top = configuration.top_of(name)
    if name not in defined:
        message = f"unknown check `{name}`"
        entry.report.unknown_name(
            Code.UNKNOWN_RESOURCE, message, at, name=name, known=checks
        )
        return None
    if top is None:
        return None
    if name not in checks:
        message = f"`{name}` is not a `clusterd:Check` or `clusterd:Ping` primitive"
        inner = (each for each in checks if configuration.top_of(each) is top)
        hint = next((f"write `{each}` instead of `{name}`" for each in inner), None)
    elif not isinstance(top, Clone):
        message = f"check `{name}` is not cloned, so it would run on one node only"
        hint = f"add `clones: {{{name}-clone: {{resource: {top.name}}}}}`"
    elif (attribute := _attribute(configuration, checks[name])) is None:
        message = f"the parameter `name` of check `{name}` depends on a rule"
        hint = "give it the same `name` on all nodes"
    else:
        score = -INFINITY if location.score is None else location.score
        ruled = replace(location, when=_condition(attribute, score), score=score)
        return replace(ruled, name=check_constraint_name(location, name))
    entry.report.error(Code.WRONG_KIND, message, at, hint)
    return None


def implied_order(
    configuration: Configuration, location: RuledLocation, check: str
) -> Order | None:
    """Return the order that delays the resource's stop until the check has started.

    By then the attribute is set, and the next plan has no stop if the check passes.
    """
    clone = configuration.top_of(ResourceName(check))
    top = None if location.resource is None else configuration.top_of(location.resource)
    if clone is None or top is None or top is clone:
        return None
    return Order(
        name=ConstraintName(f"{location.name}-order"),
        first=clone.name,
        then=top.name,
        then_action="demote" if location.role is Role.PROMOTED else "stop",
        kind=OrderKind.OPTIONAL,
        symmetrical=False,
    )


def find_check(
    configuration: Configuration, location: RuledLocation
) -> ResourceName | None:
    """Return the check whose expansion is the location's rule, if there is one."""
    score = location.score
    if score is None or score >= INFINITY or location.score_attribute:
        return None
    for each in _checks(configuration) if location.when is not None else ():
        attribute = _attribute(configuration, each)
        is_cloned = isinstance(configuration.top_of(each.name), Clone)
        if attribute and is_cloned and location.when == _condition(attribute, score):
            return each.name
    return None


def attached_checks(configuration: Configuration) -> dict[ResourceName, str]:
    """Return the attribute of each check that a location constraint uses."""
    ruled = (e for e in configuration.constraints if isinstance(e, RuledLocation))
    checks = _checks(configuration)
    used = {find_check(configuration, each) for each in ruled} if checks else set()
    return {
        each.name: attribute
        for each in checks
        if each.name in used and (attribute := _attribute(configuration, each))
    }


def _condition(attribute: str, score: int) -> Condition:
    """Match where the check passes, or for a negative score where it fails."""
    passes = Expression(attribute=attribute, operation="gt", value="0")
    if score >= 0:
        return passes
    unset = replace(passes, operation="not_defined", value=None)
    return Rule(boolean_op="or", conditions=(unset, replace(passes, operation="lte")))


def _checks(configuration: Configuration) -> list[Primitive]:
    return [each for each in configuration.primitives() if str(each.agent) in _AGENTS]


def _attribute(configuration: Configuration, check: Primitive) -> str | None:
    """Return the attribute that a check sets; None if that depends on a rule."""
    default = "pingd" if check.agent.type == "Ping" else check.name
    possible = possible_params(configuration, check)
    names = {each.get("name", "").strip() or default for each in possible}
    return names.pop() if len(names) == 1 else None


def _is_score_valid(entry: MappingReader, location: RuledLocation) -> bool:
    if location.score_attribute is not None:
        key, text = "score-attribute", "`score-attribute` cannot be used with `check`"
        hint = "use `score`, or a rule under `when`"
    elif (location.score or 0) >= INFINITY:
        key, text = "score", "an infinite positive score does not make a check required"
        hint = "remove `score` to require the check, or give a finite score"
    else:
        return True
    entry.report.error(Code.BAD_VALUE, text, entry.key_span(key), hint)
    return False
