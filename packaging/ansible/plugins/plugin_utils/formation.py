"""Decide how the listed hosts become one cluster, from what each of them answers.

The rule: a cluster is founded only if every listed host answers that it is in none.
The founder is always the first member, so that two concurrent runs cannot both found.
Nothing here does I/O, and no plan removes a node.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

import yaml

MANUAL = "/usr/share/doc/clusterd/docs/howto"
REPLACE = f"{MANUAL}/replace-a-dead-node.md"
PEER_PORT = 7447

State = Literal["silent", "unstarted", "empty", "unusable", "member"]
"""`unstarted`: no identity, and no daemon to confirm that. `empty`: in no cluster.
`unusable`: in a cluster, but unable to describe it."""


@dataclass(frozen=True)
class Peer:
    """A full member or witness, as one host sees it."""

    address: str
    is_pending: bool = False
    is_reachable: bool = True


@dataclass(frozen=True)
class Answer:
    """What a host says about its membership; `error` is why it says no more."""

    state: State
    error: str = ""
    hostname: str = ""
    node: str = ""
    cluster: str = ""
    is_witness: bool = False
    has_quorum: bool = False
    peers: Mapping[str, Peer] = field(default_factory=dict)
    """By node name, including the host itself."""


@dataclass(frozen=True)
class Host:
    """A listed host: its name and settings in the inventory, and its answer."""

    name: str
    answer: Answer
    is_witness: bool = False
    is_in_play: bool = True
    """False if `--limit`, `serial` or a failure keeps this run from changing it."""
    node_name: str = ""
    address: str = ""

    @property
    def node(self) -> str:
        """The node name that the host has, or would get."""
        return self.answer.node or self.node_name or self.answer.hostname


@dataclass(frozen=True)
class Plan:
    """The steps to take; there are none if `errors` is not empty."""

    errors: Sequence[str] = ()
    warnings: Sequence[str] = ()
    founder: Host | None = None
    sponsor: Host | None = None
    """The full member that creates the tokens and applies the configuration."""
    joiners: Sequence[Host] = ()
    is_complete: bool = False
    """After these steps, every listed host is a member."""


def decide(
    cluster: str,
    hosts: Sequence[Host],
    *,
    config: str = "",
    is_check_mode: bool = False,
) -> Plan:
    """Return the plan for `hosts`, of which at least one is not a witness."""
    if errors := [*_missing_answers(hosts, is_check_mode=is_check_mode)]:
        return Plan(errors=errors)
    members = [host for host in hosts if host.answer.state == "member"]
    newcomers = [host for host in hosts if host.answer.state != "member"]
    # A check can rely on those before it, and only the first that fails is reported.
    for check in (
        _duplicate_names([*members, *(host for host in newcomers if host.is_in_play)]),
        _different_clusters(members),
        _other_configured_name(cluster, config),
        _wrong_cluster_name(cluster, members),
        _only_witnesses(members),
        _reinstalled_hosts(newcomers, members),
        _members_without_contact(members),
        _changed_settings(members),
    ):
        if errors := [*check]:
            return Plan(errors=errors)

    sponsor = next(host for host in members or newcomers if not host.is_witness)
    if not members and not sponsor.is_in_play:
        return Plan(
            errors=[
                f"no listed host is in a cluster, and only {sponsor.name}, the first"
                f" member, may found it. Run the role on {sponsor.name} first"
            ]
        )
    others = [host for host in newcomers if host is not sponsor]
    left_out = [host for host in others if not host.is_in_play]
    warnings = [*_unlisted_members(members)]
    if left_out:
        warnings.append(
            f"no configuration is applied until the role has run on {_names(left_out)}"
        )
    return Plan(
        warnings=warnings,
        founder=None if members else sponsor,
        sponsor=sponsor,
        joiners=[host for host in others if host.is_in_play],
        is_complete=not left_out,
    )


def _missing_answers(hosts: Sequence[Host], *, is_check_mode: bool) -> Iterator[str]:
    for host in hosts:
        state, error = host.answer.state, host.answer.error
        would_be_started = is_check_mode and host.is_in_play
        if state == "silent":
            yield (
                f"{host.name} did not answer, and may be in a cluster ({error}). Make"
                " it reachable. Take it out of the inventory only if it can never"
                f" start again with its disk; see {REPLACE}"
            )
        elif state == "unusable" or (state == "unstarted" and not would_be_started):
            yield f"{host.name}: {error}"


def _duplicate_names(hosts: Sequence[Host]) -> Iterator[str]:
    for node in sorted({host.node for host in hosts}):
        same = [host for host in hosts if host.node == node]
        if len(same) > 1:
            yield (
                f"{_names(same)} have the same node name, {node}. If they are different"
                " machines, set clusterd_node_name for each"
            )


def _different_clusters(members: Sequence[Host]) -> Iterator[str]:
    """Compare the nodes too: two clusters that a playbook founded have one name."""
    views: dict[str, list[Host]] = {}
    for host in members:
        peers = sorted(host.answer.peers.items())
        nodes = ", ".join(f"{node} at {peer.address}" for node, peer in peers)
        views.setdefault(f"{host.answer.cluster} ({nodes})", []).append(host)
    if len(views) > 1:
        found = "; ".join(f"{_names(hosts)} in {view}" for view, hosts in views.items())
        yield (
            f"the hosts report different clusters: {found}. If a host has only been cut"
            " off, reconnect it. Otherwise correct the inventory, or choose the cluster"
            " to keep, and run in the other: clusterctl cluster stop --wait &&"
            " clusterctl cluster destroy. If that one has no quorum, run on each of its"
            " hosts: clusterctl cluster leave --override quorum"
        )


def _other_configured_name(cluster: str, config: str) -> Iterator[str]:
    """Refuse a configuration that would rename the cluster and so stop the next run."""
    try:
        name = yaml.load(config, yaml.BaseLoader)["cluster"]["name"]  # noqa: S506  # Only strings.
    except (yaml.YAMLError, KeyError, TypeError):
        return  # clusterd reports what is wrong with the file.
    if name != cluster and "${" not in name:
        yield (
            f"clusterd_name is {cluster}, but clusterd_config names the cluster {name}."
            " Make them equal"
        )


def _wrong_cluster_name(cluster: str, members: Sequence[Host]) -> Iterator[str]:
    if members and (actual := members[0].answer.cluster) != cluster:
        yield (
            f"the cluster of {_names(members)} is named {actual}, not {cluster}."
            " Correct the inventory or clusterd_name, or run: clusterctl cluster rename"
            f" {cluster}"
        )


def _only_witnesses(members: Sequence[Host]) -> Iterator[str]:
    if members and all(host.answer.is_witness for host in members):
        yield (
            f"no listed host but {_names(members)} is in the cluster, and a witness"
            " cannot admit a node. List a full member. If all are lost for good, run on"
            " each witness `clusterctl cluster leave --override quorum`; the next run"
            " then founds a new cluster"
        )


def _reinstalled_hosts(
    newcomers: Sequence[Host], members: Sequence[Host]
) -> Iterator[str]:
    if not members:
        return
    full_members = [host for host in members if not host.answer.is_witness]
    survivor = max(full_members, key=lambda host: host.answer.has_quorum)
    peers = survivor.answer.peers
    unlisted = {node: peers[node] for node in peers.keys() - {e.node for e in members}}
    for host in newcomers:
        node = host.node if host.node in peers else _former_node(host, unlisted)
        if not node:
            continue
        remove = f"clusterctl node remove {node}"
        if peers[node].is_reachable:
            step = (
                "Another machine is running under that name; if you want both, set"
                f" clusterd_node_name for {host.name}"
            )
        elif peers[node].is_pending:
            step = f"Its join was interrupted. Run on {survivor.name}: {remove}"
        elif survivor.answer.has_quorum or len(peers) == 2:
            step = (
                "If it was reinstalled, and its old system cannot start again, run on"
                f" {survivor.name}: clusterctl node confirm-off {node} && {remove}"
            )
        else:
            step = (
                "The cluster has no quorum. If a majority of its nodes is lost for"
                f" good, follow 'If a majority is dead' in {REPLACE}, and run"
                f" on {survivor.name}: clusterctl cluster recover"
            )
        yield (
            f"host {host.name} has no cluster data, but the cluster still has a node"
            f" {node}. {step}"
        )


def _former_node(host: Host, unlisted: Mapping[str, Peer]) -> str:
    """Return the silent node that a host was under another host name, if any."""
    addresses = _links(host.address or host.name)
    found = (
        node
        for node, peer in sorted(unlisted.items())
        if not peer.is_reachable
        and (node == host.name.partition(".")[0] or addresses & _links(peer.address))
    )
    return next(found, "")


def _members_without_contact(members: Sequence[Host]) -> Iterator[str]:
    for host in members:
        peers = host.answer.peers
        heard = {node for node, peer in peers.items() if peer.is_reachable}
        unheard = [other for other in members if other.node not in {host.node, *heard}]
        if not host.answer.has_quorum:
            yield f"{host.name} has no quorum. Run there: clusterctl status"
        elif unheard:
            yield (
                f"{host.name} has no contact with {_names(unheard)}. Run there:"
                " clusterctl cluster health"
            )


def _changed_settings(members: Sequence[Host]) -> Iterator[str]:
    for host in members:
        rejoin = "Correct the inventory, or first run there: clusterctl cluster leave"
        if host.is_witness != host.answer.is_witness:
            kind = "a witness" if host.answer.is_witness else "a full member"
            yield f"{host.name} has joined as {kind}, which cannot change. {rejoin}"
        if host.node_name not in ("", host.node):
            yield (
                f"{host.name} has joined as {host.node}, and cannot be renamed to"
                f" {host.node_name}. {rejoin}"
            )
        actual = host.answer.peers[host.node].address
        if host.address and _links(host.address) != _links(actual):
            yield (
                f"{host.name} has the cluster address {actual}, not {host.address}."
                " Correct clusterd_address, or run there: clusterctl node address"
                f" {host.node}={host.address} (see {MANUAL}/change-an-address.md)"
            )


def _unlisted_members(members: Sequence[Host]) -> Iterator[str]:
    known = {node for host in members for node in host.answer.peers}
    for node in sorted(known - {host.node for host in members}):
        is_up = any(
            node in host.answer.peers and host.answer.peers[node].is_reachable
            for host in members
        )
        step = f"if it is gone for good, see {REPLACE}"
        step = f"run `clusterctl cluster leave` on {node}" if is_up else step
        yield f"{node} is a member, but is not listed. The role removes no node; {step}"


def _links(address: str) -> set[tuple[str, str]]:
    """Return the host and the port of each link, in a spelling that can be compared."""
    links = set()
    for link in map(str.strip, address.lower().split(",")):
        host, colon, port = link.rpartition(":")
        if not colon or _ip_address(link):
            host, port = link, str(PEER_PORT)
        links.add((_ip_address(host) or host, port))
    return links


def _ip_address(text: str) -> str:
    try:
        return str(ipaddress.ip_address(text.strip("[]")))
    except ValueError:
        return ""


def _names(hosts: Sequence[Host]) -> str:
    return ", ".join(host.name for host in hosts)
