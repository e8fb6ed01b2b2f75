"""The catalog answers as a list of all chunks would, for drawn histories."""

import random
from dataclasses import dataclass, field

import pytest

from harness.archive_checks.independent_reader import IndependentReader
from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord, parse_batches
from sluice.archive.catalog.needed_commits import find_needed_commits
from sluice.archive.catalog.offsets_and_chunks import MAX_OFFSET
from sluice.archive.catalog.points import assess_topic
from sluice.archive.format import chain, summaries
from sluice.archive.upkeep import verify
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import DamagedCopy, Gap, GapCause, KeyId, PartitionId
from sluice.plan.archive.expiry import plan_expiry
from sluice.plan.archive.retention_beyond_keep import StayLimits

DAY_MS = 86_400_000


@dataclass
class ModelCopy:
    commit: int
    place: PartitionId
    first: int
    end: int
    base: bool
    records: dict[int, ArchivedRecord]
    is_damaged: bool = False


@dataclass
class CatalogModel:
    """Everything that was written, offset by offset."""

    copies: list[ModelCopy] = field(default_factory=list)
    gaps: list[tuple[int, Gap]] = field(default_factory=list)
    commits: list = field(default_factory=list)
    erased: list[tuple[bytes, dict]] = field(default_factory=list)
    expiry: ArchiveExpiry = field(default_factory=lambda: ArchiveExpiry(first_commit=1))

    def counts(self, commit, topic_id, as_of):
        return self.expiry.kept.get(topic_id, self.expiry.first_commit) <= commit <= as_of

    def cut(self, place, after, as_of):
        cuts = (g.first for n, g in self.gaps if g.place == place and g.cause == "Replaced" and after < n <= as_of)
        return min(cuts, default=MAX_OFFSET)

    def offsets(self, place, as_of, newest=False):
        """By archived offset, the copy that counts."""
        copies = [c for c in self.copies if c.place == place and self.counts(c.commit, place.topic_id, as_of)]
        copies.sort(key=lambda copy: (copy.commit, copy.base))
        having, passes, end = {}, [0], None
        for copy in copies:
            stop = min(copy.end, self.cut(place, copy.commit, as_of))
            if copy.base and copy.first < stop:
                passes.append(passes[-1] + (copy.first != end))
                end = stop
            for offset in range(copy.first, stop):
                having.setdefault(offset, []).append((copy, passes[-1]))
        if newest:
            return self._choose_for_restore(place, as_of, having)
        found, newest_pass = {}, 0
        for offset, own in sorted(having.items(), reverse=True):
            sound = [(copy, number) for copy, number in own if not copy.is_damaged]
            if firsts := [copy for copy, _ in sound if not copy.base]:
                found[offset] = firsts[0]
            elif sound:
                found[offset], number = next((each for each in sound if each[1] >= newest_pass), sound[-1])
                newest_pass = max(newest_pass, number)
            else:
                found[offset] = min((copy for copy, _ in own), key=lambda copy: copy.base)
        return dict(sorted(found.items()))

    def _choose_for_restore(self, place, as_of, having):
        ranked = {offset: [copy for copy, _ in reversed(own)] for offset, own in having.items()}
        followed = [c for c in self.commits if place in c.positions and self.counts(c.number, place.topic_id, as_of)]
        if followed:
            for copy in self.copies:
                if copy.place == place and copy.base and copy.commit > as_of:
                    end = min(copy.end, followed[-1].positions[place].offset, self.cut(place, as_of, copy.commit))
                    for offset in range(copy.first, end):
                        ranked.setdefault(offset, []).append(copy)
        return {offset: min(own, key=lambda copy: copy.is_damaged) for offset, own in sorted(ranked.items())}

    def records(self, place, start, end, as_of, newest=False):
        copies = self.offsets(place, as_of, newest).items()
        records = [copy.records[at] for at, copy in copies if start <= at < end and at in copy.records]
        return [r for r in records if not any(r.key == k and r.offset < ends.get(place, 0) for k, ends in self.erased)]

    def lost(self, place, as_of):
        return {
            offset
            for n, gap in self.gaps
            if gap.place == place and gap.cause == "Expired" and self.counts(n, place.topic_id, as_of)
            for offset in range(gap.first, min(gap.end, self.cut(place, n, as_of)))
        }


