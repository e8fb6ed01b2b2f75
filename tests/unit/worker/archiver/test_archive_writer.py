"""The archive's writer between the doubles of Kafka and of a bucket, on a virtual clock."""

import asyncio
import random
import time
from unittest.mock import Mock

import pytest

from harness.simulation.bucket import MemoryBucket
from harness.simulation.kafka import Acl, NewRecord
from harness.simulation.kafka.network import _Manager, _Session
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import BucketUnreachableError
from sluice.archive.format import packs
from sluice.archive.format.chain import AmendmentChain, commit_name
from sluice.kafka.record_errors import DeniedError, FencedError, RefusedError
from sluice.plan.archive.commits import RESTORE_POINTS, ArchivePosition, Gap, GapCause
from sluice.plan.archive.health import describe_stuck
from sluice.plan.archive.writer_full_copy_decisions import WRITER_NOTICE
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.user.login_names import revocation_acl
from sluice.worker.archiver import fetch_and_commit_loop
from sluice.worker.assignment import KafkaAccess
from sluice.worker.errors import UnreachableError
from tests.support.archive_writer import ARCHIVE_ID, INDEX_KEYS, begin_timeline
from tests.unit.worker.archiver.writer_bench import COMPACTED, GROUP, story


def elect_unclean(kafka, end):
    """Have a replica lead ``orders-0`` that lacks the records from ``end`` on."""
    kafka.topics["orders"].partitions[0].elect_unclean(end)


@story
async def test_it_leaves_out_records_of_a_key_that_was_erased_while_it_ran(bench):
    bench.start()
    await bench.await_point()
    await (chain := AmendmentChain(bench.bucket.open(), ARCHIVE_ID, INDEX_KEYS)).refresh()
    await chain.append(erase_key("an-erasure", b"ann", {bench.place(): 2}))
    await asyncio.sleep(WRITER_NOTICE.total_seconds())
    bench.kafka.produce("orders", 0, *(NewRecord(key, b"value") for key in (b"bob", b"ann", b"ann")))
    await bench.await_point()
    assert [record[:2] for record in await bench.archive.read(bench.place())] == [(0, b"bob"), (2, b"ann")]


@story
async def test_a_burst_is_committed_immediately_but_steady_traffic_waits_for_the_restore_point(bench, monkeypatch):
    monkeypatch.setattr(fetch_and_commit_loop, "_BURST_BYTES", 10_000)
    bench.start()
    point = await bench.await_point()
    for _ in range(4):
        bench.kafka.produce("orders", 0, "x" * 4000)
        await asyncio.sleep(1.1)
    assert (await bench.archive.refresh()).head.point == point

    bench.kafka.produce("orders", 0, "x" * 10_000)
    await asyncio.sleep(1.1)
    assert (await bench.archive.refresh()).points[-1] == point
    await bench.check()


@story
async def test_it_archives_committed_records_with_settings_groups_and_recorded_acls(bench):
    kafka = bench.kafka
    kafka.authorizer, kafka.super_users = True, {"User:ANONYMOUS"}
    kafka.store_acl(Acl(*revocation_acl("billing")))
    kafka.add_acl("User:billing", "Read", "Topic", "orders")
    kafka.set_config("orders", {"retention.ms": "-1"})
    aborted, committed = kafka.begin("a"), kafka.begin("c")
    kafka.produce("orders", 0, "one", "two", compression="gzip")
    kafka.produce("orders", 0, "never", transaction=aborted)
    kafka.produce("orders", 0, "three", transaction=committed)
    kafka.abort(aborted)
    kafka.commit(committed)
    kafka.create_topic("other")
    kafka.commit("billing", {("orders", 0): 1, ("other", 0): 0})
    bench.start()
    point = await bench.await_point()
    await bench.check()
    (topic,) = point.topics
    assert (topic.name, topic.config, topic.starts, topic.ends) == ("orders", {"retention.ms": "-1"}, [0, 0], [6, 0])
    assert point.groups == {"billing": {bench.place(): 1}}
    assert [acl.principal for acl in point.acls] == ["Login:billing"]
    assert not bench.archive.commits[0].chunks
    await bench.until(lambda: GROUP in kafka.groups and kafka.groups[GROUP].offsets["orders", 0] == 6)
    assert GROUP not in (await bench.await_point()).groups


