"""Check a configuration against the running cluster: fencing, addresses, features.

Each check takes the result of the loader and adds diagnostics to it. No I/O.
"""

import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial

from clusterd.api.leased_clones import with_leases
from clusterd.api.member_names import Renames, remaining_mentions, rename_nodes
from clusterd.config.diagnostic import Code, Severity
from clusterd.config.ignored_settings import ignored_settings
from clusterd.config.late_diagnostics import add_diagnostics
from clusterd.config.live_bundles import unsupported_reason
from clusterd.config.live_clones import anonymous_reason, expand_clones
from clusterd.config.loader import Loaded
from clusterd.fencing.configuration import read_fencing_config
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.views import configuration_errors
from clusterd.host.agent_files import find_agent
from clusterd.host.resources.agent_addresses import configured_address
from clusterd.model.activity import may_be_active
from clusterd.model.agent import AgentName
from clusterd.model.attribute import AttributeKind
from clusterd.model.configuration import Configuration, NodeKind
from clusterd.model.constraint import RuledLocation
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.format_changes import AGENT_FEATURES_FORMAT, SELF_RESET_FORMAT
from clusterd.model.inheritance import possible_params
from clusterd.model.membership import (
    Member,
    MemberState,
    Proof,
)
from clusterd.model.names import NodeName, ResourceName, short_name
from clusterd.model.patterns import STEPS_MAX, NamePattern, compile_pattern
from clusterd.model.promotion import unmonitored_roles
from clusterd.model.remote_placement import RemotePlacement, labels_of
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Primitive,
    names_within,
    primitives_of,
)
from clusterd.model.rule_matching import resource_pattern
from clusterd.net.addresses import hosts_of
from clusterd.netlink.addresses import canonical
from clusterd.policy.remotes.hosting import coupling_resources
from clusterd.state.formats import (
    FORMAT_2,
    FORMAT_3,
    FORMAT_4,
    format_3_users,
    format_4_settings,
    unreadable_algorithms,
)
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.views.alerts.messages import INCIDENTS
from clusterd.views.pair import (
    TIEBREAKER_UNUSED,
    failover_obstacle,
    has_unused_tiebreaker,
    two_holders_note,
)
from clusterd.views.replication import replication_advice, replication_errors

COUPLED_REMOTES_MAX = 32
"""Remote members in the main plan above which `config apply` warns."""
TOTAL_STEPS_MAX = 500_000
"""Steps for all patterns and names together above which `config apply` warns."""
_NEW_AGENTS = ("Redis", "Route")
_NEW_PARAMETERS = {
    "Alert": ("ca_file", "recipient"),
    "ApiService": ("server_cert",),
    "Check": ("other_role",),
    "PostgreSQL": ("edit_hba", "warn_logical_slots"),
}
_FINALIZE_HINT = "upgrade all nodes, then run: clusterctl cluster upgrade finalize"
_PATTERN_HINT = "avoid nested repeats such as `(a+)+`, large counts and backreferences"


def check_fencing(
    loaded: Loaded,
    text: str,
    file: str,
    traits: Mapping[AgentName, AgentTraits],
    nodes: frozenset[NodeName],
    *,
    is_pair: bool = False,
) -> Loaded:
    """Reject a configuration with an invalid fence device or fencing timeouts.

    `nodes` are the current members, which the configuration need not list.
    """
    if loaded.configuration is None:
        return loaded
    errors = _fencing_errors(loaded.configuration, traits, nodes, is_pair=is_pair)
    for message, hint in errors:
        loaded = add_diagnostics(
            loaded, text, file, Code.FENCING, [message], hint, was_allowed=True
        )
    return loaded


def _fencing_errors(
    configuration: Configuration,
    traits: Mapping[AgentName, AgentTraits],
    nodes: frozenset[NodeName],
    *,
    is_pair: bool,
) -> Iterator[tuple[str, str | None]]:
    """Yield the message and the hint of each error."""
    if not configuration.devices:
        return
    setup = read_fencing_config(configuration, traits, nodes=nodes, is_pair=is_pair)
    yield from ((each.text, each.hint) for each in setup.faults)
    action = configuration.properties.default_fence_action
    unusable = {each.device for each in setup.faults}
    errors = (*setup.errors, *configuration_errors(setup.configure, action, unusable))
    yield from ((each, None) for each in errors)


