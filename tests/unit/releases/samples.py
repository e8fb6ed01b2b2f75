"""The samples of stored formats that release 0.4.0 wrote. The file ``0.4.0.json`` must never change.

It is the result of ``run_in_release(write_samples, commit=FOURTH)``, which is kept here to show what the samples
contain.
"""

import base64
import json
from pathlib import Path

SAMPLES = json.loads((Path(__file__).parent / "0.4.0.json").read_text())


def fill_bucket(bucket, *names):
    """Put the objects of these samples into a bucket."""
    for name in names:
        for key, text in SAMPLES[name].items():
            bucket.overwrite(key, base64.b64decode(text))
    return bucket


def write_samples():
    """Archive a Kafka cluster, follow it with a standby, and switch over. All but the primary's operator is real."""
    import base64
    import tempfile
    from datetime import UTC, datetime
    from pathlib import Path

    from sluice.archive.erased_keys import erase_key
    from sluice.journal.group_snapshots import serialize_snapshot
    from sluice.journal.rewind_ledger import RewindEntry, RewindState
    from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
    from sluice.plan.archive.commits import PartitionId
    from sluice.plan.group.snapshot import Snapshot
    from sluice.plan.handover.closing import DENY_WRITE
    from sluice.plan.kafka_types import TopicPartition
    from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan
    from sluice.plan.standby.handover import HandoverStage, LossReport, PrimaryReport, StrandedOffsets
    from tests.unit.engine.archive.archives import open_bucket
    from tests.unit.engine.restore import restores
    from tests.unit.engine.standby import standbys

    samples = {}

    def encode(data):
        return base64.b64encode(data).decode()

    def copy_objects(world, folder=""):
        bucket = world.bucket()
        return {name: encode(bucket.read(name)) for name in sorted(bucket.objects) if name.startswith(folder)}

    def copy_records(world, topic):
        records = world.kafka.topics[topic].partitions[0].records()
        return [[record.offset, (record.key or b"").decode(), encode(record.value)] for record in records]

    def copy_workers_files(world):
        (plan,) = [found for found in world.kubernetes.peek_all("ConfigMap") if "plan.json" in found.get("data", ())]
        (access,) = [found for found in world.kubernetes.peek_all("Secret") if "options.json" in found.get("data", ())]
        options = base64.b64decode(access["data"]["options.json"]).decode()
        return {"assignment": plan["data"]["plan.json"], "options": options}

    @restores.story
    async def follow_and_promote(world):
        world.bucket().versioned = False
        primary = world.kafka
        primary.create_topic("customers", 1, {"cleanup.policy": "compact"})
        primary.produce("customers", 0, (b"ann", b"1"), (b"bob", b"1"), (b"ann", b"2"), (b"eve", b"1"), (b"bob", b"2"))
        primary.commit("crm", {("customers", 0): 5})
        await restores.archive_kafka(world)
        ends = {PartitionId(standbys.find_topic_id(primary, "customers"), 0): 5}
        await (await open_bucket(world)).catalog.amend(erase_key("forget-eve", b"eve", ends))
        await standbys.start_standby(world)

        transaction = primary.begin("slow", timeout_ms=900_000)
        primary.produce("orders", 1, b"undecided", transaction=transaction)
        primary.produce("orders", 1, b"behind the transaction")
        primary.produce("orders", 2, b"d 0", b"d 1")
        primary.commit("billing", {("orders", 2): 2})
        await standbys.follow(world)
        samples["topic_ids"] = {name: standbys.find_topic_id(primary, name) for name in ("orders", "customers")}
        samples["archive"] = copy_objects(world)
        samples["standby_record"] = copy_records(world, RECORD_TOPIC)[-1]
        samples["offset_map"] = copy_records(world, OFFSET_MAP_TOPIC)
        samples["standby_workers"] = copy_workers_files(world)
        (workers,) = [group for name, group in world.kafka.groups.items() if name.startswith("sluice-restore")]
        samples["positions"] = [[*place, at.offset, at.metadata] for place, at in sorted(workers.commits.items())]

        primary.abort(transaction)
        report = PrimaryReport(defaults={"retention.ms": "604800000"}, warnings=("a warning",))
        await standbys.change_handover(world, primary=report)
        standbys.promote(world)
        await restores.advance(world, 1)
        await standbys.change_handover(world, stage=HandoverStage.CLOSING, denied=(DENY_WRITE,))
        await standbys.change_handover(world, stage=HandoverStage.REQUESTED)
        await standbys.close_primary(world)
        assert (await restores.advance(world))["phase"] == "Completed"
        await standbys.change_handover(world, loss=LossReport(True, (StrandedOffsets("orders", 0, 1, 2),)))
        handovers = copy_objects(world, "handovers/")
        samples["later_handovers"] = {name: text for name, text in handovers.items() if name not in samples["archive"]}

    @restores.story
    async def restore(world):
        world.bucket().versioned = False
        for name, text in samples["archive"].items():
            world.bucket().overwrite(name, base64.b64decode(text))
        await restores.pass_time(world, 3600)
        await restores.lose_everything(world)
        await restores.advance(world, 3, workers=False)
        samples["restore_workers"] = copy_workers_files(world)
        assert (await restores.advance(world))["phase"] == "Completed"
        samples["restore_record"] = copy_records(world, RECORD_TOPIC)

    for tell in (follow_and_promote, restore):
        with tempfile.TemporaryDirectory() as folder:
            tell(Path(folder))

    first = TopicPartition("orders", 0)
    second = TopicPartition("orders", 1)
    ids = {"orders": samples["topic_ids"]["orders"]}
    name = "billing-20270101t120000z"
    snapshot = Snapshot(name, "billing", "2027-01-01T12:00:00Z", ids, {first: 7, second: 2}, "2027-01-01T11:00:00Z")
    samples["snapshot"] = serialize_snapshot(snapshot)
    moves = (PositionMove(first, 7, 5), PositionMove(second, None, 0))
    plan = RewindPlan("billing", datetime(2027, 1, 1, 12, tzinfo=UTC), f"{name}-ab12", moves, ids, ("a warning",), 0)
    entry = RewindEntry("shop/again", RewindState.COMPLETED, "a-uid", plan, "2027-01-01T12:00:05Z", "a-hash")
    samples["rewind"] = {"entry": entry.to_json(), "mark": entry.mark, "plan_hash": plan.hash}
    return samples
