"""After a rollback, the previous release's operator treats a Rewind with ``onlyForward`` as the upgrade notes say."""

import pytest

from harness.simulation.kubernetes.chart import load_crds
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.journal import audit, ledger
from tests.support.released_code import run_in_release


def skip_today(*, stops):
    """The ReplayJob, the journal and the offsets of a skip to offset 5, which the group has passed in partition 1."""
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        kafka = simulation.kafka
        kafka.create_topic("orders", 2, KEEP)
        for number in (0, 1):
            kafka.produce("orders", number, *[b"order"] * 10)
        kafka.join("billing", "orders", "m1")
        kafka.commit("billing", {("orders", 0): 4, ("orders", 1): 9}, member="m1")
        if stops:
            kafka.leave("billing")
        rewind = {"group": "billing", "to": {"offset": 5}, "onlyForward": True, "waitForInactiveSeconds": 600}
        attempt = simulation.workers.create("skip", {"mode": "Rewind", "rewind": rewind})
        simulation.wait(20)
        assert attempt.phase == ("Completed" if stops else "Pending")
        journal = {
            module.TOPIC: (dict(module.CONFIG), [(one.key, one.value) for _, one in list_records(kafka, module.TOPIC)])
            for module in (ledger, audit)
            if module.TOPIC in kafka.topics
        }
        return simulation.get(attempt.key), journal, kafka.topics["orders"].id, dict(kafka.groups["billing"].offsets)


def roll_back(job, journal, topic_id, offsets, crds, undoes):
    """Run the operator on that state after the consumers have stopped. Returns the reason and the group's offsets."""
    from sluice.api.objects import Key
    from tests.simulation.kafka import NewRecord
    from tests.simulation.kubernetes import kinds
    from tests.simulation.simulation import Simulation
    from tests.simulation.subjects.cluster import ExternalCluster
    from tests.simulation.subjects.replays.workers import ReplayWorkers

    if crds is not None:
        kinds.load_crds = lambda: crds
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        violate = simulation.violate
        # With newer CRDs, the unknown field is an error of the ReplayJob.
        simulation.violate = lambda check, details: "older than the CRDs" in str(details) or violate(check, details)
        kafka = simulation.kafka
        kafka.create_topic("orders", 2, {"retention.ms": "-1"})
        for number in (0, 1):
            kafka.produce("orders", number, *[b"order"] * 10)
        kafka.join("billing", "orders", "m1")
        kafka.commit("billing", offsets, member="m1")
        kafka.leave("billing")
        for topic, (config, records) in journal.items():
            if topic not in kafka.topics:
                kafka.create_topic(topic, 1, config)
            for key, value in records:
                value = value.replace(topic_id.encode(), kafka.topics["orders"].id.encode())
                kafka.produce(topic, 0, NewRecord(key, value))
        del job["metadata"]["resourceVersion"]
        simulation.kubernetes.put(job)
        simulation.wait(30)
        key = Key("ReplayJob", "shop", "skip")
        if undoes:
            assert simulation.command("replay", "undo", "skip", "-n", "shop").exit_code == 0
            simulation.wait(30)
        now = kafka.groups["billing"].offsets
        return simulation.get_condition(key, "Ready")["reason"], [now["orders", 0], now["orders", 1]]


@pytest.mark.parametrize(("undoes", "expected"), [(False, ("Completed", [5, 9])), (True, ("Undone", [4, 9]))])
def test_a_completed_skip_doesnt_run_again_and_can_be_undone(undoes, expected):
    assert run_in_release(roll_back, *skip_today(stops=True), None, undoes) == expected


@pytest.mark.parametrize(("keeps_crds", "expected"), [(False, ("Completed", [5, 5])), (True, ("InvalidSpec", [4, 9]))])
def test_a_waiting_skip_loses_its_direction_or_is_invalid(keeps_crds, expected):
    crds = load_crds() if keeps_crds else None
    assert run_in_release(roll_back, *skip_today(stops=False), crds, False) == expected
