"""Set and end the holds of `model.held_settings`, and warn where a text differs."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum

from clusterd.api.errors import usage_error
from clusterd.config.diagnostic import Code, Severity
from clusterd.config.late_diagnostics import add_diagnostics
from clusterd.config.loader import Loaded
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import HELD_SETTINGS_FORMAT
from clusterd.model.held_settings import (
    covering_hold,
    describe_hold,
    ending_command,
    has_setting,
    nested,
    setting_holds,
    setting_of,
    targets,
    with_holds,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Resource, Role
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import Configure
from clusterd.state.held_settings import heirs, holds_after
from clusterd.state.load_balancers.api_records import declared_configuration
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import attribution


class Verb(Enum):
    """The `clusterctl` command that a configuration change carries out."""

    STOP = "stop"
    START = "start"
    DEMOTE = "demote"
    PROMOTE = "promote"
    UNMANAGE = "unmanage"
    MANAGE = "manage"


_SETS = {
    Verb.STOP: HoldKind.STOP,
    Verb.DEMOTE: HoldKind.DEMOTE,
    Verb.UNMANAGE: HoldKind.UNMANAGE,
}
_ENDS = {
    Verb.START: HoldKind.STOP,
    Verb.PROMOTE: HoldKind.DEMOTE,
    Verb.MANAGE: HoldKind.UNMANAGE,
}
_VALUES = {
    HoldKind.STOP: "stopped",
    HoldKind.DEMOTE: "unpromoted",
    HoldKind.UNMANAGE: "false",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldRequest:
    """What an operator asks for with a configuration change."""

    verb: Verb
    resources: tuple[ResourceName, ...]
    """Empty for the whole cluster."""
    reason: str = ""

    def holds(self) -> list[Hold]:
        """Return the holds to set or end. Raises RequestRefusedError."""
        kind = (_SETS | _ENDS)[self.verb]
        if not self.resources and kind is not HoldKind.STOP:
            raise usage_error(f"{self.verb.value} requires a resource")
        names = dict.fromkeys(self.resources or (None,))
        return [Hold(kind=kind, resource=e, message=self.reason) for e in names]


def with_request(
    state: Replicated, command: Configure, request: HoldRequest | None
) -> Configure:
    """Add the holds that a request sets or ends. Raises RequestRefusedError."""
    if request is None or state.format < HELD_SETTINGS_FORMAT:
        return command
    new = command.configuration
    current = {setting_of(each): each for each in setting_holds(state.status.holds)}
    added, ended = [], []
    for wanted in request.holds():
        old = current.get(setting_of(wanted))
        if request.verb in _ENDS:
            # The text still has the setting if a concurrent stop was merged into it.
            if old is not None and not has_setting(new, old):
                ended.append(old)
        elif wanted.resource is not None and not targets(new, wanted.resource):
            raise usage_error(f"the configuration has no resource {wanted.resource}")
        elif (
            not old
            or old.kind != wanted.kind
            or wanted.message not in ("", old.message)
        ):
            added.append(
                replace(wanted, author=command.author, since_wall=command.wall)
            )
            ended += [old] if old else []
    return replace(command, set_holds=tuple(added), ended_holds=tuple(ended))


def texts_in_force(state: Replicated) -> Iterator[str]:
    """Yield the latest configuration text, then those that only a hold has edited."""
    edited_at = {each.since_wall for each in setting_holds(state.status.holds)}
    for version in reversed(state.versions):
        yield version.text
        if version.wall not in edited_at:
            return


def undo_command(command: Configure) -> str:
    """Return the command line that undoes the request; "" if it changes no hold."""
    holds = command.set_holds or command.ended_holds
    if not holds:
        return ""
    first, *others = holds
    line = ending_command(first)
    if not command.set_holds:
        noun = "resource" if first.resource else "cluster"
        line = f"clusterctl {noun} {first.kind.value} {first.resource or ''}".rstrip()
    return " ".join([line, *(e.resource or "" for e in others if e.kind is first.kind)])


def warn_about_holds(
    loaded: Loaded,
    file: str,
    state: Replicated,
    command: Configure,
    request: HoldRequest | None = None,
) -> Loaded:
    """Warn where a hold overrides the text, and where a stop or the like ends."""
    for message, hint in (
        *_overrides(state, command),
        *_lost_holds(state, command),
        *_ended_settings(state, command, request),
        *_postponed_holds(state, request),
    ):
        loaded = add_diagnostics(
            loaded, command.text, file, Code.HELD, [message], hint, Severity.WARNING
        )
    return loaded


def _overrides(state: Replicated, command: Configure) -> Iterator[tuple[str, str]]:
    """Yield the message and hint for each hold that the text does not agree with."""
    new = command.configuration
    for hold in setting_holds(holds_after(state, command)):
        if with_holds(new, [hold]) != new:
            result = (
                "unmanaged" if hold.kind is HoldKind.UNMANAGE else _VALUES[hold.kind]
            )
            yield (
                f"{_subject(hold)} stays {result}, whatever this configuration says,"
                f" because of the {hold.kind.value}{attribution(hold)}",
                f"to end that: {ending_command(hold)}",
            )


def _lost_holds(state: Replicated, command: Configure) -> Iterator[tuple[str, str]]:
    """Yield a warning for each removed resource that an added one may replace."""
    old, new = state.configuration, command.configuration
    for hold in setting_holds(state.status.holds):
        if not hold.resource or targets(new, hold.resource) or heirs(hold, old, new):
            continue
        if any(old.top_of(each.name) is None for each in new.primitives()):
            yield (
                f"the {describe_hold(hold)}{attribution(hold)} ends, because"
                f" {hold.resource} is removed",
                f"if an added resource replaces it, give that {_setting(hold)}",
            )


def _ended_settings(
    state: Replicated, command: Configure, request: HoldRequest | None
) -> Iterator[tuple[str, str]]:
    """Yield a warning for each setting without a hold that the text takes away.

    A command of an older release, or from before the upgrade was finalized, may have
    written it.
    """
    holds = holds_after(state, command)
    new = with_holds(command.configuration, holds)
    asked = {setting_of(each) for each in request.holds()} if request else set()
    for each in _settings(declared_configuration(state)):
        name = each.resource
        if setting_of(each) in asked or has_setting(new, each):
            continue
        if name and (not targets(new, name) or _is_inner(state, each)):
            continue
        yield (
            f"this ends the {each.kind.value} of {_subject(each)}: the configuration in"
            f" use has {_setting(each)}, and this one does not",
            "if that is not intended, add the setting",
        )


def _is_inner(state: Replicated, setting: Hold) -> bool:
    """Tell whether the setting of a resource may stem from a hold on its parent."""
    assert setting.resource is not None, "the caller handles the cluster"
    holds = [each for each in state.status.holds if each.resource is not None]
    found = covering_hold(state.configuration, holds, setting.kind, setting.resource)
    return found is not None


def _settings(configuration: Configuration) -> Iterator[Hold]:
    """Yield a hold for each setting that one could keep."""
    if configuration.properties.stop_all:
        yield Hold(kind=HoldKind.STOP)
    balancers = {each.proxy_clone: each.name for each in configuration.load_balancers}
    for top in configuration.resources:
        for each in nested(top) if top.name not in balancers.values() else ():
            name = balancers.get(each.name, each.name)
            yield from (Hold(kind=kind, resource=name) for kind in _kinds(each))


def _kinds(resource: Resource) -> Iterator[HoldKind]:
    if resource.meta.target_role is Role.STOPPED:
        yield HoldKind.STOP
    if resource.meta.target_role is Role.UNPROMOTED:
        yield HoldKind.DEMOTE
    if resource.meta.is_managed is False:
        yield HoldKind.UNMANAGE


def _postponed_holds(
    state: Replicated, request: HoldRequest | None
) -> Iterator[tuple[str, str]]:
    if request and request.verb in _SETS and state.format < HELD_SETTINGS_FORMAT:
        first = request.holds()[0]
        yield (
            f"the upgrade is not finalized, so a configuration without"
            f" {_setting(first)} would end the {describe_hold(first)}",
            "repeat this command after: clusterctl cluster upgrade finalize",
        )


def _subject(hold: Hold) -> str:
    return f"`{hold.resource}`" if hold.resource else "the `cluster`"


def _setting(hold: Hold) -> str:
    value = _VALUES[hold.kind] if hold.resource else "true"
    return f"`{setting_of(hold)[0]}: {value}`"
