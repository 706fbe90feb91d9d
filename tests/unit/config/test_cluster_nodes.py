"""A configuration can name the cluster's members without declaring them."""

from dataclasses import replace

import pytest

from clusterd.config.cluster_nodes import UNKNOWN_CLUSTER, ClusterNodes
from clusterd.config.diagnostic import Severity
from clusterd.config.editing.constraints import list_constraints
from clusterd.config.loader import load
from clusterd.config.writer import write
from tests.fakes.backend import FakeBackend
from tests.fakes.lbaas import Lbaas

RESOURCES = """\
resources:
  w: {agent: clusterd:Dummy}
  power: {agent: fence:fence_ipmilan, params: {pcmk_host_list: 'n1,n2,n3'}}
"""
SECTIONS = {
    "node": "constraints: {location: [{resource: w, node: NODE, score: 100}]}",
    "prefers": "constraints: {location: [{resource: w, prefers: NODE}]}",
    "avoids": "constraints: {location: [{pattern: '^w', avoids: NODE}]}",
    "requires": "constraints: {location: [{resource: w, requires: NODE}]}",
    "fencing level": "fencing-levels: [{level: 1, node: NODE, devices: [power]}]",
}
MEMBERS = ClusterNodes(frozenset({"n1", "n2", "n3"}))
each_section = pytest.mark.parametrize("section", SECTIONS)


def text_of(section, node):
    return RESOURCES + SECTIONS[section].replace("NODE", node) + "\n"


def check(text, nodes):
    loaded = load(text, file="f", metadata=None, nodes=nodes)
    found = [(each.severity, each.code.number) for each in loaded.diagnostics]
    return loaded, found


@each_section
@pytest.mark.parametrize("declared", ["", "nodes: {n1: {}}\n"])
@pytest.mark.parametrize("name", ["n2", "N2.example.org"])
def test_member_needs_no_declaration(section, declared, name):
    assert check(declared + text_of(section, name), MEMBERS)[1] == []


@each_section
def test_other_name_is_an_error_that_suggests_a_member(section):
    loaded, found = check(text_of(section, "n2x"), MEMBERS)

    assert found == [(Severity.ERROR, "C104")]
    assert loaded.diagnostics[0].hint == "did you mean `n2`?"


@each_section
def test_name_is_a_warning_without_a_cluster(section):
    assert check(text_of(section, "n2"), UNKNOWN_CLUSTER)[1] == [
        (Severity.WARNING, "C104")
    ]


@each_section
def test_removed_member_is_a_warning_also_in_a_changed_line(section):
    active = check(text_of(section, "n2"), MEMBERS)[0].configuration
    renamed = text_of(section, "n2").replace("w:", "web:").replace(": w,", ": web,")

    loaded, found = check(renamed, ClusterNodes.of(["n1", "n3"], active))

    assert found == [(Severity.WARNING, "C104")]
    assert "any more" in loaded.diagnostics[0].message


@pytest.mark.parametrize(
    "names", [("n2", "n2.example.org"), ("n2.example.org", "n2"), ("n2.a", "n2.b")]
)
def test_two_names_for_one_member_are_refused(names):
    entries = ", ".join(f"{{resource: w, prefers: {each}}}" for each in names)

    loaded, found = check(f"{RESOURCES}constraints: {{location: [{entries}]}}", MEMBERS)

    assert found == [(Severity.ERROR, "C104")]
    assert loaded.diagnostics[0].hint == "write `n2`"


@each_section
def test_stored_text_can_be_listed_and_written_without_a_cluster(section):
    text = text_of(section, "n2")
    configuration = check(text, MEMBERS)[0].configuration

    assert check(write(configuration), MEMBERS)[0].configuration == configuration
    assert len(list_constraints(text)) == (section != "fencing level")


@pytest.mark.parametrize("name", ["n2", "n2.example.org"])
def test_required_member_is_the_only_place(name):
    api = Lbaas(FakeBackend.with_nodes("n1", "n2", "n3", text=""))

    def places():
        api.backend.settle()
        return [node for node, resource in api.backend.running if resource == "w"]

    assert api.call("config-apply", text=text_of("requires", name))["ok"]
    assert places() == ["n2"]
    api.call("standby", nodes=["n2"], override=["last-home"])
    assert places() == []


@each_section
def test_version_that_names_a_former_member_can_be_compared_and_applied(section):
    api = Lbaas(FakeBackend.with_nodes("n1", "n2", "n3", text=""))
    text = text_of(section, "n3")
    assert api.call("config-apply", text=text)["diagnostics"] == []
    state = api.backend.replicated
    api.backend.replicated = replace(state, members=state.members[:2])
    api.backend.is_working = False

    assert api.call("config-apply", text=RESOURCES)["changed"]
    assert api.call("config-diff", version=1)["ok"]
    assert api.call("config-apply", text=text)["changed"]
    assert not api.call("config-validate", text=text_of(section, "n4"))["ok"]
