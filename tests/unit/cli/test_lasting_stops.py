"""`stop`, `demote` and `unmanage` last until their opposite, on a fake cluster."""

import json
from dataclasses import replace

import pytest

from clusterd.api.client import LocalClient
from clusterd.model.resource import Role
from clusterd.state.backup import saved_part
from clusterd.state.command import ClearHold, ConfirmRestore, Restore
from clusterd.state.formats import FORMAT_5, FORMAT_6, with_format
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console

pytestmark = pytest.mark.variation_except_first

SITE = """\
resources:
  worker: {agent: "clusterd:Dummy", params: {state: /worker}}
  disk: {agent: "clusterd:Dummy", params: {state: /disk}}
  app: {agent: "clusterd:Dummy", params: {state: /app}}
  page: {agent: "clusterd:Dummy", params: {state: /page}}
  shard: {agent: "clusterd:Dummy", params: {state: /shard}}
  boxed: {agent: "clusterd:Dummy", params: {state: /boxed}}
  db: {agent: "clusterd:Stateful"}
groups:
  shop: {members: [disk, app]}
clones:
  pages: {resource: page}
  shards: {resource: shard, globally-unique: true, max: 2}
  dbs: {resource: db, promotable: true}
bundles:
  box: {engine: podman, image: example, resource: boxed}
load-balancers:
  web:
    address: 192.0.2.10
    listeners:
      http: {port: 80, members: ["192.0.2.21:80"]}
"""


class Site:
    """A cluster of three nodes that runs `SITE`."""

    def __init__(self, server, folder):
        self.server, self.backend, self.folder = server, server.backend, folder
        self.apply(f"{SITE}# This comment makes a later apply of SITE a new version.\n")

    def run(self, line, code=0):
        (result,) = console(self.server.path, self.folder, line)
        assert result.code == code, result.stderr
        return result

    def json(self, line, code=0):
        return json.loads(self.run(f"{line} -o json", code).stdout)

    def apply(self, text=SITE, options="", code=0):
        (self.folder / "site.yaml").write_text(text)
        return self.run(f"config apply {self.folder}/site.yaml {options}", code)

    def running(self):
        self.server.on_loop(self.backend.settle)
        found = self.json("status")["resources"]
        return {
            e["name"] for top in found for e in (top, *top["members"]) if e["nodes"]
        }

    def holds(self):
        return [(e["kind"], e["resource"]) for e in self.json("status")["holds"]]

    def commit(self, command):
        self.server.on_loop(lambda: self.backend.commit(command))

    def change_state(self, change):
        state = change(self.backend.replicated)
        self.server.on_loop(lambda: setattr(self.backend, "replicated", state))

    def restore(self, saved):
        base = self.backend.replicated.version
        self.commit(Restore(saved=saved, fingerprint="", base=base))
        self.commit(ConfirmRestore())


@pytest.fixture
def site(server, tmp_path):
    return Site(server, tmp_path)


def test_cluster_stop_outlasts_apply_rollback_and_edits(site):
    everything = site.running()
    stopped = site.run('cluster stop -m "power work"')

    site.apply(options="--dry-run")
    applied = site.apply()
    again = site.apply()
    site.run("config rollback 2")
    site.run("property set stop-all=false")

    assert "To undo: clusterctl cluster start" in stopped.stderr
    assert "stays stopped" in applied.stderr
    assert "power work" in applied.stderr
    assert "is unchanged" in again.stdout
    assert not site.running()
    (hold,) = site.json("status")["holds"]
    assert (hold["message"], hold["undo"]) == ("power work", "clusterctl cluster start")
    assert hold["author"]
    assert "cluster stopped since" in site.run("status").stdout
    site.run("cluster start")
    assert (site.running(), site.holds()) == (everything, [])


