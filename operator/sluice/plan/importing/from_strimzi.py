"""Convert Strimzi's KafkaTopics and KafkaUsers to Topics and Users, and report what has no counterpart."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.body import Body
from sluice.api.choices import AuthenticationType
from sluice.api.containers import OWN_PREFIX
from sluice.api.topic import DEFAULT_PARTITIONS, DEFAULT_REPLICAS
from sluice.api.user import Operation, PatternType, ResourceType
from sluice.plan.importing.conversion import (
    Conversion,
    explain_undeclarable,
    imported_manifest,
    is_internal_topic,
    is_object_name,
)
from sluice.plan.importing.old_cluster import FULL_ACCESS, OldCluster, build_full_access, name_principal
from sluice.plan.importing.strimzi_fields import (
    PLACEHOLDER,
    RENDER_FIRST,
    Part,
    StrimziFields,
    UnconvertibleError,
    format_setting,
    read_fields,
)
from sluice.plan.importing.strimzi_objects import (
    CLUSTER_LABELS,
    SET_BY_KUBERNETES,
    STRIMZI_GROUPS,
    STRIMZI_KINDS,
    find_cluster_label,
    get_part,
    is_owner_mark,
    is_strimzi_mark,
    list_namespaces,
    list_objects,
    name_object,
)
from sluice.plan.ownership import name_in_kafka
from sluice.plan.text import join_some, name_items
from sluice.plan.topic.changes import is_reserved
from sluice.plan.topic.config_validation import find_faults
from sluice.plan.user.ineffective_acls import find_host_problem, name_problem, operations_problem, unchecked_operations
from sluice.versions import DEFAULT_KAFKA_VERSION

_PAUSED: Final = {
    "KafkaTopic": {"pause-reconciliation": "true", "managed": "false"},
    "KafkaUser": {"pause-reconciliation": "true"},
}
"""By kind, annotations of Strimzi's without their domain, and the values with which it leaves an object alone."""
_TOP_FIELDS: Final = frozenset({"apiVersion", "kind", "metadata", "spec", "status"})
_METADATA_FIELDS: Final = frozenset({"name", "namespace", "labels", "annotations", *SET_BY_KUBERNETES})
_LONGEST_LIFETIME_DAYS: Final = 240
_CERTIFICATE_DAYS: Final = 365
_AUTHENTICATION: Final = {
    "tls": AuthenticationType.TLS,
    "tls-external": AuthenticationType.EXTERNAL,
    "scram-sha-512": AuthenticationType.SCRAM_SHA_512,
}
_RESOURCES: Final = {found.value.lower(): found.value for found in ResourceType}
_PATTERNS: Final = {"literal": "Literal", "prefix": "Prefixed"}
_PERMISSIONS: Final = {"allow": "Allow", "deny": "Deny"}
_OPERATIONS: Final = {found.value.lower(): found.value for found in Operation}
QUOTAS: Final = ("producerByteRate", "consumerByteRate", "requestPercentage")
_ADVICE_BY_PATH: Final = {
    "spec.template": "If it copies the Secret to the client's namespace, create the User in that namespace instead",
    "spec.quotas.controllerMutationRate": "To restrict who creates or deletes topics, use the User's acls",
}


@dataclass
class _Draft:
    """The manifest converted from one object, with its lines for the report. ``called``: its name there."""

    called: str
    body: dict[str, Any] = field(default_factory=dict)
    left_out: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    """Objects with the same note share a line."""


def convert_strimzi(
    documents: Iterable[Any],
    cluster: str,
    namespace: str | None,
    strimzi_cluster: str | None = None,
    home: str | None = None,
) -> Conversion:
    """Convert the KafkaTopics and KafkaUsers among ``documents`` to manifests for a MessagingCluster.

    Args:
        documents: parsed YAML documents; lists, and kubectl's Lists, are flattened.
        cluster: name of the MessagingCluster.
        namespace: of the new objects; each keeps its own if None.
        strimzi_cluster: the only Kafka whose objects are converted.
        home: namespace of the MessagingCluster; that of each object if None.
    """
    conversion = Conversion()
    bodies = select_objects(documents, strimzi_cluster, conversion)
    if (namespace or home) and len(origins := list_namespaces(bodies)) > 1:
        moved = (f"are now in namespace {namespace} and ") if namespace else ""
        conversion.notes.append(
            f"the objects from namespaces {', '.join(origins)} {moved}all refer to the same cluster. If they belong to"
            " different Kafka clusters, convert each namespace separately"
        )
    convert_topics_and_users(bodies, cluster, namespace, home, None, conversion)
    return conversion


