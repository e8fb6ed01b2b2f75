"""Parts that all kinds share: naming, references, conditions, and helpers that attach CEL rules to a model."""

import datetime
from collections.abc import Mapping, Sequence
from enum import StrEnum
from functools import cache
from typing import Annotated, Any, Final, Literal

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, ValidationError
from pydantic.alias_generators import to_camel
from pydantic.config import JsonDict

GROUP: Final = "sluice.dev"
VERSION: Final = "v1alpha1"
API_VERSION: Final = f"{GROUP}/{VERSION}"
SPACES: Final = r" \t\n\f\r"
"""White space in patterns, as the API server knows it. Pydantic's own class for it has more characters."""
FIELD_MANAGER: Final = "sluice"
"""Field manager of everything that the operator applies."""
CLI_FIELD_MANAGER: Final = "sluice-cli"
"""Field manager of what a human asks for through the CLI; GitOps tools don't own these fields."""
ANNOTATE_COMMAND: Final = f"kubectl annotate --field-manager={CLI_FIELD_MANAGER}"
"""The command in all advice to set an annotation. Flux removes annotations that have kubectl's own field manager."""
PAUSED_ANNOTATION: Final = f"{GROUP}/paused"
"""``"true"`` on any object suspends its reconciliation."""
REQUESTED_BY: Final = f"{GROUP}/requested-by"
"""Annotation of a ReplayJob: the user who made it, as the API server authenticated them."""
DRY_RUN_OF: Final = f"{GROUP}/dry-run-of"
"""On a dry run: the name of the ReplayJob that it stands for. Its plan doesn't warn of that ReplayJob's own copies."""


class Model(BaseModel):
    """Base of every part of a spec or status: camelCase outside, snake_case inside, unknown fields refused.

    A model's validator is built when it is first used, since a command uses few of them.
    """

    model_config = ConfigDict(
        alias_generator=to_camel, populate_by_name=True, extra="forbid", frozen=True, defer_build=True
    )

    def manifest(self) -> dict[str, Any]:
        """Serialize the model as in a YAML manifest: camelCase, JSON types, without fields that are None."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)

    def dump_non_defaults(self) -> dict[str, Any]:
        """Serialize only the fields that differ from their defaults, since the API server adds new defaults itself."""
        return self.model_dump(mode="json", by_alias=True, exclude_defaults=True)


def build_models(base: type[Model] = Model) -> None:
    """Build the validators of all imported models now, so that no request has to wait for one."""
    for model in base.__subclasses__():
        model.model_rebuild()
        build_models(model)


_FIELD_SETS: dict[frozenset[str], set[str]] = {}


def share_field_sets(part: object) -> None:
    """Halve the memory of long-lived pydantic models, recursively, by sharing equal ``model_fields_set`` objects.

    Models are frozen, and a copy gets a set of its own, so a shared one never changes.
    """
    if isinstance(part, list):
        for item in part:
            share_field_sets(item)
    elif isinstance(part, Model):
        given = part.model_fields_set
        object.__setattr__(part, "__pydantic_fields_set__", _FIELD_SETS.setdefault(frozenset(given), given))
        for name in given:
            share_field_sets(getattr(part, name))


def problems(error: ValidationError, *, within: str = "spec") -> list[str]:
    """One message for each validation error of a spec, starting with the field's path."""
    return [
        f"{'.'.join(map(str, (within, *problem['loc'])))}: {describe_problem(error, problem)}"
        for problem in error.errors()
    ]


def describe_problem(error: ValidationError, problem: Mapping[str, Any]) -> str:
    """One problem of a validation error. For a pattern, that is the field's `pattern_message`, not the regex."""
    if problem["type"] != "string_pattern_mismatch":
        return str(problem["msg"]).removeprefix("Value error, ")
    return _find_pattern_message(error.title, problem["loc"]) or "the value contains characters that aren't allowed"


def _find_pattern_message(model_name: str, path: Sequence[int | str]) -> str | None:
    root = _read_json_schema(model_name)
    node = _unwrap(root, root)
    for step in path:
        if isinstance(step, int):
            inner = node.get("items")
        elif "properties" in node:
            inner = node["properties"].get(step) or node["properties"].get(to_camel(step))
        else:
            inner = node.get("additionalProperties")
        node = _unwrap(inner or {}, root)
    message: str | None = node.get(PATTERN_MESSAGE)
    return message


