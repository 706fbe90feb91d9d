"""Read and write one entry of the `bundles` section."""

from collections.abc import Mapping

from clusterd.config.emitter import Flow, Items, quoted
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
        ports=tuple(_ports(entry)),
        storage=tuple(_storage(entry)),
        meta=read_meta(entry),
        params=entry.texts("params"),
        rules=read_rules(entry, COLLECTIVE_RULE),
    )


def _ports(entry: MappingReader) -> list[PortMapping]:
    found = []
    for node, path in entry.items("ports"):
        item = MappingReader(node, PORT, path, entry.report)
        found.append(
            PortMapping(
                port=item.text("port"),
                internal_port=item.text("internal-port"),
                range=item.text("range"),
            )
        )
    return found


def _storage(entry: MappingReader) -> list[StorageMapping]:
    found = []
    for node, path in entry.items("storage"):
        item = MappingReader(node, STORAGE, path, entry.report)
        found.append(
            StorageMapping(
                source_dir=item.text("source-dir"),
                source_dir_root=item.text("source-dir-root"),
                target_dir=item.text("target-dir"),
                options=item.text("options"),
            )
        )
    return found


def ports_tree(bundle: Bundle) -> Items:
    """Return the YAML tree of the `ports` list."""
    return Items(
        tuple(
            _flow(
                {
                    "port": each.port,
                    "internal-port": each.internal_port,
                    "range": each.range,
                }
            )
            for each in bundle.ports
        )
    )


def storage_tree(bundle: Bundle) -> Items:
    """Return the YAML tree of the `storage` list."""
    return Items(
        tuple(
            _flow(
                {
                    "source-dir": each.source_dir,
                    "source-dir-root": each.source_dir_root,
                    "target-dir": each.target_dir,
                    "options": each.options,
                }
            )
            for each in bundle.storage
        )
    )


def _flow(values: Mapping[str, str | None]) -> Flow:
    return Flow(
        tuple(
            (key, quoted(value)) for key, value in values.items() if value is not None
        )
    )
