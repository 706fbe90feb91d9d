"""Read the `<resources>` section of a CIB: groups, clones and bundles."""

from dataclasses import dataclass

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.document import Document, Element, attributes_of, line_of
from clusterd.config.cib.primitives import (
    OBSOLETE_RESOURCE_META,
    OBSOLETE_STANDARDS,
    PrimitiveReader,
)
from clusterd.config.diagnostic import Code
from clusterd.model.cib import (
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
    PortMapping,
    StorageMapping,
)

ENGINES = ("docker", "podman")


TAGS = ("primitive", "group", "clone", "master", "bundle", "template")


@dataclass(frozen=True, slots=True, kw_only=True)
class Resources:
    """The contents of the `<resources>` section."""

    resources: tuple[CibResource, ...] = ()
    templates: tuple[str, ...] = ()
    obsolete: frozenset[str] = frozenset()
    """Ids of the resources dropped because they are no longer supported (INP-3)."""


def read_resources(document: Document, section: Element | None) -> Resources:
    """Return the resources in document order; ids found twice are errors."""
    if section is None:
        return Resources()
    _reject_duplicate_ids(document, section)
    return _Reader(document, section).read(section)


def _reject_duplicate_ids(document: Document, section: Element) -> None:
    """Report duplicate resource ids, which would make constraints ambiguous."""
    first: dict[str, int] = {}
    for each in section.iter(*TAGS):
        name = each.get("id")
        if name is None:
            document.warn(
                Code.CIB_LACKS, f"a `<{each.tag}>` has no id; it is ignored", each
            )
            continue
        if name in first:
            document.diagnostics.error(
                Code.CIB_TWIN,
                f"duplicate resource id `{name}`",
                line_of(each),
                mark=f'id="{name}"',
                hint=f"the id is first used on line {first[name]}; rename one of the"
                " two resources",
            )
        first.setdefault(name, line_of(each))


class _Reader:
    def __init__(self, document: Document, section: Element) -> None:
        self._document = document
        self._primitives = PrimitiveReader(document, section)
        self._obsolete: set[str] = set()

    def read(self, section: Element) -> Resources:
        found = (self._resource(each) for each in section.iterchildren(*TAGS))
        return Resources(
            resources=tuple(each for each in found if each is not None),
            templates=self._primitives.templates(),
            obsolete=frozenset(self._obsolete),
        )

    def _resource(self, element: Element) -> CibResource | None:
        if element.get("id") is None:
            return None
        match element.tag:
            case "primitive":
                return self._primitive(element)
            case "group":
                return self._group(element)
            case "clone" | "master":
                return self._clone(element)
            case "bundle":
                return self._bundle(element)
            case _:
                return None

    def _primitive(self, element: Element) -> CibPrimitive | None:
        read = self._primitives.primitive(element)
        if read is None or read.standard not in OBSOLETE_STANDARDS:
            return read
        self._drop_obsolete(
            element, f"`{read.standard}` resources are no longer supported"
        )
        return None

    def _group(self, element: Element) -> CibGroup | None:
        members = tuple(
            filter(None, map(self._primitive, element.iterchildren("primitive")))
        )
        if not members and self._has_obsolete_child(element):
            self._drop_obsolete(
                element, "all members of the group are of unsupported types"
            )
            return None
        return CibGroup(
            id=element.get("id", ""),
            attributes=attributes_of(element, OBSOLETE_RESOURCE_META),
            meta=read_blocks(
                self._document, element, "meta_attributes", OBSOLETE_RESOURCE_META
            ),
            params=read_blocks(self._document, element, "instance_attributes"),
            members=members,
            line=line_of(element),
        )

    def _clone(self, element: Element) -> CibClone | None:
        child = self._child(element)
        if child is None and self._has_obsolete_child(element):
            self._drop_obsolete(
                element, "the cloned resource is of an unsupported type"
            )
            return None
        attributes = attributes_of(element, OBSOLETE_RESOURCE_META)
        if element.tag == "master":
            # XML attributes outrank meta-attributes (INP-40): a master is promotable.
            attributes["promotable"] = "true"
        return CibClone(
            id=element.get("id", ""),
            attributes=attributes,
            meta=read_blocks(
                self._document, element, "meta_attributes", OBSOLETE_RESOURCE_META
            ),
            params=read_blocks(self._document, element, "instance_attributes"),
            child=child,
            line=line_of(element),
        )

    def _child(self, element: Element) -> CibPrimitive | CibGroup | None:
        """Return the first primitive or group (INP-52)."""
        for each in element.iterchildren("primitive", "group"):
            if each.get("id") is not None:
                return (
                    self._group(each) if each.tag == "group" else self._primitive(each)
                )
        return None

    def _bundle(self, element: Element) -> CibBundle | None:
        if next(element.iterchildren("rkt"), None) is not None:
            self._drop_obsolete(element, "`rkt` bundles are no longer supported")
            return None
        child = next(element.iterchildren("primitive"), None)
        read = None if child is None else self._primitive(child)
        return read_bundle(self._document, element, read)

    def _has_obsolete_child(self, element: Element) -> bool:
        return any(each.get("id") in self._obsolete for each in element)

    def _drop_obsolete(self, element: Element, reason: str) -> None:
        name = element.get("id", "")
        message = f"resource `{name}` is ignored: {reason}"
        mark = f'id="{name}"'
        self._document.warn(Code.CIB_OBSOLETE, message, element, mark=mark)
        self._obsolete.update(each.get("id", "") for each in element.iter(*TAGS))


def read_bundle(
    document: Document, element: Element, child: CibPrimitive | None
) -> CibBundle:
    """Return the bundle that contains `child` (INP-70)."""
    container = next(element.iterchildren(*ENGINES), None)
    network = next(element.iterchildren("network"), None)
    return CibBundle(
        id=element.get("id", ""),
        attributes=attributes_of(element, OBSOLETE_RESOURCE_META),
        meta=read_blocks(document, element, "meta_attributes", OBSOLETE_RESOURCE_META),
        params=read_blocks(document, element, "instance_attributes"),
        engine="" if container is None else container.tag,
        container={} if container is None else _container(container),
        network=None if network is None else attributes_of(network),
        ports=() if network is None else _ports(network),
        storage=_storage(element),
        child=child,
        line=line_of(element),
    )


def _container(element: Element) -> dict[str, str]:
    attributes = attributes_of(element)
    if "masters" in attributes:
        attributes.setdefault("promoted-max", attributes.pop("masters"))
    return attributes


def _ports(network: Element) -> tuple[PortMapping, ...]:
    return tuple(
        PortMapping(
            port=each.get("port"),
            internal_port=each.get("internal-port"),
            range=each.get("range"),
        )
        for each in network.iterchildren("port-mapping")
    )


def _storage(bundle: Element) -> tuple[StorageMapping, ...]:
    return tuple(
        StorageMapping(
            source_dir=each.get("source-dir"),
            source_dir_root=each.get("source-dir-root"),
            target_dir=each.get("target-dir"),
            options=each.get("options"),
        )
        for storage in bundle.iterchildren("storage")
        for each in storage.iterchildren("storage-mapping")
    )
