"""The commands ``topic tail``, ``topic get`` and ``topic produce``."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Final

import typer

from sluice.api.produce_risks import ProduceRisk
from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName
from sluice.cli.browse.range_options import Limit, Partitions, RangeEnd, RangeFlags, RangeStart
from sluice.cli.options import Context, Namespace, RecordOutput, add_commands
from sluice.cli.replay.selection_options import ReadToEnd
from sluice.cli.usage_errors_and_suggestions import fail

_USAGE: Final = 2


class InputFormat(StrEnum):
    """The meaning of a line that ``topic produce`` reads."""

    TEXT = "text"
    JSON = "json"


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, tail, get, produce)


def tail(
    topic: TopicName,
    last: Annotated[
        int | None,
        typer.Option(
            min=0,
            max=100_000,
            metavar="N",
            help="Show the N newest records of the range: by timestamp, or by offset if you select one partition. "
            "Defaults to 10, or to all records if --from is set.",
        ),
    ] = None,
    partition: Partitions = None,
    start: RangeStart = None,
    end: RangeEnd = None,
    limit: Limit = None,
    read_to_end: ReadToEnd = None,
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Keep printing new records until you press Ctrl-C.")
    ] = False,
    output: RecordOutput = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show a topic's newest records, or read from an offset or a time, or follow it live.

    Each line shows the time, PARTITION:OFFSET, the key, the headers and the value, decoded by the topic's schema. The
    command commits no offsets. The exit code is 3 if some records can't be shown, for example because of an open
    transaction.

    \b
    Examples:
      The five oldest records:      topic tail orders --from Earliest --limit 5
      Five records from an offset:  topic tail orders -p 2 --from 68 --limit 5
      Follow only new records:      topic tail orders -f --last 0
      Wait for the next record:     topic tail orders -f --limit 1
      Export the last hour:         topic tail orders --from 1h -o json > FILE
    """
    import asyncio

    from sluice.cli.browse.record_tail import TailRequest, run_tail

    if last is not None and limit is not None:
        fail("--last and --limit both specify the number of records: set only one of them", _USAGE)
    if follow and end is not None:
        fail("--follow continues beyond any end of the range: set only one of --follow and --to", _USAGE)
    chosen = RangeFlags(start, end, tuple(partition or ()), read_to_end is not False)
    request = TailRequest(
        topic=topic, range=chosen, last=last, limit=limit, follow=follow, output=output.value if output else None
    )
    raise typer.Exit(asyncio.run(run_tail(AccessFlags(cluster, user, config, namespace, context), request)))


def get(
    *,
    topic: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[TOPIC]", help="Name of the Topic, or its name in Kafka, unless the next argument includes it."
        ),
    ] = None,
    position: Annotated[
        str,
        typer.Argument(
            metavar="PARTITION:OFFSET",
            help="The record, as any command has printed it: 2:68, orders/2:68, or a dead letter's from=orders/2:68.",
        ),
    ],
    output: RecordOutput = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the one record at a partition and offset, such as the original of a dead letter.

    If the offset has no committed record, the command prints the reason and exits with code 1. The exit code is 3 if
    an open transaction still hides the offset.
    """
    import asyncio

    from sluice.cli.browse.record_get import run_get

    words = [*(topic or ()), position]
    flags = AccessFlags(cluster, user, config, namespace, context)
    raise typer.Exit(asyncio.run(run_get(words, flags, output.value if output else None)))


def produce(
    topic: TopicName,
    file: Annotated[
        Path | None, typer.Option("--file", "-f", help="File to read the lines from. Defaults to standard input.")
    ] = None,
    key: Annotated[str | None, typer.Option(help="Key to use for every record.")] = None,
    key_separator: Annotated[
        str | None, typer.Option(help=r"Text between the key and the value in each line, such as : or \t.")
    ] = None,
    header: Annotated[
        list[str] | None, typer.Option(metavar="NAME=VALUE", help="Header to add to every record. Can be repeated.")
    ] = None,
    partition: Annotated[
        int | None,
        typer.Option(
            "--partition",
            "-p",
            min=0,
            metavar="P",
            help="Partition to write to. By default, the key determines the partition.",
        ),
    ] = None,
    input_format: Annotated[
        InputFormat,
        typer.Option(
            "--input", help="With json, each line describes a complete record, in the format of topic tail -o json."
        ),
    ] = InputFormat.TEXT,
    is_hex: Annotated[
        bool,
        typer.Option("--hex", help="Treat keys, values and header values that start with 0x as hexadecimal bytes."),
    ] = False,
    accept: Annotated[
        list[ProduceRisk] | None,
        typer.Option(
            metavar="CODE",
            help=(
                "Write records in spite of the risk with this code: ShortRetention, KeysSplit or TimestampInSeconds. "
                "Can be repeated."
            ),
        ),
    ] = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Write one record for each line of standard input or a file.

    If the Topic has a schema, write each value as JSON, which the command validates and encodes. Each key goes to the
    partition that the topic's producers use for it. The command stops at the first invalid line, and reports how many
    records Kafka has acknowledged, and their positions.

    With --input json, a record keeps the partition and the timestamp in its line. The command rejects a partition
    that contradicts the key, and a timestamp for which Kafka would delete the record immediately.

    \b
    Examples:
      echo '{"count": 2}' | kubectl sluice topic produce orders --key order-17
    To delete a key with a tombstone, or to send a record again:
      echo '{"key": "order-17", "value": null}' |
        kubectl sluice topic produce orders --input json
      kubectl sluice topic get orders/2:68 -o json |
        kubectl sluice topic produce orders --input json
    """
    import asyncio

    from sluice.cli.browse.record_produce import run_produce
    from sluice.plan.browse.record_input import InputFlags

    is_json = input_format is InputFormat.JSON
    key_sources = (key is not None, key_separator is not None, is_json)
    if sum(key_sources) > 1:
        fail("--key, --key-separator and --input json each specify the key: set only one of them", _USAGE)
    if key_separator == "":
        fail("--key-separator is empty: set the text between key and value, such as :", _USAGE)
    headers = _parse_headers(header or [], is_hex=is_hex)
    if is_hex and is_json and not header:
        fail('--hex is for plain lines: with --input json, set "keyForm" or "valueForm" to "hex"', _USAGE)
    separator = key_separator and key_separator.replace(r"\t", "\t")
    given = InputFlags(
        is_json=is_json,
        key=key,
        separator=separator,
        headers=headers,
        partition=partition,
        hex=is_hex,
        accept=tuple(accept or ()),
    )
    raise typer.Exit(
        asyncio.run(run_produce(AccessFlags(cluster, user, config, namespace, context), topic, file, given))
    )


def _parse_headers(texts: list[str], *, is_hex: bool) -> tuple[tuple[str, bytes], ...]:
    """The names and values of the ``--header`` flags. Ends the command if one is invalid."""
    import os

    from sluice.plan.browse.hex_notation import parse_word

    parts = [text.partition("=") for text in texts]
    if not all(name and name.isprintable() and equals_sign for name, equals_sign, _ in parts):
        fail("--header has to be NAME=VALUE", _USAGE)
    try:
        return tuple(
            (name, parse_word(value, is_hex=True) if is_hex and value.startswith("0x") else os.fsencode(value))
            for name, _, value in parts
        )
    except ValueError as error:
        fail(str(error), _USAGE)
