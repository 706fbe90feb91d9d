"""The import reads the scripts of a keepalived.conf, and refuses what cannot work."""

import pytest

from clusterd.config.import_report import Disposition
from tests.unit.config.keepalived.texts import imported, instance, script

PATH = "/etc/keepalived/check.sh"
WEIGHTED = script("db", "weight -5", command=f'"{PATH}"') + instance(
    "track_script { db }"
)


def refusals(text, scripts):
    found = imported(text, includes=scripts).notes
    return [each.text for each in found if each.disposition is Disposition.REFUSED]


@pytest.mark.parametrize(
    "line",
    [
        "systemctl stop keepalived",
        "/usr/bin/systemctl --no-block stop keepalived.service",
        "pidof nginx || systemctl disable --now keepalived",
        "  service keepalived restart # again",
        "/etc/init.d/keepalived stop",
        "echo 'giving up'; killall -9 keepalived",
        'pkill -f "keepalived"',
        "kill $(cat /run/keepalived.pid)",
        "ps -ef | grep keepalived | awk '{print $2}' | xargs kill",
        "docker stop keepalived",
        "systemctl stop $UNIT",
        'kill "${pid}"',
        'kill "$(pidof keepalived)"',
        'su root -c "service keepalived stop"',
        'os.system("systemctl stop keepalived")',
        "systemctl restart keepalived; exit 1",
        "systemctl stop keepalived; fi; exit 1",
    ],
)
def test_check_that_stops_keepalived_is_refused_with_its_line(line):
    text = f"#!/bin/sh\nUNIT=keepalived\npid=$(pidof keepalived)\n{line} -pHUNTER\n"

    (refusal,) = refusals(WEIGHTED, {PATH: text})

    assert f"in {PATH}:4," in refusal
    assert "HUNTER" not in refusal


@pytest.mark.parametrize(
    "line",
    [
        "# systemctl stop keepalived",
        'echo "will not stop keepalived" >>/var/log/keepalived.log',
        "logger -t keepalived restart nginx",
        "systemctl restart nginx >>/var/log/keepalived/check.log",
        "pkill -USR1 keepalived",
        "/etc/keepalived/nginx.sh stop",
        "pidof nginx >/var/log/keepalived.log",
    ],
)
def test_script_that_only_mentions_keepalived_is_accepted(line):
    scripts = {
        PATH: f"#!/bin/sh\n{line}\n",
        "/etc/init.d/keepalived": "#!/bin/sh\ntest $1 = stop && pkill keepalived\n",
    }

    assert refusals(WEIGHTED, scripts) == []


@pytest.mark.parametrize(
    "line",
    [
        "killall -0 keepalived",
        "pidof keepalived && systemctl start nginx",
        "systemctl is-active --quiet keepalived",
        "/etc/init.d/keepalived status",
        "pidof keepalived || exit 1\npidof nginx",
        "if ! pidof keepalived; then\n  exit 1\nfi",
    ],
)
def test_check_that_needs_keepalived_to_run_is_refused(line):
    (refusal,) = refusals(WEIGHTED, {PATH: f"#!/bin/sh\n{line}\n"})

    assert f"tests whether keepalived runs in {PATH}:2," in refusal


@pytest.mark.parametrize(
    "call",
    ['. "$(dirname "$0")/lib.sh"', "cd /etc/keepalived; ./lib.sh", "$DIR/lib.sh"],
)
def test_helper_beside_the_script_is_read(call):
    helper = "/etc/keepalived/lib.sh"
    scripts = {PATH: f"#!/bin/sh\n{call}\n", helper: "systemctl stop keepalived"}

    (refusal,) = refusals(WEIGHTED, scripts)

    assert f"in {helper}:1," in refusal


def test_weighted_check_that_stops_keepalived_becomes_required():
    found = imported(WEIGHTED, includes={PATH: "#!/bin/sh\npkill keepalived\n"})

    rules = {each["name"]: each for each in found.yaml["constraints"]["location"]}
    assert rules["web-db"]["when"] == {"attribute": "db", "value": 0}
    assert rules["web-db"]["score"] == "-inf"


@pytest.mark.parametrize(
    "text",
    [
        instance(f'notify_fault "/bin/bash {PATH} fault"'),
        instance('notify_backup "/usr/bin/outer"'),
        instance('notify_backup "/bin/systemctl stop keepalived"'),
        instance() + "virtual_server 203.0.113.10 3306 {\nreal_server 10.0.0.1 3306 {\n"
        f"notify_down {PATH}\n}}\n}}",
    ],
    ids=["interpreter", "called script", "inline", "notify_down"],
)
def test_any_other_script_that_stops_keepalived_is_refused(text):
    scripts = {
        PATH: "#!/bin/sh\npkill keepalived\n",
        "/usr/bin/outer": f"#!/bin/sh\n/usr/bin/outer again\n. {PATH}\n",
    }

    (refusal,) = refusals(text, scripts)

    assert "stops or starts keepalived" in refusal


@pytest.mark.parametrize(
    "start", ["", "\ufeff#!/bin/sh\n", "#!/bin/sh\r\n", "\n#!/bin/sh\n"]
)
def test_script_that_the_kernel_cannot_execute_is_refused(start):
    (refusal,) = refusals(WEIGHTED, {PATH: f"{start}true\n"})

    assert "valid `#!` line" in refusal


@pytest.mark.parametrize(
    "code",
    [
        'log "keepalived is master, start the proxy"; systemctl start haproxy',
        "mail -s 'keepalived: restart of the proxy' root",
        'logging.info("keepalived asks to stop nginx")',
        'pidof nginx || die "see the keepalived status page"',
        "pidof nginx || { systemctl stop keepalived; exit 1; }",
        "if ! pidof nginx; then\n  pkill keepalived\n  exit 1\nfi",
        "pidof keepalived >>/tmp/log\npidof nginx",
        "pidof keepalived || true",
    ],
)
def test_check_that_may_work_without_keepalived_is_to_review(code):
    found = imported(WEIGHTED, includes={PATH: f"#!/bin/sh\n{code}\n"})

    (note,) = [each for each in found.notes if f"{PATH}:" in each.text]
    assert note.disposition is Disposition.REVIEW


def test_message_about_keepalived_does_not_make_a_weighted_check_required():
    message, plain = (
        imported(WEIGHTED, includes={PATH: f"#!/bin/sh\n{each}\n"}).yaml
        for each in ('log "keepalived may stop"', "true")
    )

    assert message == plain


@pytest.mark.parametrize(
    "text",
    [
        instance(f'notify "{PATH}"'),
        script("db", command=f'"{PATH} > /dev/null"') + instance("track_script { db }"),
    ],
    ids=["notification", "run by a shell"],
)
def test_missing_interpreter_line_that_fails_no_check_is_to_review(text):
    found = imported(text, includes={PATH: "true\n"})

    (note,) = [each for each in found.notes if "valid `#!` line" in each.text]
    assert note.disposition is Disposition.REVIEW


def test_script_that_cannot_be_read_is_named_unless_nothing_uses_it():
    assert f"`{PATH}` could not be read" in imported(WEIGHTED).report
    assert PATH not in imported(script("db", command=PATH) + instance()).report
