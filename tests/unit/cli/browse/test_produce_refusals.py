"""``topic produce`` writes nothing to a topic whose promises it can't keep."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from sluice.api.topic import TopicSpec, TopicStatus
from sluice.browse.session import BrowseError
from sluice.cli.browse import record_produce
from sluice.cli.browse.connect import Connected
from sluice.plan.browse.decoding import RecordSchemas
from sluice.plan.browse.record_input import InputFlags
from sluice.schema.schema import Schema

AVRO = {"format": "Avro", "definition": '"long"'}
REGISTERED = AVRO | {"framing": "Confluent", "registry": "Register"}


@pytest.mark.parametrize(
    ("spec", "status", "problem"),
    [
        ({"delivery": "ExactlyOnce"}, {}, "requires transactions"),
        ({"schema": AVRO}, {"schema": {"hash": "another"}}, "a schema definition that Sluice hasn't accepted"),
        ({"schema": {"format": "Avro", "framing": "Confluent", "registry": "Follow"}}, {}, "values can't be checked"),
        ({"schema": REGISTERED}, {}, "a schema definition that Sluice hasn't accepted"),
    ],
)
async def test_a_topic_is_refused_before_kafka_is_asked(monkeypatch, tmp_path, spec, status, problem):
    topic = SimpleNamespace(
        key="Topic shop/orders",
        spec=TopicSpec.model_validate({"clusterRef": {"name": "demo"}, **spec}),
        status=TopicStatus.model_validate(status),
    )

    async def get_nothing(*_):
        return None

    @asynccontextmanager
    async def connect(*_):
        place = SimpleNamespace(
            cluster=("MessagingCluster", "shop", "demo"), name="orders", body={"spec": {"schema": {}}}, resource=topic
        )
        yield Connected(SimpleNamespace(get=get_nothing), "shop", None, place, "orders")

    async def find_another_version(*_):
        return RecordSchemas(Schema(format="Avro", definition='"int"', framing="Confluent", schema_id=7))

    monkeypatch.setattr(record_produce, "connect", connect)
    if spec.get("schema") == REGISTERED:
        monkeypatch.setattr(record_produce, "find_topic_schemas", find_another_version)
    (file := tmp_path / "lines").write_text("1\n")
    with pytest.raises(BrowseError, match=problem):
        await record_produce.run_produce(None, "orders", file, InputFlags())
