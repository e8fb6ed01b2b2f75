"""The schemas of topics with all their versions, and the clusters' registries, which all reconcilers share."""

import asyncio
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakValueDictionary

from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.body import Body, status_of
from sluice.api.choices import Framing
from sluice.api.objects import Cluster, Key, key_of
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.api.schema import MAX_SCHEMA, SchemaStatus, TopicSchema
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kafka.schema_registry import (
    RegisteredVersion,
    RegistryAccess,
    RegistryBusyError,
    RegistryClient,
    RegistryDownError,
    RegistryError,
    RegistryRefusedError,
    Send,
    SubjectMemory,
    connect_by_http,
)
from sluice.kafka.schema_registry_rate_limit import RegistryPace
from sluice.observability.tracing import note_change
from sluice.plan.ownership import name_in_kafka
from sluice.plan.schema.compatibility import find_lost_versions, is_enforced, name_version
from sluice.plan.schema.subjects import apply_options, explain_foreign_subject, name_import_subject
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.text import join_some
from sluice.schema.schema import Schema, compile_schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion, make_text

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context

_PAUSE: Final = timedelta(seconds=30)
"""Time for which a registry that is down isn't asked, so that its timeouts don't delay the cluster's Topics."""
_FORGET: Final = timedelta(hours=1)


@dataclass
class _KnownRegistry:
    access: RegistryAccess
    since: datetime
    pace: RegistryPace
    subjects: dict[str, SubjectMemory] = field(default_factory=dict)
    outage: tuple[datetime, str] | None = None


class RegistryConnection:
    """Open connections to a cluster's registry."""

    def __init__(self, cluster: Cluster, send: Send, known: _KnownRegistry) -> None:
        self._cluster = cluster
        self._send = send
        self._subjects = known.subjects
        self._pace = known.pace
        self._earlier_waits = known.pace.waits

    @property
    def has_waited(self) -> bool:
        """Whether a request to the registry has had to wait for its turn since these connections were opened."""
        return self._pace.waits > self._earlier_waits

    def make_client(self, namespace: str) -> RegistryClient:
        """A client that raises a UserError for subjects outside of the namespace's prefixes."""
        limits = Tenancy(self._cluster).of(namespace)

        def admit(subject: str) -> None:
            why = explain_foreign_subject(limits, subject)
            if why is not None:
                raise UserError(Reason.SCHEMA_INVALID, why)  # not OutsideTenant: the topic is still managed

        return RegistryClient(self._send, self._subjects, admit, lambda name: name_import_subject(limits, name))


def explain_registry_error(cluster: Cluster, error: RegistryError) -> UserError | WaitingError:
    """The error for a condition."""
    message = f"the schema registry of {cluster.key} {error}"
    if isinstance(error, RegistryRefusedError):
        return UserError(Reason.REGISTRY_REFUSED, message)
    return WaitingError(Reason.REGISTRY_UNREACHABLE, message, _PAUSE.total_seconds())


async def find_current_version(
    client: RegistryClient, subject: str, spec: TopicSchema
) -> tuple[SchemaVersion | None, list[RegisteredVersion]]:
    """Return the registered version that a Topic's spec refers to, or None, and all versions of the subject.

    That is the version with the spec's definition. If the spec has no definition, it is the latest version that isn't
    deleted.
    """
    versions = await client.read_subject(subject)
    if spec.definition is not None:
        found = await client.find_version(subject, make_text(spec))
        return found and replace(found, text=make_text(spec)), versions
    latest = next((registered.version for registered in reversed(versions) if not registered.is_deleted), None)
    if latest is not None and latest.text.format != spec.format:
        why = f"the latest version of subject {subject} has format {latest.text.format}: correct spec.schema.format"
        raise UserError(Reason.SCHEMA_INVALID, why)
    if latest is None:
        return None, versions
    if len(latest.text.definition) > MAX_SCHEMA:
        raise RegistryRefusedError(
            f"returned a latest version of {subject} that exceeds Sluice's limit of {MAX_SCHEMA:,} characters"
        )
    return replace(latest, text=replace(latest.text, message=spec.message, checks_formats=spec.check_formats)), versions


