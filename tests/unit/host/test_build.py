"""Build versions: how `setup.py` derives them and how a process reads them."""

import os
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
from packaging.version import Version

from clusterd.host.build import installed_build

ROOT = Path(__file__).resolve().parents[3]
NOON = 1798286400  # 2026-12-26 12:00:00 UTC
PROJECT = """\
[project]
name = "clusterd"
dynamic = ["version"]
[tool.setuptools]
packages = ["clusterd"]
"""


@pytest.fixture
def tree(tmp_path):
    """Return a minimal project with the real `setup.py`, last changed at noon."""
    root = tmp_path / "tree"
    (root / "clusterd").mkdir(parents=True)
    (root / "clusterd/__init__.py").write_text('__version__ = "0.2.0"\n')
    (root / "pyproject.toml").write_text(PROJECT)
    shutil.copy(ROOT / "setup.py", root)
    for each in root.rglob("*"):
        os.utime(each, (NOON, NOON))
    return root


def build(tree, kind):
    code = f"import setuptools.build_meta as b; b.build_{kind}('dist')"
    subprocess.run([sys.executable, "-c", code], cwd=tree, check=True)
    (file,) = (tree / "dist").iterdir()
    return file


def version_of(tree):
    words = [sys.executable, "setup.py", "--version"]
    return Version(subprocess.check_output(words, cwd=tree, text=True))


def commit(tree, seconds):
    environment = {**os.environ, "GIT_COMMITTER_DATE": f"{seconds} +0000"}
    git = ["git", "-c", "user.name=t", "-c", "user.email=t@example.org"]
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "change"]):
        subprocess.run([*git, *words], cwd=tree, env=environment, check=True)


@pytest.mark.variation
def test_commits_and_local_changes_get_increasing_versions(tree):
    commit(tree, NOON)
    first = version_of(tree)
    (tree / "clusterd/new.py").touch()
    os.utime(tree / "clusterd/new.py", (NOON - 60, NOON - 60))
    changed = version_of(tree)
    commit(tree, NOON + 60)

    assert str(first).startswith("0.2.0.post20261226120000+g")
    assert Version("0.2.0") < first < changed < version_of(tree) < Version("0.2.1")


def test_wheel_from_an_sdist_keeps_the_version_of_a_tree_without_git(tree, tmp_path):
    with tarfile.open(build(tree, "sdist")) as sdist:
        for each in filter(tarfile.TarInfo.isfile, sdist):  # With new timestamps.
            (tmp_path / each.name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / each.name).write_bytes(sdist.extractfile(each).read())
    (unpacked,) = tmp_path.glob("clusterd-*")
    wheel = build(unpacked, "wheel")
    with zipfile.ZipFile(wheel) as archive:
        archive.extract("clusterd/BUILD", tmp_path / "site")

    version = installed_build(tmp_path / "site/clusterd")
    assert version.startswith("0.2.0.post20261226120000+d")
    assert unpacked.name == f"clusterd-{version}"
    assert wheel.name.startswith(f"clusterd-{version}-")


def test_checkout_is_identified_by_its_newest_source_file(tree):
    assert installed_build(tree / "clusterd") == "0.2.0.post20261226120000+source"
    os.utime(tree / "clusterd/__init__.py", (NOON + 1, NOON + 1))
    assert installed_build(tree / "clusterd") == "0.2.0.post20261226120001+source"


def test_missing_package_has_no_build(tmp_path):
    assert installed_build(tmp_path / "clusterd") == ""
