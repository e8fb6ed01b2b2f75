"""The differences between a standby's Topic objects and the copied topics, which these objects adopt at a promotion."""

from collections.abc import Collection, Mapping

from sluice.api.topic import TopicSpec
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.text import format_count, join_some
from sluice.plan.topic.config_changes import config_changes


def warn_of_differing_topics(
    record: StandbyRecord, specs: Mapping[str, TopicSpec], overridden: Collection[str]
) -> list[str]:
    """A warning about the ``specs``, by topic name. A hold has ``overridden`` the settings of some topics."""
    found = [
        f"{name} ({', '.join(differences)})"
        for name, spec in sorted(specs.items())
        if (differences := _list_differences(record.topics[name], spec, is_overridden=name in overridden))
    ]
    message = (
        f"Topic objects here differ from the primary's topics: {join_some(found)}. After a promotion, such an object"
        " changes its topic or isn't ready. Use the same manifests in both regions"
    )
    return [message] if found else []


def _list_differences(topic: StandbyTopic, spec: TopicSpec, *, is_overridden: bool) -> list[str]:
    differences = []
    if spec.partitions not in (None, len(topic.fills)):
        differences.append(f"{format_count(spec.partitions or 0, 'partition')} instead of {len(topic.fills)}")
    if not is_overridden:
        present = {key: ConfigValue(value, overridden=True) for key, value in topic.config.items()}
        differences += [
            f"{key}={value} instead of {topic.config.get(key, 'the default')}"
            for key, value in config_changes(spec, (), present).items()
        ]
    return differences
