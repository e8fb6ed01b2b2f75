"""The flags that select records, in ``replay create`` and ``topic search`` alike."""

from __future__ import annotations

from typing import Annotated

import typer

Key = Annotated[list[str] | None, typer.Option("--key", help="Only records with this key; can be repeated.")]
KeyPrefix = Annotated[
    list[str] | None, typer.Option("--key-prefix", help="Only keys with this prefix; can be repeated.")
]
KeyRegex = Annotated[
    str | None, typer.Option("--key-regex", help="Only keys in which this regular expression (RE2) matches.")
]
KeyShare = Annotated[str | None, typer.Option("--key-share", help="Only this percentage of all keys: 10, or 10-20.")]
Header = Annotated[
    list[str] | None,
    typer.Option(
        "--header", help="Only records with this header: NAME, or NAME=VALUE. If repeated, records need all of them."
    ),
]
Text = Annotated[
    str | None,
    typer.Option("--text", help="Only records whose value contains these bytes (UTF-8), as grep -F finds them."),
]
Hex = Annotated[
    bool,
    typer.Option(
        "--hex", help="A key, prefix, header's value or text that begins with 0x is bytes, as tail shows them."
    ),
]
Where = Annotated[
    str | None,
    typer.Option("--where", metavar="CEL", help="Only records for which this expression (CEL) is true: value.a > 1."),
]
ExcludeReplayed = Annotated[
    bool, typer.Option("--exclude-replayed", help="Leave out records that a replay has written, by their headers.")
]
ReadToEnd = Annotated[bool, typer.Option("--read-to-end", help="If --to is a time: read each partition to its end.")]
