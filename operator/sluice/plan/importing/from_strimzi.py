"""Strimzi's KafkaTopics and KafkaUsers as ours. What has no counterpart is named."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.topic import DEFAULT_REPLICAS
from sluice.api.user import AuthenticationType, Operation, PatternType, ResourceType
from sluice.plan.importing.conversion import Conversion, manifest, undeclarable
from sluice.plan.topic.changes import is_reserved
from sluice.plan.user.acl_names import name_problem
from sluice.plan.user.acl_operations import operations_problem, unchecked

Part = Mapping[str, Any]
_GROUP: Final = "kafka.strimzi.io/"
_PAUSED: Final = "strimzi.io/pause-reconciliation"
_MANAGED: Final = "strimzi.io/managed"
_CLUSTER: Final = "strimzi.io/cluster"
"""Label with the name of the Kafka that an object is for."""
_OTHERS: Final = ("strimzi.io/", "kubectl.kubernetes.io/", "kubernetes.io/")
"""Prefixes of labels and annotations that mean nothing to Sluice."""
_AUTHENTICATION: Final = {
    "tls": AuthenticationType.TLS,
    "tls-external": AuthenticationType.EXTERNAL,
    "scram-sha-512": AuthenticationType.SCRAM_SHA_512,
}
_RESOURCES: Final = {found.value.lower(): found.value for found in ResourceType}
_PATTERNS: Final = {"literal": "Literal", "prefix": "Prefixed"}
_PERMISSIONS: Final = {"allow": "Allow", "deny": "Deny"}
_OPERATIONS: Final = {found.value.lower(): found.value for found in Operation}
_QUOTAS: Final = ("producerByteRate", "consumerByteRate", "requestPercentage")


class _UnconvertibleError(Exception):
    """An object without a counterpart; the message gives the reason."""


def convert(documents: Iterable[Any], cluster: str, namespace: str | None) -> Conversion:
    """Manifests for a MessagingCluster.

    Args:
        documents: manifests as YAML has them; Lists of kubectl are taken apart.
        cluster: name of the MessagingCluster.
        namespace: of the new objects; each keeps its own if None.
    """
    conversion, bodies = Conversion(), list(_objects(documents))
    labels = [(body.get("metadata") or {}).get("labels") or {} for body in bodies]
    if len(clusters := sorted({str(mapping[_CLUSTER]) for mapping in labels if _CLUSTER in mapping})) > 1:
        conversion.left_out.append(
            f"all objects: they are for several Kafka clusters ({', '.join(clusters)}). Convert one cluster at a time: "
            f"kubectl get kafkatopics,kafkausers -l {_CLUSTER}={clusters[0]} -o yaml"
        )
        return conversion
    for body in bodies:
        metadata = body.get("metadata") or {}
        kind, name = str(body.get("kind")), str(metadata.get("name"))
        called = f"{kind} {name}"
        if not str(body.get("apiVersion")).startswith(_GROUP) or kind not in _CONVERSIONS:
            conversion.left_out.append(f"{called}: only Strimzi's KafkaTopics and KafkaUsers have a counterpart")
            continue
        rest = _Rest(body.get("spec") or {})
        try:
            ours, real, spec = _CONVERSIONS[kind](name, rest, conversion)
        except _UnconvertibleError as error:
            conversion.left_out.append(f"{called}: {error}")
            continue
        if ours == "Topic" and is_reserved(real):
            conversion.skipped.append(f"{called}: reserved for Kafka or Sluice")
            continue
        conversion.left_out += [f"{called}: spec.{path} has no counterpart" for path in rest.paths()]
        mapping = manifest(ours, name, namespace or metadata.get("namespace") or "", cluster, real, spec)
        if not mapping["metadata"]["namespace"]:
            del mapping["metadata"]["namespace"]
        for part in ("labels", "annotations"):
            if kept := {key: value for key, value in (metadata.get(part) or {}).items() if not _is_others(key)}:
                mapping["metadata"][part] = kept
        annotations = metadata.get("annotations") or {}
        if str(annotations.get(_PAUSED)).lower() == "true" or str(annotations.get(_MANAGED)).lower() == "false":
            mapping["metadata"].setdefault("annotations", {})[PAUSED_ANNOTATION] = "true"
            conversion.notes.append(f"{called}: Strimzi doesn't reconcile it now, so the new object is paused")
        conversion.add(called, mapping)
    return conversion


class _Rest:
    """Fields of a spec that nobody has taken yet."""

    def __init__(self, part: Part, path: str = "") -> None:
        self._part = dict(part)
        self._path = path
        self._inner: list[_Rest] = []

    def take(self, name: str, default: Any = None) -> Any:
        """The value of a field."""
        value = self._part.pop(name, None)
        return default if value is None else value

    def inside(self, name: str) -> _Rest:
        """A field that has fields."""
        return self._with(self.take(name, {}), name)

    def each(self, name: str) -> list[_Rest]:
        """The entries of a field that is a list."""
        return [self._with(entry, f"{name}.{number}") for number, entry in enumerate(self.take(name, []))]

    def _with(self, part: Any, name: str) -> _Rest:
        if not isinstance(part, Mapping):
            raise _UnconvertibleError(f"spec.{self._path}{name} isn't an object with fields")
        self._inner.append(_Rest(part, f"{self._path}{name}."))
        return self._inner[-1]

    def paths(self) -> list[str]:
        """Paths of the fields that haven't been taken."""
        return [f"{self._path}{name}" for name in self._part] + [path for one in self._inner for path in one.paths()]