def check_addresses(
    loaded: Loaded,
    text: str,
    file: str,
    members: Iterable[Member],
    resolved: Mapping[str, Collection[str]],
) -> Loaded:
    """Reject a configuration in which a resource manages a member's cluster address.

    Stopping or moving that resource would cut the member off from the cluster.
    `resolved` maps host names to their IP addresses, where known.
    """
    if loaded.configuration is None:
        return loaded
    owners = dict(cluster_addresses(members, resolved))
    errors = [
        f"resource `{primitive.name}`: `{written}` is the address that node"
        f" {owners[ip]} uses for cluster traffic; moving it would disconnect that node"
        for primitive in loaded.configuration.primitives()
        for ip, written in dict(
            managed_addresses(loaded.configuration, primitive)
        ).items()
        if ip in owners
    ]
    hint = "give the resource an address that no node uses for cluster traffic"
    return add_diagnostics(loaded, text, file, Code.MEMBER_ADDRESS, errors, hint)


def cluster_addresses(
    members: Iterable[Member], resolved: Mapping[str, Collection[str]]
) -> Iterator[tuple[str, NodeName]]:
    """Yield each IP address that a full member uses for cluster traffic."""
    # A remote member chose its address, so that must not block a configuration.
    for member in (each for each in members if not each.is_remote):
        for host in hosts_of(member.address):
            for ip in resolved.get(host, (host,)):
                with suppress(ValueError):  # A name that has not been resolved.
                    yield canonical(ip.partition("%")[0]), member.name


def managed_addresses(
    configuration: Configuration, primitive: Primitive
) -> Iterator[tuple[str, str]]:
    """Yield each address the resource may have, in canonical form and as written."""
    provider, agent_type = primitive.agent.provider, primitive.agent.type
    if (provider, agent_type) == ("clusterd", "Container"):
        agent_type = "VIP"  # It passes its `ip` on to that agent.
    for parameters in possible_params(configuration, primitive):
        if address := configured_address(provider, agent_type, parameters):
            yield address.ip, parameters[address.parameter]


def check_agent_names(loaded: Loaded, text: str, file: str, log_format: int) -> Loaded:
    """Reject an agent name on which the executor of a format 1 member would crash."""
    if loaded.configuration is None or log_format >= FORMAT_2:
        return loaded
    errors = [
        f"resource `{each.name}`: the unit name in `{each.agent}` has several colons,"
        " which is not supported until the rolling upgrade is finalized"
        for each in loaded.configuration.primitives()
        if each.agent.type.count(":") > 1
    ]
    return add_diagnostics(loaded, text, file, Code.BAD_VALUE, errors, _FINALIZE_HINT)


def check_properties(loaded: Loaded, text: str, file: str, log_format: int) -> Loaded:
    """Reject a cluster property or clone option that a member may be too old for."""
    if (new := loaded.configuration) is None:
        return loaded
    subjects = list(format_4_settings(new)) if log_format < FORMAT_4 else []
    if log_format < FORMAT_3 and new.properties.trust_vm_watchdog is not None:
        subjects.append("`trust-vm-watchdog`")
    if log_format < SELF_RESET_FORMAT and new.properties.self_reset is not None:
        subjects.append("`self-reset`")
    errors = [f"{e} cannot be set before the upgrade is finalized" for e in subjects]
    return add_diagnostics(loaded, text, file, Code.BAD_VALUE, errors, _FINALIZE_HINT)


