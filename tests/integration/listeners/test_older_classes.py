"""Nodes without the classes for listeners without authentication never serve such a listener's requests."""

import shutil
import zipfile
from pathlib import Path

from harness.builds import logins_jar
from harness.integration.configured_kafka import running_cluster
from harness.servers.kafka import TESTED_VERSIONS
from harness.waiting import PATIENCE
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.log_levels import read_log_levels
from sluice.plan.cluster.listeners.open_listener_support import SUPPORT_LOGGER
from sluice.plan.kafka_types import NewTopic
from tests.integration.support.open_listeners import (
    BROKER,
    CONTROLLER,
    address_of,
    all_permissions,
    client_settings,
    lay_out_open_cluster,
    mark,
    set_acls,
)


def copy_without_open_listeners(image: Path, copy: Path) -> Path:
    """An image that, like those of earlier releases, has the classes for logins but no OpenPrincipalBuilder."""
    for folder in ("bin", "config"):
        shutil.copytree(image / folder, copy / folder)
    (copy / "libs").mkdir()
    for jar in (image / "libs").glob("*.jar"):
        if jar.name != logins_jar.NAME:
            (copy / "libs" / jar.name).symlink_to(jar)
    with (
        zipfile.ZipFile(image / "libs" / logins_jar.NAME) as complete,
        zipfile.ZipFile(copy / "libs" / logins_jar.NAME, "w") as older,
    ):
        for name in complete.namelist():
            if "OpenPrincipalBuilder" not in name:
                older.writestr(name, complete.read(name))
    return copy


async def test_an_older_controller_rejects_forwarded_requests_and_an_older_broker_does_not_start(
    tmp_path: Path,
) -> None:
    kafka = lay_out_open_cluster(tmp_path, TESTED_VERSIONS[-1], controller_has_classes=False)
    broker = kafka.nodes[BROKER]
    with running_cluster(kafka):
        operator, client = kafka.operator(), KafkaAdmin(client_settings(kafka, "plain"))
        controller = address_of(kafka.nodes[CONTROLLER], "controller")
        assert await read_log_levels(controller, operator.settings.ssl_context(), CONTROLLER, [SUPPORT_LOGGER]) == {}

        await set_acls(operator, [*all_permissions("legacy"), *all_permissions("*"), mark("plain", "legacy")])
        topic = NewTopic("sluice-probe", 1, 1)
        refusal = (await client.create_topics([topic]))[topic.name]
        assert isinstance(refusal, KafkaError)
        assert refusal.code == "UNKNOWN_SERVER_ERROR"
        assert await operator.create_topics([topic]) == {topic.name: None}
        await client.close()
        await operator.close()

        broker.container.stop()
        broker.image = copy_without_open_listeners(broker.image, tmp_path / "older")
        broker.start()
        assert broker.container.wait(PATIENCE) != 0
        assert "OpenPrincipalBuilder could not be found" in broker.termination_log.read_text()
