"""Declare API methods: name, required role and documentation, at the handler.

Each module in `api.handlers` has a `MethodGroup` whose decorators register its
handlers. Dispatch, authorization, audit logging and docs/reference/api.md all derive
from these declarations; a handler's docstring is its text in the reference.
"""

import inspect
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias, TypeVar

from clusterd.api.change import ChangeBuilder, run_change
from clusterd.api.context import RequestContext
from clusterd.api.protocol import Json
from clusterd.api.responses import ChangeAnswer
from clusterd.model.user import Role

Emit: TypeAlias = Callable[[Json], Awaitable[None]]
"""Sends one event of a streaming method to the client."""
Handler: TypeAlias = Callable[[RequestContext], Coroutine[None, None, Json]]
StreamHandler: TypeAlias = Callable[[RequestContext, Emit], Coroutine[None, None, Json]]
F = TypeVar("F")
Decorator: TypeAlias = Callable[[F], F]

CHANGE_RESULT = " ".join(ChangeAnswer.__annotations__)
_CHANGE_ARGS = "dry_run? preview? request_id?"


class Web(Enum):
    """Who may call a method on the socket of the web process, given the role."""

    NONE = "none"
    CLUSTER = "cluster"
    """The holder of a token that is not limited to load balancers."""
    LOAD_BALANCERS = "load-balancers"
    """The holder of any token."""
    PROCESS = "process"
    """As `CLUSTER`, and the web process itself without a token."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Method:
    """One API method."""

    name: str
    role: Role
    """The lowest role that may call it. Methods above `read` are audited."""
    description: str
    """Markdown; the first line is the summary."""
    args: str
    """Argument names, separated by spaces; `?` marks an optional one."""
    result: str
    """The keys of the result in the same notation, or the name of its type."""
    run: StreamHandler
    web: Web = Web.NONE
    is_audited: bool = False
    """Audit it although role `read` may call it."""
    is_isolated: bool = False
    """The whole handler runs in a request worker; see `RequestContext.isolated`."""
    is_streaming: bool = False
    endless_flag: str = ""
    """The boolean argument, if any, that exempts a request from its timeout."""
    build: ChangeBuilder | None = None
    """The pure part of a method that was declared with `MethodGroup.change`."""

    def is_endless(self, context: RequestContext) -> bool:
        """Return whether this request runs until the client disconnects."""
        return bool(self.endless_flag) and context.arguments.flag(self.endless_flag)


class MethodGroup:
    """The methods of one handler module, and one section of the reference."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.methods: list[Method] = []

    def request(
        self,
        name: str,
        role: Role,
        *,
        args: str = "",
        result: str,
        web: Web = Web.NONE,
        is_audited: bool = False,
        is_isolated: bool = False,
    ) -> Decorator[Handler]:
        """Register a coroutine that returns a single result."""

        def register(handler: Handler) -> Handler:
            method = Method(
                name=name,
                role=role,
                description=inspect.getdoc(handler) or "",
                args=args,
                result=result,
                run=lambda context, _: handler(context),
                web=web,
                is_audited=is_audited,
                is_isolated=is_isolated,
            )
            self.methods.append(method)
            return handler

        return register

    def stream(
        self,
        name: str,
        role: Role,
        *,
        args: str,
        result: str,
        endless_flag: str = "",
        web: Web = Web.NONE,
    ) -> Decorator[StreamHandler]:
        """Register a coroutine that emits events before it returns its result."""

        def register(handler: StreamHandler) -> StreamHandler:
            method = Method(
                name=name,
                role=role,
                description=inspect.getdoc(handler) or "",
                args=args,
                result=result,
                run=handler,
                web=web,
                is_streaming=True,
                endless_flag=endless_flag,
            )
            self.methods.append(method)
            return handler

        return register

    def change(
        self, name: str, role: Role, *, args: str, web: Web = Web.NONE
    ) -> Decorator[ChangeBuilder]:
        """Register a change builder; `run_change` previews and commits its result."""

        def register(build: ChangeBuilder) -> ChangeBuilder:
            method = Method(
                name=name,
                role=role,
                description=inspect.getdoc(build) or "",
                args=f"{args} {_CHANGE_ARGS}",
                result=CHANGE_RESULT,
                run=lambda context, _: run_change(context, build),
                build=build,
                web=web,
            )
            self.methods.append(method)
            return build

        return register


def index_methods(groups: Iterable[MethodGroup]) -> dict[str, Method]:
    """Return all methods by name. Raises ValueError if a name is declared twice."""
    methods: dict[str, Method] = {}
    for group in groups:
        for method in group.methods:
            if method.name in methods:
                raise ValueError(f"API method `{method.name}` is declared twice")
            methods[method.name] = method
    return methods