async def draw_history(draw: random.Random, commits: int) -> tuple[ArchiveBuilder, CatalogModel]:
    archive, model = await ArchiveBuilder.create(), CatalogModel()
    archive.add_topic("orders", 2)
    archive.add_topic("payments", 1, start=500)
    bases: dict[PartitionId, tuple[int, int]] = {}
    used_keys = set()
    for number in range(1, commits + 1):
        if draw.random() < 0.05:
            topic_id = draw.choice(list(archive.names))
            name = archive.names[topic_id]
            if draw.random() < 0.5:
                archive.delete_topic(topic_id)
                archive.add_topic(name)
            else:
                archive.add_topic(name, 3, topic_id=topic_id)
        for place in list(archive.positions):
            at, start, chance = archive.positions[place].offset, archive.starts[place], draw.random()
            if chance < 0.03 and at:
                archive.truncate(*place, max(0, at - draw.randint(1, 15)))
                bases.pop(place, None)
            elif chance < 0.07:
                archive.miss(*place, draw.randint(1, 5))
                bases.pop(place, None)
            elif chance < 0.15 and start < at:
                bases[place] = draw.randrange(start, at), at
            if place in bases:
                first, last = bases.pop(place)
                end = min(last, first + draw.randint(1, 20))
                without = {offset for offset in range(first, end) if draw.random() < 0.3}
                archive.copy_base(*place, first, end, without=without)
                kept = {r.offset: r for r in archive.log[place] if r.offset not in without}
                model.copies.append(ModelCopy(number, place, first, end, True, kept))
                if end < last:
                    bases |= {place: (end, last)}
            for _ in range(draw.choice((0, 1, 1, 2))):
                first, count = archive.positions[place].offset, draw.randint(0, 3)
                records = [(b"%d" % draw.randrange(9), draw.randbytes(4), draw.randrange(1000)) for _ in range(count)]
                archive.append(*place, records, per_batch=2, skip=draw.randint(0 if count else 1, 1))
                kept = {r.offset: r for r in archive.log[place][-3:]}
                model.copies.append(ModelCopy(number, place, first, archive.positions[place].offset, False, kept))
        archive.now_ms += draw.choice((0,) * 12 + (DAY_MS, -25_000))
        commit = await archive.commit(point=draw.random() < 0.3, refresh=False)
        model.commits.append(commit)
        model.gaps += [(number, gap) for gap in commit.gaps]
        used_keys |= {chunk.key for chunk in commit.chunks}
        chance = draw.random()
        if chance < 0.1:
            await archive.catalog.refresh()
            await archive.catalog.topics()  # later answers continue from this one
            await archive.catalog.summarize(draw.randint(1, 20))
        elif chance < 0.13:
            await archive.catalog.refresh()
            first = draw.randint(model.expiry.first_commit, max(model.expiry.first_commit, number // 2))
            held = [topic_id for topic_id in archive.configs if draw.random() < 0.4]
            model.expiry = ArchiveExpiry(
                first_commit=first, kept={t: draw.randint(model.expiry.first_commit_of(t), first) for t in held}
            )
            await archive.catalog.amend(model.expiry)
        elif chance < 0.15:
            topic_id, key = draw.choice(list(archive.names)), b"%d" % draw.randrange(9)
            await archive.erase(topic_id, key)
            model.erased.append((key, {p: at.offset for p, at in archive.positions.items() if p[0] == topic_id}))
        elif chance < 0.2 and used_keys:
            old: KeyId = draw.choice(sorted(used_keys))
            used_keys = used_keys - {old} | {await archive.replace_key(old)}
    damaged = draw.sample(model.copies, draw.choice((0, 30)))  # as if their packs were put back after a verification
    for copy in damaged:
        copy.is_damaged = True
    await archive.catalog.record_damage(
        DamagedCopy(c.place, c.first, c.end, c.base, c.commit, c.commit) for c in damaged
    )
    await archive.catalog.refresh()
    for name in list(archive.bucket.objects):
        expired = name.startswith("commits/") and int(name[-20:]) < archive.catalog.first_commit
        if expired or (name.startswith("summaries/") and draw.random() < 0.1):
            archive.bucket.lose(name)
    return archive, model


async def compare(repository, model: CatalogModel, draw: random.Random, as_of: int) -> None:
    catalog = repository.catalog
    followed = [c for c in model.commits if any(model.counts(c.number, t, as_of) for t in c.names)]
    names = {t: name for c in followed for t, name in c.names.items() if model.counts(c.number, t, as_of)}
    ranges = {}
    for topic_id in names:
        last = [commit for commit in followed if topic_id in commit.names][-1]
        extents = await catalog.extents(topic_id, as_of=as_of)
        assert {n: e.end for n, e in extents.items()} == {
            p.partition: at.offset for p, at in last.positions.items() if p.topic_id == topic_id
        }
        for number, extent in extents.items():
            place = PartitionId(topic_id, number)
            archived = model.offsets(place, as_of)
            assert [at for part in extent.covered for at in range(*part)] == list(archived)
            expired = [gap for gap in extent.gaps if gap.cause is GapCause.EXPIRED]
            assert {at for gap in expired for at in range(gap.first, gap.end)} == model.lost(place, as_of)
            start, end = sorted(draw.randint(extent.start - 2, extent.end + 2) for _ in range(2))
            start, end = ranges[place] = draw.choice([(start, end), (0, extent.end)])
            missing = [at for part in extent.missing(start, end) for at in range(*part)]
            assert missing == [at for at in range(start, end) if at not in archived]
    for newest in (False, True):
        read, positions = {place: [] for place in ranges}, {place: start for place, (start, _) in ranges.items()}
        async for chunk in catalog.chunks(ranges, as_of=as_of, newest_copy=newest):
            records = parse_batches(await repository.read_chunk(chunk))
            read[chunk.place] += [r for r in records if positions[chunk.place] <= r.offset < chunk.end]
            assert chunk.end > positions[chunk.place]
            positions[chunk.place] = chunk.end
        assert read == {place: model.records(place, *ranges[place], as_of, newest) for place in ranges}
    if as_of < catalog.head.number:
        return
    assert {topic.topic_id: topic.name for topic in await catalog.topics()} == names
    expected = {place: model.records(place, *ranges[place], as_of) for place in ranges}
    time_ms = draw.choice((300, 900, 990))
    late = {place: [r.offset for r in records if r.timestamp >= time_ms] for place, records in expected.items()}
    assert await repository.offsets_for_time(ranges, time_ms) == {p: o[0] for p, o in late.items() if o}
    ends = await catalog.last_offsets(ranges, 1000 - time_ms)
    for place, records in expected.items():
        assert all(r.offset < ends[place] for r in records if r.timestamp < 1000 - time_ms)
        if place in ends:
            copy = model.offsets(place, as_of)[ends[place] - 1]
            assert any(r.timestamp < 1000 - time_ms for at, r in copy.records.items() if copy.first <= at < copy.end)


@pytest.mark.parametrize("seed", range(12))
async def test_the_catalog_answers_as_a_list_of_all_chunks_would(seed, monkeypatch):
    for module in (chain, summaries, verify):
        monkeypatch.setattr(module, "FAN_OUT", 4)  # three levels of summaries in a short history
    draw = random.Random(seed)  # noqa: S311
    archive, model = await draw_history(draw, 90)
    await compare(archive.repository, model, draw, 90)
    findings = (await verify.verify_archive(archive.repository)).findings
    assert [finding for finding in findings if "at the newest restore point" not in finding.message] == []
    reader = IndependentReader({name: archive.bucket.read(name) for name in archive.bucket.objects}, bytes([1]) * 32)
    for place in archive.log:
        assert reader.read(*place) == model.records(place, 0, MAX_OFFSET, 90)
    commit = draw.choice([commit for commit in model.commits[model.expiry.first_commit - 1 :] if commit.point][:9])
    for topic in commit.point.topics:
        for number, span in enumerate(zip(topic.starts, topic.ends, strict=True)):
            expected = model.records(PartitionId(topic.topic_id, number), *span, commit.number, newest=True)
            assert reader.read(topic.topic_id, number, restore=True, commit=commit.number) == expected
    if seed % 3 == 0:
        for name in [name for name in archive.bucket.objects if name.startswith("summaries/")]:
            archive.bucket.lose(name)
    repository = await archive.reopen()
    assert repository.catalog.amendments == archive.catalog.amendments
    for as_of in (draw.randint(1, 90), commit.number, draw.randint(45, 90), 90):
        await compare(repository, model, draw, as_of)
    for time_ms in (draw.choice(model.commits).time_ms + draw.choice((-1, 0, 1)) for _ in range(5)):
        points = [c for c in model.commits[model.expiry.first_commit - 1 :] if c.point and c.point.time_ms <= time_ms]
        assert await repository.catalog.find_point(time_ms) == (points[-1] if points else None)
        stored = model.commits[repository.catalog.first_commit - 1 :]
        until = stored[: next((at for at, commit in enumerate(stored) if commit.time_ms > time_ms), None)]
        assert await repository.catalog.commit_at(time_ms) == (until[-1] if until else None)


@pytest.mark.parametrize("seed", range(8))
async def test_an_expiry_that_keeps_the_needed_commits_takes_no_offset_from_a_later_point(seed, monkeypatch):
    for module in (chain, summaries):
        monkeypatch.setattr(module, "FAN_OUT", 4)
    draw = random.Random(seed)  # noqa: S311
    archive, model = await draw_history(draw, 70)
    catalog, first = archive.catalog, draw.randint(40, 55)
    await catalog.summarize(100)

    async def list_lacks():
        points = [(c.number, topic) for c in model.commits[first - 1 :] if c.point for topic in c.point.topics]
        return [(found.missing, found.damaged) for found in [await assess_topic(catalog, *each) for each in points]]

    before, needed = await list_lacks(), await find_needed_commits(catalog, first, StayLimits())
    await catalog.amend(plan_expiry(catalog.amendments.expiry, first, (), needed))
    assert await list_lacks() == before
    await catalog.amend(ArchiveExpiry(first_commit=first))
    assert await list_lacks() != before, "the history doesn't need what was kept"
