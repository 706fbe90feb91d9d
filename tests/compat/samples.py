"""Write sample data in every frozen format; `record` runs this on a released commit."""

import dataclasses
import enum
import json
import sqlite3
import sys
import tempfile
import types
import typing
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from clusterd.cli.backup_file import encrypt_backup
from clusterd.daemon.identity import NodeIdentity, save_identity
from clusterd.guard.state_file import GuardState, StateFile
from clusterd.host.helpers import guard_protocol, runner_protocol
from clusterd.host.planner_frames import PlanRequest, frame
from clusterd.host.resources.footprints import Footprint, Footprints
from clusterd.host.resources.stop_records import StopRecord, StopRecords
from clusterd.host.self_reset import reset_host, set_reset_permit
from clusterd.host.storage.log_store import LogStore, Record, Save
from clusterd.host.storage.transition_store import TransitionStore
from clusterd.host.tool_directory import write_tool_directory
from clusterd.membership.heartbeat import Renew
from clusterd.model.guard_rule import ResetRule, ResetWaiver, StopStep
from clusterd.model.transition import Transition
from clusterd.net.datagrams import sign
from clusterd.netlink.addresses import Address
from clusterd.planner.compatibility import LAYOUT_TRAILER
from clusterd.policy.plan import plan
from clusterd.raft.entry import ConfState, Entry, HardState, Snapshot
from clusterd.safety.timing import DEFAULT, Timing
from clusterd.state import command as commands
from clusterd.state.backup import Backup, saved_part
from clusterd.wire import raft
from clusterd.wire.backup import BACKUPS
from clusterd.wire.codec import Codec, to_data
from clusterd.wire.command import command_to_bytes, state_to_bytes
from tests.compat import guard_session, interfaces, schema
from tests.compat.history import PASSPHRASE, record_history
from tests.compat.release import ROOT


def example(hint, turn=0, within=()):
    """Return a value with every field set; `turn` selects union and enum members."""
    while isinstance(hint, typing.NewType):
        hint = hint.__supertype__
    if typing.get_origin(hint) is not None:
        return _generic_example(hint, turn, within)
    if issubclass(hint, enum.Enum):
        return list(hint)[turn % len(hint)]
    if hint is Timing:  # It validates its values.
        return DEFAULT
    if not dataclasses.is_dataclass(hint):
        return {str: "text", int: 7, float: 1.5, bool: turn % 2 == 0, bytes: b"b"}[hint]
    hints = typing.get_type_hints(hint)
    fields = dataclasses.fields(hint)
    if hint in within:  # A recursive type ends with its required fields.
        missing = dataclasses.MISSING
        fields = [f for f in fields if f.default is f.default_factory is missing]
    inner = (*within, hint)
    return hint(**{f.name: example(hints[f.name], turn, inner) for f in fields})


def _generic_example(hint, turn, within):
    origin = typing.get_origin(hint)
    parts = _arguments(hint)
    if origin in (typing.Union, types.UnionType):
        return example(parts[turn % len(parts)], turn, within)
    if origin is Mapping:
        return {example(parts[0], turn, within): example(parts[1], turn, within)}
    if parts[-1] is Ellipsis:  # One element for each member of a union.
        is_union = typing.get_origin(parts[0]) in (typing.Union, types.UnionType)
        parts = _arguments(parts[0]) if is_union else parts[:1]
    return origin(example(each, turn, within) for each in parts)


def _arguments(hint):
    return [each for each in typing.get_args(hint) if each is not type(None)]


def sample_datagram():
    """Return a UDP heartbeat that is signed with a fixed ticket."""
    renew = Renew(sender="n2", session=1, sequence=7, sent_at=1.0, boot="b")
    return sign(renew, bytes(range(36)), 5)


def _write_log(folder, log):
    """Store the log behind an empty snapshot, and the final state beside it."""
    empty = state_to_bytes(type(log[0][1])())
    snapshot = Snapshot(index=0, term=1, conf_state=ConfState(voters=(1,)), data=empty)
    entries = [
        Entry(index=state.index, term=1, data=command_to_bytes(proposal))
        for proposal, state in log
    ]
    final = dataclasses.replace(
        snapshot, index=len(log), data=state_to_bytes(log[-1][1])
    )
    hard_state = raft.hard_state_to_bytes(HardState(term=1, vote=1, commit=len(log)))
    records = tuple(Record(index=e.index, data=raft.entry_to_bytes(e)) for e in entries)
    compacted = Record(index=final.index, data=raft.snapshot_to_bytes(final))
    for name, save in (
        ("log.db", Save(hard_state=hard_state, entries=records)),
        ("snapshot.db", Save(hard_state=hard_state, snapshot=compacted)),
    ):
        with closing(LogStore(folder / name)) as store:
            store.save(save)
        with closing(sqlite3.connect(folder / name)) as database:
            database.execute("VACUUM")


def _write_backup(folder, log):
    """Back up the state that the log later restores. It contains no key."""
    saved = next(p.command.saved for p, _ in log if type(p.command) is commands.Restore)
    backup = Backup(state=saved_part(saved), secrets={"pem": "text"}, timing="fast")
    data = encrypt_backup(BACKUPS.pack(backup), PASSPHRASE, cost=10)
    (folder / "cluster.backup").write_bytes(data)


def _write_planner(folder, views):
    plans = {}
    for number, (name, view) in enumerate(views.items(), start=1):
        request = PlanRequest(number=number, state=view, transition=f"1-{number}")
        (folder / f"planner-{name}.frame").write_bytes(frame(request, LAYOUT_TRAILER))
        plans[name] = to_data(plan(view), Transition)["summary"]
    TransitionStore(folder).save("1-2", views["failover"], plan(views["failover"]))
    return plans


