"""The walk along commits with lost objects, compared with the same walk before the loss."""

import random
from collections import Counter

import pytest

from harness.simulation.archive_builder import ArchiveBuilder
from sluice.archive.catalog.chunk_walk import DamagedOffsets
from sluice.archive.format.chain import CommitChain, commit_name
from sluice.plan.archive.commits import KeyId, PartitionId


async def walk_offsets(repository, ranges, commit):
    """By partition, each offset in the walk's order, with the damaged objects that it needs."""
    found, reached = {place: [] for place in ranges}, {place: start for place, (start, _) in ranges.items()}
    async for parts in (await repository.catalog.walk_for_restore(ranges, commit)).by_commit():
        for part in parts:
            objects = part.objects if isinstance(part, DamagedOffsets) else ()
            found[part.place] += [(n, objects) for n in range(max(part.first, reached[part.place]), part.end)]
            reached[part.place] = part.end
    return found


@pytest.mark.parametrize("seed", range(12))
async def test_lost_commits_cost_exactly_the_offsets_that_are_read_from_them(seed):
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    archive = await ArchiveBuilder.create()
    topic = archive.add_topic("orders", 3)
    places, commit_of = [PartitionId(topic, number) for number in range(3)], {}
    for number in range(1, 129):
        for place in places:
            end, drawn = archive.positions[place].offset, chance.random()
            if drawn < (0.9, 0.4, 0.05)[place.partition]:
                archive.append(*place, [b"value"] * chance.randint(1, 3))
                commit_of |= {(place, n): number for n in range(end, archive.positions[place].offset)}
            elif drawn > 0.97:
                archive.miss(*place, 2)
            elif drawn > 0.94 and end:
                archive.copy_base(*place, 0, base_end := chance.randint(1, end))
                commit_of |= {(place, n): number for n in range(base_end)}
        await archive.commit(refresh=False)
    await archive.catalog.refresh()
    await archive.catalog.summarize()
    ranges = {p: (chance.randint(0, 3), max(4, archive.positions[p].offset - chance.randint(0, 2))) for p in places}
    whole = await walk_offsets(archive.repository, ranges, 128)

    first = chance.randint(2, 100)
    lost = {first, first + 1, *chance.sample(range(2, 120), 20)}
    for number in lost:
        archive.bucket.lose(commit_name(number))
    repository = await archive.reopen()
    found = await walk_offsets(repository, ranges, 128)

    for place in places:
        assert [offset for offset, _ in found[place]] == [offset for offset, _ in whole[place]]
        for offset, objects in found[place]:
            number = commit_of[place, offset]
            assert commit_name(number) in objects if number in lost else not objects


async def test_a_lost_listing_costs_only_its_own_topic():
    archive = await ArchiveBuilder.create()
    orders, mail = archive.add_topic("orders"), archive.add_topic("mail")
    for _ in range(2):
        archive.append(orders, 0, [b"a"])
        archive.append(mail, 0, [b"b"])
        await archive.commit()
    await archive.replace_key(KeyId(orders, archive.day))
    archive.bucket.lose(page := f"{archive.catalog.amendments.replaced[0].listing}.0")

    found = await walk_offsets(await archive.reopen(), {PartitionId(t, 0): (0, 2) for t in (orders, mail)}, 2)

    assert list(found.values()) == [[(0, (page,)), (1, (page,))], [(0, ()), (1, ())]]


async def test_a_restore_reads_the_last_full_copies_and_then_the_history_after_them_once(monkeypatch):
    archive = await ArchiveBuilder.create()
    early, late, idle = (PartitionId(archive.add_topic(name), 0) for name in ("early", "late", "idle"))
    other = archive.add_topic("other")
    archive.append(*idle, [b"never updated"])
    for number in range(1, 449):
        copied = {100: early, 110: late, 260: early, 330: late}.get(number)
        if copied:
            # The first copies that follow are in the same commit for one topic, and in the one before for the other.
            archive.copy_base(*copied, 0, archive.positions[copied].offset - (1 if copied == late else 0))
        for place in (early, late, (other, 0)):
            archive.append(*place, [b"value"])
        await archive.commit(refresh=False)
    await archive.catalog.refresh()
    await archive.catalog.summarize()
    repository = await archive.reopen()
    ranges = {place: (0, archive.positions[place].offset) for place in (early, late, idle)}
    read = Counter()
    decode = CommitChain.decode

    def count_and_decode(chain, number, *arguments, **options):
        read[number] += 1
        return decode(chain, number, *arguments, **options)

    monkeypatch.setattr(CommitChain, "decode", count_and_decode)
    found = await walk_offsets(repository, ranges, 448)

    assert {place: [offset for offset, _ in found[place]] for place in ranges} == {
        place: list(range(*span)) for place, span in ranges.items()
    }
    assert read.keys().isdisjoint(range(65, 257))
    assert {read[number] for number in range(331, 449)} == {1}
