"""Compile a Protobuf schema with its imports, and validate, read and convert values."""

from base64 import b64decode, b64encode
from collections.abc import Callable, Iterator, Sequence
from typing import Any, cast

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from sluice.schema.format_interface import MigrationChanges, MisfitError, SchemaDifference, Violation
from sluice.schema.protobuf_comparison import MessageComparison
from sluice.schema.protobuf_conversion import MessageConversion
from sluice.schema.protobuf_files import compile_files
from sluice.schema.protobuf_names import TypeLikeness, judge_likeness
from sluice.schema.protobuf_values import fill_message, view_message
from sluice.schema.schema_text_and_versions import SchemaText, check_text_limits


class ProtobufSchema:
    """One message of a compiled Protobuf schema.

    Attributes:
        descriptors: the compiled files, for `SchemaText.descriptors`.
        message: the message's descriptor.
        indexes: the path to the message in the definition, as Confluent's framing has it.
    """

    def __init__(self, text: SchemaText) -> None:
        """Compile a schema; without descriptors, that waits for a child process. Raises a ValueError for a mistake."""
        check_text_limits(text)
        compiled = b64decode(text.descriptors) if text.descriptors else compile_files(text.definition, text.imports)
        if isinstance(compiled, str):
            raise ValueError(compiled)
        self.descriptors = b64encode(compiled).decode()
        self._pool, self._is_named = DescriptorPool(), text.message is not None
        try:
            files = FileDescriptorSet.FromString(compiled).file
            for file in files:
                self._pool.Add(file)
        except (TypeError, DecodeError) as error:
            raise ValueError(f"the Protobuf library rejects it: {error}") from None
        # The last file is the definition. Its messages are listed by their indexes, and (0,) is the default message.
        self._names = dict(_list_messages(files[-1].message_type, files[-1].package, ()))
        wanted = text.message.removeprefix(".") if text.message else self._names.get((0,))
        if wanted is None:
            raise ValueError("it has no message")
        if wanted not in self._names.values():
            raise ValueError(f"it has no message {wanted}; its messages are {', '.join(self._names.values())[:300]}")
        self.indexes = next(indexes for indexes, name in self._names.items() if name == wanted)
        self.message: Any = self._pool.FindMessageTypeByName(wanted)
        try:
            self._class: Any = GetMessageClass(self.message)
        except RecursionError:
            raise ValueError("its message types are nested more than about 400 levels deep") from None

    def find_message(self, indexes: Sequence[int]) -> str | None:
        """The full name of the message that a frame's indexes lead to."""
        return self._names.get(tuple(indexes))

    def _parse(self, payload: bytes) -> Any:
        try:
            message = self._class.FromString(payload)
        except DecodeError:
            raise MisfitError(f"it isn't a {self.message.full_name} in Protobuf's encoding") from None
        if not message.IsInitialized():
            raise MisfitError(
                f"the required field {message.FindInitializationErrors()[0].rpartition('.')[2]} is missing"
            )
        for unknown in cast(Any, UnknownFieldSet(message)):  # the parser puts there what doesn't fit its field
            if field := self.message.fields_by_number.get(unknown.field_number):
                raise MisfitError(f"{field.full_name} has a value of another type")
        return message

    def validate(self, payload: bytes) -> Violation | None:
        """The violation of a payload, or None. Another message passes if its fields' numbers and encodings fit."""
        try:
            self._parse(payload)
        except MisfitError as error:
            return str(error), str(error)
        return None

    def _make_parser(self, writer: ProtobufSchema) -> Callable[[bytes], Any]:
        comparison = MessageComparison()
        comparison.compare_values(self.message, writer.message, are_named=self._is_named and writer._is_named)
        if not comparison.guards:
            return self._parse

        def parse(payload: bytes) -> Any:
            comparison.check_message(writer._parse(payload))
            return self._parse(payload)

        return parse

    def make_reader(self, writer: ProtobufSchema) -> Callable[[bytes], Any]:
        """A function that decodes ``writer``'s payloads, or raises MisfitError if a breaking change affects one."""
        parse = self._make_parser(writer)
        return lambda payload: view_message(parse(payload))

    def read_exactly(self, payload: bytes) -> Any:
        """Decode a payload of this schema without a loss. Raises MisfitError."""
        return view_message(self._parse(payload), exactly=True)

    def make_converter(self, writer: ProtobufSchema) -> Callable[[bytes], bytes]:
        """A function that checks ``writer``'s payloads as readers do, and renumbers enums. Unknown fields stay."""
        conversion = self._plan_conversion(writer)

        def convert(payload: bytes) -> bytes:
            if conversion.guards or conversion.renumbers:
                message = writer._parse(payload)
                if conversion.guards:
                    conversion.check_message(message)
                if conversion.renumbers:
                    payload = conversion.renumber(message, self._class)
            self._parse(payload)
            return payload

        return convert

    def describe_conversion(self, writer: ProtobufSchema) -> MigrationChanges:
        """The effects of `make_converter` on ``writer``'s values."""
        return self._plan_conversion(writer).describe()

    def _plan_conversion(self, writer: ProtobufSchema) -> MessageConversion:
        return MessageConversion(self.message, writer.message, are_named=self._is_named and writer._is_named)

    def encode(self, value: Any) -> bytes:
        """The payload of an expression's result. Raises MisfitError."""
        message = self._class()
        try:
            fill_message(message, value)
        except RecursionError:
            raise MisfitError("it is nested too deeply") from None
        payload: bytes = message.SerializePartialToString(deterministic=True)
        self._parse(payload)
        return payload

    def compare(self, writer: ProtobufSchema) -> list[SchemaDifference]:
        """The differences of the message; if none is named, also of the definition's other messages."""
        return self.compare_types(writer).differences

    def compare_types(self, writer: ProtobufSchema) -> MessageComparison:
        """The comparison that `compare` takes its result from.

        It always covers the message of the records' values. If the Topic doesn't specify that message, records may use
        any top-level message, so the writer's other messages are compared too.
        """
        comparison = MessageComparison()
        comparison.compare_values(self.message, writer.message, are_named=self._is_named and writer._is_named)
        if self._is_named:
            return comparison
        lacking = []
        for message in writer.message.file.message_types_by_name.values():
            if message == writer.message:
                continue
            reader = self._find_counterpart(message)
            if reader is None:
                lacking.append(message)
            else:
                comparison.compare_other(reader, message)
        # A message that has changed more than its name was compared already if it is the type of a field.
        compared = {written.full_name for _, written in comparison.pairs}
        for message in lacking:
            if message.full_name not in compared:
                comparison.compare_other(None, message)
        return comparison

    def _find_counterpart(self, message: Any) -> Any:
        """This schema's top-level message that has the name of another schema's message, or is a renamed copy of it."""
        own = self.message.file.message_types_by_name
        if message.name in own:
            return own[message.name]
        renamed = (other for other in own.values() if judge_likeness(other, message) is TypeLikeness.RENAMED)
        return next(renamed, None)


def find_message_name(text: SchemaText, wanted: str) -> str | None:
    """The full name that a message has in a version, perhaps in another package; None if the version lacks it.

    Waits for a child process.
    """
    if isinstance(compiled := compile_files(text.definition, text.imports), str):
        return None
    file = FileDescriptorSet.FromString(compiled).file[-1]
    names = [name for _, name in _list_messages(file.message_type, file.package, ())]
    relative = {name.removeprefix(f"{file.package}."): name for name in names}
    if wanted.removeprefix(".") in names:
        return wanted
    # Otherwise choose the longest name, without its package, with which `wanted` ends.
    endings = [ending for ending in relative if f".{wanted}".endswith(f".{ending}")]
    return relative[max(endings, key=len)] if endings else None


def _list_messages(
    messages: Sequence[DescriptorProto], scope: str, path: tuple[int, ...]
) -> Iterator[tuple[tuple[int, ...], str]]:
    for index, message in enumerate(messages):
        if not message.options.map_entry:
            name = f"{scope}.{message.name}".removeprefix(".")
            yield (*path, index), name
            yield from _list_messages(message.nested_type, name, (*path, index))
