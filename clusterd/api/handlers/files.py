"""API methods for managed files: agents and small configuration files."""

import asyncio
import base64
import re
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Literal

from clusterd.api.arguments import DRY_RUN, REQUEST_ID, Texts
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    from_refusal,
    request_error,
    usage_error,
)
from clusterd.api.file_access import (
    first_access,
    kept_access_warning,
    later_access,
    local_files,
    refuse_exposure,
    without_new_readers,
)
from clusterd.api.file_checks import stamps_by_node
from clusterd.api.handlers.config import reload_agent_metadata
from clusterd.api.peers import inspect_files
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit
from clusterd.api.registry import MethodGroup
from clusterd.api.responses import (
    FileChangeDocument,
    FileContentDocument,
    FileDocument,
    FileNodeDocument,
    FileStatusDocument,
)
from clusterd.model.agent import AgentName
from clusterd.model.file_access import Access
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
from clusterd.state.files import file_needs, find_file, unknown_file, users_of
from clusterd.state.local.file_reports import FileQuery, FileState
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated

methods = MethodGroup("Managed files")

RESOURCES_MAX = 32
_RESPONSE_TIME = 8.0
"""Seconds of a request's timeout that are kept for the work after the wait."""
_ACCOUNT = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.@$-]{0,63}")
_changing = partial(
    methods.add, witness_may_not="change managed files", options=(DRY_RUN, REQUEST_ID)
)


@_changing("file-set", Role.ADMIN)
async def set_file(
    context: RequestContext,
    *,
    name: str,
    content: str | None = None,
    mode: str | None = None,
    owner: str | None = None,
    group: str | None = None,
    resources: Texts | None = None,
    source_mode: str = "644",
    no_wait: bool = False,
) -> FileChangeDocument:
    """Install an agent or a configuration file, and report the outcome on each node.

    `name` is an agent name or an absolute path, `content` is Base64, and `mode` is
    octal text. An omitted argument keeps its value, so `name` alone rewrites the copies
    that were changed locally. The first version gets the mode and owner of the file
    that it replaces, or else `source_mode`, that of the file from which `content`
    comes. Only `mode` lets every account read a file that was protected. Agents are not
    linted here. With `no_wait`, `nodes` is empty.
    """
    state, name = context.state(), _full_name(name)
    old, is_agent = find_file(state, name), not name.startswith("/")
    if old is None and content is None:
        raise from_refusal(unknown_file(name))
    new = FileVersion(digest="", size=0, mode=0o755 if is_agent else 0o644)
    base = new if old is None else old.current
    data = base.content if content is None else _content(content)
    given = {"mode": mode, "owner": owner, "group": group, "resources": resources}
    for key, value in given.items():
        if is_agent and value is not None:
            raise usage_error(f"`{key}` cannot be set for an agent")
    version = replace(
        base,
        digest=digest_of(data),
        size=len(data),
        content=data,
        resources=base.resources if resources is None else _resources(resources),
        author=context.request.author,
        wall=context.backend.now_wall(),
    )
    if not is_agent and None in (mode, owner) and context.previous_reply() is None:
        version = await _with_default_access(
            context,
            SetFile(name=name, version=version),
            Access(mode=_mode(source_mode)),
            has_mode=mode is not None,
            has_owner=owner is not None,
        )
    version = replace(
        version,
        mode=version.mode if mode is None else _mode(mode),
        owner=_account("owner", version.owner if owner is None else owner),
        group=_account("group", version.group if group is None else group),
    )
    is_same = old is not None and old.current.description() == version.description()
    if is_same and context.previous_reply() is None:
        nodes = await _node_reports(context, name, state, state, may_wait=True)
        if all(e["state"] in (FileState.CURRENT.value, "offline") for e in nodes):
            nodes = [{**each, "detail": ""} for each in nodes]
            return _answer(context, name, state, nodes, would_change=False)
    command = SetFile(name=name, version=version)
    return await _change(context, name, command, no_wait=no_wait)


async def _with_default_access(
    context: RequestContext,
    command: SetFile,
    source: Access,
    *,
    has_mode: bool,
    has_owner: bool,
) -> FileVersion:
    """Return the command's version with the access that the nodes' files suggest."""
    state, name, version = context.state(), command.name, command.version
    old = find_file(state, name)
    after = simulate_commands(state, (command,))
    files = (await local_files(context, [name], after))[name]
    is_new = old is None or old.current.digest != version.digest
    if old is None:
        access = first_access(name, source, files, state, has_owner=has_owner)
    elif has_mode:
        return version
    else:
        access = later_access(version, files, is_new=is_new)
    if is_new and not has_mode:
        refuse_exposure(name, access.mode, source.mode, files)
    return version.with_access(access)