def convert_topics_and_users(
    bodies: Iterable[Body],
    cluster: str,
    namespace: str | None,
    home: str | None,
    old: OldCluster | None,
    conversion: Conversion,
) -> None:
    """Convert KafkaTopics and KafkaUsers, and add their manifests and report lines to ``conversion``.

    ``namespace`` is that of the new objects, which keep their own if it is None. ``home`` is the namespace of the
    MessagingCluster ``cluster``. ``old`` describes the Strimzi cluster if that is converted too, and is otherwise None.
    """
    drafts = []
    for body in bodies:
        try:
            draft = _draft_manifest(body, cluster, namespace, old)
        except UnconvertibleError as error:
            conversion.left_out.append(f"{name_object(body)}: {error}")
            continue
        if home is not None and home != draft.body["metadata"].get("namespace"):
            _refer_to(home, draft, is_allowed=old is not None)
        name = name_in_kafka(draft.body)
        if draft.body["kind"] != "Topic" or not is_reserved(name):
            drafts.append(draft)
        elif old is not None and name.startswith(OWN_PREFIX):
            conversion.stops.append(
                f"{draft.called}: topic {name} gets no Topic, and its clients may lose access, because names that"
                f" start with {OWN_PREFIX} are reserved for Sluice. First move them to a topic with another name"
            )
        elif is_internal_topic(name):
            conversion.skipped.append(f"{draft.called}: topic {name} is an internal topic")
        else:
            conversion.left_out.append(
                f"{draft.called}: topic {name} gets no Topic, because a Topic can't manage a topic whose name starts"
                f" with __ or {OWN_PREFIX}. Manage this topic with Kafka's own tools"
            )
    _add_drafts(drafts, conversion)


def _add_drafts(drafts: list[_Draft], conversion: Conversion) -> None:
    """Add manifests to a conversion. A note that several of them share is added once, with all their names."""
    noted: dict[str, list[str]] = {}
    for draft in _drop_duplicates(drafts, conversion):
        conversion.left_out += [f"{draft.called}: {line}" for line in draft.left_out]
        if conversion.add(draft.called, draft.body):
            for note in draft.notes:
                noted.setdefault(note, []).append(draft.called)
    conversion.notes += [f"{join_some(called)}: {note}" for note, called in noted.items()]


def _refer_to(home: str, draft: _Draft, *, is_allowed: bool) -> None:
    draft.body["spec"]["clusterRef"]["namespace"] = home
    namespace = draft.body["metadata"].get("namespace")
    if namespace is not None and not is_allowed:
        draft.notes.append(f"the cluster must list namespace {namespace} in spec.allowedNamespaces and spec.tenants")


def _drop_duplicates(drafts: Sequence[_Draft], conversion: Conversion) -> Iterator[_Draft]:
    """Yield the drafts without duplicates. Different manifests that share a name are all left out and reported.

    Each manifest *claims* two names: one in Kubernetes, and one in Kafka. Of equal manifests only the first is yielded,
    and it gets the report lines (``left_out``) of all copies.
    """
    drafts_by_claim: dict[tuple[str, ...], list[_Draft]] = {}
    for draft in drafts:
        for claim in _list_claims(draft.body):
            drafts_by_claim.setdefault(claim, []).append(draft)
    for draft in drafts:
        own_claims = _list_claims(draft.body)
        if contested := [
            claim for claim in own_claims if any(other.body != draft.body for other in drafts_by_claim[claim])
        ]:
            # The last item of a claim describes the name.
            conversion.left_out.append(
                f"{draft.called}: the input contains different objects with the {contested[0][-1]}. Remove all but"
                " one, or convert each environment separately"
            )
        elif drafts_by_claim[own_claims[0]][0] is draft:
            draft.left_out = list(
                dict.fromkeys(line for copy in drafts_by_claim[own_claims[0]] for line in copy.left_out)
            )
            yield draft


