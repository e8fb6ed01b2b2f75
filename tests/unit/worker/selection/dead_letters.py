"""Dead letters with the headers of each framework, and the batches that a redrive makes of them."""

from dataclasses import replace

from sluice.api.choices import DeadLetterFormat
from sluice.kafka.records.headers import read_headers
from sluice.kafka.records.records import varint
from sluice.worker.selection.dead_letter_origin import RecordOrigin, failure_header_prefixes, read_origin
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import RecordRules, RedriveRoute, RedriveRules, ValueRule
from sluice.worker.selection.redrive_routing import RedriveRouting
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.worker.selection.routing import KAFKA_ID
from tests.unit.worker.selection.source_logs import LIMIT, SourceBatch, log_bytes

Headers = list[tuple[str, bytes | None]]
CONNECT, SPRING, SLUICE, SHARE, SMALL_RYE, STREAMS = DeadLetterFormat
WAYS = (
    RedriveRoute(origin="orders", target="orders", target_id=KAFKA_ID, partitions=3, max_batch_bytes=LIMIT),
    RedriveRoute(origin="payments", target="again", target_id=KAFKA_ID, partitions=2, max_batch_bytes=LIMIT),
)
RULES = RedriveRules("Connect", WAYS, 2, skip=True)
MARKS = RecordRules(mark="ns/job", drop_prefixes=failure_header_prefixes(CONNECT))


def headers_of(format_: DeadLetterFormat, origin: RecordOrigin) -> Headers:
    """As each of them writes it."""
    topic, number, offset = origin.topic.encode(), str(origin.partition).encode(), str(origin.offset or 0).encode()
    return {
        CONNECT: [("__connect.errors.topic", topic), ("__connect.errors.partition", number)],
        STREAMS: [("__streams.errors.topic", topic), ("__streams.errors.partition", number)],
        SPRING: [
            ("kafka_dlt-original-topic", topic),
            ("kafka_dlt-original-partition", origin.partition.to_bytes(4, "big")),
        ],
        SLUICE: [("sluice-dead-letter-source", b"/".join((topic, number, offset)))],
        SHARE: [
            ("__dlq.errors.topic", topic),
            ("__dlq.errors.partition", number),
            ("__dlq.errors.offset", offset),
        ],
        SMALL_RYE: [
            ("dead-letter-topic", topic),
            ("dead-letter-partition", number),
            ("dead-letter-offset", offset),
        ],
    }[format_]  # type: ignore[return-value]


def redriven(log: list[SourceBatch], rules: RedriveRules = RULES, values: ValueRule | None = None) -> list[OutputBatch]:
    by = RedriveRouting(rules, "dlq-0", values)
    selection = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="dlq-0",
        rules=replace(MARKS, values=values, drop_prefixes=failure_header_prefixes(DeadLetterFormat(rules.format))),
        source="dlq/0",
        routing=by,
    )
    return list(selection.output_batches(memoryview(bytearray(log_bytes(log))), 0, ()))


def read(format_: DeadLetterFormat, headers: Headers) -> RecordOrigin | None:
    data = b"".join(
        varint(len(name.encode())) + name.encode() + (varint(-1) if value is None else varint(len(value)) + value)
        for name, value in headers
    )
    return read_origin(format_, data, read_headers(data, 0, len(data), len(headers)))