@cache
def _read_json_schema(model_name: str) -> dict[str, Any]:
    """The schema of the model with this name, since a validation error doesn't contain its class."""
    models = [Model]
    while models:
        model = models.pop()
        if model.__name__ == model_name:
            return model.model_json_schema()
        models += model.__subclasses__()
    return {}


def _unwrap(node: dict[str, Any], root: dict[str, Any]) -> dict[str, Any]:
    """A node of a JSON schema, together with the keywords of the definition or optional type that it refers to."""
    if "$ref" in node:
        return _unwrap(root["$defs"][node["$ref"].rpartition("/")[2]], root) | node
    if "anyOf" in node:
        return _unwrap(node["anyOf"][0], root) | node
    return node


def cel(rule: str, message: str, *, field_path: str | None = None, message_expression: str | None = None) -> JsonDict:
    """One CEL validation rule of a CRD schema (KEP-2876): the API server evaluates it at admission.

    ``rule`` sees the part as ``self`` and, in a transition rule, its previous state as ``oldSelf``; ``message`` says
    what to do. ``message_expression`` is CEL for a more exact message, which replaces ``message`` in a rejection.
    """
    validation: JsonDict = {"rule": rule, "message": message}
    if field_path:
        validation["fieldPath"] = field_path
    if message_expression:
        validation["messageExpression"] = message_expression
    return validation


def rules(*validations: JsonDict) -> ConfigDict:
    """Model configuration that attaches ``validations`` to the generated schema of a model."""
    return ConfigDict(json_schema_extra={"x-kubernetes-validations": list(validations)})


PATTERN_MESSAGE: Final = "x-sluice-pattern-message"
"""Keyword for the sentence that a value gets which doesn't match its field's ``pattern``; `crd.py` resolves it."""


def pattern_message(message: str) -> JsonDict:
    """Schema extra for a field with a ``pattern``: users whose value doesn't match get ``message``, not the regex."""
    return {PATTERN_MESSAGE: message}


UNWRITTEN: Final = "x-sluice-unwritten"
"""Keyword of a field whose default stays out of the CRD; `crd.py` resolves it."""


def omit_default() -> JsonDict:
    """Schema extra that keeps a field's default out of the CRD, for fields added since the first release.

    The API server adds a CRD's defaults to every object that it returns. An older operator, during an upgrade or after
    a failed one, would refuse these objects for their unknown fields.
    """
    return {UNWRITTEN: True}


FreeForm = Annotated[dict[str, Any], Field(json_schema_extra={"x-kubernetes-preserve-unknown-fields": True})]
"""A part that Kubernetes itself defines (a toleration, say) and that is passed on as it is."""

Timestamp = datetime.datetime
"""RFC 3339 in YAML, aware in Python."""


def _as_text(value: object) -> object:
    """Convert an integer to a string, and leave other values unchanged."""
    return str(value) if isinstance(value, int) and not isinstance(value, bool) else value


ConfigValue = Annotated[
    str,
    BeforeValidator(_as_text),
    Field(max_length=32_768, json_schema_extra={"x-kubernetes-int-or-string": True}),
]
"""Value of a Kafka configuration; whole numbers may stand without quotes in YAML."""
MAX_CONFIGS: Final = 500
"""Entries in a map of Kafka configurations; without a limit the API server can't bound what CEL rules cost."""
CONFIG_KEY: Final = r"[a-zA-Z0-9._-]+"
"""Name of a Kafka configuration. Anything else could stand for another key, or for a line of its own, in a file."""
CONFIG_KEYS: Final[tuple[JsonDict, ...]] = (
    cel("!('' in self)", "config contains an empty key: each key must be the name of a Kafka setting"),
    cel(
        f"self.all(k, k == '' || k.matches('^{CONFIG_KEY}$'))",
        'a key in config contains a character that is not valid in the name of a Kafka setting: use only letters, digits and the characters "." "_" "-"',
    ),
)
"""Rules on a map of Kafka configurations."""


class ClusterReference(Model):
    """Reference to the MessagingCluster that an object belongs to."""

    name: str = Field(description="Name of the MessagingCluster.", min_length=1, max_length=253)
    namespace: str | None = Field(
        default=None,
        min_length=1,
        max_length=63,
        description="Namespace of the MessagingCluster. Defaults to this object's namespace. A cluster in another "
        "namespace must list this object's namespace in `spec.allowedNamespaces`.",
    )


