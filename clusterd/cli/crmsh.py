"""Convert the text of `crm configure show` with crmsh, in a temporary CIB file."""

import os
import re
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from clusterd.config.cib.convert import ImportResult, import_cib
from clusterd.config.cib.crm_text import (
    CrmTextError,
    Statement,
    crmsh_input,
    read_statements,
    source_lines,
)
from clusterd.config.cib.document import parse

TIMEOUT = 600
"""Seconds. crmsh reads the metadata of every agent."""

_OPTIONS = (
    *("-o", "core.user="),  # Otherwise crm.conf can put sudo before each command.
    *("-o", "core.wait=no"),
    *("-o", "core.check_frequency=never"),  # `config apply` checks the parameters.
)
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_IRRELEVANT = re.compile(r"got no meta-data|\(unpack_resources\)|crm_verify: ")
"""Errors about agents missing on this machine, or about fencing without a device."""


def import_crm_text(data: bytes, file: str) -> ImportResult:
    """Import the text, and report by its lines. Raises CrmTextError or CibError."""
    statements = read_statements(data)
    cib = _run_crmsh(crmsh_input(statements))
    name = f"{file} (as converted by crmsh)"
    lines = source_lines(statements, parse(cib, name).root)
    imported = import_cib(cib, file=name)
    notes = (replace(each, line=lines.get(each.line, 0)) for each in imported.report)
    return replace(imported, report=tuple(sorted(notes, key=lambda each: each.line)))


def _run_crmsh(statements: Sequence[Statement]) -> bytes:
    """Return the CIB that crmsh makes of the statements."""
    path = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
    crm, cibadmin = (shutil.which(each, path=path) for each in ("crm", "cibadmin"))
    if crm is None or cibadmin is None:
        raise CrmTextError(
            0,
            "this is crmsh syntax, which needs crmsh and Pacemaker's cibadmin; install"
            " them, or import the output of `cibadmin --query` from a cluster node",
        )
    with TemporaryDirectory(prefix="clusterd-import-") as directory:
        cib, source = Path(directory, "cib.xml"), Path(directory, "input.crm")
        text = "".join(" ".join(each.words) + "\n" for each in statements)
        # crmsh 4.4 turns `é` into the six characters `&#233;`, so it gets only ASCII.
        text = re.sub("[^\0-\x7f]", lambda each: f"_clusterd_u{ord(each[0])}_", text)
        source.write_text(text, encoding="ascii")
        # With CIB_file, Pacemaker's tools use that file and never connect to a cluster.
        environment = {"PATH": path, "LC_ALL": "C.UTF-8", "CIB_file": str(cib)}
        environment |= {"HOME": directory, "TMPDIR": directory}
        done = _run([cibadmin, "--empty"], environment)
        if done.returncode == 0:
            cib.write_text(done.stdout, encoding="utf-8")
            load = ["configure", "load", "replace", source.name]
            done = _run([crm, *_OPTIONS, "--force", *load], environment)
        output = _COLOUR.sub("", done.stdout + done.stderr).splitlines()
        errors = [
            each.removeprefix("ERROR:").strip()
            for each in output
            if each.startswith("ERROR:") and not _IRRELEVANT.search(each)
        ]
        # crmsh succeeds after dropping, for example, a group's unknown member. Errors
        # that begin with a function name are crm_verify's, and drop nothing.
        if done.returncode != 0 or any(not each.startswith("(") for each in errors):
            raise _failure(errors or output[-1:], statements)
        return re.sub(rb"_clusterd_u([0-9]+)_", rb"&#\1;", cib.read_bytes())


def _run(
    argv: list[str], environment: dict[str, str]
) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(  # noqa: S603  # No shell, and no word from the input.
            argv,
            env=environment,
            cwd=environment["HOME"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=TIMEOUT,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CrmTextError(0, f"cannot run {argv[0]}: {error}") from None


def _failure(errors: list[str], statements: Sequence[Statement]) -> CrmTextError:
    """Describe crmsh's first errors, at the line in the user's file."""
    numbered = (re.fullmatch(r"([0-9]+): (.*)", each) for each in errors)
    if (first := next(filter(None, numbered), None)) and int(first[1]) <= len(
        statements
    ):
        # The rest of a syntax error repeats the statement, with any passwords.
        cause = first[2].partition(" parsing '")[0]
        return CrmTextError(statements[int(first[1]) - 1].line, f"crmsh: {cause}")
    text = "\n  ".join(["crmsh failed:", *errors[:10]])
    if "Permission denied" in text:
        text += "\nhint: crmsh needs root or the group haclient"
    return CrmTextError(0, text)
