"""A joining Galera member asks the writer last."""

import pytest

from clusterd.builtin_agents.galera.candidate import Report, choose_donors
from clusterd.ocf.members import Member


@pytest.mark.parametrize(
    ("details", "donors"),
    [
        (("", "", ""), "n3,n2,n1,"),
        (("", "", "writer="), "n2,n1,n3,"),
        (("blocked=n4:", "blocked=n4:4444", "blocked=n4:;writer="), "n1,n3"),
    ],
)
def test_only_a_blocked_port_excludes_a_donor(details, donors):
    serving = [
        Report(Member(f"n{number}", "", 0), "serving", each)
        for number, each in enumerate(details, 1)
    ]

    assert choose_donors("n4", serving) == donors
