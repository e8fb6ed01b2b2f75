"""The archives in which an erasure hides its key, and the offsets up to which it does so."""

from dataclasses import replace

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, commit, open_archive, read_values, start_archive
from harness.simulated_engine.world import ADDRESS, CLUSTER
from sluice.api.standby import PromotionMode
from sluice.archive.erased_keys import erase_key
from sluice.archive.format.chain import FAN_OUT, commit_name
from sluice.archive.format.summaries import cover_commits
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.erasure import reconciler
from sluice.engine.erasure.archives import ErasureArchives
from sluice.engine.erasure.observation import observe_erasure
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.standby.handover import HandoverStage, PromotionRequest
from tests.unit.engine.archive.erasures import BOB, erase, make_world
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    KEY,
    TOPIC,
    TOPIC_KEY,
    fill_topic,
    find_tombstones,
    list_certificates,
    make_erasure_world,
    put_erasure,
    read_phase,
    run_round,
    run_to_end,
    write_record,
)

FRAMED = {"schema": {"format": "Avro", "definition": '"long"', "keyFraming": "Confluent"}}
REQUEST = PromotionRequest(id="id", mode=PromotionMode.SWITCHOVER, kafka_id="west", cluster="ns/west", time_ms=0)


async def make_empty_archive(**spec):
    """The archive doesn't contain the topic yet."""
    world = await start_archive(make_erasure_world(COMPACTED, ArchiveReconciler), **spec)
    await fill_topic(world)
    return world


async def agree(world, **fields):
    handovers = (await world.context.archives.open(world.resource(ARCHIVE))).handovers
    await handovers.write(1, replace(await handovers.read(1), standbys={"west": "ns/west"}, **fields))


async def list_erased(world):
    return (await open_archive(world)).catalog.amendments.erased


def read_ends(erased, topic_id):
    return [end for place, end in sorted(erased.ends.items()) if place.topic_id == topic_id]


async def await_approval(world):
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 1}}})
    await world.settle(key := put_erasure(world))
    assert read_phase(world, key) == "AwaitingApproval"
    world.merge(CLUSTER, {"spec": {"replayPolicy": None}})
    return key


async def test_the_key_is_hidden_before_the_tombstones_and_again_up_to_the_last_of_them():
    world = await make_world()
    unrelated = world.writer.add_topic("orders")
    world.writer.append(unrelated, 0, [(KEY, b"ann")])
    await commit(world)
    await world.settle(key := put_erasure(world))
    assert [read_ends(one, world.live) for one in await list_erased(world)] == [[3, 1, 2]]
    write_record(world, 1, BOB)
    await run_to_end(world, key)
    assert [read_ends(one, world.live) for one in await list_erased(world)] == [[3, 1, 2], [5, 1, 4]]
    assert await read_values(world, unrelated) == [b"ann"]
    assert world.status(key)["archives"][0]["amendments"] == (await open_archive(world)).catalog.amendments.count


async def test_only_this_erasures_last_amendment_for_this_key_counts_as_hidden():
    world = await make_world()
    key = await await_approval(world)
    erasure, admin = world.resource(key), await world.admin()
    archives, (entry,) = ErasureArchives(world.context, erasure, world.resource(CLUSTER)), erasure.status.archives
    target = await observe_erasure(world.context, erasure, world.resource(CLUSTER), admin)

    async def find(ends, erased=KEY):
        return await archives.find_unhidden(entry, target, ends, admin, erased)

    await archives.hide(entry, await find({0: 3}), KEY)
    assert await find({0: 3}) == await find({0: 2, 1: 0}) == {}
    assert (await find({0: 4}))[PartitionId(world.live, 0)] == 4
    assert await find({0: 3, 1: 1})
    assert await find({0: 3}, BOB)
    await (await open_archive(world)).catalog.amend(erase_key("another", BOB, await find({0: 3}, BOB)))
    assert await find({0: 3}, BOB)
    count = len(await list_erased(world))
    await archives.hide(entry, {}, KEY)
    assert len(await list_erased(world)) == count


async def test_archived_records_beyond_kafkas_end_are_hidden_too():
    world = await make_world()
    writer = world.writer
    writer.append(world.live, 0, [(KEY, b"lost")] * 7)
    writer.append(world.live, 1, [(KEY, b"lost, not noticed yet")] * 2)
    writer.append(world.live, 2, [(KEY, b"lost")])
    await commit(world)
    writer.truncate(world.live, 0, 6)
    writer.truncate(world.live, 2, 0)
    await commit(world)
    writer.truncate(world.live, 0, 2)
    await commit(world)
    await world.settle(put_erasure(world))
    assert read_ends((await list_erased(world))[0], world.live) == [9, 2, 2]


