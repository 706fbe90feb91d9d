"""Check that the patterns of a configuration can be matched within the step limits."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import replace

from clusterd.config.diagnostic import Code, Severity
from clusterd.config.late_diagnostics import locate_diagnostic
from clusterd.config.loader import Loaded
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import RuledLocation
from clusterd.model.patterns import STEPS_MAX, NamePattern, compile_pattern
from clusterd.model.resource import names_within
from clusterd.model.rule_matching import resource_pattern

TOTAL_STEPS_MAX = 500_000
"""Steps for all patterns and names together above which `config apply` warns."""
_HINT = "avoid nested repeats such as `(a+)+`, large counts and backreferences"


def check_patterns(
    loaded: Loaded, text: str, file: str, members: Collection[str]
) -> Loaded:
    """Reject a pattern that the matcher gives up on; warn if all of them are slow."""
    if (new := loaded.configuration) is None:
        return loaded
    total, costliest = 0, (0, "")
    for written, pattern, names in _patterns(new, members):
        steps = 0
        for name in names:
            if (own := pattern.steps(name)) > STEPS_MAX:
                message = (
                    f"the pattern `{written}` needs more than {STEPS_MAX} steps for"
                    f" the name {name}"
                )
                rejected = replace(loaded, configuration=None)
                return _add(rejected, Severity.ERROR, message, text, file)
            steps += own
        total, costliest = total + steps, max(costliest, (steps, written))
    if total <= TOTAL_STEPS_MAX:
        return loaded
    message = (
        f"matching the patterns takes {total} steps, which can delay heartbeats when a"
        f" node loads this configuration; the slowest is `{costliest[1]}`"
    )
    return _add(loaded, Severity.WARNING, message, text, file)


def _patterns(
    configuration: Configuration, members: Collection[str]
) -> Iterator[tuple[str, NamePattern, Collection[str]]]:
    """Yield each valid pattern, as written and compiled, with the names it gets."""
    resources = sorted(e for top in configuration.resources for e in names_within(top))
    nodes = sorted({*members, *(each.name for each in configuration.nodes)})
    for each in configuration.constraints:
        if isinstance(each, RuledLocation) and each.pattern is not None:
            with suppress(ValueError):
                yield each.pattern, resource_pattern(each.pattern), resources
    for level in configuration.fencing_levels:
        if level.pattern is not None:
            with suppress(ValueError):
                yield level.pattern, compile_pattern(level.pattern), nodes


def _add(
    loaded: Loaded, severity: Severity, message: str, text: str, file: str
) -> Loaded:
    found = locate_diagnostic(message, text, file)
    found = replace(found, code=Code.BAD_VALUE, severity=severity, hint=_HINT)
    return replace(loaded, diagnostics=(*loaded.diagnostics, found))
