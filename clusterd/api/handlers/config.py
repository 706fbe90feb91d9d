"""API methods to show, validate, compare and apply the configuration."""

from dataclasses import replace
from typing import cast

from clusterd.api.authorization import PARAMETER_ROLE, may_see_parameters
from clusterd.api.change import preview_lines
from clusterd.api.config_checks import (
    check_addresses,
    check_agent_names,
    check_fencing,
    check_load_balancers,
    check_script_paths,
    warn_large_main_plan,
    warn_misdeclared_remotes,
    warn_non_members,
    warn_overridden_labels,
    warn_unselected_remotes,
    warn_unsupported,
    with_live_clones,
    with_member_names,
)
from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError, request_error, usage_error
from clusterd.api.member_names import match_members
from clusterd.api.pattern_checks import check_patterns
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit, Json
from clusterd.api.proxy_checks import check_proxies
from clusterd.api.registry import MethodGroup, Web
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.diff import Change, diff
from clusterd.config.late_diagnostics import limit_diagnostics
from clusterd.config.loader import Loaded
from clusterd.config.redaction import (
    Location,
    hide_private_fields,
    hide_values,
    map_parameters,
    parameters,
)
from clusterd.config.report import split_lines
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.secrets import HIDDEN, is_secret
from clusterd.model.user import Role
from clusterd.state.command import Configure
from clusterd.state.formats import readable, with_declarations
from clusterd.state.load_balancers.api_records import (
    api_owned,
    declared_configuration,
    merge,
    split,
)
from clusterd.state.protection import with_verifications_done
from clusterd.state.replicated import ConfigVersion, Replicated
from clusterd.views.protection import protection_documents
from clusterd.wire.codec import to_data

methods = MethodGroup("Configuration")


@methods.request(
    "config-show",
    PARAMETER_ROLE,
    args="version?",
    result="version text author message wall",
    web=Web.CLUSTER,
)
async def show_config(context: RequestContext) -> Json:
    """Return the original text of a configuration version, by default the latest."""
    state = context.state()
    number = context.arguments.integer("version")
    if not state.versions and number is None:
        return {"version": 0, "text": "", "author": "", "message": "", "wall": None}
    version = state.versions[-1] if number is None else _find_version(number, state)
    return {**_version_document(version), "text": version.text}


@methods.request("config-log", Role.READ, result="versions", web=Web.CLUSTER)
async def list_versions(context: RequestContext) -> Json:
    """List the stored configuration versions, newest first."""
    versions = reversed(context.state().versions)
    return {"versions": [_version_document(each) for each in versions]}


def _version_document(version: ConfigVersion) -> dict[str, Json]:
    return {
        "version": version.version,
        "author": version.author,
        "message": version.message,
        "wall": version.wall,
    }


def _find_version(number: int, state: Replicated) -> ConfigVersion:
    found = next((v for v in state.versions if v.version == number), None)
    if found is not None:
        return found
    hint = "no configuration has been applied yet"
    if state.versions:
        hint = f"stored versions: v{state.versions[0].version} to v{state.version}"
    raise request_error(
        "E-UNKNOWN-VERSION",
        f"configuration version {number} not found",
        hint,
        Exit.NOT_FOUND,
    )


@methods.request(
    "config-validate",
    Role.READ,
    args="text file?",
    result="ok diagnostics",
    is_isolated=True,
)
async def validate_config(context: RequestContext) -> Json:
    """Validate a configuration against the agents installed on this node.

    For role `admin`, new and changed load balancers are also checked with HAProxy on
    the nodes that would run them, as in `config-diff` and `config-apply`.
    """
    loaded = await _load_request(context)
    return {"ok": loaded.configuration is not None, **_diagnostics(loaded)}


