"""Pacemaker's spellings, and free-text values that the scheduler would misread."""

import pytest

from clusterd.config.editing.document import EditError
from clusterd.config.editing.edits import put
from clusterd.config.editing.objects import remove_object
from clusterd.config.loader import load
from clusterd.config.report import SHOWN_MAX
from clusterd.config.values import InvalidValueError, read_duration
from clusterd.model.configuration import Configuration

PLACING = "cluster: {properties: {placement-strategy: utilization}}\n"
TOLERANT = "cluster: {properties: {tolerant: true}}\n"


def _load(text: str) -> Configuration:
    loaded = load(text, file="f", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    return loaded.configuration


def _findings(text: str) -> list[str]:
    """Return the severity of each diagnostic and the text that it marks."""
    return [
        f"{e.severity.value} {e.excerpt[e.span.column - 1 :][: e.span.width]}"
        for e in load(text, file="f", metadata=None).diagnostics
    ]


@pytest.mark.parametrize(
    ("written", "canonical"),
    [
        ("agent: ocf::heartbeat:IPaddr2", "agent: heartbeat:IPaddr2"),
        ("agent: stonith:fence_ipmilan", "agent: fence:fence_ipmilan"),
        ("meta: {target-role: Stopped}", "meta: {target-role: stopped}"),
        ("meta: {target-role: Slave}", "meta: {target-role: unpromoted}"),
        ("meta: {multiple-active: stop-only}", "meta: {multiple-active: stop_only}"),
        ("meta: {managed: 0, critical: Y}", "meta: {managed: false, critical: true}"),
        (
            "meta: {migration-threshold: INFINITY}",
            "meta: {migration-threshold: 1000000}",
        ),
        ("params:\t{v: x}\t# why", "params: {v: x}"),
        ("params:\n      v: x\t# why\n\t# more\n\t", "params: {v: x}"),
    ],
)
def test_spelling_means_the_same(written: str, canonical: str) -> None:
    def resource(line: str) -> Configuration:
        agent = "" if line.startswith("agent") else "    agent: a:b\n"
        return _load(f"resources:\n  r:\n{agent}    {line}\n")

    assert resource(written) == resource(canonical)


@pytest.mark.parametrize(
    "text", ["90 s", "90sec", "1min 30s", "1.5 minutes", "PT1M30S", "90S", "90000msec"]
)
def test_duration_spellings(text: str) -> None:
    assert read_duration(text) == 90


@pytest.mark.parametrize("text", ["P1M", "P1Y", "PT", "1 month", "1m30"])
def test_ambiguous_duration_is_rejected(text: str) -> None:
    with pytest.raises(InvalidValueError):
        read_duration(text)


def test_error_after_a_harmless_tab_is_not_blamed_on_it() -> None:
    (found,) = load("a: b\t# c\nd: e: f\n", file="f", metadata=None).diagnostics

    assert (found.code.number, found.span.line) == ("C101", 2)


@pytest.mark.parametrize(
    ("text", "finding"),
    [
        ("operation-defaults: {meta: {timeout: banana}}", "error banana"),
        ("operation-defaults: {meta: {on-fail: restrat}}", "error restrat"),
        ("operation-defaults: {rules: [{meta: {timeout: 5x}}]}", "error 5x"),
        ("operation-defaults: {meta: {timout: 5s}}", "warning timout"),
        ("defaults: {extra: {is-managed: flase}}", "error flase"),
        ("defaults: {rules: [{meta: {resource-stickiness: 1k}}]}", "error 1k"),
        (TOLERANT + "operation-defaults: {meta: {timeout: banana}}", "warning banana"),
    ],
)
def test_invalid_pacemaker_option_is_reported(text: str, finding: str) -> None:
    assert _findings(text) == [finding]


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ("240", "240"),
        ("2min", "2min"),
        ("1m30s", "90s"),
        ("1.5s", "1500ms"),
        ("PT10S", "10s"),
    ],
)
def test_timeout_is_stored_as_the_scheduler_reads_it(written: str, stored: str) -> None:
    configuration = _load(f"operation-defaults: {{meta: {{timeout: {written}}}}}")

    assert configuration.operation_defaults.meta == {"timeout": stored}


@pytest.mark.parametrize(
    ("head", "capacity", "need", "findings"),
    [
        (PLACING, "8G", "2GB", []),
        (PLACING, "8G", "0", []),
        (PLACING, "8G", "512M", ["error 512M"]),
        (PLACING, "8", "0.5", ["error 0.5"]),
        (PLACING, "lots", "1", ["error lots"]),
        (PLACING, "8G", "2", ["warning 2"]),
        ("", "8G", "1T", ["warning 1T"]),
    ],
)
def test_utilization_needs_one_unit(
    head: str, capacity: str, need: str, findings: list[str]
) -> None:
    text = (
        f"{head}nodes: {{n1: {{utilization: {{memory: {capacity}}}}}}}\n"
        f"resources: {{r: {{agent: a:b, utilization: {{memory: {need}}}}}}}\n"
    )

    assert _findings(text) == findings


def test_error_after_many_warnings_rejects_the_file() -> None:
    text = "nodes:\n" + "".join(
        f"  n{n}: {{utilization: {{cpu: x}}}}\n" for n in range(SHOWN_MAX + 1)
    )
    text = TOLERANT + text
    late = "defaults:\n  rules:\n" + "    - meta: {priority: x}\n" * (SHOWN_MAX + 1)

    assert not any(each.startswith("error") for each in _findings(text))
    assert "error x" in _findings(f"{text}{late}fencing-levels: x\n")


@pytest.mark.parametrize("rest", ["", "constraints:\n  location: [{resource: r}]\n"])
def test_last_resource_can_be_removed(rest: str) -> None:
    text = remove_object(f"resources:\n  r:\n    agent: a:b\n{rest}", "r")

    assert _load(text).resources == ()
    assert _load(put(text, ("resources", "s", "agent"), "a:b")).resources


@pytest.mark.parametrize("null", ["", " ~", " null"])
def test_entry_can_be_added_below_a_null(null: str) -> None:
    text = put(f"resources:{null}\n", ("resources", "r", "agent"), "a:b")

    assert [each.name for each in _load(text).resources] == ["r"]


def test_no_break_space_is_named_in_the_hint() -> None:
    (found,) = load("cluster:\n  name:\xa0c\n", file="f", metadata=None).diagnostics

    assert "U+00A0 in column 8" in (found.hint or "")


def test_byte_order_mark_does_not_shift_an_edit() -> None:
    text = remove_object("\ufeffresources: {r: {agent: a:b}, s: {agent: a:b}}\n", "r")

    assert text == "resources: {s: {agent: a:b}}\n"


def test_text_with_a_duplicate_key_is_not_edited() -> None:
    with pytest.raises(EditError, match="duplicate key `resources`"):
        remove_object("resources: {r: {}}\nresources: {s: {}}\n", "r")
