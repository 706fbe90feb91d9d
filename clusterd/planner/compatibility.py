"""Keep pickled scheduler requests and replies readable across a version upgrade.

The planner is the process that runs the scheduler for the daemon.

Between installing a new version and reloading the daemon, a planner that is restarted
runs the new code. Slots dataclasses are pickled as lists of field values, so an older
daemon's objects lack their newest fields. That daemon also stops planning for good if
a response names a class or an enum member that it does not have.

Requests therefore get defaults for missing fields, and responses are reduced to the
daemon's layout. With equal layouts, plain `pickle` is used.
"""

import copyreg
import functools
import io
import pickle
import re
from collections.abc import Mapping
from dataclasses import MISSING, Field, fields, is_dataclass, replace
from enum import Enum
from typing import Any, TypeAlias

from clusterd.config.diagnostic import Code, Diagnostic, Span
from clusterd.config.loader import Loaded
from clusterd.host.planner_frames import (
    LAYOUT_MARKER,
    LENGTH,
    LoadRequest,
    PlanAnswer,
    Request,
    class_path,
    frame,
    layout_trailer,
)
from clusterd.model.agent import AgentName
from clusterd.model.transition import Transition
from clusterd.planner.first_release import FIRST_RELEASE_LAYOUT
from clusterd.state.formats import FORMAT_1, readable

Layout: TypeAlias = Mapping[str, list[str]]
"""Field names of each dataclass and member names of each enum, by class path."""
LAYOUT_TRAILER = layout_trailer(Transition, Loaded)


class UnsupportedByDaemonError(Exception):
    """The daemon's version cannot represent part of a response; the text names it."""


@functools.cache
def parse_layout(text: str) -> Layout:
    """Parse a layout: each class path is followed by its names, which have no dot."""
    layout: dict[str, list[str]] = {}
    names: list[str] = []
    for word in text.split():
        if "." in word:
            names = layout[word] = []
        else:
            names.append(word)
    return layout


def read_request(data: bytes) -> tuple[Request, Layout | None]:
    """Return a request and its sender's layout, or None if that equals ours."""
    if data.endswith(LAYOUT_TRAILER):
        return pickle.loads(data), None  # noqa: S301  # From our parent process.
    if data.endswith(pickle.STOP):
        layout = parse_layout(FIRST_RELEASE_LAYOUT)
    else:
        layout = parse_layout(data.rpartition(LAYOUT_MARKER)[2].decode())
    return _UpgradingUnpickler(data, layout).load(), layout


def response_frame(
    request: Request, response: PlanAnswer, layout: Layout | None
) -> bytes:
    """Return a frame that a daemon with this layout can load."""
    if layout is None:
        return frame(response)
    loaded = response.result
    is_first_release = layout is parse_layout(FIRST_RELEASE_LAYOUT)
    if is_first_release and isinstance(loaded, Loaded) and loaded.configuration:
        # That daemon commits what it gets, so convert it as a current daemon would.
        # Load balancers stay, so that the configuration is rejected below.
        stored = replace(
            readable(loaded.configuration, FORMAT_1),
            load_balancers=loaded.configuration.load_balancers,
            balancer_api=loaded.configuration.balancer_api,
        )
        response = replace(response, result=replace(loaded, configuration=stored))
    # A plan without its new fields is what the daemon's own planner would have made.
    # A configuration without them would silently ignore part of the user's text.
    is_load = isinstance(request, LoadRequest)
    try:
        data = _downgrade(response, layout, lossless=is_load)
    except UnsupportedByDaemonError as error:
        data = _downgrade(_rejection(request, error), layout, lossless=False)
    return LENGTH.pack(len(data)) + data


def _rejection(request: Request, error: UnsupportedByDaemonError) -> PlanAnswer:
    message = (
        "the running daemon is older than the installed clusterd and does not support"
        f" {error}; run `systemctl reload clusterd` on this node"
    )
    if not isinstance(request, LoadRequest):
        return PlanAnswer(number=request.number, result=None, fault=message)
    diagnostic = Diagnostic(
        code=Code.BAD_VALUE,
        message=message,
        file=request.file,
        span=Span(1, 1),
        hint="systemctl reload clusterd",
    )
    result = Loaded(configuration=None, diagnostics=(diagnostic,))
    return PlanAnswer(number=request.number, result=result)


