"""Pairs of features, and a subject that records which of them meet on one topic.

A feature is a kind, a mode of ReplayJob, or a top-level field of a Topic's or a ConsumerGroup's spec. Two features have
met when both applied to the same topic in Kafka at the same time.
"""

from collections import defaultdict
from functools import cache
from itertools import combinations

from pydantic import ValidationError

from harness.simulation.coverage.fields import find_spec_schema
from harness.simulation.kubernetes.values import matches_labels
from harness.simulation.subject import Subject
from sluice.api.objects import KINDS, Key, ready_condition

_KINDS_WITH_FIELDS = ("Topic", "ConsumerGroup")
_FINAL_PHASES = {
    "ReplayJob": ("Completed", "AlreadyCompleted", "Refused", "Failed", "Cancelled", "Undone"),
    "Erasure": ("Erased", "KeyNotFound", "WrittenAgain", "Refused", "NotErased"),
}


@cache
def list_features():
    """The names of all features, such as ``Erasure``, ``ReplayJob.mode=Rewind`` and ``Topic.delivery``."""
    modes = find_spec_schema("ReplayJob").properties["mode"].source["enum"]
    fields = [f"{kind}.{name}" for kind in _KINDS_WITH_FIELDS for name in find_spec_schema(kind).properties]
    return sorted([*KINDS, *(f"ReplayJob.mode={mode}" for mode in modes), *fields])


@cache
def list_pairs():
    """All pairs of different features, each as a sorted tuple."""
    return list(combinations(list_features(), 2))


def _list_set_fields(kind, spec):
    """The top-level fields that have a value other than their default."""
    try:
        return {f"{kind}.{name}" for name in KINDS[kind].spec.model_validate(spec).dump_non_defaults()}
    except ValidationError:  # the operator acts on no field of such an object
        return set()


def _list_own_features(body):
    kind, spec = body["kind"], body["spec"]
    if kind in _KINDS_WITH_FIELDS:
        return {kind, *_list_set_fields(kind, spec)}
    if kind == "DeletedTopic":
        return {kind, *_list_set_fields("Topic", spec["former"]["spec"])}
    return {kind, f"{kind}.mode={spec.get('mode', 'Copy')}"} if kind == "ReplayJob" else {kind}


def _has_ended(body):
    metadata, status = body["metadata"], body.get("status") or {}
    has_final_phase = status.get("phase") in _FINAL_PHASES.get(body["kind"], ())
    is_released = body["kind"] == "RetentionHold" and ready_condition(body).get("reason") in ("Released", "Expired")
    return "deletionTimestamp" in metadata or has_final_phase or is_released


def _covers(acl, name):
    if acl["resource"] != "Topic":
        return False
    return name.startswith(acl["name"]) if acl.get("pattern") == "Prefixed" else acl["name"] in (name, "*")


class PairRecorder(Subject):
    """``pairs`` has those of `list_pairs` that have met. Topics that Kafka doesn't have don't count."""

    name = "pair_recorder"

    def __init__(self, simulation):
        super().__init__(simulation)
        self.pairs = set()
        self._features = {}
        self._combinations = set()

    def prepare(self):
        self.simulation.kubernetes.watch(lambda *_: self._record(), set(KINDS))

    def notice_restore(self, backup_time, with_statuses):
        self._features.clear()  # generations go back

    def _record(self):
        by_topic = defaultdict(set)
        for kind in KINDS:
            for body in self.simulation.kubernetes.peek_all(kind):
                if not _has_ended(body):
                    for topic, features in self._list_effects(body):
                        by_topic[topic] |= features
        for features in set(map(frozenset, by_topic.values())) - self._combinations:
            self._combinations.add(features)
            self.pairs.update(combinations(sorted(features), 2))

    def _list_effects(self, body):
        """Each topic that an object applies to, with the features that it brings there."""
        kind, spec, version = body["kind"], body["spec"], (body["metadata"]["uid"], body["metadata"]["generation"])
        if version not in self._features:
            self._features[version] = _list_own_features(body)
        features = self._features[version]
        if (kafka := self._find_kafka(body, spec.get("clusterRef"))) is None:
            return []
        effects = [(kafka, name, features) for name in self._list_topic_names(body, kafka)]
        if kind == "ConsumerGroup":
            effects.append((kafka, spec.get("deadLetters", {}).get("topic"), {kind, f"{kind}.deadLetters"}))
        if kind == "ReplayJob":
            target = spec.get("target", {})
            names = [one.get("topic") for one in (target, *target.get("topics", ()))]
            names.append(spec.get("validation", {}).get("deadLetterTopic"))
            other = self._find_kafka(body, target.get("clusterRef", spec["clusterRef"]))
            effects += [(other, name, features) for name in names if other]
        return [(kafka.topics[name], features) for kafka, name, features in effects if name in kafka.topics]

    def _find_kafka(self, body, reference):
        """The Kafka of the cluster that an object refers to, or of the cluster that it is."""
        reference = reference or body["metadata"]
        key = Key("MessagingCluster", reference.get("namespace", body["metadata"]["namespace"]), reference["name"])
        cluster_id = self.simulation.get_status(key).get("clusterId")
        return next((kafka for kafka in self.simulation.kafkas if kafka.cluster_id == cluster_id), None)

    def _list_topic_names(self, body, kafka):
        spec = body["spec"]
        match body["kind"]:
            case "MessagingCluster":
                return list(kafka.topics)
            case "Topic" | "DeletedTopic":
                return [spec.get("topicName", body["metadata"]["name"])]
            case "ConsumerGroup" | "RetentionHold":
                return spec["topics"]
            case "Erasure":
                return [spec["topic"]]
            case "User":
                return [name for name in kafka.topics if any(_covers(acl, name) for acl in spec.get("acls", ()))]
            case "Archive":
                return self._list_archived(spec["topics"], kafka)
            case "ReplayJob":
                return self._list_replayed(body, kafka)
        raise NotImplementedError(f"which topics does a {body['kind']} apply to?")

    def _list_archived(self, chosen, kafka):
        names = [name for name in kafka.topics if chosen.get("all") or name.startswith((*chosen.get("prefixes", ()),))]
        if "selector" in chosen:
            for topic in self.simulation.kubernetes.peek_all("Topic"):
                if matches_labels(chosen["selector"], topic["metadata"].get("labels", {})):
                    names += self._list_topic_names(topic, kafka)
        return [*names, *chosen.get("names", ())]

    def _list_replayed(self, body, kafka):
        """The topics of a ReplayJob that are in its source's cluster."""
        spec = body["spec"]
        if rewind := spec.get("rewind"):
            group = kafka.groups.get(rewind["group"])
            named = [one["topic"] for one in rewind.get("topics", ())]
            if named or not group:
                return named
            return [topic for topic, _ in group.offsets]
        source, routes = spec["source"], spec.get("redrive", {}).get("topics", ())
        names = [one.get("topic") for one in (source, *source.get("topics", ()))]
        targets = [route.get("target", route["origin"]) for route in routes]
        return [*names, *targets, (body.get("status") or {}).get("sourceTopic")]
