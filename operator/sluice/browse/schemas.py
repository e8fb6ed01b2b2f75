"""The schemas by which a topic's records are decoded and encoded."""

import asyncio
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from sluice.api.choices import Framing
from sluice.plan.browse.decoding import RecordSchemas
from sluice.schema.format_interface import MisfitError
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaVersion

if TYPE_CHECKING:
    from sluice.api.schema import SchemaStatus, TopicSchema
    from sluice.browse.user_secret_access import TopicPlace
    from sluice.kube.client import Kube


async def find_topic_schemas(kube: Kube | None, place: TopicPlace | None) -> RecordSchemas:
    """The schemas of a topic with their versions, compiled; none for a topic without a Topic.

    A registry is asked without credentials, since the cluster's Secret for it is the operator's. If that fails, only
    the Topic's own definition is known, and a note says so.
    """
    if kube is None or place is None or place.body is None or "schema" not in place.body["spec"]:
        return RecordSchemas()
    if place.resource is None or (spec := place.resource.spec.schema_) is None:
        return RecordSchemas()
    found = RecordSchemas(Schema.of(spec, keeps_earlier=True))
    if spec.registry is not None:
        found = await _add_registered_versions(kube, place, spec, place.resource.status.schema_)
    await asyncio.to_thread(_compile_versions, found)
    return found


async def _add_registered_versions(
    kube: Kube, place: TopicPlace, spec: TopicSchema, status: SchemaStatus | None
) -> RecordSchemas:
    """Return the topic's value and key schemas with all their versions from the schema registry.

    If the registry can't be read, a note says so. The Topic's own definition is then the only version, provided that
    the status shows that this very text was registered.
    """
    from sluice.kafka.schema_registry import RegistryError
    from sluice.plan.schema.compatibility import hash_text
    from sluice.plan.schema.subjects import apply_options

    own = Schema.of(spec)
    versions: list[SchemaVersion] = []
    keys: list[SchemaVersion] = []
    problem = None
    try:
        versions, keys = await _read_subjects(kube, place, spec)
    except RegistryError as error:
        problem = f"The schema registry {error}"
        if status and spec.definition is not None and status.hash == hash_text(own.text):
            versions = [SchemaVersion(own.text, status.id, status.guid, status.version)]
    fitting = [version for version in versions if version.text.format == spec.format]
    versions = await asyncio.to_thread(lambda: [apply_options(version, spec) for version in fitting])
    current = _find_current(versions, status.id if status else None)
    key_schema = None
    if keys:
        key_schema = _make_schema(
            Schema(format=keys[-1].text.format, definition="", framing=Framing.CONFLUENT), keys[-1], keys
        )
    value_schema = _make_schema(own, current, versions) if current else None
    return RecordSchemas(value_schema, key_schema, _explain_missing_versions(problem, current))


def _find_current(versions: list[SchemaVersion], current_id: int | None) -> SchemaVersion | None:
    """The version with the id in the Topic's status, or else the newest."""
    for version in versions:
        if version.id == current_id:
            return version
    return versions[-1] if versions else None


def _explain_missing_versions(problem: str | None, current: SchemaVersion | None) -> tuple[str, ...]:
    if problem and current:
        return (f"{problem}. So only the current version of the Topic's schema is known",)
    if problem:
        return (f"{problem}. So the Topic's schema isn't known",)
    if not current:
        return ("The Topic's subject has no version yet",)
    return ()


async def _read_subjects(
    kube: Kube, place: TopicPlace, spec: TopicSchema
) -> tuple[list[SchemaVersion], list[SchemaVersion]]:
    """The versions of values and of keys. Raises RegistryError."""
    from sluice.api.base import API_VERSION
    from sluice.kafka.schema_registry import RegistryAccess, RegistryClient, RegistryError, connect_by_http
    from sluice.kafka.schema_registry_rate_limit import RegistryPace
    from sluice.kube.errors import ForbiddenError

    cluster = None
    with suppress(ForbiddenError):
        cluster = await kube.get(API_VERSION, *place.cluster)
    if not (registry := (cluster or {}).get("spec", {}).get("schemaRegistry")):
        raise RegistryError(
            f"isn't known, because {place.cluster} doesn't specify one, or you don't have permission to read that "
            "object"
        )
    if registry.get("secretName"):
        raise RegistryError("requires credentials from a Secret that only the operator uses")
    async with connect_by_http(RegistryAccess(registry["url"])) as send:
        client = RegistryClient(partial(RegistryPace().send, send), {}, lambda _: None, str)
        values = await client.read_subject(spec.subject_for(place.name))
        keys = await client.read_subject(f"{place.name}-key") if spec.key_framing is Framing.CONFLUENT else []
    return [registered.version for registered in values], [registered.version for registered in keys]


def _make_schema(base: Schema, current: SchemaVersion, versions: list[SchemaVersion]) -> Schema:
    text = current.text
    return replace(
        base, definition=text.definition, imports=text.imports, schema_id=current.id, versions=tuple(versions)
    )


def _compile_versions(schemas: RecordSchemas) -> None:
    """Fill the cache of compiled schemas: Protobuf waits for a child process."""
    for finder in (VersionFinder(schema) for schema in (schemas.value, schemas.key) if schema):
        for version in finder.versions:
            with suppress(MisfitError):  # each record of that version gets the reason as its note
                finder.compile(version)
