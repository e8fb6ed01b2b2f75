"""The stand-in for Strimzi's Topic Operator and User Operator, which share the Entity Operator's pod."""

import asyncio
import secrets
from collections.abc import Mapping, Sequence
from typing import Final

from harness.scenarios.kubectl import Body, Kubectl
from harness.strimzi.certificates import RsaCredentials, issue_to_user
from harness.strimzi.strimzi_node import format_jaas_config
from harness.strimzi.strimzi_objects import (
    ENTITY_OPERATOR,
    GROUP,
    OF_CLUSTER,
    get_annotation,
    is_paused,
    patch_object,
    render_metadata,
    render_secret,
    report_condition,
)
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding, NewTopic

_FINALIZER: Final = "strimzi.io/topic-operator"
_RESOURCES: Final = {"topic": "Topic", "group": "Group", "transactionalId": "TransactionalId", "cluster": "Cluster"}


class EntityOperatorStandIn:
    """Makes Kafka and the users' Secrets match the KafkaTopics and KafkaUsers, even if the Kafka object is paused."""

    def __init__(
        self, space: Kubectl, super_user: ConnectionSettings, clients_ca: RsaCredentials, *, has_authorizer: bool
    ) -> None:
        self._space = space
        self._super_user = super_user
        self._clients_ca = clients_ca
        self._has_authorizer = has_authorizer

    def reconcile(self) -> None:
        """Reconcile every topic and every user once."""
        asyncio.run(self._reconcile(self._list_objects()))

    def reconcile_if_running(self) -> None:
        """Reconcile if the Entity Operator has a pod. A pod that is terminating still works."""
        bodies = self._list_objects()  # first, so that nothing is reverted that was changed after the pod's end
        if self._space.list("pods", labels={"strimzi.io/name": ENTITY_OPERATOR}):
            asyncio.run(self._reconcile(bodies))

    def _list_objects(self) -> list[Body]:
        return self._space.list(f"kafkatopics.{GROUP},kafkausers.{GROUP},secrets", labels=OF_CLUSTER)

    async def _reconcile(self, bodies: Sequence[Body]) -> None:
        users = _index_by_name(bodies, "KafkaUser")
        admin = KafkaAdmin(self._super_user)
        try:
            await self._reconcile_topics(admin, _index_by_name(bodies, "KafkaTopic"))
            await self._reconcile_acls(admin, users)
            await self._reconcile_credentials(admin, users, _index_by_name(bodies, "Secret"))
        finally:
            await admin.close()

    async def _reconcile_topics(self, admin: KafkaAdmin, topics: Mapping[str, Body]) -> None:
        managed = {name: body for name, body in topics.items() if _is_managed(body)}
        found = await admin.describe_topic_configs(dict.fromkeys(managed))
        for name, body in managed.items():
            spec = body["spec"]
            wanted = {key: _format_setting(value) for key, value in spec.get("config", {}).items()}
            if name not in found:
                topic = NewTopic(name, spec["partitions"], spec.get("replicas", 1), tuple(wanted.items()))
                errors = await admin.create_topics([topic])
            else:
                # A setting that the KafkaTopic doesn't mention returns to the cluster's default.
                present = {key: setting.value for key, setting in found[name].items() if setting.overridden}
                changes = {key: wanted.get(key) for key in present | wanted if present.get(key) != wanted.get(key)}
                errors = await admin.alter_topic_configs({name: changes}) if changes else {}
            assert not any(errors.values()), errors
            if _FINALIZER not in body["metadata"].get("finalizers", []):
                patch_object(self._space, body, {"metadata": {"finalizers": [_FINALIZER]}})
            report_condition(self._space, body, "Ready")

    async def _reconcile_acls(self, admin: KafkaAdmin, users: Mapping[str, Body]) -> None:
        """Create the KafkaUsers' ACLs, and delete those of all other users, which include ``User:*``."""
        if not self._has_authorizer:
            return
        paused = {_name_principal(user) for user in users.values() if is_paused(user)}
        wanted = {acl for user in users.values() if not is_paused(user) for acl in _list_acls(user)}
        present = {acl for acl in await admin.describe_acls() if acl.principal not in paused}
        if missing := wanted - present:
            await admin.create_acls(sorted(missing))
        if unknown := present - wanted:
            await admin.delete_acls(sorted(unknown))

    async def _reconcile_credentials(
        self, admin: KafkaAdmin, users: Mapping[str, Body], secrets_by_name: Mapping[str, Body]
    ) -> None:
        for name, user in users.items():
            await self._reconcile_user(admin, user, secrets_by_name.get(name))
        for name, mechanisms in (await admin.all_passwords()).items():
            if name not in users:
                await admin.delete_scram(name, list(mechanisms))
        for name, secret in secrets_by_name.items():
            if secret["metadata"]["labels"].get("strimzi.io/kind") == "KafkaUser" and name not in users:
                self._space.delete("secret", name)

    async def _reconcile_user(self, admin: KafkaAdmin, user: Body, secret: Body | None) -> None:
        name = user["metadata"]["name"]
        if is_paused(user):
            report_condition(self._space, user, "ReconciliationPaused")
            return
        if "authorization" in user["spec"] and not self._has_authorizer:
            report_condition(self._space, user, "NotReady")
            return
        if secret is None:
            self._space.apply(render_secret(name, user, await self._create_credentials(admin, user)))
        elif not secret["metadata"].get("ownerReferences"):
            patch_object(self._space, secret, {"metadata": render_metadata(name, user)})
        report_condition(self._space, user, "Ready")

    async def _create_credentials(self, admin: KafkaAdmin, user: Body) -> dict[str, str | bytes]:
        name = user["metadata"]["name"]
        password = secrets.token_hex(16)
        if not _uses_certificate(user):
            await admin.upsert_scram(name, password)
            return {"password": password, "sasl.jaas.config": format_jaas_config(name, password)}
        issued = issue_to_user(self._clients_ca, name)
        return {
            "ca.crt": self._clients_ca.certificate_pem,
            "user.crt": issued.certificate_pem,
            "user.key": issued.key_pem,
            "user.p12": issued.build_keystore(password),
            "user.password": password,
        }


def _index_by_name(bodies: Sequence[Body], kind: str) -> dict[str, Body]:
    return {body["metadata"]["name"]: body for body in bodies if body["kind"] == kind}


def _is_managed(topic: Body) -> bool:
    return not is_paused(topic) and get_annotation(topic, "strimzi.io/managed") != "false"


def _format_setting(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _uses_certificate(user: Body) -> bool:
    return bool(user["spec"]["authentication"]["type"] == "tls")


def _name_principal(user: Body) -> str:
    name = user["metadata"]["name"]
    return f"User:CN={name}" if _uses_certificate(user) else f"User:{name}"


def _list_acls(user: Body) -> list[AclBinding]:
    principal = _name_principal(user)
    acls = []
    for rule in user["spec"].get("authorization", {}).get("acls", []):
        resource = rule["resource"]
        name = resource.get("name", "kafka-cluster")
        pattern = "Prefixed" if resource.get("patternType") == "prefix" else "Literal"
        kind = _RESOURCES[resource["type"]]
        acls += [AclBinding(kind, name, pattern, principal, "*", allowed, "Allow") for allowed in rule["operations"]]
    return acls
