"""Generate an agent's OCF 1.1 metadata XML."""

from clusterd.ocf.agent import Agent, Operation
from clusterd.ocf.parameter import Parameter

OCF_VERSION = "1.1"
_GRAMMAR = """\
<!DOCTYPE resource-agent [
  <!ELEMENT resource-agent (version, longdesc, shortdesc, parameters, actions,
    special?)>
  <!ATTLIST resource-agent name CDATA #REQUIRED version CDATA #IMPLIED>
  <!ELEMENT version (#PCDATA)>
  <!ELEMENT longdesc (#PCDATA)>
  <!ATTLIST longdesc lang CDATA #IMPLIED>
  <!ELEMENT shortdesc (#PCDATA)>
  <!ATTLIST shortdesc lang CDATA #IMPLIED>
  <!ELEMENT parameters (parameter*)>
  <!ELEMENT parameter (longdesc, shortdesc, content)>
  <!ATTLIST parameter name CDATA #REQUIRED required CDATA #IMPLIED
    unique CDATA #IMPLIED unique-group CDATA #IMPLIED
    reloadable CDATA #IMPLIED private CDATA #IMPLIED>
  <!ELEMENT content (option*)>
  <!ATTLIST content type CDATA #REQUIRED default CDATA #IMPLIED>
  <!ELEMENT option EMPTY>
  <!ATTLIST option value CDATA #REQUIRED>
  <!ELEMENT actions (action*)>
  <!ELEMENT action EMPTY>
  <!ATTLIST action name CDATA #REQUIRED timeout CDATA #IMPLIED
    interval CDATA #IMPLIED depth CDATA #IMPLIED role CDATA #IMPLIED>
  <!ELEMENT special (#PCDATA | clusterd-report)*>
  <!ATTLIST special tag CDATA #REQUIRED>
  <!ELEMENT clusterd-report EMPTY>
]>"""
"""Inline DTD for OCF 1.1: `ocf-tester` validates the metadata, but ships only 1.0."""
_ALWAYS = (Operation("meta-data", timeout=5), Operation("validate-all", timeout=20))


def metadata(agent: type[Agent]) -> str:
    """Return the whole document, one element per line, ending in a line feed."""
    short, long = description(agent)
    lines = [
        '<?xml version="1.0"?>',
        _GRAMMAR,
        f'<resource-agent name="{quote(agent.__name__)}" '
        f'version="{quote(agent.version)}">',
        f"  <version>{OCF_VERSION}</version>",
        f'  <longdesc lang="en">{quote(long)}</longdesc>',
        f'  <shortdesc lang="en">{quote(short)}</shortdesc>',
        "  <parameters>",
    ]
    for parameter in agent.parameters():
        lines += _parameter(parameter)
    lines += ["  </parameters>", "  <actions>"]
    lines += [_action(operation) for operation in operations(agent)]
    lines.append("  </actions>")
    lines += _special(agent)
    lines.append("</resource-agent>")
    return "\n".join(lines) + "\n"


def operations(agent: type[Agent]) -> tuple[Operation, ...]:
    """Return the agent's operations, plus `meta-data` and `validate-all`."""
    listed = {operation.name for operation in agent.operations}
    return agent.operations + tuple(
        operation for operation in _ALWAYS if operation.name not in listed
    )


def description(agent: type[Agent]) -> tuple[str, str]:
    """Return the first line and the whole text of the agent's docstring."""
    text = "\n".join(line.strip() for line in (agent.__doc__ or "").splitlines())
    short = text.strip().split("\n")[0].rstrip(".")
    return short, text.strip()


def quote(text: str) -> str:
    """Escape text for an element or an attribute."""
    for character, entity in (
        ("&", "&amp;"),
        ("<", "&lt;"),
        (">", "&gt;"),
        ('"', "&quot;"),
    ):
        text = text.replace(character, entity)
    return text


def seconds(span: float) -> str:
    """Format a duration in seconds, or in milliseconds if it is under a second."""
    return f"{span:g}s" if span >= 1 or span == 0 else f"{span * 1000:g}ms"


def _special(agent: type[Agent]) -> list[str]:
    """Return clusterd's declarations, in the one `<special>` that OCF allows."""
    # Bypass descriptors: an agent may have a parameter or a method of this name.
    release = next(vars(e)["release"] for e in agent.__mro__ if "release" in vars(e))
    marker = "<clusterd-report/>" if _has_report(agent) else ""
    if isinstance(release, str) and release:
        return [f'  <special tag="clusterd-release">{quote(release)}{marker}</special>']
    return [f'  <special tag="clusterd">{marker}</special>'] if marker else []


def _has_report(agent: type[Agent]) -> bool:
    """Tell whether the action `report` supplies the columns of `resource show`.

    Its method must be declared to return a `dict`. An agent may have an action of that
    name for another purpose, which a user with role `read` must not start.
    """
    if all(each.name != "report" for each in agent.operations):
        return False
    annotations = getattr(getattr(agent, "report", None), "__annotations__", {})
    return str(annotations.get("return")).startswith("dict[")


def _parameter(parameter: Parameter) -> list[str]:
    flags = f' required="{int(parameter.required)}"'
    flags += f' unique="{int(bool(parameter.unique_group))}"'
    if parameter.unique_group:
        flags += f' unique-group="{quote(parameter.unique_group)}"'
    flags += f' reloadable="{int(parameter.reloadable)}"'
    if parameter.private:
        flags += ' private="1"'
    text = " ".join(parameter.help.split())
    short = text.split(". ")[0].rstrip(".")
    return [
        f'    <parameter name="{quote(parameter.name)}"{flags}>',
        f'      <longdesc lang="en">{quote(text)}</longdesc>',
        f'      <shortdesc lang="en">{quote(short)}</shortdesc>',
        *_content(parameter),
        "    </parameter>",
    ]


def _content(parameter: Parameter) -> list[str]:
    start = f'      <content type="{parameter.kind}"'
    if parameter.default is not None:
        start += f' default="{quote(parameter.default)}"'
    if not parameter.choices:
        return [start + "/>"]
    options = [
        f'        <option value="{quote(choice)}"/>' for choice in parameter.choices
    ]
    return [start + ">", *options, "      </content>"]


def _action(operation: Operation) -> str:
    line = f'    <action name="{quote(operation.name)}"'
    line += f' timeout="{seconds(operation.timeout)}"'
    if operation.interval is not None:
        line += f' interval="{seconds(operation.interval)}"'
    if operation.depth is not None:
        line += f' depth="{operation.depth}"'
    if operation.role:
        line += f' role="{quote(operation.role)}"'
    return line + "/>"
