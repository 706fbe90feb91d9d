"""API methods for managed files: agents and small configuration files."""

import asyncio
import base64
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import cast

from clusterd.api.arguments import Arguments
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    from_refusal,
    not_finalized,
    request_error,
    usage_error,
)
from clusterd.api.file_checks import stamps_by_node
from clusterd.api.handlers.config import reload_agent_metadata
from clusterd.api.peers import inspect_files
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit, Json
from clusterd.api.registry import MethodGroup
from clusterd.api.responses import FileChangeDocument, FileDocument, FileNodeDocument
from clusterd.model.agent import AgentName
from clusterd.model.managed_file import (
    FILE_BYTES_MAX,
    FileNeeds,
    FileVersion,
    ManagedFile,
    agent_name_error,
    digest_of,
    path_error,
)
from clusterd.model.membership import MemberState
from clusterd.model.names import NAME_RULE, is_valid_name
from clusterd.model.user import Role
from clusterd.state.command import Command, RemoveFile, RollBackFile, SetFile
from clusterd.state.file_reports import FileQuery, FileState
from clusterd.state.files import file_needs, find_file, unknown_file, users_of
from clusterd.state.formats import FORMAT_2
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated

methods = MethodGroup("Managed files")

RESOURCES_MAX = 32
_RESPONSE_TIME = 8.0
"""Seconds of a request's timeout that are kept for the work after the wait."""
_ACCOUNT = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.@$-]{0,63}")
_CHANGE_ARGS = "dry_run? no_wait? request_id?"
_CHANGE_RESULT = " ".join(FileChangeDocument.__annotations__)


@methods.request(
    "file-set",
    Role.ADMIN,
    args=f"name content? mode? owner? group? resources? {_CHANGE_ARGS}",
    result=_CHANGE_RESULT,
)
async def set_file(context: RequestContext) -> Json:
    """Install an agent or a configuration file, and report the outcome on each node.

    `name` is an agent name or an absolute path, `content` is Base64, and `mode` is
    octal text. An omitted argument keeps its value, so `name` alone rewrites the copies
    that were changed locally. Agents are not linted here. With `no_wait`, `nodes` is
    empty.
    """
    state, name = _writable_state(context), _name(context.arguments)
    old = find_file(state, name)
    version = _version(context, name, None if old is None else old.current)
    is_same = old is not None and old.current.description() == version.description()
    if is_same and context.previous_reply() is None:
        nodes = await _node_reports(context, name, state, state, may_wait=True)
        if all(e["state"] in (FileState.CURRENT.value, "offline") for e in nodes):
            nodes = [{**each, "detail": ""} for each in nodes]
            return _answer(context, name, state, nodes, would_change=False)
    return await _change(context, name, SetFile(name=name, version=version))


@methods.request(
    "file-rollback", Role.ADMIN, args=f"name {_CHANGE_ARGS}", result=_CHANGE_RESULT
)
async def roll_back_file(context: RequestContext) -> Json:
    """Exchange the current and the previous version of a managed file."""
    name, wall = _name(context.arguments), context.backend.now_wall()
    command = RollBackFile(name=name, author=context.request.author, wall=wall)
    return await _change(context, name, command)


@methods.request(
    "file-remove", Role.ADMIN, args=f"name {_CHANGE_ARGS}", result=_CHANGE_RESULT
)
async def remove_file(context: RequestContext) -> Json:
    """Remove a managed file; each node restores the local file that it replaced.

    An agent that a resource uses is refused.
    """
    name, wall = _name(context.arguments), context.backend.now_wall()
    command = RemoveFile(name=name, author=context.request.author, wall=wall)
    return await _change(context, name, command)


@methods.request("files", Role.READ, result="files")
async def list_files(context: RequestContext) -> Json:
    """List the managed files with their digests, without their contents."""
    state = context.state()
    needs = file_needs(state) if state.files else set()
    return cast("Json", {"files": [_document(each, needs) for each in state.files]})


@methods.request("file-show", Role.READ, args="name", result="file nodes")
async def show_file(context: RequestContext) -> Json:
    """Describe a managed file, and compare each node's copy with it."""
    state = context.state()
    file = _known_file(context)
    nodes = await _node_reports(context, file.name, state, state, may_wait=False)
    return cast("Json", {"file": _document(file, file_needs(state)), "nodes": nodes})


