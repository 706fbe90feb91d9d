"""Let the tests' daemons reuse the compiled methods of their dataclasses.

At every import, `dataclasses` compiles the source that it generates for each method.
The tests start hundreds of daemons. With this directory in PYTHONPATH, they execute the
same code from a cache instead. The key is the whole source, so no entry can be stale.

`scripts/test` runs this module to write the cache, and sets the variable.
"""

# `pathlib` and top-level imports would slow down every other Python program.
# ruff: noqa: PLC0415, PTH103, PTH105, PTH120, PTH123, S102, S302

import marshal
import os
import sys

CACHE = f"{os.path.dirname(__file__)}/__pycache__/{sys.implementation.cache_tag}.cache"
PROGRAMS = {"clusterd", "clusterd-web", "clusterd.planner"}


def use_cache():
    import dataclasses

    with open(CACHE, "rb") as file:
        compiled = marshal.loads(file.read())

    def execute(source, *namespaces):
        code = compiled.get(source)
        exec(marshal.loads(code) if code else source, *namespaces)

    dataclasses.exec = execute


def write_cache():
    import dataclasses

    compiled = {}

    def execute(source, *namespaces):
        code = compile(source, "<string>", "exec")
        compiled[source] = marshal.dumps(code)
        exec(code, *namespaces)

    dataclasses.exec = execute
    for name in ("daemon.service", "guard.main", "runner.preload", "planner.server"):
        __import__(f"clusterd.{name}")
    os.makedirs(os.path.dirname(CACHE), exist_ok=True)
    with open(partial := f"{CACHE}.{os.getpid()}", "wb") as file:
        marshal.dump(compiled, file)
    os.replace(partial, CACHE)


if __name__ == "__main__":
    write_cache()
elif PROGRAMS & {*map(os.path.basename, sys.orig_argv[1:4])} and os.access(
    CACHE, os.R_OK
):
    use_cache()
