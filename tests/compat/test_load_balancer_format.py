"""Before the upgrade is finalized, no new load balancer setting reaches the log."""

# ruff: noqa: E501  # The table has one row per line.

import json

import pytest

from clusterd.api.config_checks import check_load_balancers
from clusterd.config.loader import load
from clusterd.model.proxy import ProxySpec
from clusterd.state.formats import FORMAT_2, FORMAT_3, readable
from clusterd.wire.codec import encode
from tests.compat import schema
from tests.compat.release import SECOND
from tests.unit.config.balancers import CLOUD

MEMBERS = "members: [192.0.2.21]"
SETTINGS = [
    "members: [app.example]",
    "members: [{address: 192.0.2.21, check-address: 192.0.2.22, check-port: 1}]",
    *(
        f"{MEMBERS}, {each}"
        for each in (
            "routes: [{path: /, redirect: https}]",
            "routes: [{path: /, redirect: /a, redirect-status: 301}]",
            "routes: [{client-certificate: true, reject: 403}], client-tls: {ca: secret:a}",
            "trusted-proxies: 10.0.0.0/8, accept-proxy-protocol: true",
            "tls-versions: TLSv1.3, hsts: max-age=1, headers: X-Forwarded-Port",
            "timeouts: {connect: 1s, tunnel: 1h}",
            "check: {tls: true, selects-role: true}",
            "member-tls: {verify: false}",
            "proxy-protocol: v1",
            "http2: true",
        )
    ),
]  # fmt: skip


def accepted(text, log_format):
    loaded = load(text, file="f", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    return check_load_balancers(loaded, text, "f", log_format).configuration


def violations(configuration):
    spec = ProxySpec(balancer=configuration.load_balancers[0], node="n1")
    data = json.loads(encode(spec, ProxySpec))
    return list(schema.violations(SECOND.fixture("schema"), "proxy spec", data))


@pytest.mark.parametrize("setting", SETTINGS)
def test_new_setting_needs_format_3(setting):
    listener = f"{{port: 443, tls: secret:a, {setting}}}"
    text = (
        f"load-balancers: {{web: {{address: 192.0.2.1, listeners: {{a: {listener}}}}}}}"
    )

    assert accepted(text, FORMAT_2) is None
    assert violations(readable(accepted(text, FORMAT_3), FORMAT_2)) == []


def test_released_settings_need_no_new_field():
    assert violations(accepted(CLOUD, FORMAT_2)) == []
