"""Incremental screen updates of `status --watch`."""

from clusterd.cli.live_screen import changes


def test_only_changed_lines_are_written() -> None:
    old = ["prod  OK", "", "vip  started  9s"]

    assert changes(old, old) == ""
    assert changes(old, [*old[:2], "vip  started  10s"]) == (
        "\x1b[3;1Hvip  started  10s\x1b[K"
    )


def test_removed_lines_are_erased() -> None:
    assert changes(["a", "b", "c"], ["a"]) == "\x1b[2;1H\x1b[J"
    assert changes([], ["a"]) == "\x1b[1;1Ha\x1b[K"