@methods.request("file-get", Role.ADMIN, args="name previous?", result="content")
async def get_file(context: RequestContext) -> Json:
    """Return a managed file's current or previous content in Base64."""
    file = _known_file(context)
    version = file.previous if context.arguments.flag("previous") else file.current
    if version is None:
        text = f"{file.name} has no previous version"
        raise request_error("E-UNKNOWN-FILE", text, "", Exit.NOT_FOUND)
    return {"content": base64.b64encode(version.content).decode()}


def _writable_state(context: RequestContext) -> Replicated:
    state = context.state()
    context.refuse_on_witness("change managed files")
    if state.format < FORMAT_2:
        raise not_finalized()
    return state


def _known_file(context: RequestContext) -> ManagedFile:
    name = _name(context.arguments)
    file = find_file(context.state(), name)
    if file is None:
        raise from_refusal(unknown_file(name))
    return file


def _name(arguments: Arguments) -> str:
    """Return a valid path, or the full name of an agent."""
    name = arguments.text("name")
    if "/" in name or ":" not in name:
        if error := path_error(name):
            hint = "an agent is named PROVIDER:TYPE" * ("/" not in name)
            raise usage_error(f"invalid path {name!r}: {error}", hint)
        return name
    try:
        agent = AgentName.parse(name)
    except ValueError as invalid:
        raise usage_error(str(invalid)) from None
    if error := agent_name_error(agent):
        raise usage_error(f"invalid agent name {name!r}: {error}")
    return str(agent)


def _version(
    context: RequestContext, name: str, old: FileVersion | None
) -> FileVersion:
    arguments, is_agent = context.arguments, not name.startswith("/")
    content = _content(arguments)
    if content is None:
        if old is None:
            raise from_refusal(unknown_file(name))
        content = old.content
    base = old or FileVersion(digest="", size=0, mode=0o755 if is_agent else 0o644)
    for key in ("mode", "owner", "group", "resources"):
        if is_agent and arguments.raw(key) is not None:
            raise usage_error(f"`{key}` cannot be set for an agent")
    return replace(
        base,
        digest=digest_of(content),
        size=len(content),
        content=content,
        mode=_mode(arguments, base.mode),
        owner=_account(arguments, "owner", base.owner),
        group=_account(arguments, "group", base.group),
        resources=_resources(arguments, base.resources),
        author=context.request.author,
        wall=context.backend.now_wall(),
    )


def _content(arguments: Arguments) -> bytes | None:
    text = arguments.optional_text("content")
    if text is None:
        return None
    try:
        content = base64.b64decode(text, validate=True)
    except ValueError:
        raise usage_error("`content` must be Base64") from None
    if len(content) > FILE_BYTES_MAX:
        text = f"the file has {len(content)} bytes; the limit is {FILE_BYTES_MAX}"
        raise request_error("E-TOO-LARGE", text)
    return content


def _mode(arguments: Arguments, default: int) -> int:
    text = arguments.optional_text("mode")
    if text is None:
        return default
    if not re.fullmatch("0?[0-7]{3}", text):
        hint = "use three octal digits, such as 640; setuid and setgid are not allowed"
        raise usage_error(f"invalid mode {text!r}", hint)
    return int(text, 8)


def _account(arguments: Arguments, key: str, default: str) -> str:
    name = arguments.optional_text(key)
    if name and (not _ACCOUNT.fullmatch(name) or name.isdigit()):
        hint = "use a name; each node looks up its own number"
        raise usage_error(f"invalid {key} {name!r}", hint)
    return default if name is None else name


def _resources(arguments: Arguments, default: tuple[str, ...]) -> tuple[str, ...]:
    if arguments.raw("resources") is None:
        return default
    names = tuple(sorted({*arguments.texts("resources")}))
    if len(names) > RESOURCES_MAX:
        raise usage_error(f"at most {RESOURCES_MAX} resources can be named")
    for each in names:
        if not is_valid_name(each):
            raise usage_error(f"invalid resource name {each!r}", NAME_RULE)
    return names


