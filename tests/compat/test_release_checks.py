"""Run the external checks of each release, found in the `--releases` directory."""

import subprocess
import sys

import pytest

from tests.compat.release import ROOT, earlier_releases_long, require_history

# Both checks boot a daemon in its own namespaces.
pytestmark = [pytest.mark.lab, pytest.mark.light]


@pytest.fixture
def checks(pytestconfig, release):
    releases = pytestconfig.getoption("--releases")
    if releases is None:
        pytest.skip("needs the checks of earlier releases: --releases=DIR")
    return releases.resolve() / release.name


def _run(script):
    command = [sys.executable, "-B", script]
    done = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout + done.stderr


@earlier_releases_long  # The latest release offers all that the earlier ones did.
def test_public_interface_of_the_release_is_still_offered(checks):
    status, output = _run(checks / "check_surface.py")

    assert status == 0, output


@earlier_releases_long
def test_data_of_the_release_opens_and_stays_readable_for_it(checks, release):
    require_history(release)

    status, output = _run(checks / "check_data.py")

    assert status == 0, output
