"""``topic get``: print the one record at a partition and offset."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from sluice.browse.schemas import find_topic_schemas
from sluice.browse.single_record import read_record
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.dead_letter_decoder import DeadLetterDecoder
from sluice.cli.browse.options import AccessFlags
from sluice.cli.browse.record_output import RecordPrinter
from sluice.cli.printing import INCOMPLETE, print_note
from sluice.cli.usage_errors_and_suggestions import fail, read_name
from sluice.plan.browse.missing_record import MissingRecord, MissingRecordCause
from sluice.plan.browse.positions import RecordPosition, parse_position
from sluice.plan.browse.user_choice import KafkaAction


class _Wanted(NamedTuple):
    topic: str
    position: RecordPosition
    namespace: str | None


async def run_get(words: Sequence[str], flags: AccessFlags, output: str | None) -> int:
    """Print the record that the arguments specify, or the reason that there is none. Returns the exit code."""
    topic, position, namespace = _read_arguments(words, flags.namespace)
    flags = replace(flags, namespace=namespace)
    # Sluice prints the name in Kafka, which may also be the name of a Topic object for another topic.
    async with connect(flags, KafkaAction.READ, topic, is_kafka_name=position.topic == topic) as to:
        if position.topic not in (None, to.topic):
            fail(f"{position} is in topic {position.topic}, not in {to.topic}: specify the topic only once", 2)
        found = await read_record(to.session, to.topic, position.partition, position.offset)
        if isinstance(found, MissingRecord):
            return await _explain(to, found)
        schemas = await find_topic_schemas(to.kube, to.place)
        for note in schemas.notes:
            print_note(note)
        record = await DeadLetterDecoder(to, schemas).decode(found)
        RecordPrinter(output, in_full=True).print([record])
    return 0


def _read_arguments(words: Sequence[str], namespace: str | None) -> _Wanted:
    """The topic and position in ``orders/2:68`` or ``orders 2:68``. A position from a message has several words."""
    typed = " ".join(words)
    if position := parse_position(typed):
        if position.topic is None:
            fail(f"{position} doesn't include a topic: put the topic's name before it, as in orders/{position}", 2)
        return _Wanted(position.topic, position, namespace)
    position = parse_position(" ".join(words[1:]))
    if position is None:
        fail(
            f"{typed!r} doesn't specify a record: write TOPIC/PARTITION:OFFSET, as in orders/2:68. To see a topic's "
            "latest records, use topic tail. To see its settings, use topic show",
            2,
        )
    namespace, topic = read_name("TOPIC", words[0], namespace)
    return _Wanted(topic, position, namespace)


async def _explain(to: Connected, missing: MissingRecord) -> int:
    print_note(missing.describe())
    if missing.cause is MissingRecordCause.DELETED:
        from sluice.browse.archive_note import describe_archive  # late: it loads the models of all kinds

        for note in await describe_archive(to.kube, to.place, None):
            print_note(note)
    return INCOMPLETE if missing.cause is MissingRecordCause.OPEN_TRANSACTION else 1
