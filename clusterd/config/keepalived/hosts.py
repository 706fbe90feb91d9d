"""Decide which host each file describes, and what to assume about the others."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.instances import (
    DEFAULT_PRIORITY,
    OWNER_PRIORITY,
    Unit,
    read_units,
)
from clusterd.config.keepalived.peers import Machine, count_peers, source_addresses
from clusterd.config.keepalived.scripts import ScriptReader
from clusterd.config.keepalived.source import FindFiles, KeepalivedError, Preprocessor
from clusterd.config.keepalived.syntax import Statement, parse
from clusterd.model.names import is_same_host, is_valid_name

HOSTS_MAX = 32
_INSTALLED = ("/etc/keepalived/", "/usr/local/etc/keepalived/")
_COMMON_DIRECTORIES = ("", ".", "..", "etc", "keepalived", "conf", "config", "files")


@dataclass(frozen=True, slots=True)
class HostFile:
    """A keepalived.conf. `node` is empty unless the user has named its host."""

    name: str
    data: bytes
    node: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportEnvironment:
    """Where the import runs."""

    local_name: str
    """This node, or without a cluster this machine."""
    members: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The addresses of the cluster's full members, by name; empty if unknown."""
    size: int = 0
    """The number of its nodes, including witnesses."""
    has_route_agent: bool = True
    """False if a member may run a version without `clusterd:Route`."""
    local_addresses: frozenset[str] = frozenset()
    """The IP addresses that this machine has now."""
    master: str = ""
    """The host that the user has named as keepalived's master."""
    hosts: int = 0
    """The number of hosts, if the user has given it."""
    now_wall: float = 0.0


@dataclass(slots=True, eq=False, kw_only=True)
class Host:
    """A host and its keepalived. Without a name, it stands for all other nodes."""

    name: str = ""
    variable: str = ""
    """The YAML variable that has the name, if that is only a guess."""
    root: Statement | None = None
    units: list[Unit] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class _Clues:
    """What a file tells about its host."""

    file: HostFile
    names: dict[str, str]
    """Possible names, by their origin."""
    config_ids: dict[str, Place]
    own_addresses: set[str]