@story
async def test_a_point_has_the_output_of_all_that_its_groups_count_as_done(bench):
    def process_one(_):
        (record,) = bench.kafka.produce("orders", 1, "output")
        bench.kafka.commit("processor", {("orders", 0): record.offset + 1})

    bench.kafka.before_request = process_one
    bench.start()
    await bench.until(lambda: len(bench.archive.points) > 2)
    for commit in bench.archive.commits:
        if point := commit.point:
            archived = commit.positions[bench.place(partition=1)].offset
            assert point.groups["processor"][bench.place()] <= point.topics[0].ends[1] <= archived


@story
async def test_stopping_commits_what_was_fetched(bench):
    running = bench.start()
    await bench.await_point()
    bench.kafka.produce("orders", 0, "last")
    await asyncio.sleep(3)
    assert (await bench.archive.refresh()).head.positions[bench.place()].offset == 0
    bench.writer.stop()
    await running
    await bench.archive.refresh()
    await bench.check()


@story
async def test_records_are_archived_once_over_kills_lost_answers_and_outages(bench):
    chance = random.Random(2)  # noqa: S311 - it has to be repeatable
    bench.start()
    for number in range(60):
        bench.kafka.produce("orders", 0, f"{number}")
        await asyncio.sleep(chance.uniform(0, 12))
        bench.bucket.unreachable, bench.kafka.unreachable = number % 7 == 3, number % 11 == 5
        bench.bucket.lost_answers = chance.choice([0, 0, 1, 2])
        if number % 5 == 0:
            await bench.kill()
            bench.start()
    bench.bucket.unreachable = bench.kafka.unreachable = False
    await bench.await_point()
    await bench.check()
    assert not bench.archive.gaps


@story
async def test_a_commit_whose_answer_was_lost_counts(bench):
    async def lose_answer(action, name):
        if name == commit_name(2) and action == "create":
            bench.bucket.lost_answers = 1

    bench.bucket.before = lose_answer
    bench.kafka.produce("orders", 0, "one")
    bench.start()
    await bench.until(lambda: len(bench.archive.points) == 2)
    assert [commit.number for commit in bench.archive.commits if commit.chunks] == [2]


@pytest.mark.parametrize("fault", ["none", "in doubt", "expired"])
@story
async def test_a_zombie_stops_for_good(bench, fault):
    awake = asyncio.Event()

    async def hang(_, name):
        if name.startswith("packs/"):
            await awake.wait()
            if fault == "in doubt":
                raise BucketUnreachableError("no answer")

    zombie = bench.start(MemoryBucket(objects=bench.bucket.objects, before=hang))
    await bench.await_point()
    bench.kafka.produce("orders", 0, "one")
    await asyncio.sleep(15)
    taken = (await bench.archive.refresh()).head.number + 1
    bench.start()
    await bench.await_point()
    if fault == "expired":
        await bench.until(lambda: bench.archive.head.number > taken + 12)
        for number in range(1, taken + 10):
            bench.bucket.lose(commit_name(number))
    awake.set()
    with pytest.raises(FencedError, match="another archive writer has written archive commit"):
        await zombie
    assert (commit_name(taken) in bench.bucket.objects) == (fault != "expired")
    await bench.await_point()
    await bench.check()


@story
async def test_it_refuses_another_kafka_also_one_that_takes_the_address_later(bench):
    with pytest.raises(RefusedError, match="but the archive is written from Kafka cluster other"):
        await bench.start(kafka_id="other")
    assert not (await bench.archive.refresh()).commits
    running = bench.start()
    await bench.await_point()
    bench.kafka.cluster_id = "new"
    bench.kafka.delete_topic("orders")
    with pytest.raises(RefusedError, match="belong to Kafka cluster new"):
        await running
    assert all(point.topics for point in (await bench.archive.refresh()).points)