class TopicSchemas:
    """Resolves Topics' schemas. Versions are read once; each call asks the registry whether the subject has changed.

    All methods raise a WaitingError while the registry is down, and a UserError if it refuses.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._known: dict[Key, _KnownRegistry] = context.index.make_cluster_cache()
        self._paces: WeakValueDictionary[str, RegistryPace] = WeakValueDictionary()
        """By URL, since several clusters may use one registry."""
        self.connect: Callable[[RegistryAccess], AbstractAsyncContextManager[Send]] = connect_by_http

    @asynccontextmanager
    async def open_registry(self, cluster: Cluster) -> AsyncIterator[RegistryConnection]:
        """Connect to the cluster's schema registry for the duration of the block.

        Requests are paced for each registry URL. After a GET has found the registry down, all requests fail immediately
        for `_PAUSE`. A `RegistryError` in the block is converted to a `UserError` or a `WaitingError`.
        """
        context = self._context
        access = await self._read_access(cluster)
        pace = self._paces.setdefault(access.url.rstrip("/"), RegistryPace())
        # Cached subjects are dropped after `_FORGET`, and when the registry's address or credentials change.
        for key in [key for key, registry in self._known.items() if context.clock() >= registry.since + _FORGET]:
            del self._known[key]
        if cluster.key not in self._known or self._known[cluster.key].access != access:
            self._known[cluster.key] = _KnownRegistry(access, context.clock(), pace)
        known = self._known[cluster.key]

        async def send(method: str, path: str, body: Any) -> tuple[int, Any]:
            if known.outage is not None and context.clock() < known.outage[0]:
                raise RegistryDownError(known.outage[1])
            return await pace.send(send_now, method, path, body)

        async def send_now(method: str, path: str, body: Any) -> tuple[int, Any]:
            if method != "GET":
                context.fence()
                note_change(f"schema registry {method}")
            try:
                status, answer = await transport(method, path, body)
            except RegistryBusyError:
                context.metrics.registry_requests.labels(method, "429").inc()
                raise
            except RegistryDownError as error:
                if method == "GET":  # others can be slow because of one Topic's schema
                    known.outage = context.clock() + _PAUSE, str(error)
                context.metrics.registry_requests.labels(method, "0").inc()
                raise
            context.metrics.registry_requests.labels(method, str(status)).inc()
            return status, answer

        try:
            async with self.connect(access) as transport:
                yield RegistryConnection(cluster, send, known)
        except RegistryError as error:
            raise explain_registry_error(cluster, error) from error

    async def resolve(self, topic: Body, cluster: Cluster) -> Schema:
        """The schema of a Topic that has one, ready to be frozen. ``cluster`` is the one that the Topic refers to.

        Versions that can't be compiled, or have another format, are left out: their records have an unknown id.
        An Event on the Topic reports them.
        """
        spec = _read_spec(topic)
        schema = Schema.of(spec)
        if spec.registry is not None:
            schema = await self._add_registered_versions(schema, topic, spec, cluster)

        stored = read_what_is_known(SchemaStatus, status_of(topic).get("schema") or {})
        loss = find_lost_versions(spec, stored) if stored and is_enforced(spec) else None
        if loss is not None:
            raise UserError(loss.reason, f"the schema of {key_of(topic)} is refused: {loss.message}")

        try:
            schema, unreadable = await asyncio.to_thread(_compile_versions, schema)
        except ValueError as error:
            raise UserError(Reason.SCHEMA_INVALID, f"the schema of {key_of(topic)} is invalid: {error}") from error
        if unreadable:
            self._report_unreadable(topic, unreadable)
        return schema

    async def _add_registered_versions(
        self, schema: Schema, topic: Body, spec: TopicSchema, cluster: Cluster
    ) -> Schema:
        """Complete a Topic's schema with the versions of its values and keys that the registry contains."""
        name = name_in_kafka(topic)
        subject = spec.subject_for(name)
        async with self.open_registry(cluster) as registry:
            client = registry.make_client(topic["metadata"]["namespace"])
            current, versions = await find_current_version(client, subject, spec)
            keys = await client.read_subject(f"{name}-key") if spec.key_framing is Framing.CONFLUENT else []
        if current is None:
            why = f"subject {subject} doesn't have the schema of {key_of(topic)}: see its condition SchemaReady"
            raise WaitingError(Reason.SCHEMA_NOT_REGISTERED, why)

        earlier = await asyncio.to_thread(lambda: [apply_options(registered.version, spec) for registered in versions])
        versions_by_id = {version.id: version for version in (*earlier, current)}
        return replace(
            schema,
            definition=current.text.definition,
            imports=current.text.imports,
            schema_id=current.id,
            versions=tuple(versions_by_id.values()),
            key_versions=tuple(registered.version for registered in keys),
            registry=cluster.spec.schema_registry.url.rstrip("/") if cluster.spec.schema_registry else None,
        )

    def _report_unreadable(self, topic: Body, unreadable: Mapping[str, str]) -> None:
        from sluice.engine.runtime.conditions import parse_without_spec  # late: it imports this module through Context

        name, why = next(iter(unreadable.items()))
        message = (
            f"Sluice can't use {join_some(list(unreadable))} of this topic's schema, so replays treat the affected "
            f"records as having an unknown schema id; {name} {why}"
        )
        self._context.events.publish(parse_without_spec(topic), "Warning", "SchemaVersionsUnreadable", message)

    async def find_versions(
        self, topic: Body, cluster: Cluster, texts: Sequence[SchemaText], *, of_keys: bool = False
    ) -> list[SchemaVersion | None]:
        """For each text of another registry, the version in this Topic's subject of values or keys, or None."""
        spec = _read_spec(topic)
        name = name_in_kafka(topic)
        subject = f"{name}-key" if of_keys else spec.subject_for(name)
        async with self.open_registry(cluster) as registry:
            client = registry.make_client(topic["metadata"]["namespace"])
            return [
                await client.find_version(
                    subject, SchemaText(format=t.format, definition=t.definition, imports=t.imports)
                )
                for t in texts
            ]

    async def _read_access(self, cluster: Cluster) -> RegistryAccess:
        spec = cluster.spec.schema_registry
        if spec is None:
            why = f"{cluster.key} has no spec.schemaRegistry: ask its owner to set it, or list schema.versions instead"
            raise WaitingError(Reason.REGISTRY_UNREACHABLE, why)
        if spec.secret_name is None:
            return RegistryAccess(spec.url)
        secret = await self._context.kube.get("v1", "Secret", cluster.namespace, spec.secret_name)
        try:
            if secret is None:
                raise ValueError("doesn't exist: create it")
            return _make_access(spec.url, secret.get("data") or {})
        except ValueError as error:
            why = f"Secret {cluster.namespace}/{spec.secret_name}, for the schema registry, {error}"
            raise WaitingError(Reason.REGISTRY_UNREACHABLE, why) from None