def _topic(name: str, rest: _Rest, made: Conversion) -> tuple[str, str, dict[str, Any]]:
    real = _text(rest.take("topicName", name), "topicName")
    size = {field: rest.take(field) for field in ("partitions", "replicas")}
    spec = {field: value for field, value in size.items() if value is not None}
    replicas = size["replicas"] if isinstance(size["replicas"], int) else DEFAULT_REPLICAS
    config = {}
    for key, value in rest.take("config", {}).items():
        text = _config_value(value)
        if (why := undeclarable(key, text, replicas)) is None:
            config[key] = text
        else:
            made.left_out.append(f"KafkaTopic {name}: spec.config.{key} {text}: {why}")
    if config:
        spec["config"] = config
    return "Topic", real, spec


def _user(name: str, rest: _Rest, made: Conversion) -> tuple[str, str, dict[str, Any]]:
    authentication = rest.inside("authentication")
    type_ = authentication.take("type")
    if type_ is not None and type_ not in _AUTHENTICATION:
        raise _UnconvertibleError(f"spec.authentication.type {type_} has no counterpart")
    way = AuthenticationType.EXTERNAL if type_ is None else _AUTHENTICATION[type_]
    if way is AuthenticationType.TLS or type_ == "tls-external":
        made.notes.append(
            f"KafkaUser {name}: in a Kafka that Sluice runs, its principal is User:{name}. In the Kafka that Strimzi "
            f"runs, it is User:CN={name}: to manage that one, set authentication: External and userName: CN={name}"
        )
    spec: dict[str, Any] = {"authentication": way.value}
    authorization = rest.inside("authorization")
    if (how := authorization.take("type", "simple")) != "simple":
        raise _UnconvertibleError(f"spec.authorization.type {how} has no counterpart")
    if acls := [acl for rule in authorization.each("acls") if (acl := _effective(_acl(rule), name, made))]:
        spec["acls"] = acls
    quotas = rest.inside("quotas")
    if limits := {field: value for field in _QUOTAS if (value := quotas.take(field)) is not None}:
        spec["quotas"] = limits
    return "User", name, spec


_CONVERSIONS: Final = {"KafkaTopic": _topic, "KafkaUser": _user}


def _acl(rest: _Rest) -> dict[str, Any]:
    resource = rest.inside("resource")
    acl: dict[str, Any] = {"resource": _word(_RESOURCES, resource.take("type"), "resource")}
    pattern = _word(_PATTERNS, resource.take("patternType", "literal"), "pattern type")
    if (name := resource.take("name")) is not None and acl["resource"] != ResourceType.CLUSTER.value:
        acl["name"] = _text(name, "the name of an ACL's resource")
    if pattern != "Literal":
        acl["pattern"] = pattern
    single = rest.take("operation")
    operations = rest.take("operations", [] if single is None else [single])
    acl["operations"] = [_word(_OPERATIONS, operation, "operation") for operation in operations]
    if _word(_PERMISSIONS, rest.take("type", "allow"), "type") == "Deny":
        acl["permission"] = "Deny"
    if (host := rest.take("host", "*")) != "*":
        acl["host"] = host
    return acl


def _effective(acl: dict[str, Any], user: str, made: Conversion) -> dict[str, Any] | None:
    """An ACL without what has no effect, which a User can't have; None if nothing is left."""
    of, operations = (acl["resource"], acl.get("name")), acl["operations"]
    problem = name_problem(*of, acl.get("pattern", PatternType.LITERAL.value))
    useless = operations if problem is not None else unchecked(acl["resource"], operations)
    if useless:
        made.left_out.append(f"KafkaUser {user}: {problem or operations_problem(*of, operations)}")
    kept = [operation for operation in operations if operation not in useless]
    return {**acl, "operations": kept} if kept or not useless else None


def _word(words: Mapping[str, str], said: Any, what: str) -> str:
    word = words.get(str(said).lower())
    if word is None:
        raise _UnconvertibleError(f"an ACL has the {what} {said}, which has no counterpart")
    return word


def _text(value: Any, what: str) -> str:
    if not isinstance(value, str):
        raise _UnconvertibleError(f"{what} {value} isn't text: put it in quotes")
    return value


def _config_value(value: Any) -> str:
    """A configuration value as Kafka writes it."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float) and value.is_integer():  # such as 6.048e+8
        return str(int(value))
    if isinstance(value, Sequence) and not isinstance(value, str):
        return ",".join(map(_config_value, value))
    return str(value)


def _is_others(key: str) -> bool:
    return any(key.startswith(prefix) or f".{prefix}" in key for prefix in _OTHERS)


def _objects(documents: Iterable[Any]) -> Iterator[Part]:
    for document in documents:
        if not isinstance(document, Mapping):
            continue
        if isinstance(items := document.get("items"), Sequence) and str(document.get("kind")).endswith("List"):
            yield from _objects(items)
        else:
            yield document