@story
async def test_it_names_the_way_out_if_something_else_has_the_name_of_its_next_commit(bench):
    running = bench.start()
    await bench.await_point()

    async def add_junk(action, name):
        if action == "create" and name.startswith("commits/"):
            bench.bucket.overwrite(name, b"junk")

    bench.bucket.before = add_junk
    with pytest.raises(RefusedError, match=r"someone else added commits/\d+, move the object out of the prefix\. If"):
        await running


@story
async def test_only_the_newest_timeline_is_written_and_it_begins_without_positions(bench):
    bench.kafka.produce("orders", 0, "one")
    bench.start()
    await bench.await_point()
    await bench.kill()
    await begin_timeline(bench.bucket.open(), 2, bench.kafka.cluster_id)
    last = (await bench.archive.refresh()).head
    with pytest.raises(RefusedError, match=r"generation 2\), so this archive writer"):
        await bench.start()
    bench.start(timeline=2)
    await bench.await_point()
    first = bench.archive.commits[last.number]
    assert (first.timeline, first.positions, first.point_commit) == (2, {}, last.point_commit)


@story
async def test_it_gives_up_on_a_bucket_that_stays_full_silent_or_emptied(bench):
    bench.bucket.full = True
    with pytest.raises(DeniedError, match="full"):
        await bench.start()
    bench.bucket.unreachable = True
    with pytest.raises(UnreachableError, match="didn't return a valid response"):
        await bench.start()
    with pytest.raises(RefusedError, match="no longer contains the archive"):
        await bench.start(MemoryBucket())


@story
async def test_lost_first_records_are_a_gap_only_where_the_archive_was_to_have_them(bench):
    def lose_first(topic, partition):
        bench.kafka.produce(topic, partition, "lost", "kept")
        bench.kafka.delete_records(topic, partition, 1)

    bench.kafka.create_topic("old")
    for topic, partition in (("orders", 0), ("orders", 1), ("old", 0)):
        lose_first(topic, partition)
    bench.kafka.offline.add(("orders", 1))
    bench.start()
    await bench.until(lambda: bench.archive.head.stuck)
    bench.kafka.offline.clear()
    await bench.await_point()
    await bench.kill()
    bench.kafka.add_partitions("orders", 3)
    bench.kafka.create_topic("new")
    lose_first("orders", 2)
    lose_first("new", 0)
    bench.start()
    await bench.await_point()
    bench.assign("orders", "old", "new")
    assert [topic.name for topic in (await bench.await_point()).topics] == ["new", "old", "orders"]
    assert bench.archive.gaps == [Gap(bench.place(*at), 0, 1, GapCause.EXPIRED) for at in (("orders", 2), ("new", 0))]
    for at in (("orders", 0), ("orders", 1), ("orders", 2), ("old", 0), ("new", 0)):
        await bench.check(*at)


@story
async def test_retention_that_overtakes_the_writer_leaves_a_gap(bench):
    bench.start()
    await bench.await_point()
    bench.kafka.produce("orders", 0, "lost", "lost")
    bench.kafka.produce("orders", 0, "kept")
    bench.kafka.delete_records("orders", 0, 2)
    await bench.await_point()
    assert (bench.archive.gaps, bench.archive.head.stuck) == ([Gap(bench.place(), 0, 2, GapCause.EXPIRED)], {})
    await bench.check()


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("no leader", "partition bad-0 has no leader"),
        ("Read", "TOPIC_AUTHORIZATION_FAILED"),
        ("All", "TOPIC_AUTHORIZATION_FAILED"),
        ("no key", "topic bad is waiting for its encryption key for 2026-03-02"),
        ("transaction", "bad-0 is waiting at offset 0 for an open transaction of producer 1000"),
        ("damage", "its CRC is wrong"),
    ],
)
@story
async def test_a_stuck_partition_is_named_prevents_points_and_stops_no_other(bench, fault, reason):
    kafka = bench.kafka
    kafka.create_topic("bad", placements=[kafka.topics["orders"].partitions[0].replicas])
    transaction = kafka.begin("open", timeout_ms=900_000)
    kafka.produce("bad", 0, "waits", transaction=transaction if fault == "transaction" else None)
    bench.assign("orders", "bad", keyless=[bench.find_id("bad")] if fault == "no key" else [])
    batches = kafka.topics["bad"].partitions[0].batches
    whole = batches[0]
    if fault == "no leader":
        kafka.offline.add(("bad", 0))
    elif fault == "damage":
        batches[0] = DamagedBatch(whole)
    elif fault in ("Read", "All"):
        kafka.authorizer = True
        for resource, name in (("Topic", "*"), ("Group", "*"), ("Cluster", "kafka-cluster")):
            kafka.add_acl("User:*", "All", resource, name)
        kafka.add_acl("User:*", fault, "Topic", "bad", permission="Deny")
    bench.start()
    kafka.produce("orders", 0, "goes on")
    assert reason in await bench.expect_no_point(bench.place("bad"))
    assert (bench.archive.head.names[bench.find_id("bad")], bench.archive.points) == ("bad", [])
    await bench.check()
    kafka.offline, kafka.authorizer, batches[0] = set(), False, whole
    kafka.commit(transaction)
    bench.assign("orders", "bad")
    await bench.await_point()
    await bench.check("bad")
    assert not bench.archive.head.stuck