def check_script_paths(
    loaded: Loaded, text: str, file: str, log_format: int, *, may_look: bool
) -> Loaded:
    """Reject an init script named by its path if it is missing or a member is too old.

    Unless `may_look`, the caller must not learn which files this node has.
    """
    if loaded.configuration is None:
        return loaded
    for each in loaded.configuration.primitives():
        if not (path := each.agent.script_path):
            continue
        if log_format < FORMAT_3:
            problem = "cannot be named by its path before the upgrade is finalized"
            hint = _FINALIZE_HINT
        elif may_look and not (find_agent(each.agent, ()) and os.access(path, os.X_OK)):
            problem = "is not an executable file on this node"
            hint = "install the script on every node that may run it"
        else:
            continue
        message = f"resource `{each.name}`: the script `{each.agent}` {problem}"
        loaded = add_diagnostics(
            loaded, text, file, Code.UNKNOWN_AGENT, [message], hint
        )
    return loaded


def check_load_balancers(
    loaded: Loaded, text: str, file: str, log_format: int
) -> Loaded:
    """Reject load balancers while a member may be unable to read them."""
    if (new := loaded.configuration) is None:
        return loaded
    subjects = [
        f"{name} has a setting that is new in 0.3, which"
        for name in (format_3_users(new) if log_format < FORMAT_3 else ())
    ]
    subjects += dict.fromkeys(unreadable_algorithms(new, log_format))
    if log_format < FORMAT_2:
        subjects = [f"`load-balancers`: `{each.name}`" for each in new.load_balancers]
        subjects += [] if new.balancer_api is None else ["`load-balancer-api`"]
    errors = [f"{each} needs a finalized upgrade" for each in subjects]
    return add_diagnostics(loaded, text, file, Code.BAD_VALUE, errors, _FINALIZE_HINT)


def check_agent_features(
    loaded: Loaded, text: str, file: str, log_format: int
) -> Loaded:
    """Reject what the shipped agents of an older member lack, refuse or ignore."""
    if (new := loaded.configuration) is None or log_format >= AGENT_FEATURES_FORMAT:
        return loaded
    errors = {
        f"resource `{each.name}`: `{feature}` needs a finalized upgrade": None
        for each in new.primitives()
        if each.agent.provider == "clusterd"
        for params in possible_params(new, each)
        for feature in new_agent_features(each.agent.type, params)
    }
    return add_diagnostics(
        loaded, text, file, Code.BAD_VALUE, list(errors), _FINALIZE_HINT
    )


def new_agent_features(agent: str, params: Mapping[str, str]) -> list[str]:
    """Name what a resource uses of the additions of `AGENT_FEATURES_FORMAT`."""
    found = [name for name in _NEW_PARAMETERS.get(agent, ()) if name in params]
    if agent == "Alert" and INCIDENTS in params.get("events", "").split():
        found.append(f"events: {INCIDENTS}")
    return [f"clusterd:{agent}"] if agent in _NEW_AGENTS else found


def with_live_clones(loaded: Loaded, text: str, file: str, state: Replicated) -> Loaded:
    """Name the instances of globally unique clones, and warn where that must wait.

    An earlier version ran them as anonymous clones. Renaming the instances restarts
    them, which must not be a side effect of an unrelated change.
    """
    if (new := loaded.configuration) is None:
        return loaded
    postponed: dict[ResourceName, str] = {}
    for top in new.resources:
        if isinstance(top, Clone) and top.lacks_named_instances:
            why = anonymous_reason(top, new) or _postponed_reason(top, state)
            postponed |= {top.name: why} if why else {}
    messages = [
        f"`{name}` runs as an anonymous clone, with one instance per node: {why}"
        for name, why in postponed.items()
    ]
    nodes = {each.name for each in new.nodes if each.kind is NodeKind.MEMBER}
    nodes |= {each.name for each in state.hosts}
    nodes -= {each.name for each in state.remotes}
    expanded = expand_clones(new, max(1, len(nodes)), postponed)
    if kept := list(_postponed_on_doubt(expanded, state)):
        expanded = expand_clones(new, max(1, len(nodes)), postponed, kept)
        messages += (
            f"`{name}` was started without its group's meta attribute `on-doubt` (what"
            " to do on quorum loss); stop it and start it again to apply the"
            " attribute"
            for name in kept
        )
    expanded, unleased = with_leases(expanded, state)
    messages += (
        f"the two members of `{name}` both keep serving in a partition until you stop"
        " it and start it again"
        for name in unleased
    )
    return _warn(replace(loaded, configuration=expanded), messages, text, file)


