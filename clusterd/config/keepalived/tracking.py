"""Convert tracked scripts, interfaces, processes and files to `clusterd:Check`."""

import math
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.addresses import NAME_MAX, interface_name
from clusterd.config.keepalived.commands import (
    Account,
    in_shell,
    read_account,
    read_script,
)
from clusterd.config.keepalived.scripts import ScriptReader
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder
from clusterd.config.keepalived.values import (
    duration,
    parse_integer,
    read_integer,
    read_seconds,
    read_word,
    report_surplus,
)

WEIGHT_MAX = 254
_LINK_RISE = 4
"""Like VRRP after a FAULT, wait 3 s for the peers before taking an address."""
_COUNT_MAX = 1_000_000
_DEFINED_BY = {
    "track_script": ("vrrp_script",),
    "track_process": ("vrrp_track_process",),
    "track_file": ("track_file", "vrrp_track_file"),
}
_REVERSE = {"reverse": True, "noreverse": False, "no_reverse": False}


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """One thing that a host tracks, as the parameters of `clusterd:Check`."""

    place: Place
    kind: str
    """The keyword that tracks it, such as `track_script`."""
    name: str
    params: dict[str, str]
    interval: float = 1.0
    timeout: float = 0.0
    stops_keepalived: bool = False
    """It gives up the address in that way, whatever its weight."""


@dataclass(frozen=True, slots=True)
class Track:
    """The effect of a check on an instance."""

    check: Check
    on_pass: bool
    """Whether the effect applies while the check passes, or while it fails."""
    weight: int
    """Added to the priority. 0 means the state FAULT."""


def link_check(place: Place, interface: str) -> Check:
    """Return the check of an interface."""
    params = {"interfaces": interface, "rise": str(_LINK_RISE)}
    return Check(
        place=place, kind="track_interface", name=f"link-{interface}", params=params
    )


