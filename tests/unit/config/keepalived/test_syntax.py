"""Reading keepalived files as people write them."""

import pytest

from clusterd.config.keepalived.source import KeepalivedError, is_keepalived
from tests.unit.config.keepalived.texts import FULL, imported, instance, script

_SPELLINGS = {
    "crlf": lambda text: text.replace("\n", "\r\n"),
    "cr": lambda text: text.replace("\n", "\r"),
    "bom": lambda text: "\ufeff" + text,
    "utf-16": lambda text: text.encode("utf-16"),
    "gbk comments": lambda text: text.replace("\n", " #主机 {\n").encode("gbk"),
    "bang comments": lambda text: text.replace("\n", "! it's \"so }\n"),
    "slash comments": lambda text: text.replace("\n", " // why\n"),
    "tabs": lambda text: text.replace("    ", "\t").replace("priority ", "priority\t"),
    "non-breaking spaces": lambda text: text.replace(" ", "\xa0"),
    "curly quotes": lambda text: text.replace(' "', " \u201c").replace('"', "\u201d"),
    "single quotes": lambda text: text.replace('"', "'"),
    "brace on the next line": lambda text: text.replace(" {", "\n{"),
    "glued braces": lambda text: text.replace(" {", "{"),
    "semicolons": lambda text: text.replace("\n", ";\n").replace("{;", "{"),
    "one line": lambda text: " ".join(text.split()),
    "missing final brace": lambda text: text.removesuffix("}\n"),
    "missing inner brace": lambda text: text.replace("hunter22\n    }", "hunter22"),
    "missing brace of a list": lambda text: text.replace("eth2\n    }", "eth2"),
    "missing brace of a block": lambda text: text.replace(
        "}\ntrack_file", "track_file"
    ),
    "surplus inner brace": lambda text: text.replace("hunter22\n", "hunter22\n}"),
    "missing opening brace": lambda text: text.replace("inside {", "inside"),
    "surplus brace": lambda text: text.replace(
        "}\nvrrp_instance", "}\n}\nvrrp_instance"
    ),
}


@pytest.mark.parametrize("spelling", _SPELLINGS)
def test_spelling_does_not_change_the_result(spelling):
    text = _SPELLINGS[spelling](FULL)

    assert imported(text).text == imported(FULL).text
    assert is_keepalived(text if isinstance(text, bytes) else text.encode())


def test_cib_that_mentions_keepalived_is_not_recognized():
    assert not is_keepalived(b"<cib>\n<!--\nvrrp_instance web {\n-->\n</cib>")


def test_parameters_sequences_and_lists_are_expanded():
    found = imported(
        "$NET=10.0.${VLAN}\n"
        "$INSTANCE= \\\nvrrp_instance v${VLAN} { \\\n interface eth0.$VLAN \\\n"
        " virtual_ipaddress { \\\n ~LST(HOST, 1, 9) ${NET}.${HOST}/24 \\\n } \\\n}\n"
        "~SEQ(VLAN, 10, 10, 20) $INSTANCE\n"
    )

    assert found.yaml["groups"]["v10"]["members"] == ["v10-10.0.10.1", "v10-10.0.10.9"]
    assert found.params("v20-10.0.20.9")["nic"] == "eth0.20"


def test_includes_are_relative_to_their_file_and_named_in_notes():
    includes = {"conf.d/a.conf": "include b.inc\n", "conf.d/b.inc": instance("debug 1")}

    found = imported("include conf.d/*.conf\ninclude gone/*\n", includes=includes)

    assert found.params("web")["ip"] == "203.0.113.10/24"
    assert "conf.d/b.inc:3: not imported: `debug`" in found.report
    assert "keepalived.conf:2: review: `include gone/*`" in found.report


@pytest.mark.parametrize(
    "line",
    [
        "priority {{ keepalived_priority }}",
        "priority <%= @priority %>",
        "priority ${PRIORITY}",
        "state $STATE",
        "interface __NIC__",
        "{% if master %}",
        "virtual_ipaddress { <VIP>/24 }",
        "virtual_ipaddress { 192.168.x.x }",
        "virtual_ipaddress { {{vip}} }",
        'notify "{{ directory }}/notify.sh"',
    ],
)
def test_placeholder_is_an_error_that_names_its_line(line):
    with pytest.raises(KeepalivedError, match=r"keepalived.conf:3: error: .*template"):
        imported(instance(line))


def test_placeholder_in_a_setting_that_is_not_imported_is_harmless():
    text = instance(
        "virtual_router_id {{ id }}", "authentication { auth_pass {{ x }} }"
    )

    assert imported(text).text == imported(instance()).text


@pytest.mark.parametrize(
    "lines",
    [
        "authentication {\nauth_pass hunter22\n}",
        "authentication { auth_type PASS auth_pass hunter22}",
        "authentication {\nauth_pass a{hunter22\n}",
        'authentication {\nauth_pass a"hunter22\n}',
        "authentication {\nauth_pass\nhunter22\n}",
        "auth_passwd hunter22",
        "priority 100 auth_pass hunter22",
        "track_script {\nauth_pass hunter22\n}",
        "$SECRET=hunter22\nauthentication {\nauth_pass $SECRET\n}",
    ],
)
def test_password_is_never_shown(lines):
    found = imported(instance(lines))

    assert found.params("web")["ip"] == "203.0.113.10/24"
    assert "hunter22" not in found.text + found.report


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("$A=${A}x\n$A\n", "refers to itself"),
        ("~SEQ(A, 999999999) x\n", "expands to over"),
        ("~SEQ(A, 1, 0, 5) x\n", "needs a name"),
        ("a {\n" * 50, "nested too deeply"),
        ("virtual_server fwmark 1 {\n}\n", "no address.*\n.*`fwmark`"),
    ],
)
def test_unusable_file_is_refused_with_the_reason(text, reason):
    with pytest.raises(KeepalivedError, match=reason):
        imported(text)


def test_misspelt_keyword_is_reported_with_a_suggestion():
    found = imported(instance("nopreemt"))

    assert ":3: not imported: `nopreemt`: unknown keyword" in found.report
    assert "did you mean `nopreempt`?" in found.report


def test_misspelt_address_list_is_used():
    found = imported(instance().replace("virtual_ipaddress", "virtual_ipadress"))

    assert found.params("web")["ip"] == "203.0.113.10/24"
    assert ":3: review: keepalived ignores `virtual_ipadress`" in found.report


def test_block_inside_an_instance_leaves_the_rest_of_the_instance_intact():
    found = imported(instance(script("proxy"), "priority 77"))

    assert "score: 77" in found.text
    assert "`vrrp_script` is inside another block" in found.report
