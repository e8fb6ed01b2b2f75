"""ACLs between Kafka's numbers and words."""

from types import SimpleNamespace
from typing import Any

import pytest
from kafka.protocol.api_message import ApiMessage

from sluice.api.user import Operation, PatternType, ResourceType
from sluice.kafka.admin import acls_scram_quotas
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding


class OneAcl(KafkaAdmin):
    """A cluster with one ACL, of kinds that are newer than this code."""

    def __init__(self, resource: int, pattern: int, operation: int) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("a:1",)))
        self.deleted: list[Any] = []
        self._resource = SimpleNamespace(
            resource_type=resource,
            resource_name="x",
            pattern_type=pattern,
            acls=[SimpleNamespace(principal="User:a", host="*", operation=operation, permission_type=3)],
        )

    async def read(
        self, request: ApiMessage, what: str, *, node: int | None = None, to_controller: bool = False
    ) -> Any:
        return SimpleNamespace(error_code=0, error_message=None, resources=[self._resource])

    async def write(self, request: Any, what: str, *, node: int | None = None) -> Any:
        self.deleted += request.filters
        one = SimpleNamespace(error_code=0, error_message=None, matching_acls=[])
        return SimpleNamespace(filter_results=[one] * len(request.filters))


async def test_an_acl_of_a_kind_that_nobody_here_knows_is_seen_and_can_be_deleted() -> None:
    admin = OneAcl(resource=42, pattern=3, operation=99)
    found = await admin.describe_acls("User:a")
    assert found == {AclBinding("42", "x", "Literal", "User:a", "*", "99", "Allow")}
    await admin.delete_acls(sorted(found))
    (sent,) = admin.deleted
    assert (sent.resource_type_filter, sent.pattern_type_filter, sent.operation) == (42, 3, 99)


@pytest.mark.parametrize(
    ("words", "numbers"),
    [
        (ResourceType, acls_scram_quotas.RESOURCES),
        (PatternType, acls_scram_quotas.PATTERNS),
        (Operation, acls_scram_quotas.OPERATIONS),
    ],
)
def test_every_word_of_the_spec_has_its_number(words: Any, numbers: dict[str, int]) -> None:
    assert {word.value for word in words} == set(numbers)
