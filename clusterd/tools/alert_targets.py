"""Deliver one alert to a URL, a command or mail addresses.

No error message contains a URL or a command, because they may be secrets.
"""

import json
import shlex
import subprocess
import sys
import time
from collections.abc import Mapping
from typing import Any, cast

from clusterd.state.documents import HistoryDocument
from clusterd.views.alerts.messages import (
    DELIVERY_TIMEOUT,
    FAILOVER,
    PROBLEM,
    RESOLVED,
    AlertDocument,
)
from clusterd.views.legacy_text import entry_operation

_NODES = {"node-online": "member", "node-lost": "lost"}
_FENCING = ("fencing", "fenced", "fencing-failed", "self-reset")
_SUBJECT_MAX = 200


def deliver(alert: AlertDocument, target: str, params: Mapping[str, str]) -> str:
    """Send to the agent's parameter `target`; return the error, or "" on success."""
    try:
        return {"url": _post, "command": _run, "mail_to": _mail}[target](alert, params)
    except subprocess.TimeoutExpired:
        return f"the command did not end in {DELIVERY_TIMEOUT:g} s"
    except OSError as error:
        cause = getattr(error, "reason", error)
        return str(getattr(cause, "strerror", None) or cause)
    except ValueError as error:
        return f"invalid `{target}` ({type(error).__name__})"


def _post(alert: AlertDocument, params: Mapping[str, str]) -> str:
    import http.client  # noqa: PLC0415  # Each target needs other slow imports.
    import urllib.request  # noqa: PLC0415

    head = {"Content-Type": "application/json", "User-Agent": "clusterd"}
    body = json.dumps(alert).encode()
    request = urllib.request.Request(params["url"], body, head)  # noqa: S310  # The agent checks it.

    class NoRedirects(urllib.request.HTTPRedirectHandler):
        def redirect_request(self, *_: object, **__: object) -> None:
            """Follow none: urllib would send a GET without the alert."""

    try:
        opener = urllib.request.build_opener(NoRedirects)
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
            **alert_environment(alert),
        },
        timeout=DELIVERY_TIMEOUT,
        check=False,
    ).returncode
    return f"the command exited with status {status}" if status else ""


def _mail(alert: AlertDocument, params: Mapping[str, str]) -> str:
    import smtplib  # noqa: PLC0415  # See `_post`.
    import socket  # noqa: PLC0415
    from email.message import EmailMessage  # noqa: PLC0415
    from email.utils import formatdate, make_msgid  # noqa: PLC0415
    from urllib.parse import urlsplit  # noqa: PLC0415

    host = socket.gethostname()  # A DNS lookup may hang when the network has failed.
    recipients = params["mail_to"].replace(",", " ").split()
    subject = " ".join(f"[{alert['cluster']}] {alert['text']}".split())
    mail = EmailMessage()
    mail["From"] = params.get("mail_from") or f"clusterd@{host}"
    mail["To"] = ", ".join(recipients)
    mail["Subject"] = subject[:_SUBJECT_MAX]
    mail["Date"] = formatdate(localtime=True)
    mail["Message-ID"] = make_msgid(domain=host)
    mail["Auto-Submitted"] = "auto-generated"
    mail.set_content(_mail_text(alert), cte="quoted-printable")
    server = urlsplit(f"//{params.get('smtp_server') or 'localhost'}")
    address = server.hostname or "", server.port or smtplib.SMTP_PORT
    with smtplib.SMTP(*address, host, DELIVERY_TIMEOUT) as connection:
        refused = connection.send_message(mail, to_addrs=recipients)
    if refused:  # The others have it, and a retry would only repeat it for them.
        print(f"the mail server refused {', '.join(refused)}", file=sys.stderr)  # noqa: T201
    return ""


def _mail_text(alert: AlertDocument) -> str:
    alerts = [alert, *alert.get("more", ())]
    lines = []
    for each in sorted(alerts, key=lambda each: each["at_wall"]):
        when = time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(each["at_wall"]))
        lines += [f"{when} {each['node']}".rstrip(), each["text"]]
        if each["cause"] not in each["text"]:
            lines.append(f"cause: {each['cause']}")
        if each["kind"] == PROBLEM and each["problem"]["next"]:
            lines.append(f"next: {each['problem']['next']}")
        lines.append("")
    if unlisted := alert.get("count", 1) - len(alerts):
        lines.append(f"{unlisted} more: see clusterctl status and clusterctl history")
    return "\n".join(lines)


def alert_environment(
    event: Mapping[str, Any], prefix: str = "CRM_alert_"
) -> dict[str, str]:
    """Return the environment variables that Pacemaker's alert agents expect."""
    kind, wall = event["kind"], event["at_wall"]
    found = {
        "node": event["node"],
        "desc": event["text"],
        "timestamp": time.strftime("%H:%M:%S", time.localtime(wall)),
        "timestamp_epoch": int(wall),
        "version": "2.1.5",
    }
    if kind in _NODES:
        found |= {"kind": "node", "desc": _NODES[kind]}
    elif kind in _FENCING:
        found |= {"kind": "fencing", "rc": int(kind == "fencing-failed")}
    elif kind in (PROBLEM, RESOLVED, FAILOVER, "repaired"):
        found |= {"kind": "node", "task": kind, "rc": int(kind == PROBLEM)}
        if event["resource"]:
            found |= {"kind": "resource", "rsc": event["resource"]}
    elif event["resource"]:
        request = kind.removesuffix("-ended").removesuffix("-halted")
        task = entry_operation(cast("HistoryDocument", event)) or request
        failed = kind in ("failed", "notification-failed")
        found |= {"kind": "resource", "rsc": event["resource"], "task": task}
        found |= {"rc": int(failed), "desc": event["cause"] if failed else "ok"}
    if "count" in event:
        found["desc"] = event["text"]
    return {f"{prefix}{name}": str(value) for name, value in found.items()}
