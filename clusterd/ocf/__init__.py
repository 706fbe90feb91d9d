"""The SDK for writing OCF resource agents in Python.

`__all__` lists the public modules; import names from them, as in
`from clusterd.ocf.agent import Agent`. The pytest plugin is `clusterd.ocf.testing`.

Under other cluster managers every monitor starts a new interpreter, so imports are
kept cheap: no `dataclasses`, `enum`, `typing`, `re` or `socket` (together 40 ms).
"""

import sys

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec

__all__ = [
    "agent",
    "apparmor",
    "attempt",
    "background",
    "board",
    "call",
    "cluster_tool",
    "command",
    "connection",
    "daemon",
    "disk",
    "exit_code",
    "faults",
    "http_check",
    "journal",
    "launch",
    "members",
    "memory",
    "metadata",
    "parameter",
    "parent",
    "process",
    "program",
    "promotion",
    "readiness",
    "recovery",
    "replication",
    "safe_files",
    "service",
    "strikes",
    "termination",
    "which",
]


class _AliasFinder:
    """Import hook for submodules that have moved; see `_aliases`."""

    def find_spec(self, name: str, *_: object) -> "ModuleSpec | None":
        package, _dot, module = name.rpartition(".")
        if package != __name__ or module == "_aliases":
            return None
        from importlib.machinery import ModuleSpec  # noqa: PLC0415  # Rarely needed.

        from clusterd.ocf._aliases import ALIASES, AliasLoader  # noqa: PLC0415

        if module not in ALIASES:
            return None
        # Subclassing `importlib.abc.Loader` would import `typing` and `pathlib`.
        return ModuleSpec(name, AliasLoader())  # type: ignore[arg-type]


sys.meta_path.append(_AliasFinder())
