"""The headers that the Kafka binder of Spring Cloud Stream appends to a dead letter."""

import struct

WRAPPER = "org.springframework.kafka.listener.ListenerExecutionFailedException"


def make_cloud_stream_headers(topic, partition, offset, timestamp, cause):
    trace = (
        f"{WRAPPER}: Listener failed\n\tat a.Container.run(Container.java:1)\n"
        "Caused by: org.springframework.messaging.MessageHandlingException: error in handler\n\t... 9 more\n"
        f"Caused by: {cause}: it went wrong\n\tat shop.Billing.accept(Billing.java:7)\n"
    )
    return [
        ("x-original-topic", topic.encode()),
        ("x-original-partition", struct.pack(">i", partition)),
        ("x-original-offset", struct.pack(">q", offset)),
        ("x-original-timestamp", struct.pack(">q", timestamp)),
        ("x-original-timestamp-type", b"CreateTime"),
        ("x-exception-fqcn", WRAPPER.encode()),
        ("x-exception-message", b"Listener failed; it went wrong"),
        ("x-exception-stacktrace", trace.encode()),
    ]