def _make_access(url: str, data: Mapping[str, str]) -> RegistryAccess:
    names = ("username", "password", "token", "ca.crt", "tls.crt", "tls.key")
    values = [b64decode(data.get(name, "")).decode(errors="replace").strip("\r\n") or None for name in names]
    user, password, token, ca, certificate, key = values
    if not any(values) or bool(user) != bool(password) or bool(certificate) != bool(key) or (token and user):
        raise ValueError("needs either username and password, or token, or tls.crt and tls.key, or only ca.crt")
    basic = user and "Basic " + b64encode(f"{user}:{password}".encode()).decode()
    return RegistryAccess(url, f"Bearer {token}" if token else basic, ca, certificate, key)


def _read_spec(topic: Body) -> TopicSchema:
    try:
        return TopicSchema.model_validate(topic["spec"]["schema"])
    except ValidationError as error:
        why = "; ".join(problems(error, within="spec.schema"))
        raise UserError(Reason.SCHEMA_INVALID, f"the schema of {key_of(topic)} can't be read: {why}") from error


def _compile_versions(schema: Schema) -> tuple[Schema, dict[str, str]]:
    """Add Protobuf's descriptors, and drop the versions that can't be read. Raises ValueError for the current one.

    Also returns why each version was dropped, by the version's name.
    """

    def compile_text(text: SchemaText) -> SchemaText:
        return replace(text, descriptors=getattr(compile_schema(text), "descriptors", None))

    versions = []
    unreadable = {}
    for version in schema.versions:
        if version.text.format != schema.format:
            unreadable[name_version(version)] = f"has the format {version.text.format} instead of {schema.format}"
            continue
        try:
            versions.append(replace(version, text=compile_text(version.text)))
        except ValueError as error:
            unreadable[name_version(version)] = f"can't be compiled: {error}"
    return replace(schema, descriptors=compile_text(schema.text).descriptors, versions=tuple(versions)), unreadable
