"""After a blackout, either node can be put into service, and the other rejoins."""

import pytest

from clusterd.model.drain import SERVICE_STOP, SHUTDOWN
from clusterd.model.fencing import FenceAction
from clusterd.model.membership import MemberState
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import RecoveryRequested, RemovalReported, TiebreakerAnswered
from clusterd.state.command import Audit, IssueToken, SetHold, StartFencing
from clusterd.state.formats import FORMAT_4
from clusterd.state.reply import Accepted, Refused
from clusterd.views.drain import return_wait
from tests.cluster.harness import N1, N2, N3, WALL, three_with_vip
from tests.cluster.pair_site import PairSite
from tests.cluster.pairs import KINDS, other, power_off, problems, shut_down, status

pytestmark = pytest.mark.variation_except_first

EXCLUSIVE_KINDS = pytest.mark.parametrize("kind", ["bare", "tiebreaker", "fence"])
CHECKED_KINDS = pytest.mark.parametrize("kind", ["tiebreaker", "fence"])


class UnreachableStorage:
    def call(self, effect):
        number = effect.correlation_id
        return TiebreakerAnswered(correlation_id=number, status=1, reason="no route")


def after_blackout(kind, first="shutdown", **options):
    """Return a pair that is off; n1 went on alone, and has the longer log."""
    site = PairSite(kind, **options)
    getattr(site, first)(N2)
    site.wait()
    site.command()
    for _ in range(50):
        site.world.request(N1, Audit(action="test", node=N1, author="ann", wall=WALL))
    site.shutdown(N1)
    return site


def serve_alone(site, node):
    site.boot(node)
    site.wait()
    site.command()
    assert site.wait(lambda: site.world.holders() == [node])
    site.wait(seconds=2.0)


def starts(site, node):
    return len(site.world.computers[node].runs_of("start"))


@pytest.mark.long_except("cut-bare", "shutdown-tiebreaker", "cut-fence")
@EXCLUSIVE_KINDS
@pytest.mark.parametrize("first", ["shutdown", "cut"])
def test_outdated_node_serves_after_an_override_and_the_other_rejoins(kind, first):
    site = after_blackout(kind, first)
    site.boot(N2)
    assert not site.wait(site.world.holders)
    refused = site.confirm(N2, override=False)
    assert isinstance(refused, Refused)
    assert refused.hint == site.hint(N2)
    assert refused.hint.endswith("confirm-off n1 --override quorum")

    assert isinstance(site.confirm(N2, override=True), Accepted)
    assert site.wait(site.world.holders)
    site.wait(seconds=2.0)
    before = starts(site, N2)
    site.boot(N1)
    own_history = site.world.state(N1).history

    assert site.wait(site.is_whole)
    (discarded,) = site.world.computers[N1].disk.discarded
    assert set(own_history) <= set(discarded.history)
    assert not set(discarded.history) <= set(site.world.state(N1).history)
    assert site.world.computers[N2].disk.discarded == []
    assert (site.world.holders(), starts(site, N2)) == ([N2], before)
    assert any("log is replaced" in e.text for e in site.world.state(N1).history)


@CHECKED_KINDS
def test_repaired_node_without_contact_starts_and_fences_nothing(kind):
    site = after_blackout(kind)
    serve_alone(site, N2)

    site.partition()
    site.boot(N1)
    site.wait(seconds=60.0)

    assert (site.mode(N1), site.world.holders()) == ("asking", [N2])
    assert "until n2 answers" in problems(site.world, N1)["no-quorum"]["text"]
    site.repair()
    assert site.wait(site.is_whole)


@pytest.mark.long_except("shutdown-bare", "cut-tiebreaker", "cut-fence")
@EXCLUSIVE_KINDS
@pytest.mark.parametrize("first", ["shutdown", "cut"])
def test_last_node_boots_alone_and_serves_without_an_operator(kind, first):
    site = after_blackout(kind, first)
    fencings = len(site.world.fenced)

    site.boot(N1)

    assert site.wait(site.world.holders)
    calls = site.world.fenced[fencings:]
    assert {each.instruction.action.value for each in calls} <= {"status"}


@pytest.mark.long_except(
    "False-n2 n1 n2-bare",
    "True-n2-bare",
    "False-n2-tiebreaker",
    "True-n2 n1-tiebreaker",
    "False-n2 n1-fence",
)
@EXCLUSIVE_KINDS
@pytest.mark.parametrize("turns", [[N2], [N2, N1], [N2, N1, N2]], ids=" ".join)
@pytest.mark.parametrize("both_boot", [False, True])
def test_log_of_the_node_that_served_last_is_kept(kind, turns, both_boot):
    site = after_blackout(kind)
    for node in turns:
        site.cut(other(node))
        serve_alone(site, node)
    last = turns[-1]
    kept = site.world.state(last).history[-1]

    if both_boot:
        site.cut(last)
        site.boot(last)
    site.boot(other(last))

    assert site.wait(site.is_whole)
    assert kept in site.world.state(N1).history


