"""Subjects in a registry: their references, their levels, and the Topic that may register in each."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from sluice.api.body import Body, status_of
from sluice.api.choices import SchemaFormat
from sluice.api.objects import Cluster, Key, key_of
from sluice.api.schema import Against, Compatibility, RegistryUse, SchemaStatus, TopicSchema
from sluice.plan.ownership import allows_namespace, name_in_kafka
from sluice.plan.schema.compatibility import hash_text, name_version
from sluice.plan.tenant.prefixes import Tenancy, TenantLimits
from sluice.plan.tenant.used_names import NameKind, UsedName
from sluice.schema.schema_comments import list_protobuf_imports, remove_json_comments
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion, make_text


def list_direct_imports(text: SchemaText) -> list[str]:
    """The names among ``text.imports`` that its definition itself refers to, in the order of their first use."""
    imports = dict(text.imports)
    if not imports:
        return []
    if text.format == SchemaFormat.PROTOBUF:
        from sluice.schema.protobuf_files import decode_file  # here, since few topics need Protobuf's library

        file = decode_file(text.definition)
        names: Iterable[str] = file.dependency if file else list_protobuf_imports(text.definition)
    else:
        try:
            parsed = json.loads(remove_json_comments(text.definition))
            names = list(_list_types(parsed, "") if text.format == SchemaFormat.AVRO else _list_files(parsed, imports))
        except ValueError, RecursionError:
            return []  # the registry says what is wrong
    return [name for name in dict.fromkeys(names) if imports.get(name, text.definition) != text.definition]


def _list_types(part: Any, namespace: str) -> Iterator[str]:
    """Yield each type name that a part of an Avro schema uses, both as written and within its ``namespace``."""
    if isinstance(part, str):
        yield from (part, f"{namespace}.{part}")
    elif isinstance(part, list):
        for item in part:
            yield from _list_types(item, namespace)
    elif isinstance(part, dict):
        if "fields" in part:
            namespace = str(part.get("name")).rpartition(".")[0] or part.get("namespace") or namespace
        yield from _list_types([part.get(key) for key in ("type", "fields", "items", "values")], namespace)


def _list_files(part: Any, names: Iterable[str]) -> Iterator[str]:
    """The files among ``names`` that a part of a JSON Schema refers to, at any depth."""
    if isinstance(part, list):
        for item in part:
            yield from _list_files(item, names)
    elif isinstance(part, dict):
        reference = part.get("$ref")
        if isinstance(reference, str):
            yield from _match_reference(reference, names)
        for item in part.values():
            yield from _list_files(item, names)


def _match_reference(reference: str, names: Iterable[str]) -> list[str]:
    """The file that has exactly the name in a ``$ref``, or else all files whose paths end with that name."""
    file = reference.partition("#")[0]
    if file in names:
        return [file]
    tail = "/" + re.sub(r"^(\.\.?/)+", "", file)
    return [name for name in names if f"/{name}".endswith(tail)]


def apply_options(version: SchemaVersion, spec: TopicSchema) -> SchemaVersion:
    """A registry's version with the Topic's options. One that lacks the Topic's message is read by its first.

    With ``message``, this compiles the version: the operator calls it in a thread.
    """
    message = None
    if spec.message is not None and version.text.format == SchemaFormat.PROTOBUF:
        from sluice.schema.protobuf import find_message_name

        message = find_message_name(version.text, spec.message)
    return replace(version, text=replace(version.text, message=message, checks_formats=spec.check_formats))


def choose_level(spec: TopicSchema) -> str | None:
    """The level that a registering Topic gives its subject; None leaves the level as it is."""
    if spec.compatibility is None or spec.registry is not RegistryUse.REGISTER:
        return None
    transitive = spec.against is Against.ALL and spec.compatibility is not Compatibility.NONE
    return spec.compatibility.upper() + ("_TRANSITIVE" if transitive else "")


def is_tighter(level: str, present: str | None) -> bool:
    """Whether a level demands all that the present one does. The registry's default (None) may demand anything."""

    def list_demands(name: str) -> set[str]:
        return set(name.replace("FULL", "BACKWARD_FORWARD").split("_")) - {"NONE"}

    return list_demands(level) >= list_demands(present or "FULL_TRANSITIVE")


def explain_lost_subject(
    spec: TopicSchema, subject: str, accepted: SchemaStatus, versions: Iterable[SchemaVersion]
) -> str | None:
    """The reason not to register in a subject that has lost the Topic's accepted version, or None."""
    confirmation = hash_text(make_text(spec))
    if accepted.subject != subject or spec.allow_unproven == confirmation or any(v.id == accepted.id for v in versions):
        return None
    return (
        f"subject {subject} no longer has {name_version(accepted)}. If the registry has lost its data, it will assign "
        "the same ids to other schemas, and existing records would be misread: restore the registry with its "
        f"original ids. To register anyway, set schema.allowUnproven: {confirmation!r}"
    )


def explain_foreign_subject(limits: TenantLimits | None, subject: str) -> str | None:
    """The reason that a namespace may not use a subject, or None."""
    name = UsedName(NameKind.SUBJECT, subject, "of spec.schema or one of its references")
    if limits is not None and subject.startswith(":"):
        return (
            f"{name} refers to a registry context, which the prefixes in spec.tenants don't cover: use a subject "
            "without a context"
        )
    return None if limits is None or limits.allows(name) else limits.explain_refusal(name)


def name_import_subject(limits: TenantLimits | None, name: str) -> str:
    """The subject of a new import: its name, as with Confluent's serializers, behind a tenant's prefix if needed."""
    name = re.sub(r"^(\.{0,2}/)+", "", name)
    return name if limits is None or name.startswith(limits.own) else limits.own[0] + name


def find_registering_topics(bodies: Iterable[Body], cluster: Cluster) -> dict[str, Key]:
    """The Topic that registers in each subject: the one that has done so before, else the oldest."""
    claims, tenancy = [], Tenancy(cluster)
    for body in bodies:
        schema, metadata = body["spec"].get("schema") or {}, body["metadata"]
        if schema.get("registry") != RegistryUse.REGISTER or not allows_namespace(cluster, metadata["namespace"]):
            continue
        subject = schema.get("subject") or f"{name_in_kafka(body)}-value"
        if tenancy.refusal(body) is None and not explain_foreign_subject(tenancy.of(metadata["namespace"]), subject):
            status = status_of(body).get("schema") or {}
            has_it = (status.get("subject"), status.get("registry")) == (subject, RegistryUse.REGISTER)
            claims.append((not has_it, metadata["creationTimestamp"], key_of(body), subject))
    # The best claim sorts lowest. In reverse order it comes last, and overwrites the others.
    return {subject: key for _, _, key, subject in sorted(claims, reverse=True)}
