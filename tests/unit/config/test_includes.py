"""Expansion of includes and variables."""

import pytest
import yaml

from clusterd.config.diagnostic import Diagnostic
from clusterd.config.includes.expansion import (
    DEPTH_MAX,
    INCLUDES_MAX,
    ExpansionError,
    IncludeReadError,
    UnknownVariableError,
    expand,
)
from clusterd.config.includes.output import Expanded
from clusterd.config.loader import load

COMMON = """\
variables:
  nic: eth0

  vip: 192.0.2.1
# The address.
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: "${vip}", nic: ${nic}}  # public
constraints:
  order:
    - {first: vip, then: api}
"""

PROD = """\
include: [common]
variables:
  vip: 203.0.113.10

cluster: {name: prod}
resources:
  vip:
    params: {prefix: 24}
  # Only here; was ${old}.
  api:
    agent: clusterd:Dummy
    params: {home: "$${HOME}"}
constraints:
  order:
    - first: api  # why
      then: vip
# The end.
"""


def _expand(main: str, given: dict[str, str] | None = None, **files: str) -> Expanded:
    def read(name: str, _: str) -> tuple[str, bytes]:
        if name not in files:
            raise IncludeReadError(f"{name}: not found")
        return name, files[name].encode(errors="surrogateescape")

    return expand("main", main.encode(), read, given or {})


def _data(main: str, given: dict[str, str] | None = None, **files: str):
    return yaml.load(_expand(main, given, **files).text, yaml.BaseLoader)  # noqa: S506


def _places(found: tuple[Diagnostic, ...]) -> list[str]:
    return [f"{e.code.number} {e.file}:{e.span.line}:{e.span.column}" for e in found]


def _errors(main: str, **files: str) -> list[str]:
    with pytest.raises(ExpansionError) as caught:
        _expand(main, **files)
    return _places(caught.value.diagnostics)


def test_including_file_overrides_fields_extends_lists_and_keeps_comments() -> None:
    assert (
        _expand(PROD, common=COMMON).text
        == """\
# The address.
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: "203.0.113.10", nic: eth0, prefix: 24}  # public
  # Only here; was ${old}.
  api:
    agent: clusterd:Dummy
    params: {home: "${HOME}"}

constraints:
  order:
    - {first: vip, then: api}
    - first: api  # why
      then: vip

cluster: {name: prod}
# The end.
"""
    )


def test_given_variables_take_precedence() -> None:
    data = _data(PROD, {"vip": "::1", "nic": "br0"}, common=COMMON)

    params = data["resources"]["vip"]["params"]
    assert params == {"ip": "::1", "nic": "br0", "prefix": "24"}


def test_given_variable_must_be_declared_or_used() -> None:
    with pytest.raises(UnknownVariableError, match=r"`nicc`.*did you mean `nic`"):
        _expand(PROD, {"nicc": "br0"}, common=COMMON)


def test_text_without_directives_is_unchanged() -> None:
    text = "# include variables\nresources: {a: {params: {x: '${HOME}'}}}\n"

    assert _expand(text).text == text


@pytest.mark.parametrize(
    "head",
    [
        "\ufeffvariables:\n  b: two\n",
        "variables:\n  a: one\n# the second site\n  b: two\n",
        "variables:\r\n  a: one\r\n\r\n  b: two\r\n",
        '---\n"variables": {\n b: two\n}\n',
        "variables:\n  b: two\t# why\n\t\n",
    ],
)
def test_variables_are_found_in_any_layout(head: str) -> None:
    assert _data(head + "cluster: {name: ${b}}\n") == {"cluster": {"name": "two"}}


def test_references_work_in_keys_numbers_and_longer_strings() -> None:
    text = _expand(
        "variables: {n: 5, none: ''}\nresources:\n  db-${n}:\n    agent: a:b\n"
        "    meta: {priority: ${n}}\n"
        "    params:\n      a: -j${n} ${none}\n      b: |\n        x ${n} # y\n"
    ).text

    configuration = load(text, file="f", metadata=None).configuration

    assert configuration is not None
    (db,) = configuration.primitives()
    assert (db.name, db.meta.priority) == ("db-5", 5)
    assert db.params == {"a": "-j5", "b": "x 5 # y\n"}


@pytest.mark.parametrize(
    ("written", "value", "members"),
    [
        ("${v}", "[a, b]", ["a", "b"]),
        ("[${v}, c]", "a, b", ["a", "b", "c"]),
        ("[c, ${v}]", "", ["c"]),
        ("[${v}]", "a #b", ["a #b"]),
    ],
)
def test_variable_supplies_items_where_a_list_is_expected(
    written: str, value: str, members: list[str]
) -> None:
    data = _data(f"groups:\n  g:\n    members: {written}\n", {"v": value})

    assert data["groups"]["g"]["members"] == members


def test_file_can_be_included_with_different_variables() -> None:
    data = _data(
        "include: [a, b, a]\n",
        a="include: t\nvariables: {n: a}\n",
        b="include: t\nvariables: {n: b}\n",
        t="resources: {${n}: {agent: x:y}}\nconstraints: {order: [{first: ${n}}]}\n",
    )

    assert list(data["resources"]) == ["a", "b"]
    assert data["constraints"]["order"] == [{"first": "a"}, {"first": "b"}]


