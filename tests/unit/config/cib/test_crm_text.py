"""Splitting and checking the text of `crm configure show` before crmsh gets it."""

import pytest

from clusterd.config.cib.crm_text import (
    CrmTextError,
    crmsh_input,
    is_crm_text,
    read_statements,
)

TEXT = """\
# A comment with an apostrophe: it's fine.
primitive ip IPaddr2 \\
\tparams ip=192.0.2.1 note="a # b" \\
#\tmeta target-role=Stopped \\
\top monitor interval=5s # Often enough.

location l ip rule -inf: \\
\t#uname eq n2
"""


@pytest.mark.parametrize(
    "data",
    [
        TEXT.encode(),
        TEXT.replace("\n", "\r\n").encode("utf-8-sig"),
        TEXT.replace("\n", " \r\n").encode("utf-16"),
        TEXT.replace("\t", "\xa0\xa0").encode(),
        TEXT.replace("primitive", "\x1b[33mPRIMITIVE\x1b[0m").encode(),
        TEXT.replace("fine", "très bien").encode("latin-1"),
    ],
)
def test_statements_are_joined_and_keep_their_lines(data: bytes) -> None:
    found = [(each.line, " ".join(each.words)) for each in read_statements(data)]

    assert is_crm_text(data)
    assert found == [
        (
            2,
            'primitive ip IPaddr2 params ip=192.0.2.1 note="a # b" op monitor'
            " interval=5s",
        ),
        (7, "location l ip rule -inf: #uname eq n2"),
    ]


@pytest.mark.parametrize(
    "data", [b"", b"<cib>\nnode a\n</cib>", b"vrrp_sync_group g {\ngroup {\na\n}\n}"]
)
def test_other_formats_are_not_taken_for_crm_text(data: bytes) -> None:
    assert not is_crm_text(data)


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("resource stop ip", "does not begin a configuration statement"),
        ("primitive a ocf:x:$(id)", "not a valid agent name"),
        ('rsc_template a "Dummy;id"', "not a valid agent name"),
        ("primitive a stonith:../../bin/id", "not a valid agent name"),
        ('xml <primitive id="a" class="lsb" type="`id`"/>', "not a valid agent name"),
        ("xml <primitive", "invalid XML"),
        ('primitive a Dummy params b="c', 'unmatched `"`'),
        ('primitive a Dummy params b="c\u2028d"', "control character"),
        ("group", "valid id"),
    ],
)
def test_invalid_statement_is_refused_with_its_line(statement, message) -> None:
    with pytest.raises(CrmTextError, match=message) as raised:
        read_statements(f"node n1\n{statement}\n".encode())

    assert raised.value.line == 2


def test_properties_of_an_old_stack_are_left_out() -> None:
    text = (
        b"property expected-quorum-votes=3\nproperty x: cluster-infrastructure=a b=2\n"
    )

    (only,) = crmsh_input(read_statements(text))

    assert only.words == ("property", "x:", "b=2")


def test_properties_without_an_id_become_one_statement() -> None:
    statements = read_statements(b"property a=1\nproperty x: b=2\nproperty c=3\n")

    assert [each.words for each in crmsh_input(statements)] == [
        ("property", "a=1", "c=3"),
        ("property", "x:", "b=2"),
    ]


@pytest.mark.parametrize("command", ["root@n1:~# crm configure show", "commit"])
def test_one_command_among_statements_is_named_for_removal(command):
    text = f"{command}\nprimitive a Dummy\nprimitive b Dummy\n"

    with pytest.raises(CrmTextError, match="is a command and not a statement; remove"):
        read_statements(text.encode())
