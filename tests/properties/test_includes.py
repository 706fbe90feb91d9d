"""Property tests for includes and variables, and a seeded run of the YAML fuzzer."""

import random
from collections.abc import Callable

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from clusterd.config.includes.expansion import expand
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.configuration import Configuration
from tests.bench.fuzz_yaml import CHECKS
from tests.properties.configurations import configurations

SEEDED = settings(
    derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)

TEMPLATE = b"""\
resources:
  r:
    agent: a:b
    params:
      plain: ${v}
      single: '<${v}>'
      double: "<${v}>"
      block: |-
        <${v}>
  s: {agent: a:b, params: {flow: ${v}}}
"""


def _load(main: bytes, files: list[str], **given: str) -> Configuration | None:
    def read(name: str, _: str) -> tuple[str, bytes]:
        return name, files[int(name)].encode()

    text = expand("main", main, read, given).text
    return load(text, file="f", metadata=None).configuration


@settings(SEEDED, max_examples=40)
@given(
    st.text("a #:,[]{}'\"\\n\n\t$&*é\x1b\u2028", max_size=6)
    | st.sampled_from(["null", "~", "${v}", "- a", "a: b", "[a]"])
)
def test_value_of_a_variable_arrives_unchanged(value: str) -> None:
    configuration = _load(TEMPLATE, [], v=value)

    assert configuration is not None
    block, flow = configuration.primitives()
    quoted = dict.fromkeys(("single", "double", "block"), f"<{value}>")
    assert block.params == {"plain": value, **quoted}
    assert flow.params == {"flow": value}


@settings(SEEDED, max_examples=6)
@given(configurations(), st.randoms())
def test_sections_in_separate_files_give_the_same_configuration(
    wanted: Configuration, rng: random.Random
) -> None:
    sections = write(wanted).replace("${", "$${").split("\n\n")
    # Including a file again changes nothing.
    numbers = [*range(len(sections)), rng.randrange(len(sections))]
    rng.shuffle(numbers)

    assert _load(f"include: {numbers}".encode(), sections) == wanted


@pytest.mark.parametrize("check", CHECKS)
def test_contract_holds_on_mutated_input(
    check: Callable[[random.Random], None],
) -> None:
    for seed in range(25):
        check(random.Random(seed))  # noqa: S311  # Seeded test input.
