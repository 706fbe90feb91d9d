"""`clusterctl cluster upgrade finalize`."""

from dataclasses import replace

import pytest

from clusterd.state.formats import FORMAT, FORMAT_1, FORMAT_2
from tests.fakes.console import console


@pytest.mark.parametrize("old", [FORMAT_1, FORMAT_2])
@pytest.mark.parametrize("is_witness", [False, True])
def test_format_changes_unless_the_node_is_a_witness(server, tmp_path, old, is_witness):
    state = server.backend.replicated
    own, *others = state.members
    members = (replace(own, is_witness=is_witness), *others)
    server.backend.replicated = replace(state, members=members, format=old)

    (done,) = console(server.path, tmp_path, "cluster upgrade finalize --yes")

    assert ("is a witness" in done.stderr) == is_witness
    assert server.backend.state().format == (old if is_witness else FORMAT)
