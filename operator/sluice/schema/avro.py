"""Avro schemas: validate, read, convert and write values, and compare versions."""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, lru_cache
from typing import Any, Final

from sluice.schema.avro_encoding import AvroEncoder
from sluice.schema.avro_examples import build_example
from sluice.schema.avro_native_conversion_steps import AvroOp, AvroPlan, AvroStep
from sluice.schema.avro_resolution import AvroResolution
from sluice.schema.avro_types import NO_DEFAULT, AvroType, parse_avro
from sluice.schema.format_interface import ChangeVerdict, MigrationChanges, MisfitError, SchemaDifference, Violation
from sluice.schema.schema_text_and_versions import SchemaText, check_text_limits

_MOST_EXAMPLES: Final = 50
_CACHED_PLANS: Final = 1024


class AvroSchema:
    """A parsed Avro schema, as a `CompiledSchema`. `kafka/records/avro_batches.py` runs its plans over batches."""

    def __init__(self, text: SchemaText) -> None:
        """Parse the schema. Raises a ValueError with the location of a mistake."""
        check_text_limits(text)
        self._type, self._named = parse_avro(text.definition, text.imports)
        if text.framed and self._type.kind == "bytes":
            self._type.is_bare = True

    @property
    def root(self) -> AvroType:
        """The type of a whole value."""
        return self._type

    @cached_property
    def default_error(self) -> str | None:
        """The first default that isn't a value of its type. Such a schema works until a reader needs that default."""
        encoder = AvroEncoder()
        for named in self._named:
            if named.default is not None and named.default not in named.symbols:
                return f"the default of the enum {named.name} isn't one of its symbols"
            for field in named.fields:
                try:
                    if field.default is not NO_DEFAULT:
                        encoder.encode(field.type, field.default, field.where, is_default=True)
                except MisfitError as error:
                    return f"the default of {field.where} is invalid: {error}"
        return None

    @cached_property
    def validation(self) -> AvroPlan:
        """The plan that validates this schema's payloads, and writes nothing."""
        return _make_plan(None, self._type, None)

    def resolve(self, writer: AvroSchema, fields: frozenset[str] | None = None) -> AvroPlan:
        """The plan that writes ``writer``'s payloads in this schema; of a record, only ``fields`` if they are given."""
        return _make_plan(self._type, writer._type, fields if self._type.kind == "record" else None)

    def plan_conversion(self, writer: AvroSchema) -> AvroPlan:
        """As `resolve`, for a migration, which also writes times in this schema's units."""
        return _make_plan(self._type, writer._type, None, migrates=True)

    def validate(self, payload: bytes) -> Violation | None:
        """The violation of a payload that was written with this schema, or None."""
        try:
            self.validation.convert(payload)
        except MisfitError as error:
            return str(error), str(error)
        return None

    def make_reader(self, writer: AvroSchema) -> Callable[[bytes], Any]:
        """A function that decodes ``writer``'s payloads in this schema's shape, or raises MisfitError."""
        return self.resolve(writer).read

    def read_exactly(self, payload: bytes) -> Any:
        """Decode a payload of this schema without rounding. Raises MisfitError."""
        return self.resolve(self).read(payload, exactly=True)

    def make_converter(self, writer: AvroSchema) -> Callable[[bytes], bytes]:
        """A function that writes ``writer``'s payloads in this schema, or raises MisfitError."""
        return self.plan_conversion(writer).convert

    def describe_conversion(self, writer: AvroSchema) -> MigrationChanges:
        """The effects of `make_converter` on ``writer``'s values. Raises a ValueError if the two are too complex."""
        found = AvroResolution(self._type, writer._type, migrates=True)
        differences = [
            SchemaDifference(verdict=finding.verdict, field=finding.where, reason=finding.reason)
            for finding in found.findings
        ]
        rejects_all = self._type.kind == writer._type.kind == "record" and any(
            step.op is AvroOp.FAIL for step in found.root.children
        )
        return MigrationChanges(differences, found.dropped, found.defaulted, found.converted, rejects_all)

    def encode(self, value: Any, encoder: type[AvroEncoder] = AvroEncoder) -> bytes:
        """The payload of an expression's result, in the shape that readers return. Raises MisfitError."""
        return encoder().encode(self._type, value, "")

    def compare(self, writer: AvroSchema) -> list[SchemaDifference]:
        """The differences that keep this schema from reading all of ``writer``'s values, and then notes."""
        try:
            findings = AvroResolution(self._type, writer._type).findings
        except ValueError as error:
            return [
                SchemaDifference(
                    verdict=ChangeVerdict.UNKNOWN, field=self._type.where or "the top level", reason=str(error)
                )
            ]
        differences = []
        for number, finding in enumerate(sorted(findings, key=lambda found: list(ChangeVerdict).index(found.verdict))):
            is_shown = finding.verdict is ChangeVerdict.BREAKING and number < _MOST_EXAMPLES
            example = build_example(finding.path, finding.value) if is_shown else None
            differences.append(
                SchemaDifference(verdict=finding.verdict, field=finding.where, reason=finding.reason, example=example)
            )
        return differences


@lru_cache(_CACHED_PLANS)
def _make_plan(
    reader: AvroType | None, writer: AvroType, fields: frozenset[str] | None, *, migrates: bool = False
) -> AvroPlan:
    """Return the plan that converts ``writer``'s payloads to ``reader``, or only validates them if that is None.

    ``fields`` limits the output to these fields of the top-level record. With ``migrates``, times are converted to the
    reader's units. If the schemas are too complex, the plan rejects every payload with that reason.
    """
    result = reader or writer
    if fields is not None:
        result = replace(result, fields=[field for field in result.fields if field.name in fields])
    try:
        return AvroPlan(AvroResolution(reader, writer, fields, migrates=migrates).root, result)
    except ValueError as error:
        return AvroPlan(AvroStep(op=AvroOp.FAIL, reason=str(error)), result)
