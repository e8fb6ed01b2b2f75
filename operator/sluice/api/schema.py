"""Schema of the values of a topic's records, its versions, and a cluster's schema registry."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, cel, omit_default, pattern_message, rules
from sluice.api.choices import Framing, SchemaFormat
from sluice.api.schema_id import SchemaId

MAX_SCHEMA: Final = 100_000
"""Characters. It goes, escaped, into a record of the ledger and into a ConfigMap, which both take a megabyte."""
MAX_WITH_IMPORTS: Final = 1_000_000
"""Characters of a definition and its imports together. Imports are stored compressed, so one may have them all."""
MAX_IMPORTS: Final = 100
MAX_VERSIONS: Final = 200

Definition = Annotated[str, Field(min_length=1, max_length=MAX_SCHEMA)]
ImportedFile = Annotated[str, Field(min_length=1, max_length=MAX_WITH_IMPORTS)]
SchemaGuid = Annotated[
    str,
    Field(
        max_length=36,
        pattern=r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$",
        json_schema_extra=pattern_message(
            "a schema's GUID is written in lower case and with hyphens, such as 0f8fad5b-d9cb-469f-a165-70867728950e"
        ),
    ),
]
MessageName = Annotated[str, Field(min_length=1, max_length=500)]


class SchemaRegistry(Model):
    """A schema registry with Confluent's API."""

    model_config = rules(
        cel(
            "!has(self.secretName) || self.url.startsWith('https://')",
            "the credentials in secretName would be sent unencrypted: use a url that begins with https://",
        )
    )

    url: str = Field(
        max_length=500,
        pattern=r"^https?://[a-zA-Z0-9._:\[\]-]+(/[a-zA-Z0-9._~/%-]*)?$",
        json_schema_extra=pattern_message(
            "url has to be one URL that begins with https:// or http://, without credentials or a query; put "
            "credentials in the Secret that secretName refers to"
        ),
        description="Address of the registry. For Apicurio it ends with the path of Confluent's API, such as `/apis/ccompat/v7`.",
    )
    secret_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Secret with `username` and `password`, with a bearer `token`, or with `tls.crt` and `tls.key`. Its `ca.crt`, if present, is trusted instead of the system's CAs.",
    )


class RegistryUse(StrEnum):
    """A Topic's use of its subject in the cluster's registry."""

    FOLLOW = "Follow"
    REGISTER = "Register"


class Compatibility(StrEnum):
    """The direction in which versions of a schema must be able to read each other's values."""

    BACKWARD = "Backward"
    FORWARD = "Forward"
    FULL = "Full"
    NONE = "None"


class Against(StrEnum):
    """The earlier versions with which a new one is compared."""

    LATEST = "Latest"
    ALL = "All"
    RETAINED = "Retained"


class SchemaSource(Model):
    """The texts of one version of a schema."""

    definition: Definition = Field(description="The schema of this version.")
    imports: dict[str, ImportedFile] | None = Field(
        default=None,
        max_length=MAX_IMPORTS,
        description="The files that this version refers to, by name. Protovalidate's files can be omitted if they are in "
        "`schema.imports`.",
    )
    message: MessageName | None = Field(
        default=None,
        description="For Protobuf, the message type of the values in this version. Default: `schema.message`.",
    )


class EarlierVersion(SchemaSource):
    """An earlier version of a topic's schema."""

    id: SchemaId | None = Field(
        default=None, description="The schema id at the start of each value written with this version."
    )
    guid: SchemaGuid | None = Field(
        default=None, description="The GUID in the header of each record written with this version."
    )


