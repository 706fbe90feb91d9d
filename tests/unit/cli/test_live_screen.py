"""Incremental screen updates of `status --watch`."""

from clusterd.cli.live_screen import screen_update


def test_only_changed_lines_are_written() -> None:
    old = ["prod  OK", "", "vip  started  9s"]

    assert screen_update(old, old) == ""
    assert screen_update(old, [*old[:2], "vip  started  10s"]) == (
        "\x1b[3;1Hvip  started  10s\x1b[K"
    )


def test_removed_lines_are_erased() -> None:
    assert screen_update(["a", "b", "c"], ["a"]) == "\x1b[2;1H\x1b[J"
    assert screen_update([], ["a"]) == "\x1b[1;1Ha\x1b[K"
