"""Deliver one alert to a URL, a command or mail addresses.

No error message contains a URL or a command, because they may be secrets.
"""

import json
import re
import shlex
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, cast

from clusterd.state.documents import HistoryDocument
from clusterd.views.alerts.messages import (
    DELIVERY_TIMEOUT,
    FAILOVER,
    PROBLEM,
    RESOLVED,
    AlertDocument,
    headline,
    mail_addresses,
    parameter_of,
)
from clusterd.views.legacy_text import entry_operation

if TYPE_CHECKING:
    from email.message import EmailMessage

_NODES = {"node-online": "member", "node-lost": "lost"}
_FENCING = ("fencing", "fenced", "fencing-failed", "self-reset")
_SUBJECT_MAX = 200


def deliver(alert: AlertDocument, target: str, params: Mapping[str, str]) -> str:
    """Send to one of `targets_of(params)`; return the error, or "" on success."""
    try:
        if parameter_of(target) == "mail_to":
            return _mail(alert, params, target.partition(".")[2])
        return {"url": _post, "command": _run}[target](alert, params)
    except subprocess.TimeoutExpired:
        return f"the command did not end in {DELIVERY_TIMEOUT:g} s"
    except OSError as error:
        cause = getattr(error, "reason", error)
        return str(getattr(cause, "strerror", None) or cause)
    except ValueError as error:
        return f"invalid `{target}` ({type(error).__name__})"


def _post(alert: AlertDocument, params: Mapping[str, str]) -> str:
    import base64  # noqa: PLC0415  # Each target needs other slow imports.
    import http.client  # noqa: PLC0415
    import urllib.request  # noqa: PLC0415
    from urllib.parse import unquote_to_bytes, urlsplit  # noqa: PLC0415

    from clusterd.ocf.http_check import Trust  # noqa: PLC0415

    head = {"Content-Type": "application/json", "User-Agent": "clusterd"}
    parts = urlsplit(url := params["url"])
    if parts.username is not None:
        login = unquote_to_bytes(f"{parts.username}:{parts.password or ''}")
        head["Authorization"] = f"Basic {base64.b64encode(login).decode()}"
        url = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
    request = urllib.request.Request(url, json.dumps(alert).encode(), head)  # noqa: S310  # The agent checks it.
    try:
        trust = Trust(ca_file=params.get("ca_file", ""))
        context = trust.context() if parts.scheme == "https" else None
    except ValueError as error:
        return f"cannot load `ca_file` {error}"

    class NoRedirects(urllib.request.HTTPRedirectHandler):
        def redirect_request(self, *_: object, **__: object) -> None:
            """Follow none: urllib would send a GET without the alert."""

    try:
        https = urllib.request.HTTPSHandler(context=context)
        opener = urllib.request.build_opener(NoRedirects, https)
        opener.open(request, timeout=DELIVERY_TIMEOUT).close()
    except urllib.request.HTTPError as error:
        error.close()
        if error.code == http.client.SEE_OTHER:  # The request has been processed.
            return ""
        return f"HTTP status {error.code}" + "; correct the URL" * (error.code < 400)
    except http.client.HTTPException as error:
        return f"HTTP request failed ({type(error).__name__})"
    return ""


def _run(alert: AlertDocument, params: Mapping[str, str]) -> str:
    status = subprocess.run(  # noqa: S603  # Configured by the administrator.
        shlex.split(params["command"]),
        input=json.dumps(alert).encode(),
        env={
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "LC_ALL": "C",
            "CRM_alert_recipient": params.get("recipient", ""),
            **alert_environment(alert),
        },
        timeout=DELIVERY_TIMEOUT,
        check=False,
    ).returncode
    return f"the command exited with status {status}" if status else ""


def _mail(alert: AlertDocument, params: Mapping[str, str], number: str) -> str:
    """Send to the address with this number, or without one to all addresses."""
    import smtplib  # noqa: PLC0415  # See `_post`.
    import socket  # noqa: PLC0415
    from urllib.parse import urlsplit  # noqa: PLC0415

    host = socket.gethostname()  # A DNS lookup may hang when the network has failed.
    recipients = mail_addresses(params)
    recipients = recipients[int(number) - 1 :][:1] if number else recipients
    mail = _compose(alert, params, host)
    server = urlsplit(f"//{params.get('smtp_server') or 'localhost'}")
    address = server.hostname or "", server.port or smtplib.SMTP_PORT
    try:
        with closing(smtplib.SMTP(*address, host, DELIVERY_TIMEOUT)) as connection:
            if "." not in host and connection.sock is not None:
                # A greeting needs a qualified name or an address (RFC 5321, 4.1.4).
                own = connection.sock.getsockname()[0].partition("%")[0]
                connection.local_hostname = f"[{'IPv6:' * (':' in own)}{own}]"
            refused = connection.send_message(mail, to_addrs=recipients)
            with suppress(OSError):  # The server has the mail.
                connection.quit()
    except smtplib.SMTPRecipientsRefused as error:
        refused = error.recipients
    except smtplib.SMTPResponseException as error:
        reply = _reply(error.smtp_code, error.smtp_error)
        if isinstance(error, smtplib.SMTPSenderRefused):
            return f"the mail server refused the sender in `mail_from`: {reply}"
        return f"the mail server replied {reply}"
    return "; ".join(
        f"the mail server refused {name}: {_reply(*reply)}"
        for name, reply in refused.items()
    )


