"""The requests by which stray folders are compared with their live partitions, and the verdicts that follow."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import edit_replies, spy_on
from harness.simulation.kafka.errors import CODES
from sluice.engine.cluster.stray_verdicts import judge_stray_folders
from sluice.kafka.admin.samples import ANSWER_BYTES
from sluice.plan.replicas.stray_folders import HeldNames, StrayVerdict
from tests.unit.engine.cluster.stray_world import leave_folder, make_stray_world

DELETE, NOT_CONTINUED, UNKNOWN = StrayVerdict.DELETE, StrayVerdict.NOT_CONTINUED, StrayVerdict.UNKNOWN


@pytest.fixture
def world():
    return make_stray_world()


async def judge(world, folders, held=(), not_continued=()):
    admin = await world.admin()
    verdicts = await judge_stray_folders(
        admin, folders, HeldNames(held), not_continued, lambda _, config: config, world.now
    )
    return [verdicts[folder] for folder in folders]


def with_evidence(folder, **changes):
    return replace(folder, evidence=replace(folder.evidence, **changes))


def leave_shortened_folder(world):
    topic = world.kafka.create_topic("x" * 249, placements=[[0, 1]])
    folder = leave_folder(world, topic.name, 0)
    return replace(folder, name=folder.name[-255:], topic=topic.name[:213])


async def test_held_folders_cost_no_request(world):
    assert await judge(world, world.disks.folders, held={"orders"}) == [StrayVerdict.HELD] * 2
    assert not world.asked


async def test_only_a_folder_with_a_shortened_name_is_looked_for_among_all_topics(world):
    described = spy_on(await world.admin(), "each_topic")
    assert await judge(world, [leave_shortened_folder(world), *world.disks.folders]) == [DELETE] * 3
    assert [call.args for call in described.call_args_list] == [(("orders",),), ()]


async def test_a_recorded_deletion_proves_nothing_while_the_topic_cannot_be_described(world):
    def refuse(reply, _):
        for topic in reply.topics:
            topic.error_code = CODES["TOPIC_AUTHORIZATION_FAILED"]

    folders = [
        with_evidence(folder, topic_deleted=True) for folder in (world.disks.folders[0], leave_shortened_folder(world))
    ]
    edit_replies(world.kafka, "Metadata", refuse)
    assert await judge(world, folders) == [UNKNOWN] * 2


async def test_the_result_of_an_earlier_comparison_remains_while_a_replica_lags(world):
    world.kafka.fall_behind(1)
    folders = world.disks.folders
    assert await judge(world, folders, not_continued=folders[:1]) == [NOT_CONTINUED, StrayVerdict.NOT_IN_SYNC]
    assert not world.asked["Fetch"]


async def test_folders_that_cannot_be_compared_do_not_delay_the_others(world):
    first, second = world.disks.folders
    folders = [with_evidence(first, last_batch=None), second]
    assert await judge(world, folders) == [StrayVerdict.UNREADABLE, DELETE]


async def test_one_check_compares_eight_folders_of_a_partition_in_their_order(world):
    folders = [leave_folder(world, "orders", 0) for _ in range(9)]
    assert await judge(world, folders) == [DELETE] * 8 + [StrayVerdict.COMPARING]


@pytest.mark.parametrize(("silent_from", "expected"), [(0, [UNKNOWN, UNKNOWN]), (1, [DELETE, StrayVerdict.COMPARING])])
async def test_the_comparison_continues_in_the_next_check_only_if_this_one_has_decided_anything(
    world, silent_from, expected
):
    def fail(reply, _):
        for partition in reply.responses[0].partitions:
            if partition.partition_index == 1 or world.asked["Fetch"] > silent_from:
                partition.error_code = CODES["KAFKA_STORAGE_ERROR"]

    folders = [world.disks.folders[1], *(leave_folder(world, "orders", 0) for _ in range(9))]
    edit_replies(world.kafka, "Fetch", fail)
    verdicts = await judge(world, folders)
    assert [verdicts[1], verdicts[-1]] == expected


@pytest.mark.parametrize(
    ("sizes", "requests"),
    [([ANSWER_BYTES - 200, 100, 100], 1), ([ANSWER_BYTES - 199, 100, 100], 2), ([ANSWER_BYTES + 1], 1)],
)
async def test_batches_are_fetched_together_as_far_as_they_fit_in_one_answer(world, sizes, requests):
    world.kafka.create_topic("films", placements=[[0, 1]] * 3)
    folders = [leave_folder(world, "films", index) for index in range(len(sizes))]
    folders = [
        with_evidence(one, last_batch=replace(one.evidence.last_batch, size_bytes=size))
        for one, size in zip(folders, sizes, strict=True)
    ]
    assert (await judge(world, folders), world.asked["Fetch"]) == ([DELETE] * len(sizes), requests)


async def test_a_batch_behind_an_open_transaction_is_found(world):
    world.kafka.produce("orders", 0, "undecided", transaction=world.kafka.begin("open"))
    assert await judge(world, [leave_folder(world, "orders", 0)]) == [DELETE]


@pytest.mark.parametrize(
    ("is_crowded", "is_empty", "verdict"), [(True, True, UNKNOWN), (False, True, NOT_CONTINUED), (True, False, DELETE)]
)
async def test_an_empty_answer_proves_nothing_if_other_partitions_may_have_taken_its_room(
    world, is_crowded, is_empty, verdict
):
    admin = await world.admin()
    read = admin.each_sample

    async def read_changed(*arguments, **options):
        answers = await read(*arguments, **options)
        for place, sample in answers.found.items():
            answers.found[place] = sample._replace(crowded=is_crowded, batches=b"" if is_empty else sample.batches)
        return answers

    with patch.object(admin, "each_sample", read_changed):
        assert await judge(world, world.disks.folders[:1]) == [verdict]


async def test_the_settings_of_a_topic_are_read_only_for_a_kept_folder_with_a_known_time(world):
    undated, empty = (
        world.disks.folders[0],
        replace(with_evidence(world.disks.folders[1], max_timestamp_ms=0), size_bytes=0),
    )
    assert await judge(world, [undated, empty]) == [DELETE] * 2
    assert not world.asked["DescribeConfigs"]
