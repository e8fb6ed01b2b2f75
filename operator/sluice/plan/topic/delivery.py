"""Checks that a topic's replication and its producers provide the guarantee in its ``delivery`` field."""

from collections.abc import Collection, Mapping
from typing import Final

from sluice.api.choices import Delivery
from sluice.api.reasons import Reason
from sluice.api.topic_verification import WriterKind
from sluice.plan.external_kafka.internal_topic_settings import IN_SYNC, UNCLEAN
from sluice.plan.text import format_count, join_some
from sluice.plan.topic.partitioners import DeliveryVerdict, WriterTally

REPLICATED: Final = (Delivery.AT_LEAST_ONCE, Delivery.EXACTLY_ONCE)
"""The guarantees under which no acknowledged record may be lost."""
_UNSEEN: Final = {
    Delivery.AT_LEAST_ONCE: "whether producers retry failed sends, or when consumers commit their offsets",
    Delivery.EXACTLY_ONCE: "whether an application sends a record twice, or whether consumers use read_committed",
    Delivery.AT_MOST_ONCE: "whether a producer sends a record twice, or whether consumers commit before processing",
}


def explain_unsafe_replication(
    delivery: Delivery, replicas: int, config: Mapping[str, str], brokers: int | None
) -> str | None:
    """The reason that a broker's loss could lose acknowledged records. Settings that ``config`` lacks aren't judged."""
    if delivery not in REPLICATED:
        return None
    if replicas < 2:
        cause = "the topic has 1 replica"
        remedy = f"set spec.replicas to 3, and {IN_SYNC} in spec.config to 2"
        remedy = f"add brokers, because the cluster has only one. Then {remedy}" if brokers == 1 else remedy
    elif config.get(IN_SYNC) == "1":
        cause, remedy = f"the topic's {IN_SYNC} is 1", "set it to 2 in spec.config"
        remedy += ". With 2 replicas, writes then fail while a broker is down" if replicas == 2 else ""
    elif config.get(UNCLEAN) == "true":
        cause, remedy = f"the topic's {UNCLEAN} is true", 'set it to "false" in spec.config'
    else:
        return None
    return f"spec.delivery is {delivery}, but {cause}, so acknowledged records can be lost if a broker fails: {remedy}"


def assess_replication(delivery: Delivery, replicas: int, config: Mapping[str, str], brokers: int) -> DeliveryVerdict:
    """Whether a topic's fewest ``replicas`` and its settings in Kafka let records survive a broker's loss."""
    if (why := explain_unsafe_replication(delivery, replicas, config, brokers)) is not None:
        return DeliveryVerdict(False, Reason.UNSAFE_REPLICATION, why)
    if hidden := [key for key in (IN_SYNC, UNCLEAN) if key not in config]:
        message = f"the topic has {replicas} replicas, but Kafka doesn't report its {' and '.join(hidden)}"
        return DeliveryVerdict(None, Reason.NO_EVIDENCE, message)
    message = f"the topic has {replicas} replicas, {IN_SYNC} {config[IN_SYNC]}, and no unclean elections"
    return DeliveryVerdict(True, Reason.KEPT, message)


def is_unfit(writer: WriterTally, delivery: Delivery | None) -> bool:
    """Whether a writer lacks what the guarantee demands."""
    if delivery is Delivery.EXACTLY_ONCE:
        return writer.kind is not WriterKind.TRANSACTIONAL
    return delivery is not None and writer.kind is WriterKind.PLAIN


def assess_writers(writers: Collection[WriterTally], delivery: Delivery) -> DeliveryVerdict:
    """Whether the writers whose records were read are idempotent, or use transactions."""
    if not writers:
        return DeliveryVerdict(None, Reason.NO_EVIDENCE, "no records from producers were found")
    unseen, seen = f"Sluice can't check {_UNSEEN[delivery]}", format_count(sum(w.records for w in writers), "record")
    unfit = sorted((writer for writer in writers if is_unfit(writer, delivery)), key=lambda writer: -writer.records)
    if not unfit:
        how = "in transactions" if delivery is Delivery.EXACTLY_ONCE else "with idempotence, which implies acks=all"
        return DeliveryVerdict(
            True, Reason.KEPT, f"Sluice checked {seen}, and every record was written {how}. {unseen}"
        )
    some = f"{sum(writer.records for writer in unfit):,} of {seen} came from {join_some(list(map(str, unfit)), 3)}"
    if delivery is Delivery.EXACTLY_ONCE:
        message = f"{some}, outside of transactions: set a transactional.id in each producer. {unseen}"
        return DeliveryVerdict(False, Reason.NOT_TRANSACTIONAL, message)
    if delivery is Delivery.AT_MOST_ONCE:
        message = f"{some}, whose retries can duplicate records: set enable.idempotence=true, or retries=0. {unseen}"
        return DeliveryVerdict(None, Reason.NO_EVIDENCE, message)
    message = (
        f"{some}, so they may not have been written with acks=all: set enable.idempotence=true in each producer. "
        f"{unseen}"
    )
    return DeliveryVerdict(False, Reason.NOT_IDEMPOTENT, message)
