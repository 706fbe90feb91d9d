"""Find the settings of a replicated database that cannot work, or will stop writes."""

from collections.abc import Iterator, Mapping

from clusterd.model.agent import POSTGRESQL, REDIS
from clusterd.model.booleans import BOOLEANS
from clusterd.model.constraint import Colocation, Order
from clusterd.model.exclusive import release_of
from clusterd.model.format_changes import REPLICATION_RECORD_FORMAT
from clusterd.model.inheritance import possible_params
from clusterd.model.resource import Clone, Primitive
from clusterd.state.activity import promoted_nodes
from clusterd.state.bans import is_banned
from clusterd.state.hosts import hosts_of
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.replication import replicated_primitive


def replication_errors(state: Replicated) -> Iterator[tuple[str, str]]:
    """Yield why `PostgreSQL` or `Redis` cannot run as configured, with a hint."""
    configuration = state.configuration
    for each in (
        e for e in configuration.primitives() if e.agent in (POSTGRESQL, REDIS)
    ):
        clone, name = configuration.top_of(each.name), f"`{each.name}`"
        if state.cluster and state.format < REPLICATION_RECORD_FORMAT:
            text = f"{name}: its agent cannot be used before the upgrade is finalized"
            yield text, "clusterctl cluster upgrade finalize"
        elif not isinstance(clone, Clone) or not replicated_primitive(
            configuration, clone.name
        ):
            text = f"{name} must be the only resource of a clone with one primary"
            yield (
                text,
                f"add `clones: {{db: {{resource: {each.name}, promotable: true}}}}`",
            )
        elif clone.synchronous_replicas or clone.rejoin_command:
            text = f"{name}: its agent chooses and repairs the replicas itself"
            yield (
                text,
                f"remove `synchronous-replicas` and `rejoin-*` from {clone.name}",
            )
        elif release_of(configuration, each.name) is None:
            text = f"{name} could have two primaries, because it runs without a lease"
            yield text, f"set `meta: {{on-doubt: stop}}` on {clone.name}"
        else:
            yield from _colocation_errors(state, clone)
            members = _members(next(possible_params(configuration, each)))
            for node in sorted(set(promoted_nodes(clone, state)) - members):
                text = f"{name}: `members` does not name the primary, {node}"
                yield text, f"correct it, or first run: clusterctl move {clone.name}"


def replication_advice(state: Replicated) -> Iterator[tuple[str, str]]:
    """Yield warnings about the servers of synchronous clones, with a hint."""
    for clone in state.configuration.resources:
        if not isinstance(clone, Clone):
            continue
        child, needed = clone.child, clone.synchronous_replicas or 0
        is_builtin = isinstance(child, Primitive) and child.agent == POSTGRESQL
        if not needed and not is_builtin:
            continue
        hosts = (each.name for each in hosts_of(state, clone.name))
        servers: set[str] = {e for e in hosts if not is_banned(clone, e, state)}
        hint = "add a server"
        if is_builtin and isinstance(child, Primitive):
            params = next(possible_params(state.configuration, child))
            yield from _member_advice(state, clone, params, servers)
            servers &= _members(params)
            needed = int(not BOOLEANS.get(params.get("write_alone", "").lower()))
            hint += f", or set the parameter `write_alone: true` of {child.name}"
        count = min(len(servers), clone.maximum or len(servers))
        if needed and 0 < count <= needed + 1:
            text = f"writes to {clone.name} will wait whenever a server is away"
            yield f"{text}: a commit needs {needed + 1}, and it has {count}", hint


def _colocation_errors(state: Replicated, clone: Clone) -> Iterator[tuple[str, str]]:
    """Find what would attract the promoted role, and stop whenever that moves."""
    constraints = state.configuration.constraints
    orders = (e for e in constraints if isinstance(e, Order) and e.first == clone.name)
    after = {each.then for each in orders if each.first_action == "promote"}
    for each in (e for e in constraints if isinstance(e, Colocation) and e.score > 0):
        if (
            each.resource in after
            and each.with_resource == clone.name
            and not each.with_role
        ):
            text = f"{each.resource} can run beside a replica of {clone.name}"
            yield text, "add `with-role: promoted` to its colocation"


def _members(params: Mapping[str, str]) -> set[str]:
    words = params.get("members", "").replace(",", " ").split()
    return {each.partition("=")[0] for each in words}


def _member_advice(
    state: Replicated, clone: Clone, params: Mapping[str, str], servers: set[str]
) -> Iterator[tuple[str, str]]:
    members, name = _members(params), clone.child.name
    if extra := sorted(servers - members):
        text = f"{name} will fail on {abbreviate(extra)}, which `members` does not name"
        yield text, f"keep {clone.name} from there with a location constraint"
    if not state.members or state.status.replication_of(clone.name):
        return
    if absent := sorted(members - servers):
        text = f"{name} gets no first primary until it runs on {abbreviate(absent)}"
        yield text, "correct the parameter `members`"
    if params.get("source") not in members:
        yield f"`source` of {name} is not one of its `members`", "correct the parameter"