@pytest.mark.long_except("False-bare", "True-tiebreaker", "True-fence")
@EXCLUSIVE_KINDS
@pytest.mark.parametrize("both_boot", [False, True])
def test_power_cut_before_the_repaired_node_has_received_the_log(kind, both_boot):
    site = after_blackout(kind)
    serve_alone(site, N2)
    world, passes = site.world, site.world.passes
    world.passes = lambda sender, *_: sender == N1
    site.boot(N1)
    assert site.wait(lambda: world.state(N2).takeovers[-1].covers_term)
    site.cut(N1)
    site.cut(N2)
    world.passes = passes
    serve_alone(site, N1)
    kept = world.state(N1).history[-1]

    if both_boot:
        site.cut(N1)
        site.boot(N1)
    site.boot(N2)

    assert site.wait(site.is_whole)
    assert kept in world.state(N2).history


def test_superseded_node_that_hears_its_peer_offers_no_override():
    site = after_blackout("bare")
    serve_alone(site, N2)
    site.world.passes = lambda sender, *_: sender == N2
    site.boot(N1)
    site.wait()

    assert site.mode(N1) == "superseded"
    assert site.hint(N1).startswith("n2 is running")
    assert site.confirm(N1, override=True).text == "n2 is not off"


def test_wrong_override_is_a_split_brain_until_one_node_reboots():
    site = PairSite("bare")
    site.shutdown(N2)
    site.partition()
    site.boot(N2)
    site.wait()
    site.may_run_twice = True
    site.confirm(N2, override=True)
    site.wait()

    site.repair()
    site.wait()

    assert all("split-brain" in problems(site.world, each) for each in (N1, N2))
    site.cut(N2)
    site.may_run_twice = False
    site.boot(N2)
    assert site.wait(site.is_whole)
    assert site.world.holders() == [N1]


def test_override_needs_log_format_5():
    site = after_blackout("bare", log_format=FORMAT_4)
    site.boot(N2)
    site.wait()

    assert isinstance(site.confirm(N2, override=True), Refused)
    assert site.hint(N2).endswith("cluster recover")


def test_restarted_daemon_of_the_only_voter_does_not_ask():
    site = PairSite("tiebreaker")
    site.shutdown(N2)
    site.wait()

    site.world.kill(N1)
    site.boot(N1)

    assert site.mode(N1) == "only-voter"


def test_only_voter_that_learns_of_its_removal_starts_nothing():
    site = after_blackout("bare")
    site.boot(N2)
    site.wait()
    site.world.feed(N2, RecoveryRequested(correlation_id=1000, author="ann"))
    site.partition()  # n2 refuses the connection.
    site.boot(N1)
    site.wait(seconds=5.0)

    site.world.feed(N1, RemovalReported(N2))
    site.wait(seconds=30.0)

    assert (site.mode(N1), site.world.holders()) == ("removed", [N2])


def test_node_that_boots_into_a_split_brain_starts_nothing():
    site = after_blackout("bare", "cut")
    site.boot(N2)
    site.wait()
    site.world.feed(N2, RecoveryRequested(correlation_id=1000, author="ann"))

    site.boot(N1)
    site.wait(seconds=30.0)

    assert site.world.holders() == [N2]
    assert "split-brain" in problems(site.world, N1)


def test_removed_majority_starts_nothing_if_one_of_it_is_told():
    world = three_with_vip()
    for each in (N2, N3):
        power_off(world, each)
    world.run(5.0)
    world.feed(N1, RecoveryRequested(correlation_id=1000, author="ann"))
    world.cut = {N1}

    for each in (N2, N3):
        world.start(each)
    world.feed(N2, RemovalReported(N1))
    world.run(15.0)

    assert world.holders() == [N1]


def test_booted_voter_leaves_the_resource_on_a_node_that_started_it_alone():
    site = after_blackout("available")
    site.boot(N2)
    assert site.wait(site.world.holders)

    site.boot(N1)

    assert site.wait(site.is_whole)
    assert (site.world.holders(), starts(site, N2)) == ([N2], 1)


@EXCLUSIVE_KINDS
def test_exit_waits_for_a_returning_peer_and_gives_it_the_vote(kind):
    site = PairSite(kind)
    site.shutdown(N2)
    site.wait()
    site.boot(N2)
    site.wait(seconds=0.5)

    site.shutdown(N1)

    assert site.wait(site.world.holders)
    site.wait()
    assert site.mode(N2) == "only-voter"
    assert site.world.state(N2).takeovers == site.world.state(N2).fencings == ()


