"""Sections of the configuration as tables, as data, or as commands."""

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
    """Return the text that commands change: the draft in use, or what is in force."""
    name = in_use()
    return draft_of(name).text if name is not None else text_of(session)["text"]


def data_of(sheet: YamlDocument, node: Node | None) -> Json:
    """Return a value as JSON: flags and whole numbers are such, all else is text."""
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
    """Return a value on one line, without the brackets around it."""
    text = inline(tree_of(sheet, node))
    return text[1:-1] if text[:1] in ("{", "[") else text


def list_section(session: Session, path: Path, noun: str) -> int:
    """Print what a section lists: a name and what is said of it."""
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
        session.say(f"there is no {noun}")
    return int(Exit.DONE)
