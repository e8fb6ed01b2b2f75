"""Encode JSON, as `decoding.py` shows it and people write it, by a topic's schema."""

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, cast

from sluice.api.choices import SchemaFormat
from sluice.plan.browse.enum_notation import renumber_enums
from sluice.plan.browse.value_notation import format_json
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import Frame
from sluice.schema.json_schema import parse_exactly
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema_text_and_versions import SchemaVersion


def encode_by_schema(text: str, finder: VersionFinder, enums: Mapping[str, str] | None = None) -> bytes:
    """The bytes of JSON in the schema's current version, with its id in front if it is framed. Raises MisfitError.

    ``enums``: what the numbers of Protobuf's enums stood for where the JSON was shown, as ``valueTypes`` has it.
    """
    version = finder.current
    payload = _encode_payload(text, finder, version, enums, refuse_slips=True)
    if not finder.framed:
        return payload
    if version.id is None:
        raise MisfitError("it must start with a schema ID, but the Topic doesn't set spec.schema.schemaId")
    return Frame(version.id, finder.find_indexes(version)).encode() + payload


def list_encodings(text: str, finder: VersionFinder, *, with_bare: bool) -> list[bytes]:
    """The bytes that a key has in each version that it fits. A string needs no quotes, which a shell removes anyway.

    ``with_bare``: also the bytes without an id in front, for records that have the id in a header.
    """
    texts = [text, format_json(text)]
    found = []
    with suppress(MisfitError):
        texts.append(format_json(parse_exactly(text.encode())))
    for version in finder.versions:
        for candidate in texts:
            with suppress(MisfitError):
                payload = _encode_payload(candidate, finder, version)
                if version.id is not None:
                    found.append(Frame(version.id, finder.find_indexes(version)).encode() + payload)
                if with_bare:
                    found.append(payload)
    return list(dict.fromkeys(found))


def _encode_payload(
    text: str,
    finder: VersionFinder,
    version: SchemaVersion,
    enums: Mapping[str, str] | None = None,
    *,
    refuse_slips: bool = False,
) -> bytes:
    """Encode JSON text in one version of a schema, without a schema id. Raise `MisfitError` if it doesn't fit.

    ``enums`` contains the names that Protobuf's enum numbers had where the JSON was shown. ``refuse_slips`` also
    rejects an Avro timestamp that seems to be in the wrong unit.
    """
    compiled, payload = cast(Any, finder.compile(version)), text.encode()
    if version.text.format == SchemaFormat.AVRO:
        from sluice.plan.browse.avro_notation import encode_avro

        payload = encode_avro(compiled, parse_exactly(payload), refuse_slips=refuse_slips)
    elif version.text.format == SchemaFormat.PROTOBUF:
        from sluice.plan.browse.protobuf_notation import encode_protobuf

        parse_exactly(payload)  # which refuses more than json does, such as a key that an object has twice
        data = json.loads(text)
        payload = encode_protobuf(compiled.message, renumber_enums(compiled.message, data, enums) if enums else data)
    if violation := compiled.validate(payload):
        raise MisfitError(violation[1])
    return payload