def _list_claims(body: Part) -> list[tuple[str, ...]]:
    kind, namespace = body["kind"], body["metadata"].get("namespace", "")
    home = body["spec"]["clusterRef"].get("namespace", namespace)
    return [(kind, namespace, f"name {body['metadata']['name']}"), (kind, home, f"name {name_in_kafka(body)} in Kafka")]


def _draft_manifest(body: Part, cluster: str, namespace: str | None, old: OldCluster | None) -> _Draft:
    """Convert one Strimzi object to a manifest, with notes and a list of the fields that weren't converted.

    Raises:
        UnconvertibleError: the object is malformed, or has no equivalent in Sluice.
    """
    metadata = read_fields(body.get("metadata"), "metadata")
    name, namespace = _check_object(body, metadata, namespace)
    draft = _Draft(name_object(body))
    fields = StrimziFields(body.get("spec"), "spec")
    kind, name_in_kafka, spec = _CONVERSIONS[body["kind"]](name, fields, draft, old)
    draft.left_out += [_explain_unread(part.locate(unread)) for part, unread in fields.list_unread()]
    draft.body = imported_manifest(kind, name, namespace, cluster, name_in_kafka, spec)
    if not namespace:
        del draft.body["metadata"]["namespace"]
    _copy_marks(metadata, _PAUSED[body["kind"]], draft)
    return draft


def _check_object(body: Part, metadata: Part, namespace: str | None) -> tuple[str, str]:
    """Check that an object is well-formed. Return its name, and the given ``namespace`` or else its own.

    Raises:
        UnconvertibleError: a field is misplaced, the name is missing or invalid, or a template wasn't rendered.
    """
    stray = [str(name) for name in body if name not in _TOP_FIELDS]
    stray += [f"metadata.{name}" for name in metadata if name not in _METADATA_FIELDS]
    if stray:
        raise UnconvertibleError(f"{name_items('field', stray, 'are')} in the wrong place: correct the indentation")
    if metadata.get("name") is None:
        raise UnconvertibleError("metadata.name is missing")
    name = _text(metadata["name"], "metadata.name")
    namespace = namespace or _text(metadata.get("namespace") or "", "metadata.namespace")
    if placeholder := PLACEHOLDER.search("\n".join(_list_texts([name, namespace, body.get("spec")]))):
        raise UnconvertibleError(f"it contains the placeholder {placeholder[0]}. {RENDER_FIRST}")
    if not is_object_name(name):
        raise UnconvertibleError(
            "Kubernetes doesn't allow this metadata.name: use only lowercase letters, digits, dots and hyphens"
        )
    return name, namespace


def _explain_unread(path: str) -> str:
    advice = _ADVICE_BY_PATH.get(path, "Check its spelling and indentation, and whether you still need it")
    return f"{path} has no equivalent in Sluice. {advice}"


def _copy_marks(metadata: Part, pausing: Mapping[str, str], draft: _Draft) -> None:
    """Copy the labels and annotations in ``metadata`` to the ``draft``, except those of Strimzi and deployment tools.

    If the object has one of the ``pausing`` annotations, the new object is paused too.
    """
    owners, is_paused = set(), False
    for part in ("labels", "annotations"):
        for mark, value in read_fields(metadata.get(part), f"metadata.{part}").items():
            if is_strimzi_mark(key := str(mark)):
                is_paused |= part == "annotations" and pausing.get(key.partition("/")[2]) == str(value).lower()
            elif is_owner_mark(key):
                owners.add(key)
            elif isinstance(value, str | None):
                draft.body["metadata"].setdefault(part, {})[key] = value or ""
            else:
                draft.left_out.append(f"the value of {key} in metadata.{part} isn't a string: put it in quotes")
    if owners:
        draft.notes.append(
            "these labels and annotations weren't copied, because deployment tools use them to track their own"
            f" objects: {', '.join(sorted(owners))}"
        )
    if is_paused:
        draft.body["metadata"].setdefault("annotations", {})[PAUSED_ANNOTATION] = "true"
        draft.notes.append("the new object is paused, because Strimzi doesn't currently reconcile the original")


