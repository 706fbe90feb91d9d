"""Debian's Chromium, driven by Playwright, for the dashboard's tests."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

TIMEOUT_MS = 60_000
_HINT = "run scripts/prepare all"


@contextmanager
def browser_page() -> Iterator[Any]:
    """Yield a page; a script error or a violation of the policy fails the test."""
    api = pytest.importorskip("playwright.sync_api", reason=f"no Playwright: {_HINT}")
    chromium = shutil.which("chromium")
    if chromium is None:
        pytest.skip(f"no Chromium: {_HINT}")
    errors: list[str] = []

    def on_console(message: Any) -> None:
        if message.type == "error" and "Failed to load resource" not in message.text:
            errors.append(message.text)

    with api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium)
        try:
            page = browser.new_page(viewport={"width": 1360, "height": 900})
            page.set_default_timeout(TIMEOUT_MS)
            page.on("pageerror", lambda error: errors.append(str(error)))
            page.on("console", on_console)
            yield page
        finally:
            browser.close()
    assert errors == []


def log_in(page: Any, url: str, token: str) -> None:
    """Type a token into the login page, and wait for the overview."""
    page.goto(f"{url}/login")
    page.get_by_label("User token").fill(token)
    page.keyboard.press("Enter")
    page.locator("#health").wait_for()


def serious_findings(page: Any) -> list[tuple[str, str]]:
    """Return the rule and the element of each serious or critical axe violation."""
    axe = pytest.importorskip("axe_playwright_python.sync_playwright", reason=_HINT)
    return [
        (violation["id"], element["html"])
        for violation in axe.Axe().run(page).response["violations"]
        if violation["impact"] in ("serious", "critical")
        for element in violation["nodes"]
    ]
