"""Choices that a spec gives and that workers and commands use, too. They start sooner, because no models are here."""

from enum import StrEnum


class OnError(StrEnum):
    """Policy for a record for which an expression has no result."""

    FAIL = "Fail"
    EXCLUDE = "Exclude"
    INCLUDE = "Include"


class ExpressionProblem(StrEnum):
    """The cause for which an expression has no result for a record. With `DifferentTypes` it has a doubtful one."""

    NOT_JSON = "NotJSON"
    UNKNOWN_SCHEMA_ID = "UnknownSchemaId"
    SCHEMA_MISMATCH = "SchemaMismatch"
    TOMBSTONE = "Tombstone"
    MISSING_FIELD = "MissingField"
    NULL_VALUE = "NullValue"
    WRONG_TYPE = "WrongType"
    OTHER = "Other"
    DIFFERENT_TYPES = "DifferentTypes"


class OnExpired(StrEnum):
    """Policy for a replay whose source deletes records before they are copied."""

    FAIL = "Fail"
    SKIP = "Skip"


class SchemaFormat(StrEnum):
    """The language of a schema, and with it how values are written."""

    JSON_SCHEMA = "JSONSchema"
    AVRO = "Avro"
    PROTOBUF = "Protobuf"


class Framing(StrEnum):
    """Framing of a value: the bytes before its payload."""

    NONE = "None"
    CONFLUENT = "Confluent"


class Delivery(StrEnum):
    """The guarantee with which a topic's records are written."""

    AT_LEAST_ONCE = "AtLeastOnce"
    EXACTLY_ONCE = "ExactlyOnce"
    AT_MOST_ONCE = "AtMostOnce"


class Partitioner(StrEnum):
    """The function by which a topic's writers choose the partition of a key."""

    MURMUR2 = "Murmur2"
    CRC32 = "CRC32"
    FNV1A = "FNV1a"
    CUSTOM = "Custom"


class VersionConversion(StrEnum):
    """The way in which the records of one version of a schema get into the target's schema."""

    ID = "Id"
    RULES = "Rules"
    EXPRESSION = "Expression"
    INVALID = "Invalid"


class OnInvalid(StrEnum):
    """Policy for a record whose value doesn't match the target's schema."""

    FAIL = "Fail"
    SKIP = "Skip"
    DEAD_LETTER = "DeadLetter"


class DeadLetterFormat(StrEnum):
    """Format of the headers that name a dead letter's origin."""

    CONNECT = "Connect"
    SPRING = "Spring"
    SLUICE = "Sluice"
    SHARE_GROUP = "ShareGroup"
    SMALL_RYE = "SmallRye"
    STREAMS = "Streams"


class Role(StrEnum):
    """KRaft process roles."""

    CONTROLLER = "controller"
    BROKER = "broker"


class DeletionPolicy(StrEnum):
    """Policy for the resource in Kafka when its Kubernetes object is deleted."""

    RETAIN = "Retain"
    DELETE = "Delete"


class AuthenticationType(StrEnum):
    """Authentication mechanism of a client. ``External``: credentials that Sluice neither has nor changes."""

    TLS = "TLS"
    SCRAM_SHA_512 = "SCRAM-SHA-512"
    EXTERNAL = "External"
    SERVICE_ACCOUNT = "ServiceAccount"
    OIDC = "OIDC"
    NONE = "None"

    @property
    def by_token(self) -> bool:
        """Whether clients show a token that somebody else issues."""
        return self in (AuthenticationType.SERVICE_ACCOUNT, AuthenticationType.OIDC)


class ExternalAuthenticationType(StrEnum):
    """Mechanism by which Sluice authenticates to an external cluster."""

    TLS = "TLS"
    SCRAM_SHA_512 = "SCRAM-SHA-512"
    SCRAM_SHA_256 = "SCRAM-SHA-256"
    PLAIN = "PLAIN"
    OAUTHBEARER = "OAUTHBEARER"
    AWS_MSK_IAM = "AWS_MSK_IAM"

    @property
    def by_token(self) -> bool:
        """Whether Sluice authenticates with a token: OAUTHBEARER or AWS_MSK_IAM."""
        return self in (ExternalAuthenticationType.OAUTHBEARER, ExternalAuthenticationType.AWS_MSK_IAM)


class StartFrom(StrEnum):
    """Start position of a group without committed offsets."""

    EARLIEST = "Earliest"
    LATEST = "Latest"
    TIME = "Time"
    CLIENT = "Client"