@story
async def test_the_records_before_a_damaged_batch_are_archived(bench):
    bench.kafka.rolls_every_batch = False
    bench.kafka.produce("orders", 0, "sound")
    bench.kafka.produce("orders", 0, "damaged")
    batches = bench.kafka.topics["orders"].partitions[0].batches
    batches[1] = DamagedBatch(batches[1])
    bench.start()
    assert "offset 1: the batch is damaged" in await bench.expect_no_point(bench.place())
    assert [record[2] for record in await bench.archive.read(bench.place())] == [b"sound"]


class DamagedBatch:
    """A batch of which a disk has changed the last bit."""

    def __init__(self, batch):
        self._batch = batch

    def __getattr__(self, name):
        return getattr(self._batch, name)

    def encode(self):
        data = self._batch.encode()
        return data[:-1] + bytes([data[-1] ^ 1])


@story
async def test_a_deleted_topic_leaves_the_points_and_its_successor_is_waited_for(bench):
    kafka = bench.kafka
    kafka.create_topic("short")
    kafka.produce("short", 0, "archived")
    kafka.produce("short", 0, "never", transaction=kafka.begin("open", timeout_ms=900_000))
    previous = bench.place("short")
    bench.assign("orders", "short")
    bench.start()
    await bench.expect_no_point(previous)
    kafka.delete_topic("short")
    assert [topic.name for topic in (await bench.await_point()).topics] == ["orders"]
    assert "was deleted" in bench.archive.head.stuck[previous]
    kafka.create_topic("short")
    kafka.produce("short", 0, "again", "and again")
    await bench.until(lambda: "created again" in bench.archive.head.stuck[previous])
    await bench.expect_no_point(previous)
    assert ("short", 0) not in kafka.groups[GROUP].offsets
    bench.assign("orders", "short")
    assert [topic.name for topic in (await bench.await_point()).topics] == ["orders", "short"]
    await bench.check("short")
    assert [record[2] for record in await bench.archive.read(previous)] == [b"archived"]
    assert (bench.archive.gaps, bench.archive.head.stuck) == ([Gap(previous, 1, 2, GapCause.EXPIRED)], {})


@pytest.mark.parametrize("fault", ["Cluster", "Group", "coordinator"])
@story
async def test_no_point_is_taken_while_groups_are_hidden(bench, fault):
    kafka = bench.kafka
    kafka.commit("billing", {("orders", 0): 0})
    if fault == "coordinator":
        kafka.offline.add(("__consumer_offsets", 1))
    else:
        kafka.authorizer = True
        for resource, name in (("Topic", "*"), ("Group", "*"), ("Cluster", "kafka-cluster")):
            if resource != fault:
                kafka.add_acl("User:*", "All", resource, name)
    kafka.produce("orders", 0, "goes on")
    bench.start()
    await bench.expect_no_point(RESTORE_POINTS)
    assert describe_stuck(bench.archive.head.stuck).startswith("no restore point can be created: ")
    await bench.check()
    kafka.offline, kafka.authorizer = set(), False
    assert "billing" in (await bench.await_point()).groups
    assert not bench.archive.head.stuck


