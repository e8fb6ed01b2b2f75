"""The metrics to which the manual translates those of the JMX exporter and of Kafka Exporter."""

import re
from pathlib import Path

import aiohttp

from harness.integration.configured_kafka import lay_out, running_cluster
from harness.integration.waiting import eventually_equals
from harness.manual.docs import ROOT
from sluice.observability.node_metrics import sum_metrics
from sluice.observability.reference import list_metrics
from sluice.plan.kafka_types import NewTopic
from sluice.versions import DEFAULT_KAFKA_VERSION

PAGE = ROOT / "docs" / "reference" / "strimzi-metrics.md"
METRIC = re.compile(r"\b(?:kafka|sluice|jvm|process)_\w+")


def list_promised_metrics() -> set[str]:
    """The names that the tables' rows say Sluice has."""
    promised = set()
    for before, after in re.findall(r"^\| (`.+?) \| (.+) \|$", PAGE.read_text(), re.MULTILINE):
        names = METRIC.findall(before if after.startswith("The same name") else after)
        assert names or after.startswith("No equivalent"), f"the row of {before} has no metric"
        promised.update(names)
    return promised


async def test_the_operator_or_a_node_serves_each_metric_in_the_manuals_translation_tables(tmp_path: Path) -> None:
    of_nodes = list_promised_metrics() - {metric.name for metric in list_metrics()}
    assert len(of_nodes) > 30
    cluster = lay_out(tmp_path, DEFAULT_KAFKA_VERSION, combined=1)
    url = f"http://127.0.0.1:{cluster.nodes[0].ports['metrics']}/metrics"

    async def find_missing() -> set[str]:
        async with aiohttp.ClientSession() as session, session.get(url) as response:
            return of_nodes - sum_metrics(await response.text()).keys()

    with running_cluster(cluster):
        admin = cluster.operator()
        try:
            assert await admin.create_topics([NewTopic("orders", 1, 1, ())]) == {"orders": None}
        finally:
            await admin.close()
        await eventually_equals(find_missing, set())
