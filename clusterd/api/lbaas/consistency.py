"""Check the rules that involve several attributes or objects of a load balancer.

They cover disabled objects too, which the loader of the configuration never sees.
"""

from collections import Counter
from collections.abc import Iterable

from clusterd.api.errors import RequestRefusedError, request_error, usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.fields import unsupported_error
from clusterd.api.lbaas.objects import Item, ObjectTree, not_found
from clusterd.api.protocol import Exit
from clusterd.config.load_balancers.routes import MATCHES_MAX, value_reader
from clusterd.config.values import InvalidValueError


def conflict(text: str) -> RequestRefusedError:
    """Return the error for a request that clashes with another object."""
    return request_error("E-EXISTS", text, status=Exit.CONFLICT)


def check_tree(tree: ObjectTree) -> None:
    """Raise RequestRefusedError unless the objects fit together."""
    listeners = tree.children(tree.root, kinds.LISTENER)
    if port := _repeated(each["protocol_port"] for each in listeners):
        raise conflict(f"another listener of the load balancer uses port {port}")
    for listener in listeners:
        _check_listener(tree, listener)
    for pool in tree.children(tree.root, kinds.POOL):
        _check_pool(tree, pool)


def secrets_of(tree: ObjectTree) -> set[str]:
    """Return the `secret:NAME` references of all objects."""
    found = {e["ca_tls_container_ref"] for e in tree.children(tree.root, kinds.POOL)}
    for each in tree.children(tree.root, kinds.LISTENER):
        found |= {each["default_tls_container_ref"], *each["sni_container_refs"]}
    return found - {None}


def pool_ids(tree: ObjectTree, listener: Item) -> list[str]:
    """Return the listener's default pool and the pools of its policies."""
    policies = tree.children(listener, kinds.POLICY)
    ids = (listener["default_pool_id"], *(e["redirect_pool_id"] for e in policies))
    return [each for each in dict.fromkeys(ids) if each is not None]


def _repeated(values: Iterable[object]) -> object:
    return next((each for each, count in Counter(values).items() if count > 1), None)


def _check_listener(tree: ObjectTree, listener: Item) -> None:
    protocol = listener["protocol"]
    policies = tree.children(listener, kinds.POLICY)
    has_tls = listener["default_tls_container_ref"] is not None
    if has_tls != (protocol == "TERMINATED_HTTPS") or (
        listener["sni_container_refs"] and not has_tls
    ):
        raise usage_error(
            "a TERMINATED_HTTPS listener needs `default_tls_container_ref`, and other"
            " listeners take no certificate"
        )
    if protocol not in kinds.HTTP_PROTOCOLS and (
        policies or listener["insert_headers"]
    ):
        raise usage_error(f"a {protocol} listener takes no L7 policies or headers")
    if listener["connection_limit"] == 0:
        raise usage_error("`connection_limit` must be positive, or -1 for no limit")
    if listener["timeout_client_data"] != listener["timeout_member_data"]:
        raise unsupported_error(
            "a listener has one idle timeout: set `timeout_client_data` and"
            " `timeout_member_data` to the same value"
        )
    for each in pool_ids(tree, listener):
        pool = tree.by_id.get(each)
        if pool is None or pool.kind is not kinds.POOL:
            raise not_found("in this load balancer, pool", each)
        if pool["protocol"] not in kinds.POOL_PROTOCOLS[protocol]:
            text = f"a {protocol} listener cannot use a {pool['protocol']} pool"
            raise usage_error(text)
    for policy in policies:
        _check_policy(tree, policy)


def _check_policy(tree: ObjectTree, policy: Item) -> None:
    for action, key in REDIRECT_KEYS.items():
        if (policy["action"] == action) != (policy[key] is not None):
            raise usage_error(f"`{key}` is needed with action {action}, and only then")
    rules = tree.children(policy, kinds.RULE)
    single = [each["type"] for each in rules if each["type"] in ("HOST_NAME", "PATH")]
    if _repeated(single) or len(rules) > MATCHES_MAX:
        raise unsupported_error(
            f"a policy can have {MATCHES_MAX} rules, of which one HOST_NAME and one"
            " PATH; combine several with REGEX"
        )
    for rule in rules:
        if (rule["type"] in ("HEADER", "COOKIE")) != (rule["key"] is not None):
            raise usage_error("`key` is needed with HEADER and COOKIE, and only then")
        field = kinds.RULE_TYPES[rule["type"]]
        try:
            value_reader(field, kinds.COMPARE_TYPES[rule["compare_type"]])(
                rule["value"]
            )
        except InvalidValueError as error:
            raise usage_error(f"invalid `value`: {error.message}") from None


REDIRECT_KEYS = {
    "REDIRECT_TO_POOL": "redirect_pool_id",
    "REDIRECT_TO_URL": "redirect_url",
}
"""The attribute that each action of a policy needs."""

HTTP_CHECK_DEFAULTS = {
    "http_method": "GET",
    "url_path": "/",
    "expected_codes": "200",
    "domain_name": None,
}
"""The attributes that only HTTP and HTTPS health monitors have."""


def _check_pool(tree: ObjectTree, pool: Item) -> None:
    if pool["tls_enabled"] != (pool["ca_tls_container_ref"] is not None):
        raise unsupported_error(
            "members' certificates are always verified: set `tls_enabled` and"
            " `ca_tls_container_ref` together"
        )
    monitors = tree.children(pool, kinds.HEALTH_MONITOR)
    for each in monitors:
        if each["type"] == "TCP":
            if key := next((e for e in HTTP_CHECK_DEFAULTS if each[e]), None):
                raise usage_error(f"a TCP health monitor takes no `{key}`")
        elif (each["type"] == "HTTPS") != pool["tls_enabled"]:
            raise unsupported_error(
                "a health monitor connects as the traffic does: type HTTPS needs a pool"
                " with `tls_enabled`, and type HTTP a pool without it"
            )
