"""`clusterd._records` of the compiled copy: what `plain` need not write out."""

import dataclasses
import sys
from enum import Enum
from functools import partial
from typing import Any, Final

KEEP: Final = object()
"""In place of a field that is not replaced."""

# Members are equal only to themselves, and hashing their names is interpreted.
setattr(Enum, "__hash__", object.__hash__)  # noqa: B010  # mypy forbids the plain way.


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