@story
async def test_the_permissions_in_the_manual_suffice_also_under_a_hold_and_in_a_deletion_window(bench):
    kafka = bench.kafka
    kafka.authorizer = True
    held = topic_deny_acls("orders") | cluster_deny_acls()
    for operation in ("Read", "Describe", "DescribeConfigs"):
        kafka.add_acl("User:ANONYMOUS", operation, "Topic", "orders")
    for resource, name in (("Topic", "*"), ("Cluster", "kafka-cluster"), ("Group", "*")):
        kafka.add_acl("User:ANONYMOUS", "Describe", resource, name)
    kafka.add_acl("User:ANONYMOUS", "Read", "Group", GROUP)
    kafka.produce("orders", 0, "one")
    kafka.commit("billing", {("orders", 0): 1})
    for acl in held | topic_deny_acls("orders", ["Write"]):
        kafka.store_acl(Acl(*acl))
    bench.start()
    point = await bench.await_point()
    assert (point.groups, set(point.acls)) == ({"billing": {bench.place(): 1}}, held)
    await bench.until(lambda: GROUP in kafka.groups and kafka.groups[GROUP].offsets["orders", 0] == 1)


@story
async def test_a_point_counts_the_topics_that_it_lacks_and_first_names_those_that_no_operator_has_seen(bench):
    for name in ("sluice-restore", *(f"cache-{number:02}" for number in range(25))):
        bench.kafka.create_topic(name, 1)
    bench.start()
    bench.kafka.create_topic("payments", 1)
    point = await bench.await_point()
    assert (point.others, len(point.other_names), point.other_names[:2]) == (26, 20, ("payments", "cache-00"))


@story
async def test_it_goes_on_when_a_broker_stops_and_with_renewed_credentials(bench):
    kafka = bench.kafka

    def renew(name):
        kafka.set_password(name, "secret")
        (bench.folder / "username").write_text(name)
        (bench.folder / "password").write_text("secret")

    renew("first")
    bench.start(kafka=KafkaAccess(("a:1",), sasl_mechanism="SCRAM-SHA-512"))
    await bench.await_point()
    renew("second")
    await bench.await_point()
    principals = set()
    kafka.before_request = lambda call: principals.add(call.principal)
    kafka.stop_broker(kafka.topics["orders"].partitions[0].leader)
    kafka.produce("orders", 0, "under a new leader")
    await bench.await_point()
    await bench.check()
    assert (principals, bench.archive.head.stuck, bench.archive.gaps) == ({"User:second"}, {}, [])


@pytest.mark.parametrize("which", range(3))
@story
async def test_a_listed_broker_that_cannot_be_reached_stops_only_restore_points(bench, monkeypatch, which):
    kafka = bench.kafka
    kafka.create_topic("spread", 3)
    bench.assign("spread")
    bench.start()
    await bench.await_point()
    cut_off = sorted(kafka.brokers)[which]
    reaches = _Session.reaches
    monkeypatch.setattr(_Session, "reaches", lambda session, node: node != cut_off and reaches(session, node))
    other = next(node for node in kafka.brokers if node != cut_off)
    monkeypatch.setattr(_Manager, "least_loaded_node", lambda _: other)
    number = next(n for n, partition in enumerate(kafka.topics["spread"].partitions) if partition.leader != cut_off)

    await bench.until(lambda: RESTORE_POINTS in bench.archive.head.stuck)
    kafka.produce("spread", number, "still archived")

    await bench.until(lambda: bench.archive.head.find_offset(bench.place("spread", number)) == 1)
    await bench.check("spread", number)


