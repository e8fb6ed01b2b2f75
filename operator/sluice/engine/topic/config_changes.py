"""Config changes of topics: apply them, wait until brokers show them, and name refused or ignored keys."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Final

from sluice.api.reasons import Reason
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import SETTING_REFUSED, KafkaError, KafkaRefusedError
from sluice.plan.topic.config_changes import describe_ignored_keys, has_config_value, select_retention, split_changes
from sluice.plan.topic.config_validation import describe_corrections

Changes = Mapping[str, Mapping[str, str | None]]
"""Values to set by key, for each topic; None resets a key to the cluster's default."""
Errors = dict[str, KafkaError]
ATTEMPTS: Final = 50
PAUSE_SECONDS: Final = 0.1


class ConfigRefusedError(KafkaRefusedError):
    """Keys that Kafka refuses, or accepts and ignores, while the others are applied."""

    keeps_measurements = True

    def __init__(
        self,
        reason: Reason,
        cause: str,
        *,
        refused: Iterable[str] = (),
        ignored: Iterable[str] = (),
        is_rest_applied: bool = False,
    ) -> None:
        super().__init__(reason, f"{cause} The rest of spec.config is applied." if is_rest_applied else cause)
        self._cause = cause
        self.refused = frozenset(refused)
        self.ignored = frozenset(ignored)

    def add_problem(self, problem: str) -> ConfigRefusedError:
        """A copy of this error whose message also names another problem of the same topic."""
        message = f"{self._cause.rstrip('.')}. In addition, {problem}"
        return ConfigRefusedError(self.reason, message, refused=self.refused, ignored=self.ignored)


async def apply_config_changes(admin: KafkaAdmin, changes: Changes) -> Errors:
    """Change the configuration of topics; returns what failed by topic."""
    answers = await admin.alter_topic_configs(changes)
    errors = {name: error for name, error in answers.items() if error is not None}
    refused = {name: changes[name] for name, error in errors.items() if error.code in SETTING_REFUSED}
    errors |= await _apply_in_parts(admin, refused, errors)
    return errors | await _find_ignored(admin, {name: keys for name, keys in changes.items() if name not in errors})


async def find_refused_retentions(admin: KafkaAdmin, changes: Changes) -> set[str]:
    """The topics whose new retention Kafka would refuse, with their other changes and alone. Nothing is changed."""
    refused = {name for name, keys in changes.items() if select_retention(keys)}
    for select in (dict, select_retention):
        answers = await admin.alter_topic_configs({name: select(changes[name]) for name in refused}, validate_only=True)
        refused = {name for name, error in answers.items() if isinstance(error, KafkaRefusedError)}
    return refused


async def _apply_in_parts(admin: KafkaAdmin, changes: Changes, errors: Errors) -> Errors:
    """Retry refused config changes in independent parts: Kafka accepts a topic's changes all or nothing."""
    failed: dict[str, list[tuple[Mapping[str, str | None], KafkaError]]] = {name: [] for name in changes}
    parts_by_topic = {}
    for name, settings in changes.items():
        parts = split_changes(settings)
        if len(parts) == 1:  # Kafka has refused exactly this already
            failed[name].append((settings, errors[name]))
        else:
            parts_by_topic[name] = parts

    # Each request contains the next part of every topic.
    most_parts = max(map(len, parts_by_topic.values()), default=0)
    for turn in range(most_parts):
        batch = {name: parts[turn] for name, parts in parts_by_topic.items() if turn < len(parts)}
        answers = await admin.alter_topic_configs(batch)
        for name, error in answers.items():
            if error is not None:
                failed[name].append((batch[name], error))
    return {name: _join_refusals(changes[name], failures) for name, failures in failed.items() if failures}


def _join_refusals(
    changes: Mapping[str, str | None], failed: list[tuple[Mapping[str, str | None], KafkaError]]
) -> KafkaError:
    """The error of a topic, from those of its parts."""
    for _, error in failed:
        if error.code not in SETTING_REFUSED:
            return error
    refused = {key: value for part, _ in failed for key, value in part.items()}
    error_text = " ".join(dict.fromkeys(error.message for _, error in failed))
    cause = f"{error_text}{describe_corrections(refused, error_text)}"
    return ConfigRefusedError(Reason.KAFKA_REFUSED, cause, refused=refused, is_rest_applied=len(refused) < len(changes))


async def _find_ignored(admin: KafkaAdmin, changes: Changes) -> Errors:
    """Errors for the topics whose config changes Kafka has accepted, but not made."""
    current: dict[str, dict[str, str | None]] = {}

    async def find_unaware(topics: Sequence[str]) -> Sequence[str]:
        configs = (await admin.each_topic_config({name: list(changes[name]) for name in topics})).found
        for name, values in configs.items():  # other topics were deleted meanwhile, or can't be seen
            differing = [key for key, to in changes[name].items() if not has_config_value(to, values.get(key))]
            current[name] = {key: values[key].value for key in differing}
        return [name for name in configs if current[name]]

    return {
        name: ConfigRefusedError(
            Reason.CONFIG_IGNORED, describe_ignored_keys(name, current[name]), ignored=current[name]
        )
        for name in await await_brokers(list(changes), find_unaware)
    }


async def await_brokers(
    topics: Sequence[str], find_unaware: Callable[[Sequence[str]], Awaitable[Sequence[str]]]
) -> Sequence[str]:
    """Poll for up to five seconds until brokers show the changes of ``topics``; returns the topics that they don't.

    ``find_unaware`` asks brokers about some topics, and returns those whose change isn't visible yet.
    """
    for attempt in range(ATTEMPTS):
        if not topics:
            break
        if attempt:
            await asyncio.sleep(min(PAUSE_SECONDS, 0.005 * 2.0**attempt))  # they often know after a few milliseconds
        topics = await find_unaware(topics)
    return topics