class TrackReader:
    """Reads the `track_*` lists of one host."""

    def __init__(
        self,
        root: Statement,
        account: Account,
        scripts: ScriptReader,
        report: ImportReport,
    ) -> None:
        self._root = root
        self._scripts = scripts
        self._account = account
        self._report = report

    def read(self, block: Statement) -> Iterator[tuple[Place, Track]]:
        """Yield what an instance or sync group tracks, with the place of each entry."""
        for kind in ("track_interface", *_DEFINED_BY):
            for entry in block.take_entries(kind):
                refuse_placeholder(entry.place, " ".join(entry.words))
                for name, options in _split_entry(entry.words):
                    if track := self._track(entry.place, kind, name, options, block):
                        yield entry.place, track

    def _track(
        self,
        place: Place,
        kind: str,
        name: str,
        options: Sequence[str],
        user: Statement,
    ) -> Track | None:
        setting = (int(kind == "track_file"), False)
        if kind == "track_interface":
            interface = interface_name(place, name, self._report)
            check = link_check(place, interface) if interface else None
        elif definition := self._definition(place, kind, name, user):
            check = self._check(kind, definition)
            if default := definition.take("weight"):
                setting = self._weight(default.place, default.words, setting)
        else:
            return None
        weight, is_reverse = self._weight(place, options, setting)
        if check is None:
            return None
        if check.stops_keepalived:
            return Track(check, on_pass=False, weight=0)
        if kind == "track_file":
            return self._file_track(place, check, weight, is_reverse=is_reverse)
        if weight == 0:
            return Track(check, is_reverse, 0)
        return Track(check, weight > 0, -weight if is_reverse else weight)

    def _file_track(
        self, place: Place, check: Check, weight: int, *, is_reverse: bool
    ) -> Track:
        if weight == 0:
            return Track(check, is_reverse, 0)
        self._report.left_behind(
            place,
            f"keepalived multiplies the number in `{check.name}` by the weight; now"
            " every number but 0 counts as 1",
        )
        weight = -weight if is_reverse else weight
        return Track(
            check, on_pass=False, weight=0 if weight == -WEIGHT_MAX else weight
        )

    def _weight(
        self, place: Place, words: Sequence[str], default: tuple[int, bool]
    ) -> tuple[int, bool]:
        """Return the weight, and whether it is reversed."""
        weight, is_reverse = default
        refuse_placeholder(place, " ".join(words))
        rest = iter(words)
        for word in rest:
            value = next(rest, "") if word == "weight" else ""
            number = parse_integer(value, -WEIGHT_MAX, WEIGHT_MAX)
            if word in _REVERSE:
                is_reverse = _REVERSE[word]
            elif number is not None:
                weight = number
            else:
                text = f"{word} {value}".strip()
                self._report.left_behind(
                    place,
                    f"`{text}` is not a weight from -{WEIGHT_MAX} to {WEIGHT_MAX}",
                )
        return weight, is_reverse

    def _definition(
        self, place: Place, kind: str, name: str, user: Statement
    ) -> Statement | None:
        found = [e for e in self._root.find(*_DEFINED_BY[kind]) if e.name == name]
        order = self._root.children
        if found and order.index(found[0]) < order.index(user):
            found[0].is_used = True
            report_surplus(found[0], 1, self._report)
            return found[0]
        why = "is not defined, so keepalived ignores it too"
        if found:
            why = (
                f"is defined only later, in line {found[0].place.line}, so keepalived"
                " ignores it too; to use it, move the definition up and import again"
            )
        self._report.left_behind(place, f"`{kind}`: `{name}` {why}")
        return None

    def _check(self, kind: str, block: Statement) -> Check | None:
        keyword = kind.removeprefix("track_")
        subject = block.take(keyword)
        interval, timeout, params = 1.0, 0.0, None
        if subject is None or not subject.name:
            self._report.left_behind(block.place, f"`{block.name}` has no `{keyword}`")
        elif keyword == "script":
            interval = read_seconds(block.take("interval"), self._report) or 1.0
            timeout = read_seconds(block.take("timeout"), self._report) or interval
            params = self._script_params(block, subject, timeout)
        elif keyword == "process":
            params = self._process_params(block, subject)
        else:
            words = [
                "grep",
                "-qsE",
                "^ *[-+]?0*[1-9]",
                read_word(subject, self._report),
            ]
            params = {"command": shlex.join(words), "invert": "true"}
        if params is None:
            block.dismiss()
            return None
        return Check(
            place=block.place, kind=kind, name=block.name, params=params,
            interval=interval, timeout=timeout,
            stops_keepalived=any(
                map(self._scripts.controls_keepalived, block.find("script")[-1:])
            ),
        )  # fmt: skip

    def _script_params(
        self, block: Statement, script: Statement, timeout: float
    ) -> dict[str, str] | None:
        account = read_account(block.take("user"), self._report) or self._account
        command = read_script(script, account, self._report)
        if command is None:
            return None
        if surplus := " ".join(script.values[1:]):
            self._report.review(
                script.place,
                f"`script` runs without `{surplus}`, as in keepalived; put the command"
                " and its arguments in one pair of quotes",
            )
        params = {"command": command.text, "timeout": duration(timeout)}
        for key in ("rise", "fall"):
            if count := read_integer(block.take(key), 1, _COUNT_MAX, self._report):
                params[key] = str(count)
        return params | account.params()

    def _process_params(self, block: Statement, process: Statement) -> dict[str, str]:
        report = self._report
        refuse_placeholder(process.place, " ".join(process.values))
        name, *arguments = process.values
        pattern = re.sub(r"[][.*+?^$(){}|\\]", r"\\\g<0>", " ".join(process.values))
        match = block.take("param_match")
        is_full = block.take("full_command") or len(name) > NAME_MAX or "/" in name
        if is_full or arguments or match:
            tails = {"initial": ".*", "partial": "( .*)?"}
            tail = tails.get(
                match.name if match else "" if arguments else "partial", ""
            )
            selector = f"-xf {shlex.quote(pattern + tail)}"
        else:
            selector = f"-x {shlex.quote(pattern)}"
        most = read_integer(block.take("quorum_max"), 0, _COUNT_MAX, report)
        least = read_integer(block.take("quorum"), 1, _COUNT_MAX, report) or int(
            most != 0
        )
        command = f"pgrep {selector}"
        if least != 1 or most is not None:
            limit = "" if most is None else f" -a $n -le {most}"
            command = in_shell(f"n=$(pgrep -c {selector}); test $n -ge {least}{limit}")
        params = {"command": command}
        both = read_seconds(block.take("delay"), report)
        for key, keyword in (("rise", "fork_delay"), ("fall", "terminate_delay")):
            if delay := read_seconds(block.take(keyword), report) or both:
                params[key] = str(math.ceil(delay) + 1)
        report.changed(block.place, f"`pgrep` looks for `{name}` once a second")
        return params


def _split_entry(words: Sequence[str]) -> list[tuple[str, list[str]]]:
    """Return the names on one line of a list, each with its options."""
    found: list[tuple[str, list[str]]] = []
    previous = ""
    for word in words:
        if found and (previous == "weight" or word == "weight" or word in _REVERSE):
            found[-1][1].append(word)
        else:
            found.append((word.rstrip(","), []))
        previous = word
    return found
