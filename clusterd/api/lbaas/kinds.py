"""The table of Octavia's object kinds and their attributes.

Source: the Octavia API reference, version 2.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.api.lbaas import fields
from clusterd.api.lbaas.fields import Field, choice, flag, integer, list_of, only, text
from clusterd.config.load_balancers import values
from clusterd.config.schema_load_balancers import PORT_MAX, TIMEOUT_MAX
from clusterd.model.load_balancer import Algorithm, MatchField, MatchTest, Persistence

PROVIDER = "clusterd"

ALGORITHMS = {
    "ROUND_ROBIN": Algorithm.ROUND_ROBIN,
    "LEAST_CONNECTIONS": Algorithm.LEAST_CONNECTIONS,
    "SOURCE_IP": Algorithm.SOURCE,
}
PERSISTENCES = {
    "SOURCE_IP": Persistence.SOURCE,
    "HTTP_COOKIE": Persistence.COOKIE,
    "APP_COOKIE": Persistence.APP_COOKIE,
}
RULE_TYPES = {
    "HOST_NAME": MatchField.HOST,
    "PATH": MatchField.PATH,
    "HEADER": MatchField.HEADER,
    "COOKIE": MatchField.COOKIE,
}
COMPARE_TYPES = {
    "EQUAL_TO": MatchTest.EQUALS,
    "STARTS_WITH": MatchTest.STARTS_WITH,
    "ENDS_WITH": MatchTest.ENDS_WITH,
    "CONTAINS": MatchTest.CONTAINS,
    "REGEX": MatchTest.REGEX,
}
HTTP_PROTOCOLS = ("HTTP", "TERMINATED_HTTPS")
POOL_PROTOCOLS = {
    "HTTP": ("HTTP", "PROXYV2"),
    "TERMINATED_HTTPS": ("HTTP", "PROXYV2"),
    "HTTPS": ("HTTPS", "TCP", "PROXYV2"),
    "TCP": ("TCP", "HTTP", "HTTPS", "PROXYV2"),
}
"""The protocols of the pools that a listener of each protocol can use."""


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind of object. An object is deleted together with its `parent`."""

    name: str
    parent: str
    fields: Mapping[str, Field]
    links: str = ""
    """The computed keys of its documents, separated by spaces."""


def _secret(reference: str) -> str:
    return values.SECRET_PREFIX + values.read_secret(reference)


_COMMON = {
    "admin_state_up": Field(flag, default=True),
    "tags": Field(list_of(text(values.read_line)), []),
    "project_id": only(None, ""),
    "tenant_id": only(None, ""),
}
_NAMED = {"name": Field(text(), ""), **_COMMON}
_DESCRIBED = {"description": Field(text(), ""), **_NAMED}
_FIXED_ID = Field(text(), is_immutable=True)
_PORT = Field(integer(1, PORT_MAX), is_required=True, is_immutable=True)
_TIMEOUT = Field(integer(1, int(TIMEOUT_MAX * 1000)), 50_000)
_SECONDS = Field(integer(1, int(TIMEOUT_MAX)), is_required=True)
_TLS_OPTIONS = {
    "tls_ciphers": only(),
    "tls_versions": only(None, []),
    "alpn_protocols": only(None, []),
}

