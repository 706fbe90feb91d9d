"""Metadata against the rules."""

import pytest

from clusterd.agents.lint import Weight, lint_metadata
from clusterd.cli.agent_templates import agent_template
from clusterd.model.agent import AgentName

SHOP = AgentName("ocf", "acme", "Shop")
GOOD = agent_template("shell", "Shop").partition("<<END\n")[2].partition("END\n")[0]


def errors(xml: str) -> list[str]:
    """Return the errors, without advice."""
    return [e.text for e in lint_metadata(xml, SHOP) if e.weight is Weight.ERROR]


def test_what_we_write_for_beginners_is_clean() -> None:
    """Not even advice is needed."""
    assert lint_metadata(GOOD, SHOP) == []


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        ('name="Shop"', 'name="Ship"', "the file is `Shop`"),
        ("<version>1.1<", "<version>7<", "not 1.0 or 1.1"),
        ("<version>1.1</version>", "", "no `<version>`"),
        ('type="string"', 'type="text"', "no type is `text`"),
        ('name="argument"', 'name="command"', "described twice"),
        ('name="argument"', 'name="a-b"', "shell variable"),
        ('required="0"', 'required="no"', "not 0 or 1"),
        ('<action name="stop" timeout="20s"/>', "", "`stop` is not listed"),
        ('name="stop" timeout="20s"', 'name="stop"', "advises no timeout"),
        ('name="validate-all"', 'name="promote"', "only one is listed"),
        ('required="0"', 'reloadable="1"', "without `reload-agent`"),
        ("<actions>", "<actions><acton/>", "`<acton>` has no place"),
        ("</actions>", "", "not well-formed"),
        ('timeout="20s"', 'timeout="soon"', "`soon` is no time"),
        ('interval="10s"', 'interval="10s" role="Boss"', "no role is `Boss`"),
    ],
)
def test_each_rule_has_its_sentence(old: str, new: str, told: str) -> None:
    """One thing wrong, one error that names it."""
    broken = GOOD.replace(old, new)
    assert broken != GOOD

    assert any(told in each for each in errors(broken)), errors(broken)


def test_a_finding_has_its_line() -> None:
    """Metadata of large agents has a thousand of them."""
    broken = GOOD.replace('type="string" default="1000000"', 'type="text"')
    line = 1 + broken[: broken.index('type="text"')].count("\n")

    assert [each.line for each in lint_metadata(broken, SHOP)] == [line]


def test_release_declaration_is_accepted_only_with_a_known_class():
    special = '</actions><special tag="clusterd-release">{}</special>'

    assert errors(GOOD.replace("</actions>", special.format("stop"))) == []
    (error,) = errors(GOOD.replace("</actions>", special.format("halt")))
    assert "unknown release class `halt`" in error
