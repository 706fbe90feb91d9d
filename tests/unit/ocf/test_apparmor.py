"""Which AppArmor profile confines a program, and what a failed action says about it."""

import pytest

from clusterd.ocf import _apparmor_profiles
from clusterd.ocf._apparmor_profiles import enforcing_profile
from clusterd.ocf.agent import Agent, Operation, offers
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import Failed
from clusterd.ocf.parameter import Text
from clusterd.ocf.program import perform


@pytest.fixture
def policy(tmp_path, monkeypatch):
    """Return a function that defines a profile and lists it as loaded."""
    directory = tmp_path / "apparmor.d"
    (directory / "local").mkdir(parents=True)
    monkeypatch.setattr(_apparmor_profiles, "POLICY", directory)
    monkeypatch.setattr(_apparmor_profiles, "LOADED", tmp_path / "profiles")

    def define(header, loaded, body="include if exists <local/own>", file="shop"):
        text = f"# profile old /** {{\n{header} {{\n  /opt/x/** r,\n  {body}\n}}\n"
        (directory / file).write_text(text)
        with (tmp_path / "profiles").open("a") as listed:
            listed.write(f"{loaded}\n")
        return directory

    return define


@pytest.mark.parametrize(
    ("header", "loaded", "is_confined"),
    [
        ("profile shop /opt/x/sbin/shop", "shop (enforce)", True),
        ("profile shop /opt/x/sbin/shop", "shop (kill)", True),
        ("profile a /opt/*/{,s}bin/sh[a-z]? flags=(audit)", "a (enforce)", True),
        ("/opt/x/sbin/shop flags=(audit)", "/opt/x/sbin/shop (enforce)", True),
        ("/opt/x/{bin,sbin}/shop", "/opt/x/{bin,sbin}/shop (enforce)", True),
        ('profile "a b" "/opt/**"', "a b (enforce)", True),
        ("profile a @{sbin}/shop", "a (enforce)", True),
        ("profile shop @{exec_path}", "shop (enforce)", True),
        ("profile other @{exec_path}", "other (enforce)", False),
        ("profile shop /opt/x/sbin/shop", "shop (complain)", False),
        ("profile shop /opt/x/sbin/shop", "old (enforce)", False),
        ("profile shop /opt/*", "shop (enforce)", False),
        ("profile shop /opt/{x", "shop (enforce)", False),
        ("profile shop", "shop (enforce)", False),
    ],
)
def test_profile_confines_if_it_is_enforced_and_attaches(
    policy, header, loaded, is_confined
):
    policy(header, loaded)

    assert (enforcing_profile("/opt/x/sbin/shop") is not None) == is_confined


def test_most_specific_profile_attaches_to_the_target_of_a_link(policy, tmp_path):
    policy("profile all /**", "all (enforce)", file="all")
    policy("profile shop /opt/shop", "shop (enforce)")
    (tmp_path / "link").symlink_to("/opt/shop")

    assert enforcing_profile(str(tmp_path / "link")).name == "shop"


@pytest.mark.parametrize(
    ("body", "file"),
    [
        ("#include <local/opt.shop>", "local/opt.shop"),
        ("#include if exists <local/a>\n  include <local/b>", "local/a"),
        ("# include <local/a>", "shop"),
    ],
)
def test_rules_belong_in_the_first_local_include(policy, body, file):
    directory = policy("profile shop /opt/shop", "shop (enforce)", body)

    assert enforcing_profile("/opt/shop").local_file == directory / file


class Shop(Agent):
    program = Text(help="")
    says = Text(help="")
    more = Text(help="")
    reason = Text(help="")
    operations = offers(Operation("start", timeout=20))

    def start(self):
        if self.program:
            run_command([self.program, self.says, self.more], 10)
        raise Failed(self.reason or self.says)


@pytest.fixture
def start(policy, tmp_path, capsys):
    """Return a function that runs a confined program, and returns the exit reason."""
    program = tmp_path / "shop"
    program.write_text('#!/bin/sh\necho "$1"; exit 1\n')
    program.chmod(0o755)
    policy(f"profile shop {program}", "shop (enforce)")

    def run(**parameters):
        given = {"program": str(program), **parameters}
        environment = {f"OCF_RESKEY_{name}": value for name, value in given.items()}
        assert perform(Shop, ["start"], {**environment, "HA_RSCTMP": "/state"}) == 1
        reason = capsys.readouterr().err.removeprefix("ocf-exit-reason:")
        return reason.replace(str(tmp_path), "").strip()

    return run


def test_denial_names_the_profile_the_rule_and_the_file(start):
    assert start(says="/state/a.cfg: Permission denied", reason="no start") == (
        "no start; AppArmor's profile `shop` confines /shop and may be the cause: add"
        " `/state/{,**} rwlk,` to /apparmor.d/local/own, and run"
        " `apparmor_parser -r /apparmor.d/shop`"
    )


def test_rule_for_another_path_is_taken_only_from_the_public_reason(start):
    says = "in /etc/shop.cfg: cannot open '/srv/a.pem' (Permission denied), see /x"

    assert "add `/srv/a.pem r,` (`rwk` if it writes there) to" in start(says=says)
    hidden = start(says=says, reason="hidden")
    assert "add a rule for the denial in the audit or kernel log to" in hidden
    assert "/srv" not in hidden


def test_denial_in_a_data_directory_gets_a_rule_for_all_of_it(start):
    says = "Can't create test file '/srv/db/a' (Errcode: 13 \"Permission denied\")"

    assert "add `/srv/db/{,**} rwlk,` to" in start(says=says, more="--datadir=/srv/db/")


def test_other_failures_and_other_programs_are_not_blamed_on_apparmor(start):
    denied = "Permission denied"

    assert start(says="syntax error") == "syntax error"
    assert start(says=denied, program="false") == denied
    assert "AppArmor" in start(says=denied)
    assert start(says=denied, program="") == denied
