"""The step that keeps the configuration of share groups in Kafka as their specs say."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.group import StartFrom
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.conditions import make_condition, write_fields
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group import share_groups
from sluice.plan.group.share_groups import (
    DEAD_LETTER_TOPIC,
    FIELDS,
    TOPIC_SWITCH,
    describe_config_change,
    plan_settings,
    share_group_settings,
)
from sluice.plan.group.start_positions import plan_start
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.read_only import describe_pending_changes

_APPLIED: Final = ConditionType.SHARE_SETTINGS_APPLIED


class ShareSettingsStep(GroupStep):
    """Sets the keys of a share group's configuration that its spec has, and removes those that it had."""

    fields = ("share_settings",)
    conditions = (_APPLIED,)

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the ConsumerGroup is a share group."""
        return group.spec.is_share

    async def run(self, scan: GroupScan) -> Reports:
        """Apply each share group's settings in Kafka, and report the condition ``ShareSettingsApplied``."""
        configs = await scan.admin.each_group_config({observed.id: list(FIELDS) for observed in scan.groups})
        lost = await _find_lost_dead_letters(scan)

        async def apply(observed: ObservedGroup) -> StepReport:
            error = configs.errors.get(observed.id)
            if error is not None:
                raise error
            return await self._apply(scan, observed, configs.found[observed.id], lost)

        return dict(zip((observed.key for observed in scan.groups), await call_each(scan.groups, apply), strict=True))

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Do nothing: a share group keeps its settings in Kafka, since its members still rely on them."""

    async def _apply(
        self, scan: GroupScan, observed: ObservedGroup, present: Mapping[str, ConfigValue], lost: Mapping[str, str]
    ) -> StepReport:
        """Apply one share group's settings, and report which of them Sluice owns afterwards.

        Sluice owns the settings that it has set, and removes them when they leave the spec. ``present`` is the group's
        configuration in Kafka. ``lost`` has the dead-letter topics that Kafka doesn't write to, each with the reason.
        """
        group = observed.group
        is_status_of_this_kafka = group.status.cluster_id == scan.cluster_id
        owned = set(group.status.share_settings or ()) if is_status_of_this_kafka else set()
        wanted = share_group_settings(group.spec, unstarted=_lacks_start_offset(scan, observed))
        plan = plan_settings(wanted, present, owned)
        problems = [(Reason.UNSUPPORTED, share_groups.describe_unknown_key(key)) for key in plan.unknown]
        letters = group.spec.dead_letters
        if letters is not None and DEAD_LETTER_TOPIC in present and letters.topic in lost:
            problems.append((Reason.DEAD_LETTERS_DROPPED, lost[letters.topic]))

        if scan.read_only and plan.changes:
            pending = [describe_config_change(key, value) for key, value in plan.changes.items()]
            problems.append((Reason.READ_ONLY, describe_pending_changes(pending)))
        elif not scan.read_only:
            refused = await self._change(scan, observed, plan.changes, owned | plan.owned) if plan.changes else {}
            problems += [(Reason.KAFKA_REFUSED, f"{FIELDS[key]} isn't applied: {why}") for key, why in refused.items()]
            # A refused change leaves it as it was whether Sluice owns that setting.
            owned_as_before = owned & refused.keys()
            owned_as_planned = set(plan.owned) - refused.keys()
            owned = owned_as_planned | owned_as_before
        return StepReport({"share_settings": sorted(owned) or None}, [_build_condition(problems)])

    async def _change(
        self, scan: GroupScan, observed: ObservedGroup, changes: Mapping[str, str | None], owned: Collection[str]
    ) -> dict[str, str]:
        """Apply the ``changes`` that Kafka accepts, and return Kafka's message for each rejected setting.

        Each setting is validated separately, so that one rejection doesn't stop the others. ``owned`` are the settings
        that Sluice has set or is about to set. They are recorded in the status, except for new ones that were rejected.
        """
        group = await read_fresh(self._context, observed.group)
        refused = {}
        for key, value in changes.items():
            try:
                await scan.admin.alter_group_config(observed.id, {key: value}, validate_only=True)
            except KafkaRefusedError as error:
                refused[key] = error.message
        accepted = {key: value for key, value in changes.items() if key not in refused}
        if accepted:
            # Written first: a key that Sluice has set and forgotten would never be removed.
            keys = sorted({*owned} - (refused.keys() - {*(group.status.share_settings or ())}))
            if keys != group.status.share_settings:
                await write_fields(self._context, group, {"shareSettings": keys, "clusterId": scan.cluster_id})
            await scan.admin.alter_group_config(observed.id, accepted)
        return refused


def _build_condition(problems: Sequence[tuple[Reason, str]]) -> Condition:
    if not problems:
        return make_condition(
            _APPLIED, True, Reason.APPLIED, "all settings from the spec are applied to the share group"
        )
    reason, _ = problems[0]
    return make_condition(_APPLIED, False, reason, "; ".join(message for _, message in problems))


def _lacks_start_offset(scan: GroupScan, observed: ObservedGroup) -> bool:
    """Whether the group is to start at the end of a partition in which Sluice couldn't set its start offset."""
    spec = observed.group.spec
    if spec.start_position.from_ is not StartFrom.LATEST:
        return False
    history = scan.read_history(observed)
    missing = any(name not in scan.topics for name in spec.topics) and not observed.committed
    return missing or bool(plan_start(spec, scan.topics, observed.committed, history).latest)


async def _find_lost_dead_letters(scan: GroupScan) -> dict[str, str]:
    """The groups' dead-letter topics that Kafka doesn't write to, each with the reason."""
    specs = [observed.group.spec for observed in scan.groups]
    names = {spec.dead_letters.topic for spec in specs if spec.dead_letters is not None}
    if not names:
        return {}
    admin = scan.admin
    features = await admin.describe_features()
    level = next((feature.level for feature in features if feature.name == share_groups.FEATURE), 0)
    configs = await admin.each_topic_config({name: [TOPIC_SWITCH] for name in names})
    try:
        prefix = await admin.describe_broker_value(share_groups.BROKER_PREFIX) or ""
    except KafkaRefusedError:  # an external cluster may keep its brokers' configuration to itself
        prefix = share_groups.DEFAULT_PREFIX

    lost = {}
    for name in names:
        switch = configs.found.get(name, {}).get(TOPIC_SWITCH)
        why = share_groups.explain_lost_dead_letters(name, level, switch, prefix)
        if why is not None:
            lost[name] = why
    for name, error in configs.errors.items():
        lost[name] = f"Sluice can't check whether Kafka writes the group's dead letters: {error.message}"
    return lost
