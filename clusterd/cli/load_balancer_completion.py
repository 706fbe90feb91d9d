"""Shell completion of a load balancer's listener, pool and backend server names."""

from typing import cast

import click

from clusterd.cli.options import COMPLETION_TIMEOUT, completer, completion_session
from clusterd.state.load_balancers.documents import LoadBalancerDocument


def _describe(ctx: click.Context) -> LoadBalancerDocument:
    # While an option's value is completed, click leaves the arguments in `ctx.args`.
    name = ctx.params.get("name") or next(iter(ctx.args), "")
    client = completion_session(ctx).client(0.0)
    args = {"balancer": name, "offline": True}
    found = client.request("lb-show", args, COMPLETION_TIMEOUT)
    return cast("LoadBalancerDocument", found)


@completer
def complete_listeners(ctx: click.Context) -> list[str]:
    """Complete the names of listeners."""
    return [each["name"] for each in _describe(ctx)["listeners"]]


@completer
def complete_pools(ctx: click.Context) -> list[str]:
    """Complete the names of pools."""
    return [each["name"] for each in _describe(ctx)["pools"]]


@completer
def complete_servers(ctx: click.Context) -> list[str]:
    """Complete `POOL/SERVER` and `POOL/RESOURCE`."""
    return sorted(
        {
            f"{pool['name']}/{name}"
            for pool in _describe(ctx)["pools"]
            for each in pool["members"]
            for name in (each["name"], each["resource"])
            if name
        }
    )


@completer
def complete_members(ctx: click.Context) -> list[str]:
    """Complete `POOL/MEMBER`, where a followed resource is one member."""
    found = set()
    for pool in _describe(ctx)["pools"]:
        for each in pool["members"]:
            host, _, port = each["name"].rpartition(":")
            host = each["resource"] or (f"[{host}]" if ":" in host else host)
            found.add(f"{pool['name']}/{host}:{port}")
    return sorted(found)