def _convert_topic(
    name: str, fields: StrimziFields, draft: _Draft, old: OldCluster | None
) -> tuple[str, str, dict[str, Any]]:
    """Convert a KafkaTopic. Return the kind, the topic's name in Kafka, and the spec of the Topic.

    ``old`` is the topic's Strimzi cluster, if that is converted too. Notes for the report are added to ``draft``.
    """
    real = _text(fields.take("topicName", name), "topicName")
    spec: dict[str, Any] = {}
    for size, default in (("partitions", DEFAULT_PARTITIONS), ("replicas", DEFAULT_REPLICAS)):
        if (number := fields.take_number(size)) is not None:
            spec[size] = number
        elif old is not None:
            spec |= _convert_default_size(size, old.topic_defaults[size], default, draft)
        else:
            draft.notes.append(
                f"spec.{size} isn't set, so Sluice uses {default} for a new topic, whereas Strimzi uses the brokers'"
                " default. An existing topic keeps its current number"
            )
    config = _convert_topic_config(fields, spec.get("replicas", DEFAULT_REPLICAS), draft)
    # Faulty settings stay in the manifest: without a misspelt retention, a topic would get the default one.
    # With the cluster, the report has admission's own errors instead.
    if old is None:
        for fault in find_faults(config, DEFAULT_KAFKA_VERSION):
            subject = "the Topic" if fault.everywhere else "in a cluster that Sluice runs, the Topic"
            draft.notes.append(f"{subject} will be rejected until you correct spec.config: {fault.sentence}")
    if config:
        spec["config"] = config
    return "Topic", real, spec


def _convert_topic_config(fields: StrimziFields, replicas: int, draft: _Draft) -> dict[str, str]:
    """The settings that a Topic can declare. The others are reported in the ``draft``."""
    config = {}
    for key, value in read_fields(fields.take("config"), "spec.config").items():
        items = value if isinstance(value, list) else [value]
        if any(isinstance(item, Mapping | None) for item in items):
            draft.left_out.append(
                f"spec.config.{key} is empty or contains nested fields: set a single value, or remove the setting"
            )
            continue
        text = format_setting(value)
        if why := explain_undeclarable(key, text, replicas):
            draft.left_out.append(f"spec.config.{key} {text}: {why}")
        else:
            config[key] = text
    return config


def _convert_default_size(size: str, of_brokers: int, of_sluice: int, draft: _Draft) -> dict[str, int]:
    if of_brokers == of_sluice:
        return {}
    draft.notes.append(
        f"spec.{size} isn't set, so the Topic has the brokers' default of {of_brokers}. If the existing topic has"
        " another number, write that number"
    )
    return {size: of_brokers}


def _convert_user(
    name: str, fields: StrimziFields, draft: _Draft, old: OldCluster | None
) -> tuple[str, str, dict[str, Any]]:
    """Convert a KafkaUser. Return the kind, the user's name in Kafka, and the spec of the User.

    ``old`` is the user's Strimzi cluster, if that is converted too. Notes for the report are added to ``draft``.
    """
    authentication = fields.inside("authentication")
    strimzi_type = authentication.take("type")
    if strimzi_type is not None and str(strimzi_type) not in _AUTHENTICATION:
        raise UnconvertibleError(f"spec.authentication.type {strimzi_type} has no equivalent in Sluice")
    method = AuthenticationType.EXTERNAL if strimzi_type is None else _AUTHENTICATION[strimzi_type]
    spec: dict[str, Any] = {"authentication": method.value}
    if old is None:
        spec |= _convert_credentials(name, method, authentication, draft)
    else:
        spec |= _keep_credentials(name, method, authentication, draft, old)
    if old is not None and old.keeps_full_access(
        name_principal(name, strimzi_type), has_acls=fields.has("authorization")
    ):
        spec["acls"] = _allow_everything(fields, draft)
    elif acls := _convert_acls(fields.inside("authorization"), draft):
        spec["acls"] = acls
    elif strimzi_type is not None:
        draft.notes.append("the User has no ACLs, so it can do nothing in a cluster that Sluice runs")
    quotas = fields.inside("quotas")
    limits = dict(old.quotas) if old is not None else {}
    limits |= {quota: value for quota in QUOTAS if (value := quotas.take_number(quota)) is not None}
    if limits:
        spec["quotas"] = limits
    return "User", name, spec


