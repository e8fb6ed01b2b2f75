"""Source topics for Copies and Redrives, with the specs that replay them."""

import struct

from harness.simulation.kafka import NewRecord


def build_spec(source, target, way):
    """The spec of a replay. ``way`` is Copy, ByKey or Redrive."""
    spec = {"source": {"topic": source}, "ordering": "AcceptReordering"}
    if way == "Redrive":
        redrive = {"format": "Spring", "topics": [{"origin": target}]}
        return spec | {"mode": "Redrive", "redrive": redrive, "provenance": "Headers"}
    return spec | {"target": {"topic": target, **({"partitioning": "ByKey"} if way == "ByKey" else {})}}


def build_headers(target, partition, way):
    """The headers that a source record needs: in a Redrive, those of Spring's dead letters."""
    origin = {"topic": target.encode(), "partition": struct.pack(">i", partition)}
    return tuple((f"kafka_dlt-original-{name}", value) for name, value in origin.items()) if way == "Redrive" else ()


def prepare_backfill(kafka, source, target, way, *, seconds, every):
    """Create a source, and return the spec of a replay that writes five records a second for so many ``seconds``.

    It keeps the source's rhythm of one batch ``every`` so many seconds, which takes fewer transactions than a limit.
    """
    kafka.create_topic(source, 1, {"retention.ms": "-1"})
    for age in range(seconds, -1, -every):
        record = NewRecord(None, b"old", build_headers(target, 0, way), kafka.now_ms() - age * 1000)
        kafka.produce(source, 0, *[record] * (5 * every))
    return build_spec(source, target, way) | {"pace": {"original": {}}}