@pytest.mark.parametrize(
    "name", ["worker", "shop", "app", "pages", "page", "shard", "box", "boxed", "web"]
)
def test_hold_has_the_effect_of_the_written_setting(site, name):
    everything = site.running()
    site.run(f"resource stop {name}")
    stopped, rest = site.backend.replicated.configuration, site.running()

    site.apply()

    assert site.backend.replicated.configuration == stopped
    assert site.running() == rest < everything
    started = site.run(f"resource start {name}")
    assert "C185" not in started.stderr
    assert (site.running(), site.holds()) == (everything, [])


@pytest.mark.parametrize(
    ("verb", "opposite"), [("demote", "promote"), ("unmanage", "manage")]
)
def test_demote_and_unmanage_outlast_apply(site, verb, opposite):
    before = site.backend.replicated.configuration
    site.run(f"resource {verb} dbs")
    held = site.backend.replicated.configuration

    site.apply()

    assert site.backend.replicated.configuration == held != before
    assert site.holds() == [(verb, "dbs")]
    site.run(f"resource {opposite} dbs")
    assert (site.backend.replicated.configuration, site.holds()) == (before, [])


def test_demote_replaces_a_stop_and_leaves_unmanage(site):
    for verb in ("unmanage", "stop", "demote"):
        site.run(f"resource {verb} dbs")

    assert site.holds() == [("unmanage", "dbs"), ("demote", "dbs")]


def test_file_can_stop_a_demoted_clone(site):
    site.run("resource demote dbs")

    site.apply(
        SITE.replace(
            "promotable: true", "promotable: true, meta: {target-role: stopped}"
        )
    )

    assert (
        site.backend.replicated.configuration.top_of("dbs").meta.target_role
        is Role.STOPPED
    )


@pytest.mark.parametrize(
    "setting",
    ["meta: {target-role: started}", "rules: [{meta: {target-role: Started}}]"],
)
def test_member_cannot_override_the_stop_of_its_group(site, setting):
    site.run("resource stop shop")

    site.apply(SITE.replace("/disk}", f"/disk}}, {setting}"))

    assert not site.running() & {"disk", "app"}


def test_repeated_stop_changes_only_the_reason(site):
    site.run("resource stop worker -m first")

    assert not site.json("resource stop worker")["changed"]
    site.run("resource stop worker -m second")
    assert [e["message"] for e in site.json("status")["holds"]] == ["second"]


def test_dry_runs_show_the_effect_and_change_no_hold(site):
    planned = site.json("resource stop worker --dry-run", 10)
    assert (site.holds(), "worker" in str(planned["summary"])) == ([], True)
    site.run("resource stop worker")

    unchanged = json.loads(site.apply(options="--dry-run -o json").stdout)
    site.apply()
    start = site.json("resource start worker --dry-run", 10)

    assert (unchanged["changes"], unchanged["foreseen"]["steps"]) == ([], 0)
    assert start["foreseen"]["steps"]
    assert site.holds() == [("stop", "worker")]


def test_status_explain_and_history_name_the_reason(site):
    site.run('resource stop worker -m "new schema"')
    site.apply()

    (worker,) = (e for e in site.json("status")["resources"] if e["name"] == "worker")
    assert "new schema" in worker["note"]
    assert "new schema" in site.run("explain worker").stdout
    site.run("resource start worker")
    texts = [each.text for each in site.backend.replicated.history]
    assert "configuration v3 (stop of worker)" in texts
    assert "configuration v5 (stop of worker ended)" in texts


@pytest.mark.parametrize(
    ("name", "old", "new", "heirs"),
    [
        ("worker", "  worker:", "  helper:", ["helper"]),
        ("shop", "  shop:", "  store:", ["store"]),
        ("pages", "  pages:", "  sites:", ["sites"]),
        ("web", "  web:", "  www:", ["www"]),
        ("shop", "groups:\n  shop: {members: [disk, app]}\n", "", ["disk", "app"]),
        ("shop", "[disk, app]", "[disk]", ["app", "shop"]),
        ("worker", "[disk, app]", "[disk, app, worker]", ["worker"]),
        ("pages", "  pages: {resource: page}\n", "", ["page"]),
    ],
)
def test_stop_follows_renamed_and_regrouped_resources(site, name, old, new, heirs):
    site.run(f"resource stop {name}")
    rest = site.running()

    site.apply(SITE.replace(old, new))

    assert site.holds() == [("stop", each) for each in heirs]
    assert site.running() == rest
    site.run(f"resource start {' '.join(heirs)}")
    assert site.running() >= {*heirs}


