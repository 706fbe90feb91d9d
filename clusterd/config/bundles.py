"""Read and write one entry of the `bundles` section."""

from collections.abc import Mapping

from clusterd.config.diagnostic import Code
from clusterd.config.emitter import Flow, Items, flow_of
from clusterd.config.field import Shape
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import suggestion
from clusterd.config.resources import read_meta
from clusterd.config.rules import read_rules
from clusterd.config.schema_bundles import PORT, STORAGE
from clusterd.config.schema_rules import COLLECTIVE_RULE
from clusterd.model.cib import PortMapping, StorageMapping
from clusterd.model.names import ResourceName
from clusterd.model.resource import Bundle, Primitive

_ADDRESS_KEYS = ("host-interface", "host-netmask", "add-host")
_SETTINGS = {
    "container": ("run-command", "network", "options"),
    "network": ("ip-range-start", "control-port", *_ADDRESS_KEYS),
}


def read_bundle(
    name: ResourceName, entry: MappingReader, child: Primitive | None
) -> Bundle:
    """Read a bundle that contains `child`."""
    bundle = Bundle(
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
        ports=tuple(map(_port, entry.mappings("ports", PORT))),
        storage=tuple(map(_storage, entry.mappings("storage", STORAGE))),
        meta=read_meta(entry),
        params=entry.texts("params"),
        rules=read_rules(entry, COLLECTIVE_RULE),
    )
    if entry.has("resource"):
        entry.warn_no_effect("place", "in a bundle with `resource`")
    else:
        entry.warn_no_effect("params", "in a bundle without `resource`")
    _check_settings(entry, "container", bundle.container)
    _check_settings(entry, "network", bundle.network or {})
    return bundle


def _check_settings(entry: MappingReader, key: str, given: Mapping[str, str]) -> None:
    """Warn of the settings under `key` that are unknown or lack an address."""
    for name in given:
        at = entry.report.key_span_of(*entry.path, key, name)
        if name not in _SETTINGS[key]:
            message = f"`{name}` has no effect: it is not a setting of `{key}`"
            hint = suggestion(name, _SETTINGS[key])
            entry.report.warn(Code.NO_EFFECT, message, at, hint)
        elif name in _ADDRESS_KEYS and "ip-range-start" not in given:
            message = f"`{name}` has no effect without `ip-range-start`"
            entry.report.warn(Code.NO_EFFECT, message, at)


def _port(item: MappingReader) -> PortMapping:
    if item.has("range"):
        item.warn_no_effect("port", "with `range`")
        item.warn_no_effect("internal-port", "with `range`")
    elif not item.has("port"):
        message = "this port mapping has no effect without `port` or `range`"
        item.report.warn(Code.NO_EFFECT, message, item.span)
    return PortMapping(**_texts(item))


def _storage(item: MappingReader) -> StorageMapping:
    if item.has("source-dir"):
        item.warn_no_effect("source-dir-root", "with `source-dir`")
    has_source = item.has("source-dir") or item.has("source-dir-root")
    if not (has_source and item.has("target-dir")):
        message = (
            "this storage mapping has no effect without both a source directory and"
            " `target-dir`"
        )
        item.report.warn(Code.NO_EFFECT, message, item.span)
    return StorageMapping(**_texts(item))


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
