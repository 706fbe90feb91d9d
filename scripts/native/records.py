"""Run-time support for `plain`; copied into the build as `clusterd._records`."""

import dataclasses
import sys
from enum import Enum
from functools import partial
from typing import Any, Final

KEEP: Final = object()
"""Sentinel for a field that is not replaced or a value that is not yet cached."""

# Enum members compare by identity, and the default hash is interpreted code.
setattr(Enum, "__hash__", object.__hash__)  # noqa: B010  # mypy rejects an assignment.


def mimic_dataclass(kind: Any, source: str) -> None:
    """Let `kind` look like a dataclass to the codec, to `repr`, `copy` and `pickle`.

    `source` defines a class `Model` that has its fields and nothing else.
    """
    names = dict(vars(sys.modules[kind.__module__]))
    exec(f"from __future__ import annotations\n{source}", names)  # noqa: S102  # Ours.
    model: Any = dataclasses.dataclass(names["Model"], kw_only=True, eq=False)
    kind.__dataclass_fields__ = model.__dataclass_fields__
    kind.__annotations__ = model.__annotations__
    if "__repr__" not in vars(kind):
        kind.__repr__ = model.__repr__
    init_fields = [each.name for each in dataclasses.fields(model) if each.init]

    def reduce(value: object) -> object:
        return partial(kind, **{each: getattr(value, each) for each in init_fields}), ()

    kind.__reduce__ = reduce
