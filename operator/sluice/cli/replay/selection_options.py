"""The flags that select records, in ``replay create`` and ``topic search`` alike."""

from typing import Annotated

import typer

from sluice.api.replay_risks import Risk

Key = Annotated[
    list[str] | None,
    typer.Option(
        "--key", help="Select only records with this key. For the empty key, use --hex --key 0x. Can be repeated."
    ),
]
KeyPrefix = Annotated[
    list[str] | None,
    typer.Option("--key-prefix", help="Select only records whose key starts with this prefix. Can be repeated."),
]
KeyRegex = Annotated[
    str | None,
    typer.Option(
        "--key-regex", help="Select only records whose key contains a match of this regular expression (RE2)."
    ),
]
KeyShare = Annotated[
    str | None,
    typer.Option(
        "--key-share", help="Select only a share of all keys, as a percentage (10) or a range of percentages (10-20)."
    ),
]
Header = Annotated[
    list[str] | None,
    typer.Option(
        "--header",
        help=(
            "Select only records with this header, given as NAME or NAME=VALUE. If you repeat the flag, a record must "
            "have all of the headers."
        ),
    ),
]
Text = Annotated[
    str | None,
    typer.Option("--text", help="Select only records whose value contains this text (as UTF-8 bytes), like grep -F."),
]
Hex = Annotated[
    bool,
    typer.Option(
        "--hex",
        help=(
            "Treat a key, prefix, header value or text that starts with 0x as hexadecimal bytes, the way topic tail "
            "prints them."
        ),
    ),
]
Where = Annotated[
    str | None,
    typer.Option(
        "--where",
        metavar="CEL",
        help="Select only records for which this CEL expression is true, for example: value.a > 1.",
    ),
]
ExcludeReplayed = Annotated[
    bool,
    typer.Option("--exclude-replayed", help="Skip records whose provenance headers show that a replay wrote them."),
]
ReadToEnd = Annotated[
    bool | None,
    typer.Option(
        "--read-to-end/--no-read-to-end",
        show_default=False,
        help=(
            "If --to is a time, each partition is read to its end by default, so that no late record is missed. "
            "--no-read-to-end is faster, but can miss records that arrived more than an hour late."
        ),
    ),
]
Accept = Annotated[
    list[Risk] | None,
    typer.Option(
        "--accept",
        metavar="CODE",
        help=(
            "Run the replay in spite of the risk with this code. Sluice refuses a replay that would lose, repeat, "
            "misplace or alter records, and the refusal lists the codes. Can be repeated."
        ),
    ),
]
MaxReplays = Annotated[
    int | None,
    typer.Option(
        min=1,
        max=1000,
        help="Send only dead letters that have been replayed fewer times than this. The others remain waiting. "
        "Default: 3.",
    ),
]
SkipUnroutable = Annotated[
    bool,
    typer.Option(
        "--skip-unroutable",
        help=(
            "Skip dead letters whose headers identify no origin, or an origin that the Redrive doesn't include. "
            "They remain waiting. Without this flag, the Redrive fails at the first such record."
        ),
    ),
]
