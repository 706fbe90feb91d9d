"""Read the scripts that a keepalived.conf names, for what cannot work without it.

No script is run, and none of its text is reported, because it may have passwords.
A script is refused only if it certainly misbehaves; a suspicion is a `review`.
"""

import glob
import re
import shlex
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.commands import has_shell_syntax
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
_QUOTED = re.compile(r"""(\s-\w*c\s+)?("(?:\\.|[^"\\])*"|'[^']*')""")
"""A quoted string, and the option with which a shell or `su` would execute it."""
_COMMAND_TEXT = re.compile(
    r"""\$\(|`|^.(?:sudo +)?(?:/[\w/]*/)?(?:systemctl|p?kill +-|killall|init\.d/)"""
    r"|^.(?:sudo +)?(?:service keepalived \w+|pkill keepalived).$"
)
"""Quoted text that is a command line, as for Python's `os.system`, or that runs one."""
_COMMENT = re.compile(r"(^|\s)#.*")
_ASSIGNMENT = re.compile(r"\s*(?:export |local )?(\w+) ?=(.*)")
_KEEPALIVED = r"\bkeepalived(?:\.service|\.pid)?(?![\w./-])|\bvrrp\.pid\b"
_CONTROLS = re.compile(
    r"\b(?:stop|start|restart)(?![\w./-])|--now\b"
    r"|\b(?:p?kill|killall)\b(?!\s+-(?:0|s\s*0|(?:SIG)?(?:HUP|USR\d))\b)"
)
_QUERIES = re.compile(r"\b(?:is-active|status|pidof|pgrep|ps)\s|\sstatus\b|\s-0\s")
_STARTS = re.compile(r"\b(?:start|restart|enable)\b")
_FAILING_EXIT = re.compile(r"\bexit[ (]+[1-9]")
_BRANCH_END = re.compile(r"\b(?:else|elif|fi|done|esac|exit)\b|;;|(?<!\S)\}|\|\|")
_REQUIRED = re.compile(
    r"[^\n]*\|\|[\s{;]*exit +[1-9]|\s*if +![^\n;]*[;\s]+then[\s;]+exit +[1-9]"
)
"""`TEST || exit 1` and `if ! TEST; then exit 1`."""
_EXIT_LINES = 5
"""How far below a command an `exit` is taken for its consequence."""


class _Match(NamedTuple):
    """A line in which one command names keepalived and an action."""

    place: Place
    is_command: bool
    """False if the words are only in quoted text, which may be a message."""
    code: str
    """The line and the next few lines, without messages and comments."""
    is_last: bool
    """No code follows the line."""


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
        return any(each.is_command for each in self._matches(_CONTROLS, statement))

    def _report_on(self, statement: Statement) -> None:
        if controls := list(self._matches(_CONTROLS, statement)):
            self._report_controls(statement, controls)
        if statement.keyword == "script" and not self.controls_keepalived(statement):
            self._report_queries(statement, list(self._matches(_QUERIES, statement)))
        self._report_program(statement)

    def _report_controls(self, statement: Statement, matches: list[_Match]) -> None:
        keyword, place = statement.keyword, statement.place
        commands = [each for each in matches if each.is_command]
        harmful = [e for e in commands if keyword != "script" or not _also_fails(e)]
        if harmful:
            self._report.refused(
                place,
                f"`{keyword}` stops or starts keepalived in {_places(harmful)}, which"
                f" no longer moves the address; {_remedy(keyword)}",
            )
        elif commands:
            self._report.review(
                place,
                f"`script` stops keepalived in {_places(commands)} before it exits with"
                " an error; remove that command. The result requires this check to"
                " pass",
            )
        else:
            self._report.review(
                place,
                f"`{keyword}` has quoted text about stopping or starting keepalived in"
                f" {_places(matches)}; unless that is a message, remove it",
            )

    def _report_queries(self, statement: Statement, matches: list[_Match]) -> None:
        if decisive := [each for each in matches if _decides_result(each)]:
            self._report.refused(
                statement.place,
                f"`script` tests whether keepalived runs in {_places(decisive)}, so it"
                " would fail on every node; remove that test",
            )
        elif matches:
            self._report.review(
                statement.place,
                f"`script` may test whether keepalived runs in {_places(matches)}; it"
                " must pass without keepalived, or it fails on every node",
            )

    def _report_program(self, statement: Statement) -> None:
        keyword, report = statement.keyword, self._report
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
            # A shell reads the file itself, and a failed notification is ignored.
            is_fatal = keyword == "script" and not has_shell_syntax(statement.name)
            (report.refused if is_fatal else report.review)(
                statement.place,
                f"`{program}` cannot be executed, because it does not begin with a"
                " valid `#!` line; correct that on every node",
            )

    def _matches(
        self, verbs: re.Pattern[str], statement: Statement
    ) -> Iterator[_Match]:
        for each in _matches_in(verbs, statement.name, ""):
            yield each._replace(place=statement.place)
        paths = list(dict.fromkeys(_CALLED.findall(statement.name)))
        for path in paths:  # It grows by the scripts that these call.
            if path.endswith("init.d/keepalived"):  # Its caller's argument decides.
                continue
            found = self._read(path, statement.place)
            if found is None or b"\0" in found[1][:1000]:
                continue
            text = found[1].decode(errors="replace")
            yield from _matches_in(verbs, text, found[0])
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


def _matches_in(verbs: re.Pattern[str], text: str, file: str) -> Iterator[_Match]:
    """Yield the lines on which one command names keepalived and one of the verbs."""
    names, lines = [_KEEPALIVED], _code_lines(text)
    last = max((n for n, line in enumerate(lines) if line.strip()), default=0)
    for index, line in enumerate(lines):
        subject = re.compile("|".join(names))
        if _has_command(line, subject, verbs):
            yield _Match(
                Place(file, index + 1),
                is_command=_has_command(_without_sentences(line), subject, verbs),
                code="\n".join(lines[index : index + _EXIT_LINES]),
                is_last=index == last,
            )
        elif (found := _ASSIGNMENT.match(line)) and subject.search(found[2]):
            names = [*names[:FILES_MAX], rf"\$\{{?{found[1]}\b"]


def _has_command(line: str, subject: re.Pattern[str], verbs: re.Pattern[str]) -> bool:
    commands = re.split(r";|&&|\|\|", line)
    return any(subject.search(each) and verbs.search(each) for each in commands)


def _without_sentences(line: str) -> str:
    """Remove quoted text of several words, unless it is or contains a command."""

    def keep_code(found: re.Match[str]) -> str:
        is_code = found[1] or " " not in found[2] or _COMMAND_TEXT.search(found[2])
        return found[0] if is_code else "''"

    return _QUOTED.sub(keep_code, line)


def _also_fails(match: _Match) -> bool:
    """Tell whether a check exits with an error right after it stops keepalived."""
    line = match.code.partition("\n")[0]
    if _STARTS.search(line):
        return False
    rest = match.code[max(each.end() for each in _CONTROLS.finditer(line)) :]
    end = _BRANCH_END.search(rest)
    return bool(end and _FAILING_EXIT.match(rest, end.start()))


def _decides_result(match: _Match) -> bool:
    """Tell whether a check fails if its test for a running keepalived does."""
    line = match.code.partition("\n")[0]
    if not match.is_command:
        return False
    is_result = match.is_last and not re.search(r"\|\||;\s*\S|^\s*!", line)
    return is_result or bool(_REQUIRED.match(match.code))


def _places(matches: Iterable[_Match]) -> str:
    return ", ".join(f"{each.place.file}:{each.place.line}" for each in matches)
