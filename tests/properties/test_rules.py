"""Property test of the YAML form of rule conditions."""

from hypothesis import given, settings

from clusterd.config.emitter import Block, emit
from clusterd.config.report import Report, split_lines
from clusterd.config.rules import condition_tree, read_condition
from clusterd.config.yaml_tree import MappingNode, read
from clusterd.model.cib import Condition
from tests.properties.rules import conditions


@given(condition=conditions)
@settings(max_examples=50, deadline=None)
def test_condition_round_trips_through_yaml(condition: Condition) -> None:
    text = emit(Block((("when", condition_tree(condition)),)))
    report = Report("when.yaml", split_lines(text))

    tree = read(text, report)

    assert isinstance(tree, MappingNode)
    assert read_condition(tree.entries[0][1], ("when",), report) == condition
    assert not report.has_errors
