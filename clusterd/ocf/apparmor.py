"""Name AppArmor in the error of an action whose program it may have denied something.

AppArmor attaches by a program's path, so it also confines what an agent starts. The
SDK notes each program that it runs, and `program.run` passes a failure to `explain`.
A log that the agent opens for the program needs no rule: the kernel does not check a
file that an unconfined process has opened.
"""

# ruff: noqa: PLC0415
# Every monitor imports this module, but only a failure needs its dependencies.
import os

from clusterd.ocf.call import Call

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Sequence

    from clusterd.ocf._apparmor_profiles import Profile

_DENIALS = ("permission denied", "operation not permitted", "error number 13")
_RUNS_MAX = 16
_REASON_MAX = 600
"""Characters of a reason that leave room for the advice in an exit reason."""

_runs: "list[tuple[Sequence[str], str]]" = []
"""The arguments of `note_run` in the current action, latest last."""


def note_run(argv: "Sequence[str]", errors: str) -> None:
    """Note that the action has run a program; `errors` is its output if it failed."""
    _runs.append((argv, errors))
    del _runs[:-_RUNS_MAX]


def forget_runs() -> None:
    """Begin a new action; the runner may reuse the process."""
    _runs.clear()


def explain(reason: str, call: Call) -> str:
    """Return `reason`, with the rule to add if AppArmor may have caused the failure."""
    if "AppArmor" in reason:
        return reason
    for argv, errors in reversed(_runs):
        denials = _denials(errors) + _denials(reason)
        if not denials or (profile := _profile_of(argv[0])) is None:
            continue
        rule = _directory_rule(argv, denials, call) or _other_rule(reason)
        return (
            f"{reason[:_REASON_MAX]}; AppArmor's profile `{profile.name}` confines"
            f" {argv[0]} and may be the cause: add {rule} to {profile.local_file}, and"
            f" run `apparmor_parser -r {profile.file}`"
        )
    return reason


def _profile_of(name: str) -> "Profile | None":
    from clusterd.ocf._apparmor_profiles import enforcing_profile
    from clusterd.ocf.which import find_program

    program = find_program(name)
    return None if program is None else enforcing_profile(program)


def _denials(text: str) -> list[str]:
    lines = text.splitlines()
    return [line for line in lines if any(sign in line.lower() for sign in _DENIALS)]


def _directory_rule(argv: "Sequence[str]", denials: list[str], call: Call) -> str:
    """Suggest a rule for the state directory or a `--datadir`, if a denial is in it."""
    given = (e.partition("=")[2] for e in argv if e.startswith("--datadir="))
    for directory in (call.directory, *(each.rstrip("/") for each in given)):
        if any(f"{directory}/" in line for line in denials):
            return f"`{os.path.realpath(directory)}/{{,**}} rwlk,`"
    return ""


def _other_rule(reason: str) -> str:
    """Suggest a rule for the last path before the denial in `reason`.

    The program's own output is not searched, because the agent may be hiding it.
    """
    import re

    before, *denial = re.split("|".join(_DENIALS), reason, flags=re.IGNORECASE)
    paths = re.findall(r"(?<![\w./:-])/[\w./@+-]*\w", before) if denial else []
    if paths:
        return f"`{paths[-1]} r,` (`rwk` if it writes there)"
    return "a rule for the denial in the audit or kernel log"