def _postponed_on_doubt(
    new: Configuration, state: Replicated
) -> Iterator[ResourceName]:
    """Yield the cloned groups that inheriting an unchanged `on-doubt` would restart.

    An earlier version ignored that setting on a cloned group.
    """
    for top in new.resources:
        if not isinstance(top, Clone) or not isinstance(top.child, Group):
            continue
        old, on_doubt = state.configuration.top_of(top.name), top.child.meta.on_doubt
        if not isinstance(old, Clone) or not isinstance(old.child, Group):
            continue
        if on_doubt is None or on_doubt is not old.child.meta.on_doubt:
            continue
        policies = lease_loss_policies(replace(state.configuration, resources=(old,)))
        histories = (
            state.status.of(host.name, each.name)
            for each in old.child.members
            if each.meta.on_doubt is None
            and (policy := policies[each.name]) is not None
            and policy.on_doubt is not on_doubt
            for host in state.hosts
        )
        if any(each is not None and may_be_active(each) for each in histories):
            yield top.name


def _postponed_reason(clone: Clone, state: Replicated) -> str:
    if state.format < FORMAT_2:
        return (
            "globally unique clones are not supported until the rolling upgrade is"
            " finalized"
        )
    old = state.configuration.top_of(clone.name)
    if not isinstance(old, Clone) or old.copies:
        return ""
    for each in state.hosts:
        # Anonymous instances outlive a lease, and an offline node has no history.
        is_away = each.state in (MemberState.LOST, MemberState.OFFLINE)
        if is_away and each.proof not in (Proof.FENCED, Proof.CONFIRMED):
            return f"{each.name} is not online and may still run an anonymous instance"
    if not old.lacks_named_instances:
        return ""
    histories = (state.status.of(each.name, old.child.name) for each in state.hosts)
    if not any(each is not None and may_be_active(each) for each in histories):
        return ""
    return (
        "it was started as an anonymous clone; stop it and start it again to make it"
        " globally unique"
    )


def warn_unsupported(loaded: Loaded, text: str, file: str) -> Loaded:
    """Add a warning for each feature that only the simulator supports."""
    if loaded.configuration is None:
        return loaded
    return _warn(loaded, _unsupported_features(loaded.configuration), text, file)


def warn_two_nodes(loaded: Loaded, text: str, file: str, state: Replicated) -> Loaded:
    """Warn if two nodes cannot fail over, or if they may both run a resource."""
    if loaded.configuration is None:
        return loaded
    after = replace(state, configuration=loaded.configuration)
    notes = [two_holders_note(after), TIEBREAKER_UNUSED * has_unused_tiebreaker(after)]
    loaded = _warn(loaded, filter(None, notes), text, file)
    if (obstacle := failover_obstacle(after)) is None:
        return loaded
    return _warn(loaded, [obstacle.cause], text, file, obstacle.hint)