class HostReader:
    """Reads all files. Raises KeepalivedError."""

    def __init__(
        self,
        files: Sequence[HostFile],
        environment: ImportEnvironment,
        find: FindFiles,
        report: ImportReport,
    ) -> None:
        self._environment = environment
        self._find = find
        self._report = report
        self._clues = [self._gather_clues(each) for each in files]
        self._hosts: list[Host] = []

    def read(self) -> list[Host]:
        """Return the hosts, including those that have no file."""
        first = self._clues[0]
        is_shared = first.config_ids and first.file.node in ("", *first.config_ids)
        if len(self._clues) > 1:
            self._read_one_file_per_host()
        elif is_shared:
            self._read_shared_file(first)
        else:
            self._read_only_file(first)
        if all(each.name for each in self._hosts):
            self._add_members_without_file()
        self._check_master()
        return self._hosts

    def count(self) -> int | None:
        """Return the number of nodes that the cluster will have, if that is known.

        Asks for `--hosts` if `unicast_peer` leaves open whether there are two or three.
        """
        environment = self._environment
        named = sum(1 for each in self._hosts if each.name)
        known = max(named, len(environment.members))
        if 0 < environment.hosts < known:
            text = f"--hosts is too low: the files and the cluster have {known} hosts"
            raise KeepalivedError(Place(self._clues[0].file.name, 0), text)
        if environment.hosts or environment.size > 1:
            return max(named, environment.hosts, environment.size)
        machines = {e.root: self._machine(e) for e in self._hosts if e.root}
        counts = list(count_peers(machines))
        count = max([named, *(each.hosts for each in counts)])
        doubtful = [each for each in counts if not each.is_exact]
        if count == 2 and doubtful:
            self._report.review(
                doubtful[0].place,
                "there are two hosts if `unicast_peer` lists this one too, and"
                " otherwise three. That decides whether one host may serve alone;"
                " import again with `--hosts 2` or `--hosts 3`",
            )
            return None
        return count if count > 1 else None

    def _machine(self, host: Host) -> Machine:
        """Return a host's addresses; all are known if the import runs there."""
        environment = self._environment
        held = (each.ip for unit in host.units for each in unit.addresses)
        is_installed = self._clues[0].file.name.startswith(_INSTALLED)
        is_here = host.name == environment.local_name and (
            is_installed or not environment.local_addresses.isdisjoint(held)
        )
        addresses = {
            *environment.local_addresses,
            *environment.members.get(host.name, ()),
        }
        return Machine(
            addresses, is_complete=is_here and bool(environment.local_addresses)
        )

    def _mark_master(self, unit: Unit, name: str) -> None:
        master = self._environment.master
        if master and not unit.addresses and is_same_host(master, name):
            unit.master_since = self._environment.now_wall

    def _check_master(self) -> None:
        """Ask for the master of the units in which no address shows it."""
        master = self._environment.master
        units = [e for h in self._hosts for e in h.units if e.hooks and not e.addresses]
        if master and all(each.master_since is None for each in units):
            text = "--master is only for an instance with notify scripts and no address"
            if units:
                text = (
                    f"no file belongs to the master {master}; give it as {master}=FILE"
                )
            raise KeepalivedError(Place(self._clues[0].file.name, 0), text)
        for each in () if master else units:
            self._report.review(
                each.place,
                f"`{each.name}` has no address that shows which host is the master, so"
                " a takeover could demote it; if keepalived is in service, import again"
                " with `--master NODE`",
            )

    def _gather_clues(self, file: HostFile) -> _Clues:
        preprocessor = Preprocessor(file.node, self._find, ImportReport())
        root = parse(file.name, preprocessor.read(file.name, file.data), ImportReport())
        *directories, base = file.name.split("/")
        ids = [e.name for b in root.find("global_defs") for e in b.find("router_id")]
        names = {
            "its file name": re.sub(r"keepalived|\.(conf|cfg)\b", "", base).strip(
                "._-"
            ),
            "its directory": next(
                (e for e in reversed(directories) if e not in _COMMON_DIRECTORIES), ""
            ),
            "`router_id`": ids[-1] if ids else "",
        }
        valid = {origin: name for origin, name in names.items() if is_valid_name(name)}
        own = {ip for e in root.find("vrrp_instance") for ip in source_addresses(e)}
        return _Clues(file, valid, preprocessor.named_ids, own)

    def _read_only_file(self, clues: _Clues) -> None:
        local = self._environment.local_name
        name, origin = self._identify(clues) or (local, "where the import runs")
        host = self._add(clues, name, origin)
        held = self._environment.local_addresses if name == local else frozenset()
        self._hosts.append(
            Host(units=[self._assume_peers(e, held) for e in host.units])
        )

    def _assume_peers(self, unit: Unit, held: frozenset[str]) -> Unit:
        is_holder = any(each.ip in held for each in unit.addresses)
        is_holder = is_holder or unit.master_since is not None
        is_first = is_holder or unit.is_master or unit.priority > DEFAULT_PRIORITY
        priority = min(max(unit.priority + (-1 if is_first else 1), 1), OWNER_PRIORITY)
        self._report.review(
            unit.place,
            f"assumed that the other hosts have the same `{unit.name}` with priority"
            f" {priority}, just {'below' if is_first else 'above'} this host's"
            f" {unit.priority}; for the real priorities, import one file per host",
        )
        peer = replace(
            unit, priority=priority, tracks=[*unit.tracks], master_since=None
        )
        for each in unit.tracks_of_others:
            peer.add_track(each)
        return peer

    def _read_shared_file(self, clues: _Clues) -> None:
        for config_id in clues.config_ids:
            name = self._member(config_id) or config_id
            self._add(clues, name, "an `@` condition", config_id)
        if len(clues.config_ids) == 1:
            self._add(clues, "", "")

    def _read_one_file_per_host(self) -> None:
        known = [self._identify(each) for each in self._clues]
        taken = {each[0] for each in known if each}
        left = [each for each in self._environment.members if each not in taken]
        if known.count(None) == 1 == len(left):
            known[known.index(None)] = left[0], "being the only member left"
        guesses = self._guess(
            [e for e, k in zip(self._clues, known, strict=True) if not k], taken
        )
        for clues, found in zip(self._clues, known, strict=True):
            self._add(clues, *(found or next(guesses)))

    def _guess(
        self, unknown: Sequence[_Clues], taken: set[str]
    ) -> Iterator[tuple[str, str]]:
        """Yield a name for each file, from the first origin that tells them apart."""
        for origin in unknown[0].names:
            names = [each.names.get(origin, "") for each in unknown]
            if len(set(names) - taken - {""}) == len(unknown):
                yield from ((each, origin) for each in names)
                return
        for each in unknown:
            yield f"host{self._clues.index(each) + 1}", "its position"

    def _identify(self, clues: _Clues) -> tuple[str, str] | None:
        """Return the node that a file certainly belongs to, and how that is known."""
        if clues.file.node:
            return self._member(clues.file.node) or clues.file.node, ""
        for member, addresses in self._environment.members.items():
            if clues.own_addresses.intersection(addresses):
                return member, "its source address"
        for origin, name in clues.names.items():
            shared = sum(each.names.get(origin) == name for each in self._clues)
            if shared == 1 and (member := self._member(name)):
                return member, origin
        return None

    def _member(self, name: str) -> str:
        found = [e for e in self._environment.members if is_same_host(name, e)]
        return found[0] if len(found) == 1 else ""

    def _add(self, clues: _Clues, name: str, origin: str, config_id: str = "") -> Host:
        file, place = clues.file, Place(clues.file.name, 0)
        if any(each.name == name for each in self._hosts):
            text = f"another file also belongs to {name}; give each as NODE=FILE"
            raise KeepalivedError(place, text)
        if len(self._hosts) >= HOSTS_MAX:
            raise KeepalivedError(place, f"there are more than {HOSTS_MAX} hosts")
        host = Host(name=name)
        if origin and name in self._environment.members:
            self._report.review(place, f"taken as the file of node {name}, by {origin}")
        elif origin:
            host.variable = f"host{len(self._hosts) + 1}"
            self._report.review(
                place,
                f"taken as the file of a node named {name}, by {origin}; no cluster has"
                f" confirmed that name. If it is wrong, change `{host.variable}` in the"
                " command below, or the priorities have no effect",
            )
        config_id = config_id or name.partition(".")[0]
        if name and clues.config_ids and config_id not in clues.config_ids:
            self._report.review(
                next(iter(clues.config_ids.values())),
                f"no `@` condition names {config_id}, so the lines for"
                f" {', '.join(clues.config_ids)} were skipped",
            )
        lines = Preprocessor(config_id, self._find, self._report).read(
            file.name, file.data
        )
        scripts = ScriptReader(self._find, self._report)
        host.root = parse(file.name, lines, self._report)
        host.units = read_units(host.root, scripts, self._report)
        for each in host.units:
            self._mark_master(each, name)
        self._hosts.append(host)
        return host

    def _add_members_without_file(self) -> None:
        if any(each.variable for each in self._hosts):
            return
        named = {each.name for each in self._hosts}
        others = [each for each in self._environment.members if each not in named]
        self._hosts += [Host(name=each) for each in others]
