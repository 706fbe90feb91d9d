"""Declare each API method once, at its handler.

Each module in `api.handlers` has a `MethodGroup`, whose decorator says who may call a
method and which kinds of member serve it. The handler's keyword-only parameters are the
arguments, its return annotation is the result, and its docstring is the description.
Dispatch, authorization, audit logging, the REST routes and docs/reference/api.md all
derive from these declarations.
"""

import inspect
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, replace
from enum import Enum
from functools import cached_property, partial
from typing import Any, TypeAlias, TypeVar, cast

from clusterd.api.arguments import DRY_RUN, PREVIEW, REQUEST_ID, Argument, Texts
from clusterd.api.backend import Backend
from clusterd.api.change import Author, Change, run_change
from clusterd.api.context import RequestContext, refuse_on_witness
from clusterd.api.errors import needs_full_member
from clusterd.api.protocol import Json, Request
from clusterd.api.responses import ChangeAnswer
from clusterd.model.user import Role
from clusterd.state.replicated import Replicated

Emit: TypeAlias = Callable[[Json], Awaitable[None]]
"""Sends one event of a streaming method to the client."""
F = TypeVar("F", bound=Callable[..., object])

_NAMED_NODES = Argument("nodes", Texts, default=())
_NAMED_NODE = Argument("node", str, default="")


class Web(Enum):
    """Who may call a method on the socket of the web process, given the role."""

    NONE = "none"
    CLUSTER = "cluster"
    """The holder of a token that is not limited to load balancers."""
    LOAD_BALANCERS = "load-balancers"
    """The holder of any token."""
    PROCESS = "process"
    """As `CLUSTER`, and the web process itself without a token."""


class Remote(Enum):
    """Whether a remote member, which has only its own part of the state, serves it.

    This is for clear errors: the voters check every command that it submits.
    """

    NONE = "none"
    SERVED = "served"
    OWN_NODE = "own-node"
    """Unless `node` or `nodes` names another node."""


@dataclass(frozen=True, kw_only=True)
class Method:
    """One API method; README.md lists the forms of `handler`."""

    name: str
    role: Role
    """The lowest role that may call it. Methods above `read` are audited."""
    handler: Callable[..., Any]
    web: Web = Web.NONE
    remote: Remote = Remote.NONE
    witness_may_not: str = ""
    """If a witness refuses it, the action that the error names."""
    options: tuple[Argument, ...] = ()
    """The arguments that the context reads, such as `request_id`."""
    is_audited: bool = False
    """Audit it although role `read` may call it."""
    is_agent_read: bool = False
    """Agents' tools read through it, so their requests are logged at level debug."""
    runs_in_worker: bool = False
    """The whole handler runs in a request worker, as with `context.run_in_worker`."""
    has_dry_run: bool = False
    """It runs as `dry-run/NAME` too: `stop_if_dry_run` precedes every side effect."""
    endless_flag: str = ""
    """The boolean argument, if any, that exempts a request from its timeout."""

    @property
    def description(self) -> str:
        """Markdown; the first line is the summary."""
        return inspect.getdoc(self.handler) or ""

    @property
    def is_streaming(self) -> bool:
        """Whether it emits events before its result."""
        return "emit" in self.handler.__annotations__

    @property
    def is_change(self) -> bool:
        """Whether the handler only builds a `Change`, which `run_change` commits."""
        return self.handler.__annotations__["return"] is Change

    @property
    def result(self) -> Any:
        """The type of the result."""
        return (
            ChangeAnswer if self.is_change else self.handler.__annotations__["return"]
        )

    @cached_property
    def arguments(self) -> dict[str, Argument]:
        """All arguments by name, including those of every change."""
        shared = (DRY_RUN, PREVIEW, REQUEST_ID) if self.result is ChangeAnswer else ()
        return {e.name: e for e in (*self._parameters.values(), *self.options, *shared)}

    @cached_property
    def _parameters(self) -> dict[str, Argument]:
        found = inspect.signature(self.handler).parameters.values()
        return {e.name: Argument.of(e) for e in found if e.kind is e.KEYWORD_ONLY}

    def is_endless(self, request: Request) -> bool:
        """Return whether this request runs until the client disconnects."""
        flag = self.endless_flag
        return bool(flag and self.arguments[flag].read(request.args))

    def admit(self, request: Request, backend: Backend) -> Request:
        """Return the request as this member runs it. Raises RequestRefusedError."""
        if (node := backend.remote_name()) is None:
            if self.witness_may_not:
                refuse_on_witness(backend, self.witness_may_not)
            return request
        if self.remote is Remote.NONE:
            raise needs_full_member(node, f"run this command (API method {self.name})")
        args = request.args
        if self.remote is Remote.OWN_NODE:
            named = {*_NAMED_NODES.read(args), _NAMED_NODE.read(args) or node}
            if named != {node}:
                raise needs_full_member(node, "change other nodes")
        if override := self.arguments.get("override"):
            # It cannot know where else its resources may run.
            args = {**args, "override": [*override.read(args), "last-home"]}
        return replace(request, args=args)

    async def run(self, context: RequestContext, emit: Emit) -> Json:
        """Read the arguments and run the handler. Raises RequestRefusedError."""
        if self.is_change:
            running = run_change(context, partial(self.build, context.request))
        else:
            leading = (context, emit) if self.is_streaming else (context,)
            running = self.handler(
                *leading, **self._read(context.request, context.state)
            )
        return cast("Json", await running)

    def build(self, request: Request, state: Replicated, now_wall: float) -> Change:
        """Read the arguments and return the change, if `is_change`."""
        by, values = (
            Author(request.author, now_wall),
            self._read(request, lambda: state),
        )
        return cast("Change", self.handler(state, by, **values))

    def _read(
        self, request: Request, state: Callable[[], Replicated]
    ) -> dict[str, Any]:
        return {k: e.resolve(request.args, state) for k, e in self._parameters.items()}


class MethodGroup:
    """The methods of one handler module, and one section of the reference."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.methods: list[Method] = []

    def add(self, name: str, role: Role, **fields: Any) -> Callable[[F], F]:
        """Return a decorator that registers a handler; see `Method` for `fields`."""

        def register(handler: F) -> F:
            self.methods.append(Method(name=name, role=role, handler=handler, **fields))
            return handler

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