def check_replication(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Reject a replicated database that cannot work; warn if its writes will wait."""
    if loaded.configuration is None:
        return loaded
    after = replace(state, configuration=loaded.configuration)
    for message, hint in replication_advice(after):
        loaded = _warn(loaded, [message], text, file, hint)
    for message, hint in replication_errors(after):
        loaded = add_diagnostics(loaded, text, file, Code.BAD_VALUE, [message], hint)
    return loaded


def warn_ended_notifications(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Warn if a clone loses `notify`; no preview shows whether its agent needs it."""
    if (new := loaded.configuration) is None:
        return loaded
    messages = (
        f"`{old.name}` no longer has `notify: true`; an agent that needs it, such as"
        " pgsqlms or drbd, then fails on every node, which the preview cannot show"
        for old in state.configuration.resources
        if isinstance(old, Clone) and old.notify
        if isinstance(clone := new.top_of(old.name), Clone) and not clone.notify
        if {e.agent for e in primitives_of(old)}
        & {e.agent for e in primitives_of(clone)}
    )
    return _warn(loaded, messages, text, file, "check the agent's documentation first")


def warn_large_main_plan(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Warn about resources that put many remote members into the main plan."""
    if (new := loaded.configuration) is None:
        return loaded
    remotes = {each.name for each in new.nodes if each.kind is NodeKind.REMOTE}
    remotes |= {each.name for each in state.remotes}
    messages = (
        f"`{name}` is not an independent clone, so its {count} remote members are in"
        " every plan and slow down failover; see docs/explanation/remote-scheduling.md"
        for name, count in sorted(
            coupling_resources(new, state.status, remotes).items()
        )
        if count > COUPLED_REMOTES_MAX
    )
    return _warn(loaded, messages, text, file)


def warn_misdeclared_remotes(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Warn about full members that the configuration declares as remote."""
    if (new := loaded.configuration) is None:
        return loaded
    full = {each.name for each in state.full_members}
    messages = (
        f"`{each.name}` is a full member, and `kind: remote` does not change that;"
        f" see clusterctl node convert {each.name}"
        for each in new.nodes
        if each.kind is NodeKind.REMOTE and each.name in full
    )
    return _warn(loaded, messages, text, file)


def warn_unselected_remotes(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Warn about remote members on which no resource may run.

    The usual causes are a missing location constraint and a misspelt label.
    """
    if (new := loaded.configuration) is None or not new.resources:
        return loaded
    placement = RemotePlacement(new, state.status)
    names = sorted(e.name for e in state.remotes if not placement.resources_on(e.name))
    if not names:
        return loaded
    message = (
        "no resource can run on these remote members, because no `location` constraint"
        f" selects them: {abbreviate(names)}"
    )
    labels = labels_of(new, state.status, names[0])
    listed = ", ".join(f"{name}={value}" for name, value in sorted(labels.items()))
    hint = (
        "select them by name or label, with a score of at least 0;"
        f" labels of {names[0]}: {listed or 'none'}"
    )
    return _warn(loaded, [message], text, file, hint)


def warn_overridden_labels(
    loaded: Loaded, text: str, file: str, state: Replicated
) -> Loaded:
    """Warn about a new or changed label that a permanent node attribute overrides."""
    if (new := loaded.configuration) is None:
        return loaded
    before = {each.name: each.attributes for each in state.configuration.nodes}
    after = {each.name: each.attributes for each in new.nodes}
    for each in state.status.attributes:
        node, name = each.node, each.name
        if each.kind is not AttributeKind.PERMANENT or each.value is None:
            continue
        label = after.get(node, {}).get(name)
        if label in (None, each.value, before.get(node, {}).get(name)):
            continue
        message = (
            f"`nodes`: `{node}`: label `{name}` has no effect, because the permanent"
            f" attribute {name}={each.value} overrides it"
        )
        hint = f"clusterctl node attr unset {node} {name} --kind permanent"
        loaded = _warn(loaded, [message], text, file, hint)
    return loaded


def _warn(
    loaded: Loaded,
    messages: Iterable[str],
    text: str,
    file: str,
    hint: str = "to see the effect of this configuration: clusterctl simulate",
) -> Loaded:
    code, severity = Code.NO_EFFECT, Severity.WARNING
    return add_diagnostics(loaded, text, file, code, messages, hint, severity)


def _unsupported_features(configuration: Configuration) -> Iterator[str]:
    yield from ignored_settings(configuration)
    for each in configuration.primitives():
        if each.agent.is_remote_node or each.meta.remote_node:
            yield (
                f"`{each.name}`: Pacemaker Remote connections are only simulated;"
                " declare the node with `kind: remote` and join it as a remote member"
            )
    for top in configuration.resources:
        if isinstance(top, Bundle) and (why := unsupported_reason(top, configuration)):
            yield f"`{top.name}` can be simulated, but not run yet: {why}"
        if not isinstance(top, Clone):
            continue
        for each in primitives_of(top) if top.promotable else ():
            for role in unmonitored_roles(each):
                yield (
                    f"`{each.name}` has no monitor with `role: {role.value}`, so the"
                    " failure of such an instance is not detected"
                )
        if top.globally_unique is False and top.maximum_per_node > 1:
            yield f"`{top.name}`: `max-per-node` is ignored; one instance runs per node"


def with_member_names(loaded: Loaded, text: str, file: str, renames: Renames) -> Loaded:
    """Give configured nodes the names of their members, and say so."""
    assert loaded.configuration is not None, "it has nodes to rename"
    new = rename_nodes(loaded.configuration, renames)
    messages = [
        f"node `{old}` stands for member {name}" for old, name in renames.items()
    ]
    messages += remaining_mentions(new, renames)
    hint = (
        "use the node names that `clusterctl node list` shows throughout the file to"
        " avoid this warning"
    )
    return _warn(replace(loaded, configuration=new), messages, text, file, hint)


def warn_non_members(
    loaded: Loaded, text: str, file: str, members: Collection[NodeName]
) -> Loaded:
    """Warn about configured nodes that are probably members under another name.

    A node may be configured before it joins. It is suspect if a member has the same
    short host name, or if no configured node is a member.
    """
    if loaded.configuration is None or not members:
        return loaded
    nodes = [e.name for e in loaded.configuration.nodes if e.kind is NodeKind.MEMBER]
    unlisted = {short_name(each): each for each in members if each not in nodes}
    is_disjoint = not any(each in members for each in nodes)
    for name in nodes:
        similar = unlisted.get(short_name(name))
        if name in members or not (similar or is_disjoint):
            continue
        message = (
            f"node `{name}` is not a cluster member; constraints, attributes and"
            " fencing levels that name it have no effect"
        )
        hint = f"the members are {', '.join(sorted(members))}"
        if similar:
            hint = (
                f"the cluster knows this node as `{similar}`; use that name throughout"
                " the file"
            )
        loaded = _warn(loaded, [message], text, file, hint)
    return loaded


def check_patterns(
    loaded: Loaded, text: str, file: str, members: Collection[str]
) -> Loaded:
    """Reject a pattern that the matcher gives up on; warn if all of them are slow."""
    if (new := loaded.configuration) is None:
        return loaded
    report = partial(add_diagnostics, loaded, text, file, Code.BAD_VALUE)
    total, costliest = 0, (0, "")
    for written, pattern, names in _patterns(new, members):
        steps = 0
        for name in names:
            if (own := pattern.steps(name)) > STEPS_MAX:
                message = (
                    f"the pattern `{written}` needs more than {STEPS_MAX} steps for"
                    f" the name {name}"
                )
                return report([message], _PATTERN_HINT)
            steps += own
        total, costliest = total + steps, max(costliest, (steps, written))
    if total <= TOTAL_STEPS_MAX:
        return loaded
    message = (
        f"matching the patterns takes {total} steps, which can delay heartbeats when a"
        f" node loads this configuration; the slowest is `{costliest[1]}`"
    )
    return report([message], _PATTERN_HINT, Severity.WARNING)


def _patterns(
    configuration: Configuration, members: Collection[str]
) -> Iterator[tuple[str, NamePattern, Collection[str]]]:
    """Yield each valid pattern, as written and compiled, with the names it gets."""
    resources = sorted(e for top in configuration.resources for e in names_within(top))
    nodes = sorted({*members, *(each.name for each in configuration.nodes)})
    for each in configuration.constraints:
        if isinstance(each, RuledLocation) and each.pattern is not None:
            with suppress(ValueError):
                yield each.pattern, resource_pattern(each.pattern), resources
    for level in configuration.fencing_levels:
        if level.pattern is not None:
            with suppress(ValueError):
                yield level.pattern, compile_pattern(level.pattern), nodes
