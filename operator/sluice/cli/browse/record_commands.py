"""The commands ``topic tail`` and ``topic produce``."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Final

import typer

from sluice.cli.browse.options import AccessFlags, AsUser, ConfigFile, OfCluster, TopicName
from sluice.cli.kubectl_flags import fail
from sluice.cli.options import Context, Namespace, Output, add_commands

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
        typer.Option(min=0, max=100_000, metavar="N", help="Number of records. Default: 10; with --from, all."),
    ] = None,
    start: Annotated[
        str | None,
        typer.Option(
            "--from",
            help="Begin at Earliest, an offset, a time (RFC 3339, or 2026-11-01), 6h (ago), or snapshot:NAME.",
        ),
    ] = None,
    partition: Annotated[
        list[int] | None, typer.Option("--partition", "-p", min=0, metavar="P", help="Only this partition. Repeatable.")
    ] = None,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Go on with new records, until Ctrl-C.")] = False,
    output: Output = None,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Show the last records of a topic, decoded by its schema.

    A line has the time, PARTITION:OFFSET, the key, the headers and the value. No consumer group is moved. Exit code 3
    if records are missing, such as those behind an open transaction.
    """
    import asyncio

    from sluice.cli.browse.record_tail import run_tail

    flags = AccessFlags(cluster, user, config, namespace, context)
    count = 10 if last is None and start is None else last
    raise typer.Exit(asyncio.run(run_tail(flags, topic, count, start, partition, follow, output and output.value)))


def produce(
    topic: TopicName,
    file: Annotated[Path | None, typer.Option("--file", "-f", help="File with the lines. Default: stdin.")] = None,
    key: Annotated[str | None, typer.Option(help="Key of every record.")] = None,
    key_separator: Annotated[
        str | None, typer.Option(help=r"Text between the key and the value in each line, such as : or \t.")
    ] = None,
    header: Annotated[
        list[str] | None, typer.Option(metavar="NAME=VALUE", help="Header of every record. Repeatable.")
    ] = None,
    partition: Annotated[
        int | None, typer.Option("--partition", "-p", min=0, metavar="P", help="Partition. Default: that of the key.")
    ] = None,
    input_format: Annotated[
        InputFormat, typer.Option("--input", help="json: each line is a whole record, as topic tail -o json prints it.")
    ] = InputFormat.TEXT,
    is_hex: Annotated[
        bool,
        typer.Option("--hex", help="A key, value or header's value that begins with 0x is bytes, as tail shows them."),
    ] = False,
    cluster: OfCluster = None,
    user: AsUser = None,
    config: ConfigFile = None,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Write a record for each line of stdin or a file.

    If the Topic has a schema, each value is JSON, which is checked and encoded by it. A key goes to the partition
    that the topic's writers choose for it. The first line that is refused ends the command. It always says how many
    records Kafka has acknowledged.
    """
    import asyncio
    import os

    from sluice.cli.browse.record_produce import run_produce
    from sluice.plan.browse.hex_notation import parse_word
    from sluice.plan.browse.record_input import InputFlags

    is_json = input_format is InputFormat.JSON
    if (key is not None) + (key_separator is not None) + is_json > 1:
        fail("--key, --key-separator and --input json each give the key: set only one of them", _USAGE)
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
