"""Dead letters as each framework writes them."""

import struct

KINDS = {
    "Connect": "Connect",
    "Spring": "Spring",
    "SmallRye": "SmallRye",
    "Sluice": "Sluice",
    "Streams": "Streams",
    "pointers": "ShareGroup",
    "copies": "ShareGroup",
}
"""The format of each kind. A share group writes pointers, or copies of key and value."""


def write_dead_letter(kind, topic, partition, record, reason="shop.NoStock", group=None):
    """Key, value, headers and timestamp of a record's dead letter. The timestamp None is the time of the failure.

    Only Spring names the consumer ``group``.
    """
    place = {"topic": topic, "partition": partition, "offset": record.offset}
    if KINDS[kind] == "ShareGroup":
        content = (record.key, record.value) if kind == "copies" else (None, None)
        return *content, _name_headers("__dlq.errors.", place | {"group": "workers", "message": reason}), None
    packed = {
        "original-topic": topic,
        "original-partition": struct.pack(">i", partition),
        "original-offset": struct.pack(">q", record.offset),
        "original-timestamp": struct.pack(">q", record.timestamp),
    } | ({"original-consumer-group": group} if group else {})
    prefix, values = {
        "Connect": ("__connect.errors.", place | {"exception.class.name": reason}),
        "Streams": ("__streams.errors.", place | {"exception": reason}),
        "Spring": ("kafka_dlt-", packed | {"exception-fqcn": reason}),
        "SmallRye": ("dead-letter-", place | {"exception-class-name": reason}),
        "Sluice": ("sluice-dead-letter-", {"reason": reason, "source": f"{topic}/{partition}/{record.offset}"}),
    }[kind]
    added = _name_headers(prefix, values)
    headers = (*added, *record.headers) if kind == "SmallRye" else (*record.headers, *added)
    return record.key, record.value, headers, record.timestamp if kind in ("Connect", "Sluice", "Streams") else None


def _name_headers(prefix, values):
    return tuple((prefix + name, one if isinstance(one, bytes) else str(one).encode()) for name, one in values.items())
