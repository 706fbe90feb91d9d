"""Convert CIB resources and meta attributes to clusterd resources."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from clusterd.config.cib.convert_blocks import MergedBlocks, merge_blocks
from clusterd.config.cib.convert_operations import convert_operations
from clusterd.config.cib.convert_values import (
    AttributeValues,
    flag_of,
    number_of,
    score_of,
)
from clusterd.config.import_report import ImportReport
from clusterd.config.schema_bundles import ENGINES
from clusterd.config.values import AGENT_PATTERN, is_name
from clusterd.model.agent import AgentName, Standard
from clusterd.model.cib import (
    Body,
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
    primitives_within,
)
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    MultipleActive,
    OnDoubt,
    Primitive,
    Release,
    Requires,
    Resource,
    Ruled,
    primitives_of,
)
from clusterd.model.score import INFINITY

_STANDARDS = {"stonith": "fence"}
"""Agent classes that have another name in clusterd."""

_NOT_META = frozenset({"class", "provider", "type", "template"})
"""XML attributes that identify the agent; the rest are meta attributes (INP-40)."""

_CLONE_FLAGS = ("interleave", "ordered", "notify", "promotable")


def convert_resources(
    found: Sequence[CibResource], defaults: MergedBlocks, report: ImportReport
) -> tuple[Resource, ...]:
    """Return the supported resources in document order."""
    reader = _ResourceConverter(defaults=defaults, report=report)
    made: list[Resource] = []
    before = 0
    for each in found:
        one = reader.resource(each, before)
        if one is not None:
            made.append(one)
            before += sum(1 for _ in primitives_of(one))
    return tuple(made)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Parts:
    """The settings common to all resource types."""

    values: AttributeValues
    params: Mapping[str, str]
    rules: tuple[Ruled, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class _ResourceConverter:
    defaults: MergedBlocks
    """Resource defaults; a value that overrides one must stay explicit."""
    report: ImportReport

    def resource(self, found: CibResource, before: int) -> Resource | None:
        match found:
            case CibPrimitive():
                return self.primitive(found)
            case CibGroup():
                return self.group(found)
            case CibClone():
                return self.clone(found)
            case CibBundle():
                return self.bundle(found, before)

    def primitive(self, found: CibPrimitive) -> Primitive | None:
        agent = self._agent(found)
        name = self._name(found)
        if agent is None or name is None:
            return None
        parts = self._parts(found)
        utilization = merge_blocks(found.utilization, self.report)
        if found.template:
            text = f"template `{found.template}` expanded into `{name}`"
            self.report.changed(found.line, text)
        return Primitive(
            name=name,
            agent=agent,
            params=parts.params,
            operations=convert_operations(found, self.report),
            meta=convert_meta(parts.values),
            utilization=utilization.plain,
            rules=parts.rules + utilization.rules("utilization"),
        )

    def group(self, found: CibGroup, *, is_cloned: bool = False) -> Group | None:
        name = self._name(found)
        members = [self.primitive(each) for each in found.members]
        kept = tuple(each for each in members if each is not None)
        if name is None or not kept:
            if not kept:
                self.report.ignored(
                    found.line, f"group `{found.id}`: it has no members"
                )
            return None
        parts = self._parts(found)
        values = parts.values
        ordered = self._take_disabled(values, "ordered", is_cloned=is_cloned)
        collocated = self._take_disabled(values, "collocated", is_cloned=is_cloned)
        return Group(
            name=name,
            members=kept,
            meta=convert_meta(values),
            ordered=not ordered,
            collocated=not collocated,
            params=parts.params,
            rules=parts.rules,
        )

    def clone(self, found: CibClone) -> Clone | None:
        name = self._name(found)
        child: Primitive | Group | None = None
        if isinstance(found.child, CibGroup):
            child = self.group(found.child, is_cloned=True)
        elif found.child is not None:
            child = self.primitive(found.child)
        if name is None or child is None:
            self.report.left_behind(
                found.line, f"clone `{found.id}`: it contains no resource"
            )
            return None
        parts = self._parts(found)
        values = parts.values
        is_inherited = isinstance(child, Group)
        flags = {
            word: self._take_enabled(values, word, is_inherited=is_inherited)
            for word in _CLONE_FLAGS
        }
        per_node = values.number("clone-node-max")
        if per_node == 0:
            values.remaining()["clone-node-max"] = "0"
        return Clone(
            name=name,
            child=child,
            interleave=flags["interleave"],
            ordered=flags["ordered"],
            notify=flags["notify"],
            promotable=flags["promotable"],
            maximum=values.number("clone-max"),
            maximum_per_node=per_node or 1,
            minimum=values.number("clone-min"),
            globally_unique=values.flag("globally-unique"),
            promoted_maximum=values.number("promoted-max", "master-max"),
            promoted_maximum_per_node=values.number(
                "promoted-node-max", "master-node-max"
            ),
            synchronous_replicas=values.number("synchronous-replicas") or None,
            rejoin_command=values.text("rejoin-command"),
            rejoin_if=values.text("rejoin-if"),
            rejoin_timeout=values.seconds("rejoin-timeout") or None,
            meta=convert_meta(values),
            params=parts.params,
            rules=parts.rules,
        )

    def bundle(self, found: CibBundle, before: int) -> Bundle | None:
        name = self._name(found)
        if name is None or found.engine not in ENGINES:
            self.report.left_behind(
                found.line, f"bundle `{found.id}`: no supported container engine"
            )
            return None
        child = None if found.child is None else self.primitive(found.child)
        parts = self._parts(found)
        container = AttributeValues(found.container)
        return Bundle(
            name=name,
            engine=found.engine,
            image=container.text("image") or "",
            child=child,
            place=before if child is None else 0,
            replicas=container.number("replicas"),
            replicas_per_host=container.number("replicas-per-host"),
            promoted_maximum=container.number("promoted-max", "masters"),
            container=container.remaining(),
            network=found.network,
            ports=found.ports,
            storage=found.storage,
            meta=convert_meta(parts.values),
            params=parts.params,
            rules=parts.rules,
        )

    def _parts(self, found: Body) -> _Parts:
        params = merge_blocks(found.params, self.report)
        meta = merge_blocks(found.meta, self.report)
        attributes = {
            name: value
            for name, value in found.attributes.items()
            if name not in _NOT_META
        }
        return _Parts(
            values=AttributeValues({**meta.plain, **attributes}),
            params=params.plain,
            rules=params.rules("params") + meta.rules("meta"),
        )

    def _name(self, found: CibResource) -> ResourceName | None:
        if is_name(found.id):
            return ResourceName(found.id)
        self.report.left_behind(
            found.line, f"`{found.id}` is not a valid resource name"
        )
        return None

    def _agent(self, found: CibPrimitive) -> AgentName | None:
        # Pacemaker ignores the case of a class, and a provider outside class `ocf`.
        standard = _STANDARDS.get(found.standard.lower(), found.standard.lower())
        is_ocf = standard == Standard.OCF.value
        agent = AgentName(standard, found.provider if is_ocf else "", found.type)
        if not _is_valid_agent(agent):
            text = f"`{found.id}`: `{agent}` is not a valid agent name"
            self.report.left_behind(found.line, text)
            return None
        if found.provider and not is_ocf:
            text = f"provider `{found.provider}` of `{found.id}`"
            self.report.ignored(found.line, text)
        if standard != found.standard:
            text = f"class `{found.standard}` of `{found.id}` renamed to `{standard}`"
            self.report.carried(found.line, text)
        return agent

    def _take_enabled(
        self, values: AttributeValues, word: str, *, is_inherited: bool
    ) -> bool:
        """Consume a flag that defaults to false.

        An explicit false is kept if a resource default or an inheriting group needs it.
        """
        found = values.flag(word)
        if found is False and (is_inherited or self._has_default(word)):
            values.remaining()[word] = "false"
        return found is True

    def _take_disabled(
        self, values: AttributeValues, word: str, *, is_cloned: bool
    ) -> bool:
        """Consume a flag that defaults to true; return whether it is false."""
        found = values.flag(word)
        if found is True and (is_cloned or self._has_default(word)):
            values.remaining()[word] = "true"
        return found is False

    def _has_default(self, word: str) -> bool:
        return word in self.defaults.plain or word in self.defaults.names_in_rules()


def _is_valid_agent(agent: AgentName) -> bool:
    """Return whether the loader reads the agent's name back as the same agent."""
    standards = [each.value for each in Standard]
    return (
        agent.standard in standards
        and agent.provider not in standards
        and re.fullmatch(AGENT_PATTERN[1:-1], str(agent)) is not None
        and AgentName.parse(str(agent)) == agent
    )


