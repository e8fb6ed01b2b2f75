"""Old records in an archive, and topics whose retention makes them expire."""

from harness.simulated_engine.archive_aging import commit
from harness.simulated_engine.world import CLUSTER

ON_TIME = "ExpiredOnTime"


async def archive_old_records(world, *names):
    """One pack with a record of each topic, which Kafka then deletes. Returns the topics' ids, and the chunks."""
    ids = [world.writer.add_topic(name) for name in names]
    for topic_id in ids:
        world.writer.append(topic_id, 0, [b"old"])
        world.writer.starts[topic_id, 0] = 1
    return ids, (await commit(world)).chunks


def put_limited_topic(world, at_most):
    world.merge(CLUSTER, {"spec": {"retention": {"classes": [{"name": "personal", "keep": "7d", "atMost": at_most}]}}})
    return world.put("Topic", "visits", {"retention": {"class": "personal"}})