@story
async def test_a_base_gets_one_fetch_in_five_beside_a_backlog(bench, monkeypatch):
    kafka, fetched = bench.kafka, []
    for _ in range(20):
        kafka.produce("orders", 0, "old")
    bench.start(keep_seconds=100)
    await bench.until(lambda: bench.archive.head.positions.get(bench.place(), ArchivePosition(0, 0)).base_mark)
    await bench.kill()
    await asyncio.sleep(45)
    for _ in range(40):
        kafka.produce("orders", 0, "new")
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop._FETCH_BYTES", 100)
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop.CHUNK_BYTES", 100)

    def note_offset(call):
        if call.api == "Fetch":
            fetched.extend(
                p.fetch_offset for topic in call.request.topics for p in topic.partitions if p.partition == 0
            )

    kafka.before_request = note_offset
    bench.start(keep_seconds=100)
    await bench.await_point()
    assert [offset < 20 for offset in fetched[:45]].count(True) == 9
    await bench.check(newest_copy=True)


@story
async def test_at_midnight_it_waits_for_the_new_days_key(bench):
    bench.assign("orders", days=1)
    bench.start()
    await bench.await_point()
    asyncio.get_running_loop().jump(86400)
    bench.kafka.produce("orders", 0, "waits")
    assert "is waiting for its encryption key for 2026-03-03" in await bench.expect_no_point(bench.place())
    bench.assign("orders")
    await bench.await_point()
    assert {chunk.key.day for commit in bench.archive.commits for chunk in commit.chunks} == {"2026-03-03"}


@story
async def test_a_writer_that_is_always_behind_completes_points_and_serves_every_topic(bench, monkeypatch):
    kafka = bench.kafka
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop._FETCH_BYTES", 100)
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop.CHUNK_BYTES", 100)
    kafka.create_topic("quiet", placements=[kafka.topics["orders"].partitions[0].replicas])
    kafka.reassign("orders", 1, kafka.topics["orders"].partitions[0].replicas)
    for _ in range(30):
        kafka.produce("orders", 0, "busy")
    kafka.produce("quiet", 0, "rare")
    kafka.latency = lambda: 1.0
    kafka.before_request = lambda call: call.api == "Fetch" and [kafka.produce("orders", 0, "busy") for _ in range(2)]
    bench.assign("orders", "quiet")
    bench.start()
    await bench.until(lambda: len(bench.archive.points) == 2)
    assert bench.archive.head.positions[bench.place()].offset < kafka.topics["orders"].partitions[0].end
    await bench.check("quiet")


@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize("written_since", [0, 5])
@story
async def test_records_that_an_unclean_election_lost_are_replaced(bench, restarted, written_since):
    bench.kafka.produce("orders", 0, "kept")
    bench.kafka.produce("orders", 0, "lost", "lost")
    bench.start()
    await bench.await_point()
    before = bench.archive.head.number
    if restarted:
        await bench.kill()
        bench.start()
    elect_unclean(bench.kafka, 1)
    for _ in range(written_since):
        bench.kafka.produce("orders", 0, "new")
    await bench.await_point()
    assert bench.archive.gaps == [Gap(bench.place(), 1, 3, GapCause.REPLACED)]
    await bench.check()
    for commit in bench.archive.commits[before:]:
        if commit.point:
            await bench.check(as_of=commit.number)


@story
async def test_it_copies_all_again_if_it_cant_tell_where_the_logs_part(bench):
    bench.kafka.produce("orders", 0, "kept")
    bench.kafka.topics["orders"].partitions[0].leader_epoch += 1
    bench.kafka.produce("orders", 0, "lost")
    bench.start()
    await bench.await_point()
    await bench.kill()
    elect_unclean(bench.kafka, 1)
    bench.kafka.produce("orders", 0, "new")
    bench.start()
    await bench.await_point()
    assert bench.archive.gaps == [Gap(bench.place(), 0, 2, GapCause.REPLACED)]
    await bench.check()


@pytest.mark.parametrize("written_since", [0, 5])
@story
async def test_a_pending_point_is_dropped_if_kafka_loses_records_that_were_never_read(bench, written_since):
    bench.kafka.produce("orders", 0, "lost", "lost")
    bench.assign("orders", keyless=[bench.find_id("orders")])
    bench.start()
    await bench.expect_no_point(bench.place())
    elect_unclean(bench.kafka, 0)
    for _ in range(written_since):
        bench.kafka.produce("orders", 0, "new")
    bench.assign("orders")
    await bench.await_point()
    assert {point.topics[0].ends[0] for point in bench.archive.points} == {written_since}


