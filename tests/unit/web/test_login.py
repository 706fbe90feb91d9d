"""Browser sessions: the one-time code, the cookie and the logout."""

import pytest

from clusterd.model.user import Role, TokenKind


@pytest.fixture
def browser(site):
    client = site.client(None)
    client.headers["Origin"] = site.url
    return client


def test_login_code_works_once_and_is_not_the_session(site, browser):
    code = site.token(Role.READ, kind=TokenKind.LOGIN)

    elsewhere = {"Origin": "http://other.example"}
    assert browser.post("/login", data={"code": code}, headers=elsewhere).is_error
    cookie = browser.post("/login", data={"code": code}).headers["Set-Cookie"]

    assert code not in cookie
    assert {"HttpOnly", "SameSite=strict"} <= {*cookie.split("; ")}
    assert browser.get("/api/v1/status").status_code == 200
    index = site.backend.state().index
    assert browser.post("/login", data={"code": code}).status_code == 401
    assert site.backend.state().index == index
    assert not [each for each in site.audit if code in repr(each)]


def test_token_logs_in_without_quorum(site, browser):
    token = site.token(Role.READ)
    site.backend.has_quorum = False

    assert browser.post("/login", data={"token": token}).status_code == 303
    assert browser.get("/api/v1/status").json()["quorum"]["has"] is False


@pytest.mark.parametrize(
    ("kind", "status"), [(TokenKind.SESSION, 401), (TokenKind.API, 200)]
)
def test_logout_revokes_a_session_but_not_a_pasted_token(site, kind, status):
    browser = site.browser(kind=kind)
    (token,) = browser.cookies.values()
    form = {"csrf": browser.headers.pop("X-CSRF-Token")}

    assert browser.post("/logout", data=form).status_code == 303

    assert not browser.cookies
    again = browser.get("/api/v1/status", headers={"X-Auth-Token": token})
    assert again.status_code == status
