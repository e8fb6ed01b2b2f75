"""A bucket with millions of commits and their summaries, each made when it is first read. It has no packs.

Every partition of one topic gets 50 records in each commit, every 10 s. Their timestamps are a month behind the
commits' times. Hashes link commits only within a block of 64, so the archive can't expire or be verified.
"""

from harness.simulation.archive_builder import START_MS, ArchiveBuilder
from sluice.archive.format.chain import FAN_OUT, commit_name, digest_of
from sluice.archive.format.documents import encode_commit
from sluice.archive.format.summaries import ArchivedTopic, ChunkRun, CommitSummary, PartitionSummary, encode_summary
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, Chunk, KeyId, Pack, PartitionId

YEAR_COMMITS = 365 * 24 * 360
TOPIC_ID, RECORDS, INTERVAL_MS = "orders-id", 50, 10_000
RECORDS_START_MS = START_MS - 30 * 86_400_000
"""The records of commit n have timestamps in the 10 s from ``RECORDS_START_MS + n * INTERVAL_MS`` on."""


async def generate_archive(commits: int, partitions: int) -> ArchiveBuilder:
    """An archive in a ``MemoryBucket``. Open it with ``reopen``."""
    archive = await ArchiveBuilder.create()
    bucket, objects, key = archive.bucket, archive.catalog.commit_chain.objects, KeyId(TOPIC_ID, archive.day)
    places = [PartitionId(TOPIC_ID, number) for number in range(partitions)]

    def describe(first: int, last: int) -> ChunkRun:
        count, times = last - first + 1, [RECORDS_START_MS + number * INTERVAL_MS for number in (first, last + 1)]
        offsets = (first - 1) * RECORDS, last * RECORDS
        return ChunkRun(*offsets, 0, first, last, count * RECORDS, count * 10_000, times[0], times[1] - 1)

    def make_commit(number: int) -> bytes:
        if (name := commit_name(number)) not in bucket.objects:
            previous = digest_of(make_commit(number - 1)) if (number - 1) % FAN_OUT else str(number - 1)
            run, pack = describe(number, number), Pack(f"packs/{key.day}/{number}", "v", partitions * 10_000, bytes(32))
            facts = run.first, run.end, run.records, run.min_ms, run.max_ms, 0, key, pack
            commit = ArchiveCommit(
                number=number,
                previous=previous,
                writer="generated",
                time_ms=START_MS + number * INTERVAL_MS,
                timeline=1,
                kafka_id="archived-kafka",
                names={TOPIC_ID: "orders"},
                positions=dict.fromkeys(places, ArchivePosition(run.end, 0)),
                chunks=[Chunk(place, *facts, place.partition * run.size, run.size) for place in places],
            )
            bucket.overwrite(name, objects.seal(name, encode_commit(commit)))
        return bucket.read(name)

    def make_summary(name: str, first: int, last: int) -> None:
        run, times = describe(first, last), [START_MS + number * INTERVAL_MS for number in (first, last)]
        topics = {TOPIC_ID: ArchivedTopic(TOPIC_ID, "orders", partitions, 1, first, last, *times, key.day, key.day)}
        each = dict.fromkeys(places, PartitionSummary(run.end, 0, -1, (run,)))
        summary = CommitSummary(
            last=last,
            previous=str(first - 1),
            digest=str(last),
            latest_ms=times[1],
            point_ms=None,
            topics=topics,
            partitions=each,
        )
        bucket.overwrite(name, objects.seal(name, encode_summary(summary)))

    async def make(action: str, name: str) -> None:
        if action.startswith("get") and name not in bucket.objects:
            match name.split("/"):
                case ["commits", number] if int(number) <= commits:
                    make_commit(int(number))
                case ["summaries", level, last] if int(last) <= commits:
                    make_summary(name, int(last) - FAN_OUT ** int(level) + 1, int(last))

    bucket.before = make
    return archive
