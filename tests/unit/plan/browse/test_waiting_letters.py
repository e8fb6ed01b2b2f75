"""The listings' number of waiting dead letters, and the offsets by which the dashboard labels its rows, agree."""

import random
from datetime import UTC, datetime
from types import SimpleNamespace

from sluice.plan.browse.group_views import GroupAnswers, find_passed_letters, summarise_group
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicPartition

PLACE = TopicPartition("letters", 0)


def look(status, start, end):
    """The number of waiting dead letters, and the offsets that aren't waiting."""
    spec = {"topics": [], "deadLetters": {"topic": "letters"}}
    metadata = {"namespace": "shop", "name": "billing"}
    body = {"kind": "ConsumerGroup", "metadata": metadata, "spec": spec, "status": {"deadLetters": status}}
    topic = SimpleNamespace(id="id", partitions=[SimpleNamespace(id=0)])
    facts = GroupAnswers(topics={"letters": topic}, ends={PLACE: PartitionEnds(start, end)})
    row = summarise_group("billing", body, facts, datetime.now(UTC))
    return row.dead_letters.waiting, find_passed_letters(body, facts)[PLACE]


def test_the_count_is_the_number_of_retained_offsets_that_were_not_handled():
    draw = random.Random(1)  # noqa: S311
    for _ in range(300):
        start, reached = draw.randrange(15), draw.randrange(15)
        chosen = sorted(draw.sample(range(reached, 20), draw.randrange(1, 21 - reached)))
        status = {"topicId": "id", "redriven": {"0": reached}, "redrivenRanges": {"0": ",".join(map(str, chosen))}}
        waiting = [offset for offset in range(max(start, reached), 20) if offset not in chosen]
        count, passed = look(status, start, 20)
        assert count == len(waiting)
        assert [offset for offset in range(start, 20) if offset not in passed.offsets] == waiting


def test_everything_waits_in_a_topic_that_was_created_again_or_that_has_no_status():
    for status in (None, {"topicId": "earlier", "redriven": {"0": 3}, "redrivenRanges": {"0": "5-6"}}):
        count, passed = look(status, 0, 14)
        assert (count, passed.ranges) == (14, ())


def test_the_count_is_unknown_rather_than_too_high_if_the_status_has_no_room_for_the_ranges():
    count, passed = look({"topicId": "id", "redriven": {"0": 3}, "unlistedPartitions": [0]}, 0, 14)
    assert (count, passed.ranges, passed.is_complete) == (None, ((0, 3),), False)