class TopicSchema(Model):
    """A schema of values. It is no longer than what a replay can carry with it."""

    model_config = rules(
        cel(
            "!has(self.schemaId) || self.framing == 'Confluent'",
            "schema.schemaId needs framing: Confluent, because values without that framing carry no schema id",
        ),
        cel(
            "self.framing == 'Confluent' || !(has(self.registry) || has(self.schemaGuid) || (has(self.versions) && (self.format == 'Avro' || self.versions.exists(v, has(v.id) || has(v.guid)))))",
            "without a schema id, Sluice can't determine which version a record was written with: set framing: "
            "Confluent (for an id before the value or in a header), or remove registry, schemaGuid and versions",
        ),
        cel(
            "has(self.definition) || (has(self.registry) && self.registry == 'Follow' && !has(self.imports))",
            "set schema.definition; it can be omitted only with registry: Follow and no imports",
        ),
        cel(
            "!has(self.registry) || !(has(self.versions) || has(self.schemaId) || has(self.schemaGuid))",
            "with schema.registry, the versions and their ids come from the registry: remove versions, schemaId and "
            "schemaGuid",
        ),
        cel(
            "!has(self.subject) || has(self.registry)",
            "schema.subject has no effect without schema.registry: set registry to Follow or Register",
        ),
        cel(
            "!has(self.versions) || self.framing != 'Confluent' || ((has(self.schemaId) || has(self.schemaGuid)) && self.versions.all(v, has(v.id) || has(v.guid)))",
            "each version needs the id that its records carry: set schemaId or schemaGuid for definition, and id or "
            "guid in each of versions",
        ),
        cel(
            "!has(self.schemaGuid) || has(self.versions)",
            "schema.schemaGuid needs schema.versions: set versions: [] if there is no earlier version",
        ),
        cel(
            "!has(self.against) || self.against == 'Latest' || has(self.versions) || has(self.registry)",
            "against: All and Retained need the earlier versions: set schema.versions or schema.registry",
        ),
        cel(
            "!has(self.against) || self.against != 'Retained' || self.framing == 'Confluent'",
            "against: Retained finds versions in the log by their ids: set framing: Confluent, or against: All",
        ),
        cel(
            "self.format == 'Protobuf' || !(has(self.message) || (has(self.versions) && self.versions.exists(v, has(v.message))))",
            "message applies only to format Protobuf: remove it",
        ),
        cel(
            "!has(self.checkFormats) || self.format == 'JSONSchema'",
            "schema.checkFormats applies only to format JSONSchema: remove it",
        ),
    )

    format: SchemaFormat = Field(
        description="Format of the schema and of the values. `JSONSchema`: each value is JSON in UTF-8, and `definition` is a JSON Schema. Drafts 4 to 2020-12 are supported; `$schema` selects the draft, and the default is 2020-12. Regular expressions in the keyword `pattern` are matched in linear time, so they can't use look-around or back-references. `Avro`: each value is one datum in Avro's binary encoding, and `definition` is its schema, as JSON. `Protobuf`: each value is one message, and `definition` is the text of a `.proto` file."
    )
    definition: Definition | None = Field(
        default=None,
        description="The current version of the schema, as a string, so that Kubernetes stores it unchanged. If you omit "
        "it with `registry: Follow`, the subject's latest version is the current version.",
    )
    imports: dict[str, ImportedFile] | None = Field(
        default=None,
        max_length=MAX_IMPORTS,
        description="The files that `definition` refers to, directly or indirectly. Each key is the full name of an Avro "
        "type, the file in a `$ref`, or the path of a Protobuf import. Sluice never downloads files.",
    )
    message: MessageName | None = Field(
        default=None,
        description="For Protobuf, the full name of the values' message type, such as `shop.Order`. Default: the first "
        "message of `definition`.",
    )
    framing: Framing = Field(
        default=Framing.NONE,
        description="Set it to `Confluent` if each record identifies its schema as Confluent's serializers do: in the "
        "header `__value_schema_id`, or with a zero byte and a four-byte id before the value.",
    )
    key_framing: Framing = Field(
        default=Framing.NONE,
        description="Set it to `Confluent` if keys also carry a schema id, from the subject `<topic>-key`. An Erasure "
        "then finds a key under any id, and a replay to another registry translates the id.",
        json_schema_extra=omit_default(),
    )
    schema_id: SchemaId | None = Field(
        default=None,
        description="With `framing: Confluent`: the id of `definition`. Values whose id is neither this nor in `versions` are invalid. Without `schemaId`, `versions` and `registry`, any id is accepted, and Avro values of another version can be misread.",
    )
    schema_guid: SchemaGuid | None = Field(
        default=None, description="With `versions`: the GUID of `definition`, for records that have it in a header."
    )
    versions: list[EarlierVersion] | None = Field(
        default=None,
        max_length=MAX_VERSIONS,
        description="The earlier versions, oldest first, if you don't use a registry. Each record is read with the "
        "version that it was written with.",
    )
    registry: RegistryUse | None = Field(
        default=None,
        description="Read the versions from the cluster's `schemaRegistry`. `Follow` only reads the subject. `Register` "
        "also registers `definition` and `imports`. Sluice never deletes a subject or a version.",
    )
    subject: str | None = Field(
        default=None,
        min_length=1,
        max_length=255,
        pattern=r"^[a-zA-Z0-9._-]*[a-zA-Z0-9_-][a-zA-Z0-9._/-]*$",
        json_schema_extra=pattern_message('subject may have only letters, digits and the characters "." "_" "-" "/"'),
        description="With `registry`: the subject. Default: `<topic>-value`.",
    )
    compatibility: Compatibility | None = Field(
        default=None,
        description="Changes of `definition` that are allowed. `Backward`: the new version can read old records. "
        "`Forward`: earlier versions can read new records. `Full`: both. `None`: any change. Default: "
        "`Backward`. With `registry: Register`, Sluice sets the subject's level if this field is set.",
    )
    against: Against | None = Field(
        default=None,
        description="Versions that a new one has to be compatible with. `Latest` (the default): the one before it. `All`: every earlier one. `Retained`: the one before it, and those that still have records in the topic or its archives.",
    )
    allow_unproven: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="Confirms a version whose compatibility Sluice can neither prove nor disprove. Set it to the hash in "
        "the error message. The same confirmation is needed to remove or correct an earlier version, or to "
        "reuse a Protobuf field number.",
    )
    check_formats: bool = Field(
        default=True,
        description="JSON Schema: whether the keyword `format`, such as `date-time`, is checked. Confluent's serializers don't check it.",
        json_schema_extra=omit_default(),
    )

    def __hash__(self) -> int:
        return hash((self.format, self.definition, self.schema_id))

    @property
    def versioned(self) -> bool:
        """Whether the schema has versions, of its own or in the registry."""
        return self.versions is not None or self.registry is not None

    def subject_for(self, topic: str) -> str:
        """The subject of the values of ``topic``."""
        return self.subject or f"{topic}-value"


class VersionStatus(Model):
    """A version of a topic's schema."""

    version: int | None = Field(
        default=None, description="Version number in the subject, or position in `spec.schema.versions`, starting at 1."
    )
    id: int | None = Field(default=None, description="Schema id.")
    guid: str | None = Field(default=None, description="GUID, if it is known.")
    hash: str | None = Field(default=None, description="Hash of the definition and its imports.")
    structure_hash: str | None = Field(
        default=None,
        description="Hash of the definition and its imports, ignoring comments and documentation, which you can edit "
        "without a new id. Set only if no registry is used.",
    )


class SchemaStatus(VersionStatus):
    """The last version of a topic's schema that Sluice has accepted, and all known versions."""

    subject: str | None = Field(default=None, description="Subject in the cluster's registry.")
    registry: RegistryUse | None = Field(
        default=None, description="Whether this Topic registers versions in the subject."
    )
    versions: list[VersionStatus] = Field(
        default_factory=list, description="All versions, oldest first, including those soft-deleted in the registry."
    )
    accepted: SchemaSource | None = Field(
        default=None,
        description="Without `versions` and `registry`: the last accepted definition. Sluice compares a changed "
        "definition with it.",
    )
