"""Read the scripts that a keepalived.conf names, for what cannot work without it.

No script is run, and none of its text is reported, because it may have passwords.
"""

import glob
import re
import shlex
from collections.abc import Iterator

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.source import FindFiles
from clusterd.config.keepalived.syntax import Statement
from clusterd.model.executable import format_problem

FILES_MAX = 20
"""Of one command, with those that its scripts call."""

_CHECKS = ("script", "misc_path")
_MEMBER_HOOKS = ("notify_up", "notify_down", "quorum_up", "quorum_down")
_NOTIFY = ("notify", "notify_master", "notify_backup", "notify_fault", "notify_stop")
_SYSTEM_PROGRAM = re.compile(r"(/usr)?/s?bin/[\w+-]+")
_CALLED = re.compile(
    r"(?:^|[;&|(]|\b(?:then|else|do|source|exec|sudo|nohup|\w*sh|python[\d.]*|perl)\s|\.\s)"
    r"""\s*["']?(?=(/[\w./+-]+))"""
)
_CALLED_BESIDE = re.compile(
    r"""(?:[)`}]|\$\w+|(?<![\w./])\.)"?/([\w/+-]+(?:\.(?:\w*sh|py|pl))?)(?![\w./+-])"""
)
"""A path below a computed directory, which is usually that of the calling script."""
_MESSAGE = re.compile(r"""\b(echo|printf|logger)\b(?:"[^"]*"|'[^']*'|[^;&|])*""")
_COMMENT = re.compile(r"(^|\s)#.*")
_ASSIGNMENT = re.compile(r"\s*(?:export |local )?(\w+) ?=(.*)")
_KEEPALIVED = r"\bkeepalived(?:\.service|\.pid)?(?![\w./-])|\bvrrp\.pid\b"
_CONTROLS = re.compile(
    r"\b(?:stop|start|restart)(?![\w./-])|--now\b"
    r"|\b(?:p?kill|killall)\b(?!\s+-(?:0|s\s*0|(?:SIG)?(?:HUP|USR\d))\b)"
)
_QUERIES = re.compile(r"\b(?:is-active|status|pidof|pgrep|ps)\s|\sstatus\b|\s-0\s")


class ScriptReader:
    """Reports the scripts of one host that control keepalived or cannot be executed."""

    def __init__(self, find: FindFiles, report: ImportReport) -> None:
        self._find = find
        self._report = report

    def report_all(self, root: Statement) -> None:
        """Report on every script, except those of checks that nothing tracks."""
        for block in root.children:
            if block.keyword != "vrrp_script" or block.is_used:
                for each in block.walk():
                    if each.keyword in (*_CHECKS, *_NOTIFY, *_MEMBER_HOOKS):
                        self._report_on(each)

    def controls_keepalived(self, statement: Statement) -> bool:
        """Tell whether the command of a statement stops or starts keepalived."""
        return any(self._lines_with(_CONTROLS, statement))

    def _report_on(self, statement: Statement) -> None:
        keyword, report = statement.keyword, self._report
        if places := self._places_with(_CONTROLS, statement):
            report.refused(
                statement.place,
                f"`{keyword}` stops or starts keepalived in {places}, which"
                f" no longer moves the address; {_remedy(keyword)}",
            )
        elif keyword == "script" and (places := self._places_with(_QUERIES, statement)):
            report.refused(
                statement.place,
                f"`script` tests whether keepalived runs in {places}, so it would fail"
                " on every node; remove that test",
            )
        program = _program(statement.name)
        if not program.startswith("/"):
            return
        found = self._read(program, statement.place)
        if found is None:
            if not _SYSTEM_PROGRAM.fullmatch(program):
                report.review(
                    statement.place,
                    f"`{program}` could not be read here; it must be executable on"
                    " every node, and must not stop or start keepalived",
                )
        elif keyword in ("script", *_NOTIFY) and format_problem(found[1]):
            report.refused(
                statement.place,
                f"`{program}` cannot be executed, because it does not begin with a"
                " valid `#!` line; correct that on every node",
            )

    def _places_with(self, verbs: re.Pattern[str], statement: Statement) -> str:
        return ", ".join(
            f"{e.file}:{e.line}" for e in self._lines_with(verbs, statement)
        )

    def _lines_with(
        self, verbs: re.Pattern[str], statement: Statement
    ) -> Iterator[Place]:
        if any(_numbers_with(verbs, statement.name)):
            yield statement.place
        paths = list(dict.fromkeys(_CALLED.findall(statement.name)))
        for path in paths:  # It grows by the scripts that these call.
            if path.endswith("init.d/keepalived"):  # Its caller's argument decides.
                continue
            found = self._read(path, statement.place)
            if found is None or b"\0" in found[1][:1000]:
                continue
            text = found[1].decode(errors="replace")
            yield from (Place(found[0], each) for each in _numbers_with(verbs, text))
            directory, called = path.rpartition("/")[0], []
            for line in _code_lines(text):
                called += _CALLED.findall(line)
                called += [f"{directory}/{e}" for e in _CALLED_BESIDE.findall(line)]
            new = [each for each in dict.fromkeys(called) if each not in paths]
            paths += new[: max(0, FILES_MAX - len(paths))]

    def _read(self, path: str, place: Place) -> tuple[str, bytes] | None:
        return next(iter(self._find(glob.escape(path), place.file)), None)


def _remedy(keyword: str) -> str:
    if keyword == "script":
        return "write `exit 1` there instead. The result requires this check to pass"
    if keyword in _NOTIFY:
        return "remove that command"
    return "test the service in a `vrrp_script` that exits with 1, and import again"


def _program(command: str) -> str:
    try:
        return next(iter(shlex.split(command)), "")
    except ValueError:
        return ""


def _code_lines(text: str) -> list[str]:
    return [_MESSAGE.sub("", _COMMENT.sub("", each)) for each in text.split("\n")]


def _numbers_with(verbs: re.Pattern[str], text: str) -> Iterator[int]:
    """Yield the lines on which one command names keepalived and one of the verbs."""
    names = [_KEEPALIVED]
    for number, line in enumerate(_code_lines(text), start=1):
        subject = re.compile("|".join(names))
        commands = re.split(r";|&&|\|\|", line)
        if any(subject.search(e) and verbs.search(e) for e in commands):
            yield number
        elif (found := _ASSIGNMENT.match(line)) and subject.search(found[2]):
            names = [*names[:FILES_MAX], rf"\$\{{?{found[1]}\b"]
