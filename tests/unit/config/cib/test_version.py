"""Checks of the CIB feature set and schema version."""

import pytest

from clusterd.config.diagnostic import Code
from tests.unit.config.cib.texts import refused, text_of, warned


@pytest.mark.parametrize("number", ["1.0", "2", "3.0.14", "3.19.7", "3.20.99"])
def test_supported_feature_sets_are_accepted(number: str) -> None:
    """Covers INP-1."""
    assert refused(text_of(attributes=f'crm_feature_set="{number}"')) == []


@pytest.mark.parametrize("number", ["3.21", "3.21.0", "4.0", f"3.{'9' * 500}.0"])
def test_newer_feature_sets_are_rejected(number: str) -> None:
    """Covers INP-1."""
    text = text_of(attributes=f'crm_feature_set="{number}"')

    assert refused(text) == [Code.CIB_NEWER]


@pytest.mark.parametrize("number", ["", "x", "-1", "3x.1"])
def test_invalid_feature_set_warns(number: str) -> None:
    assert warned(attributes=f'crm_feature_set="{number}"') == [Code.CIB_VALUE]


@pytest.mark.parametrize("schema", ["none", "pacemaker-1.0", "pacemaker-4.9", ""])
def test_supported_schemas_are_accepted(schema: str) -> None:
    assert refused(text_of(attributes=f'validate-with="{schema}"')) == []


def test_newer_schemas_are_rejected() -> None:
    assert refused(text_of(attributes='validate-with="pacemaker-5.0"')) == [
        Code.CIB_NEWER
    ]