Region = Annotated[
    str,
    Field(
        min_length=1,
        max_length=63,
        pattern=r"^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$",
        json_schema_extra=pattern_message("a region has to be a label value, such as eu-west-1"),
    ),
]
"""A place where data may be, by a word of the platform's own; words are compared as they are."""
MAX_REGIONS: Final = 32


class SecretKeyReference(Model):
    """One key of a Secret in the same namespace."""

    name: str = Field(description="Name of the Secret.", min_length=1, max_length=253)
    key: str = Field(description="Key in the Secret's data.", min_length=1, max_length=253)


class ConditionType(StrEnum):
    """Conditions in use: ``Ready``, kstatus's ``Reconciling`` and ``Stalled``, and some of a kind's own."""

    READY = "Ready"
    RECONCILING = "Reconciling"
    STALLED = "Stalled"
    LAG_WITHIN_OBJECTIVE = "LagWithinObjective"
    WITHIN_ERROR_BUDGET = "WithinErrorBudget"
    STUCK = "Stuck"
    DEAD_LETTERS_WITHIN_LIMIT = "DeadLettersWithinLimit"
    DEAD_LETTERS_KEPT = "DeadLettersKept"
    SHARE_SETTINGS_APPLIED = "ShareSettingsApplied"
    KEPT_UNTIL_CONSUMED = "KeptUntilConsumed"
    FLOOR_KEPT = "FloorKept"
    CEILING_KEPT = "CeilingKept"
    REPLICATION_FITS = "ReplicationFits"
    WRITERS_FIT = "WritersFit"
    KEYS_FIT = "KeysFit"
    SCHEMA_READY = "SchemaReady"
    BACKPRESSURE = "Backpressure"
    SLOWED = "Slowed"
    SNAPSHOTS_TAKEN = "SnapshotsTaken"
    OFFSETS_KEPT = "OffsetsKept"
    DELETED_WITH_OBJECT = "DeletedWithObject"
    CLIENTS_RESTARTED = "ClientsRestarted"
    QUORUM_SPREAD = "QuorumSpread"
    PARTITIONS_SPREAD = "PartitionsSpread"
    VOLUMES_CAN_GROW = "VolumesCanGrow"
    LOG_LEVELS_APPLIED = "LogLevelsApplied"
    OPEN_LISTENERS_SUPPORTED = "OpenListenersSupported"
    BOOTSTRAP_SERVICES_READY = "BootstrapServicesReady"
    TENANTS_LISTED = "TenantsListed"
    PRINCIPALS_MANAGED = "PrincipalsManaged"
    ALL_TOPICS_ARCHIVED = "AllTopicsArchived"
    WITHOUT_GAPS = "WithoutGaps"
    VERIFIED = "Verified"
    EXPIRED_ON_TIME = "ExpiredOnTime"
    LOCKED = "Locked"
    READABLE = "Readable"
    BUCKET_SUITABLE = "BucketSuitable"
    ERASURES_COMPLETE = "ErasuresComplete"
    KEYS_REPLACED = "KeysReplaced"
    REPLACED_COPIES_DELETED = "ReplacedCopiesDeleted"
    ARCHIVED = "Archived"
    PLANNED = "Planned"
    SUSPENDED = "Suspended"
    COMPLETE = "Complete"
    FAILED = "Failed"


class Condition(Model):
    """A condition in the shape of ``metav1.Condition``."""

    type: str = Field(description="Name of the condition, such as `Ready`.")
    status: Literal["True", "False", "Unknown"] = Field(description="Status of the condition.")
    reason: str = Field(description="Reason for the status, as one word from a fixed list.")
    message: str = Field(default="", description="What happened, why, and what to do.")
    observed_generation: int | None = Field(
        default=None,
        description="The `metadata.generation` that this condition is based on.",
        alias="observedGeneration",
    )
    last_transition_time: str = Field(description="When `status` last changed.", alias="lastTransitionTime")


class Status(Model):
    """Status fields that all kinds share."""

    observed_generation: int | None = Field(
        default=None,
        description="The `metadata.generation` that this status is based on. It is -1 until the operator first "
        "reconciles the object.",
    )
    conditions: list[Condition] = Field(
        default_factory=list,
        description="Conditions, one of each type.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["type"]},
    )


def list_map_keys(*keys: str) -> JsonDict:
    """Schema extra that makes a list a map with these ``keys``, so that the API server refuses duplicates."""
    return {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": list(keys)}
