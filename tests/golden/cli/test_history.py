"""Golden test for `history`, from a recorded move, standby, kill and link failure."""

import json
import time
from pathlib import Path

from clusterd.cli.layout import BLANK_LINE, plain_text
from clusterd.cli.render.history import render_incident, render_incidents
from clusterd.views.incidents import incident_concerns, incidents

CASES = Path(__file__).parent / "cases" / "history"


def test_incident_list_and_detail_match_golden(golden) -> None:
    entries = json.loads((CASES / "failover.json").read_text())
    found = incidents(entries)
    now = found[-1]["at_wall"] + 60

    listed = render_incidents(found, frozenset(), now, time.gmtime, 80)
    vip = frozenset({"vip"})
    concerned = [each for each in found if incident_concerns(each, vip)]
    of_vip = render_incidents(concerned, vip, now, time.gmtime, 80)
    lost = next(each for each in found if "n2 is lost" in each["what"])
    whole = render_incident(lost, time.gmtime, 80)

    output = plain_text((*listed, BLANK_LINE, *of_vip, BLANK_LINE, *whole)) + "\n"
    golden(CASES / "failover.txt", output)
    assert max(map(len, output.splitlines())) <= 80


def test_author_is_named_once_if_the_cause_names_them() -> None:
    entry = json.loads((CASES / "failover.json").read_text())[0]
    entry |= {"kind": "fencing", "text": "fencing n2"}
    entry |= {"cause": "requested by root", "author": "root"}
    (found,) = incidents([entry])

    listed = render_incidents([found], frozenset(), entry["at_wall"], time.gmtime, 200)
    whole = render_incident(found, time.gmtime, 200)

    lines = plain_text((*listed, *whole)).splitlines()
    assert {each.count("by root") for each in lines if "fencing n2" in each} == {1}


def test_author_is_named_if_the_cause_names_a_longer_name() -> None:
    entry = json.loads((CASES / "failover.json").read_text())[0]
    entry |= {"kind": "fencing", "text": "fencing n2"}
    entry |= {"cause": "requested by al-ice", "author": "al"}
    (found,) = incidents([entry])

    lines = plain_text(render_incident(found, time.gmtime, 200)).splitlines()

    assert {each.count("by al") for each in lines if "fencing n2" in each} == {2}


def test_incident_with_several_requests_lists_each() -> None:
    entry = json.loads((CASES / "failover.json").read_text())[0]
    entry |= {"kind": "standby", "author": "alice", "transition": ""}
    found = incidents([{**entry, "text": f"standby {each}"} for each in ("n1", "n2")])

    listed = render_incidents(found, frozenset(), entry["at_wall"], time.gmtime, 200)

    _, title, other = plain_text(listed).splitlines()
    assert "standby n1" in title
    assert other.strip() == "· standby n2"
