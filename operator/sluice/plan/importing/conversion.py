"""The parts that all imports share: the result with its report, and Kubernetes names for Kafka names."""

import hashlib
import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.base import API_VERSION, describe_problem
from sluice.api.objects import KINDS
from sluice.api.topic import UNCLEAN_ELECTION
from sluice.plan.archive.internal_topics import INTERNAL_TOPICS

_OBJECT_NAME: Final = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")
_LONGEST: Final = 253
_SHORT: Final = 64
"""Longest Kafka name that a manifest can take from ``metadata.name``; a longer one is set in the spec."""
_DIGEST: Final = 8
NAMED_BY: Final = {kind: KINDS[kind].name_field for kind in ("Topic", "User", "ConsumerGroup")}
"""For each kind that is imported, the field of its spec with the name in Kafka, where that isn't the object's own."""
_MIN_ISR: Final = "min.insync.replicas"
_OF_STRIMZI: Final = ("__strimzi_", "__strimzi-")
"""Prefixes of the topics of Strimzi's canary, and of the Topic Operator in its older releases."""


@dataclass(kw_only=True)
class Conversion:
    """The result of an import: the generated manifests, and report lines about everything else.

    Attributes:
        manifests: objects to apply.
        left_out: things that should have a manifest but can't, each with the reason.
        skipped: things that need no manifest: they are internal, or have an object already.
        undeclared: things that no kind of object declares.
        notes: differences between a manifest and its source.
        of_tenants: manifests whose names in Kafka belong to a tenant.
        ignored: parts of the input that weren't asked for.
        stops: things that worked for clients of the old cluster, and that the manifests don't provide.
        precautions: steps of a move without which clients would fail, although the manifests are complete.
        rejections: things to confirm or correct first, such as the reasons for which admission would reject a manifest.
    """

    manifests: list[dict[str, Any]] = field(default_factory=list)
    left_out: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    undeclared: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    of_tenants: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)
    stops: list[str] = field(default_factory=list)
    precautions: list[str] = field(default_factory=list)
    rejections: list[str] = field(default_factory=list)

    @property
    def is_complete(self) -> bool:
        """Whether the manifests contain everything, and can be applied as they are."""
        return not (self.left_out or self.stops or self.rejections)

    def add(self, name: str, manifest: Mapping[str, Any]) -> bool:
        """Add a manifest if its spec is valid. Otherwise report it as left out, under ``name``, and return False."""
        try:
            KINDS[manifest["kind"]].spec.model_validate(manifest["spec"])
        except ValidationError as error:
            first = error.errors()[0]
            place = ".".join(str(step) for step in first["loc"])
            self.left_out.append(f"{name}: spec.{place}: {describe_problem(error, first)}")
            return False
        self.manifests.append(dict(manifest))
        return True


def imported_manifest(
    kind: str, name: str, namespace: str, cluster: str, kafka_name: str, spec: Mapping[str, Any]
) -> dict[str, Any]:
    """Build the manifest of an object ``name`` that manages the topic, user or group ``kafka_name``."""
    named = {} if name == kafka_name and len(kafka_name) <= _SHORT else {NAMED_BY[kind]: kafka_name}
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"clusterRef": {"name": cluster}, **named, **spec},
    }


def explain_undeclarable(key: str, value: str, replicas: int) -> str | None:
    """The reason that the API server would refuse a configuration in a Topic with so many replicas, or None."""
    if key == UNCLEAN_ELECTION and value not in ("false", "False", "FALSE"):
        return "a Topic can only set it to false"
    if key == _MIN_ISR and not re.fullmatch(r"[1-9][0-9]{0,4}", value):
        return "set a whole number, at least 1"
    if key == _MIN_ISR and int(value) > replicas:
        return f"{value} is more than the topic's number of replicas"
    return None


def is_internal_topic(name: str) -> bool:
    """Whether brokers or their operator keep this topic for themselves, so that nobody needs a Topic for it."""
    return name in INTERNAL_TOPICS or name.startswith(_OF_STRIMZI)


def object_names(names: Iterable[str], taken: Collection[str] = ()) -> dict[str, str]:
    """A name in Kubernetes for each name in Kafka: the same where Kubernetes allows it, and no two alike.

    Names that are ``taken`` belong to other objects. A changed name that another one has, or would get too, ends with a
    part of the digest of the name in Kafka.
    """
    wanted = sorted(set(names))
    by_name = {name: name for name in wanted if is_object_name(name) and name not in taken}
    used = {*by_name.values(), *taken}
    sanitized = {name: _sanitize_name(name) for name in wanted if name not in by_name}
    counts = Counter(sanitized.values())
    for name, candidate in sanitized.items():
        if not candidate or candidate in used or counts[candidate] > 1:
            digest = hashlib.sha256(name.encode()).hexdigest()[:_DIGEST]
            candidate = f"{candidate[: _LONGEST - _DIGEST - 1].rstrip('.-')}-{digest}".lstrip("-")
        by_name[name] = candidate
    return by_name


def is_object_name(name: str) -> bool:
    """Whether Kubernetes allows it as the name of an object (RFC 1123)."""
    return len(name) <= _LONGEST and _OBJECT_NAME.fullmatch(name) is not None


def _sanitize_name(name: str) -> str:
    """The name in the characters that Kubernetes allows; empty if nothing is left."""
    parts = re.sub(r"[^a-z0-9.-]+", "-", name.lower())[:_LONGEST].split(".")
    return ".".join(part for part in (part.strip("-") for part in parts) if part)
