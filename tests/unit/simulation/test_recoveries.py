"""Only Kafka is lost, or its cluster gets another name. The acts of the theme check their own results."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.simulation.history import story
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subjects.recoveries.replays import GROUP, ORDERS, await_end, list_values
from sluice.api.objects import Key
from sluice.journal.rewind_ledger import RewindEntry, RewindLedger
from sluice.kafka.errors import KafkaUnreachableError

REWIND = Key("ReplayJob", "shop", "rewind-1")
TO_THE_END = {"mode": "Rewind", "rewind": {"group": GROUP, "to": {"at": "Latest"}}}


def write_as_earlier_releases():
    """Their entries have no hash of the spec."""
    to_json = RewindEntry.to_json
    return patch.object(RewindEntry, "to_json", lambda entry: to_json(replace(entry, spec_hash=None)))


def run_replay(simulation, name, spec):
    """Apply a ReplayJob in place of one of that name; returns its last phase, and all that it says."""
    key = Key("ReplayJob", "shop", name)
    if simulation.get(key):
        simulation.delete(key)
        simulation.moves.wait_until(lambda: not simulation.get(key))
    simulation.apply(*key, {"clusterRef": simulation.moves.reference, **spec})
    del simulation.manifests[key]
    status = await_end(simulation, key)
    return status["phase"], " ".join(
        [simulation.get_condition(key)["message"], *status.get("plan", {}).get("warnings", ())]
    )


def add_second_cluster(simulation):
    """Another Kafka with the topic ``mirror``; returns it, and the spec of a Copy to that topic."""
    kafka = simulation.add_kafka("second.example:9092")
    kafka.authorizer, kafka.super_users = True, simulation.kafka.super_users
    kafka.set_password("sluice", "secret")
    kafka.create_topic("mirror", 1)
    key, address = Key("MessagingCluster", "kafka", "second"), {"bootstrapServers": ["second.example:9092"]}
    simulation.apply(*key, merge_patch(simulation.cluster.spec, {"external": address}))
    del simulation.manifests[key]
    target = {"topic": "mirror", "clusterRef": {"name": key.name, "namespace": key.namespace}}
    return kafka, {"source": {"topic": ORDERS}, "target": target, "provenance": "Headers"}


@pytest.mark.parametrize("how", ["deleted", "another name"])
def test_minimum_retentions_outlast_two_restores(how):
    with story("recoveries", 2) as simulation:
        for state in ("waits", "retained", *(["window"] if how == "deleted" else [])):
            simulation.kept.leave_class(state=state)
        for _ in range(2):
            simulation.moves.lose_kafka(how=how)
        assert simulation.moves.count == 2
        assert "FloorLowered" not in [notice.reason for notice in simulation.notices]


def test_a_cluster_that_a_hold_protects_is_restored_without_being_deleted():
    with story("recoveries", 2) as simulation:
        simulation.kept.hold()
        simulation.erased.erase(count=2, is_stuck=True)
        simulation.moves.lose_kafka(how="status")
        assert simulation.get_condition(Key("Erasure", "shop", "bob"))["reason"] == "NotErased"


def test_pointers_from_before_a_restore_are_left_out_and_the_archive_has_their_records():
    with story("recoveries", 3) as simulation:
        simulation.pointers.fail()
        simulation.moves.lose_kafka(how="deleted")
        assert any("only point to an offset can't be sent" in notice.text for notice in simulation.notices)


def test_a_finished_rewind_of_an_earlier_release_is_known_under_a_new_name_and_can_be_undone():
    with story("recoveries", 2) as simulation:
        with write_as_earlier_releases():
            simulation.finished.rewind(to="the end")
        simulation.moves.rename()
        assert simulation.get_status(REWIND)["phase"] == "AlreadyCompleted"
        simulation.finished.undo()
        assert simulation.get_status(REWIND)["phase"] == "Undone"
        assert run_replay(simulation, REWIND.name, TO_THE_END)[0] == "Undone"
        one_back = merge_patch(TO_THE_END, {"rewind": {"to": {"at": None, "shift": -1}}})
        assert run_replay(simulation, REWIND.name, one_back)[0] == "Completed"


def test_a_rewind_that_was_cancelled_before_its_plan_stays_cancelled_under_a_new_name():
    with story("recoveries", 2) as simulation:
        simulation.finished.copy()
        spec = {"clusterRef": simulation.moves.reference, **TO_THE_END}
        simulation.kafka.join(GROUP, ORDERS)
        simulation.apply(*REWIND, merge_patch(spec, {"rewind": {"waitForInactiveSeconds": 600}}))
        simulation.command("replay", "cancel", REWIND.name, "-n", REWIND.namespace, answers="y\n", ctrl_c=10)
        assert await_end(simulation, REWIND)["phase"] == "Cancelled"
        simulation.kafka.leave(GROUP)
        simulation.moves.rename()
        assert await_end(simulation, REWIND)["phase"] == "Cancelled"


def test_after_a_restore_a_rewind_is_not_undone_and_one_that_the_point_lacks_says_so():
    with story("recoveries", 2) as simulation:
        simulation.finished.rewind(to="the end")
        simulation.moves.lose_kafka(how="another name", point="older", is_busy=True)
        simulation.finished.undo()
        assert "previous offsets now refer to different records" in simulation.get_condition(REWIND)["message"]
        assert "may have undone the Rewind" in simulation.get_condition(REWIND._replace(name="rewind-2"))["message"]


def test_a_rewind_that_was_under_way_when_kafka_was_lost_does_not_move_its_group_twice():
    with story("recoveries", 2) as simulation:
        simulation.finished.copy()
        with patch.object(RewindLedger, "finish", side_effect=KafkaUnreachableError("no answer")):
            simulation.apply(*REWIND, {"clusterRef": simulation.moves.reference, **TO_THE_END})
            simulation.wait(5)
            simulation.kafka.produce(ORDERS, 0, b"unread")
            simulation.moves.lose_kafka(how="deleted")
        assert await_end(simulation, REWIND)["phase"] == "Refused"
        assert "may already have moved the group" in simulation.get_condition(REWIND)["message"]


@pytest.mark.parametrize(("how", "phase"), [("deleted", "AlreadyCompleted"), ("another name", "Refused")])
def test_a_finished_copy_to_another_kafka_does_not_run_again_when_its_source_is_restored(how, phase):
    with story("recoveries", 2) as simulation:
        simulation.finished.rewind(to="the end")
        second, spec = add_second_cluster(simulation)
        assert run_replay(simulation, "mirror", spec)[0] == "Completed"
        copied = list_values(second, "mirror")
        simulation.moves.lose_kafka(how=how)
        assert run_replay(simulation, "mirror", spec)[0] == phase
        spec["ordering"] = "AcceptReordering"
        assert run_replay(simulation, "skipping", spec | {"skipPresent": {"by": "Provenance"}})[0] == "Refused"
        assert "spec.accept: [CopiedBeforeRestore]" in run_replay(simulation, "trial", spec)[1]
        assert run_replay(simulation, "mirror", spec | {"runId": "2"})[0] == "Completed"
        assert list_values(second, "mirror") == copied * 2


def test_provenance_headers_with_the_previous_name_of_a_cluster_are_not_relied_on():
    with story("recoveries", 2) as simulation:
        simulation.finished.rewind(to="the end")
        _, spec = add_second_cluster(simulation)
        run_replay(simulation, "mirror", spec)
        simulation.moves.rename()
        skipping = spec | {"skipPresent": {"by": "Provenance"}, "ordering": "AcceptReordering"}
        phase, said = run_replay(simulation, "skipping", skipping)
        assert (phase, f"under the name kafka/demo/{ORDERS}" in said) == ("Refused", True)


@pytest.mark.parametrize(("point", "has_begun"), [("newest", False), ("older", True)])
def test_a_copy_whose_plan_has_previous_offsets_copies_nothing_after_a_restore(point, has_begun):
    with story("recoveries", 2) as simulation:
        simulation.finished.rewind(to="the end")
        simulation.kafka.create_topic("shop-target", 1)
        simulation.edit(simulation.moves.key, {"replayPolicy": {"approvals": 1}})
        key = Key("ReplayJob", "shop", "planned")

        def apply():
            spec = {"source": {"topic": ORDERS}, "target": {"topic": "shop-target"}, "pace": {"recordsPerSecond": 1}}
            simulation.apply(*key, {"clusterRef": simulation.moves.reference, **spec})
            simulation.wait(3)
            if has_begun:
                simulation.command("replay", "approve", key.name, "-n", key.namespace, user="bob")
                simulation.wait(3)
            simulation.annotate(key, {"sluice.dev/suspend": "1"})
            simulation.wait(3)
            simulation.edit(simulation.moves.key, {"replayPolicy": None})

        if point == "newest":
            apply()
        with patch.object(simulation.finished, "act_after_point", apply):
            simulation.moves.lose_kafka(how="deleted", point=point)
        before = list_values(simulation.kafka, "shop-target")
        simulation.annotate(key, {"sluice.dev/resume": "1"})
        assert await_end(simulation, key)["phase"] == "Failed"
        assert list_values(simulation.kafka, "shop-target") == before