@methods.request(
    "config-diff",
    Role.READ,
    args="text? file? version? to_version? with_configuration?",
    result="ok base changes diagnostics summary protection?"
    " protection_changed? not_compared? configuration? api_load_balancers?",
    is_isolated=True,
    web=Web.CLUSTER,
)
async def diff_config(context: RequestContext) -> Json:
    """Compare `text`, or a stored `version`, with the active configuration.

    `summary` lists the actions that applying `text` would cause; it is null if no
    plan was computed. `with_configuration` also returns the parsed configuration,
    with the defaults from agent metadata. Role `read` gets masked parameter values.
    With `to_version`, `version` is compared with that stored version instead.
    """
    state = context.state()
    number = context.arguments.integer("version")
    to_version = context.arguments.integer("to_version")
    if number is None:
        if to_version is not None:
            raise usage_error("`to_version` requires `version`")
        loaded = await _load_request(context)
        if loaded.configuration is None:
            return _comparison(state, loaded, ok=False)
        new = readable(loaded.configuration, state.format)
        return await _preview(context, state, loaded, new)
    old = await _load_version(context, state, number)
    if old.configuration is None:
        return _comparison(state, old, ok=False)
    new = declared_configuration(state)
    if to_version is not None:
        later = await _load_version(context, state, to_version)
        if later.configuration is None:
            return _comparison(state, later, ok=False)
        new = readable(later.configuration, state.format)
    pair = (readable(old.configuration, state.format), new)
    is_trusted = may_see_parameters(context.caller)
    changes = diff(*pair) if is_trusted else diff(*hide_values(*pair))
    return _comparison(state, old, ok=True, changes=changes)


async def _load_version(
    context: RequestContext, state: Replicated, number: int
) -> Loaded:
    text = _find_version(number, state).text
    loaded = await _load_text(context, text, f"version {number}")
    return loaded if may_see_parameters(context.caller) else _without_source(loaded)


def _without_source(loaded: Loaded) -> Loaded:
    """Remove everything that diagnostics quote from a stored configuration."""
    diagnostics = tuple(
        replace(each, message=each.code.meaning, excerpt="", hint=None)
        for each in loaded.diagnostics
    )
    return replace(loaded, diagnostics=diagnostics)


@methods.request(
    "config-apply",
    Role.ADMIN,
    args="text file? if_version? adopt? message? dry_run? request_id?",
    result="version index changed",
    is_isolated=True,
)
async def apply_config(context: RequestContext) -> Json:
    """Replace the configuration, or with `dry_run` only preview the result.

    The result also has the keys of `config-diff`. If `ok` is false, nothing was changed
    and `diagnostics` gives the reasons. The load balancers of the Octavia API, listed
    in `api_load_balancers`, are kept, except that `text` takes over those in `adopt`.
    """
    state = context.state()
    arguments = context.arguments
    loaded = await _load_request(context)
    if loaded.configuration is None:
        return {**_comparison(state, loaded, ok=False), **_unchanged(state)}
    new = readable(loaded.configuration, state.format)
    before = context.previous_reply()
    if before is not None:
        previous = {"version": before.detail, "index": before.index, "changed": False}
        return {**_comparison(state, loaded, ok=True), **previous}
    command = _configure_command(context, new)
    if command.base is not None:
        simulate_commands(state, [command])  # Report a conflict before planning.
    text = arguments.text("text")
    old = declared_configuration(state)
    if (
        new == old
        and not command.adopted
        and _declarations(new) == _declarations(old)
        and state.versions
        and text == state.versions[-1].text
    ):
        return {**_comparison(state, loaded, ok=True), **_unchanged(state)}
    response = await _preview(context, state, loaded, new)
    if arguments.flag("dry_run"):
        return {**response, **_unchanged(state)}
    accepted = await context.commit(command)
    applied = {"version": accepted.detail, "index": accepted.index, "changed": True}
    return {**response, **applied}


async def reload_agent_metadata(
    context: RequestContext, after: str = "the rolling upgrade was finalized"
) -> bool:
    """Store new agent metadata, and properties that an earlier log format lacked.

    Return whether the configuration is valid with that metadata.
    """
    return await context.isolated(_reload_agent_metadata, after)


