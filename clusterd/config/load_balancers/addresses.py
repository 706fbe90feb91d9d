"""Parse a load balancer's `address` key: new virtual IPs, or existing IP resources."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.config.diagnostic import Code, Span
from clusterd.config.load_balancers.expansion import default_address_params
from clusterd.config.load_balancers.values import read_ip, read_line
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Report
from clusterd.config.symbols import SymbolTable
from clusterd.config.values import InvalidValueError, is_name
from clusterd.config.vip_addresses import bare_address, expected_address
from clusterd.config.yaml_tree import MappingNode, Node, Scalar
from clusterd.model.address_agents import address_parameter
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params
from clusterd.model.load_balancer import VirtualAddress
from clusterd.model.names import ResourceName
from clusterd.model.resource import Bundle, Clone, Primitive


@dataclass(frozen=True, slots=True)
class OwnAddress:
    """An address for which the load balancer gets a `clusterd:VIP` with `params`."""

    ip: str
    params: MappingNode
    span: Span


@dataclass(frozen=True, slots=True)
class SharedAddress:
    """The name of a resource that should hold an address."""

    resource: ResourceName
    span: Span


def mapping_node(at: Span, entries: dict[str, Node | str]) -> MappingNode:
    """Return a YAML mapping as if it were written at `at`."""
    return MappingNode(
        span=at,
        entries=tuple(
            (
                Scalar(span=at, text=key),
                Scalar(span=at, text=value, is_plain=False)
                if isinstance(value, str)
                else value,
            )
            for key, value in entries.items()
        ),
    )


def read_addresses(balancer: MappingReader) -> Iterator[OwnAddress | SharedAddress]:
    """Yield the well-formed items of `address`."""
    for node, _ in balancer.one_or_more("address", "write an IP address"):
        if isinstance(node, MappingNode):
            if own := _from_parameters(balancer, node):
                yield own
        elif isinstance(node, Scalar) and _is_resource_name(node):
            yield SharedAddress(ResourceName(node.text), node.span)
        elif ip := balancer.parsed_item("address", node, _read_virtual_ip):
            yield _own_address(ip, mapping_node(node.span, {"ip": node}), node.span)


def _own_address(ip: str, params: MappingNode, at: Span) -> OwnAddress:
    written = {key.text for key, _ in params.entries}
    defaults = mapping_node(at, {**default_address_params(ip)}).entries
    added = [each for each in defaults if each[0].text not in written]
    return OwnAddress(ip, replace(params, entries=(*params.entries, *added)), at)


def _is_resource_name(node: Scalar) -> bool:
    is_numeric = node.text.replace(".", "").isdigit() and "." in node.text
    return is_name(node.text) and not is_numeric and not node.is_null


def _read_virtual_ip(text: str, prefix: str = "") -> str:
    if expected := expected_address(read_line(text), prefix):
        raise InvalidValueError(
            f"`{text[:60]}` is not {expected}",
            "write `192.0.2.10` or `192.0.2.10/24`; set ports under `listeners`",
        )
    return read_ip(text.partition("/")[0])


def _from_parameters(balancer: MappingReader, node: MappingNode) -> OwnAddress | None:
    values = {key.text: value for key, value in node.entries}
    for key, value in values.items():
        if key != "ip" and isinstance(value, Scalar) and value.text:
            balancer.parsed_item(key, value, read_line)
    if "ip" not in values:
        hint = "write `{ip: 192.0.2.10, nic: eth0}`"
        message = "missing required key `ip`"
        balancer.report.error(Code.MISSING_KEY, message, node.span, hint)
        return None
    prefix = values.get("prefix")
    length = prefix.text if isinstance(prefix, Scalar) else ""
    ip = balancer.parsed_item("ip", values["ip"], lambda t: _read_virtual_ip(t, length))
    return _own_address(ip, node, values["ip"].span) if ip else None


def possible_addresses(configuration: Configuration, primitive: Primitive) -> set[str]:
    """Return the values of an address resource's IP parameter under all its rules."""
    name = address_parameter(primitive.agent.provider, primitive.agent.type)
    if not name:
        return set()
    possible = possible_params(configuration, primitive)
    return {bare_address(each.get(name, "")) for each in possible}


def resolve_shared(
    shared: SharedAddress,
    configuration: Configuration,
    symbols: SymbolTable,
    report: Report,
) -> VirtualAddress | None:
    """Return the address that a resource holds; None after an error."""
    name, at = shared.resource, shared.span
    if name not in symbols.sections:
        message = f"`{name}` is neither an IP address nor a resource"
        if symbols.sections and "." not in name:
            known = symbols.sections
            report.unknown_name(
                Code.UNKNOWN_RESOURCE, message, at, name=name, known=known
            )
        else:
            hint = "write an IP address; host names are not resolved"
            report.error(Code.UNKNOWN_RESOURCE, message, at, hint)
        return None
    top = configuration.top_of(name)
    if top is None:  # Its definition has an error.
        return None
    primitive = configuration.primitive(name)
    ips = possible_addresses(configuration, primitive) if primitive else set()
    if not ips or isinstance(top, Clone | Bundle):
        report.error(
            Code.WRONG_KIND,
            f"`{name}` is not a resource that holds one IP address",
            at,
            "name an uncloned primitive whose agent is VIP, IPaddr2, IPaddr or"
            " IPv6addr",
        )
        return None
    try:
        if len(ips) == 1:
            return VirtualAddress(ip=read_ip(ips.pop()), resource=name)
    except InvalidValueError:
        pass
    report.error(
        Code.BAD_VALUE,
        f"`{name}` has no fixed unicast IP address",
        at,
        "write the IP address directly in the resource's `params`, not as a secret or"
        " in a rule",
    )
    return None