@pytest.mark.parametrize(("away", "gaps"), [(30, []), (200, [GapCause.COMPACTED])])
@story
async def test_a_missed_tombstone_is_a_gap_and_no_later_point_revives_its_key(bench, away, gaps):
    kafka = bench.kafka
    kafka.set_config("orders", COMPACTED)
    kafka.produce("orders", 0, ("gone", "1"))
    kafka.produce("orders", 0, ("stays", "1"))
    bench.start()
    await bench.await_point()
    await bench.kill()
    before = (await bench.archive.refresh()).head.number
    for record in (("stays", "2"), ("gone", None), ("stays", "3"), ("last", "1")):
        kafka.produce("orders", 0, record)
    kafka.clean()
    await asyncio.sleep(away)
    kafka.clean()
    bench.start()
    await bench.await_point()
    assert [gap.cause for gap in bench.archive.gaps] == gaps
    first = next(commit for commit in bench.archive.commits[before:] if commit.point)
    state = {
        key: value for _, key, value, _ in await bench.archive.read(bench.place(), newest_copy=True, as_of=first.number)
    }
    assert {key: value for key, value in state.items() if value} == {b"stays": b"3", b"last": b"1"}


@story
async def test_a_point_is_dropped_if_compaction_took_its_records_before_they_were_read(bench):
    bench.kafka.set_config("orders", {"cleanup.policy": "compact"})
    bench.kafka.produce("orders", 0, ("key", "1"))
    bench.assign("orders", keyless=[bench.find_id("orders")])
    bench.start()
    await bench.expect_no_point(bench.place())
    bench.kafka.produce("orders", 0, ("key", "2"))
    bench.kafka.produce("orders", 0, ("last", "1"))
    bench.kafka.clean()
    bench.assign("orders")
    await bench.await_point()
    assert {point.topics[0].ends[0] for point in bench.archive.points} == {3}


@story
async def test_a_point_is_dropped_if_compaction_takes_its_records_just_after_it_was_taken(bench):
    kafka = bench.kafka
    kafka.set_config("orders", {"cleanup.policy": "compact"})
    kafka.produce("orders", 0, ("key", "1"))

    def overtake(call):
        if call.api == "Fetch":
            kafka.before_request = lambda _: None
            kafka.produce("orders", 0, ("key", "2"))
            kafka.produce("orders", 0, ("last", "1"))
            kafka.clean()

    kafka.before_request = overtake
    bench.start()
    await bench.await_point()
    assert {point.topics[0].ends[0] for point in bench.archive.points} == {3}


@story
async def test_points_go_on_and_have_all_keys_while_a_busy_compacted_topic_is_copied_again(bench, monkeypatch):
    kafka, keys = bench.kafka, [f"{number}".encode() for number in range(150)]
    kafka.set_config("orders", {"cleanup.policy": "compact"})
    for key in keys:
        kafka.produce("orders", 0, ("filler", "1"))
        kafka.produce("orders", 0, (key, "1"))
    bench.start(keep_seconds=200)
    await bench.until(lambda: bench.archive.head.positions.get(bench.place(), ArchivePosition(0, 0)).base_mark)
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop._FETCH_BYTES", 100)
    monkeypatch.setattr("sluice.worker.archiver.fetch_and_commit_loop.CHUNK_BYTES", 100)
    kafka.latency, transactions = lambda: 0.2, []

    def write_and_clean():
        transactions.append(kafka.begin(f"{time.time()}"))  # each point waits for these
        kafka.produce("orders", 1, ("slow", "1"), transaction=transactions[-1])
        if len(transactions) > 2:
            kafka.commit(transactions.pop(0))
        kafka.produce("orders", 0, (keys[len(bench.archive.commits) * 7 % 150], "2"))
        kafka.clean()
        return any(chunk.base and chunk.end == 300 for commit in bench.archive.commits for chunk in commit.chunks)

    await bench.until(write_and_clean)
    with_base = [commit for commit in bench.archive.commits if any(chunk.base for chunk in commit.chunks)]
    with_point = [commit for commit in bench.archive.commits[with_base[0].number :] if commit.point]
    assert len(with_point) >= (with_base[-1].time_ms - with_base[0].time_ms) // 11_000 > 3
    for commit in with_point:
        records = await bench.archive.read(bench.place(), newest_copy=True, as_of=commit.number)
        assert {key for offset, key, *_ in records if offset < commit.point.topics[0].ends[0]} >= set(keys)