def _convert_credentials(
    name: str, way: AuthenticationType, authentication: StrimziFields, draft: _Draft
) -> dict[str, Any]:
    """The fields of a User for which Sluice issues new credentials. ``way`` is its type of authentication.

    Notes for the report are added to ``draft``. They write NAME for the user's name, so that users can share a line.
    """
    if name_principal(name, authentication.peek("type")) != name:
        draft.notes.append(
            "the principal is User:NAME in a cluster that Sluice runs, but User:CN=NAME in a cluster that Strimzi"
            " runs. To manage the principal in Strimzi's cluster, set authentication: External and userName: CN=NAME"
        )
    if way is AuthenticationType.EXTERNAL:
        return {}
    if way is AuthenticationType.TLS:
        spec = _convert_validity(authentication, draft)
    else:
        spec = _convert_password(name, authentication, draft)
    draft.notes.append(
        f"clients find their credentials in the Secret NAME-{'client' if 'secretName' in spec else 'kafka'}, not in"
        " Strimzi's Secret. If they read sasl.jaas.config, user.p12 or user.password, set strimziKeys: true"
    )
    return spec


def _keep_credentials(
    name: str, way: AuthenticationType, authentication: StrimziFields, draft: _Draft, old: OldCluster
) -> dict[str, Any]:
    """The fields with which the credentials in Strimzi's Secrets remain valid.

    ``way`` is the User's type of authentication, and ``old`` is its Strimzi cluster. Report lines are added to
    ``draft``.
    """
    if not authentication.has("type"):
        draft.notes.append(
            "the User has no credentials, like the KafkaUser. If its client has a password, set authentication:"
            " SCRAM-SHA-512 and passwordSecretRef"
        )
    if way is AuthenticationType.EXTERNAL:
        return {}
    spec: dict[str, Any] = {"strimziKeys": True}
    if way is AuthenticationType.SCRAM_SHA_512:
        generated = {"passwordSecretRef": {"name": f"{old.secret_prefix}{name}", "key": "password"}}
        return spec | (_convert_password(name, authentication, draft) or generated)
    draft.left_out += [
        f"{authentication.locate(days)} isn't converted, because a scheduled rotation would end Strimzi's certificate."
        " Set keys.certificateLifetime when the client uses Sluice's Secret"
        for days in ("validityDays", "renewalDays")
        if authentication.take(days) is not None
    ]
    return spec


def _allow_everything(fields: StrimziFields, draft: _Draft) -> list[dict[str, Any]]:
    draft.notes.append(f"the old cluster allowed this user everything, so the User {FULL_ACCESS}")
    if fields.take("authorization") is not None:
        draft.left_out.append(
            "spec.authorization isn't converted, because Kafka doesn't check the ACLs of a super user. To restrict"
            " the user, replace the User's acls"
        )
    return build_full_access(has_credentials=True)


def _convert_acls(authorization: StrimziFields, draft: _Draft) -> list[dict[str, Any]]:
    if (how := authorization.take("type", "simple")) != "simple":
        raise UnconvertibleError(f"spec.authorization.type {how} has no equivalent in Sluice")
    return [acl for rule in authorization.each("acls") if (acl := _keep_effective(_convert_acl(rule), draft))]


def _convert_password(name: str, authentication: StrimziFields, draft: _Draft) -> dict[str, Any]:
    """The fields of a User whose KafkaUser takes its password from a Secret; empty if it doesn't."""
    if not authentication.has("password"):
        return {}
    reference = authentication.inside("password").inside("valueFrom").inside("secretKeyRef")
    source = {part: reference.take(part) for part in ("name", "key")}
    if not all(isinstance(value, str) and value for value in source.values()):
        raise UnconvertibleError(
            "spec.authentication.password needs valueFrom.secretKeyRef with name and key as strings"
        )
    if reference.take("optional"):
        draft.notes.append(
            "the User will wait until the Secret with its password exists, although the input marks this Secret as"
            " optional"
        )
    if source["name"] != f"{name}-kafka":
        return {"passwordSecretRef": source}
    draft.notes.append(
        "Sluice writes the client credentials to the Secret NAME-client, because the usual name NAME-kafka is taken by"
        " the Secret with the password"
    )
    return {"passwordSecretRef": source, "secretName": f"{name}-client"}


