"""A share group whose only member rejects all that it is given: Kafka writes its dead letters then (KIP-1191)."""

import subprocess
from pathlib import Path
from typing import Final

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from harness.servers.kafka import KafkaCluster, java

LETTERS: Final = ("errors.deadletterqueue.group.enable", "true")
"""Configuration of a topic that share groups may write dead letters to. Its name begins with ``dlq.``."""
_MEMBER: Final = """
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

class RejectAll {
    public static void main(String[] arguments) {
        var config = Map.<String, Object>of(
            "bootstrap.servers", arguments[0], "group.id", arguments[1], "share.acknowledgement.mode", "explicit");
        var bytes = new ByteArrayDeserializer();
        int left = Integer.parseInt(arguments[3]);
        try (var consumer = new KafkaShareConsumer<>(config, bytes, bytes)) {
            consumer.subscribe(List.of(arguments[2]));
            while (left > 0) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    consumer.acknowledge(record, AcknowledgeType.REJECT);
                    left--;
                }
                consumer.commitSync();
            }
        }
    }
}
"""


def reject_all(kafka: KafkaCluster, group: str, topic: str, letters: str, count: int, folder: Path) -> None:
    """Have ``group`` reject ``count`` records of a topic, for which Kafka writes to ``letters``, a moment later."""
    wanted = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": letters}
    entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET) for name, value in wanted.items()]
    resource = ConfigResource(ResourceType.GROUP, group, incremental_configs=entries)
    client = AdminClient({"bootstrap.servers": kafka.bootstrap})
    for done in client.incremental_alter_configs([resource]).values():
        done.result()
    program = folder / "RejectAll.java"
    program.write_text(_MEMBER)
    command = [*java(kafka.version), str(program), kafka.bootstrap, group, topic, str(count)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert ended.returncode == 0, ended.stdout + ended.stderr
