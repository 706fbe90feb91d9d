"""`resource rename`, `resource trace`, `bundle` and `operation show`."""

from pathlib import Path

from clusterd.model.names import InstanceName, NodeName
from clusterd.model.status import Operation
from clusterd.state.command import Intend
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION
from tests.fakes.console import console


def _text(server: ApiServerThread) -> str:
    return server.backend.replicated.versions[-1].text


def test_rename_updates_references_and_is_reversible(
    server: ApiServerThread, tmp_path: Path
) -> None:
    done, copied, taken, unknown, *back = console(
        server.path,
        tmp_path,
        "resource rename vip address",
        "resource rename haproxy-clone everywhere",
        "resource rename address haproxy",
        "resource rename vip other",
        "resource rename everywhere haproxy-clone",
        "resource rename address vip",
    )

    assert (done.code, copied.code, taken.code, unknown.code) == (0, 0, 6, 5)
    assert "stop vip" in done.stdout
    assert "start address" in done.stdout
    assert [each.code for each in back] == [0, 0]
    assert _text(server) == CONFIGURATION


def test_tracing_monitor_does_not_interrupt_but_tracing_start_does(
    server: ApiServerThread, tmp_path: Path
) -> None:
    on, start, off, again = console(
        server.path,
        tmp_path,
        "resource trace vip on",
        "resource trace vip on start --dry-run",
        "resource trace vip off",
        "resource trace vip off",
    )

    assert on.code == 0
    assert "interrupted" not in on.stdout
    assert "/trace_ra" in on.stderr
    assert "vip is interrupted" in start.stdout
    assert (off.code, again.code) == (0, 0)
    assert _text(server) == CONFIGURATION


def test_bundle_create_update_and_delete(
    server: ApiServerThread, tmp_path: Path
) -> None:
    web = "bundle create web localhost/httpd replicas=2"

    made, again, wrong, listed, changed, deleted = console(
        server.path,
        tmp_path,
        f"{web} --port 8080:80 --storage /srv:/srv:ro --run 'httpd -f' -m CHG1",
        f"{web} --port 8080:80 --storage /srv:/srv:ro --run 'httpd -f'",
        "bundle create db localhost/db --storage /srv",
        "bundle list",
        "bundle update web replicas=",
        "bundle delete web",
    )

    assert made.code == 0, made.stderr
    assert "is unchanged" in again.stdout
    assert wrong.code == 64
    assert "ports: [{port: 8080, internal-port: 80}]" in listed.stdout
    assert "source-dir: /srv, target-dir: /srv, options: ro" in listed.stdout
    assert (changed.code, deleted.code) == (0, 0)
    assert _text(server) == CONFIGURATION


def test_operation_show_accepts_name_or_id_and_prints_reason(
    server: ApiServerThread, tmp_path: Path
) -> None:
    backend = server.backend
    member = backend.replicated.members[0]
    hanging = Operation(
        operation_id="7.1", node=NodeName("n1"), session=member.session,
        instance=InstanceName("vip"), operation="stop", timeout=60.0, transition="7-1",
    )  # fmt: skip
    backend.is_working = False
    summary = ("stop vip on n1: it moves", "start vip on n2: it moves")
    backend.commit(
        Intend(
            operations=(hanging,), transition="7-1", summary=summary, wall=backend.wall
        )
    )

    shown, by_id, data, nothing, unknown = console(
        server.path,
        tmp_path,
        "operation show vip",
        "operation show 7.1",
        "operation show vip -o json",
        "operation show haproxy",
        "operation show vipp",
    )

    assert shown.stdout == by_id.stdout
    assert shown.stdout.startswith("stop vip on n1\n")
    assert "timeout 1min" in shown.stdout
    assert "stop vip on n1: it moves" in shown.stdout
    assert '"kind": "OperationDetailList"' in data.stdout
    assert (shown.code, nothing.code, unknown.code) == (0, 2, 5)