LOAD_BALANCER = Kind(
    "loadbalancer",
    "",
    {
        **_DESCRIBED,
        "vip_address": Field(text(values.read_ip), is_immutable=True),
        "vip_subnet_id": _FIXED_ID,
        "vip_network_id": _FIXED_ID,
        "vip_port_id": only(),
        "vip_qos_policy_id": only(),
        "vip_sg_ids": only([]),
        "additional_vips": only([]),
        "provider": only(PROVIDER),
        "flavor_id": only(),
        "availability_zone": only(),
        "listeners": only([]),
        "pools": only([]),
    },
    "listeners pools",
)
LISTENER = Kind(
    "listener",
    "loadbalancer",
    {
        **_DESCRIBED,
        "protocol": Field(
            choice(POOL_PROTOCOLS, "UDP SCTP PROMETHEUS"),
            is_required=True,
            is_immutable=True,
        ),
        "protocol_port": _PORT,
        "connection_limit": Field(integer(-1, 10_000_000), -1),
        "default_pool_id": Field(text()),
        "default_tls_container_ref": Field(text(_secret)),
        "sni_container_refs": Field(list_of(text(_secret)), []),
        "allowed_cidrs": Field(list_of(text(values.read_network))),
        "insert_headers": Field(fields.insert_headers, {}),
        "timeout_client_data": _TIMEOUT,
        "timeout_member_data": _TIMEOUT,
        "timeout_member_connect": only(),
        "timeout_tcp_inspect": only(0),
        "client_authentication": only("NONE"),
        "client_ca_tls_container_ref": only(),
        "client_crl_container_ref": only(),
        "hsts_max_age": only(),
        "hsts_include_subdomains": only(False),  # noqa: FBT003
        "hsts_preload": only(False),  # noqa: FBT003
        "default_pool": only(),
        "l7policies": only([]),
        **_TLS_OPTIONS,
    },
    "loadbalancers l7policies",
)
POOL = Kind(
    "pool",
    "loadbalancer",
    {
        **_DESCRIBED,
        "protocol": Field(
            choice(POOL_PROTOCOLS["TCP"], "PROXY UDP SCTP"),
            is_required=True,
            is_immutable=True,
        ),
        "lb_algorithm": Field(choice(ALGORITHMS, "SOURCE_IP_PORT"), is_required=True),
        "session_persistence": Field(fields.session_persistence),
        "tls_enabled": Field(flag, default=False),
        "ca_tls_container_ref": Field(text(_secret)),
        "tls_container_ref": only(),
        "crl_container_ref": only(),
        "members": only([]),
        "healthmonitor": only(),
        **_TLS_OPTIONS,
    },
    "loadbalancers listeners members healthmonitor_id",
)
MEMBER = Kind(
    "member",
    "pool",
    {
        **_NAMED,
        "address": Field(
            text(fields.read_member_address), is_required=True, is_immutable=True
        ),
        "protocol_port": _PORT,
        "weight": Field(integer(0, 256), 1),
        "backup": Field(flag, default=False),
        "subnet_id": _FIXED_ID,
        "monitor_address": only(),
        "monitor_port": only(),
        "request_sriov": only(False),  # noqa: FBT003
    },
    "pool_id",
)
HEALTH_MONITOR = Kind(
    "healthmonitor",
    "pool",
    {
        **_NAMED,
        "type": Field(
            choice(("HTTP", "HTTPS", "TCP"), "PING TLS-HELLO UDP-CONNECT SCTP"),
            is_required=True,
            is_immutable=True,
        ),
        "delay": _SECONDS,
        "timeout": _SECONDS,
        "max_retries": Field(integer(1, 10), is_required=True),
        "max_retries_down": Field(integer(1, 10), 3),
        "http_method": Field(text(values.read_method)),
        "url_path": Field(text(values.read_path)),
        "expected_codes": Field(text(values.read_statuses)),
        "domain_name": Field(text(values.read_host_header)),
        "http_version": only(1.1),
    },
    "pools",
)
POLICY = Kind(
    "l7policy",
    "listener",
    {
        **_DESCRIBED,
        "action": Field(
            choice(
                ("REDIRECT_TO_POOL", "REDIRECT_TO_URL", "REJECT"), "REDIRECT_PREFIX"
            ),
            is_required=True,
        ),
        "position": Field(integer(1, 2**31 - 1)),
        "redirect_pool_id": Field(text()),
        "redirect_url": Field(text(values.read_url)),
        "redirect_prefix": only(),
        "redirect_http_code": only(302),
        "rules": only([]),
    },
    "listener_id rules",
)
RULE = Kind(
    "rule",
    "l7policy",
    {
        **_COMMON,
        "type": Field(
            choice(
                RULE_TYPES, "FILE_TYPE SSL_CONN_HAS_CERT SSL_VERIFY_RESULT SSL_DN_FIELD"
            ),
            is_required=True,
        ),
        "compare_type": Field(choice(COMPARE_TYPES), is_required=True),
        "key": Field(text(values.read_token)),
        "value": Field(text(values.read_line), is_required=True),
        "invert": Field(flag, default=False),
    },
    "l7policy_id",
)

KINDS = {
    each.name: each
    for each in (LOAD_BALANCER, LISTENER, POOL, MEMBER, HEALTH_MONITOR, POLICY, RULE)
}
