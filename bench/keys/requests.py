"""Requests to Kafka and Kubernetes. Each function returns None if its request was allowed, or else the rejection.

Any other outcome, such as a timeout, raises an error, because it shows nothing about permissions.
"""

import secrets
import time
from collections.abc import Callable
from typing import Final

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from harness.scenarios.kafka import Config
from harness.scenarios.kubectl import Body, Kubectl, KubectlError, condition
from harness.waiting import wait_until
from sluice.api.reasons import Reason

Request = Callable[[Config], str | None]
_SECONDS: Final = 60.0
_REFUSALS: Final = (
    KafkaError.TOPIC_AUTHORIZATION_FAILED,
    KafkaError.GROUP_AUTHORIZATION_FAILED,
    KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    KafkaError._AUTHENTICATION,
)


def _is_refusal(error: KafkaError) -> bool:
    """An alert in a handshake comes from the broker. Other errors of TLS are the client's own."""
    return error.code() in _REFUSALS or "SSL alert number" in error.str()


def _outcome(error: KafkaError | None) -> str | None:
    if error is None:
        return None
    if not _is_refusal(error):
        raise KafkaException(error)
    return str(error.name()) if error.code() in _REFUSALS else "TLS alert"


class Writer:
    """A producer for one partition, which keeps its connection to the leader and retries nothing."""

    def __init__(self, config: Config, topic: str, partition: int) -> None:
        answers: list[KafkaError | None] = []
        self._topic, self._partition, self._answers = topic, partition, answers
        self._producer = Producer(_telling(config, answers) | {"acks": 1, "linger.ms": 0, "retries": 0})

    def write(self) -> str | None:
        """Write a record."""
        answers = self._answers
        answers.clear()
        self._producer.produce(
            self._topic, b"x", partition=self._partition, on_delivery=lambda error, _: answers.append(error)
        )
        wait_until(lambda: self._producer.poll(0.05) >= 0 and bool(answers), "an answer", every=0, timeout=_SECONDS)
        self._producer.purge()
        return _outcome(answers[0])


def write(topic: str, partition: int) -> Request:
    """Write a record, on a new connection."""
    return lambda config: Writer(config, topic, partition).write()


def read(topic: str, partition: int) -> Request:
    """Read the first record of a partition, on a new connection."""

    def request(config: Config) -> str | None:
        answers: list[KafkaError | None] = []
        consumer = Consumer(_telling(config, answers) | {"group.id": "unused", "enable.auto.commit": False})
        deadline = time.monotonic() + _SECONDS
        try:
            consumer.assign([TopicPartition(topic, partition, 0)])
            while time.monotonic() < deadline:
                if (message := consumer.poll(0.05)) is not None:
                    answers.append(message.error())
                else:
                    answers += _metadata_error(consumer, topic)
                # librdkafka asks for the coordinator of the group that isn't used.
                for one in answers:
                    if one is None or one.code() != KafkaError.GROUP_AUTHORIZATION_FAILED:
                        return _outcome(one)
        finally:
            consumer.close()
        raise TimeoutError(f"no answer to a fetch from {topic}-{partition}")

    return request


def _metadata_error(consumer: Consumer, topic: str) -> list[KafkaError]:
    """With assigned partitions, librdkafka doesn't report that the consumer may not describe their topic."""
    try:
        error = consumer.list_topics(topic, timeout=0.3).topics[topic].error
    except KafkaException:  # no connection yet: the error callback gets the reason
        return []
    return [] if error is None else [error]


def commit(group: str, topic: str, partition: int) -> Request:
    """Commit an offset of a group."""

    def request(config: Config) -> str | None:
        admin = AdminClient(config | {"log_level": 0})
        offsets = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, partition, 1)])
        try:
            answer = admin.alter_consumer_group_offsets([offsets])[group].result(_SECONDS)
        except KafkaException as error:
            return _outcome(error.args[0])
        return _outcome(answer.topic_partitions[0].error)

    return request


def transact(prefix: str) -> Request:
    """Initialize a transactional id."""
    name = f"{prefix}{secrets.token_hex(2)}"

    def request(config: Config) -> str | None:
        try:
            Producer(config | {"transactional.id": name, "log_level": 0}).init_transactions(_SECONDS)
        except KafkaException as error:
            return _outcome(error.args[0])
        return None

    return request


def create(space: Kubectl, body: Body) -> str | None:
    """Create an object, and delete it again. If the webhook is down, the operator rejects it in a condition."""
    try:
        space.apply(body)
    except KubectlError as error:
        if "outside the prefixes" not in str(error):
            raise
        return "admission"
    kind, name = f"{body['kind'].lower()}.sluice.dev", body["metadata"]["name"]
    reason = condition(space.wait(kind, name, lambda found: bool(condition(found, "Ready"))), "Ready")["reason"]
    space.delete(kind, name, wait=False)
    return str(reason) if reason == Reason.OUTSIDE_TENANT.value else None


def _telling(config: Config, answers: list[KafkaError | None]) -> Config:
    """A configuration whose client adds rejections of its credentials to ``answers``."""
    return config | {"log_level": 0, "error_cb": lambda error: answers.append(error) if _is_refusal(error) else None}
