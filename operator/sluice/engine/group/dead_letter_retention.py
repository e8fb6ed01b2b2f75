"""The step that lengthens the retention of dead-letter topics, or reports that it is too short."""

from sluice.api.base import ConditionType
from sluice.api.objects import ConsumerGroup
from sluice.api.reasons import Reason
from sluice.api.topic import RETENTION_MS
from sluice.engine.group.step_interface import GroupScan, GroupStep
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.holds import own_settings_in
from sluice.engine.runtime.steps import Reports, StepReport
from sluice.plan.group import dead_letter_retention as retention
from sluice.plan.ownership import find_owners


class DeadLetterRetentionStep(GroupStep):
    """Keeps dead letters for a week. It never shortens a retention, and Topics only reset keys that they set."""

    conditions = (ConditionType.DEAD_LETTERS_KEPT,)
    unmeasured = Reason.DEAD_LETTERS_UNKNOWN, "Sluice can't check the retention of the dead-letter topic"

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has a dead-letter topic."""
        return group.spec.dead_letters is not None

    async def run(self, scan: GroupScan) -> Reports:
        """Compare each dead-letter topic with the group's topics. Groups may share it, so they take turns."""
        checked = [(group, group.spec.dead_letters.topic) for group in scan.resources if group.spec.dead_letters]
        names = sorted({name for group, letters in checked for name in (letters, *group.spec.topics)})
        if not names:
            return {}
        topics = (await scan.admin.each_topic(names)).found
        answers = await scan.admin.each_topic_config(dict.fromkeys(topics, retention.CONFIG_KEYS))
        own_settings = own_settings_in(self._context.index, scan.cluster.key)
        configs = {name: own_settings(topics[name], config) for name, config in answers.found.items()}
        lengthened: dict[str, float] = {}

        async def check(group: ConsumerGroup, letters: str) -> StepReport | Exception:
            if error := next(filter(None, map(answers.errors.get, (letters, *group.spec.topics))), None):
                return error
            if letters not in configs:  # DeadLettersWithinLimit reports that
                return StepReport()
            origins = [configs[name] for name in group.spec.topics if name in configs]
            needed = retention.find_needed_ms(group.spec.dead_letter_format, configs[letters], origins)
            present = lengthened.get(letters, retention.read_retention_ms(configs[letters]))
            condition = make_condition(self.conditions[0], True, Reason.KEPT)
            # A restored topic has a longer retention for a while, which must not be replaced.
            if present < needed and self._may_lengthen(scan, group):
                if max(present, retention.read_retention_ms(answers.found[letters])) < needed:
                    value = retention.format_retention(needed)
                    if error := (await scan.admin.alter_topic_configs({letters: {RETENTION_MS: value}})).get(letters):
                        return error
                    lengthened[letters] = needed
                    message = f"set {RETENTION_MS} of topic {letters} to {value}, so that dead letters stay for a week"
                    self._context.events.publish(group, "Normal", Reason.KEPT, message)
            elif present < needed:
                message = retention.describe_short_retention(letters, present, needed)
                condition = make_condition(self.conditions[0], False, Reason.DEAD_LETTERS_EXPIRE_EARLY, message)
            return StepReport(conditions=[condition])

        return {group.key: await check(group, letters) for group, letters in checked}

    def _may_lengthen(self, scan: GroupScan, group: ConsumerGroup) -> bool:
        """Whether a Topic in the group's namespace owns the dead-letter topic, and leaves its retention open."""
        name = group.spec.dead_letters.topic if group.spec.dead_letters else ""
        owner = find_owners(self._context.index.claiming(scan.cluster.key, "Topic", [name]), scan.cluster).get(name)
        if scan.read_only or owner is None or owner.namespace != group.namespace:
            return False
        topic = get_readable(self._context, owner)
        return topic is not None and topic.status.topic_id is not None and retention.leaves_retention_open(topic)
