"""Find Pacemaker settings that are accepted but have no effect on a running cluster."""

from collections.abc import Iterable, Iterator, Sequence

from clusterd.model.configuration import Configuration, Properties
from clusterd.model.constraint import Discovery, Location, RuledLocation
from clusterd.model.exclusive import release_of
from clusterd.model.inheritance import ancestry
from clusterd.model.property_table import PROPERTY_TABLE
from clusterd.model.resource import Meta, OnFail, Primitive, Ruled, primitives_of
from clusterd.model.rule_matching import expressions_in

_FORWARDED = {each.pacemaker_names[0] for each in PROPERTY_TABLE if each.forwarded}
_UNSUPPORTED_OPTIONS = ("migration-limit", "load-threshold")
"""Pacemaker's throttles. Its other options in `extra` tune daemons or are notes."""
_OWN_META = ("on-doubt", "release")
"""Safety settings, which must not depend on a rule."""


def ignored_settings(configuration: Configuration) -> Iterator[str]:
    """Yield a warning for each; its quoted words lead to the place in the file."""
    yield from _properties(configuration.properties)
    if configuration.resource_defaults.remote_node is not None:
        yield "`defaults`: `remote-node` has no effect; declare a remote member instead"
    yield from _probes(configuration)
    rules = configuration.resource_default_rules
    yield from _meta("defaults", configuration.resource_defaults, rules)
    yield from _node_tests("defaults", configuration.operation_defaults.rules)
    yield from _node_tests("properties", configuration.properties.rules)
    for node in configuration.nodes:
        yield from _node_tests(node.name, node.rules)
    seen: set[str] = set()
    for primitive in configuration.primitives():
        for each in ancestry(configuration, primitive):
            if each.name not in seen:
                seen.add(each.name)
                yield from _meta(each.name, each.meta, each.rules)
        yield from _primitive(configuration, primitive)


def _properties(properties: Properties) -> Iterator[str]:
    if properties.watchdog:
        yield (
            "property `watchdog` has no effect; start clusterd on each node with"
            " --watchdog"
        )
    if properties.concurrent_fencing is False:
        yield (
            "`concurrent-fencing` has no effect; each fence device runs one action at"
            " a time"
        )
    if properties.startup_fencing:
        yield (
            "`startup-fencing` has no effect; a node is fenced only if it was online"
            " and then lost"
        )
    if properties.fence_remote_without_quorum:
        yield "`fence-remote-without-quorum` has no effect; fencing needs quorum"
    if properties.node_pending_timeout:
        yield "`node-pending-timeout` has no effect; a joining node is never fenced"
    for name in _UNSUPPORTED_OPTIONS:
        if name in properties.extra:
            yield f"`{name}` has no effect; use node-action-limit or batch-limit"
    for name in dict.fromkeys(name for each in properties.rules for name in each.meta):
        if name not in _FORWARDED:
            yield f"`rules`: `{name}` cannot be set by a rule, and has no effect there"


def _probes(configuration: Configuration) -> Iterator[str]:
    always = (
        "resources that must not run twice are probed on every node before they start"
    )
    if configuration.properties.startup_probes is False:
        yield f"`startup-probes` has a limited effect: {always}"
    for each in configuration.constraints:
        if not isinstance(each, Location | RuledLocation):
            continue
        if each.discovery in (None, Discovery.ALWAYS):
            continue
        top = configuration.top_of(each.resource) if each.resource else None
        parts = primitives_of(top) if top else configuration.primitives()
        if any(release_of(configuration, part.name) for part in parts):
            yield f"`discovery` has a limited effect: {always}"
            return


def _node_tests(owner: str, rules: Iterable[Ruled]) -> Iterator[str]:
    """Warn of rules that test a node, but are evaluated without one (INP-100)."""
    for rule in rules:
        names = [*rule.meta, *rule.utilization, *rule.attributes]
        if names and any(expressions_in(rule.when)):
            yield (
                f"`{owner}`: the rule that sets `{names[0]}` sees no node attributes;"
                " only rules for `params` and locations can test them"
            )


def _meta(owner: str, meta: Meta, rules: Sequence[Ruled]) -> Iterator[str]:
    yield from _node_tests(owner, rules)
    names = {*meta.extra, *(name for each in rules for name in each.meta)}
    if meta.requires is not None or "requires" in names:
        yield (
            f"`{owner}`: meta attribute `requires` has no effect; on quorum loss,"
            " `on-doubt` sets whether the resource stops and `release` sets how"
        )
    for name in _OWN_META:
        if name in names:
            yield f"`{owner}`: `{name}` has no effect in a rule or under `extra`"


def _primitive(configuration: Configuration, primitive: Primitive) -> Iterator[str]:
    name = primitive.name
    yield from _node_tests(name, (r for e in primitive.operations for r in e.rules))
    if any(each.on_fail is OnFail.RESTART_CONTAINER for each in primitive.operations):
        yield (
            f"`{name}`: `on-fail: restart-container` restarts only the resource, not a"
            " container"
        )
    if primitive.agent.is_fence and any(
        rule.when is not None and rule.params
        for each in ancestry(configuration, primitive)
        for rule in each.rules
    ):
        yield (
            f"`{name}`: fence device parameters that are set by a conditional rule are"
            " ignored"
        )