@story
async def test_what_kafka_still_has_is_copied_again_before_its_first_copy_can_expire(bench):
    bench.kafka.produce("orders", 0, "deleted")
    bench.kafka.produce("orders", 0, "old")
    bench.start(keep_seconds=200)
    await bench.await_point()
    bench.kafka.delete_records("orders", 0, 1)
    await bench.until(lambda: bench.archive.head.positions[bench.place()].base_mark)
    await bench.kill()
    bench.kafka.produce("orders", 0, "young")
    bench.start(keep_seconds=200)

    def list_bases():
        return [(commit, chunk) for commit in bench.archive.commits for chunk in commit.chunks if chunk.base]

    await bench.until(list_bases)
    ((commit, base),) = list_bases()
    assert (base.first, base.end, base.records) == (1, 2, 1)
    assert 180_000 <= commit.time_ms - bench.archive.commits[0].time_ms <= 200_000


@story
async def test_uploads_are_few_at_once_and_committed_in_the_order_of_their_offsets(bench, monkeypatch):
    running, most = set(), []

    async def upload_slowly(_, name):
        if name.startswith("packs/"):
            running.add(name)
            most.append(len(running))
            await asyncio.sleep(3 - len(most) % 3)
            running.remove(name)

    monkeypatch.setattr("sluice.archive.transfer_window.PACK_BYTES", 1000)
    bench.kafka.rolls_every_batch = False
    for number in range(12):
        bench.kafka.produce("orders", 0, f"{number:1000}")
        bench.kafka.topics["orders"].partitions[0].roll()
    bench.bucket.before = upload_slowly
    bench.start()
    await bench.await_point()
    await bench.check()
    assert max(most) == 4


@story
async def test_packs_use_the_memory_of_stored_packs_again(bench, monkeypatch):
    reserve = Mock(wraps=packs._reserve)
    monkeypatch.setattr(packs, "_reserve", reserve)
    bench.start()
    for value in ("long" * 100, "short", "longer" * 100):
        bench.kafka.produce("orders", 0, value)
        await bench.await_point()
    await bench.check()
    assert len({chunk.pack.name for commit in bench.archive.commits for chunk in commit.chunks}) == 3
    assert reserve.call_count == 1


@pytest.mark.parametrize(("behind", "share_mib"), [(2, 8), (8, 4), (40, 1)])
@story
async def test_few_partitions_that_are_behind_get_large_shares_of_a_fetch(bench, behind, share_mib):
    kafka, shares = bench.kafka, []
    kafka.create_topic("wide", placements=[kafka.topics["orders"].partitions[0].replicas] * behind)
    for partition in range(behind):
        kafka.produce("wide", partition, "waits")

    def note_share(call):
        if call.api == "Fetch":
            shares.extend(p.partition_max_bytes for topic in call.request.topics for p in topic.partitions)

    kafka.before_request = note_share
    bench.assign("wide")
    bench.start()
    await bench.await_point()
    assert shares[0] == share_mib * 1024 * 1024


@story
async def test_busy_partitions_share_packs_and_get_one_chunk_in_each(bench):
    bench.kafka.add_partitions("orders", 30)
    bench.start()
    for _ in range(60):
        for partition in range(30):
            bench.kafka.produce("orders", partition, "steady")
        await asyncio.sleep(1)
    await bench.archive.refresh()
    assert sum(action == "create" for action, _ in bench.bucket.requests) <= 30
    assert max(len(commit.chunks) for commit in bench.archive.commits) == 30
    assert len(bench.archive.points) >= 6
