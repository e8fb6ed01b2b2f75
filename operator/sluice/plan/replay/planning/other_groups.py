"""The other consumer groups that a Redrive affects, because they get its records too."""

from collections.abc import Collection, Mapping, Sequence

from sluice.api.objects import ConsumerGroup
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.group.start_positions import group_id
from sluice.plan.text import name_items
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence


def find_other_groups(
    spec: ReplayJobSpec, topics_by_group: Mapping[str, Collection[str]], declared: Sequence[ConsumerGroup]
) -> list[ReplayWarning]:
    """A warning for each target of a Redrive that is also read by a group whose dead letters these aren't.

    ``topics_by_group`` has the topics in which each group has offsets in Kafka.
    """
    owners = {group_id(group) for group in declared if _has_dead_letters_in(group, spec.source.topic)}
    warnings = []
    for topic in spec.targets:
        readers = {name for name, topics in topics_by_group.items() if topic in topics}
        readers |= {group_id(group) for group in declared if topic in group.spec.topics}
        readers = {name for name in readers if not name.startswith(RESERVED_GROUPS)}
        # Without a ConsumerGroup that declares the dead letters, they are taken to be those of one of the readers.
        # Groups that share a dead-letter topic receive each other's dead letters, so at most one reader is expected.
        expected = 0 if owners and owners.isdisjoint(readers) else 1
        if len(readers) > expected:
            warnings.append(warn_of_other_groups(topic, sorted(readers)))
    return warnings


def _has_dead_letters_in(group: ConsumerGroup, topic: str) -> bool:
    return group.spec.dead_letters is not None and group.spec.dead_letters.topic == topic


@warning_sentence(WarningCode.OTHER_GROUPS_RECEIVE)
def warn_of_other_groups(topic: str, groups: Sequence[str]) -> str:
    """These groups read a target."""
    return (
        f"every consumer group of topic {topic} receives the redriven records, not only the group that failed to "
        f"process them. The topic is read by {name_items('group', groups)}"
    )


@warning_sentence(WarningCode.OTHER_GROUPS_RECEIVE)
def warn_of_unknown_groups(error: str) -> str:
    """Kafka doesn't tell which groups read the targets."""
    return (
        "every consumer group of the target topic receives the redriven records, not only the group that failed to "
        f"process them. Sluice can't list these groups: {error}"
    )