async def _change(context: RequestContext, name: str, command: Command) -> Json:
    before = _writable_state(context)
    if context.previous_reply() is not None:
        return _answer(context, name, before, [], would_change=False)
    simulated = simulate_commands(before, (command,))
    if context.arguments.flag("dry_run"):
        simulated = replace(simulated, index=before.index)
        return _answer(context, name, simulated, [], would_change=True)
    await context.commit(command)
    after, nodes = context.state(), []
    if not context.arguments.flag("no_wait"):
        nodes = await _node_reports(context, name, before, after, may_wait=True)
    warnings = await _reload_metadata(context, name)
    return _answer(context, name, after, nodes, warnings, would_change=True)


async def _reload_metadata(context: RequestContext, name: str) -> list[str]:
    """Put a changed agent's declarations in force; return warnings."""
    state = context.state()
    file = find_file(state, name)
    if file is None or all(
        str(e.agent) != name for e in state.configuration.primitives()
    ):
        return []
    query = FileQuery(stamps={name: file.stamp}, seconds=1.0)
    await inspect_files(context.backend, {context.backend.live().node: query})
    # The request ID belongs to the file's command.
    own = replace(context, request=replace(context.request, args={}))
    try:
        if await reload_agent_metadata(own, f"agent {name} was changed"):
            return []
    except RequestRefusedError as error:
        return [f"the agent's metadata was not reloaded: {error.fault.text}"]
    text = (
        "the configuration is not valid with this version of the agent; see `clusterctl"
        " config show | clusterctl config validate -`, or roll the agent back"
    )
    return [text]


async def _node_reports(
    context: RequestContext,
    name: str,
    before: Replicated,
    after: Replicated,
    *,
    may_wait: bool,
) -> list[FileNodeDocument]:
    """Ask the nodes that have the file in either state whether they reached `after`."""
    new = await stamps_by_node(after)
    old = new if before is after else await stamps_by_node(before)
    members = [e for e in after.hosts if name in {*new[e.name], *old.get(e.name, ())}]
    left = context.deadline - asyncio.get_running_loop().time()
    seconds = max(0.0, left / 2, left - _RESPONSE_TIME) / (2 if before is after else 1)
    queries = {
        each.name: FileQuery(
            stamps={name: new[each.name].get(name, "")}, seconds=seconds * may_wait
        )
        for each in members
        if each.state is MemberState.ONLINE
    }
    found = {each.node: each for each in await inspect_files(context.backend, queries)}
    answers: list[FileNodeDocument] = []
    for member in members:
        state, detail = "offline", ""
        if (response := found.get(member.name)) is not None:
            state, detail = "unknown", response.error
            if (report := response.managed.get(name)) is not None:
                state, detail = report.state.value, report.detail
        answers.append({"node": member.name, "state": state, "detail": detail})
    return answers


def _answer(
    context: RequestContext,
    name: str,
    state: Replicated,
    nodes: list[FileNodeDocument],
    warnings: Sequence[str] = (),
    *,
    would_change: bool,
) -> Json:
    file, is_dry = find_file(state, name), context.arguments.flag("dry_run")
    answer: FileChangeDocument = {
        "name": name,
        "digest": None if file is None else file.current.digest,
        "index": state.index,
        "changed": would_change and not is_dry,
        "dry_run": is_dry,
        "would_change": would_change,
        "nodes": nodes,
        "warnings": [*warnings, *_warnings(context.state(), name, file)],
    }
    return cast("Json", answer)


def _warnings(state: Replicated, name: str, file: ManagedFile | None) -> list[str]:
    if not name.startswith("/"):
        return []
    needs = file_needs(state)
    if file is None:
        users = sorted({each.resources[0] for each in needs if name in each.names})
        return [f"a parameter of {abbreviate(users)} still names {name}"] * bool(users)
    known = {resource for each in needs for resource in each.resources}
    return [
        f"resource {each} is not configured yet"
        for each in file.current.resources
        if each not in known
    ]


def _document(file: ManagedFile, needs: set[FileNeeds]) -> FileDocument:
    version = file.current
    return {
        "name": file.name,
        "kind": "agent" if file.is_agent else "file",
        "digest": version.digest,
        "size": version.size,
        "mode": f"{version.mode:04o}",
        "owner": version.owner or "root",
        "group": version.group or "root",
        "resources": list(version.resources),
        "used_by": users_of(file, needs),
        "author": version.author,
        "since_wall": version.wall,
        "previous_digest": file.previous.digest if file.previous else None,
    }
