"""Where a Kafka with ZooKeeper answers otherwise than one with KRaft."""

import random
import time
from collections.abc import AsyncIterator
from typing import Any

import pytest
from kafka.protocol.admin import CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest

from harness.simulation.kafka import Acl, Kafka, Network
from sluice.engine.user.acls_and_quotas import apply_acl_changes
from sluice.kafka.admin import acls_scram_quotas
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import acl_changes

LATE = 2
"""The broker that is behind."""


@pytest.fixture
def kafka() -> Kafka:
    made = Kafka(time.time, random.Random(1))  # noqa: S311
    made.authorizer, made.super_users = True, {"ANONYMOUS"}
    made.unsupported.add("DescribeQuorum")
    return made


@pytest.fixture
async def admin(kafka: Kafka, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[KafkaAdmin]:
    monkeypatch.setattr(acls_scram_quotas, "_PAUSE_SECONDS", 0)
    network = Network()
    network.add("kafka.example:9092", kafka)
    with network.installed():
        yield KafkaAdmin(ConnectionSettings(bootstrap_servers=("kafka.example:9092",)))


@pytest.mark.parametrize("encodes", [True, False])
async def test_users_are_listed_by_the_names_with_which_they_log_in(
    kafka: Kafka, admin: KafkaAdmin, encodes: bool
) -> None:
    kafka.encodes_listed_users = encodes
    names = {"plain", "shop~3fa9c2d1", "a@b", "a%40b", "c%40d", "50%", "x+y z", "jörg"}
    for name in names:
        kafka.set_password(name, "secret")
    assert (await admin.all_passwords()).keys() == names
    assert (await admin.describe_scram_of("shop~")).keys() == {"shop~3fa9c2d1"}


class LateBroker:
    """Has one broker tell the previous ACLs so many times after each change."""

    def __init__(self, kafka: Kafka, monkeypatch: pytest.MonkeyPatch, times: float) -> None:
        self.overtaken = 0
        """Changes that came before it knew the one before."""
        self.looks_left = 0.0
        self._kafka, self._times, self._answer = kafka, times, kafka.answer
        self._previous = list(kafka.acls)
        monkeypatch.setattr(kafka, "answer", self._answer_late)

    def _answer_late(self, request: Any, version: int, principal: str, node: int) -> Any:
        kafka = self._kafka
        if isinstance(request, CreateAclsRequest | DeleteAclsRequest):
            self.overtaken += self.looks_left > 0
            self._previous, self.looks_left = list(kafka.acls), self._times
        elif isinstance(request, DescribeAclsRequest) and node == LATE and self.looks_left:
            self.looks_left -= 1
            present, kafka.acls = kafka.acls, self._previous
            try:
                return self._answer(request, version, principal, node)
            finally:
                kafka.acls = present
        return self._answer(request, version, principal, node)


def rules(pattern: str) -> set[AclBinding]:
    return {
        AclBinding("Topic", "orders", pattern, "User:shop", "*", "All", "Allow"),
        AclBinding("Topic", "orders.secret", pattern, "User:shop", "*", "Read", "Deny"),
    }


async def test_each_step_of_a_change_of_permissions_waits_until_every_broker_knows_the_one_before(
    kafka: Kafka, admin: KafkaAdmin, monkeypatch: pytest.MonkeyPatch
) -> None:
    kafka.acls = [Acl(*rule) for rule in rules("Literal")]
    late = LateBroker(kafka, monkeypatch, 3)
    await apply_acl_changes(admin, acl_changes(rules("Prefixed"), rules("Literal")))
    assert (late.overtaken, late.looks_left) == (0, 0)
    assert set(kafka.acls) == rules("Prefixed")


async def test_a_broker_that_stays_behind_holds_up_no_revocation(
    kafka: Kafka, admin: KafkaAdmin, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(acls_scram_quotas, "PROPAGATION_SECONDS", 0.02)
    kafka.acls = [Acl(*rule) for rule in rules("Literal")]
    LateBroker(kafka, monkeypatch, float("inf"))
    with caplog.at_level("WARNING"):
        await admin.delete_acls_of("User:shop")
    assert kafka.acls == []
    assert f"broker {LATE} may not have received the changed ACLs of User:shop yet" in caplog.text


@pytest.mark.parametrize(("principals", "lists_of_all"), [(2, 0), (50, 1)])
async def test_a_late_broker_is_asked_again_only_about_the_principals_that_it_lacks(
    kafka: Kafka, admin: KafkaAdmin, monkeypatch: pytest.MonkeyPatch, principals: int, lists_of_all: int
) -> None:
    acls = [min(rules("Literal"))._replace(principal=f"User:{number}") for number in range(principals)]
    kafka.acls = [Acl(*acl) for acl in acls[1:]]
    late = LateBroker(kafka, monkeypatch, 5)
    answer, asked = kafka.answer, []

    def note_question(request: Any, version: int, principal: str, node: int) -> Any:
        if isinstance(request, DescribeAclsRequest) and node == LATE:
            asked.append(request.principal_filter)
        return answer(request, version, principal, node)

    monkeypatch.setattr(kafka, "answer", note_question)
    await admin.create_acls(acls)
    assert (late.looks_left, asked.count(None), asked[2:]) == (0, lists_of_all, ["User:0"] * 4)


async def test_with_kraft_no_broker_is_asked(kafka: Kafka, admin: KafkaAdmin) -> None:
    kafka.unsupported.clear()
    asked: list[str] = []
    kafka.before_request = lambda call: asked.append(call.api)
    await admin.create_acls(sorted(rules("Literal")))
    await admin.delete_acls_of("User:shop")
    assert asked == ["CreateAcls", "DeleteAcls"]
