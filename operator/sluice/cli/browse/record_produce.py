"""``topic produce``: write a record for each line."""

import asyncio
import os
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from contextlib import nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from sluice.api.base import API_VERSION
from sluice.api.body import spec_of
from sluice.api.choices import Delivery, Framing
from sluice.browse.producing import RecordProducer
from sluice.browse.reading import resolve_range
from sluice.browse.sampling import sample_records
from sluice.browse.schemas import find_topic_schemas
from sluice.browse.session import BrowseError, KafkaSession
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.printing import print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.record_errors import MissingPermissionError
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.produce_input_mistakes import TOMBSTONE_ADVICE
from sluice.plan.browse.produce_risks import ProduceGuard
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputFlags, InputLineError, LineSplitter, NewRecord, RecordParser
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.record_expiry import EXPIRY_CONFIGS, TopicExpiry
from sluice.plan.text import format_count, join_some
from sluice.schema.schema_text_and_versions import make_text

if TYPE_CHECKING:
    from sluice.api.objects import Topic
    from sluice.plan.browse.decoding import RecordSchemas

_CHUNK_BYTES: Final = 1024 * 1024
_OLD_MS: Final = 3_600_000
_MOST_PARTITIONS: Final = 12
_EMPTY_LINES: Final = "Empty lines were skipped"
_OLD_TIMESTAMPS: Final = (
    "The records kept their original timestamps, and the topic's retention is measured from those timestamps. "
    "topic tail and the dashboard choose the newest records by timestamp, so they may show these records only if you "
    "select their partition"
)


async def run_produce(flags: AccessFlags, topic: str, file: Path | None, given: InputFlags) -> int:
    """Write the lines of a file, or of standard input. Returns the exit code."""
    try:
        source = nullcontext(sys.stdin.buffer) if file is None or str(file) == "-" else file.open("rb")
    except OSError as error:
        fail(f"{file} can't be read: {error.strerror}", 2)
    with source as stream:
        async with connect(flags, KafkaAction.WRITE, topic) as to:
            parser, producer = await _prepare(to, flags, given)
            if stream.isatty():
                print_note("Type one record on each line. Press Ctrl-D to finish")
            notes: dict[str, None] = {}
            try:
                await _write_lines(stream.fileno(), parser, producer, notes)
            except (InputLineError, BrowseError) as error:
                return print_note(str(error), 1)
            except KafkaError as error:
                return print_note(to.session.describe_error(error), 1)
            finally:
                if given.key is not None and _EMPTY_LINES in notes and not producer.acknowledged:
                    notes[TOMBSTONE_ADVICE] = None
                for note in (*notes, *_summarise(to.topic, parser, producer)):
                    print_note(note)
                await producer.aclose()
    return 0


async def _prepare(to: Connected, flags: AccessFlags, given: InputFlags) -> tuple[RecordParser, RecordProducer]:
    """Return the parser for the input lines and the producer for the topic.

    Raises `BrowseError` if the topic doesn't exist, requires transactions, or has a schema that values can't be checked
    against.
    """
    resource = to.place.resource if to.place else None
    spec = resource.spec if resource else None
    schemas = await find_topic_schemas(to.kube, to.place)
    if spec and spec.delivery is Delivery.EXACTLY_ONCE:
        raise BrowseError(
            f"topic {to.topic} requires transactions (spec.delivery: ExactlyOnce), but this command doesn't use them: "
            "write to another topic, and copy the records with kubectl sluice replay create"
        )
    if resource:
        _require_accepted_schema(resource, schemas)
    described = (await to.session.admin.describe_topics([to.topic])).get(to.topic)
    if described is None:
        raise BrowseError(f"topic {to.topic} doesn't exist in Kafka: create its Topic first")
    if spec is None:
        print_note(f"no Topic object was found for {to.topic}, so the records aren't checked against a schema")
    framed_keys = bool(spec and spec.schema_ and spec.schema_.key_framing is Framing.CONFLUENT)
    has_keys = given.is_json or given.key is not None or given.separator is not None
    sample = await _look_at_keys(to, flags) if has_keys else None
    parser = RecordParser(given, schemas, framed_keys=framed_keys, sample=sample or ())
    guard = await _make_guard(to, described, resource, given)
    partitioner, initial = (resource.spec.partitioner, resource.status.initial_partitions) if resource else (None, None)
    return parser, RecordProducer(to.session, described, partitioner, sample, guard, initial)


