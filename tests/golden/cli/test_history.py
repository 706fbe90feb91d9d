"""The time line of a real cluster: a move, a standby, a kill, a pulled cable.

`CLUSTERD_ACCEPT=1 pytest tests/golden/cli` writes what is drawn now.
"""

import json
import os
import time
from pathlib import Path

from clusterd.cli.picture import EMPTY, text_of
from clusterd.cli.render.history import incident_picture, incidents_picture
from clusterd.state.views.incidents import incident_concerns, incidents

FOLDER = Path(__file__).parent / "cases" / "history"


def test_incidents_in_a_list_and_in_full() -> None:
    """Causes first; what followed in a line; the whole story on demand."""
    entries = json.loads((FOLDER / "failover.json").read_text())
    found = incidents(entries)
    now = found[-1]["at_wall"] + 60

    listed = incidents_picture(found, frozenset(), now, time.gmtime, 80)
    vip = frozenset({"vip"})
    concerned = [each for each in found if incident_concerns(each, vip)]
    of_vip = incidents_picture(concerned, vip, now, time.gmtime, 80)
    lost = next(each for each in found if "n2 is lost" in each["what"])
    whole = incident_picture(lost, time.gmtime, 80)

    drawn = text_of((*listed, EMPTY, *of_vip, EMPTY, *whole)) + "\n"
    golden = FOLDER / "failover.txt"
    if os.environ.get("CLUSTERD_ACCEPT"):
        golden.write_text(drawn)
    assert golden.read_text() == drawn
    assert max(map(len, drawn.splitlines())) <= 80