def _plain_name(cls: type) -> str:
    """Return a class name as lower-case words: `FencingLevel` is `fencing level`."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", cls.__name__).lower()


def _default(field: Field[object]) -> object:
    factory = field.default_factory
    return field.default if factory is MISSING else factory()


class _UpgradingUnpickler(pickle.Unpickler):
    def __init__(self, data: bytes, layout: Layout) -> None:
        super().__init__(io.BytesIO(data))
        self._layout = layout

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        names = self._layout.get(f"{module}.{name}")
        if names and len(names) < len(getattr(found, "__dataclass_fields__", ())):
            return _with_defaults(found, tuple(names))
        return found


@functools.cache
def _with_defaults(cls: Any, names: tuple[str, ...]) -> type:
    """Return a subclass whose instances become complete `cls` objects when loaded.

    Filling the fields in after `load` would be too late: members of sets and keys of
    mappings are hashed while they are unpickled.
    """
    added = [each for each in fields(cls) if each.name not in names]

    def set_state(self: object, state: list[object] | dict[str, object]) -> None:
        object.__setattr__(self, "__class__", cls)
        pairs = (
            state.items() if isinstance(state, dict) else zip(names, state, strict=True)
        )
        for name, value in pairs:
            object.__setattr__(self, name, value)
        for each in added:
            object.__setattr__(self, each.name, _default(each))

    return type(cls.__name__, (cls,), {"__slots__": (), "__setstate__": set_state})


def _downgrade(response: PlanAnswer, layout: Layout, *, lossless: bool) -> bytes:
    output = io.BytesIO()
    _DowngradingPickler(output, layout, lossless=lossless).dump(response)
    return output.getvalue()


class _DowngradingPickler(pickle.Pickler):
    """Omits the fields that a layout lacks; raises UnsupportedByDaemonError.

    With `lossless`, an omitted field must have its default, unless it is derived
    data that takes no part in comparisons.
    """

    def __init__(self, output: io.BytesIO, layout: Layout, *, lossless: bool) -> None:
        super().__init__(output, pickle.HIGHEST_PROTOCOL)
        self._layout = layout
        self._lossless = lossless

    def reducer_override(self, obj: Any) -> Any:
        cls = type(obj)
        if not isinstance(obj, Enum) and not is_dataclass(cls):
            return NotImplemented
        names = self._layout.get(class_path(cls))
        if names is None:
            raise UnsupportedByDaemonError(f"{_plain_name(cls)} entries")
        is_new_name = isinstance(obj, AgentName) and obj.type.count(":") > 1
        if is_new_name and self._layout is parse_layout(FIRST_RELEASE_LAYOUT):
            raise UnsupportedByDaemonError(f"the daemon does not support `{obj}`")
        if isinstance(obj, Enum):
            return self._reduce_member(obj, names)
        return self._reduce_dataclass(obj, names)

    def _reduce_member(self, member: Enum, names: list[str]) -> Any:
        # By name: the values of `Code` contain prose, which may be reworded.
        if member.name in names:
            return getattr, (type(member), member.name)
        if isinstance(member, Code):  # The diagnostic's message still explains it.
            return getattr, (Code, Code.BAD_VALUE.name)
        raise UnsupportedByDaemonError(
            f"the {_plain_name(type(member))} value `{member.value}`"
        )

    def _reduce_dataclass(self, obj: Any, names: list[str]) -> Any:
        cls = type(obj)
        values = {}
        for each in fields(obj):
            value = getattr(obj, each.name)
            if each.name in names:
                values[each.name] = value
            elif self._lossless and each.compare and value != _default(each):
                key = each.name.replace("_", "-")
                raise UnsupportedByDaemonError(
                    f"the {_plain_name(cls)} setting `{key}`"
                )
        state = values if hasattr(obj, "__dict__") else [*values.values()]
        return copyreg.__newobj__, (cls,), state  # type: ignore[attr-defined]
