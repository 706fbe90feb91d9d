"""Laws of changing a text in place and of merging two."""

from collections.abc import Callable, Iterator

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from clusterd.config.editing.document import EditError, Path, Plain, YamlDocument
from clusterd.config.editing.edits import add, drop, put
from clusterd.config.editing.merging import merge
from clusterd.config.emitter import Block, Flow
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.configuration import Configuration
from tests.laws.configurations import configurations
from tests.laws.test_config import damaged

SLOW = settings(
    max_examples=6, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)


def _leaves(data: Plain, path: Path = ()) -> Iterator[tuple[Path, str]]:
    if isinstance(data, dict):
        for key, value in data.items():
            yield from _leaves(value, (*path, key))
    elif isinstance(data, list):
        for place, value in enumerate(data):
            yield from _leaves(value, (*path, place))
    elif data is not None:
        yield path, data


def _plain(text: str) -> Plain:
    root = YamlDocument.of(text).root
    return root.plain() if root is not None else None


@SLOW
@given(configurations(), st.data())
def test_a_changed_value_changes_one_line(
    wanted: Configuration, data: st.DataObject
) -> None:
    """Whatever else stands in the file stays, to the character."""
    text = write(wanted)
    leaves = list(_leaves(_plain(text)))
    path, _ = data.draw(st.sampled_from(leaves))

    changed = put(text, path, "changed-value")

    assert YamlDocument.of(changed).find(path) is not None
    pairs = zip(text.splitlines(), changed.splitlines(), strict=True)
    assert sum(old != new for old, new in pairs) == 1


@SLOW
@given(configurations())
def test_what_is_added_and_removed_leaves_no_trace(wanted: Configuration) -> None:
    """An edit and its undoing give back the very same text."""
    text = write(wanted)
    vip = Block((("agent", "clusterd:VIP"), ("params", Flow((("ip", '"::1"'),)))))

    changed = put(text, ("resources", "brand-new"), vip)

    assert changed != text
    assert drop(changed, ("resources", "brand-new")).strip() == text.strip()


@settings(max_examples=60, deadline=None)
@given(damaged(), st.data())
def test_a_text_is_changed_as_meant_or_not_at_all(
    text: str, data: st.DataObject
) -> None:
    """There is YAML nobody has thought of: then a person has to do it."""
    try:
        leaves = [path for path, _ in _leaves(_plain(text))]
    except EditError:
        return
    path = data.draw(st.sampled_from([*leaves, ("resources", "new", "agent")]))
    edits: tuple[Callable[[], str], ...] = (
        lambda: put(text, path, "x"),
        lambda: add(text, path[:-1], "x"),
        lambda: drop(text, path),
    )
    for edit in edits:
        try:
            changed = edit()
        except (EditError, KeyError):
            continue
        YamlDocument.of(changed)


@settings(SLOW, max_examples=3)
@given(configurations(), configurations())
def test_merging_takes_the_changes_of_the_only_one_who_made_any(
    base: Configuration, theirs: Configuration
) -> None:
    """Nothing of one side is lost when the other side changed nothing."""
    old, new = write(base), write(theirs)

    merged = merge(old, old, new)

    assert not merged.conflicts
    assert merge(old, new, old).text == new
    found = load(merged.text, file="m.yaml", metadata=None).configuration
    assert found is not None
    assert _as_set(found) == _as_set(theirs)


def _as_set(configuration: Configuration) -> object:
    """Return what does not depend on the order of things in the file."""
    return (
        configuration.properties,
        {each.name: each for each in configuration.nodes},
        {each.name: each for each in configuration.resources},
        {each.name: each for each in configuration.constraints},
        {each.name: each for each in configuration.tags},
    )
