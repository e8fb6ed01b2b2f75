"""One step of a rolling restart, or a requested restart: what is written and deleted, and what prevents it."""

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.node_restart import RESTART_ANNOTATION
from sluice.api.objects import Key
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.engine.cluster.node_restarts import restart_next_node
from sluice.engine.cluster.step_values import NodeDecision
from sluice.manifests import labels
from sluice.plan.cluster.pods.log_recovery import RecoveryProgress
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, EvictionBudget
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode, RestartWait, plan_restart
from sluice.plan.cluster.upgrade.steps import AdvanceNode, DeferRestarts, RecordUpgrade
from sluice.plan.times import format_time
from tests.unit.engine.cluster.running_nodes import (
    BUDGET,
    MINUTE,
    MISSING_FILES,
    ask_kafka,
    begin_deletion,
    claim_key,
    get_budget,
    list_deleted,
    load,
    make_node,
    make_nodes_world,
    observe,
    pod_key,
    put_pod,
    refuse,
    set_budget,
    stateful_set_key,
)

UPGRADE = UpgradeStatus(phase=UpgradePhase.PROGRESSING, target="t", what="a change", started_at="")


@pytest.fixture
def world():
    return make_nodes_world()


def in_order(nodes, _kafka, step=RestartNode):
    return next((step(node, node.why_stale) for node in nodes if node.why_stale), NodesUpToDate())


async def restart(world, choose=in_order, *, stale=(), meanwhile=None, kafka=None, cold=None, members=None, **facts):
    """Observe, let something happen in the meantime, and take the step that ``choose`` returns."""

    async def decide(observed, view):
        return NodeDecision(step=choose(observed.view.nodes, view.state), view=observed.view, cold=cold or {})

    objects = await load(world)
    vars(objects).update(facts)
    observed = observe(world, objects, stale=stale, members=members)
    if meanwhile:
        meanwhile()
    return await restart_next_node(world.context, objects, observed, await ask_kafka(world, **kafka or {}), decide)


def list_changed_nodes(world):
    return [id_ for id_ in range(3) if any(write.key == stateful_set_key(id_) for write in world.writes)]


def request_restart(world, id_=1, **record):
    uid = world.get(pod_key(id_))["metadata"]["uid"]
    record = {
        "request": f"{id_} now",
        "node": id_,
        "requestedAt": format_time(world.now),
        "state": "Waiting",
        "podUid": uid,
        **record,
    }
    world.merge(
        CLUSTER, {"metadata": {"annotations": {RESTART_ANNOTATION: record["request"]}}, "status": {"restart": record}}
    )


async def test_a_restart_closes_the_budget_then_writes_the_template_and_then_deletes_the_pod(world):
    await set_budget(world, EvictionBudget(is_open=True))
    world.kubernetes.journal.clear()
    decided = await restart(world, stale=[1, 2])
    assert decided.step.node.id == 1
    assert [write.key for write in world.writes] == [BUDGET, stateful_set_key(1), pod_key(1)]
    assert (await get_budget(world), world.reasons) == (NO_EVICTIONS, ["Rolling"])
    assert read_progress(world) == world.now.timestamp()


def read_progress(world):
    return next(
        (sample.value for metric in world.context.metrics.roll_progress.collect() for sample in metric.samples), None
    )


async def test_no_node_restarts_if_another_pod_has_gone_down_in_the_meantime(world):
    decided = await restart(world, stale=[1], meanwhile=lambda: put_pod(world, 2, None))
    assert (decided.step.blocked, decided.step.brief) == (False, True)
    assert ([write.key for write in world.writes], read_progress(world)) == ([BUDGET], None)


@pytest.mark.parametrize("refused", [BUDGET, stateful_set_key(1), pod_key(1)], ids=lambda key: key.kind)
async def test_a_refused_write_defers_the_restart(world, refused):
    refuse(world, refused)
    decided = await restart(world, stale=[1])
    assert isinstance(decided.step, DeferRestarts)
    assert (list_deleted(world), world.events) == ([], [])


async def test_a_node_that_kubernetes_refuses_to_restart_is_skipped_but_remains_stale(world):
    refuse(world, stateful_set_key(1))
    decided = await restart(world, stale=[1, 2])
    assert list_deleted(world) == [pod_key(2)]
    assert [node.id for node in decided.view.nodes if node.why_stale] == [1, 2]


@pytest.mark.parametrize("steps", [(AdvanceNode, RestartNode), (RestartNode, AdvanceNode)])
async def test_an_upgrade_never_skips_a_node(world, steps):
    refuse(world, stateful_set_key(1))
    kinds = iter(steps)
    decided = await restart(world, lambda *state: in_order(*state, next(kinds)), stale=[1, 2])
    assert isinstance(decided.step, DeferRestarts)
    assert list_deleted(world) == []