def test_override_of_an_anchor_reaches_its_aliases_but_not_the_reverse() -> None:
    data = _data(
        "include: base\nresources: {a: {params: {x: 2}}, b: {params: {y: 3}}}\n",
        base="resources:\n  a: {params: &p {x: 1}}\n  b: {params: *p}\n"
        "  c: {params: *p}\n",
    )

    assert [each["params"] for each in data["resources"].values()] == [
        {"x": "2"},
        {"x": "2", "y": "3"},
        {"x": "2"},
    ]


def test_empty_value_clears_a_field_but_not_a_section() -> None:
    data = _data(
        "include: base\nnodes:\nresources: {a: {params: {}}}\n",
        base="nodes: {n1: {}}\nresources: {a: {params: {x: 1}}}\n",
    )

    assert data == {"nodes": {"n1": {}}, "resources": {"a": {"params": {}}}}


@pytest.mark.parametrize(
    ("main", "part", "error"),
    [
        ("variables: {vip: a}\nx: ${vpi}\n", "", "C115 main:2:4"),
        ("include: part\n", "a: 1\nb: ${c}\n", "C115 part:2:4"),
        ("variables: {a: [b]}\nx: y${a}\n", "", "C115 main:1:16"),
        ("variables: [a]\nx: y\n", "", "C115 main:1:12"),
        ("variables: {a: 1, a: 2}\nx: y\n", "", "C105 main:1:19"),
        ("variables: {a: x}\nx: 1\n${a}: 2\n", "", "C105 main:3:1"),
        ("include: part\nx: {a: 1}\nx: {b: 1}\n", "{}", "C105 main:3:1"),
        ("include: part\n", "x:\n  a: 1\n  a: 2\n", "C105 part:3:3"),
        ("include: part\n", "x: 1\ny: a: b\n", "C101 part:2:5"),
        ("include: part\n", "x: \udcff\n", "C111 part:1:4"),
        ("include: part\n", "- x\n", "C106 part:1:1"),
        ("include: part\n", "include: part\n", "C116 part:1:10"),
        ("include: [other]\n", "", "C116 main:1:11"),
        ("include: [[part]]\n", "", "C116 main:1:11"),
        ("include: part\nresources: {a: {}}\n", "", "C113 part:1:1"),
        ("include: part\ncluster: {name: c}\n", "# Nothing.\n", "C113 part:1:1"),
        ("variables: {a: b}\n", "", "C113 main:1:1"),
    ],
)
def test_error_has_its_position(main: str, part: str, error: str) -> None:
    assert _errors(main, part=part) == [error]


def test_file_with_only_comments_can_be_included_beside_resources() -> None:
    data = _data("include: local\nresources: {a: {}}\n", local="# Overrides.\n")

    assert data == {"resources": {"a": {}}}


def test_loader_diagnostics_point_into_the_files() -> None:
    expanded = _expand(
        "include: part\nvariables: {v: a-long-value}\ngroups: {web: {members: [db]}}\n",
        part="resources:\n    db: {agent: a:b}\n"
        "    web: {agent: a:b, params: {x: ${v}}, meta: {priority: ${v}}}\n",
    )

    loaded = load(expanded.text, file="expanded", metadata=None)
    found = tuple(map(expanded.relocate, loaded.diagnostics))

    assert _places(found) == ["C106 part:3:59", "C108 main:3:10"]
    assert found[0].excerpt.endswith("{priority: ${v}}}")
    assert "(line 3 of part)" in found[1].message


def test_nesting_is_limited() -> None:
    files = {f"f{n}": f"include: f{n + 1}\n" for n in range(DEPTH_MAX)}
    files[f"f{DEPTH_MAX}"] = "a: b\n"

    assert _data("include: f1\n", **files) == {"a": "b"}
    assert _errors("include: f0\n", **files) == [f"C112 f{DEPTH_MAX - 1}:1:10"]


def test_number_of_inclusions_is_limited() -> None:
    def including(times: int) -> str:
        return "include:\n" + "- part\n" * times

    assert _data(including(INCLUDES_MAX), part="a: b\n") == {"a": "b"}
    assert _errors(including(INCLUDES_MAX + 1), part="a: b\n") == [
        f"C112 main:{INCLUDES_MAX + 2}:3"
    ]


@pytest.mark.parametrize(("times", "place"), [(20, "1:1"), (50, "2:4")])
def test_size_of_inserted_values_is_limited(times: int, place: str) -> None:
    text = f"variables: {{v: {'x' * 60_000}}}\na: {'${v}' * times}\n"

    assert _errors(text) == [f"C112 main:{place}"]


def test_misspelled_directive_is_suggested() -> None:
    (error,) = load("includes: [common]\n", file="f", metadata=None).diagnostics

    assert error.message == "unknown key `includes` at the top level"
    assert error.hint == "did you mean `include`?"


def test_undefined_variable_hint_names_the_escape_beside_other_variables() -> None:
    with pytest.raises(ExpansionError) as caught:
        _expand("variables: {nic: eth0}\ncluster: {name: '${HOME}'}\n")

    assert "`$${HOME}`" in (caught.value.diagnostics[0].hint or "")
