"""Convert TCP virtual servers to load balancers."""

import re
from collections.abc import Iterator, Sequence
from ipaddress import ip_address, ip_network

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.document import Document, Entry
from clusterd.config.keepalived.pools import PoolReader, split_endpoint
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder
from clusterd.config.keepalived.values import read_word
from clusterd.config.load_balancers.reader import NAME_MAX
from clusterd.config.load_balancers.values import endpoint_text, read_ip
from clusterd.config.values import InvalidValueError

_RANGE_MAX = 64
"""Addresses in one range of a `virtual_server_group`; each gets its own HAProxy."""
_FWMARK = "HAProxy cannot select traffic by `fwmark`; write the addresses and ports"


class VirtualServers:
    """Adds one load balancer for each address, with a listener for each port."""

    def __init__(self, document: Document, report: ImportReport) -> None:
        self._document = document
        self._report = report
        self._balancers: dict[str, Entry] = {}
        self._sources: dict[tuple[str, int], Statement] = {}

    def add(self, root: Statement) -> None:
        """Convert the virtual servers of one host. Raises KeepalivedError."""
        for block in root.take_all("virtual_server"):
            protocol = read_word(block.take("protocol"), self._report).upper() or "TCP"
            if protocol == "TCP":
                found = self._endpoints(block, root)
                endpoints = [each for each in found if self._is_new(each, block)]
            else:
                endpoints = []
                self._refuse(
                    block, f"{protocol} is not supported; load balancers carry only TCP"
                )
            if endpoints:
                self._convert(block, endpoints)
            else:
                block.dismiss()

    def _convert(self, block: Statement, endpoints: Sequence[tuple[str, int]]) -> None:
        pool = PoolReader(block, self._report)
        added = []
        for ip, port in endpoints:
            if listener := pool.listener(ip, port):
                self._sources[ip, port] = block
                self._balancer(ip, block.place)["listeners"][f"tcp-{port}"] = listener
                added.append(endpoint_text(ip, port))
            else:
                self._leave(block, "it has no real server")
        if not added:
            return
        text = (
            f"HAProxy replaces IPVS for {', '.join(added)}: the members no longer see"
            " the client's address (see `proxy-protocol`), and no service on a node may"
            " listen on that port for all addresses"
        )
        if pool.methods & {"DR", "TUN"}:
            text += (
                ". Direct routing and tunnels are not supported: replies now pass"
                " through the proxy, and the members must listen on their own"
                " addresses"
            )
        self._report.review(block.place, text)

    def _balancer(self, ip: str, place: Place) -> Entry:
        if ip in self._balancers:
            return self._balancers[ip]
        document = self._document
        resource = document.addresses.get(ip)
        wanted = (
            f"{resource}-lb"
            if resource and len(resource) < NAME_MAX - 3
            else f"lb-{ip}"
        )
        name = document.new_name(wanted, "-proxy", "-haproxy", limit=NAME_MAX)
        entry: Entry = {"address": resource or ip}
        if resource is None:
            entry["meta"] = {"target-role": "stopped"}
            self._report.review(
                place,
                f"no instance has {ip}, so the load balancer `{name}` is stopped. If"
                " the cluster should hold that address, remove it from the hosts and"
                f" run: clusterctl resource start {name}",
            )
        elif ":" in ip:  # Connections to members must not come from this address.
            document.resources[resource]["params"]["preferred"] = "no"
        entry["listeners"] = {}
        self._balancers[ip] = document.balancers[name] = entry
        return entry

    def _is_new(self, endpoint: tuple[str, int], block: Statement) -> bool:
        first = self._sources.get(endpoint)
        if first is None:
            return True
        where = f"{first.place.file}:{first.place.line}"
        if first.outline() == block.outline():
            self._report.carried(block.place, f"the same virtual server as in {where}")
        else:
            self._leave(block, f"all nodes use the different one in {where}")
        return False

    def _endpoints(self, block: Statement, root: Statement) -> list[tuple[str, int]]:
        refuse_placeholder(block.place, " ".join(block.values))
        if block.name != "group":
            return list(self._read_entry(block, block.values))
        groups = [
            e for e in root.find("virtual_server_group") if e.values == block.values[1:]
        ]
        entries = [entry for each in groups for entry in each.children]
        for each in groups:
            each.dismiss()
        if not entries:
            self._leave(block, "that group is not defined, or is empty")
        return list(
            dict.fromkeys(
                found for e in entries for found in self._read_entry(e, e.words)
            )
        )

    def _read_entry(
        self, statement: Statement, words: Sequence[str]
    ) -> Iterator[tuple[str, int]]:
        refuse_placeholder(statement.place, " ".join(words))
        text, port = split_endpoint(words)
        if text == "fwmark":
            self._refuse(statement, _FWMARK)
        elif not port:
            self._refuse(statement, "a listener needs one port, from 1 to 65535")
        elif addresses := _expand_range(text):
            yield from ((each, port) for each in addresses)
        else:
            self._refuse(
                statement,
                f"a listener needs a unicast IP address, or a range of at most"
                f" {_RANGE_MAX}",
            )

    def _refuse(self, statement: Statement, reason: str) -> None:
        """Report a service that keepalived provides and the result lacks."""
        self._report.refused(statement.place, f"{_label(statement)}: {reason}")

    def _leave(self, statement: Statement, reason: str) -> None:
        """Report a virtual server without which the result may still be complete."""
        self._report.left_behind(statement.place, f"{_label(statement)}: {reason}")


def _label(statement: Statement) -> str:
    return f"`{' '.join(statement.words[:3])}`"


def _expand_range(text: str) -> list[str]:
    """Expand `IP`, `IP/PREFIX`, `IP-LAST` or `IP-IP`; return nothing if invalid."""
    start, _, end = text.partition("-")
    try:
        if "/" in text:
            network = ip_network(text, strict=False)
            first, last = network[0], network[-1]
        else:
            first = ip_address(start)
            head = (
                "" if re.search("[.:]", end) else start.rstrip("0123456789abcdefABCDEF")
            )
            last = ip_address(head + end) if end else first
        size = int(last) - int(first) + 1
        return [
            read_ip(str(first + n)) for n in range(size if size <= _RANGE_MAX else 0)
        ]
    except (ValueError, InvalidValueError):
        return []
