"""Fuzz the YAML-side parsers: `python -m tests.bench.fuzz_yaml [--seconds N]`.

Each seed mutates the samples below and feeds them to the loader, include expansion, the
in-place editor and the duration parser. A check raises if its contract is broken.
"""

import random
import sys
from collections.abc import Callable
from contextlib import suppress

from clusterd.cli.durations import parse_duration
from clusterd.config.editing.document import EditError, Node, Path, YamlDocument
from clusterd.config.editing.edits import add, drop, put
from clusterd.config.editing.merging import merge
from clusterd.config.editing.objects import (
    ObjectExistsError,
    UnknownObjectError,
    remove_object,
    rename_object,
)
from clusterd.config.emitter import Block, Flow
from clusterd.config.includes.expansion import ExpansionError, IncludeReadError, expand
from clusterd.config.loader import load
from clusterd.config.report import split_lines
from clusterd.config.values import InvalidValueError, duration_text, read_duration
from clusterd.config.writer import write
from tests.bench.fuzzing import run_checks

PLAIN = """\
# A sample.
cluster: {name: prod, properties: {placement-strategy: utilization}}
nodes:
  n1: {utilization: {memory: 8G}}
  n2:
operation-defaults:
  meta: {timeout: 1m30s}
resources:
  vip:  # public
    agent: ocf::clusterd:VIP
    params: &address {ip: "2001:db8::1", note: 'it''s'}
    operations:
      monitor: [{interval: 10 s}, {interval: PT30S, depth: 10}]
  web:
    agent: clusterd:Dummy
    params: *address
    utilization: {memory: 2G}
    meta:
      extra:
        text: |
          two # lines
          of text
groups:
  pair: {members: [vip]}
constraints:
  order:
    - first: pair
      then: web
"""

INCLUDING = """\
include: [plain.yaml, "${part}.yaml"]
variables:
  part: template
  name: db  # a key
  all: vip, db
resources:
  vip:
    params: {ip: ${name}, home: "$${HOME}"}
groups:
  pair:
    members: [${all}]
"""

TEMPLATE = """\
include: plain.yaml
resources:
  # One for each name.
  ${name}: {agent: clusterd:Dummy}
constraints:
  location:
    - {resource: ${name}, prefers: n1}
"""

_TOKENS = (
    *"\t\n\r #:-,[]{}&*!|>'\"?~%\\\ufeff\x85\u2028\x1bé\U0001f600",
    *("\r\n", ": ", "- ", "\n  ", " # c", "---\n", "&a ", "*a", "*address", "{}", "[]"),
    *("${name}", "${all}", "$${x}", "null", "include: main.yaml\n", "9" * 400, "? "),
)
_DURATION_TOKENS = (*"0159.PTSMHDWsmhd -+e\u0663\u212a", "ms", "min", "us", "9" * 400)


def mutate(text: str, rng: random.Random) -> str:
    """Return `text` with up to three small edits."""
    for _ in range(rng.randint(0, 3)):
        at, lines = rng.randrange(len(text) + 1), text.split("\n")
        one, other = rng.randrange(len(lines)), rng.randrange(len(lines))
        match rng.randrange(7):
            case 0 | 1:
                text = text[:at] + rng.choice(_TOKENS) + text[at:]
            case 2:
                text = text[:at] + text[at + rng.randint(1, 12) :]
            case 3:
                text = "\n".join([*lines[:one], lines[other], *lines[one:]])
            case 4:
                head = lines[one].partition(":")[0]
                lines[one] = f"{head}: {rng.choice(_TOKENS)}"
                text = "\n".join(lines)
            case 5:
                text = "\n".join([*lines[:one], *lines[one + 1 :]])
            case _:
                text = rng.choice(
                    (text[:at], text.replace("\n", "\r\n"), f"\ufeff{text}")
                )
    return text


def check_loader(rng: random.Random) -> None:
    """Check that a text is rejected with valid positions, or survives a round trip."""
    text = mutate(PLAIN, rng)
    loaded = load(text, file="f", metadata=None)
    for each in loaded.diagnostics:
        assert each.span.line <= len(split_lines(text)), text
        assert each.code.number in each.render(), text
    if loaded.configuration is None:
        assert loaded.diagnostics, text
    else:
        again = load(write(loaded.configuration), file="f", metadata=None)
        assert again.configuration == loaded.configuration, text


def check_includes(rng: random.Random) -> None:
    """Check that expansion gives valid YAML and diagnostics point into the files."""
    files = {"main.yaml": INCLUDING, "plain.yaml": PLAIN, "template.yaml": TEMPLATE}
    victim = rng.choice(sorted(files))
    files[victim] = mutate(files[victim], rng)

    def read(name: str, _: str) -> tuple[str, bytes]:
        if name not in files:
            raise IncludeReadError(name)
        return name, files[name].encode()

    try:
        expanded = expand("main.yaml", files["main.yaml"].encode(), read, {})
    except ExpansionError as error:
        found = list(error.diagnostics)
    else:
        if not expanded.lines:
            return
        YamlDocument.of(expanded.text)
        loaded = load(expanded.text, file="expanded", metadata=None)
        found = [expanded.relocate(each) for each in loaded.diagnostics]
    for each in found:
        assert each.file in files, (files[victim], each)
        lines = split_lines(files[each.file].removeprefix("\ufeff"))
        assert each.excerpt == lines[each.span.line - 1], (files[victim], each)


def check_editing(rng: random.Random) -> None:
    """Check that an edit gives valid YAML or one of the documented errors."""
    text = mutate(PLAIN, rng)
    try:
        root = YamlDocument.of(text).root
    except EditError:
        return
    path = _random_path(root, rng)
    tree = rng.choice(("x", Flow((("a", "b"),)), Block((("a", "b"),))))
    edits: tuple[Callable[[], str], ...] = (
        lambda: put(text, path or ("new",), tree),
        lambda: put(text, (*path, "new"), tree),
        lambda: add(text, path or ("new",), tree),
        lambda: drop(text, path) if path else text,
        lambda: remove_object(text, rng.choice(("vip", "web", "pair"))),
        lambda: rename_object(text, rng.choice(("vip", "web", "pair")), "other"),
        lambda: merge(PLAIN, text, mutate(PLAIN, rng)).text,
    )
    try:
        edited = rng.choice(edits)()
    except (EditError, UnknownObjectError, ObjectExistsError):
        return
    YamlDocument.of(edited)


def _random_path(node: Node | None, rng: random.Random) -> Path:
    path: Path = ()
    while node is not None and node.entries and (not path or rng.random() < 0.7):
        number = rng.randrange(len(node.entries))
        key = number if node.entry(number) else node.entries[number].key
        entry = node.entry(key)
        path, node = (*path, key), entry.value if entry else None
    return path


def check_durations(rng: random.Random) -> None:
    """Check that file and command line agree, and that formatting is lossless."""
    text = "".join(rng.choices(_DURATION_TOKENS, k=rng.randint(1, 6)))
    try:
        seconds = read_duration(text)
    except InvalidValueError:
        with suppress(ValueError):
            assert 0 <= parse_duration(text) < float("inf"), text
    else:
        assert parse_duration(text) == seconds, text
        assert read_duration(duration_text(seconds)) == seconds, text


CHECKS = (check_loader, check_includes, check_editing, check_durations)

if __name__ == "__main__":
    sys.exit(run_checks(CHECKS, __doc__))
