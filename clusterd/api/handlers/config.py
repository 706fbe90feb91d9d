"""API methods to show, validate, compare and apply the configuration."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Literal, cast

from clusterd.api.arguments import REQUEST_ID, AnyText, Texts, one_line
from clusterd.api.authorization import PARAMETER_ROLE, may_see_parameters
from clusterd.api.change import Change, preview_lines, run_change
from clusterd.api.config_checks import (
    check_addresses,
    check_agent_features,
    check_agent_names,
    check_fencing,
    check_load_balancers,
    check_patterns,
    check_properties,
    check_replication,
    check_script_paths,
    warn_ended_notifications,
    warn_large_main_plan,
    warn_misdeclared_remotes,
    warn_non_members,
    warn_overridden_labels,
    warn_two_nodes,
    warn_unselected_remotes,
    warn_unsupported,
    with_live_clones,
    with_member_names,
)
from clusterd.api.context import RequestContext, refuse_on_witness
from clusterd.api.errors import RequestRefusedError, request_error, usage_error
from clusterd.api.held_settings import (
    HoldRequest,
    Verb,
    texts_in_force,
    undo_command,
    warn_about_holds,
    with_request,
)
from clusterd.api.member_names import match_members
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit
from clusterd.api.proxy_checks import check_proxies
from clusterd.api.readiness_checks import warn_unready_nodes
from clusterd.api.registry import MethodGroup, Web
from clusterd.api.responses import (
    ApplyAnswer,
    ChangeAnswer,
    ComparisonDocument,
    ConfigVersionDocument,
    DiagnosticDocument,
    DifferenceDocument,
    TextDocument,
    ValidationAnswer,
)
from clusterd.config.diagnostic import Severity
from clusterd.config.diff import Change as Difference
from clusterd.config.diff import diff
from clusterd.config.editing.assignments import apply_edits
from clusterd.config.editing.document import EditError
from clusterd.config.editing.meta import meta_edit
from clusterd.config.findings import ALL_FINDINGS, NO_FINDINGS, AcceptedFindings
from clusterd.config.late_diagnostics import limit_diagnostics
from clusterd.config.loader import Loaded
from clusterd.config.redaction import (
    Location,
    hide_private_fields,
    hide_values,
    map_parameters,
    parameters,
)
from clusterd.model.configuration import Configuration
from clusterd.model.held_settings import with_holds
from clusterd.model.names import ResourceName
from clusterd.model.pair import is_pair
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
from clusterd.state.protection import with_settings_in_force
from clusterd.state.replicated import ConfigVersion, Replicated
from clusterd.state.reply import Accepted
from clusterd.views.new_checks import with_passing_checks
from clusterd.views.protection import protection_documents
from clusterd.views.protection_text import changed_protection
from clusterd.wire.codec import to_data

_UNNAMED = "configuration"
"""The file name in the diagnostics of a text that has none."""

methods = MethodGroup("Configuration")
_loading = partial(
    methods.add, witness_may_not="load a configuration", runs_in_worker=True
)


@methods.add("config-show", PARAMETER_ROLE, web=Web.CLUSTER)
async def show_config(
    context: RequestContext, *, version: int | None = None
) -> TextDocument:
    """Return the original text of a configuration version, by default the latest."""
    state = context.state()
    if not state.versions and version is None:
        return {"version": 0, "text": "", "author": "", "message": "", "wall": None}
    found = state.versions[-1] if version is None else _find_version(version, state)
    return {**_version_document(found), "text": found.text}


@methods.add("config-log", Role.READ, web=Web.CLUSTER)
async def list_versions(
    context: RequestContext,
) -> dict[Literal["versions"], list[ConfigVersionDocument]]:
    """List the stored configuration versions, newest first."""
    versions = reversed(context.state().versions)
    return {"versions": [_version_document(each) for each in versions]}


def _version_document(version: ConfigVersion) -> ConfigVersionDocument:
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


@_loading("config-validate", Role.READ)
async def validate_config(
    context: RequestContext, *, text: AnyText, file: str = "", adopt: Texts = ()
) -> ValidationAnswer:
    """Validate a configuration against the agents installed on this node.

    For role `admin`, new and changed load balancers are also checked with HAProxy on
    the nodes that would run them, and each node tests its programs and ports and runs
    `validate-all` of the shipped agents, as in `config-diff` and `config-apply`.
    """
    loaded = await _load_request(context, text, file, adopt)
    return {"ok": loaded.configuration is not None, "diagnostics": _diagnostics(loaded)}


@_loading("config-diff", Role.READ, web=Web.CLUSTER)
async def diff_config(
    context: RequestContext,
    *,
    text: str | None = None,
    file: str = "",
    adopt: Texts = (),
    version: int | None = None,
    to_version: int | None = None,
    with_configuration: bool = False,
) -> ComparisonDocument:
    """Compare `text`, or a stored `version`, with the active configuration.

    `summary` lists the actions that applying `text` would cause; it is null if no
    plan was computed. `with_configuration` also returns the parsed configuration,
    with the defaults from agent metadata. Role `read` gets masked parameter values.
    With `to_version`, `version` is compared with that stored version instead.
    """
    state = context.state()
    if version is None:
        if to_version is not None:
            raise usage_error("`to_version` requires `version`")
        if text is None:
            raise usage_error("`text` is missing")
        loaded = await _load_request(context, text, file, adopt)
        if loaded.configuration is None:
            return _comparison(state, loaded, ok=False)
        new = readable(loaded.configuration, state.format)
        command = Configure(
            text=text, configuration=new, adopted=_resource_names(adopt)
        )
        loaded = warn_about_holds(loaded, file or _UNNAMED, state, command)
        return await _preview(
            context, state, loaded, command, with_configuration=with_configuration
        )
    old = await _load_version(context, state, version)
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


@_loading("config-apply", Role.ADMIN, options=(REQUEST_ID,))
async def apply_config(
    context: RequestContext,
    *,
    text: AnyText,
    file: str = "",
    if_version: int | None = None,
    adopt: Texts = (),
    message: str = "",
    with_configuration: bool = False,
    dry_run: bool = False,
    hold: Verb | None = None,
    hold_resources: Texts = (),
    hold_message: str = "",
) -> ApplyAnswer:
    """Replace the configuration, or with `dry_run` only preview the result.

    The result also has the keys of `config-diff`. If `ok` is false, nothing was changed
    and `diagnostics` gives the reasons. The load balancers of the Octavia API, listed
    in `api_load_balancers`, are kept, except that `text` takes over those in `adopt`.

    The holds of `stop`, `demote` and `unmanage` override `text`. `hold` is one of
    these verbs, or `start`, `promote` or `manage`. It sets or ends a hold on
    `hold_resources`, or without them on the cluster. To end a hold, `text` must not
    have its setting.
    """
    state = context.state()
    loaded = await _load_request(context, text, file, adopt)
    if loaded.configuration is None:
        return _unchanged(_comparison(state, loaded, ok=False), state)
    new = readable(loaded.configuration, state.format)
    before = context.previous_reply()
    if before is not None:
        return _applied(_comparison(state, loaded, ok=True), before, changed=False)
    if not text:
        raise usage_error("`text` is missing")
    command = Configure(
        text=text,
        configuration=new,
        base=if_version,
        author=context.request.author,
        message=one_line(message),
        wall=context.backend.now_wall(),
        adopted=_resource_names(adopt),
    )
    if command.base is not None:
        simulate_commands(state, [command])  # Report a conflict before planning.
    request = hold and HoldRequest(
        verb=hold,
        resources=_resource_names(hold_resources),
        reason=one_line(hold_message),
    )
    command = with_request(state, command, request)
    loaded = warn_about_holds(loaded, file or _UNNAMED, state, command, request)
    old = declared_configuration(state)
    is_unchanged = (
        with_holds(new, state.status.holds) == old
        and not (command.adopted or command.set_holds or command.ended_holds)
        and _declarations(new) == _declarations(old)
        and text in texts_in_force(state)
    )
    if is_unchanged and (not dry_run or text == state.versions[-1].text):
        return _unchanged(_comparison(state, loaded, ok=True), state)
    response = await _preview(
        context, state, loaded, command, with_configuration=with_configuration
    )
    if dry_run:
        context.require_quorum()
        return _unchanged(response, state)
    answer = _applied(response, await context.commit(command), changed=True)
    if undo := undo_command(command):
        answer["undo"] = undo
    return answer


@_loading("target-role", Role.ADMIN, web=Web.CLUSTER)
async def set_target_role(
    context: RequestContext, *, resource: ResourceName, stopped: bool, message: str = ""
) -> ChangeAnswer:
    """Stop a resource and keep it stopped, or without `stopped` let it start again.

    Like `clusterctl resource stop` and `start`, this sets or ends a hold, sets or
    removes `target-role` in the configuration text, and stores a new version.
    """
    state = context.state()
    old = state.versions[-1].text if state.versions else ""
    text = _with_target_role(state, old, resource, "stopped" if stopped else None)
    loaded = await _load_text(context, text, f"version {state.version}")
    if loaded.configuration is None:
        raise request_error(
            "E-EDIT",
            "the stored configuration is not valid on this node; nothing was changed",
            "to see its errors: clusterctl config edit",
        )
    command = Configure(
        text=text,
        configuration=readable(loaded.configuration, state.format),
        base=state.version,
        author=context.request.author,
        message=one_line(message)
        or f"resource {'stop' if stopped else 'start'} {resource}",
        wall=context.backend.now_wall(),
    )
    verb = Verb.STOP if stopped else Verb.START
    request = HoldRequest(verb=verb, resources=(resource,), reason=one_line(message))
    command = with_request(state, command, request)
    if text == old and not (command.set_holds or command.ended_holds):
        words = (
            "is already set to stop" if stopped else "has no `target-role` to remove"
        )
        nothing = Change(summary=(f"{resource} {words}",))
        return await run_change(context, lambda *_: nothing)
    words = "stays stopped until it is started" if stopped else "may run again"
    edit = Change(commands=(command,), summary=(f"{resource} {words}",))
    return await run_change(context, lambda *_: edit)


def _with_target_role(state: Replicated, text: str, name: str, role: str | None) -> str:
    if name in api_owned(state):
        raise request_error(
            "E-EDIT",
            f"{name} belongs to the Octavia API",
            "set `admin_state_up` of the load balancer there",
        )
    try:
        return apply_edits(text, [meta_edit(text, name, "target-role", role)])
    except EditError as error:
        raise request_error("E-EDIT", str(error), "clusterctl config edit") from None


async def reload_agent_metadata(
    context: RequestContext, after: str = "the rolling upgrade was finalized"
) -> bool:
    """Store new agent metadata, and properties that an earlier log format lacked.

    Return whether the configuration is valid with that metadata.
    """
    return await context.run_in_worker(_reload_agent_metadata, after)


async def _reload_agent_metadata(context: RequestContext, after: str) -> bool:
    state = context.state()
    if not state.versions:
        return True
    refuse_on_witness(context.backend, "load a configuration")
    text = state.versions[-1].text
    loaded = await _load_text(context, text, f"version {state.version}")
    new = loaded.configuration if loaded.suits_node else None
    new = new and with_holds(new, state.status.holds)
    old = declared_configuration(state)
    if new is not None and new != old:  # This version reads the text differently.
        new = with_declarations(old, new)
    new = new and readable(new, state.format)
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


def _declarations(configuration: Configuration) -> list[tuple[object, ...]]:
    """Return the agent metadata that configuration equality ignores."""
    return [
        (each.declared_release, each.private, each.ignores_target)
        for each in configuration.primitives()
    ]


def _unchanged(found: ComparisonDocument, state: Replicated) -> ApplyAnswer:
    now = Accepted(index=state.index, detail=state.version)
    return _applied(found, now, changed=False)


def _applied(found: ComparisonDocument, by: Accepted, *, changed: bool) -> ApplyAnswer:
    answer = {**found, "version": by.detail, "index": by.index, "changed": changed}
    return cast("ApplyAnswer", answer)


def _resource_names(names: Texts) -> tuple[ResourceName, ...]:
    return tuple(map(ResourceName, names))


async def _load_request(
    context: RequestContext, text: str, file: str, adopt: Texts
) -> Loaded:
    file = file or _UNNAMED
    loaded = await _load_text(context, text, file)
    if context.previous_reply() is not None:
        return loaded  # An adoption cannot be checked again once it is committed.
    loaded = await check_proxies(context, loaded, text, file, _resource_names(adopt))
    return await warn_unready_nodes(context, loaded, text, file)


async def _load_text(context: RequestContext, text: str, file: str) -> Loaded:
    """Load and check a text. A finding that it does not introduce is only a warning.

    That is any finding of the current version. An older version excuses only values
    that an earlier release accepted: its agents or addresses may be unusable now.
    """
    texts = [each.text for each in context.backend.state().versions]
    if texts and text == texts[-1]:
        return await _load_checked(context, text, file, ALL_FINDINGS)
    loaded = await _load_checked(context, text, file, NO_FINDINGS)
    # A caller who may not see parameters must not learn whether a guess is stored.
    may_compare = text in texts or may_see_parameters(context.caller)
    if not (texts and loaded.findings and may_compare):
        return loaded
    accepted = (await _load_checked(context, texts[-1], file, ALL_FINDINGS)).findings
    if accepted:
        loaded = await _load_checked(context, text, file, AcceptedFindings(accepted))
    if older := _version_with_errors(loaded, text, texts[:-1]):
        findings = (await _load_checked(context, older, file, ALL_FINDINGS)).findings
        accepted |= {each for each in findings if each.was_allowed}
        loaded = await _load_checked(context, text, file, AcceptedFindings(accepted))
    return loaded


def _version_with_errors(loaded: Loaded, text: str, older: Sequence[str]) -> str:
    """Return the `older` text from which the errors of `text` probably come, or ""."""
    errors = [each for each in loaded.diagnostics if each.severity is Severity.ERROR]
    if errors and text in older:
        return text
    for candidate in reversed(older) if errors else ():
        if all(each.excerpt.strip() in candidate for each in errors):
            return candidate
    return ""


async def _load_checked(
    context: RequestContext, text: str, file: str, accepted: AcceptedFindings
) -> Loaded:
    backend = context.backend
    reading = backend.load_configuration(text, file, accepted)
    loaded = await context.await_read(reading, f"{file} was not loaded")
    members = backend.state().members
    nodes = frozenset(each.name for each in members)
    if loaded.configuration and (renames := match_members(loaded.configuration, nodes)):
        loaded = with_member_names(loaded, text, file, renames)
    checked = check_patterns(loaded, text, file, nodes)
    traits, is_two = backend.fence_traits(), is_pair(backend.state().full_members)
    checked = check_fencing(checked, text, file, traits, nodes, is_pair=is_two)
    checked = check_addresses(checked, text, file, members, backend.resolved_hosts())
    checked = check_agent_names(checked, text, file, backend.state().format)
    if backend.state().cluster:  # A new cluster begins with the current log format.
        log_format = backend.state().format
        checked = check_load_balancers(checked, text, file, log_format)
        checked = check_properties(checked, text, file, log_format)
        checked = check_agent_features(checked, text, file, log_format)
        may_look = context.caller.role.includes(Role.ADMIN)
        checked = check_script_paths(checked, text, file, log_format, may_look=may_look)
    checked = warn_non_members(checked, text, file, nodes)
    checked = with_live_clones(checked, text, file, backend.state())
    checked = warn_large_main_plan(checked, text, file, backend.state())
    checked = warn_misdeclared_remotes(checked, text, file, backend.state())
    checked = warn_unselected_remotes(checked, text, file, backend.state())
    checked = warn_overridden_labels(checked, text, file, backend.state())
    checked = warn_ended_notifications(checked, text, file, backend.state())
    checked = warn_two_nodes(checked, text, file, backend.state())
    checked = check_replication(checked, text, file, backend.state())
    return warn_unsupported(checked, text, file)


async def _preview(
    context: RequestContext,
    state: Replicated,
    loaded: Loaded,
    command: Configure,
    *,
    with_configuration: bool,
) -> ComparisonDocument:
    new = command.configuration
    is_trusted = may_see_parameters(context.caller)
    secret = set() if is_trusted else await _secret_names(context, state)
    planned = _keep_secrets(state.configuration, new, secret) if secret else new
    simulated = simulate_commands(state, [replace(command, configuration=planned)])
    try:
        assumed = with_passing_checks(simulated, state.configuration)
        plan: list[str] | None = await preview_lines(context, assumed)
    except RequestRefusedError:
        plan = None  # The diff is useful even without a plan.
    pair = (state.configuration, simulated.configuration)
    changes = diff(*pair) if is_trusted else diff(*hide_values(*pair))
    response = _comparison(state, loaded, ok=True, changes=changes, plan=plan)
    if kept := api_owned(simulated):
        response["api_load_balancers"] = [*kept]
    if _removes_most(declared_configuration(state), new):
        response["removes_most"] = True
    if secret:
        response["not_compared"] = sorted(secret)
    timing = context.backend.live().timing
    protection = protection_documents(with_settings_in_force(simulated), timing)
    before = protection_documents(state, timing)
    response["protection"] = protection
    response["protection_changed"] = changed_protection(before, protection)
    if with_configuration:
        owned = split(state.configuration, kept)[1]
        owned = owned if is_trusted else hide_private_fields(owned)
        held = with_holds(new, simulated.status.holds)
        whole = merge(held, owned) if kept else held
        response["configuration"] = to_data(whole, Configuration)
    return response


def _removes_most(old: Configuration, new: Configuration) -> bool:
    """Tell whether `new` has resources, but lacks more than half of those in `old`."""
    before, after = ({each.name for each in one.primitives()} for one in (old, new))
    return bool(after) and 2 * len(before - after) > len(before)


async def _secret_names(context: RequestContext, state: Replicated) -> set[str]:
    """Return the names of the parameters that hold a secret in the configuration.

    The text is loaded again because a configuration stored in log format 1 has no
    `private` flags. If that fails, every parameter counts as secret.
    """
    if not state.versions:
        return set()
    values = parameters(state.configuration)
    stored = await _load_text(context, state.versions[-1].text, "configuration")
    if stored.configuration is None or not stored.suits_node:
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
    changes: tuple[Difference, ...] = (),
    plan: list[str] | None = None,
) -> ComparisonDocument:
    return {
        "ok": ok,
        "base": state.version,
        "changes": [_change_document(each) for each in changes],
        "summary": plan,
        "diagnostics": _diagnostics(loaded),
    }


def _diagnostics(loaded: Loaded) -> list[DiagnosticDocument]:
    return [
        cast("DiagnosticDocument", {**each.as_data(), "rendered": each.render()})
        for each in limit_diagnostics(loaded.diagnostics)
    ]


def _change_document(change: Difference) -> DifferenceDocument:
    found = {
        "kind": change.kind.value,
        "subject": change.subject,
        "name": change.name,
        "field": change.field,
        "before": change.before,
        "after": change.after,
        "rendered": change.render(),
    }
    return cast("DifferenceDocument", found)