async def test_records_that_came_after_the_search_stay_although_they_are_archived_or_were_missed():
    world = await make_world()
    key = put_erasure(world)
    await run_round(world, key)
    for _ in range(2):
        write_record(world, 1, BOB)
    world.writer.miss(world.live, 1, 2)
    world.writer.append(world.live, 1, [(BOB, b"bob")])
    await commit(world)
    await run_to_end(world, key)
    assert read_ends((await list_erased(world))[-1], world.live)[1] == 1


@pytest.mark.parametrize(("names", "is_hidden"), [([TOPIC], True), (["orders"], False)])
async def test_an_archive_without_the_topic_hides_the_key_only_if_it_is_going_to_copy_it(names, is_hidden):
    world = await make_empty_archive(topics={"names": names})
    assert read_phase(world, await erase(world)) == "ValuesErased"
    assert bool(await list_erased(world)) is is_hidden


async def test_an_archive_that_may_not_copy_the_topic_hides_nothing():
    world = await make_empty_archive()
    world.merge(TOPIC_KEY, {"spec": {"residency": ["eu"]}})
    assert (read_phase(world, await erase(world)), await list_erased(world)) == ("ValuesErased", ())


@pytest.mark.parametrize("is_promoted", [False, True])
async def test_an_archive_of_another_kafka_without_the_topic_is_no_copy(is_promoted):
    world = await make_empty_archive()
    if is_promoted:
        await agree(world, stage=HandoverStage.PROMOTED, request=REQUEST, kept_topics={"west": {"id": TOPIC}})
    else:
        await world.writer.catalog.amend(NewTimeline(2, "another"))
    key = await erase(world)
    assert (read_phase(world, key), await list_erased(world)) == ("ValuesErased", ())
    assert not world.status(key).get("copies")


async def test_a_topic_that_only_a_standby_still_has_is_refused_and_the_copy_is_reported():
    world = await make_empty_archive()
    await agree(world, kept_topics={"west": {"id": "gone"}})
    key = await erase(world, topic="gone", namespace="kafka")
    assert (read_phase(world, key), [one["place"] for one in world.status(key)["copies"]]) == ("Refused", ["Standby"])


async def test_a_topic_that_only_the_archive_of_a_new_primary_has_is_not_called_missing():
    world = await make_world()
    await agree(world, stage=HandoverStage.PROMOTED, request=REQUEST)
    world.delete(TOPIC_KEY, force=True)
    world.kafka.delete_topic(TOPIC)
    key = await erase(world, namespace="kafka")
    assert read_phase(world, key) == "KeyNotFound"
    assert "Archive" in [one["place"] for one in world.status(key)["copies"]]


async def test_an_archive_that_has_not_started_does_not_hide_the_others():
    world = await make_world()
    world.put_archive("empty", storage={"url": "s3://memory/empty", "secretName": "bucket"})
    assert [one["name"] for one in world.status(await erase(world))["archives"]] == ["main"]


async def test_the_archives_of_other_clusters_count_once_it_is_known_that_they_are_for_this_kafka():
    world = await make_world()
    sibling = world.put("MessagingCluster", "sibling", {"external": {"bootstrapServers": [ADDRESS]}}, namespace="kafka")
    world.merge(sibling, {"status": {"clusterId": "cluster"}})
    second = world.put_archive("second", clusterRef={"name": "sibling"})
    world.merge(second, {"status": {"writerSince": f"{world.now:%FT%TZ}"}})
    world.merge(ARCHIVE, {"status": {"writerSince": None}})
    erasure = world.resource(put_erasure(world))
    for own_id, names in ((None, ["main"]), ("cluster", ["second", "main"])):
        world.merge(CLUSTER, {"status": {"clusterId": own_id}})
        archives = ErasureArchives(world.context, erasure, world.resource(CLUSTER)).list_all()
        assert [archive.name for archive in archives] == names


@pytest.mark.parametrize("stage", [HandoverStage.CLOSING, HandoverStage.CLOSED])
async def test_an_erasure_that_only_hides_waits_for_a_switchover_before_its_audit_entry(stage):
    world = await make_world(in_kafka=False)
    await agree(world, stage=stage, request=REQUEST)
    error = await world.try_reconcile(put_erasure(world))
    assert (type(error), error.retry_after, "ErasureStarted" in world.facts) == (WaitingError, 10, False)