def _convert_validity(authentication: StrimziFields, draft: _Draft) -> dict[str, Any]:
    """Convert the lifetime of a KafkaUser's certificate to ``spec.keys``; empty if it isn't set or can't be converted.

    Strimzi renews a certificate ``renewalDays`` before it expires. Sluice replaces it after ``certificateLifetime``,
    and accepts the previous certificate for another ``maxOverlap``.
    """
    validity, renewal = map(authentication.take_number, ("validityDays", "renewalDays"))
    if validity is None and renewal is None:
        return {}
    if not (
        validity and renewal and 0 < validity - renewal <= _LONGEST_LIFETIME_DAYS and validity <= _CERTIFICATE_DAYS
    ):
        draft.left_out.append(
            "spec.authentication.validityDays and renewalDays can't be converted, because Sluice's certificates are"
            f" valid for {_CERTIFICATE_DAYS} days. To replace them earlier, set keys.certificateLifetime (at most"
            f" {_LONGEST_LIFETIME_DAYS}d)"
        )
        return {}
    return {"keys": {"certificateLifetime": f"{validity - renewal}d", "maxOverlap": f"{renewal}d"}}


_CONVERSIONS: Final = {"KafkaTopic": _convert_topic, "KafkaUser": _convert_user}


def _convert_acl(fields: StrimziFields) -> dict[str, Any]:
    """Convert one ACL rule of a KafkaUser to an entry of a User's ``spec.acls``, leaving out default values."""
    resource = fields.inside("resource")
    acl: dict[str, Any] = {"resource": _translate_word(_RESOURCES, resource.take("type"), "resource")}
    pattern = _translate_word(_PATTERNS, resource.take("patternType", "literal"), "pattern type")
    name = resource.take("name")
    if acl["resource"] != ResourceType.CLUSTER.value:
        if name is None:
            raise UnconvertibleError(f'an ACL on a {acl["resource"]} has no resource.name: set one, or "*" for all')
        acl["name"] = _text(name, "the name of an ACL's resource")
    if pattern != "Literal":
        acl["pattern"] = pattern
    if fields.has("operation") and fields.has("operations"):
        raise UnconvertibleError("an ACL has both operation and operations: list all of them in operations")
    single = fields.take("operation")
    operations = fields.take_list("operations") or ([] if single is None else [single])
    acl["operations"] = [_translate_word(_OPERATIONS, operation, "operation") for operation in operations]
    if _translate_word(_PERMISSIONS, fields.take("type", "allow"), "type") == "Deny":
        acl["permission"] = "Deny"
    if (host := fields.take("host", "*")) != "*":
        acl["host"] = _text(host, "the host of an ACL")
    return acl


def _keep_effective(acl: dict[str, Any], draft: _Draft) -> dict[str, Any] | None:
    """Drop an ACL's ineffective operations, which a User can't declare; None if the whole ACL is ineffective."""
    of, operations = (acl["resource"], acl.get("name")), acl["operations"]
    problem = name_problem(*of, acl.get("pattern", PatternType.LITERAL.value))
    problem = problem or find_host_problem(acl.get("host", "*"))
    useless = operations if problem is not None else unchecked_operations(acl["resource"], operations)
    if useless:
        draft.left_out.append(f"{problem or operations_problem(*of, operations)}")
    kept = [operation for operation in operations if operation not in useless]
    return {**acl, "operations": kept} if kept or not useless else None


def _translate_word(words: Mapping[str, str], value: Any, what: str) -> str:
    word = words.get(str(value).lower())
    if word is None:
        raise UnconvertibleError(f"an ACL has the {what} {value}, which has no equivalent in Sluice")
    return word


def _text(value: Any, what: str) -> str:
    if not isinstance(value, str):
        raise UnconvertibleError(f"{what} {value} isn't a string: put it in quotes")
    return value


def _list_texts(part: Any) -> Iterator[str]:
    if isinstance(part, str):
        yield part
    elif isinstance(part, Mapping | list):
        for inner in [*part, *part.values()] if isinstance(part, Mapping) else part:
            yield from _list_texts(inner)


