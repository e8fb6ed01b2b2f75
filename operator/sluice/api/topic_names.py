"""The names that Kafka allows for topics, and those that are reserved."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import pattern_message

TOPIC_NAME: Final = r"^(\.{0,2}[a-zA-Z0-9_-]|\.{3})[a-zA-Z0-9._-]*$"
"""Topic names that Kafka allows: these characters, but not . or .. alone."""
NOT_A_TOPIC_NAME: Final = (
    "isn't a name that Kafka allows: use only letters, digits and the characters "
    '"." "_" "-", and neither "." nor ".." alone'
)
TopicName = Annotated[
    str,
    Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"the name of a topic {NOT_A_TOPIC_NAME}"),
    ),
]

RESERVED_TOPICS: Final = ("__", "sluice-")
"""Prefixes of Kafka's and Sluice's own topics, such as the ledger. No replay may have such a topic as its target."""
