"""A Rewind to records that Kafka has deleted names the Archive that still has them."""

from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import archive_kafka, story


@story
async def test_the_warning_about_deleted_records_names_their_archive(world):
    await archive_kafka(world)
    archive = world.put_archive()
    world.merge(archive, {"status": {"archiveId": (await open_bucket(world)).identity.archive_id}})
    world.kafka.delete_records("orders", 1, 2)
    rewind = {"group": "billing", "to": {"offset": 0}, "topics": [{"topic": "orders", "partitions": [1]}]}
    job = world.put("ReplayJob", "back", {"mode": "Rewind", "rewind": rewind, "dryRun": True})
    await world.settle(job)
    (warning,) = texts_of(world.status(job), WarningCode.START_DELETED)
    assert str(archive) in warning
