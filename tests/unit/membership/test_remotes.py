"""How long a voter considers a remote member silent."""

from clusterd.membership.peers import Peers
from clusterd.membership.remotes import RemoteSilence
from clusterd.model.names import NodeName
from clusterd.safety.timing import REMOTE

R1 = NodeName("r1")


def test_member_that_joins_an_old_cluster_is_silent_only_since_it_joined():
    silence = RemoteSilence(Peers(0.0, REMOTE.loss), 0.0)

    def listen(seconds):
        for now in seconds:
            silence.note_listening(now)

    listen(range(101))
    assert silence.of(R1, 100) == 0

    listen(range(101, 121))
    assert silence.of(R1, 120) == 20
