"""The ACL that closes a primary for a switchover. The archive writer looks for it too, so it imports little."""

from typing import Final

from sluice.plan.kafka_types import AclBinding

DENY_ALL_WRITES: Final = AclBinding("Topic", "*", "Literal", "User:*", "*", "Write", "Deny")
