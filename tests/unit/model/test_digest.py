"""The parameter digest."""

from clusterd.model.digest import digest

AGENT = "ocf:clusterd:VIP"


def test_digest_ignores_parameter_order() -> None:
    left = digest(AGENT, {"ip": "203.0.113.10", "nic": "eth0"})
    right = digest(AGENT, {"nic": "eth0", "ip": "203.0.113.10"})

    assert left == right


def test_digest_changes_with_agent_name_or_value() -> None:
    digests = {
        digest(AGENT, {}),
        digest("ocf:clusterd:VIP2", {}),
        digest(AGENT, {"a": "b"}),
        digest(AGENT, {"ab": ""}),
        digest(AGENT, {"a": "b", "c": "d"}),
        digest(AGENT, {"a": "b\nc=d"}),
        digest(AGENT, {"a": "é"}),
    }

    assert len(digests) == 7


def test_digest_format_is_stable() -> None:
    value = digest(AGENT, {"ip": "203.0.113.10", "label": "é"})

    assert value == "4da888afce93c19b143fdfcef83b4ab4"