def select_objects(documents: Iterable[Any], chosen: str | None, report: Conversion) -> list[Body]:
    """The KafkaTopics and KafkaUsers of the only Strimzi cluster, or of the ``chosen`` one. Others are reported."""
    bodies = []
    kafkas = []
    others = Counter[str]()
    for body in list_objects(documents):
        kind = str(body.get("kind") or "without a kind")
        group = str(body.get("apiVersion")).partition("/")[0]
        if kind in STRIMZI_KINDS and group in STRIMZI_GROUPS:
            bodies.append(body)
        elif kind.lower() in map(str.lower, STRIMZI_KINDS) or (group in STRIMZI_GROUPS and not body.get("kind")):
            report.left_out.append(
                f"{name_object(body)}: Sluice converts the kinds {' and '.join(STRIMZI_KINDS)} of"
                f" {' and '.join(STRIMZI_GROUPS)}, but this object has apiVersion {body.get('apiVersion') or '(none)'}"
            )
        else:
            others[kind] += 1
            if kind == "Kafka" and group in STRIMZI_GROUPS:
                report.notes += _describe_racks(body)
                kafkas.append(body)
    if others:
        report.ignored.append("other kinds: " + ", ".join(f"{kind} ({others[kind]})" for kind in sorted(others)))
    selected = _select_cluster(bodies, chosen, report) if bodies else []
    for kafka in kafkas:
        report.notes += _describe_missing_authorizer(kafka, selected)
    return selected


def _describe_missing_authorizer(kafka: Body, bodies: Iterable[Body]) -> Iterator[str]:
    """Notes if a Strimzi Kafka checks no ACLs, and some of these objects are its users."""
    owners = (None, str(get_part(kafka, "metadata").get("name")))
    users = [body for body in bodies if body["kind"] == "KafkaUser" and find_cluster_label(body) in owners]
    if users and not get_part(get_part(kafka, "spec"), "kafka").get("authorization"):
        yield (
            f"{name_object(kafka)} has no authorization, so it allows every user everything. A cluster that Sluice"
            " runs always checks ACLs: check that each User has the ACLs that its clients need"
        )
        yield from describe_rejected_users(users)


def describe_rejected_users(users: Iterable[Body]) -> Iterator[str]:
    """A line on the KafkaUsers that Strimzi rejects if their cluster has no authorizer. It includes all their names."""
    names = [name_object(user) for user in users if get_part(user, "spec").get("authorization") is not None]
    if names:
        yield (
            f"{', '.join(dict.fromkeys(names))}: Strimzi rejects a KafkaUser that has spec.authorization if the Kafka"
            " object has no authorizer. So its Secret may be missing, and a User that reads its password from that"
            " Secret would never be Ready. The User gets only the KafkaUser's ACLs, although the old cluster checks"
            " none. If no client uses the KafkaUser, remove it from the input. Otherwise, check that its Secret exists"
            " and that its ACLs are sufficient"
        )


def _describe_racks(kafka: Body) -> Iterator[str]:
    """A note if a Strimzi Kafka has racks. It isn't converted, and its successor would silently have none."""
    if key := get_part(get_part(get_part(kafka, "spec"), "kafka"), "rack").get("topologyKey"):
        yield (
            f"{name_object(kafka)} spreads its replicas over racks. To do the same in a cluster that Sluice runs, set"
            f" rackTopologyKey: {key} on each node pool, and list the values of that label in zones"
        )


def _select_cluster(bodies: list[Body], chosen: str | None, report: Conversion) -> list[Body]:
    """The objects whose label assigns them to the Strimzi cluster ``chosen``. The others are added to the ``report``.

    If ``chosen`` is None, all objects are returned, provided that they don't belong to several clusters.
    """
    clusters = Counter(filter(None, map(find_cluster_label, bodies)))
    names = ", ".join(sorted(clusters))
    if chosen is None and len(clusters) > 1:
        report.left_out.append(
            f"all objects: they belong to several Kafka clusters ({names}). Convert one at a time, for example with"
            f" --strimzi-cluster {min(clusters)}"
        )
        return []
    if chosen is None:
        return bodies
    if chosen not in clusters:
        then = f"set --strimzi-cluster to one of {names}" if clusters else "leave out --strimzi-cluster"
        report.left_out.append(f"all objects: none has the label {CLUSTER_LABELS[0]}={chosen}: {then}")
        return []
    if others := sorted(clusters.keys() - {chosen}):
        report.ignored.append("other Kafka clusters: " + ", ".join(f"{name} ({clusters[name]})" for name in others))
    report.left_out += [
        f"{name_object(body)}: it isn't assigned to a Kafka cluster: add the label {CLUSTER_LABELS[0]}"
        for body in bodies
        if find_cluster_label(body) is None
    ]
    return [body for body in bodies if find_cluster_label(body) == chosen]
