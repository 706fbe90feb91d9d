"""Convert the real servers of a `virtual_server` to a pool with one health check."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.document import Entry
from clusterd.config.keepalived.keywords import CHECKERS
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder
from clusterd.config.keepalived.values import (
    duration,
    parse_integer,
    read_integer,
    read_seconds,
    read_word,
    report_surplus,
)
from clusterd.config.load_balancers.values import (
    endpoint_text,
    read_host_header,
    read_ip,
    read_member_host,
    read_path,
    read_statuses,
)
from clusterd.config.schema_load_balancers import PORT_MAX
from clusterd.config.values import InvalidValueError

_WEIGHT_MAX = 256
_ALGORITHMS = {
    **dict.fromkeys(("rr", "wrr", "fo"), "round-robin"),
    **dict.fromkeys(("lc", "wlc"), "least-connections"),
    **dict.fromkeys(("sh", "mh"), "source"),
}
_UNWEIGHTED = ("rr", "lc", "fo")
_HTTP = ("HTTP_GET", "SSL_GET")


@dataclass(slots=True)
class _Server:
    block: Statement
    host: str
    port: int
    """0: that of the listener."""
    weight: int
    is_backup: bool


class PoolReader:
    """Reads what the listeners of one virtual server have in common."""

    def __init__(self, block: Statement, report: ImportReport) -> None:
        self._block = block
        self._report = report
        self.methods: set[str] = set()
        """The forwarding methods in use: NAT, DR or TUN."""
        scheduler = block.take("lvs_sched", "lb_algo")
        self._scheduler = read_word(scheduler, report).lower() or "wlc"
        if scheduler and self._scheduler not in _ALGORITHMS:
            report.changed(
                scheduler.place, f"`{scheduler.name}` becomes `least-connections`"
            )
        found = map(self._server, block.take_all("real_server", "sorry_server"))
        self._servers = [each for each in found if each]
        self._check_targets: dict[Statement, Entry] = {}
        self._check = self._pool_check()

    def listener(self, ip: str, port: int) -> Entry | None:
        """Return the listener for one address and port; None if it has no member."""
        members: dict[str, Entry] = {}
        highest = max((e.weight for e in self._servers if not e.is_backup), default=1)
        servers = self._servers
        if self._scheduler == "fo":
            servers = sorted(servers, key=lambda each: (each.is_backup, -each.weight))
        for each in servers:
            address = endpoint_text(each.host, each.port or port)
            if address in members or address == endpoint_text(ip, port):
                text = f"{address} is listed twice, or is the virtual server itself"
                self._report.left_behind(each.block.place, text)
                continue
            member: Entry = {"address": address}
            if (weight := self._weight(each.weight, highest)) != 1:
                member["weight"] = weight
            if each.is_backup or (self._scheduler == "fo" and members):
                member["backup"] = "true"
            members[address] = member | self._check_targets.get(each.block, {})
        if not members:
            return None
        return {
            "port": port,
            "protocol": "tcp",
            "timeout": "15m",  # As long as IPVS remembers an idle connection.
            "algorithm": _ALGORITHMS.get(self._scheduler, "least-connections"),
            **self._persistence(),
            "members": list(members.values()),
            "check": self._check,
        }

    def _weight(self, weight: int, highest: int) -> int:
        if self._scheduler in _UNWEIGHTED or not weight:
            return min(weight, 1)
        return max(1, round(weight * _WEIGHT_MAX / max(highest, _WEIGHT_MAX)))

    def _persistence(self) -> Entry:
        setting = self._block.take("persistence_timeout")
        if setting is None or setting.name == "0":
            return {}
        self._report.changed(
            setting.place,
            f"`persistence_timeout`: a client returns to its member for 1 h, not"
            f" {setting.name or 360} s",
        )
        return {"persistence": "source"}

    def _server(self, block: Statement) -> _Server | None:
        report = self._report
        refuse_placeholder(block.place, " ".join(block.values))
        host, port = split_endpoint(block.values)
        try:
            host = read_member_host(host)
        except InvalidValueError:
            port = None
        if port is None:
            block.dismiss()
            report.left_behind(
                block.place, f"`{' '.join(block.words)}` is not an IP address and port"
            )
            return None
        report_surplus(block, 2, report)
        setting = _inherited((block, self._block), "lvs_method", "lb_kind")
        method = setting.name.upper() if setting else "NAT"
        self.methods.add(method)
        if method in ("DR", "TUN"):  # These cannot change the port.
            port = 0
        is_backup = block.keyword == "sorry_server"
        if is_backup:
            report.changed(
                block.place, "`sorry_server` is a backup member, which is checked too"
            )
        given = block.take("weight")
        weight = read_integer(given, 0, 2**31, report)
        if given and weight not in (None, 0, 1) and self._scheduler in ("rr", "lc"):
            report.left_behind(
                given.place, f"`weight` has no effect with `{self._scheduler}`"
            )
        return _Server(block, host, port, 1 if weight is None else weight, is_backup)

    def _pool_check(self) -> Entry | str:
        """Return the strictest check that all servers have, or "false"."""
        servers = [each.block for each in self._servers if not each.is_backup]
        chosen = {
            each: (each.find(*_HTTP) or each.find("TCP_CHECK") or each.find(*CHECKERS))[
                0
            ]
            for each in servers
            if each.find(*CHECKERS)
        }
        if not chosen:
            return "false"
        requests = [
            self._request(checker, server) for server, checker in chosen.items()
        ]
        timings = [self._timing(checker, server) for server, checker in chosen.items()]
        is_common = len(chosen) == len(servers) and all(
            e == requests[0] for e in requests
        )
        for server, checker in chosen.items():
            checker.is_used = True
            self._check_targets[server] = self._target(checker, server)
            if checker.keyword not in ("TCP_CHECK", *_HTTP):
                checker.dismiss()
                self._report.left_behind(
                    checker.place, f"`{checker.keyword}` becomes a TCP connect"
                )
        if not is_common:
            self._report.left_behind(
                self._block.place,
                "the real servers have different checks, but a pool has one: all get"
                " a TCP connect",
            )
        if any(each != timings[0] for each in timings):
            self._report.changed(
                self._block.place,
                "all real servers are checked with the timing of the first",
            )
        return (requests[0] if is_common else {}) | timings[0]

    def _request(self, checker: Statement, server: Statement) -> Entry:
        if checker.keyword not in _HTTP:
            return {}
        urls = checker.find("url")
        url = urls[0] if urls else Statement(checker.place, "url")
        url.is_used = True
        for each in urls[1:]:
            each.dismiss()
            self._report.left_behind(each.place, "`url`: a health check has only one")
        request = {"path": self._valid(url.take("path"), read_path) or "/"}
        host = _inherited((url, checker, server, self._block), "virtualhost")
        if name := self._valid(host, read_host_header):
            request["host"] = name
        codes = (
            self._valid(each, read_statuses) for each in url.take_all("status_code")
        )
        request["expect"] = ",".join(filter(None, codes)) or "200-299"
        return request | ({"tls": "true"} if checker.keyword == "SSL_GET" else {})

    def _timing(self, checker: Statement, server: Statement) -> Entry:
        blocks, report = (checker, server, self._block), self._report
        retries = read_integer(
            _inherited(blocks, "retry", "nb_get_retry"), 0, 999, report
        )
        retries = 1 if retries is None else retries
        loop = read_seconds(_inherited(blocks, "delay_loop"), report) or 60
        pause = read_seconds(_inherited(blocks, "delay_before_retry"), report)
        pause = pause or (3 if checker.keyword in _HTTP else 1)
        # HAProxy has one interval. This one finds a dead member as soon as keepalived.
        interval = min(loop, round((loop + retries * pause) / (retries + 1), 1))
        return {
            "interval": duration(interval or loop),
            "timeout": duration(
                read_seconds(_inherited(blocks, "connect_timeout"), report) or 5
            ),
            "fall": retries + 1,
            "rise": 1,
        }

    def _target(self, checker: Statement, server: Statement) -> Entry:
        target: Entry = {}
        if address := self._valid(checker.take("connect_ip"), read_ip):
            target["check-address"] = address
        own = split_endpoint(server.values)[1]
        port = (
            read_integer(checker.take("connect_port"), 1, PORT_MAX, self._report) or own
        )
        if port and (port != own or own != split_endpoint(self._block.values)[1]):
            target["check-port"] = port
        return target

    def _valid(self, setting: Statement | None, read: Callable[[str], str]) -> str:
        if setting is None:
            return ""
        try:
            return read(",".join(setting.values))
        except InvalidValueError as error:
            self._report.left_behind(
                setting.place, f"`{setting.keyword}`: {error.message}"
            )
            return ""


def split_endpoint(words: Sequence[str]) -> tuple[str, int | None]:
    """Read `HOST [PORT]` or `HOST:PORT`; an absent port is 0, an invalid one None."""
    host, port, *_ = (*words, "", "")
    if host.count(":") == 1 and not port:
        host, port = host.split(":")
    return host.strip("[]"), parse_integer(port or "0", 0, PORT_MAX)


def _inherited(blocks: Sequence[Statement], *keywords: str) -> Statement | None:
    """Return the setting of the innermost block that has it."""
    return next(filter(None, (each.take(*keywords) for each in blocks)), None)
