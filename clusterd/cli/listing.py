"""List a section of the configuration, such as `groups`, as a table or as JSON."""

import re
from typing import TypedDict

from clusterd.api.protocol import Exit, Json
from clusterd.cli.drafts import draft_of, in_use
from clusterd.cli.rebasing import text_of
from clusterd.cli.session import Session
from clusterd.config.editing.document import Form, Node, Path, YamlDocument
from clusterd.config.editing.merging import tree_of
from clusterd.config.emitter import inline


class EntryDocument(TypedDict):
    """One entry of a section of the configuration, such as a group."""

    name: str
    settings: Json


def text_in_use(session: Session) -> str:
    """Return the text of the active draft, or else of the cluster's configuration."""
    name = in_use()
    return draft_of(name).text if name is not None else text_of(session)["text"]


def data_of(sheet: YamlDocument, node: Node | None) -> Json:
    """Convert a YAML node; scalars other than booleans and integers stay strings."""
    if node is None or node.is_null:
        return None
    if node.form is Form.MAPPING:
        return {each.key: data_of(sheet, each.value) for each in node.entries}
    if node.form is Form.SEQUENCE:
        return [data_of(sheet, each.value) for each in node.entries]
    is_plain = sheet.text[node.begin : node.end] == node.text
    if is_plain and node.text in ("true", "false"):
        return node.text == "true"
    is_number = re.fullmatch("0|-?[1-9][0-9]{0,14}", node.text) is not None
    return int(node.text) if is_plain and is_number else node.text


def said(sheet: YamlDocument, node: Node) -> str:
    """Format a value on one line, without its outer brackets."""
    text = inline(tree_of(sheet, node))
    return text[1:-1] if text[:1] in ("{", "[") else text


def list_section(session: Session, path: Path, noun: str) -> int:
    """Print the name and settings of each entry in a section."""
    sheet = YamlDocument.of(text_in_use(session))
    node = sheet.find(path)
    entries = node.entries if node is not None else ()
    if session.is_data:
        found = [
            EntryDocument(name=each.key, settings=data_of(sheet, each.value))
            for each in entries
        ]
        session.items(EntryDocument, found)
    elif entries:
        rows = [(each.key, said(sheet, each.value)) for each in entries]
        session.tabulate((noun.upper(), "SETTINGS"), rows)
    else:
        session.say(f"no {noun}s are configured")
    return int(Exit.DONE)
