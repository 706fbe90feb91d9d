"""List a section of the configuration, such as `groups`, as a table or as JSON."""

import re
from typing import TypedDict

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Command
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.drafts import active_draft, load_draft
from clusterd.cli.options import FORMATS, session_options
from clusterd.cli.session import Session
from clusterd.config.editing.document import Form, Node, YamlDocument
from clusterd.config.editing.merging import tree_of
from clusterd.config.emitter import inline


class EntryDocument(TypedDict):
    """One entry of a section of the configuration, such as a group."""

    name: str
    settings: Json


def working_text(session: Session) -> str:
    """Return the text of the active draft, or else of the cluster's configuration."""
    name = active_draft()
    return load_draft(name).text if name is not None else fetch_config(session)["text"]


def node_to_json(document: YamlDocument, node: Node | None) -> Json:
    """Convert a YAML node; scalars other than booleans and integers stay strings."""
    if node is None or node.is_null:
        return None
    if node.form is Form.MAPPING:
        return {each.key: node_to_json(document, each.value) for each in node.entries}
    if node.form is Form.SEQUENCE:
        return [node_to_json(document, each.value) for each in node.entries]
    is_plain = document.text[node.begin : node.end] == node.text
    if is_plain and node.text in ("true", "false"):
        return node.text == "true"
    is_number = re.fullmatch("0|-?[1-9][0-9]{0,14}", node.text) is not None
    return int(node.text) if is_plain and is_number else node.text


def listed_names(text: str, *path: str) -> list[str]:
    """Return the items of the list at `path`, such as a group's members."""
    node = YamlDocument.of(text).find(path)
    return [each.value.text for each in node.entries] if node is not None else []


def _format_inline(document: YamlDocument, node: Node) -> str:
    """Format a value on one line, without its outer brackets."""
    text = inline(tree_of(document, node))
    return text[1:-1] if text[:1] in ("{", "[") else text


def list_command(noun: str) -> click.Command:
    """Return the command `NOUN list`, which prints each entry of a section."""
    help_text = f"List the {noun}s.\n\nExamples:\n  clusterctl {noun} list"

    @click.command("list", cls=Command, help=help_text)
    @session_options(*FORMATS)
    def command(session: Session) -> None:
        document = YamlDocument.of(working_text(session))
        node = document.find((f"{noun}s",))
        entries = node.entries if node is not None else ()
        found = [
            EntryDocument(name=each.key, settings=node_to_json(document, each.value))
            for each in entries
        ]
        rows = ((each.key, _format_inline(document, each.value)) for each in entries)
        header = (noun.upper(), "SETTINGS")
        session.print_rows(
            EntryDocument, found, header, rows, f"no {noun}s are configured"
        )

    return command