def test_exit_just_after_the_return_of_the_vote_leaves_the_peer_its_quorum():
    site = PairSite("bare")
    site.shutdown(N2)
    site.wait()
    site.boot(N2)
    site.world.until(lambda: site.world.state(N2).member(N2).has_vote)

    shut_down(site.world, N2)
    site.wait()

    assert site.mode(N1) == "only-voter"


def test_override_withdraws_the_request_that_had_fenced_this_node():
    site = PairSite("fence")
    off = StartFencing(target=N2, action=FenceAction.OFF, reason="x", by_operator=True)
    site.world.submit(N1, off)
    site.wait()
    site.cut(N1)

    serve_alone(site, N2)
    site.wait()

    assert site.running() == site.world.holders() == [N2]


@EXCLUSIVE_KINDS
def test_overridden_node_whose_daemon_was_only_stopped_rejoins(kind):
    site = PairSite(kind)
    site.shutdown(N2)
    site.wait()
    session = site.world.state(N1).member(N1).session
    site.world.kill(N1)
    site.world.release(N1, session)
    serve_alone(site, N2)

    site.boot(N1)

    assert site.wait(site.is_whole)


def test_missing_round_outweighs_a_peer_that_is_off():
    text = KINDS["fence"] + "cluster: {properties: {tiebreaker: /share}}"
    site = after_blackout("fence", text=text)
    serve_alone(site, N2)
    site.cut(N2)

    site.boot(N1)

    assert not site.wait(site.world.holders, 40.0)


def test_status_warns_while_the_tiebreaker_lacks_the_override():
    site = after_blackout("tiebreaker")
    site.world.computers[N2].tiebreaker = UnreachableStorage()

    serve_alone(site, N2)

    assert "keep n1 off" in problems(site.world, N2)["tiebreaker-unusable"]["next"]


def test_node_that_keeps_asking_starts_only_what_has_on_doubt_start():
    web = "{web: {agent: test:Echo, meta: {release: process, on-doubt: start}}, vip:"
    site = after_blackout("tiebreaker", text=KINDS["tiebreaker"].replace("{vip:", web))
    site.world.computers[N1].tiebreaker = UnreachableStorage()

    site.boot(N1)
    site.wait()

    assert site.world.computers[N1].active == {"web"}


def test_no_third_node_joins_before_the_overridden_one_is_back():
    site = after_blackout("bare")
    serve_alone(site, N2)
    token = IssueToken(digest="d", expires_wall=WALL + 1e6, wall=WALL)

    assert "node remove n1" in site.world.request(N2, token).hint

    site.boot(N1)
    assert site.wait(site.is_whole)
    assert isinstance(site.world.request(N2, token), Accepted)


def test_overridden_node_that_had_added_a_witness_starts_nothing():
    site = PairSite("bare")
    site.shutdown(N2)
    site.wait()
    site.world.join(N3, through=N1, is_witness=True)
    site.wait()
    site.cut(N1)
    site.world.passes = lambda a, b, _: {a, b} != {N2, N3}
    serve_alone(site, N2)

    site.boot(N1)
    site.wait()

    assert site.world.holders() == [N2]


@pytest.mark.parametrize("first", ["shutdown", "cut"])
def test_remote_member_follows_the_node_that_overrode(first):
    site = PairSite("bare")
    site.world.join("r1", through=N1, is_remote=True)
    site.wait()
    getattr(site, first)(N2)
    site.wait()
    site.command()
    site.wait()
    site.cut(N1)
    site.boot(N2)
    site.wait()

    site.command()

    state = site.world.state
    assert site.wait(lambda: state(N2).member("r1").state is MemberState.ONLINE, 60.0)


@pytest.mark.parametrize("kind", [*KINDS, "witness"])
def test_drain_waits_for_the_returning_peer(kind):
    site = PairSite(kind)
    world, gaps = site.world, []
    site.shutdown(N2)
    site.wait()
    world.watch = lambda: world.holders() or gaps.append(world.now)

    site.boot(N2)
    site.shutdown(N1)

    assert world.holders() == [N2]
    assert max(gaps) - min(gaps) < world.timing.heartbeat


def drain(world, node, message):
    hold = Hold(kind=HoldKind.STANDBY, node=node, until_reboot=True, message=message)
    world.request(node, SetHold(hold=hold))


def test_drain_does_not_wait_for_a_node_that_is_going_down_too():
    world = PairSite("witness").world

    drain(world, N1, SHUTDOWN)

    assert return_wait(status(world, N2)) == 0.0


def test_available_node_serves_if_its_stopped_service_starts_alone():
    site = PairSite("available")
    drain(site.world, N2, SERVICE_STOP)
    shut_down(site.world, N2)
    site.cut(N1)

    site.boot(N2)

    assert site.wait(site.world.holders)