async def test_the_wait_of_the_node_after_a_skipped_one_is_reported(world):
    refuse(world, stateful_set_key(1))
    begin_deletion(world, claim_key(2))
    decided = await restart(world, plan_restart, stale=[1, 2])
    assert isinstance(decided.step, RestartWait)
    assert decided.view.nodes[1].why_stale


@pytest.mark.parametrize(
    ("message", "changes", "reasons"),
    [("", {}, []), ("begun", {}, ["Upgrading"]), ("paused", {"clients_failing_since": "now"}, ["ClientsFailing"])],
)
async def test_a_change_of_the_upgrade_is_published_if_it_has_a_message(world, message, changes, reasons):
    await restart(world, lambda *_: RecordUpgrade(UPGRADE.model_copy(update=changes), message))
    assert world.reasons == reasons


@pytest.mark.parametrize(("stale", "is_kept"), [([], False), ([1], True)])
async def test_unused_files_are_deleted_only_when_no_node_is_stale(world, stale, is_kept):
    unused = Key("ConfigMap", CLUSTER.namespace, "demo-n-0-config-old")
    marks = make_node(0).labels | {labels.PART: "config"}
    world.kubernetes.put(
        {"kind": unused.kind, "metadata": {"namespace": unused.namespace, "name": unused.name, "labels": marks}}
    )
    await restart(world, lambda *_: NodesUpToDate(), stale=stale)
    assert world.exists(unused) is is_kept


async def test_a_requested_restart_deletes_the_pod_of_a_node_that_is_up_to_date(world):
    request_restart(world)
    decided = await restart(world)
    assert (decided.is_requested, decided.restarts, list_deleted(world)) == (True, True, [pod_key(1)])


async def test_a_requested_restart_brings_no_pending_change(world):
    request_restart(world)
    await restart(world, lambda *_: DeferRestarts("until tonight"), stale=[1])
    assert (list_deleted(world), list_changed_nodes(world)) == ([pod_key(1)], [])


@pytest.mark.parametrize("state", ["ready", None], ids=["replaced", "gone"])
async def test_a_request_deletes_only_the_pod_that_it_was_made_for(world, state):
    request_restart(world)
    put_pod(world, 1, state)
    await restart(world)
    assert list_deleted(world) == []


async def test_a_request_that_no_longer_waits_restarts_nothing(world):
    request_restart(world, state="Restarting")
    decided = await restart(world)
    assert (decided.is_requested, decided.request_waits, world.writes) == (False, "", [])


@pytest.mark.parametrize(
    ("choose", "deleted"),
    [(in_order, [pod_key(2)]), (lambda *_: RecordUpgrade(UPGRADE, ""), [])],
    ids=["restart", "record"],
)
async def test_a_request_waits_for_a_step_of_a_rolling_restart(world, choose, deleted):
    request_restart(world)
    decided = await restart(world, choose, stale=[2])
    assert (decided.is_requested, bool(decided.request_waits), list_deleted(world)) == (False, True, deleted)


@pytest.mark.parametrize(
    "obstacle",
    [
        pytest.param(
            lambda world: {"meanwhile": lambda: world.merge(CLUSTER, {"metadata": {"annotations": None}})},
            id="withdrawn",
        ),
        pytest.param(lambda world: {"meanwhile": lambda: refuse(world, pod_key(1))}, id="refused"),
        pytest.param(lambda _: {"cold": {2: "demo-n-2"}}, id="a cold broker"),
        pytest.param(lambda _: {"absent": MISSING_FILES}, id="missing files"),
        pytest.param(lambda _: {"absent": MISSING_FILES, "members": [0, 2]}, id="missing files of a leaving node"),
        pytest.param(lambda _: {"kafka": {"may_answer": True}}, id="a brief outage"),
        pytest.param(lambda world: {"recoveries": {"demo-n-1": RecoveryProgress(at=world.now)}}, id="it may recover"),
    ],
)
async def test_a_request_that_has_to_wait_reports_why_and_deletes_nothing(world, obstacle):
    request_restart(world)
    decided = await restart(world, **obstacle(world))
    assert (decided.restarts, bool(decided.request_waits), list_deleted(world)) == (False, True, [])


async def test_a_node_that_is_down_and_makes_no_progress_restarts_on_request_during_an_outage(world):
    put_pod(world, 1, "starting")
    request_restart(world)
    stalled = {"demo-n-1": RecoveryProgress(at=world.now - 60 * MINUTE)}
    await restart(world, kafka={"may_answer": True, "state": None}, recoveries=stalled)
    assert list_deleted(world) == [pod_key(1)]


async def test_a_requested_restart_keeps_a_pod_that_its_stateful_set_would_not_create_again(world):
    request_restart(world)
    begin_deletion(world, stateful_set_key(1))
    decided = await restart(world, members=[0, 2])
    assert (decided.restarts, list_deleted(world)) == (False, [])