@pytest.mark.parametrize("in_kafka", [False, True])
async def test_a_promotion_during_the_approval_refuses_the_erasure_before_its_start(in_kafka):
    world = await make_world(in_kafka=in_kafka)
    key = await await_approval(world)
    await agree(world, stage=HandoverStage.PROMOTED, request=REQUEST)
    await run_to_end(world, key)
    assert (read_phase(world, key), "ErasureStarted" in world.facts) == ("Refused", False)


async def test_a_promotion_during_the_compaction_hides_nothing_more():
    world = await make_world()
    await run_round(world, key := put_erasure(world))
    await agree(world, stage=HandoverStage.PROMOTED, request=REQUEST)
    await run_to_end(world, key)
    assert (read_phase(world, key), len(await list_erased(world))) == ("NotErased", 1)


@pytest.mark.parametrize("in_kafka", [False, True])
async def test_a_hold_in_kafka_that_comes_during_the_approval_prevents_hiding_and_tombstones(in_kafka):
    world = await make_world(in_kafka=in_kafka)
    key = await await_approval(world)
    world.add_acls(topic_deny_acls(TOPIC, ["Delete"]))
    await run_to_end(world, key)
    assert read_phase(world, key) in ("Refused", "NotErased")
    assert (await list_erased(world), find_tombstones(world)) == ((), [])


async def test_a_hold_in_kafka_refuses_the_erasure_before_anybody_has_to_approve_it():
    world = await make_world()
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 1}}})
    world.add_acls(topic_deny_acls(TOPIC, ["Delete"]))
    assert read_phase(world, await erase(world)) == "Refused"


async def test_an_erasure_that_is_deleted_after_its_audit_entry_hides_nothing():
    world = await make_world(in_kafka=False)
    key = put_erasure(world)

    def delete_after_start():
        if "ErasureStarted" in world.facts:
            world.kubernetes.delete(*key)

    world.customers.effect = delete_after_start
    await world.try_reconcile(key)
    assert await list_erased(world) == ()


async def test_a_tombstone_that_is_written_during_the_approval_is_compacted_under_the_approved_plan():
    world = await make_world(in_kafka=False)
    key = await await_approval(world)
    world.merge(key, {"status": {"plan": {"hash": "0123456789abcdef"}}})
    write_record(world, 1, KEY, None)
    await run_to_end(world, key)
    assert (read_phase(world, key), find_tombstones(world)[-2:]) == ("ValuesErased", [1, 1])
    assert {one.erasure for one in await list_erased(world)} == {"0123456789abcdef"}


@pytest.mark.parametrize("config", [COMPACTED, {"retention.ms": "86400000"}])
@pytest.mark.parametrize("in_kafka", [False, True])
async def test_a_value_that_is_written_during_the_approval_ends_the_erasure_before_it_hides_anything(config, in_kafka):
    world = await make_world(config, in_kafka=in_kafka)
    key = await await_approval(world)
    write_record(world, 1, KEY)
    await run_to_end(world, key)
    assert read_phase(world, key) == "WrittenAgain"
    assert (await list_erased(world), find_tombstones(world)) == ((), [])


async def test_without_compaction_the_result_has_the_tombstones_that_came_during_the_approval():
    world = await make_world({"retention.ms": "86400000"})
    key = await await_approval(world)
    write_record(world, 1, KEY, None)
    assert await world.try_reconcile(key) != Outcome()
    status = world.status(key)
    assert [one["partition"] for one in status["result"]["left"]] == [0, 1, 2]
    assert status["plan"]["ends"] == [3, 2, 2]


async def test_an_erasure_looks_hourly_at_an_archive_that_can_still_decrypt_the_key():
    world = await make_world(in_kafka=False)
    assert await world.try_reconcile(await erase(world)) == Outcome(3600)


async def test_an_erasure_that_has_hidden_its_key_gets_a_certificate_although_its_namespace_is_shut_out():
    world = await make_world(in_kafka=False)
    key = put_erasure(world)

    def reject_certificate(_):
        if "result" in world.status(key):
            world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"

    world.kafka.before_request = reject_certificate
    await world.try_reconcile(key)
    world.kafka.before_request = None
    world.kafka.refuses.clear()
    assert not list_certificates(world)
    world.cluster(["other"])
    world.delete(key)
    await world.settle(key)
    assert len(list_certificates(world)) == 1


