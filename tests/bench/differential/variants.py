"""Generate variants of existing CIBs by applying random edits."""

from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import TypeAlias
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element

from tests.bench.differential import configuration_edits, status_edits
from tests.bench.differential.legacy_cib import to_legacy_cib

Edit: TypeAlias = Callable[[Element, Random], str]

EDITS: tuple[Edit, ...] = (
    *(status_edits.node_changes, status_edits.node_attribute) * 2,
    *(status_edits.result, status_edits.failures) * 2,
    *(status_edits.forgotten, status_edits.seen_twice, status_edits.promotion_score),
    *(configuration_edits.option, configuration_edits.meta) * 4,
    *(configuration_edits.constraint, configuration_edits.new_constraint) * 3,
    *(configuration_edits.operation, configuration_edits.quorum),
    *(configuration_edits.parameter, configuration_edits.removal, status_edits.ticket),
)
"""Edits that should be more likely are listed several times."""


def variant(files: tuple[Path, ...], seed: int) -> tuple[bytes, tuple[str, ...]]:
    """Return a CIB of `files` with one to four edits, and the edits in words."""
    rng = Random(seed)  # noqa: S311  # Reproducible on purpose.
    file = rng.choice(files)
    root = ET.fromstring(to_legacy_cib(file.read_bytes()))  # noqa: S314
    made = [rng.choice(EDITS)(root, rng) for _ in range(rng.choice((1, 2, 3, 4)))]
    return ET.tostring(root), (file.stem, *filter(None, made))
