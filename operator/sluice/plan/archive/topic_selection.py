"""The topics that an Archive selects, and those that it has to leave out."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import accumulate
from typing import Final, NamedTuple

from sluice.api.archive import ArchiveSpec
from sluice.api.body import Body, labels_of
from sluice.api.kubernetes import LabelSelector
from sluice.api.objects import Archive, Cluster, key_of
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.approval.topic_policy import TopicPolicy
from sluice.plan.archive.internal_topics import INTERNAL_TOPICS
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.ownership import allows_namespace, find_owners, name_in_kafka
from sluice.plan.text import format_count, join_some, name_items

SELECTOR_OPERATORS: Final = ("In", "NotIn", "Exists", "DoesNotExist")
_WAS_LEFT_OUT: Final = (
    "it was excluded from the archive at the time its Topic object was deleted. To archive it, apply a Topic that "
    "allows archiving"
)
_MOST_NAME_BYTES: Final = 500_000
"""Of the names in a status. Kubernetes stores objects of up to 1.5 MB."""


class PreviousSelection(NamedTuple):
    """Ids of the topics that were ``archived`` so far under the same ``spec.topics``, and of the ``others``."""

    archived: Collection[str] = ()
    others: Collection[str] = ()


_NO_PREVIOUS_SELECTION: Final = PreviousSelection()


@dataclass(frozen=True, kw_only=True)
class ArchiveSelection:
    """The ``names`` of the topics to archive by their ids, and by name the reason for each that is ``left_out``.

    Attributes:
        all_ids: those of all topics in Kafka.
        inherited: the topics that only a deleted Topic has selected.
        own: the names of Sluice's own topics.
        internal: the internal topics that ``all`` or a prefix matches.
        unmatched: a sentence on each part of ``spec.topics`` that matches no topic.
        unselected: the names of the topics that ``spec.topics`` doesn't match.
        unarchived_state: a sentence on the applications that keep their state in those topics.
        residency: by name, the regions that all policies of a topic allow.
    """

    names: Mapping[str, str]
    left_out: Mapping[str, str]
    all_ids: Collection[str] = ()
    inherited: Collection[str] = ()
    own: Collection[str] = ()
    internal: Sequence[str] = ()
    unmatched: Sequence[str] = ()
    unselected: Collection[str] = ()
    unarchived_state: str = ""
    residency: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @property
    def user_names(self) -> list[str]:
        """The names of the topics to archive, without Sluice's own."""
        return sorted(name for name in self.names.values() if name not in self.own)

    def list_for_status(self) -> dict[str, object]:
        """The fields of an Archive's status that count and name the topics."""
        names = self.user_names
        fitting = sum(size <= _MOST_NAME_BYTES for size in accumulate(len(name) + len('"",') for name in names))
        return {
            "topics": len(self.names),
            "topic_names": names[:fitting],
            "own_topics": sorted(name for name in self.names.values() if name in self.own),
            "internal_topics": list(self.internal),
        }

    def describe(self) -> str:
        """The message of an Archive that is ready."""
        count = len(self.user_names)
        message = f"Sluice is archiving {format_count(count, 'topic')}, plus {len(self.names) - count} of its own"
        if inherited := sorted(self.inherited):
            message += (
                f". It continues to archive {name_items('topic', inherited)} without a Topic object. To stop this,"
                " change spec.topics, or apply a Topic that the selector doesn't match"
            )
        return message

    def describe_lacks(self) -> str:
        """All that is selected in vain, and the state that isn't selected; empty if nothing is missing."""
        parts = list(self.unmatched)
        if self.left_out:
            parts.append(self._describe_left_out())
        if self.unarchived_state:
            parts.append(self.unarchived_state)
        if not self.user_names:
            remedy = "" if parts else ": create a topic, or correct spec.topics"
            parts.insert(0, f"only Sluice's own topics are being archived{remedy}")
        return "; ".join(parts)

    def leave_out(self, reasons: Mapping[str, str]) -> ArchiveSelection:
        """The selection without some more topics. ``reasons`` has a clause with the remedy, by name."""
        selected = set(self.names.values())
        return replace(
            self,
            names={topic_id: name for topic_id, name in self.names.items() if name not in reasons},
            left_out={**self.left_out, **{name: why for name, why in reasons.items() if name in selected}},
        )

    def _describe_left_out(self) -> str:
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
    so_far: PreviousSelection = _NO_PREVIOUS_SELECTION,
) -> ArchiveSelection:
    """Decide which of Kafka's topics an Archive copies, and why it leaves out others that its spec selects.

    ``topics`` are the cluster's Topic and DeletedTopic objects, whose labels the selector matches. For a topic with
    neither object, the previous decision (``so_far``) remains, because objects may be deleted or restored late while
    Kafka keeps running. ``own`` are the names of Sluice's own topics, which are always selected.
    """
    restricted = [policy for policy in policies if policy.residency]
    sorter = _TopicSorter(spec, _find_labels(cluster, in_kafka, topics), restricted, own, so_far)
    sorter.add_missing(in_kafka)
    for name, topic in in_kafka.items():
        sorter.add(name, topic)
    has_labelled = sorter.has_labelled or bool(sorter.inherited)
    return ArchiveSelection(
        names=sorter.names,
        left_out=sorter.left_out,
        all_ids={topic.id for topic in in_kafka.values()},
        inherited=sorter.inherited,
        own={*own, RECORD_TOPIC},
        internal=sorted(sorter.internal),
        unmatched=_describe_unmatched(spec, in_kafka.values(), has_labelled=has_labelled),
        unselected=in_kafka.keys() - sorter.names.values() - sorter.left_out.keys(),
        residency=_intersect_residencies(restricted),
    )