async def _make_guard(
    to: Connected, topic: TopicDescription, resource: Topic | None, given: InputFlags
) -> ProduceGuard:
    """The checks of the records for a topic. Only JSON lines can have timestamps for which its retention matters."""
    make_guard = partial(ProduceGuard, topic.name, given.accept, is_partition_chosen=given.partition is not None)
    if not given.is_json:
        return make_guard()
    config = await _read_retention(to, resource)
    is_unknown = "retention.ms" not in config
    expiry = (TopicExpiry.of_unknown_retention if is_unknown else TopicExpiry.of)(config, int(time.time() * 1000))
    if expiry is None:
        return make_guard()
    places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
    # Whatever the retention is, the records that Kafka has kept are within it.
    newer = await to.session.admin.each_offset(dict.fromkeys(places, 0 if is_unknown else expiry.kept_from_ms))
    protected = [place.partition for place, first in newer.found.items() if first.offset is not None]
    return make_guard(expiry, protected, is_retention_unknown=is_unknown)


async def _read_retention(to: Connected, resource: Topic | None) -> Mapping[str, str]:
    """A topic's `EXPIRY_CONFIGS`, as far as they are known. Few Users may describe them, so objects may have to do."""
    with suppress(KafkaRefusedError):
        config = (await to.session.admin.describe_topic_configs({to.topic: EXPIRY_CONFIGS})).get(to.topic, {})
        return {key: one.value for key, one in config.items() if one.value is not None}
    if resource is None:
        return {}
    applied = resource.status.retention
    of_class = {"retention.ms": str(applied.longest_ms)} if applied else {}
    return {**await _read_defaults(to, resource), **of_class, **resource.spec.config}


async def _read_defaults(to: Connected, resource: Topic) -> Mapping[str, str]:
    """The retention that a topic inherits from brokers that Sluice runs. An adopted one may have another."""
    from sluice.api.topic import TopicOrigin
    from sluice.plan.topic.default_retention import find_default_retention

    if to.kube is None or to.place is None or resource.status.origin is not TopicOrigin.CREATED:
        return {}
    try:
        cluster = await to.kube.get(API_VERSION, *to.place.cluster)
    except ForbiddenError:
        return {}
    if cluster is None or "external" in spec_of(cluster):
        return {}
    return find_default_retention({key: str(value) for key, value in spec_of(cluster).get("config", {}).items()})


def _require_accepted_schema(topic: Topic, schemas: RecordSchemas) -> None:
    """Raise BrowseError if the Topic has a schema, but values can't be checked against the accepted version."""
    declared = topic.spec.schema_
    if not declared:
        return
    from sluice.plan.schema.compatibility import hash_text

    if schemas.value is None:
        raise BrowseError(
            f"{schemas.notes[0]}, so values can't be checked: use a Kafka client that supports the schema registry"
        )
    accepted = topic.status.schema_
    is_changed = declared.definition and accepted and accepted.hash not in (None, hash_text(make_text(declared)))
    accepted_id = accepted.id if accepted else None
    has_other_id = declared.registry and schemas.value.schema_id != accepted_id
    if is_changed or has_other_id:
        raise BrowseError(
            f"{topic.key} has a schema definition that Sluice hasn't accepted: see its SchemaReady condition"
        )


