"""Convert the repository's Markdown, as written for a code forge, to Sphinx sources.

The site has every page under docs/, and whatever those link to, directly or not. A
linked source file or directory gets a generated page. Dead links are left as they
are, for Sphinx to report.
"""

import os
import re
import shutil
from pathlib import Path

FENCE_OR_LINK = re.compile(
    r"^(?P<indent> *)(?P<ticks>`{3,})(?P<info>[^`\n]*)\n(?P<code>.*?)^ *(?P=ticks)$"
    r"|\]\((?P<target>[^)#:\s]+)",
    re.MULTILINE | re.DOTALL,
)
LIST_ENTRY = re.compile(r"^- \[(.+?)\]\(([^)#]+)\.md\)", re.MULTILINE)
IMAGES = (".png", ".svg")
LANGUAGES = {".json": "json", ".py": "python", ".yaml": "yaml", ".yml": "yaml"}
UNSEARCHED = ("clusterd", "scripts", "tests")
"""Directories whose READMEs would push the operator's pages down the search results."""
TEST_FENCES = ("file", "fault")
"""Kinds of block that the tests know, and that are not languages."""


def write_sources(root: Path, destination: Path) -> None:
    """Write the pages of `root`/docs, and all that they link to, to `destination`."""
    docs = root / "docs"
    pending = set(docs.rglob("*.md"))
    done: set[Path] = set()
    while pending:
        source = pending.pop()
        done.add(source)
        page = destination / _page_for(source).relative_to(root)
        page.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix in IMAGES:
            shutil.copy(source, page)
            continue
        text, linked = _convert(_markdown(source, root), _page_for(source).parent)
        pending |= linked - done
        page.write_text(_with_navigation(text, source, docs), encoding="utf-8")


def _page_for(source: Path) -> Path:
    if source.is_dir():
        return source / "README.md"
    if source.suffix in (".md", *IMAGES):
        return source
    return source.with_name(f"{source.name}.md")


def _markdown(source: Path, root: Path) -> str:
    """Return a page's text, a directory's listing, or another file as a code block."""
    title = f"# `{source.relative_to(root)}`\n\n"
    if source.is_dir():
        names = sorted(each.name for each in source.glob("[!._]*"))
        return title + "".join(f"- [`{name}`]({name})\n" for name in names)
    text = source.read_text(encoding="utf-8")
    if source.suffix == ".md":
        return text
    return f"{title}````{LANGUAGES.get(source.suffix, 'text')}\n{text.rstrip()}\n````\n"


def _convert(text: str, directory: Path) -> tuple[str, set[Path]]:
    """Return the text with its links and fences converted, and the linked paths."""
    linked: set[Path] = set()

    def replace(match: re.Match[str]) -> str:
        if match["target"] is None:
            return _code_block(match)
        target = (directory / match["target"]).resolve()
        if not target.exists():
            return match[0]
        if (target / "README.md").is_file():
            target /= "README.md"
        linked.add(target)
        return f"]({os.path.relpath(_page_for(target), directory)}"

    return FENCE_OR_LINK.sub(replace, text), linked


def _code_block(fence: re.Match[str]) -> str:
    """Show the hosts or the file name after a fence's language as the block's title."""
    language, _, title = fence["info"].partition(" ")
    if title.startswith("file="):
        title = title.removeprefix("file=")
    elif title and language == "sh":
        title = f"On {', '.join(title.split())}"
    if language in TEST_FENCES:
        language = LANGUAGES.get(Path(title).suffix, "text")
    indent, ticks, code = fence.group("indent", "ticks", "code")
    if title:
        language = f"{{code-block}} {language}\n{indent}:caption: {title}\n"
    return f"{indent}{ticks}{language}\n{code}{indent}{ticks}"


def _with_navigation(text: str, source: Path, docs: Path) -> str:
    """Add a page's `toctree`, or exempt it from having to be in one."""
    if source.suffix != ".md" or source.relative_to(docs.parent).parts[0] in UNSEARCHED:
        return f"---\norphan: true\nnosearch: true\n---\n{text}"
    if not source.is_relative_to(docs):
        return f"---\norphan: true\n---\n{text}"
    if source.name == "README.md":
        return text + _toctree(":glob:", ["*"])
    if source == docs / "index.md":
        for section in text.split("\n## ")[1:]:
            entries = [f"{name} <{page}>" for name, page in LIST_ENTRY.findall(section)]
            text += _toctree(f":caption: {section.splitlines()[0]}", entries)
    return text


def _toctree(option: str, entries: list[str]) -> str:
    return "\n".join(["", "```{toctree}", ":hidden:", option, "", *entries, "```\n"])
