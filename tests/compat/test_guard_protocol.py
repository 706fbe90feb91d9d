"""The guard's messages, state files and nftables objects keep their form."""

import dataclasses
import json
import struct
from contextlib import closing
from pathlib import Path

import pytest

from clusterd.guard.state_file import StateFile
from clusterd.host.build import LOADED_BUILD
from clusterd.host.helpers import guard_protocol
from tests.compat import guard_session
from tests.compat.release import LATEST, ROOT, differences

REQUESTS = LATEST.fixture("guard-requests")


def _parse(sample):
    return guard_protocol.parse_request(json.dumps(sample["message"]).encode())


@pytest.mark.parametrize("sample", REQUESTS)
def test_released_request_is_parsed_to_the_same_values(sample):
    assert differences(sample["parsed"], dataclasses.asdict(_parse(sample))) == []


def test_lease_and_hold_are_encoded_with_the_released_keys():
    lease, hold = LATEST.fixture("guard-requests")[:2]

    sent = json.loads(guard_protocol.lease_datagram(_parse(lease)))

    assert differences(lease["message"], sent) == []
    assert differences(hold["message"], guard_protocol.hold_object(_parse(hold))) == []


def test_state_files_are_read_and_written_with_the_released_keys(tmp_path):
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    held = {**LATEST.fixture("guard-held"), "boot": boot}
    (tmp_path / "old.sock.held").write_text(json.dumps(held))
    (tmp_path / "old.sock.until").write_bytes(struct.pack("=d", 812.5))

    with closing(StateFile(tmp_path / "old.sock")) as file:
        memory = file.load()
    with closing(StateFile(tmp_path / "new.sock")) as file:
        file.save(memory)
        file.save_deadline(memory.lease.until)

    written = json.loads((tmp_path / "new.sock.held").read_bytes())
    assert differences(held, written) == []
    assert (tmp_path / "new.sock.until").read_bytes()[:8] == struct.pack("=d", 812.5)


@pytest.mark.lab
def test_real_guard_answers_like_the_released_one(tmp_path):
    session = guard_session.run(tmp_path, ROOT)

    recorded = LATEST.fixture("guard-session")
    recorded["attach"]["build"] = LOADED_BUILD
    assert differences(recorded, session) == []
