"""Parse a load balancer's routing rules, which choose a backend pool per request."""

import re
from collections.abc import Callable, Collection, Iterator
from functools import partial

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.values import (
    read_host,
    read_line,
    read_path,
    read_redirect_status,
    read_regex,
    read_subject_field,
    read_token,
    read_url,
    read_url_prefix,
)
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import MATCH, PORT_MAX, ROUTE
from clusterd.config.values import InvalidValueError
from clusterd.config.yaml_tree import MappingNode, SequenceNode
from clusterd.model.load_balancer import (
    MatchField,
    MatchTest,
    RedirectKind,
    Route,
    RouteMatch,
)

MATCHES_MAX = 16
"""Conditions of one route; an HAProxy line has at most 64 words."""

_SEPARATORS = {
    MatchField.HEADER: ":",
    MatchField.COOKIE: "=",
    MatchField.CLIENT_SUBJECT: "=",
}
"""The fields that have a name, and what follows the name in the short form."""
_HTTPS = re.compile("https(?::([1-9][0-9]{0,4}))?")


def default_test(field: MatchField) -> MatchTest:
    """Return the test of a condition that names none."""
    return MatchTest.STARTS_WITH if field is MatchField.PATH else MatchTest.EQUALS


def read_pool_name(entry: MappingReader, pools: Collection[str]) -> str:
    """Resolve the key `pool`; return "" if it is absent or invalid."""
    name = entry.name("pool")
    if name is not None and name not in pools:
        message, at = f"unknown pool `{name}`", entry.value_span("pool")
        if pools:
            entry.report.unknown_name(
                Code.BAD_VALUE, message, at, name=name, known=pools
            )
        else:
            entry.report.error(Code.BAD_VALUE, message, at, "define it under `pools`")
        return ""
    return name or ""


def read_routes(listener: MappingReader, pools: Collection[str]) -> tuple[Route, ...]:
    """Read `routes`, and report those that an earlier one makes unreachable."""
    routes: list[Route] = []
    lines: dict[tuple[RouteMatch, ...], int] = {}
    for entry in listener.mappings("routes", ROUTE):
        errors = entry.report.error_count
        action = entry.exactly_one(("pool", "redirect", "redirect-prefix", "reject"))
        if action in ("pool", "reject"):
            entry.refuse(("redirect-status",), f"`{action}`", "remove this key")
        if not listener.has("client-tls"):
            keys = ("client-subject", "client-certificate")
            hint = "add `client-tls: {ca: secret:NAME}` to the listener"
            entry.refuse(keys, "a listener that asks for no certificate", hint)
        kind, target = _redirect(entry)
        route = Route(
            matches=tuple(_matches(entry)),
            pool=read_pool_name(entry, pools),
            redirect=target,
            reject=entry.maybe_integer("reject") or 0,
            redirect_kind=kind,
            redirect_status=entry.parsed("redirect-status", read_redirect_status) or 0,
        )
        routes.append(route)
        if len(route.matches) > MATCHES_MAX:
            message = f"a route can have at most {MATCHES_MAX} conditions"
            entry.report.error(Code.TOO_LARGE, message, entry.span)
        if entry.report.error_count > errors or not entry.is_valid:
            continue
        if earlier := lines.get(()) or lines.get(route.matches):
            entry.report.error(
                Code.NO_EFFECT,
                f"the route at line {earlier} gets all requests that this one matches",
                entry.span,
                "the first matching route applies; reorder the two, or remove one",
            )
        lines.setdefault(route.matches, entry.span.line)
        if not route.matches and (listener.has("pool") or listener.has("members")):
            entry.report.error(
                Code.NO_EFFECT,
                "a route without conditions gets all requests, so the listener's pool"
                " would get none",
                entry.span,
                "add a condition, or remove the listener's `pool` or `members`",
            )
    return tuple(routes)