class _TopicSorter:
    """Sorts topics into the attributes of an `ArchiveSelection`. ``has_labelled``: the selector has matched a topic."""

    def __init__(
        self,
        spec: ArchiveSpec,
        labels: Mapping[str, Mapping[str, str]],
        policies: Iterable[TopicPolicy],
        own: Collection[str],
        so_far: PreviousSelection,
    ) -> None:
        self._wanted = spec.topics
        self._prefixes = tuple(spec.topics.prefixes)
        self._listed = _list_named_topics(spec)
        self._labels = labels
        self._own = frozenset(own)
        self._so_far = so_far
        self._forbidden: dict[str, str] = {}
        for policy in policies:
            if why := _explain_residency(spec, policy):
                self._forbidden[policy.topic] = why
        self.names: dict[str, str] = {}
        self.left_out: dict[str, str] = {}
        self.inherited: list[str] = []
        self.internal: list[str] = []
        self.has_labelled = False

    def add_missing(self, in_kafka: Collection[str]) -> None:
        """Leave out the topics that the spec lists by name, but that don't exist."""
        for name, path in self._listed.items():
            if name not in in_kafka and name not in self._own:
                self.left_out[name] = (
                    "the topic doesn't exist in Kafka, or Sluice has no permission to see it. Create the topic, or"
                    f" correct {path}"
                )

    def add(self, name: str, topic: TopicDescription) -> None:
        """Decide whether a topic that exists in Kafka is archived, left out or ignored, and record that in ``self``."""
        has_object = name in self._labels
        is_labelled = has_object and matches_labels(self._wanted.selector, self._labels[name])
        self.has_labelled |= is_labelled
        if _is_internal(topic):
            self._add_internal(name)
        elif is_labelled or name in self._listed or name in self._own or self._matches_all_or_prefix(name):
            self._add_selected(name, topic)
        # The topic's object is gone, and its labels with it, so a topic that was archived remains archived.
        elif not has_object and self._wanted.selector is not None and topic.id in self._so_far.archived:
            self.names[topic.id] = name
            self.inherited.append(name)

    def _matches_all_or_prefix(self, name: str) -> bool:
        return self._wanted.all or name.startswith(self._prefixes)

    def _add_internal(self, name: str) -> None:
        if name in self._listed:
            self.left_out[name] = f"it is an internal topic. Remove it from {self._listed[name]}"
        elif self._matches_all_or_prefix(name):
            self.internal.append(name)

    def _add_selected(self, name: str, topic: TopicDescription) -> None:
        # A name with two underscores never had a Topic: an earlier release has left it out as internal.
        may_have_lost_object = name not in self._labels and name not in self._own and not name.startswith("__")
        if name in self._forbidden:
            self.left_out[name] = self._forbidden[name]
        elif not topic.id:
            self.left_out[name] = "archiving requires topic ids, which need Kafka 2.8 or later"
        elif may_have_lost_object and topic.id in self._so_far.others:
            self.left_out[name] = _WAS_LEFT_OUT
        else:
            self.names[topic.id] = name