def _reply(code: int, text: bytes | str) -> str:
    decoded = text if isinstance(text, str) else text.decode(errors="replace")
    return _one_line(f"{code} {decoded}")


def _one_line(text: str) -> str:
    return " ".join(_printable(text).split())


def _printable(text: str) -> str:
    """Remove a terminal's colour codes, and replace other control characters."""
    plain = re.sub(r"\x1b\[[0-9;]*m", "", text)
    return "".join(each if each.isprintable() else " " for each in plain)


def _compose(
    alert: AlertDocument, params: Mapping[str, str], host: str
) -> "EmailMessage":
    from email.message import EmailMessage  # noqa: PLC0415  # See `_post`.
    from email.utils import formatdate, make_msgid  # noqa: PLC0415

    mail = EmailMessage()
    mail["From"] = params.get("mail_from") or f"clusterd@{host}"
    mail["To"] = ", ".join(mail_addresses(params))
    mail["Subject"] = _one_line(f"[{alert['cluster']}] {alert['text']}")[:_SUBJECT_MAX]
    mail["Date"] = formatdate(localtime=True)
    mail["Message-ID"] = make_msgid(domain=host)
    mail["Auto-Submitted"] = "auto-generated"
    mail.set_content(_mail_text(alert), cte="quoted-printable")
    return mail


def _mail_text(alert: AlertDocument) -> str:
    alerts = [alert, *alert.get("more", ())]
    lines = []
    for each in sorted(alerts, key=lambda each: each["at_wall"]):
        when = time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(each["at_wall"]))
        lines += [f"{when} {each['node']}".rstrip(), *_details(each), ""]
    if unlisted := alert.get("count", 1) - len(alerts):
        lines.append(f"{unlisted} more: see clusterctl status and clusterctl history")
    return "\n".join(map(_printable, lines))


def _details(alert: AlertDocument) -> Iterator[str]:
    if alert["kind"] == PROBLEM and (incident := alert.get("incident")):
        for problem in incident["problems"]:
            yield headline(problem)
            if problem["next"]:
                yield f"  next: {problem['next']}"
        yield from (f"failover: {each}" for each in incident["failovers"])
        return
    yield alert["text"]
    if alert["cause"] not in alert["text"]:
        yield f"cause: {alert['cause']}"
    if alert["kind"] == PROBLEM and alert["problem"]["next"]:
        yield f"next: {alert['problem']['next']}"


def alert_environment(
    event: Mapping[str, Any], prefix: str = "CRM_alert_"
) -> dict[str, str]:
    """Return the environment variables that Pacemaker's alert agents expect."""
    kind, wall = event["kind"], event["at_wall"]
    found = {
        "kind": "node",
        "node": event["node"],
        "node_sequence": event.get("index", 0),
        "desc": event["text"],
        "timestamp": time.strftime("%H:%M:%S", time.localtime(wall)),
        "timestamp_epoch": int(wall),
        "timestamp_usec": int(wall % 1 * 1e6),
        "version": "2.1.5",
    }
    if kind in _NODES:
        found["desc"] = _NODES[kind]
    elif kind in _FENCING:
        found |= {"kind": "fencing", "task": kind, "rc": int(kind == "fencing-failed")}
    elif kind in (PROBLEM, RESOLVED, FAILOVER, "repaired"):
        found |= {"task": kind, "rc": int(kind == PROBLEM)}
        if event["resource"]:
            found |= {"kind": "resource", "rsc": event["resource"]}
    elif event["resource"]:
        request = kind.removesuffix("-ended").removesuffix("-halted")
        task = entry_operation(cast("HistoryDocument", event)) or request
        failed = kind in ("failed", "notification-failed")
        found |= {"kind": "resource", "rsc": event["resource"], "task": task}
        found |= {"rc": int(failed), "desc": event["cause"] if failed else "ok"}
    if found["kind"] == "resource":  # The history has no interval or expected code.
        found |= {"interval": 0, "target_rc": 0, "status": 0}
        found["exec_time"] = round(1000 * event.get("duration", 0))
    elif found["kind"] == "node":
        found["nodeid"] = 0
    if "count" in event:
        found["desc"] = event["text"]
    return {f"{prefix}{name}": str(value) for name, value in found.items()}
