"""Recognize the format of the files given to `config import`, and convert them."""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from clusterd.cli.cib_files import read_cib_file
from clusterd.cli.crmsh import import_crm_text
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.cli.keepalived_files import find_import_environment, find_includes
from clusterd.cli.session import Session
from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.crm_text import CrmTextError, decode, is_crm_text
from clusterd.config.cib.errors import CibError
from clusterd.config.cib.other_inputs import describe_listing, describe_other_input
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.import_report import ImportNote
from clusterd.config.keepalived.convert import import_keepalived
from clusterd.config.keepalived.hosts import HostFile, ImportEnvironment
from clusterd.config.keepalived.source import KeepalivedError, is_keepalived
from clusterd.config.writer import write
from clusterd.model.names import is_valid_name

_UNKNOWN_FORMAT = (
    "this is neither a CIB, the output of `crm configure show`, nor a keepalived.conf"
    " with a `vrrp_instance` or `virtual_server`"
)
_XML = re.compile(r"\A\s*<|<(?:\?xml|cib)\s")
"""A CIB can follow a shell prompt; the XML parser then names that line."""
_RECOGNIZED_MAX = 100_000
"""Bytes in which the kind of an unreadable file is sought."""
_PROXY_CONFIGURATION = re.compile(
    rb"^[ \t]*(?:(?:frontend|backend|listen) +[\w.:-]+[^;\n]*$"
    rb"|(?:http|stream|server|events|upstream +\S+)[ \t]*\{)",
    re.MULTILINE,
)
_PRIMITIVE = re.compile(rb"^[ \t]*<?primitive\s", re.MULTILINE)
"""A continuation line of crm text can begin with a resource named `frontend`."""
_STAYS = (
    "this configures HAProxy or nginx. It needs no import and stays as it is; see"
    " docs/howto/import-keepalived.md#haproxy-and-nginx"
)


class UnreadableInputError(Exception):
    """The input cannot be converted; the message gives the places and reasons."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Converted:
    """The YAML text of an import, and its report."""

    name: str
    """What the report calls the input."""
    text: str
    notes: tuple[ImportNote, ...]
    errors: tuple[Diagnostic, ...] = ()
    """Loader errors in `text`, which then needs manual correction."""
    apply_options: tuple[str, ...] | None = None
    """The options of `config apply`, if the report should name that command."""


def convert_files(
    arguments: Sequence[str],
    session: Session,
    master: str,
    hosts: int,
    *,
    is_offline: bool,
) -> Converted:
    """Convert each [NODE=]FILE. Raises CommandLineError or UnreadableInputError."""
    if sum(each == "-" or each.endswith("=-") for each in arguments) > 1:
        raise CommandLineError("stdin can be given only once")
    files = [_read(each) for each in arguments]
    others = [each for each in files if not is_keepalived(each.data)]
    if not others:
        environment = find_import_environment(session, is_offline=is_offline)
        return _convert_keepalived(
            files, replace(environment, master=master, hosts=hosts)
        )
    for each in others:
        is_pacemaker = b"<" in each.data[:100] or _PRIMITIVE.search(each.data)
        if not is_pacemaker and _PROXY_CONFIGURATION.search(each.data):
            raise UnreadableInputError(f"{each.name}: error: {_STAYS}")
    if master or hosts:
        option = "--master" if master else "--hosts"
        raise CommandLineError(f"{option} is only for a keepalived.conf")
    if len(files) > 1 or files[0].node:
        raise CommandLineError(
            f"{others[0].name} is not a keepalived.conf; only those can be given for"
            " each host"
        )
    return _convert_pacemaker(files[0].name, files[0].data)


def _read(argument: str) -> HostFile:
    node, _, path = argument.partition("=")
    if not (path and is_valid_name(node)) or os.path.lexists(argument):
        node, path = "", argument
    name = "<stdin>" if path == "-" else path
    with file_errors(name):
        return HostFile(name, read_cib_file(path), node)


def _convert_keepalived(
    files: Sequence[HostFile], environment: ImportEnvironment
) -> Converted:
    try:
        imported = import_keepalived(files, environment, find_includes)
    except KeepalivedError as error:
        raise UnreadableInputError(str(error)) from None
    variables = imported.variables.items()
    return Converted(
        name=", ".join(dict.fromkeys(each.name for each in files)),
        text=imported.text,
        notes=imported.report,
        errors=imported.errors,
        apply_options=tuple(w for k, v in variables for w in ("--var", f"{k}={v}")),
    )


def _convert_pacemaker(name: str, data: bytes) -> Converted:
    try:
        if is_crm_text(data):
            imported = import_crm_text(data, name)
        else:
            imported = import_cib(data, file=name)
    except CrmTextError as error:
        if advice := describe_listing(decode(data[:_RECOGNIZED_MAX], "replace")):
            raise UnreadableInputError(f"{name}: error: {advice}") from None
        place = f"{name}:{error.line}" if error.line else name
        raise UnreadableInputError(f"{place}: error: {error}") from None
    except CibError as error:
        text = decode(data[:_RECOGNIZED_MAX], "replace")
        if _XML.search(text) or is_crm_text(data):
            raise UnreadableInputError(str(error)) from None
        advice = describe_other_input(text) or _UNKNOWN_FORMAT
        raise UnreadableInputError(f"{name}: error: {advice}") from None
    return Converted(
        name=name,
        text=write(imported.configuration),
        notes=imported.report,
        errors=imported.errors,
    )
