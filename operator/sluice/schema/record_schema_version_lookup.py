"""Finds the schema version that a value was written with, from the value's frame. It never guesses an unknown id."""

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Final, cast

from sluice.api.choices import Framing, SchemaFormat
from sluice.schema.format_interface import CompiledSchema, MisfitError, UnknownSchemaIdError, Violation
from sluice.schema.framing import APICURIO_HEADER, MAGIC, NO_FRAME, PREFIX, VALUE_HEADER, Frame, name_other_framing
from sluice.schema.schema import Schema, compile_schema
from sluice.schema.schema_text_and_versions import SchemaVersion

if TYPE_CHECKING:
    from sluice.schema.protobuf import ProtobufSchema

LIST_VERSIONS: Final = "set spec.schema.versions or spec.schema.registry"
_MOST_REVERTED: Final = 10


class VersionFinder:
    """Finds the versions of a topic's schema by frames.

    Attributes:
        indexed: whether frames have Protobuf's indexes.
        listed: whether the schema has versions that records name. Otherwise ``versions`` has only the current one.
        reads_headers: whether a frame in a header counts.
    """

    def __init__(self, schema: Schema) -> None:
        self.framed = schema.framing == Framing.CONFLUENT
        self.indexed = self.framed and schema.format == SchemaFormat.PROTOBUF
        self.listed = self.framed and bool(schema.versions)
        self.reads_headers = self.listed or self.indexed
        self.current = schema.current
        self.versions = schema.versions if self.listed else (self.current,)
        self._by_name = {
            name: version for version in self.versions for name in (version.id, version.guid) if name is not None
        }

    def find(self, frame: Frame | None) -> SchemaVersion:
        """The version that a frame names; None stands for a value without a frame. Raises MisfitError.

        A frame is the schema id or GUID that a record carries. If the Topic lists no versions and specifies no id,
        every id counts as the current version.
        """
        if not self.framed:
            return self.current
        if frame is None or (isinstance(frame.name, str) and not self.reads_headers):
            raise MisfitError(NO_FRAME)
        if (version := self._by_name.get(frame.name)) is not None:
            return version
        if self.listed:
            raise UnknownSchemaIdError(
                f"it was written with {frame}, which isn't among the versions of the topic's schema"
            )
        if self.current.id is not None:
            raise UnknownSchemaIdError(f"it was written with {frame}, and the topic's schema has {self.current.id}")
        return self.current

    def compile(self, version: SchemaVersion) -> CompiledSchema:
        """Compile a version for values with this schema's framing. Raises MisfitError if the version is invalid."""
        try:
            return compile_schema(replace(version.text, framed=self.framed))
        except ValueError as error:
            raise MisfitError(f"the schema version that it was written with is invalid: {error}") from None

    def find_writer(self, frame: Frame | None) -> CompiledSchema:
        """The compiled schema of the payload that follows a frame. Raises MisfitError."""
        version = self.find(frame)
        if frame is not None and frame.indexes != self.find_indexes(version):
            # Protobuf parses the bytes of another message without an error.
            name = cast("ProtobufSchema", self.compile(version)).find_message(frame.indexes)
            raise MisfitError(
                f"it uses a message type of {frame} that differs from the topic's message type: "
                f"{name or list(frame.indexes)}"
            )
        return self.compile(version)

    def find_indexes(self, version: SchemaVersion) -> tuple[int, ...]:
        """The indexes in the frames of a version's values."""
        return tuple(cast("ProtobufSchema", self.compile(version)).indexes) if self.indexed else ()

    def explain(self, violation: Violation, frame: Frame | None, value: bytes, headers: bytes) -> Violation:
        """Add to a value's violation its schema id, and the framing that its bytes and encoded headers suggest."""
        added = f" (written with {frame})" if frame is not None and str(frame) not in violation[0] else ""
        other = "Apicurio's headers" if APICURIO_HEADER.encode() in headers else name_other_framing(value)
        if not self.framed and len(value) >= PREFIX and value[0] == MAGIC and other is None:
            added += "; it seems to begin with a schema id: set framing: Confluent in the Topic's schema"
        elif not self.reads_headers and VALUE_HEADER.encode() in headers:
            added += f"; its schema id is in a header: {LIST_VERSIONS}, with framing: Confluent"
        elif other is not None:
            added += f"; it seems to have {other}, which Sluice doesn't read"
        return violation[0] + added, violation[1] + added


def list_earlier_states(schema: Schema) -> Iterator[Schema]:
    """The schema, and what it may have been before its last versions, and those of its keys, were added.

    Its current version may have been one before the last, as after a revert.
    """
    if not schema.versions:
        yield schema
    # Try each number of versions (`count`), with the current one at each distance (`back`) from their end.
    for back in range(1, _MOST_REVERTED):
        for count in range(len(schema.versions), back - 1, -1):
            for state in _list_states(schema, count, current_index=count - back):
                for key_count in range(len(state.key_versions), -1, -1):
                    yield replace(state, key_versions=state.key_versions[:key_count])


def _list_states(schema: Schema, count: int, current_index: int) -> list[Schema]:
    """The forms that a schema may have had with its first ``count`` versions, of which one was the current one."""
    shorter = replace(schema, versions=schema.versions[:count])
    current = schema.versions[current_index]
    with_current_text = replace(
        shorter,
        definition=current.text.definition,
        imports=current.text.imports,
        descriptors=current.text.descriptors,
        schema_id=current.id,
    )
    if current_index != count - 1:
        return [with_current_text]
    return list(dict.fromkeys([shorter, with_current_text]))