async def _look_at_keys(to: Connected, flags: AccessFlags) -> Sequence[RawRecord] | None:
    """Return some of the topic's last records, which show the form and the partitions of its keys.

    Many Users that write may not read, so another User is tried unless the person has chosen the credentials. Return
    None if the topic can't be read.
    """

    async def read(session: KafkaSession) -> Sequence[RawRecord]:
        return await sample_records(session, to.topic, await resolve_range(session, to.topic, None, None))

    try:
        return await read(to.session)
    except BrowseError as error:
        if not isinstance(error.__cause__, MissingPermissionError):
            return None
    if to.kube is not None and to.place is not None and flags.user is None and flags.config is None:
        from sluice.browse.user_secret_access import open_session

        need = KafkaNeed(KafkaAction.READ, to.topic)
        with suppress(BrowseError):  # a note says what is assumed then
            async with open_session(to.kube, to.namespace, to.place.cluster, need, None) as reader:
                return await read(reader)
    return None


async def _write_lines(descriptor: int, parser: RecordParser, producer: RecordProducer, notes: dict[str, None]) -> None:
    """Write each line as soon as it has come. All lines before one that can't be parsed are written.

    Notes for the user are added to ``notes``, which is used as an ordered set.
    """
    splitter = LineSplitter()
    # Any value that starts the loop. The empty chunk at the end of the input is passed to the splitter too.
    chunk = b"?"
    while chunk:
        chunk = await _read_chunk(descriptor)
        records: list[NewRecord] = []
        try:
            try:
                for number, line in splitter.split(chunk):
                    if line.strip(" "):
                        records.append(parser.parse(number, line))
                    else:
                        notes[_EMPTY_LINES] = None
            finally:
                _add_records(records, producer, notes)
        except InputLineError:
            await producer.flush()
            raise
        await producer.flush()


def _add_records(records: Sequence[NewRecord], producer: RecordProducer, notes: dict[str, None]) -> None:
    """Queue the records that have arrived together. All of them show the partitioner by which the first is judged."""
    producer.placer.learn((one.key, one.partition) for one in records if one.key and one.partition is not None)
    old = time.time() * 1000 - _OLD_MS
    for record in records:
        producer.add(record)
        if record.timestamp is not None and 0 <= record.timestamp < old:
            notes[_OLD_TIMESTAMPS] = None


async def _read_chunk(descriptor: int) -> bytes:
    """Read in a thread that doesn't keep the process alive after Ctrl-C, as those of asyncio would."""
    result: Future[bytes] = Future()
    result.set_running_or_notify_cancel()

    def read() -> None:
        try:
            result.set_result(os.read(descriptor, _CHUNK_BYTES))
        except OSError as error:
            result.set_exception(BrowseError(f"the input can't be read: {error.strerror}"))

    threading.Thread(target=read, daemon=True).start()
    return await asyncio.wrap_future(result)


def _summarise(topic: str, parser: RecordParser, producer: RecordProducer) -> list[str]:
    """Return the closing notes: where records were written, how many Kafka has acknowledged, and what is uncertain."""
    lines = [*parser.notes, *producer.placer.notes] if producer.acknowledged or producer.in_doubt else []
    if producer.written:
        lines.append(_describe_positions(topic, producer.written))
    total = f"Kafka acknowledged {format_count(producer.acknowledged, 'record')} in topic {topic}"
    if (line := producer.first_waiting_line) is not None and producer.acknowledged:
        later = f", and some up to line {producer.last_line:,} in other partitions" if producer.last_line > line else ""
        total += f": all before line {line:,}{later}"
    if producer.in_doubt:
        total += f". {format_count(producer.in_doubt, 'more record', 'were')} sent, and may have been written"
    return [*lines, total]


def _describe_positions(topic: str, written: Mapping[int, tuple[int, int]]) -> str:
    """The first and last position in each partition, as ``topic get`` accepts them."""
    ranges = [
        f"{topic}/{partition}:{first}" + (f" to {partition}:{last}" if last > first else "")
        for partition, (first, last) in sorted(written.items())
    ]
    return f"Written at {join_some(ranges, _MOST_PARTITIONS)}"
