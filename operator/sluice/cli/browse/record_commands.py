"""The commands ``topic tail`` and ``topic produce``."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Final

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName
from sluice.cli.options import Context, Namespace, Output, add_commands
from sluice.cli.usage_errors_and_suggestions import fail

_USAGE: Final = 2


class InputFormat(StrEnum):
    """The meaning of a line that ``topic produce`` reads."""

    TEXT = "text"
    JSON = "json"


def register(app: typer.Typer) -> None:
    """Add the commands to ``app``."""
    add_commands(app, tail, produce)


def tail(
    topic: TopicName,
    last: Annotated[
        int | None,
        typer.Option(
            min=0,
            max=100_000,
            metavar="N",
            help="Number of records to show. Defaults to 10, or to all records if --from is set.",
        ),
    ] = None,
    start: Annotated[
        str | None,
        typer.Option(
            "--from",
            help="Where to start: Earliest, an offset, a time (RFC 3339, or 2026-11-01), a duration ago (6h), or "
            "snapshot:NAME.",
        ),
    ] = None,
    partition: Annotated[
        list[int] | None,
        typer.Option("--partition", "-p", min=0, metavar="P", help="Read only this partition. Can be repeated."),
    ] = None,
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Keep printing new records until you press Ctrl-C.")
    ] = False,
    output: Output = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the last records of a topic, decoded by its schema.

    Each line shows the time, PARTITION:OFFSET, the key, the headers and the value. The command commits no offsets.
    The exit code is 3 if some records can't be shown, for example because of an open transaction.
    """
    import asyncio

    from sluice.cli.browse.record_tail import run_tail

    flags = AccessFlags(cluster, user, config, namespace, context)
    count = 10 if last is None and start is None else last
    raise typer.Exit(asyncio.run(run_tail(flags, topic, count, start, partition, follow, output and output.value)))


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
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Write one record for each line of standard input or a file.

    If the Topic has a schema, write each value as JSON, which the command validates and encodes. Each key goes to the
    partition that the topic's producers use for it. The command stops at the first invalid line, and reports how many
    records Kafka has acknowledged.
    """
    import asyncio
    import os

    from sluice.cli.browse.record_produce import run_produce
    from sluice.plan.browse.hex_notation import parse_word
    from sluice.plan.browse.record_input import InputFlags

    is_json = input_format is InputFormat.JSON
    if (key is not None) + (key_separator is not None) + is_json > 1:
        fail("--key, --key-separator and --input json each specify the key: set only one of them", _USAGE)
    if key_separator == "":
        fail("--key-separator is empty: set the text between key and value, such as :", _USAGE)
    pairs = [text.partition("=") for text in header or ()]
    if not all(name and name.isprintable() and found for name, found, _ in pairs):
        fail("--header has to be NAME=VALUE", _USAGE)
    if is_hex and is_json and not header:
        fail('--hex is for plain lines: with --input json, set "keyForm" or "valueForm" to "hex"', _USAGE)
    try:
        headers = tuple(
            (name, parse_word(value, is_hex=True) if is_hex and value.startswith("0x") else os.fsencode(value))
            for name, _, value in pairs
        )
    except ValueError as error:
        fail(str(error), _USAGE)
    given = InputFlags(is_json, key, key_separator and key_separator.replace(r"\t", "\t"), headers, partition, is_hex)
    raise typer.Exit(
        asyncio.run(run_produce(AccessFlags(cluster, user, config, namespace, context), topic, file, given))
    )