def _find_labels(
    cluster: Cluster, in_kafka: Mapping[str, TopicDescription], topics: Iterable[Body]
) -> dict[str, Mapping[str, str]]:
    """By name in Kafka, the labels of the Topic that manages a topic, or else those that its deleted Topic had."""
    bodies = [body for body in topics if allows_namespace(cluster, body["metadata"]["namespace"])]
    labels: dict[str, Mapping[str, str]] = {}
    for body in bodies:
        if body["kind"] != "DeletedTopic" or body["metadata"]["namespace"] != cluster.namespace:
            continue
        name = body["spec"]["topicName"]
        if name in in_kafka and in_kafka[name].id == body["spec"]["topicId"]:
            labels[name] = (body["spec"].get("former") or {}).get("labels") or {}
    owners = set(find_owners((body for body in bodies if body["kind"] == "Topic"), cluster).values())
    for body in bodies:
        if key_of(body) in owners:
            labels[name_in_kafka(body)] = labels_of(body)
    return labels


def _intersect_residencies(policies: Iterable[TopicPolicy]) -> dict[str, tuple[str, ...]]:
    """By topic, the regions that all of its policies allow."""
    allowed: dict[str, set[str]] = {}
    for policy in policies:
        regions = set(policy.residency)
        allowed[policy.topic] = allowed.get(policy.topic, regions) & regions
    return {topic: tuple(sorted(regions)) for topic, regions in allowed.items()}


def _list_named_topics(spec: ArchiveSpec) -> dict[str, str]:
    """The topics that a spec selects by name, each with the field that lists it."""
    connect_offsets = dict.fromkeys(spec.topics.connect_offsets or (), "spec.topics.connectOffsets")
    return dict.fromkeys(spec.topics.names, "spec.topics.names") | connect_offsets


def _is_internal(topic: TopicDescription) -> bool:
    return topic.internal or topic.name in INTERNAL_TOPICS or topic.name == OFFSET_MAP_TOPIC


def _describe_unmatched(spec: ArchiveSpec, in_kafka: Iterable[TopicDescription], *, has_labelled: bool) -> list[str]:
    names, sentences = [topic.name for topic in in_kafka if not _is_internal(topic)], []
    if unused := [prefix for prefix in spec.topics.prefixes if not any(name.startswith(prefix) for name in names)]:
        quoted = join_some([f'"{prefix}"' for prefix in sorted(unused)])
        sentences.append(
            f"no topic that can be archived starts with {quoted}. Create such a topic, or correct spec.topics.prefixes"
        )
    if spec.topics.selector is not None and not has_labelled:
        sentences.append(
            "spec.topics.selector doesn't match any Topic object whose topic exists in this Kafka cluster. Label the"
            " Topics, or correct the selector"
        )
    return sentences


def may_have_records(archive: Archive, topic: str, labels: Mapping[str, str], since_ms: int | None) -> bool:
    """Whether an Archive selects a topic, and has a restore point that is at least as late as ``since_ms``."""
    wanted, point = archive.spec.topics, archive.status.restore_point
    is_named = topic in _list_named_topics(archive.spec) or topic.startswith(tuple(wanted.prefixes))
    is_selected = wanted.all or is_named or matches_labels(wanted.selector, labels)
    is_left_out = topic in INTERNAL_TOPICS or topic in archive.status.left_out_for_at_most
    if not is_selected or point is None or is_left_out:
        return False
    return point.timestamp() * 1000 >= (since_ms or 0)


def matches_labels(selector: LabelSelector | None, labels: Mapping[str, str]) -> bool:
    """Whether labels fit a selector, as in Kubernetes: an empty one matches all, and None nothing."""
    if selector is None or any(labels.get(key) != value for key, value in selector.match_labels.items()):
        return False
    for rule in selector.match_expressions:
        tests_key = rule.operator in ("Exists", "DoesNotExist")
        is_found = rule.key in labels if tests_key else labels.get(rule.key) in rule.values
        must_be_found = rule.operator in ("In", "Exists")
        if is_found != must_be_found:
            return False
    return True


def _explain_residency(spec: ArchiveSpec, policy: TopicPolicy) -> str:
    if not policy.residency:
        return ""
    if not spec.regions:
        return (
            "its Topic sets spec.residency, but the bucket's regions are unknown. List them in the Archive's"
            " spec.regions"
        )
    if outside := sorted(set(spec.regions) - set(policy.residency)):
        return (
            f"its Topic's spec.residency doesn't allow {', '.join(outside)}. Archive the topic to a bucket in an"
            " allowed region"
        )
    return ""