async def test_a_key_that_only_another_archived_topic_has_is_not_found():
    world = await make_world(in_kafka=False)
    world.writer.append(world.writer.add_topic("orders"), 0, [(b"cyd", b"value")])
    await commit(world)
    key = await erase(world, key=b"cyd")
    assert (read_phase(world, key), world.status(key).get("archives", [])) == ("KeyNotFound", [])


@pytest.mark.parametrize(("in_kafka", "packs"), [(True, 0), (False, 1)])
async def test_archives_are_read_only_until_the_key_is_known_to_exist(in_kafka, packs):
    world = await make_world(in_kafka=in_kafka)
    for _ in range(2):
        world.writer.append(world.live, 0, [(KEY, b"ann")])
        await commit(world)
    world.bucket().requests.clear()
    await await_approval(world)
    assert len({name for _, name in world.bucket().requests if name.startswith("packs/")}) == packs


async def test_a_long_search_of_an_archive_continues_and_finds_the_ids_of_all_chunks(monkeypatch):
    world = await make_world(in_kafka=False)
    world.merge(TOPIC_KEY, {"spec": FRAMED})
    for schema_id in (1, 2):
        world.writer.append(world.live, 1, [(b"\0" + schema_id.to_bytes(4) + KEY, b"ann")], skip=1)
        await commit(world)
    monkeypatch.setattr(reconciler, "READ_SECONDS", -1.0)
    key = put_erasure(world)
    for percent in (100, 50, 100):  # the earlier topic has one chunk, and the present one has two
        await world.settle(key)
        assert (read_phase(world, key), f" {percent} %" in world.message(key)) == ("Searching", True)
    await world.settle(key)
    assert world.status(key)["plan"]["schemaIds"] == [0, 1, 2]
    assert await read_values(world, world.live, 1) == []


@pytest.mark.parametrize("spec", [{}, FRAMED])
async def test_a_damaged_archive_is_an_unsearched_copy_only_if_it_may_have_other_schema_ids(spec):
    world = await make_world(in_kafka=False)
    world.merge(TOPIC_KEY, {"spec": spec})
    world.bucket().damage(world.chunks[0].pack.name)
    status = world.status(await erase(world))
    assert (status["archives"][0]["damaged"], bool(status.get("copies"))) == (True, bool(spec))


async def test_a_lost_commit_may_have_had_the_key():
    world = await make_world(in_kafka=False)
    world.writer.append(world.live, 0, [(BOB, b"bob")])
    lost = await commit(world)
    while (await commit(world)).number <= FAN_OUT:
        pass
    await world.writer.catalog.tree.summarize(cover_commits(1, FAN_OUT), 1)
    world.bucket().lose(commit_name(lost.number))
    world.restart()
    await world.settle(key := put_erasure(world, key=b"cyd"))
    assert world.status(key)["archives"][0]["damaged"]


async def test_each_archive_hides_the_key_and_has_its_own_entry():
    world = await make_world()
    await world.settle(
        second := world.put_archive("second", storage={"url": "s3://memory/second", "secretName": "bucket"})
    )
    entries = world.status(await erase(world))["archives"]
    repositories = [await world.context.archives.open(world.resource(key)) for key in (ARCHIVE, second)]
    assert {one["archiveId"]: one["amendments"] for one in entries} == {
        one.identity.archive_id: one.catalog.amendments.count for one in repositories
    }
    assert [len(one.catalog.amendments.erased) for one in repositories] == [2, 2]


async def test_an_archive_that_may_still_switch_to_this_kafka_is_awaited():
    world = await make_world()
    await world.writer.catalog.amend(NewTimeline(2, "another"))
    assert (await world.try_reconcile(put_erasure(world))).retry_after == 10


@pytest.mark.parametrize("is_compacted", [False, True])
async def test_a_schema_id_that_appears_after_the_search_is_hidden_too(is_compacted):
    world = await make_world(COMPACTED if is_compacted else {})
    world.merge(TOPIC_KEY, {"spec": FRAMED})
    key = await await_approval(world)
    if is_compacted:
        await run_round(world, key)
    write_record(world, 0, framed := b"\0\0\0\0\7" + KEY, None)
    await run_to_end(world, key)
    digests = {one.digest for one in await list_erased(world)}
    assert digests == {erase_key("", form, (await list_erased(world))[0].ends).digest for form in (KEY, framed)}
