"""Check the rules that involve several attributes or objects of a load balancer.

They cover disabled objects too, which the loader of the configuration never sees.
"""

from collections import Counter
from collections.abc import Iterable

from clusterd.api.errors import RequestRefusedError, request_error, usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.expansion import inserted_headers, rule_match
from clusterd.api.lbaas.fields import unsupported_error
from clusterd.api.lbaas.objects import Item, ObjectTree, not_found
from clusterd.api.protocol import Exit
from clusterd.config.load_balancers.routes import MATCHES_MAX
from clusterd.config.values import InvalidValueError
from clusterd.model.load_balancer import Header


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
    keys = (*kinds.SECRET_KEYS, "sni_container_refs")
    found = (each.attributes.get(key) for each in tree.items for key in keys)
    return {e for v in found if v for e in (v if isinstance(v, list) else [v])}


def needs_format_3(tree: ObjectTree) -> bool:
    """Tell whether an object has a value that a daemon of 0.2 does not know."""
    return any(
        (
            key in kinds.FORMAT_3_KEYS
            and value
            and value != each.kind.fields[key].default
        )
        or (key in ("protocol", "type", "action") and value in kinds.FORMAT_3_WORDS)
        for each in tree.items
        for key, value in each.attributes.items()
    )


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
    _check_listener_tls(listener)
    for each in pool_ids(tree, listener):
        pool = tree.by_id.get(each)
        if pool is None or pool.kind is not kinds.POOL:
            raise not_found("in this load balancer, pool", each)
        if pool["protocol"] not in kinds.POOL_PROTOCOLS[protocol]:
            text = f"a {protocol} listener cannot use a {pool['protocol']} pool"
            raise usage_error(text)
    for policy in policies:
        _check_policy(tree, listener, policy)


def _check_listener_tls(listener: Item) -> None:
    client = ("client_ca_tls_container_ref", "client_crl_container_ref")
    if listener["protocol"] != "TERMINATED_HTTPS":
        keys = (*kinds.TLS_OPTIONS, *client, "hsts_max_age")
        _refuse(listener, keys, "a TERMINATED_HTTPS listener")
        if inserted_headers(listener) not in ((), (Header.PORT,)):
            raise usage_error("X-SSL headers need a TERMINATED_HTTPS listener")
    if listener[client[0]] is None:
        _refuse(listener, ("client_authentication", client[1]), f"`{client[0]}`")
    if listener["hsts_max_age"] is None:
        _refuse(listener, ("hsts_include_subdomains", "hsts_preload"), "`hsts_max_age`")


def _refuse(item: Item, keys: Iterable[str], needed: str) -> None:
    for key in keys:
        if item[key] not in (item.kind.fields[key].default, []):
            raise usage_error(f"`{key}` needs {needed}")


def _check_policy(tree: ObjectTree, listener: Item, policy: Item) -> None:
    for action, key in kinds.REDIRECT_KEYS.items():
        if (policy["action"] == action) != (policy[key] is not None):
            raise usage_error(f"`{key}` is needed with action {action}, and only then")
    if not policy["redirect_url"] and not policy["redirect_prefix"]:
        _refuse(policy, ("redirect_http_code",), "a redirect to a URL or prefix")
    rules = tree.children(policy, kinds.RULE)
    if len(rules) > MATCHES_MAX:
        raise unsupported_error(f"a policy can have {MATCHES_MAX} rules")
    for rule in rules:
        if (rule["type"] in kinds.KEYED_RULE_TYPES) != (rule["key"] is not None):
            listed = ", ".join(kinds.KEYED_RULE_TYPES)
            raise usage_error(f"`key` is needed with {listed}, and only then")
        if (
            rule["type"].startswith("SSL_")
            and listener["client_authentication"] == "NONE"
        ):
            raise usage_error(f"a {rule['type']} rule needs `client_authentication`")
        try:
            rule_match(rule)
        except InvalidValueError as error:
            raise usage_error(f"invalid {rule['type']} rule: {error.message}") from None


HTTP_CHECK_DEFAULTS = {
    "http_method": "GET",
    "url_path": "/",
    "expected_codes": "200",
    "domain_name": None,
}
"""The attributes that only HTTP and HTTPS health monitors have."""


def _check_pool(tree: ObjectTree, pool: Item) -> None:
    if not pool["tls_enabled"]:
        keys = (*kinds.TLS_OPTIONS, "ca_tls_container_ref", "tls_container_ref")
        _refuse(pool, keys, "`tls_enabled`")
    if pool["ca_tls_container_ref"] is None:
        _refuse(pool, ("crl_container_ref",), "`ca_tls_container_ref`")
    monitors = tree.children(pool, kinds.HEALTH_MONITOR)
    if len(monitors) > 1:
        raise conflict("the pool already has a health monitor")
    for each in monitors:
        key = next((e for e in HTTP_CHECK_DEFAULTS if each[e]), None)
        if key and not each["type"].startswith("HTTP"):
            raise usage_error(f"a {each['type']} health monitor takes no `{key}`")
