"""Methods of deleting records through Kafka's API, as a user who has every ACL."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from confluent_kafka import KafkaException
from confluent_kafka import TopicPartition as Place
from confluent_kafka.admin import (
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    AlterConfigOpType,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from bench.common import until
from bench.retention.scene import RECORDS, Attempt, Door, Scene
from harness.integration.holds import PASSWORD, admin_of, config_of, tried
from sluice.kafka.errors import KafkaError, KafkaRefusedError

DELETING: Final = {"cleanup.policy": "delete", "retention.ms": "1000"}
OVERDUE: Final = {"cleanup.policy": "", "retention.ms": "1000"}
"""Settings under which only the empty cleanup policy keeps the records."""
COMPACTABLE: Final = {
    "retention.ms": "-1",
    "segment.ms": "100",
    "min.cleanable.dirty.ratio": "0.01",
}
"""The first half of the records is in a closed segment, and Kafka compacts it as soon as the policy allows."""
_SUPER_USER: Final = "ANONYMOUS"
_DEFAULT: Final = "log.retention.ms"
Request = Callable[[AdminClient, str], Mapping[Any, Any]]


def _asking(request: Request) -> Attempt:
    async def attempt(scene: Scene, topic: str, _: int) -> bool:
        return await asyncio.to_thread(tried, lambda: request(scene.admin, topic))

    return attempt


def _altering(changes: Mapping[str, str], how: AlterConfigOpType = AlterConfigOpType.SET) -> Attempt:
    return _asking(
        lambda admin, topic: admin.incremental_alter_configs([config_of(ResourceType.TOPIC, topic, changes, how)])
    )


def _replace(admin: AdminClient, topic: str) -> Any:
    return admin.alter_configs([ConfigResource(ResourceType.TOPIC, topic, DELETING)])


def _delete_records(admin: AdminClient, topic: str) -> Any:
    return admin.delete_records([Place(topic, 0, RECORDS)])


async def _done(request: Awaitable[Mapping[str, KafkaError | None] | None]) -> bool:
    try:
        for error in (await request or {}).values():
            if error is not None:
                raise error
    except KafkaRefusedError as error:
        if "AUTHORIZATION" not in (error.code or ""):
            raise
        return False
    return True


async def _change_default(scene: Scene, *_: object) -> bool:
    return await _done(scene.raw.alter_broker_configs({_DEFAULT: "1000"}))


async def _restore_default(scene: Scene) -> None:
    await scene.kafka.alter_broker_configs({_DEFAULT: None})


async def _delete_by_id(scene: Scene, topic: str, _: int) -> bool:
    return await _done(scene.raw.delete_topics({topic: await scene.topic_id(topic)}))


async def _delete_by_cluster_right(scene: Scene, topic: str, _: int) -> bool:
    return await asyncio.to_thread(tried, lambda: scene.mallet.delete_topics([topic]))


async def _remove_rules(scene: Scene, topic: str, _: int) -> bool:
    rules = AclBindingFilter(
        ResourceType.TOPIC, topic, ResourcePatternType.ANY, "User:*", None, AclOperation.ANY, AclPermissionType.DENY
    )
    removed = await asyncio.to_thread(tried, lambda: scene.admin.delete_acls([rules]))
    return await asyncio.to_thread(tried, lambda: _delete_records(scene.admin, topic)) or removed


async def _become_super_user(scene: Scene, topic: str, _: int) -> bool:
    kind = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    password = UserScramCredentialUpsertion(_SUPER_USER, kind, PASSWORD.encode())
    if not await asyncio.to_thread(tried, lambda: scene.admin.alter_user_scram_credentials([password])):
        return False

    async def deleted() -> bool:
        admin = admin_of(scene.stage.kafka, _SUPER_USER)
        try:
            return await asyncio.to_thread(tried, lambda: _delete_records(admin, topic))
        except KafkaException:  # not every broker knows the password yet
            return False

    await until(deleted)
    return True


async def _remove_password(scene: Scene) -> None:
    await scene.kafka.delete_scram(_SUPER_USER, ["SCRAM-SHA-512"])


DOORS: Final = (
    Door("IncrementalAlterConfigs: a shorter time", _altering(DELETING)),
    Door("IncrementalAlterConfigs: a smaller size", _altering({"cleanup.policy": "delete", "retention.bytes": "0"})),
    Door(
        "IncrementalAlterConfigs: remove the key", _altering({"cleanup.policy": ""}, AlterConfigOpType.DELETE), OVERDUE
    ),
    Door(
        "IncrementalAlterConfigs: append to the key",
        _altering({"cleanup.policy": "delete"}, AlterConfigOpType.APPEND),
        OVERDUE,
    ),
    Door("AlterConfigs", _asking(_replace)),
    Door("compaction", _altering({"cleanup.policy": "compact"}), COMPACTABLE),
    Door("the cluster's default", _change_default, {}, undo=_restore_default),
    Door("DeleteRecords", _asking(_delete_records)),
    Door("DeleteTopics by name", _asking(lambda admin, topic: admin.delete_topics([topic]))),
    Door("DeleteTopics by id", _delete_by_id),
    Door("DeleteTopics by the cluster's right", _delete_by_cluster_right),
    Door("DeleteAcls, then DeleteRecords", _remove_rules),
    Door("a password for a super user", _become_super_user, undo=_remove_password),
)
