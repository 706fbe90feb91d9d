"""Read the dashboard's pages and streams as a browser without scripts would."""

import json
from collections.abc import Iterator

import httpx
from lxml import html

from scripts.lab.waiting import wait_until

STREAM = {"Accept": "text/event-stream"}
_INCOMPLETE = ("data-loading", "Not available", 'id="daemon-down"')
"""On a busy machine, the web process's own timeouts can expire; it then retries."""


def load(client: httpx.Client, path: str, status: int = 200) -> html.HtmlElement:
    """Return a page as soon as all its lookups have succeeded."""

    def attempt() -> list[httpx.Response]:
        response = client.get(path)
        is_pending = response.status_code == 503 or any(
            each in response.text for each in _INCOMPLETE
        )
        return [] if is_pending else [response]

    (response,) = wait_until(
        f"the complete page {path}", attempt, timeout=60, interval=0.1
    )
    assert response.status_code == status, response.text
    return html.fromstring(response.text)


def text(page: html.HtmlElement, element_id: str = "main") -> str:
    """Return the text of an element, with single spaces between its parts."""
    return " ".join(" ".join(page.get_element_by_id(element_id).itertext()).split())


def await_text(client: httpx.Client, path: str, element_id: str, wanted: str) -> None:
    """Reload a page until an element has some text."""

    def shown() -> str:
        page = load(client, path)
        has_element = page.get_element_by_id(element_id, None) is not None
        return text(page, element_id) if has_element else ""

    wait_until(
        f"`{wanted}` on {path}",
        lambda: wanted in shown(),
        timeout=60,
        interval=0.1,
        describe=shown,
    )


def events(response: httpx.Response) -> Iterator[tuple[str, object]]:
    """Yield the name and the data of each server-sent event."""
    name = ""
    for line in response.iter_lines():
        key, _, value = line.partition(": ")
        if key == "event":
            name = value
        elif key == "data":
            yield name, json.loads(value)


def await_page(stream: Iterator[tuple[str, object]], wanted: str) -> str:
    """Return the first update that has some HTML, within 120 events."""
    for _, (name, data) in zip(range(120), stream, strict=False):
        if name == "page" and wanted in str(data):
            return str(data)
    raise AssertionError(f"no update has `{wanted}`")