def test_hold_ends_with_its_resource(site):
    site.run("resource stop worker")

    deleted = site.run("resource delete worker")
    site.apply()

    assert "C185" not in deleted.stderr
    assert (site.holds(), "worker" in site.running()) == ([], True)


def test_replacing_a_stopped_resource_warns(site):
    site.run("resource stop worker")

    replaced = site.apply(SITE.replace("worker", "helper"))

    assert "ends, because worker is removed" in replaced.stderr


def test_settings_in_a_file_work_without_a_hold(site):
    everything = site.running()
    text = SITE.replace("/worker}", "/worker}, meta: {target-role: stopped}")
    site.apply(text)
    assert (site.running(), site.holds()) == (everything - {"worker"}, [])
    assert "this ends the stop of `worker`" in site.apply().stderr
    assert site.running() == everything

    site.apply("cluster: {properties: {stop-all: true}}\n" + text)
    assert not site.running()
    site.run("cluster start")
    site.run("resource start worker")
    assert site.running() == everything


@pytest.mark.parametrize(
    "line",
    [
        "cluster stop",
        "resource stop web",
        "resource demote dbs",
        "resource unmanage app",
    ],
)
def test_before_finalize_apply_ends_the_request_with_a_warning(site, line):
    site.change_state(lambda state: replace(state, format=FORMAT_5))
    site.apply()
    before = site.backend.replicated.configuration

    assert "not finalized" in site.run(line).stderr

    assert site.holds() == []
    assert site.apply().stderr.count("this ends the") == 1
    assert site.backend.replicated.configuration == before


def test_stop_from_before_finalize_warns_until_it_is_repeated(site):
    site.change_state(lambda state: replace(state, format=FORMAT_5))
    site.run("cluster stop")
    site.change_state(lambda state: with_format(state, FORMAT_6))

    assert "this ends the stop" in site.apply(options="--dry-run", code=10).stderr
    site.run("cluster stop")
    site.apply()
    assert not site.running()


def test_start_that_was_prepared_earlier_leaves_a_later_stop(site):
    site.run("resource stop worker")

    site.run("resource start worker --if-version 2")

    assert site.holds() == [("stop", "worker")]


def test_api_method_of_the_dashboard_sets_and_ends_the_hold(site):
    def ask(**arguments):
        client = LocalClient(site.server.path)
        return client.request("target-role", {"resource": "worker", **arguments})

    ask(stopped=True, message="why")
    site.apply()
    assert (site.holds(), "worker" in site.running()) == ([("stop", "worker")], False)
    assert not ask(stopped=False, dry_run=True)["changed"]
    assert ask(stopped=False)["changed"]
    assert (site.holds(), "worker" in site.running()) == ([], True)


def test_clearing_all_holds_of_a_resource_leaves_its_stop(site):
    site.run("resource stop worker")

    site.commit(ClearHold(resource="worker"))

    assert site.holds() == [("stop", "worker")]


def test_backup_brings_the_stop_into_a_new_cluster(site):
    site.run("resource stop worker")
    site.apply()
    saved = saved_part(site.backend.replicated)
    site.change_state(lambda _: FakeBackend.with_nodes("n1", "n2", "n3").replicated)

    site.restore(saved)
    site.apply()

    assert (site.holds(), "worker" in site.running()) == ([("stop", "worker")], False)


def test_restoring_an_earlier_backup_leaves_the_stop(site):
    saved = saved_part(site.backend.replicated)
    site.run("cluster stop")

    site.restore(saved)

    assert (site.holds(), site.running()) == ([("stop", None)], set())
