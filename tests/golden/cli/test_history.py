"""Golden test for `history`, from a recorded move, standby, kill and link failure.

`CLUSTERD_ACCEPT=1 pytest tests/golden/cli` updates the expected output.
"""

import json
import os
import time
from pathlib import Path

from clusterd.cli.picture import EMPTY, text_of
from clusterd.cli.render.history import incident_picture, incidents_picture
from clusterd.state.views.incidents import incident_concerns, incidents

CASES = Path(__file__).parent / "cases" / "history"


def test_incident_list_and_detail_match_golden() -> None:
    entries = json.loads((CASES / "failover.json").read_text())
    found = incidents(entries)
    now = found[-1]["at_wall"] + 60

    listed = incidents_picture(found, frozenset(), now, time.gmtime, 80)
    vip = frozenset({"vip"})
    concerned = [each for each in found if incident_concerns(each, vip)]
    of_vip = incidents_picture(concerned, vip, now, time.gmtime, 80)
    lost = next(each for each in found if "n2 is lost" in each["what"])
    whole = incident_picture(lost, time.gmtime, 80)

    output = text_of((*listed, EMPTY, *of_vip, EMPTY, *whole)) + "\n"
    golden = CASES / "failover.txt"
    if os.environ.get("CLUSTERD_ACCEPT"):
        golden.write_text(output)
    assert golden.read_text() == output
    assert max(map(len, output.splitlines())) <= 80
