"""Programs that start work elsewhere are found in shell scripts."""

import pytest

from clusterd.runner.evidence.launchers import CLIENTS, programs_in, script_lines


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("exec docker run app", {"docker"}),
        ('ENGINE="/usr/bin/podman"', {"podman"}),
        ('echo "$(docker run -d app)"', {"docker"}),
        ("app  # without docker", set()),
        ('echo "do not use tmux"', set()),
        ("registry --data /var/lib/docker", set()),
    ],
)
def test_clients_in_a_script(tmp_path, code, expected):
    script = tmp_path / "start"
    script.write_text(f"#!/usr/bin/env bash\n{code}\n")

    for argv in ([str(script)], ["/bin/sh", "-c", f"{script} up"]):
        assert programs_in(script_lines(argv)) & CLIENTS == expected
