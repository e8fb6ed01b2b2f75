"""Schema of the values of a topic's records."""

from __future__ import annotations

from typing import Final

from pydantic import Field

from sluice.api.base import Model, cel, rules
from sluice.api.choices import Framing, SchemaFormat

MAX_SCHEMA: Final = 100_000
"""Characters. It goes, escaped, into a record of the ledger and into a ConfigMap, which both take a megabyte."""


class TopicSchema(Model):
    """A schema of values. It is no longer than what a replay can carry with it."""

    model_config = rules(
        cel(
            "!has(self.schemaId) || self.framing == 'Confluent'",
            "schema.schemaId needs framing: Confluent, because other values have no schema id",
        )
    )

    format: SchemaFormat = Field(
        description="`JSONSchema`: values are JSON in UTF-8, and `definition` is a schema of a draft from 4 to "
        "2020-12 (`$schema` says which; 2020-12 unless set). `format` is checked where the draft defines "
        "it. Expressions in `pattern` take time in proportion to the text, and have no look-around and "
        "back-references; `$ref` goes nowhere but into the schema itself. `Avro`: values are single data "
        "in Avro's binary encoding, and `definition` is the schema that they are written with, as JSON."
    )
    definition: str = Field(
        min_length=1, max_length=MAX_SCHEMA, description="The schema itself, as text, so that it stays as it is."
    )
    framing: Framing = Field(
        default=Framing.NONE,
        description="`Confluent`: before each value stand a zero byte and a schema's id in four bytes, as serializers for Confluent's, Karapace's and Apicurio's registries write them. Sluice asks no registry: it validates with `definition`, and shows the id of invalid values.",
    )
    schema_id: int | None = Field(
        default=None,
        ge=0,
        le=2**31 - 1,
        description="With `framing: Confluent`: the id that `definition` has in the registry. Values with another id "
        "are invalid. Unless set, any id is accepted.",
    )