def is_unique(clone: CibClone) -> bool:
    """Return whether a clone is globally unique (INP-43)."""
    values: dict[str, str] = {}
    for block in clone.meta:
        for name, value in block.pairs:
            values.setdefault(name, value)
    explicit = flag_of(values.get("globally-unique"))
    several = (number_of(values.get("clone-node-max")) or 1) > 1
    can_be_unique = all(
        e.standard in ("ocf", "stonith") for e in primitives_within(clone)
    )
    return (several if explicit is None else explicit) and can_be_unique


def convert_meta(values: AttributeValues) -> Meta:
    """Convert meta attributes; invalid values stay in `extra` as written."""
    return Meta(
        target_role=values.role("target-role"),
        is_managed=values.flag("is-managed"),
        maintenance=values.flag("maintenance"),
        priority=values.score("priority"),
        stickiness=values.score("resource-stickiness"),
        migration_threshold=_threshold(values),
        failure_timeout=values.seconds("failure-timeout"),
        critical=values.flag("critical"),
        on_doubt=values.word(OnDoubt, "on-doubt"),
        release=values.word(Release, "release"),
        events=values.flag("events"),
        requires=values.word(Requires, "requires"),
        multiple_active=values.word(MultipleActive, "multiple-active"),
        allow_migrate=values.flag("allow-migrate"),
        remote_node=_remote_node(values),
        extra=values.remaining(),
    )


def _threshold(values: AttributeValues) -> int | None:
    """Consume `migration-threshold`, unless it is invalid or out of range."""
    found = score_of(values.remaining().get("migration-threshold"))
    if found is None or not 0 <= found <= INFINITY:
        return None
    return values.score("migration-threshold")


def _remote_node(values: AttributeValues) -> NodeName | None:
    name = values.remaining().get("remote-node", "")
    return NodeName(values.remaining().pop("remote-node")) if is_name(name) else None