async def _reload_agent_metadata(context: RequestContext, after: str) -> bool:
    state = context.state()
    if not state.versions:
        return True
    text = state.versions[-1].text
    new = (await _load_text(context, text, f"version {state.version}")).configuration
    old = declared_configuration(state)
    if new is not None and new != old:  # This version reads the text differently.
        new = with_declarations(old, new)
    if new is None or (new == old and _declarations(new) == _declarations(old)):
        return new is not None
    await context.commit(
        Configure(
            text=text,
            configuration=new,
            base=state.version,
            author=context.request.author,
            message=f"agent metadata reloaded after {after}",
            wall=context.backend.now_wall(),
        )
    )
    return True


def _declarations(configuration: Configuration) -> list[tuple[str, tuple[str, ...]]]:
    """Return the agent metadata that configuration equality ignores."""
    return [(e.declared_release, e.private) for e in configuration.primitives()]


def _unchanged(state: Replicated) -> dict[str, Json]:
    return {"version": state.version, "index": state.index, "changed": False}


def _configure_command(context: RequestContext, new: Configuration) -> Configure:
    arguments = context.arguments
    return Configure(
        text=arguments.text("text"),
        configuration=new,
        base=arguments.integer("if_version"),
        author=context.request.author,
        message=arguments.message(),
        wall=context.backend.now_wall(),
        adopted=_adopted(context),
    )


def _adopted(context: RequestContext) -> tuple[ResourceName, ...]:
    return tuple(map(ResourceName, context.arguments.texts("adopt")))


async def _load_request(context: RequestContext) -> Loaded:
    text = context.arguments.optional_text("text")
    if text is None:
        raise usage_error("`text` is missing")
    file = context.arguments.optional_text("file") or "configuration"
    loaded = await _load_text(context, text, file)
    if context.previous_reply() is not None:
        return loaded  # An adoption cannot be checked again once it is committed.
    return await check_proxies(context, loaded, text, file, _adopted(context))


async def _load_text(context: RequestContext, text: str, file: str) -> Loaded:
    if context.backend.state().cluster:  # Validation also works without a cluster.
        context.refuse_on_witness("load a configuration")
    reading = context.backend.load_configuration(text, file)
    loaded = await context.await_read(reading, f"{file} was not loaded")
    backend = context.backend
    if loaded.configuration is None and (
        stored := _stored_lines(context, text, loaded)
    ):
        reading = backend.load_configuration(text, file, stored)
        loaded = await context.await_read(reading, f"{file} was not loaded")
    members = backend.state().members
    nodes = frozenset(each.name for each in members)
    if loaded.configuration and (renames := match_members(loaded.configuration, nodes)):
        loaded = with_member_names(loaded, text, file, renames)
    checked = check_patterns(loaded, text, file, nodes)
    checked = check_fencing(checked, text, file, backend.fence_traits(), nodes)
    checked = check_addresses(checked, text, file, members, backend.resolved_hosts())
    checked = check_agent_names(checked, text, file, backend.state().format)
    if backend.state().cluster:  # A new cluster begins with the current log format.
        log_format = backend.state().format
        checked = check_load_balancers(checked, text, file, log_format)
        may_look = context.caller.role.includes(Role.ADMIN)
        checked = check_script_paths(checked, text, file, log_format, may_look=may_look)
    checked = warn_non_members(checked, text, file, nodes)
    checked = with_live_clones(checked, text, file, backend.state())
    checked = warn_large_main_plan(checked, text, file, backend.state())
    checked = warn_misdeclared_remotes(checked, text, file, backend.state())
    checked = warn_unselected_remotes(checked, text, file, backend.state())
    checked = warn_overridden_labels(checked, text, file, backend.state())
    return warn_unsupported(checked, text, file)


def _stored_lines(context: RequestContext, text: str, loaded: Loaded) -> str:
    """Return the lines with diagnostics that a stored version has too.

    A caller who may not see parameters must not learn whether a guessed line is stored.
    """
    texts = [each.text for each in context.backend.state().versions]
    if text not in texts and not may_see_parameters(context.caller):
        return ""
    lines = {each.excerpt.strip() for each in loaded.diagnostics}
    known = (each.strip() for stored in texts for each in split_lines(stored))
    return "\n".join(sorted(lines.intersection(known)))


