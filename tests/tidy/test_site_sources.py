"""The conversion of the repository's Markdown to the sources of the site."""

import pytest

from scripts.manual.sources import write_sources


def convert(tmp_path, files):
    for name, text in files.items():
        path = tmp_path / "repository" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    out = tmp_path / "sources"
    write_sources(tmp_path / "repository", out)
    return {str(each.relative_to(out)): each.read_text() for each in out.rglob("*.md")}


@pytest.mark.parametrize(
    ("info", "language", "title"),
    [
        ("sh n1 n2", "sh", "On n1, n2"),
        ("sh file=Counter", "sh", "Counter"),
        ("file site.yaml", "yaml", "site.yaml"),
    ],
)
def test_fence_in_a_list_gets_a_title(tmp_path, info, language, title):
    pages = convert(tmp_path, {"docs/a.md": f"- x\n  ```{info}\n  [a](.)\n  ```\n"})

    opening = f"  ```{{code-block}} {language}\n  :caption: {title}\n\n"
    assert pages == {"docs/a.md": f"- x\n{opening}  [a](.)\n  ```\n"}


def test_linked_directory_and_its_files_become_pages(tmp_path):
    files = {"docs/a.md": "[a](../lib) [b](dead)", "lib/x.py": "pass", "other.md": ""}

    pages = convert(tmp_path, files)

    assert set(pages) == {"docs/a.md", "lib/README.md", "lib/x.py.md"}
    assert pages["docs/a.md"] == "[a](../lib/README.md) [b](dead)"
