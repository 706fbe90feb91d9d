"""Run `clusterctl` from an Ansible module and return its JSON output or error."""

from __future__ import annotations

import json
import re

from ansible.module_utils.basic import AnsibleModule

DONE, DIFFERS = 0, 10
ARGUMENTS = {
    "clusterctl": {"type": "path", "default": "clusterctl"},
}
"""Arguments common to all modules."""
SEARCH_PATH = ["/usr/local/bin", "/opt/clusterd/bin"]
"""Where pip installations have `clusterctl`; sudo's PATH may lack both."""
_HARMLESS = r"[a-z\d_.:/-]+|[\w:]+:\w+"
"""What a diagnostic may quote from its line: a name, a number, a path or an agent."""
_WITHOUT_VALUE = {
    "warning[C153]": (r".*", "the value of a parameter may be wrong"),
    "warning[C181]": (
        r"(resource .*? on [^:]*): .*",
        r"\1 (`clusterctl config validate` shows the cause)",
    ),
}
"""Patterns and replacements for the warnings that can quote a parameter's value.

A third-party agent may not have marked a secret as private.
"""


def call(module: AnsibleModule, *words: str, stdin: str | None = None) -> dict:
    """Run `clusterctl WORDS -o json`; return its output, or fail the task."""
    document, failure = attempt(module, *words, stdin=stdin)
    if failure:
        module.fail_json(**failure)
    return document


def attempt(
    module: AnsibleModule, *words: str, stdin: str | None = None
) -> tuple[dict, dict]:
    """Return the output, and the arguments of `fail_json` if the command has failed."""
    program = module.get_bin_path(
        module.params["clusterctl"], required=True, opt_dirs=SEARCH_PATH
    )
    code, out, err = module.run_command([program, *words, "-o", "json"], data=stdin)
    try:
        document = json.loads(out)
    except ValueError:
        document = {}
    if document and code in (DONE, DIFFERS):
        return document, {}
    message, changed = failure_message(document, err), bool(document.get("changed"))
    return document, {"msg": message, "rc": code, "changed": changed}


def failure_message(document: dict, err: str) -> str:
    """Return the error without the configuration's text, which may hold secrets."""
    found = document.get("diagnostics", ())
    lines = [diagnostic_line(each) for each in found if each["severity"] == "error"]
    if error := document.get("error"):
        lines = lines or [_with_hint(error["text"], error["hint"])]
    elif document.get("settled"):
        lines = ["the change is committed, but an operation has failed"]
    text = "\n".join(lines) or err.strip() or "clusterctl did not print JSON"
    return re.sub(r"(?m)^ *\d* \|.*\n?", "", text)


def diagnostic_line(diagnostic: dict) -> str:
    """Return a diagnostic of the configuration, without the line that it is about."""
    kind, line = f"{diagnostic['severity']}[{diagnostic['code']}]", diagnostic["line"]
    message = diagnostic["message"]
    if kind in _WITHOUT_VALUE:
        message = re.sub(*_WITHOUT_VALUE[kind], message, count=1, flags=re.DOTALL)
    excerpt = diagnostic.get("excerpt") or ""
    for quoted in re.findall("`([^`]+)`", message):
        # A long value is quoted only in part.
        if quoted[:20] in excerpt and not re.fullmatch(_HARMLESS, quoted):
            message = message.replace(f"`{quoted}`", "`***`")
    return _with_hint(f"{kind}: line {line}: {message}", diagnostic["hint"])


def _with_hint(text: str, hint: str | None) -> str:
    return f"{text}; hint: {hint}" if hint else text


def waiting(seconds: int) -> list[str]:
    """Return the `--wait` or `--no-wait` option."""
    return [f"--wait={seconds}s"] if seconds else ["--no-wait"]
