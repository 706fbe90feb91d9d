"""The simulator's command line."""

import pytest

from clusterd.sim.__main__ import main


@pytest.mark.variation
def test_passing_seeds_print_a_summary(
    capsys: pytest.CaptureFixture[str],
) -> None:
    status = main(["--seeds", "2", "--jobs", "1"])

    said = capsys.readouterr().out
    assert status == 0
    assert "1 seeds, 0 failed" in said
    assert "seeds/min" in said


def test_load_balancers_option_skips_a_seed_without_one(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main(["--seeds", "2", "--jobs", "1", "--load-balancers"]) == 0
    assert "0 seeds, 0 failed" in capsys.readouterr().out


@pytest.mark.variation
def test_story_option_prints_the_whole_trace(
    capsys: pytest.CaptureFixture[str],
) -> None:
    status = main(["--story", "2"])

    lines = capsys.readouterr().out.splitlines()
    assert status == 0
    assert "seed 2: leases, 3 nodes" in lines[1]
    assert lines[-1].startswith("seed 2: ok")


def test_invalid_seed_range_is_refused(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["--seeds", "many"])

    assert ended.value.code == 2
    assert "`many` is not FROM:TO" in capsys.readouterr().err
