"""Run `clusterctl` from an Ansible module and return its JSON output or error."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from ansible.module_utils.basic import AnsibleModule

DONE, DIFFERS = 0, 10
ARGUMENTS = {
    "clusterctl": {"type": "path", "default": "clusterctl"},
}
"""Arguments common to all modules."""
SEARCH_PATH = ["/usr/local/bin", "/opt/clusterd/bin"]
"""Where pip installations have `clusterctl`; sudo's PATH may lack both."""
_WRONG_TYPE = "warning[C153]"
"""It quotes the value, which a third-party agent may not have marked as private."""


def call(module: AnsibleModule, *words: str, stdin: str | None = None) -> dict:
    """Run `clusterctl WORDS -o json`; return its output, or fail the task."""
    code, document, err = _run(module, words, stdin)
    if code not in (DONE, DIFFERS):
        _fail(module, code, document or {}, err)
    if document is None:
        module.fail_json(msg="clusterctl did not print JSON", rc=code)
    return document


def _fail(module: AnsibleModule, code: int, document: dict, err: str) -> None:
    """Fail the task without showing `document`, which may have parameter values."""
    if document.get("settled"):
        problems = (_run(module, ["status"], None)[1] or {}).get("problems", ())
        lines = ["the change is committed, but an operation has failed"]
        lines += [f"{each['text']}; next: {each['next']}" for each in problems]
        module.fail_json(msg="\n".join(lines), rc=code, changed=document["changed"])
    module.fail_json(msg=failure_message(document, err), rc=code)


def _run(
    module: AnsibleModule, words: Sequence[str], stdin: str | None
) -> tuple[int, dict | None, str]:
    program = module.get_bin_path(
        module.params["clusterctl"], required=True, opt_dirs=SEARCH_PATH
    )
    code, out, err = module.run_command([program, *words, "-o", "json"], data=stdin)
    try:
        return code, json.loads(out), err
    except ValueError:
        return code, None, err


def failure_message(document: dict, err: str) -> str:
    """Return the error without quoted configuration lines, which may hold secrets."""
    lines = [diagnostic_line(each) for each in document.get("diagnostics", ())]
    if error := document.get("error"):
        lines = lines or [_with_hint(error["text"], error["hint"])]
    text = "\n".join(lines) or err.strip() or "clusterctl has failed"
    return re.sub(r"(?m)^ *\d* \|.*\n?", "", text)


def diagnostic_line(diagnostic: dict) -> str:
    """Return a diagnostic of the configuration, without the line that it is about."""
    kind, line = f"{diagnostic['severity']}[{diagnostic['code']}]", diagnostic["line"]
    message = diagnostic["message"]
    if kind == _WRONG_TYPE:
        message = "a parameter does not have the type that its agent declares"
    return _with_hint(f"{kind}: line {line}: {message}", diagnostic["hint"])


def _with_hint(text: str, hint: str | None) -> str:
    return f"{text}; hint: {hint}" if hint else text


def waiting(seconds: int) -> list[str]:
    """Return the `--wait` or `--no-wait` option."""
    return [f"--wait={seconds}s"] if seconds else ["--no-wait"]
