"""The outage calculation behind the demo's figures."""

from scripts.lab.traffic import Outage, RequestResult, interruptions, outage


def _seen(*verdicts: bool) -> list[RequestResult]:
    return [
        RequestResult(start=number * 0.01, end=number * 0.01 + 0.2, is_ok=is_ok)
        for number, is_ok in enumerate(verdicts)
    ]


def test_no_outage_without_failed_requests() -> None:
    assert outage(_seen(True, True, True)) == Outage(0.0, 0)


def test_outage_lasts_from_first_failure_to_next_success() -> None:
    """Start times count, so the duration of a failing request does not matter."""
    found = outage(_seen(True, False, False, True))

    assert round(found.seconds, 6) == 0.02
    assert found.failed == 2


def test_result_is_the_longest_outage_and_the_total_of_failures() -> None:
    found = outage(_seen(False, True, False, False, False, True))

    assert round(found.seconds, 6) == 0.03
    assert found.failed == 4


def test_interruptions_list_every_outage() -> None:
    assert interruptions(_seen(False, True, False, False, True)) == [
        (0.0, 0.01),
        (0.02, 0.04),
    ]


def test_ongoing_outage_lasts_until_the_end_of_the_last_request() -> None:
    found = outage(_seen(True, False))

    assert round(found.seconds, 6) == 0.2
