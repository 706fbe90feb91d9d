"""Read and write one entry of the `bundles` section."""

from clusterd.config.emitter import Flow, Items, flow_of
from clusterd.config.field import Shape
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.resources import read_meta
from clusterd.config.rules import read_rules
from clusterd.config.schema_bundles import PORT, STORAGE
from clusterd.config.schema_rules import COLLECTIVE_RULE
from clusterd.model.cib import PortMapping, StorageMapping
from clusterd.model.names import ResourceName
from clusterd.model.resource import Bundle, Primitive


def read_bundle(
    name: ResourceName, entry: MappingReader, child: Primitive | None
) -> Bundle:
    """Read a bundle that contains `child`."""
    return Bundle(
        name=name,
        engine=entry.plain_word("engine") or "",
        image=entry.text("image") or "",
        child=child,
        place=entry.integer("place"),
        replicas=entry.maybe_integer("replicas"),
        replicas_per_host=entry.maybe_integer("replicas-per-host"),
        promoted_maximum=entry.maybe_integer("promoted-max"),
        container=entry.texts("container"),
        network=entry.texts("network") if entry.has("network") else None,
        ports=tuple(PortMapping(**_texts(e)) for e in entry.mappings("ports", PORT)),
        storage=tuple(
            StorageMapping(**_texts(e)) for e in entry.mappings("storage", STORAGE)
        ),
        meta=read_meta(entry),
        params=entry.texts("params"),
        rules=read_rules(entry, COLLECTIVE_RULE),
    )


def _texts(item: MappingReader) -> dict[str, str | None]:
    """Return the values of a port or storage mapping by attribute name."""
    return {each.name: item.text(each.key) for each in item.shape.fields}


def ports_tree(bundle: Bundle) -> Items:
    """Return the YAML tree of the `ports` list."""
    return Items(tuple(_flow(each, PORT) for each in bundle.ports))


def storage_tree(bundle: Bundle) -> Items:
    """Return the YAML tree of the `storage` list."""
    return Items(tuple(_flow(each, STORAGE) for each in bundle.storage))


def _flow(item: PortMapping | StorageMapping, shape: Shape) -> Flow:
    return flow_of({each.key: getattr(item, each.name) for each in shape.fields})
