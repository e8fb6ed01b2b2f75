"""The search for aborted records that have taken the offsets of a standby's lost records."""

import pytest

from sluice.kafka.records.batch import AbortedTransaction
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.source import FetchedBatches, MissingOffsets
from sluice.worker.standby.overwritten_targets import CopiedEnd, find_overwritten_targets

PRODUCER, END = 7, 10
A, B, C = (TopicPartition("orders", number) for number in range(3))
EMPTY = FetchedBatches(memoryview(b""), ())


def with_aborted(*transactions):
    return FetchedBatches(memoryview(b"batch"), [AbortedTransaction(*one) for one in transactions])


OVERWRITTEN = with_aborted((PRODUCER, END - 1))


class Target:
    """Gives one of its ``responses`` to each read. A broker leads either the even or the odd partitions."""

    def __init__(self, *responses):
        self.responses, self.asked = list(responses), []

    def group(self, places):
        return [group for rest in (0, 1) if (group := [place for place in places if place.partition % 2 == rest])]

    async def read(self, wanted, _size):
        assert {(one.topic_id, one.offset) for one in wanted} == {("id", END)}
        self.asked.append([one.place for one in wanted])
        for answer in self.responses.pop(0).items():
            yield answer


async def find(target, *places):
    return await find_overwritten_targets(target, dict.fromkeys(places, CopiedEnd("id", END)), PRODUCER)


@pytest.mark.parametrize(
    ("answer", "is_found"),
    [
        (with_aborted((PRODUCER + 1, 0), (PRODUCER, END - 1)), True),
        (with_aborted((PRODUCER, END)), False),
        (with_aborted((PRODUCER + 1, END - 1)), False),
        (with_aborted(), False),
        (MissingOffsets(END + 5), False),
        (EMPTY, False),
    ],
)
async def test_only_an_own_aborted_transaction_that_starts_before_the_end_shows_a_loss(answer, is_found):
    assert await find(Target({A: answer}, {B: OVERWRITTEN}), A, B) == ({A, B} if is_found else {B})


@pytest.mark.parametrize("first", [with_aborted(), MissingOffsets(None)])
async def test_a_partition_is_read_again_if_a_response_was_throttled_or_had_no_room_for_it(first):
    target = Target({}, {A: first, C: EMPTY}, {C: OVERWRITTEN})
    assert await find(target, A, C) == {C}
    assert target.asked == [[A, C], [A, C], [C]]
