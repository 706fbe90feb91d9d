"""Counting of consecutive failed checks."""

from pathlib import Path

from clusterd.ocf.call import Call
from clusterd.ocf.strikes import Strikes, pressure


def strikes(directory: Path) -> Strikes:
    """Return a new counter on the same state file, as each agent call does."""
    return Strikes(Call("monitor", {"HA_RSCTMP": str(directory)}))


def test_failed_checks_are_degraded_until_the_limit(
    tmp_path: Path,
) -> None:
    codes = [strikes(tmp_path).bad("late", allowed=3).code for _ in range(4)]

    assert codes == [190, 190, 1, 1]


def test_passed_check_resets_the_count(tmp_path: Path) -> None:
    strikes(tmp_path).bad("late", allowed=2)
    strikes(tmp_path).clear()

    assert strikes(tmp_path).bad("late", allowed=2).code == 190


def test_shallow_check_does_not_reset_the_count_of_a_deep_one(
    tmp_path: Path,
) -> None:
    told = {"HA_RSCTMP": str(tmp_path)}
    quick = Strikes(Call("monitor", told))
    thorough = Strikes(Call("monitor", {**told, "OCF_CHECK_LEVEL": "10"}))

    codes = [thorough.bad("late", allowed=2).code]
    quick.clear()
    codes += [thorough.bad("late", allowed=2).code, quick.bad("x", allowed=2).code]
    Strikes(Call("stop", told)).clear()
    codes += [thorough.bad("late", allowed=2).code]

    assert codes == [190, 1, 190, 190]


def test_damaged_file_counts_from_zero(tmp_path: Path) -> None:
    (tmp_path / "default.strikes").write_text("x")

    assert strikes(tmp_path).bad("late", allowed=2).code == 190


def test_pressure_is_the_ten_second_average() -> None:
    told = "some avg10=63.20 avg60=1.00 avg300=0.10 total=77\nfull avg10=1.00\n"

    assert (pressure(told), pressure("")) == (63.2, 0.0)
