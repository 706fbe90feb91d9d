"""Run an agent action in another network namespace."""

# ruff: noqa: PTH110
# pathlib would cost every monitor 9 ms.
import os

from clusterd.ocf.agent import Agent
from clusterd.ocf.faults import BadArguments, NotRunning

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import TypeVar

    AnyAgent = TypeVar("AnyAgent", bound=Agent)

_CLONE_NEWNET = 0x40000000


def in_network_namespace(
    action: "Callable[[AnyAgent], None]",
) -> "Callable[[AnyAgent], None]":
    """Decorate an action to run in the namespace of parameter `netns`.

    If the namespace does not exist, the resource counts as stopped.
    """

    def wrapper(agent: "AnyAgent") -> None:
        name = str(agent.values["netns"])
        if not name:
            action(agent)
            return
        path = name if name.startswith("/") else f"/run/netns/{name}"
        if os.path.exists(path):
            _run_inside(path, lambda: action(agent))
        elif agent.call.action == "monitor":
            raise NotRunning(f"network namespace `{name}` does not exist")
        elif agent.call.action != "stop":
            raise BadArguments(f"network namespace `{name}` does not exist")

    wrapper.__doc__ = action.__doc__
    return wrapper


def _run_inside(path: str, work: "Callable[[], None]") -> None:
    original = os.open("/proc/self/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        _enter(path)
        try:
            work()
        finally:
            _enter(f"/proc/self/fd/{original}")
    finally:
        os.close(original)


def _enter(path: str) -> None:
    import ctypes  # noqa: PLC0415  # 4 ms; `os.setns` came with Python 3.12.

    target = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.setns(target, _CLONE_NEWNET):
            code = ctypes.get_errno()
            raise OSError(code, f"cannot enter {path}: {os.strerror(code)}")
    finally:
        os.close(target)
