"""The ACL that blocks writes to a topic in its deletion window, and the settings that keep all of its records.

A window shares nothing with a hold, so neither undoes the other: a hold empties ``cleanup.policy`` and denies
``Delete`` and ``AlterConfigs``, a window lifts the limits and denies ``Write``.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.deleted_topic import DeletedTopicStatus
from sluice.api.former_setting import FormerSetting
from sluice.api.objects import DeletedTopic
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.plan.hold.deny_acls import has_acls_on_resources, topic_deny_acls
from sluice.plan.kafka_types import AclBinding, ConfigValue
from sluice.plan.replay.ledger_key import run_of_user
from sluice.plan.topic.config_changes import has_config_value
from sluice.plan.topic.record_lifetime import MIN_LAG, policies_in
from sluice.plan.user.acl_lockout import SETTING

_LARGEST: Final = 2**63 - 1
NO_DELETION: Final = {RETENTION_MS: "-1", RETENTION_BYTES: "-1"}
_NO_COMPACTION: Final = dict.fromkeys(("min.compaction.lag.ms", "max.compaction.lag.ms"), str(_LARGEST))
KEYS: Final = (CLEANUP_POLICY, *NO_DELETION, *_NO_COMPACTION)
"""The topic settings that decisions about a deletion window need."""
_PROPAGATION: Final = timedelta(minutes=1)
"""Time in which brokers learn of a new window's ACL."""
_MS: Final = timedelta(milliseconds=1)

Config = Mapping[str, ConfigValue]


@dataclass(frozen=True)
class WindowAcls:
    """The cluster's ACLs that matter to deletion windows; ``refused`` says why Sluice can't create any there."""

    acls: Collection[AclBinding] = ()
    external: bool = False
    refused: str = ""


def deny_write_acl(name: str) -> AclBinding:
    """The ACL that denies Write on a topic to all users, and so stops its producers."""
    (rule,) = topic_deny_acls(name, ["Write"])
    return rule


def explain_unstopped_producers(name: str, rules: WindowAcls) -> str:
    """The reason that the ACL that stops a topic's producers can't be created; empty if it can."""
    if rules.refused or not rules.external:
        return rules.refused
    lasting = [acl for acl in rules.acls if run_of_user(acl.principal.removeprefix("User:")) is None]
    if has_acls_on_resources([deny_write_acl(name)], lasting):
        return ""
    return f"the topic has no ACLs, and the first ACL would lock out its consumers if {SETTING} is true there"


def remember_settings(
    window: DeletedTopic, config: Config, own: Config, rules: WindowAcls, now: datetime
) -> DeletedTopicStatus:
    """Return the status that records what a window is about to change in Kafka: the Deny ACL and the settings.

    An ACL that exists already belongs to somebody else, and remains after the window.

    ``config`` is the topic's configuration in Kafka, and ``own`` is the same without Sluice's temporary overrides. If
    ``config`` still has the raised retention of an earlier restore, the retention counts as paused for that much
    longer.
    """
    status = window.status
    name = window.spec.topic_name
    may_deny = not explain_unstopped_producers(name, rules) and deny_write_acl(name) not in rules.acls
    denies = status.denies_writes or may_deny
    remembered = {setting.name for setting in status.settings}
    new = {}
    for key in _lifted_limits(window, own).keys() - remembered:
        new[key] = FormerSetting(name=key, value=own[key].value or "", overridden=own[key].overridden)
    paused_at = status.retention_paused_at
    if new and paused_at is None:
        paused_at = now
    if RETENTION_MS in new and config[RETENTION_MS].value != own[RETENTION_MS].value:
        raised_by_ms = int(config[RETENTION_MS].value or 0) - int(new[RETENTION_MS].value)
        paused_at = now - raised_by_ms * _MS
    settings = sorted([*status.settings, *new.values()], key=lambda setting: setting.name)
    return status.model_copy(update={"denies_writes": denies, "settings": settings, "retention_paused_at": paused_at})


def keep_all_settings(window: DeletedTopic, config: Config, own: Config) -> dict[str, str]:
    """The topic settings to change so that Kafka removes no record during the deletion window."""
    return {
        key: value for key, value in _lifted_limits(window, own).items() if not has_config_value(value, config[key])
    }


def is_undone(window: DeletedTopic, config: Config, rules: WindowAcls, now: datetime) -> bool:
    """Whether Kafka lacks the ACL or a setting of a window that was in place: the topic may be in use again."""
    status, name = window.status, window.spec.topic_name
    if status.stopped_at is None or now - status.stopped_at < _PROPAGATION:
        return False
    is_allowed = (
        status.denies_writes and deny_write_acl(name) not in rules.acls and not explain_unstopped_producers(name, rules)
    )
    return is_allowed or any(setting.name in keep_all_settings(window, config, config) for setting in status.settings)


def may_lose_records(window: DeletedTopic, config: Config) -> bool:
    """Whether Kafka may remove records by ``config``, although the window has been in place and keeps all records."""
    if window.status.until is None or window.spec.at_most is not None or CLEANUP_POLICY not in config:
        return False
    policies = policies_in(config[CLEANUP_POLICY].value)
    limits = [*NO_DELETION] if "delete" in policies else []
    if "compact" in policies:
        limits.append(MIN_LAG)
    return any(key in config and not is_lifted(key, config) for key in limits)


def is_lifted(key: str, config: Config) -> bool:
    """Whether the topic setting ``key`` has the unlimited value that a deletion window gives it."""
    value = (NO_DELETION | _NO_COMPACTION).get(key)
    return value is not None and has_config_value(value, config.get(key))


def _lifted_limits(window: DeletedTopic, own: Config) -> dict[str, str]:
    """Return the settings, with unlimited values, that stop Kafka from deleting or compacting the topic's records.

    The cleanup policy in ``own``, the topic's own configuration, decides which settings are needed. Those that the
    window has already changed are always included. The result is empty if ``atMost`` guarantees deletion.
    """
    if window.spec.at_most is not None:
        return {}
    policy = own[CLEANUP_POLICY].value if CLEANUP_POLICY in own else None
    keys = {setting.name for setting in window.status.settings}
    if policy != "compact":
        keys.update(NO_DELETION)
    if policy != "delete":
        keys.update(_NO_COMPACTION)
    return {key: value for key, value in (NO_DELETION | _NO_COMPACTION).items() if key in keys and key in own}
