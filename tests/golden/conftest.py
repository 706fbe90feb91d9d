"""The `golden` fixture, which makes `--accept` work for all golden tests."""

import pytest


@pytest.fixture
def golden(request):
    """Compare text with a file; `--accept` rewrites the file first."""

    def compare(path, text):
        if request.config.getoption("--accept"):
            path.write_text(text)
        assert text == path.read_text()

    return compare
