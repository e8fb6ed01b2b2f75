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
        description="Format of the schema and of the values. `JSONSchema`: each value is JSON in UTF-8, and `definition` is a JSON Schema. Drafts 4 to 2020-12 are supported; `$schema` selects the draft, and the default is 2020-12. The keyword `format` is checked if the draft defines it. Regular expressions in the keyword `pattern` are matched in linear time, so they can't use look-around or back-references. `$ref` can refer only to parts of the same schema. `Avro`: each value is one datum in Avro's binary encoding, and `definition` is the writer's schema, as JSON."
    )
    definition: str = Field(
        min_length=1,
        max_length=MAX_SCHEMA,
        description="The schema, as a string, so that Kubernetes stores it unchanged.",
    )
    framing: Framing = Field(
        default=Framing.NONE,
        description="`Confluent`: each value begins with a zero byte and a schema id of four bytes, as serializers for Confluent's, Karapace's and Apicurio's registries write them. Sluice doesn't contact a registry: it validates with `definition`, and shows the schema id of invalid values.",
    )
    schema_id: int | None = Field(
        default=None,
        ge=0,
        le=2**31 - 1,
        description="With `framing: Confluent`: the id that `definition` has in the registry. Values with another id "
        "are invalid. Unless set, any id is accepted.",
    )
