"""The topics that an Archive selects, and those that it has to leave out."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from sluice.api.archive import ArchiveSpec
from sluice.api.kubernetes import LabelSelector
from sluice.api.objects import Archive, Body, Cluster, key_of
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.ownership import allows_namespace, find_owners, name_in_kafka
from sluice.plan.text import join_some
from sluice.plan.topic_policy import TopicPolicy

SELECTOR_OPERATORS: Final = ("In", "NotIn", "Exists", "DoesNotExist")
_WAS_LEFT_OUT: Final = "it was left out when its Topic was deleted. To archive it, apply a Topic that allows that"


class FormerSelection(NamedTuple):
    """Ids of the topics that were ``archived`` so far under the same ``spec.topics``, and of the ``others``."""

    archived: Collection[str] = ()
    others: Collection[str] = ()


_NO_FORMER: Final = FormerSelection()


@dataclass(frozen=True)
class ArchiveSelection:
    """The ``names`` of the topics to archive by their ids, and by name the reason for each that is ``left_out``.

    ``all_ids`` are those of all topics in Kafka. ``inherited`` names those that only a former Topic has selected.
    """

    names: Mapping[str, str]
    left_out: Mapping[str, str]
    all_ids: Collection[str] = ()
    inherited: Collection[str] = ()

    def leave_out(self, reasons: Mapping[str, str]) -> ArchiveSelection:
        """The selection without some more topics. ``reasons`` has a clause with the remedy, by name."""
        selected = set(self.names.values())
        return replace(
            self,
            names={topic_id: name for topic_id, name in self.names.items() if name not in reasons},
            left_out={**self.left_out, **{name: why for name, why in reasons.items() if name in selected}},
        )

    def describe_left_out(self) -> str:
        """The topics that are left out, with at most three different reasons."""
        by_reason: dict[str, list[str]] = {}
        for name, why in sorted(self.left_out.items()):
            by_reason.setdefault(why, []).append(name)
        parts = [f"{join_some(names)}: {why}" for why, names in by_reason.items()]
        rest = [name for names in list(by_reason.values())[3:] for name in names]
        return "Sluice doesn't archive " + "; ".join(parts[:3]) + (f"; and {join_some(rest)}" if rest else "")


def select_topics(
    spec: ArchiveSpec,
    cluster: Cluster,
    in_kafka: Mapping[str, TopicDescription],
    topics: Iterable[Body],
    policies: Iterable[TopicPolicy],
    own: Collection[str],
    so_far: FormerSelection = _NO_FORMER,
) -> ArchiveSelection:
    """Select among Kafka's topics. ``own`` are the names of Sluice's journal.

    ``topics`` are the cluster's Topics and DeletedTopics: a deleted Topic's labels still count. A
    topic that has neither stays as it was ``so_far``, since objects may go, or come back late, while Kafka runs.
    """
    wanted = spec.topics
    bodies = [body for body in topics if allows_namespace(cluster, body["metadata"]["namespace"])]
    declared: dict[str, Body] = {}
    for body in bodies:
        if body["kind"] == "DeletedTopic" and body["metadata"]["namespace"] == cluster.namespace:
            name, former = body["spec"]["topicName"], body["spec"].get("former") or {}
            if name in in_kafka and in_kafka[name].id == body["spec"]["topicId"]:
                declared[name] = {"metadata": former}
    owners = set(find_owners((body for body in bodies if body["kind"] == "Topic"), cluster).values())
    declared |= {name_in_kafka(body): body for body in bodies if key_of(body) in owners}
    forbidden = {policy.topic: why for policy in policies if (why := _explain_residency(spec, policy))}
    named, prefixes = {*wanted.names, *own}, tuple(wanted.prefixes)
    names, inherited = {}, []
    left_out = dict.fromkeys(
        set(wanted.names) - in_kafka.keys() - set(own),
        "Kafka has no such topic, or hides it from Sluice. Create it, or correct spec.topics.names",
    )
    for name, topic in in_kafka.items():
        its = declared.get(name)
        is_labelled = its is not None and matches_labels(wanted.selector, its["metadata"].get("labels") or {})
        if topic.internal or name.startswith("__") or name == PROBE_TOPIC:
            if name in named:
                left_out[name] = "it is an internal topic. Remove it from spec.topics.names"
        elif wanted.all or is_labelled or name in named or name.startswith(prefixes):
            if why := forbidden.get(name) or ("" if topic.id else "topics have ids only since Kafka 2.8"):
                left_out[name] = why
            elif its is None and topic.id in so_far.others and name not in own:
                left_out[name] = _WAS_LEFT_OUT
            else:
                names[topic.id] = name
        elif its is None and wanted.selector is not None and topic.id in so_far.archived:
            names[topic.id] = name
            inherited.append(name)
    return ArchiveSelection(names, left_out, [topic.id for topic in in_kafka.values()], inherited)


def may_have_records(archive: Archive, topic: str, labels: Mapping[str, str], since_ms: int | None) -> bool:
    """Whether an Archive selects a topic, and has a restore point that is at least as late as ``since_ms``."""
    wanted, point = archive.spec.topics, archive.status.restore_point
    is_named = topic in wanted.names or topic.startswith(tuple(wanted.prefixes))
    is_selected = wanted.all or is_named or matches_labels(wanted.selector, labels)
    if not is_selected or point is None or topic in archive.status.left_out_for_at_most:
        return False
    return point.timestamp() * 1000 >= (since_ms or 0)


def matches_labels(selector: LabelSelector | None, labels: Mapping[str, str]) -> bool:
    """Whether labels fit a selector, as in Kubernetes: an empty one matches all, and None nothing."""
    if selector is None or any(labels.get(key) != value for key, value in selector.match_labels.items()):
        return False
    return all(
        (rule.key in labels if rule.operator in ("Exists", "DoesNotExist") else labels.get(rule.key) in rule.values)
        == (rule.operator in ("In", "Exists"))
        for rule in selector.match_expressions
    )


def _explain_residency(spec: ArchiveSpec, policy: TopicPolicy) -> str:
    if not policy.residency:
        return ""
    if not spec.regions:
        return "its Topic has spec.residency. Set the bucket's regions in spec.regions"
    if outside := sorted(set(spec.regions) - set(policy.residency)):
        return f"its Topic's spec.residency doesn't allow {', '.join(outside)}. Archive it in a bucket elsewhere"
    return ""
