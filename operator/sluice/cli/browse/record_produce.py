"""``topic produce``: write a record for each line."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import time
from concurrent.futures import Future
from contextlib import nullcontext
from pathlib import Path
from typing import Final

from sluice.api.choices import Delivery, Framing
from sluice.browse.producing import RecordProducer
from sluice.browse.schemas import find_topic_schemas
from sluice.browse.session import BrowseError
from sluice.cli.archive.terminal import print_note
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.kubectl_flags import fail
from sluice.kafka.errors import KafkaError
from sluice.plan.browse.record_input import InputFlags, InputLineError, LineSplitter, RecordParser
from sluice.plan.browse.user_choice import KafkaAction
from sluice.plan.text import format_count
from sluice.schema.texts import make_text

_CHUNK_BYTES: Final = 1024 * 1024
_OLD_MS: Final = 3_600_000


async def run_produce(flags: AccessFlags, topic: str, file: Path | None, given: InputFlags) -> int:
    """Write the lines of a file, or of standard input. Returns the exit code."""
    try:
        source = nullcontext(sys.stdin.buffer) if file is None or str(file) == "-" else file.open("rb")
    except OSError as error:
        fail(f"{file} can't be read: {error.strerror}", 2)
    with source as stream:
        async with connect(flags, KafkaAction.WRITE, topic) as to:
            parser, producer = await _prepare(to, given)
            if stream.isatty():
                print_note("Type a record a line. Ctrl-D ends the input")
            notes: dict[str, None] = {}
            try:
                await _write_lines(stream.fileno(), parser, producer, notes)
            except (InputLineError, BrowseError) as error:
                return print_note(str(error), 1)
            except KafkaError as error:
                return print_note(to.session.describe_error(error), 1)
            finally:
                for note in (*notes, *_summarise(to.topic, parser, producer)):
                    print_note(note)
                await producer.aclose()
    return 0


async def _prepare(to: Connected, given: InputFlags) -> tuple[RecordParser, RecordProducer]:
    """Refuse a topic whose promises can't be kept."""
    resource = to.place.resource if to.place else None
    spec, schemas = resource.spec if resource else None, await find_topic_schemas(to.kube, to.place)
    if spec and spec.delivery is Delivery.EXACTLY_ONCE:
        raise BrowseError(
            f"topic {to.topic} demands transactions (spec.delivery: ExactlyOnce), and this command uses none: write to"
            " another topic, and copy that with kubectl sluice replay create"
        )
    if resource and (schema := resource.spec.schema_):
        from sluice.plan.schema.compatibility import hash_text

        if schemas.value is None:
            raise BrowseError(f"{schemas.notes[0]}, and values can't be checked: use a client of the registry")
        accepted = resource.status.schema_
        is_changed = schema.definition and accepted and accepted.hash not in (None, hash_text(make_text(schema)))
        if is_changed or (schema.registry and schemas.value.schema_id != (accepted and accepted.id)):
            raise BrowseError(f"{resource.key} hasn't accepted its schema's definition: see its condition SchemaReady")
    described = (await to.session.admin.describe_topics([to.topic])).get(to.topic)
    if described is None:
        raise BrowseError(f"topic {to.topic} doesn't exist in Kafka: create its Topic first")
    if spec is None:
        print_note(f"no Topic is known for {to.topic}, so no schema is checked, and keys are placed by Murmur2")
    framed_keys = bool(spec and spec.schema_ and spec.schema_.key_framing is Framing.CONFLUENT)
    partitioner = spec.partitioner if spec else None
    return RecordParser(given, schemas, framed_keys=framed_keys), RecordProducer(to.session, described, partitioner)


async def _write_lines(descriptor: int, parser: RecordParser, producer: RecordProducer, notes: dict[str, None]) -> None:
    """Write each line as soon as it has come. All lines before one that can't be parsed are written."""
    splitter, chunk = LineSplitter(), b"?"
    while chunk:
        chunk, old = await _read_chunk(descriptor), time.time() * 1000 - _OLD_MS
        try:
            for number, line in splitter.split(chunk):
                if not line.strip(" "):
                    notes["Empty lines were left out"] = None
                    continue
                producer.add(record := parser.parse(number, line))
                if record.timestamp is not None and 0 <= record.timestamp < old:
                    notes["Records have kept their earlier timestamps, from which the topic's retention counts"] = None
        except InputLineError:
            await producer.flush()
            raise
        await producer.flush()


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
    lines = []
    if parser.uncompared:
        lines.append("Bytes were taken from keyBase64 and valueBase64. Without a schema, a changed value is ignored")
    if producer.misplaced:
        lines.append(f"{format_count(producer.misplaced, 'record', 'were')} given another partition than their key has")
    total = f"Kafka acknowledged {format_count(producer.acknowledged, 'record')} in topic {topic}"
    if (line := producer.first_waiting_line) is not None and producer.acknowledged:
        later = f", and some up to line {producer.last_line:,} in other partitions" if producer.last_line > line else ""
        total += f": all before line {line:,}{later}"
    if producer.in_doubt:
        total += f". {format_count(producer.in_doubt, 'more record', 'were')} sent, and may have been written"
    return [*lines, total]
