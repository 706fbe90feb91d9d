"""`clusterctl cluster key`."""

from tests.fakes.console import console


def test_extend_does_not_guess_the_directory_of_another_daemon(tmp_path):
    socket = str(tmp_path / "api.sock")

    (result,) = console(socket, tmp_path, "cluster key extend")

    assert result.code == 64
    assert "--data DIR" in result.stderr