def _codec_samples(roots):
    for name, root in roots.items():
        union = commands.Command if name == "log entry" else root
        count = max(2, len(typing.get_args(union)))
        for turn in range(count):
            yield [name, Codec(root).encode(example(root, turn)).decode()]


def _runner_samples():
    for kind in typing.get_args(runner_protocol.Message):
        required = example(kind, within=(kind,))
        yield {
            "full": runner_protocol.encode(example(kind)).decode(),
            "defaults": runner_protocol.encode(required).decode(),
            "required": [
                each.name
                for each in dataclasses.fields(kind)
                if each.default is each.default_factory is dataclasses.MISSING
            ],
        }


def _guard_samples(folder, scratch):
    address = Address(
        ip="192.0.2.9",
        prefix=24,
        nic="eth0",
        label="eth0:1",
        scope=253,
        metric=50,
        preferred=False,
        noprefixroute=True,
    )
    hold = guard_protocol.Hold(resource="vip", address=address, session=3)
    exclusive = {"vip": "kernel", "db": "process", "data": "fence"}
    lease = guard_protocol.Lease(
        until=812.5,
        session=3,
        exclusive=exclusive | {"share": "stop"},
        sent=811.0,
        asked=810.0,
        stops={
            "db": StopStep(level=1, stop_timeout=30.0, demote_timeout=9.0, within=59.0),
            "share": StopStep(reset=ResetRule.UNLESS_STOPPED),
        },
        freeze_until=822.5,
        waiver=ResetWaiver.TEMPORARY,
    )
    with closing(StateFile(scratch / "state.sock")) as file:
        expected = {"192.0.2.10": "other"}
        file.save(
            GuardState(
                held=(hold,), expected=expected, lease=lease, forfeited=2, released=1
            )
        )
        file.save_deadline(lease.until)
    held = json.loads((scratch / "state.sock.held").read_bytes())
    _write(folder / "guard-held.json", {**held, "boot": "BOOT-ID"})
    messages = [
        json.loads(guard_protocol.lease_datagram(lease)),
        guard_protocol.hold_object(hold),
        {"verb": "lease", "session": 3, "until": 812.5},
        guard_session.HOLD,
        {"verb": "expect", **guard_session.ADDRESS, "session": 3},
        {"verb": "release", **guard_session.ADDRESS},
        *({"verb": verb} for verb in ("attach", "status", "end")),
    ]
    for message in messages:
        parsed = guard_protocol.parse_request(guard_protocol.encode(message))
        yield {"message": message, "parsed": dataclasses.asdict(parsed)}


def _write_reset_reason(folder, scratch):
    """Save the reason of a self-reset, with a restart that does nothing."""
    reason = scratch / "reason"
    set_reset_permit(scratch / "guard.sock", reason)
    errors = {"share": "failed with exit code 1: busy"}
    reset_host(scratch / "guard.sock", ["share"], errors, lambda: None, timeout=60.0)
    saved = json.loads(reason.read_bytes())
    _write(folder / "reset-reason.json", {**saved, "wall": 1.5e9, "boot": "BOOT-ID"})


def _write(file, data):
    """Write JSON with one line for each entry of the two outer levels."""

    def text(value, depth):
        if depth == 0 or not isinstance(value, dict | list) or not value:
            return json.dumps(value)
        if isinstance(value, list):
            return "[\n" + ",\n".join(text(each, 0) for each in value) + "\n]"
        lines = (f"{json.dumps(k)}: {text(v, depth - 1)}" for k, v in value.items())
        return "{\n" + ",\n".join(lines) + "\n}"

    file.write_text(text(data, 2) + "\n")


def main(folder, scratch):
    """Write all fixtures into `folder`."""
    folder.mkdir()
    roots = interfaces.resolve_all(interfaces.CODEC_ROOTS)
    pickled = interfaces.resolve_all(interfaces.PICKLE_ROOTS)
    log, views = record_history()
    _write_backup(folder, log)
    _write_log(folder, log)
    Footprints(folder).write("footprint", example(Footprint))
    StopRecords(folder).write(
        dataclasses.replace(example(StopRecord), instance="stop-record")
    )
    (folder / "heartbeat.datagram").write_bytes(sample_datagram())
    save_identity(
        folder / "node.json", dataclasses.replace(example(NodeIdentity), timing="fast")
    )
    write_tool_directory(scratch / "tools", Path("/run/clusterd/api.sock"))
    names = {name: sorted(set(each())) for name, each in interfaces.NAME_LISTS.items()}
    names["literals"] = sorted(set(interfaces.variables_and_event_kinds()))
    names["SDK modules"] = sorted(interfaces.sdk_modules())
    names["tools"] = sorted(each.name for each in (scratch / "tools").iterdir())
    public = sorted(interfaces.public_python_names())
    for name, data in {
        "schema": schema.dump(roots),
        "codec-samples": list(_codec_samples(roots)),
        "planner-schema": schema.dump(pickled),
        "planner-plans": _write_planner(folder, views),
        "runner": list(_runner_samples()),
        "guard-requests": list(_guard_samples(folder, scratch)),
        "guard-session": guard_session.run(scratch, ROOT),
        "constants": {name: interfaces.constant(name) for name in interfaces.CONSTANTS},
        "names": names,
        "python": {each: " ".join(interfaces.parameters(each)) for each in public},
    }.items():
        _write(folder / f"{name}.json", data)
    _write_reset_reason(folder, scratch)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1]), Path(temporary))
