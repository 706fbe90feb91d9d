"""Read CIB primitives and their operations, expanding templates.

Scheduler rules: INP-51.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.document import Document, Element, attributes_of, line_of
from clusterd.config.diagnostic import Code
from clusterd.model.cib import Block, CibPrimitive, Op

OBSOLETE_OP_META = frozenset({"can_fail", "role_after_failure"})
"""Operation settings that are ignored (INP-3)."""

_PLAIN_ROLES = frozenset({"", "started", "unpromoted", "slave"})
"""Roles that count as one when operations replace those of a template (INP-51)."""


OBSOLETE_RESOURCE_META = frozenset({"restart-type"})
"""Resource meta attributes that are ignored (INP-3)."""

OBSOLETE_STANDARDS = frozenset({"nagios", "upstart"})
"""Unsupported agent classes, whose resources are dropped (INP-3)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Parts:
    """The settings of a primitive or template."""

    attributes: Mapping[str, str]
    meta: tuple[Block, ...]
    params: tuple[Block, ...]
    utilization: tuple[Block, ...]
    operations: tuple[Op, ...]


class PrimitiveReader:
    """Reads the primitives of one document and expands their templates."""

    def __init__(self, document: Document, section: Element) -> None:
        self._document = document
        self._written: dict[str, Element] = {}
        self._read: dict[str, _Parts] = {}
        for each in section.iterchildren("template"):
            self._written.setdefault(each.get("id", ""), each)
        self._written.pop("", None)

    def templates(self) -> tuple[str, ...]:
        """Return the ids of the templates in document order."""
        return tuple(self._written)

    def primitive(self, element: Element) -> CibPrimitive | None:
        """Return the primitive, or warn and return None if it is invalid."""
        name = element.get("id")
        template = element.get("template", "")
        parts = self._with_template(element, template)
        if name is None or parts is None:
            return None
        attributes = parts.attributes
        if not (attributes.get("class") and attributes.get("type")):
            self._document.warn(
                Code.CIB_LACKS,
                f"primitive `{name}` has no class or no type; it is ignored",
                element,
                hint="a primitive needs a class, a type and, for ocf, a provider",
            )
            return None
        return CibPrimitive(
            id=name,
            attributes=attributes,
            meta=parts.meta,
            params=parts.params,
            utilization=parts.utilization,
            operations=parts.operations,
            standard=attributes["class"],
            provider=attributes.get("provider", ""),
            type=attributes["type"],
            template=template,
            line=line_of(element),
        )

    def _with_template(self, element: Element, template: str) -> _Parts | None:
        own = self._parts(element)
        if not template:
            return own
        if template not in self._written:
            self._document.warn(
                Code.CIB_REFERENCE,
                f"unknown template `{template}`; `{element.get('id')}` is ignored",
                element,
                mark=f'template="{template}"',
            )
            return None
        return _merge_template(self._template(template), own)

    def _template(self, name: str) -> _Parts:
        if name not in self._read:
            self._read[name] = self._parts(self._written[name])
        return self._read[name]

    def _parts(self, element: Element) -> _Parts:
        document = self._document
        return _Parts(
            attributes=attributes_of(element, OBSOLETE_RESOURCE_META),
            meta=read_blocks(
                document, element, "meta_attributes", OBSOLETE_RESOURCE_META
            ),
            params=read_blocks(document, element, "instance_attributes"),
            utilization=read_blocks(document, element, "utilization"),
            operations=read_operations(document, element),
        )


def _merge_template(template: _Parts, own: _Parts) -> _Parts:
    """Append a primitive's own blocks to those of its template (INP-51).

    They come last because the later of two equally scored blocks wins (INP-17). The XML
    attributes are the template's.
    """
    return _Parts(
        attributes=template.attributes,
        meta=template.meta + own.meta,
        params=template.params + own.params,
        utilization=template.utilization + own.utilization,
        operations=_merge_operations(template.operations, own.operations),
    )


def read_operations(document: Document, resource: Element) -> tuple[Op, ...]:
    """Return the operations of one resource in document order."""
    return tuple(
        _op(document, each)
        for operations in document.children(resource, "operations")
        for each in document.children(operations, "op")
    )


def _merge_operations(template: tuple[Op, ...], own: tuple[Op, ...]) -> tuple[Op, ...]:
    """Return the own operations, then those of the template not replaced (INP-51)."""
    replaced = {_operation_key(each) for each in own}
    return own + tuple(
        each for each in template if _operation_key(each) not in replaced
    )


def _op(document: Document, op: Element) -> Op:
    return Op(
        id=op.get("id", ""),
        attributes=attributes_of(op, OBSOLETE_OP_META),
        meta=read_blocks(document, op, "meta_attributes", OBSOLETE_OP_META),
        params=read_blocks(document, op, "instance_attributes"),
        line=line_of(op),
    )


def _operation_key(op: Op) -> tuple[str, str]:
    role = op.attributes.get("role", "")
    plain = role.lower() in _PLAIN_ROLES
    return op.attributes.get("name", ""), "" if plain else role
