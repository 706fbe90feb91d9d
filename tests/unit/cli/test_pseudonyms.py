"""Secret masking and pseudonyms in diagnostic reports."""

import pytest

from clusterd.cli.report_masking import Pseudonyms
from clusterd.host.masking import mask_secrets


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("password: hunter2", "password: ***"),
        ("params: {user: a, db_passwd: hunter2, port: 1}", None),
        ('{"api_token": "hunter2 \\" x", "b": 1}', '{"api_token": ***, "b": 1}'),
        ("fence --ssh-key=hunter2 --plug 1", "fence --ssh-key=*** --plug 1"),
    ],
)
def test_secret_values_are_masked_in_yaml_json_and_command_lines(
    text: str, shown: str | None
) -> None:
    found = mask_secrets(text)

    assert "hunter2" not in found
    assert shown in (None, found)


def test_text_without_secrets_is_unchanged() -> None:
    text = "resources:\n  vip:\n    params: {ip: 203.0.113.10}\n    agent: clusterd:VIP"

    assert mask_secrets(text) == text


def test_pseudonyms_are_consistent_across_texts() -> None:
    names = Pseudonyms(["ctl1", "ctl10"], ["alice", ""], "prod")

    found = names.apply(
        "10:02:11 alice moved vip ctl1 → ctl10 (192.0.2.7:7447) in prod, 127.0.0.1"
    )
    again = names.apply(
        "192.0.2.7 is ctl1's, 2001:db8:1::7, 52:54:00:12:34:56, v1.2.3.4"
    )

    assert found == (
        "10:02:11 user1 moved vip node1 → node2 (address1:7447) in cluster, 127.0.0.1"
    )
    assert again == "address1 is node1's, 2001:db8::2, 00:00:5e:00:53:00, v1.2.3.4"
