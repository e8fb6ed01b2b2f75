"""Makes share groups without a ConsumerGroup read only committed records. Kafka has no broker setting for that."""

import logging

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.group.share_groups import ISOLATION
from sluice.plan.kafka_types import SHARE

logger = logging.getLogger(__name__)


async def isolate_share_groups(admin: KafkaAdmin) -> None:
    """Set ``read_committed`` for the share groups for which nobody has chosen an isolation level."""
    try:
        shared = {name: [ISOLATION] for name in await admin.list_groups(SHARE)}
        for name, config in (await admin.each_group_config(shared)).all().items():
            if ISOLATION in config and not config[ISOLATION].overridden:
                await admin.alter_group_config(name, {ISOLATION: "read_committed"})
    except KafkaUnreachableError as error:  # a coordinator that is loading is no outage of the cluster
        logger.info("the isolation level of share groups is checked again later: %s", error.message)