async def _preview(
    context: RequestContext, state: Replicated, loaded: Loaded, new: Configuration
) -> dict[str, Json]:
    is_trusted = may_see_parameters(context.caller)
    secret = set() if is_trusted else await _secret_names(context, state)
    planned = _keep_secrets(state.configuration, new, secret) if secret else new
    adopted = _adopted(context)
    command = Configure(text="", configuration=planned, adopted=adopted)
    simulated = simulate_commands(state, [command])
    try:
        plan: list[str] | None = await preview_lines(context, simulated)
    except RequestRefusedError:
        plan = None  # The diff is useful even without a plan.
    pair = (state.configuration, simulated.configuration)
    changes = diff(*pair) if is_trusted else diff(*hide_values(*pair))
    response = _comparison(state, loaded, ok=True, changes=changes, plan=plan)
    if kept := api_owned(simulated):
        response["api_load_balancers"] = [*kept]
    if secret:
        response["not_compared"] = [*sorted(secret)]
    timing = context.backend.live().timing
    protection = protection_documents(with_verifications_done(simulated), timing)
    before = protection_documents(state, timing)
    same = {(each["resource"], each["release"], each["wait"]) for each in before}
    response["protection"] = cast("Json", protection)
    response["protection_changed"] = [
        each["resource"]
        for each in protection
        if (each["resource"], each["release"], each["wait"]) not in same
    ]
    if context.arguments.flag("with_configuration"):
        owned = split(state.configuration, kept)[1]
        owned = owned if is_trusted else hide_private_fields(owned)
        whole = merge(new, owned) if kept else new
        response["configuration"] = to_data(whole, Configuration)
    return response


async def _secret_names(context: RequestContext, state: Replicated) -> set[str]:
    """Return the names of the parameters that hold a secret in the configuration.

    The text is loaded again because a configuration stored in log format 1 has no
    `private` flags. If that fails, every parameter counts as secret.
    """
    if not state.versions:
        return set()
    values = parameters(state.configuration)
    stored = await _load_text(context, state.versions[-1].text, "configuration")
    if stored.configuration is None:
        return {str(at[-1]) for at in values}
    primitives = (*stored.configuration.primitives(), *state.configuration.primitives())
    private = {name for each in primitives for name in each.private}
    named = ((str(at[-1]), value) for at, value in values.items())
    return {name for name, value in named if is_secret(name, value, private)}


def _keep_secrets(
    current: Configuration, new: Configuration, names: set[str]
) -> Configuration:
    """Discard the submitted values of these parameters in favour of the current ones.

    Neither the diff nor the plan can then tell a right guess from a wrong one.
    """
    values = parameters(current)

    def choose(at: Location, value: str) -> str:
        return values.get(at, HIDDEN) if at[-1] in names else value

    return map_parameters(new, choose)


def _comparison(
    state: Replicated,
    loaded: Loaded,
    *,
    ok: bool,
    changes: tuple[Change, ...] = (),
    plan: list[str] | None = None,
) -> dict[str, Json]:
    return {
        "ok": ok,
        "base": state.version,
        "changes": [_change_document(each) for each in changes],
        "summary": None if plan is None else [str(each) for each in plan],
        **_diagnostics(loaded),
    }


def _diagnostics(loaded: Loaded) -> dict[str, Json]:
    shown = limit_diagnostics(loaded.diagnostics)
    return {"diagnostics": [_diagnostic_document(each) for each in shown]}


def _diagnostic_document(diagnostic: Diagnostic) -> Json:
    return cast("Json", {**diagnostic.as_data(), "rendered": diagnostic.render()})


def _change_document(change: Change) -> Json:
    return {
        "kind": change.kind.value,
        "subject": change.subject,
        "name": change.name,
        "field": change.field,
        "before": change.before,
        "after": change.after,
        "rendered": change.render(),
    }
