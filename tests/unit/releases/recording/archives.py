"""Lets a release write a complete archive, and restore it.

This file runs inside a release, so it may import only what each recorded release has.
"""

import base64
import tempfile
import time
from importlib import import_module
from pathlib import Path

from sluice.archive.erased_keys import erase_key
from sluice.plan.archive.commits import PartitionId
from tests.support.commit_metadata import commit_of_streams
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore import restores
from tests.unit.engine.standby import standbys

_COMMITS_FOR_A_SUMMARY = 64
_REENCRYPTION = "sluice.archive.upkeep.reencryption" if Path("harness").is_dir() else "sluice.archive.reencryption"


def record_archive():
    """An archive with a summary, a day that an Erasure has rewritten, a tail and offset metadata, and its restore."""
    sample = {}

    @restores.story
    async def archive_and_restore(world):
        kafka, world.bucket().versioned = world.kafka, False
        kafka.create_topic("customers", 1, {"cleanup.policy": "compact"})
        kafka.produce("customers", 0, (b"ann", b"1"), (b"bob", b"1"), (b"ann", b"2"), (b"eve", b"1"), (b"bob", b"2"))
        kafka.commit("crm", {("customers", 0): 5})
        await restores.archive_kafka(world)
        ends = {PartitionId(standbys.find_topic_id(kafka, "customers"), 0): 5}
        await (await open_bucket(world)).catalog.amend(erase_key("forget-eve", b"eve", ends))
        await restores.pass_time(world, 2 * 86_400)
        task = {"erasures": [0], "open_day": f"{world.now:%Y-%m-%d}"}
        await import_module(_REENCRYPTION).remove_erased_records(await open_bucket(world), task, lambda _: None)
        while sum(name.startswith("commits/") for name in world.bucket().objects) <= _COMMITS_FOR_A_SUMMARY:
            kafka.produce("orders", 2, (b"key", b"again", (("header", b"value"),)))
            await restores.archive_kafka(world)
        assert await (await open_bucket(world)).catalog.summarize()
        kafka.produce("orders", 1, b"undecided", transaction=kafka.begin("slow", timeout_ms=900_000))
        kafka.produce("orders", 1, b"behind the transaction")
        kafka.commit("billing", {("orders", 0): commit_of_streams(15, 5000)})
        await restores.archive_kafka(world)
        objects = {name: base64.b64encode(world.bucket().read(name)).decode() for name in world.bucket().objects}
        sample.update(time=time.time(), objects=objects)

        await restores.lose_everything(world)
        assert (await restores.advance(world))["phase"] == "Completed"
        sample["restored"] = describe_kafka(world.kafka)

    with tempfile.TemporaryDirectory() as folder:
        archive_and_restore(Path(folder))
    return sample


def describe_kafka(kafka):
    """The settings, records and committed offsets that applications find in a Kafka cluster, as JSON values."""
    topics = {
        name: {"config": dict(topic.config), "records": [list(map(repr, each)) for each in records]}
        for name, topic in kafka.topics.items()
        if not name.startswith(("__", "sluice-")) and (records := restores.read_records(kafka, name))
    }
    groups = {
        name: sorted([*place, commit.offset, commit.metadata] for place, commit in group.commits.items())
        for name, group in kafka.groups.items()
        if not name.startswith("sluice-")
    }
    return {"topics": topics, "groups": groups}