@_changing("file-rollback", Role.ADMIN)
async def roll_back_file(
    context: RequestContext, *, name: str, no_wait: bool = False
) -> FileChangeDocument:
    """Exchange the current and the previous version of a managed file.

    The file keeps its mode and owner if the previous version had further readers.
    """
    name, wall = _full_name(name), context.backend.now_wall()
    state, author = context.state(), context.request.author
    command: Command = RollBackFile(name=name, author=author, wall=wall)
    old, notes = find_file(state, name), []
    if old and old.previous and not old.is_agent:
        files = await local_files(context, [name], state)
        version = without_new_readers(old.previous, old, files[name])
        if version != old.previous:
            command = SetFile(
                name=name, version=replace(version, author=author, wall=wall)
            )
            notes.append(kept_access_warning(name, old.previous, version))
    answer = await _change(context, name, command, no_wait=no_wait)
    return {**answer, "warnings": [*notes, *answer["warnings"]]}


@_changing("file-remove", Role.ADMIN)
async def remove_file(
    context: RequestContext, *, name: str, no_wait: bool = False
) -> FileChangeDocument:
    """Remove a managed file; each node restores the local file that it replaced.

    An agent that a resource uses is refused.
    """
    name, wall = _full_name(name), context.backend.now_wall()
    command = RemoveFile(name=name, author=context.request.author, wall=wall)
    return await _change(context, name, command, no_wait=no_wait)


@methods.add("files", Role.READ)
async def list_files(
    context: RequestContext,
) -> dict[Literal["files"], list[FileDocument]]:
    """List the managed files with their digests, without their contents."""
    state = context.state()
    needs = file_needs(state) if state.files else set()
    return {"files": [_document(each, needs) for each in state.files]}


@methods.add("file-show", Role.READ)
async def show_file(context: RequestContext, *, name: str) -> FileStatusDocument:
    """Describe a managed file, and compare each node's copy with it."""
    state = context.state()
    file = _known_file(context, name)
    nodes = await _node_reports(context, file.name, state, state, may_wait=False)
    return {"file": _document(file, file_needs(state)), "nodes": nodes}


@methods.add("file-get", Role.ADMIN)
async def get_file(
    context: RequestContext, *, name: str, previous: bool = False
) -> FileContentDocument:
    """Return a managed file's current or previous content in Base64."""
    file = _known_file(context, name)
    version = file.previous if previous else file.current
    if version is None:
        text = f"{file.name} has no previous version"
        raise request_error("E-UNKNOWN-FILE", text, "", Exit.NOT_FOUND)
    content = base64.b64encode(version.content).decode()
    return {"content": content, "mode": f"{version.mode:04o}"}


def _known_file(context: RequestContext, name: str) -> ManagedFile:
    name = _full_name(name)
    file = find_file(context.state(), name)
    if file is None:
        raise from_refusal(unknown_file(name))
    return file


def _full_name(name: str) -> str:
    """Return a valid path, or the full name of an agent."""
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


def _content(text: str) -> bytes:
    try:
        content = base64.b64decode(text, validate=True)
    except ValueError:
        raise usage_error("`content` must be Base64") from None
    if len(content) > FILE_BYTES_MAX:
        text = f"the file has {len(content)} bytes; the limit is {FILE_BYTES_MAX}"
        raise request_error("E-TOO-LARGE", text)
    return content


def _mode(text: str) -> int:
    if not re.fullmatch("0?[0-7]{3}", text):
        hint = "use three octal digits, such as 640; setuid and setgid are not allowed"
        raise usage_error(f"invalid mode {text!r}", hint)
    return int(text, 8)


def _account(key: str, name: str) -> str:
    if name and (not _ACCOUNT.fullmatch(name) or name.isdigit()):
        hint = "give a name with --owner; each node looks up its own number"
        raise usage_error(f"invalid {key} {name!r}", hint)
    return name


def _resources(given: Texts) -> Texts:
    names = tuple(sorted({*given}))
    if len(names) > RESOURCES_MAX:
        raise usage_error(f"at most {RESOURCES_MAX} resources can be named")
    for each in names:
        if not is_valid_name(each):
            raise usage_error(f"invalid resource name {each!r}", NAME_RULE)
    return names


async def _change(
    context: RequestContext, name: str, command: Command, *, no_wait: bool
) -> FileChangeDocument:
    before = context.state()
    if context.previous_reply() is not None:
        return _answer(context, name, before, [], would_change=False)
    simulated = simulate_commands(before, (command,))
    if context.is_dry_run:
        context.require_quorum()
        simulated = replace(simulated, index=before.index)
        return _answer(context, name, simulated, [], would_change=True)
    await context.commit(command)
    after, nodes = context.state(), []
    if not no_wait:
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
) -> FileChangeDocument:
    file, is_dry = find_file(state, name), context.is_dry_run
    return {
        "name": name,
        "digest": None if file is None else file.current.digest,
        "access": "" if file is None or file.is_agent else str(file.current.access),
        "index": state.index,
        "changed": would_change and not is_dry,
        "dry_run": is_dry,
        "would_change": would_change,
        "nodes": nodes,
        "warnings": [*warnings, *_warnings(context.state(), name, file)],
    }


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
        "owner": version.access.owner,
        "group": version.access.group,
        "resources": list(version.resources),
        "used_by": users_of(file, needs),
        "author": version.author,
        "since_wall": version.wall,
        "previous_digest": file.previous.digest if file.previous else None,
    }
