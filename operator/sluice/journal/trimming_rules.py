"""The ``untilConsumedBy`` rule that was last applied to each topic, as records of the ledger.

Kafka's settings don't show that Sluice deletes a topic's consumed records, and a Topic's status goes with its object.
"""

from typing import Final

from pydantic import ValidationError

from sluice.api.base import Model
from sluice.api.retention import AppliedRetention
from sluice.journal.ledger import Ledger

_PREFIX: Final = "trimming:"


class TrimmingRule(Model):
    """The retention, with its ``untilConsumedBy``, that the topic with this id has."""

    topic_id: str
    retention: AppliedRetention


async def read_trimming_rules(ledger: Ledger) -> dict[str, TrimmingRule]:
    """The rules by topic name. Raises `KafkaError` if the ledger can't be read."""
    rules = {}
    for key, text in (await ledger.values(lambda key, _: key.startswith(_PREFIX))).items():
        try:
            rules[key.removeprefix(_PREFIX)] = TrimmingRule.model_validate_json(text)
        except ValidationError:
            continue  # without a readable rule, a new Topic asks for a confirmation
    return rules


async def write_trimming_rule(ledger: Ledger, topic: str, rule: TrimmingRule | None) -> None:
    """Store a topic's rule, or that it has none any more. Raises the errors of `Ledger.put`."""
    text = "" if rule is None else rule.model_dump_json(by_alias=True, exclude_none=True)
    await ledger.put(f"{_PREFIX}{topic}", text)
