"""Stray folders that retention would have deleted, and everything that keeps such a folder."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import edit_replies
from harness.simulation.kafka.errors import CODES
from sluice.kafka.supervisors import SupervisorClient, SupervisorError
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.replicas.expired_stray_folders import has_folder_expired
from sluice.plan.replicas.stray_folders import StrayEvidence
from tests.unit.engine.cluster.stray_world import (
    make_stray_world,
    put_hold,
    reconcile,
    start_log_again,
)

HOUR_MS = 3_600_000


@pytest.fixture
def world():
    return make_stray_world()


def leave_last_copy(world, age_ms=HOUR_MS + 1, **changes):
    """Leave one folder whose records the partition doesn't have, in a topic that keeps records for an hour."""
    world.kafka.set_config("orders", {"retention.ms": str(HOUR_MS)})
    start_log_again(world, "orders", 0)
    folder = world.disks.folders[0]
    newest = None if age_ms is None else int(world.now.timestamp() * 1000) - age_ms
    world.disks.folders = [replace(folder, evidence=replace(folder.evidence, max_timestamp_ms=newest), **changes)]


async def is_kept(world):
    await reconcile(world)
    return bool(world.disks.folders)


async def test_a_kept_folder_is_deleted_when_its_newest_record_expires(world):
    leave_last_copy(world, age_ms=HOUR_MS)
    assert await is_kept(world)
    world.now += timedelta(minutes=1)
    assert not await is_kept(world)


@pytest.mark.parametrize(
    "config",
    [
        {"cleanup.policy": "compact"},
        {"cleanup.policy": "compact,delete"},
        {"cleanup.policy": ""},
        {"retention.ms": "-1", "retention.bytes": "1"},
    ],
    ids=str,
)
async def test_only_deletion_by_time_counts(world, config):
    leave_last_copy(world)
    world.kafka.set_config("orders", config)
    assert await is_kept(world)


@pytest.mark.parametrize("changes", [{"age_ms": None}, {"topic_id": ""}, {"topic_id": "another"}], ids=str)
async def test_a_folder_is_kept_unless_its_time_and_its_topic_are_certain(world, changes):
    leave_last_copy(world, **changes)
    assert await is_kept(world)


async def test_a_folder_is_kept_if_its_topics_settings_cannot_be_read(world):
    def refuse(reply, _):
        reply.results[0].error_code = CODES["TOPIC_AUTHORIZATION_FAILED"]

    leave_last_copy(world)
    edit_replies(world.kafka, "DescribeConfigs", refuse)
    assert await is_kept(world)


@pytest.mark.parametrize("hold", ["object", "ACL", "object during the check"])
async def test_a_hold_keeps_an_expired_folder(world, hold):
    leave_last_copy(world)
    if hold == "object":
        put_hold(world)
    elif hold == "ACL":
        world.kafka.add_acl("User:*", "Delete", "Topic", "orders", permission="Deny")
    else:
        edit_replies(world.kafka, "DescribeConfigs", lambda *_: put_hold(world))
    assert await is_kept(world)


@pytest.mark.parametrize(
    ("in_force", "own", "is_expired"), [(1, 1, True), (-1, 1, False), (1, -1, False), (1, 2 * HOUR_MS, False)]
)
def test_a_temporary_setting_can_keep_a_folder_but_never_deletes_one(world, in_force, own, is_expired):
    leave_last_copy(world)
    [folder] = world.disks.folders
    topic = TopicDescription(name="orders", id=folder.topic_id, internal=False, partitions=())
    configs = [
        {"cleanup.policy": ConfigValue("delete", False), "retention.ms": ConfigValue(str(value), True)}
        for value in (in_force, own)
    ]
    assert has_folder_expired(folder, topic, *configs, world.now) == is_expired


async def list_with_answer(monkeypatch, **fields):
    batch = {"lastOffset": 1, "bytes": 70, "header": "00" * 61}
    folder = {"name": "a", "topic": "a", "partition": 0, "topicId": "id", "bytes": 70, "topicDeleted": False}

    async def answer(*_):
        return [folder | {"lastBatch": batch} | fields]

    monkeypatch.setattr(SupervisorClient, "_request", answer)
    return await SupervisorClient().list_stray_folders("host", None)


async def test_a_supervisor_that_cannot_tell_reports_no_time(monkeypatch):
    [folder] = await list_with_answer(monkeypatch, maxTimestamp=None)
    assert folder.evidence.max_timestamp_ms is None


async def test_an_image_that_leaves_out_evidence_is_understood(monkeypatch):
    [folder] = await list_with_answer(monkeypatch)
    assert folder.evidence.max_timestamp_ms is None


async def test_an_image_that_reports_no_evidence_proves_nothing(monkeypatch):
    answer = [{"name": "a", "topic": "a", "partition": 0, "topicId": "id", "bytes": 70}]
    monkeypatch.setattr(SupervisorClient, "_request", AsyncMock(return_value=answer))
    [folder] = await SupervisorClient().list_stray_folders("host", None)
    assert (folder.evidence.last_batch, folder.evidence.topic_deleted) == (None, False)


@pytest.mark.parametrize("value", [-1, False, "5"])
async def test_a_time_that_is_no_timestamp_is_an_error(monkeypatch, value):
    with pytest.raises(SupervisorError):
        await list_with_answer(monkeypatch, maxTimestamp=value)


@pytest.mark.parametrize(
    ("changes", "topic_id", "policy", "is_expired"),
    [
        ({}, "id", " delete ", True),
        ({}, "id", None, False),
        ({}, "another", "delete", False),
        ({"topic_id": ""}, "", "delete", False),
        ({"evidence": StrayEvidence(None, topic_deleted=False)}, "id", "delete", False),
    ],
)
def test_a_folder_expires_only_with_a_known_time_policy_and_topic_id(world, changes, topic_id, policy, is_expired):
    leave_last_copy(world, topic_id="id")
    folder, topic = replace(world.disks.folders[0], **changes), TopicDescription("orders", topic_id, ())
    config = {"cleanup.policy": ConfigValue(policy, False), "retention.ms": ConfigValue(f" {HOUR_MS}", True)}
    assert has_folder_expired(folder, topic, config, config, world.now) is is_expired
