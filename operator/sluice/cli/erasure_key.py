"""The key of ``kubectl sluice topic erase``, as people give it: by a flag, in a file, or at a prompt."""

import base64
import codecs
import os
import re
import sys
from enum import StrEnum
from pathlib import Path
from typing import Final

import typer

from sluice.cli.usage_errors_and_suggestions import fail, is_interactive
from sluice.plan.browse.text_decoding import decode_text

_USAGE: Final = 2
_LINE: Final = re.compile(r"([^\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ufffd]*?)\r?\n")
"""UTF-8 without control characters, and a line break."""
_UTF_16: Final = re.compile(rb"(?:[ -~\r\n]\0){2,}|(?:\0[ -~\r\n]){2,}")
"""ASCII in UTF-16, without a byte-order mark."""


class KeyEncoding(StrEnum):
    """The notation in which the user gives the record key to erase."""

    TEXT = "text"
    RAW = "raw"
    HEX = "hex"
    BASE64 = "base64"


def read_given_key(key: str | None, file: Path | None, encoding: KeyEncoding) -> bytes:
    """The bytes of the record key to erase, from ``--key``, ``--key-file`` or a prompt.

    Raises:
        typer.Exit: no key is given, or it isn't valid in that encoding.
    """
    if key is not None and file is not None:
        fail("set either --key or --key-file, but not both", _USAGE)
    if file is not None:
        written = _read_key_file(file, encoding)
    elif key is not None:
        written = os.fsencode(key)
    elif is_interactive():
        written = os.fsencode(typer.prompt("Key", hide_input=True, confirmation_prompt=True, err=True))
    else:
        fail("set the key with --key-file FILE (- for stdin), or with --key", _USAGE)
    try:
        if encoding is KeyEncoding.HEX:
            written = bytes.fromhex(written.decode().strip().removeprefix("0x"))
        elif encoding is KeyEncoding.BASE64:
            written = base64.b64decode(b"".join(written.split()), validate=True)
    except ValueError:
        fail(f"the key isn't valid {encoding.value}: correct it, or set another --encoding", _USAGE)
    if not written:
        fail("the key is empty: provide a key of at least one byte", _USAGE)
    return written


def _read_key_file(file: Path, encoding: KeyEncoding) -> bytes:
    """The key as a file spells it. Only the digits of hex and Base64 are decoded, because other keys are bytes."""
    data = _read(file)
    if encoding is KeyEncoding.RAW:
        return data
    if encoding is KeyEncoding.TEXT:
        key = _without_line_break(data)
        if doubt := _describe_doubt(key):
            typer.echo(doubt, err=True)
        return key
    try:
        return decode_text(data).encode()
    except ValueError as error:
        fail(f"the key isn't valid {encoding.value}, because {error}", _USAGE)


def _read(file: Path) -> bytes:
    try:
        return sys.stdin.buffer.read() if str(file) == "-" else file.read_bytes()
    except OSError as error:
        fail(f"--key-file can't be read: {error.strerror}", _USAGE)


def _without_line_break(data: bytes) -> bytes:
    """Drop the line break that ends a line of text. One binary key in 256 ends in the same byte, and keeps it."""
    line = _LINE.fullmatch(data.decode(errors="replace"))
    if line is None:
        return data
    typer.echo(
        "The line break at the end of the file is ignored. If it is part of the key, add --encoding raw", err=True
    )
    return line[1].encode()


def _describe_doubt(data: bytes) -> str | None:
    """A warning if a key file seems to have more than the key, such as a byte-order mark. The bytes stay as given."""
    remedy = "If you didn't intend that, save the key as UTF-8 without a byte-order mark"
    if data.startswith(codecs.BOM_UTF8):
        return f"The file starts with a byte-order mark, which is treated as part of the key. {remedy}"
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) or _UTF_16.fullmatch(data):
        return f"The file looks like UTF-16, and its bytes are used without conversion. {remedy}"
    if b"\n" in data and _LINE.fullmatch(data.decode(errors="replace") + "\n"):
        return (
            "The file has several lines, which are treated as one key. To erase several keys, run the command once "
            "for each key"
        )
    text = data.decode(errors="replace")
    if text != text.strip() and _LINE.fullmatch(text + "\n"):
        return (
            "The key starts or ends with whitespace, which is treated as part of the key. If you didn't intend that, "
            "remove it"
        )
    return None