def _redirect(route: MappingReader) -> tuple[RedirectKind, str]:
    if prefix := route.parsed("redirect-prefix", read_url_prefix):
        return RedirectKind.PREFIX, prefix
    return route.parsed("redirect", _read_redirect) or (RedirectKind.URL, "")


def _read_redirect(text: str) -> tuple[RedirectKind, str]:
    found = _HTTPS.fullmatch(text)
    if found and int(found[1] or 0) <= PORT_MAX:
        return RedirectKind.HTTPS, text.removesuffix(":443")
    return RedirectKind.URL, read_url(text)


def _matches(route: MappingReader) -> Iterator[RouteMatch]:
    for field in MatchField:
        key = field.value
        if field is MatchField.CLIENT_CERTIFICATE:
            if (wanted := route.maybe_flag(key)) is not None:
                test = default_test(field)
                yield RouteMatch(field=field, test=test, value="", invert=not wanted)
            continue
        # A list of plain values reads like alternatives, but all conditions must hold.
        written = route.node(key)
        items = written.items if isinstance(written, SequenceNode) else ()
        is_plain = not all(isinstance(each, MappingNode) for each in items)
        if field not in _SEPARATORS and is_plain:
            route.report.error(
                Code.BAD_VALUE,
                f"`{key}` takes one condition, not a list",
                route.key_span(key),
                f"write one route per {key}, or use `test: regex`",
            )
            continue
        for node, path in route.one_or_more(key, f"set a value, or remove `{key}`"):
            if isinstance(node, MappingNode):
                match = _long_form(
                    field, MappingReader(node, MATCH, path, route.report)
                )
            else:
                match = route.parsed_item(key, node, partial(_short_form, field))
            if match is not None:
                yield match


def _short_form(field: MatchField, text: str) -> RouteMatch:
    name, value, test = "", read_line(text), default_test(field)
    if field in _SEPARATORS:
        name, _, value = (each.strip() for each in text.partition(_SEPARATORS[field]))
        if not name or not value:
            form = '"NAME: VALUE"' if field is MatchField.HEADER else "NAME=VALUE"
            raise InvalidValueError(
                f"the {field.value} needs a name and a value",
                f"write `{form}` or `{{name: NAME, value: VALUE}}`",
            )
        name_reader(field)(name)
    value = value_reader(field, test)(value)
    return RouteMatch(field=field, test=test, name=name, value=value)


def _long_form(field: MatchField, entry: MappingReader) -> RouteMatch | None:
    if field not in _SEPARATORS:
        entry.refuse(("name",), f"a {field.value}", "remove `name`")
    elif not entry.has("name"):
        entry.report_missing("name")
    test = entry.maybe_word("test", MatchTest)
    if test is None:  # After an invalid test, accept any value.
        test = MatchTest.CONTAINS if entry.has("test") else default_test(field)
    name = entry.parsed("name", name_reader(field)) or ""
    value = entry.parsed("value", value_reader(field, test))
    invert = entry.flag("invert")
    if value is None:
        return None
    return RouteMatch(field=field, test=test, name=name, value=value, invert=invert)


def name_reader(field: MatchField) -> Callable[[str], str]:
    """Return the function that reads the name of such a condition."""
    return read_subject_field if field is MatchField.CLIENT_SUBJECT else read_token


def value_reader(field: MatchField, test: MatchTest) -> Callable[[str], str]:
    """Return the function that reads the value of such a condition."""
    if test is MatchTest.REGEX:
        return read_regex
    if field is MatchField.HOST and test is MatchTest.EQUALS:
        return read_host
    if field is MatchField.PATH and test in (MatchTest.EQUALS, MatchTest.STARTS_WITH):
        return _read_route_path
    return read_line


def _read_route_path(text: str) -> str:
    if "?" in read_path(text):
        raise InvalidValueError(
            "a route's path cannot have a query", "remove `?` and the text after it"
        )
    if text.endswith("*"):
        raise InvalidValueError(
            "`*` is not a wildcard",
            "remove the `*`: `path` matches a prefix by default",
        )
    return text
