"""Encode JSON, as `decoding.py` shows it and people write it, by a topic's schema."""

from __future__ import annotations

import re
from base64 import b64decode
from contextlib import suppress
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, cast

from sluice.api.choices import SchemaFormat
from sluice.schema.avro import AvroSchema
from sluice.schema.avro_encoding import AvroEncoder
from sluice.schema.avro_types import AvroType
from sluice.schema.compiled import ROUNDING_ADVICE, ExactValue, MisfitError
from sluice.schema.framing import Frame
from sluice.schema.json_schema import parse_exactly
from sluice.schema.versions import VersionFinder


def encode_by_schema(text: str, finder: VersionFinder) -> bytes:
    """The bytes of JSON in the schema's current version, with its id in front if it is framed. Raises MisfitError."""
    version, payload = finder.current, text.encode()
    compiled = finder.compile(version)
    if version.text.format == SchemaFormat.AVRO:
        try:
            payload = cast(AvroSchema, compiled).encode(parse_exactly(payload), _JsonAvroEncoder)
        except MisfitError as error:
            raise MisfitError(str(error).removesuffix(f"; {ROUNDING_ADVICE}")) from None
    elif version.text.format == SchemaFormat.PROTOBUF:
        from google.protobuf import json_format, message_factory

        message = message_factory.GetMessageClass(cast(Any, compiled).message)()
        if not isinstance(parse_exactly(payload), dict):
            raise MisfitError("it isn't an object of JSON")
        try:
            payload = json_format.Parse(text, message).SerializePartialToString(deterministic=True)
        except json_format.Error as error:
            raise MisfitError(" ".join(str(error).split()).rstrip(".")) from None
    if violation := compiled.validate(payload):
        raise MisfitError(violation[1])
    if not finder.framed:
        return payload
    if version.id is None:
        raise MisfitError("it needs a schema's id in front, and the Topic has no spec.schema.schemaId")
    return Frame(version.id, finder.find_indexes(version)).encode() + payload


class _JsonAvroEncoder(AvroEncoder):
    """Takes strings for the types that JSON lacks."""

    def encode(self, of: AvroType, value: Any, where: str, is_default: bool = False, depth: int = 0) -> bytes:
        types = of.parts if of.kind == "union" else [of]
        if isinstance(value, ExactValue) and "." in value.text and all(one.logical != "decimal" for one in types):
            value = value.near
        elif isinstance(value, str) and not is_default and all(one.kind not in ("string", "enum") for one in types):
            value = next((found for one in types if (found := _parse_string(one, value)) is not None), value)
        return super().encode(of, value, where, is_default, depth)


def _parse_string(of: AvroType, text: str) -> Any:
    with suppress(ValueError, ArithmeticError):
        if of.kind in ("bytes", "fixed") and of.logical not in ("decimal", "uuid"):
            return b64decode(text, validate=True)
        if of.kind in ("float", "double") and text in ("NaN", "Infinity", "-Infinity"):
            return float(text)
        if of.kind in ("int", "long") and of.logical and not re.search(r"\.[0-9]{6}0*[1-9]", text):
            if of.day:
                return timedelta(microseconds=int(Decimal(text.removesuffix("s")).scaleb(6)))
            return datetime.fromisoformat(text)
    return None
