"""Change the cluster from a page: GET shows the plan, and only POST commits it.

The form carries a digest of the plan. If the plan is different by the time it is
confirmed, nothing is changed and the new plan is shown.
"""

import hashlib
import json
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from fastapi import APIRouter
from fastapi.responses import RedirectResponse, Response

from clusterd.analysis.documents import OutlookDocument
from clusterd.analysis.preview import preview_scenario
from clusterd.api.client import ApiError
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Json
from clusterd.web.analysis import analyze
from clusterd.web.auth import Caller, Operator, read_form, with_role
from clusterd.web.dashboard.action_table import ACTIONS, Action
from clusterd.web.dashboard.live import Content, Viewer
from clusterd.web.dashboard.matrix import names_in, walk
from clusterd.web.dashboard.templating import url
from clusterd.web.errors import WebError, http_status

router = APIRouter(include_in_schema=False)

TIMEOUT = 30.0
"""Seconds; a plan may have to wait for its turn in the planner."""
_PLAN_CHANGED = (
    "The plan is no longer the one that you confirmed. It includes the cluster's own"
    " steps, so it also changes as a failover or a retry proceeds. Review it again."
)
_WRONG_NAME = "The name that you typed is not the node's."


@dataclass(frozen=True, slots=True)
class _Request:
    """An action with the values of its fields; a missing optional one is empty."""

    name: str
    action: Action
    fields: dict[str, str]

    @classmethod
    def parse(cls, name: str, values: Mapping[str, str]) -> "_Request":
        if name not in ACTIONS:
            raise WebError(HTTPStatus.NOT_FOUND, "E-USAGE", f"unknown action `{name}`")
        action = ACTIONS[name]
        names = (*action.required, *action.optional)
        fields = {each: values.get(each, "").strip() for each in names}
        for each in action.required:
            if not fields[each]:
                raise WebError(
                    HTTPStatus.BAD_REQUEST, "E-USAGE", f"`{each}` is missing"
                )
        return cls(name, action, fields)

    @property
    def params(self) -> dict[str, Json]:
        params: dict[str, Json] = {k: v for k, v in self.fields.items() if v}
        if "nodes" in METHODS[self.action.method].arguments:
            params["nodes"] = [params.pop("node")]
        if "override" in params:
            params["override"] = [params["override"]]
        return {**params, **self.action.fixed}

    @property
    def subject(self) -> tuple[str, ...]:
        """The path of the page that shows the effect; empty for the whole cluster."""
        for field, value in self.fields.items():
            if value:
                return {"balancer": "load-balancers"}.get(field, f"{field}s"), value
        return ()

    def text(self, template: str) -> str:
        """Fill in one of the action's texts."""
        subject = self.subject[-1] if self.subject else "the cluster"
        return template.format(subject=subject, **self.fields)

    @property
    def command(self) -> str:
        words = ["clusterctl", self.text(self.action.command).strip()]
        words += [
            f"--{each} {self.fields[each]}"
            for each in self.action.optional
            if self.fields[each] and f"{{{each}}}" not in self.action.command
        ]
        return " ".join(words)


@router.get("/actions/{name}")
async def show_plan(viewer: Viewer, caller: Operator, name: str) -> Response:
    """Show what an action would do, with a form to confirm it."""
    wanted = _Request.parse(name, viewer.request.query_params)
    await with_role(wanted.action.role)(caller)
    return await viewer.show_form(await _plan(viewer, caller, wanted))


@router.post("/actions/{name}")
async def confirm(viewer: Viewer, caller: Operator, name: str) -> Response:
    """Commit an action if its plan is still the one that was shown."""
    form = await read_form(viewer.request)
    wanted = _Request.parse(name, form)
    await with_role(wanted.action.role)(caller)
    method, message = wanted.action.method, form.get("message", "")
    if wanted.action.danger and form.get("name", "").strip() != wanted.subject[-1]:
        again = await _plan(viewer, caller, wanted, message, _WRONG_NAME)
        return await viewer.show_form(again)
    params = {**wanted.params, "request_id": form.get("request_id") or None}
    origin = _origin(viewer, wanted)
    try:
        now: Any = await caller.call(method, {**params, "dry_run": True}, TIMEOUT)
        if now["would_change"]:  # Otherwise it is done, perhaps by a repeated POST.
            if _digest(now) != form.get("plan"):
                changed = await _plan(viewer, caller, wanted, message, _PLAN_CHANGED)
                return await viewer.show_form(changed)
            reason = {"message": message} if wanted.action.takes_message else {}
            await caller.call(method, {**params, **reason}, TIMEOUT)
    except ApiError as error:
        return await viewer.show_form(_refusal(wanted, error))
    done = url(*wanted.subject, done=name, origin=origin if now["would_change"] else "")
    return RedirectResponse(done, HTTPStatus.SEE_OTHER)


def _origin(viewer: Viewer, wanted: _Request) -> str:
    """Return the node that a moved resource, or its promoted role, is leaving."""
    status = viewer.feed.status
    for each in status["resources"] if status and wanted.name == "move" else ():
        if each["name"] == wanted.fields["resource"]:
            promoted = [e for e in each["members"] if e["role"] == "promoted"]
            return next(iter((promoted or [each])[0]["nodes"]), "")
    return ""


def _is_deferred(viewer: Viewer, wanted: _Request) -> bool:
    """Tell whether the action must wait until its resource is managed again."""
    status = viewer.feed.status
    if status is None or not wanted.action.needs_managed_resource:
        return False
    return any(
        each["state"] == "unmanaged" and wanted.fields["resource"] in names_in(each)
        for each in walk(status["resources"])
    )


async def _plan(
    viewer: Viewer,
    caller: Caller,
    wanted: _Request,
    message: str = "",
    objection: str = "",
) -> Content:
    action = wanted.action
    params = {**wanted.params, "dry_run": True}
    if action.can_interrupt:
        params["with_state"] = True
    outlook: OutlookDocument | None = None
    try:
        answer: Any = await caller.call(action.method, params, TIMEOUT)
        if "state" in answer:
            outlook = await analyze(caller, preview_scenario, answer["state"])
    except ApiError as error:
        return _refusal(wanted, error)
    variables = {
        "wanted": wanted,
        "answer": answer,
        "outlook": outlook,
        "is_deferred": _is_deferred(viewer, wanted),
        "digest": _digest(answer),
        "request_id": secrets.token_hex(12),
        "message": message,
        "objection": objection,
    }
    code = HTTPStatus.CONFLICT if objection else HTTPStatus.OK
    return Content("plan.html", wanted.text(action.title), variables, code)


def _refusal(wanted: _Request, error: ApiError) -> Content:
    title = wanted.text(wanted.action.title)
    variables = {"wanted": wanted, "fault": error.fault}
    return Content("refused.html", title, variables, http_status(error.fault))


def _digest(answer: Mapping[str, Any]) -> str:
    shown = json.dumps([answer["summary"], answer["plan"]])
    return hashlib.sha256(shown.encode()).hexdigest()[:32]
