"""DeletedTopics of the topic ``orders``, and its settings in Kafka."""

from datetime import UTC, datetime
from typing import Any

from sluice.api.objects import DeletedTopic, Key, parse
from sluice.plan.kafka_types import ConfigValue
from tests.unit.plan.stored_objects import body

NOW = datetime(2026, 12, 1, tzinfo=UTC)
DELETED_AT = "2026-11-20T00:00:00Z"
CLUSTER = Key("MessagingCluster", "kafka", "demo")
DAY = 86_400_000
WEEK = str(7 * DAY)
OWN_WEEK = {"name": "retention.ms", "value": WEEK, "overridden": True}
DEFAULT_SIZE = {"name": "retention.bytes", "value": "1000", "overridden": False}


def window_body(
    status: dict[str, Any] | None = None, *, name: str = "gone", namespace: str = "kafka", **spec: Any
) -> dict[str, Any]:
    """A DeletedTopic with a window of 30 days. None removes a field of the spec."""
    usual = {
        "clusterRef": {"name": "demo", "namespace": "kafka"},
        "topicName": "orders",
        "topicId": "id",
        "deletedAt": DELETED_AT,
        "window": "30d",
        "former": {"namespace": "shop", "name": "orders", "spec": {}},
    }
    fields = {key: value for key, value in (usual | spec).items() if value is not None}
    return body("DeletedTopic", name, fields, namespace=namespace, status=status or {})


def make_window(status: dict[str, Any] | None = None, **spec: Any) -> DeletedTopic:
    return parse(window_body(status, **spec))


def restoration(**fields: Any) -> dict[str, Any]:
    """``status.restored`` of a DeletedTopic."""
    return {"name": "orders", "uid": "restorer", "at": DELETED_AT, "until": "2026-12-20T00:00:00Z", **fields}


def settings(**own: str) -> dict[str, ConfigValue]:
    """Settings that are set on the topic itself, with underscores for the dots."""
    return {key.replace("_", "."): ConfigValue(value, overridden=True) for key, value in own.items()}
