"""Form a cluster with `clusterctl`, on hosts of any kind."""

import json
from collections.abc import Callable, Sequence
from typing import TypeVar

from scripts.lab import rack

H = TypeVar("H")


def init_and_join(
    clusterctl: Callable[..., str],
    voters: Sequence[H],
    *options: str,
    remotes: Sequence[H] = (),
    witnesses: Sequence[H] = (),
) -> None:
    """Run `cluster init` with `options` on the first voter, and join the other hosts.

    `clusterctl(host, *words)` runs a command and returns its output. The members that
    joined last may not be online yet.
    """
    first, *others = voters
    clusterctl(first, "cluster", "init", *options)
    kinds = ((others, ()), (witnesses, ("--witness",)), (remotes, ("--remote",)))
    for hosts, kind in kinds:
        for host in hosts:
            token = clusterctl(first, "cluster", "token", "-o", "json", *kind)
            clusterctl(host, "cluster", "join", json.loads(token)["token"])


def form_on_rack(
    voters: Sequence[rack.Host],
    *options: str,
    remotes: Sequence[rack.Host] = (),
    witnesses: Sequence[rack.Host] = (),
) -> None:
    """Form a cluster of hosts with systemd, and wait until all are online."""

    def clusterctl(host: rack.Host, *words: str) -> str:
        return host.run("clusterctl", *words, timeout=120.0)

    first, *others = voters
    address = f"--address={first.address}"
    init_and_join(
        clusterctl, voters, address, *options, remotes=remotes, witnesses=witnesses
    )
    for host in (*others, *remotes):
        clusterctl(first, "wait", host.name, "--for=online")
