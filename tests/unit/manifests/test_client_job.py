"""The settings with which ``kubectl sluice client`` runs Kafka's console consumer."""

import subprocess

import pytest

from sluice.manifests import client_job
from sluice.manifests.client_config import ClientAccess, java_properties


@pytest.mark.parametrize(("flags", "reads_from_start"), [([], False), (["--group", "billing"], True)])
def test_a_console_consumer_without_a_group_waits_for_new_records(tmp_path, flags, reads_from_start):
    access = ClientAccess(user_name="alice", bootstrap_servers="kafka:9093", reads_from_start=True)
    (tmp_path / "client.properties").write_text(java_properties(access))
    (tmp_path / "bootstrap.servers").write_text(access.bootstrap_servers)
    script = client_job._TOOL.replace("/tmp/", f"{tmp_path}/").replace(client_job._SECRET, str(tmp_path))  # noqa: S108
    prints_settings = script.replace('exec "/usr/local/bin/$tool" "$@"', 'cat "$4"')

    printed = subprocess.check_output(["bash", "-c", prints_settings, "kafka-console-consumer.sh", *flags], text=True)

    assert "isolation.level=read_committed" in printed
    assert ("auto.offset.reset=earliest" in printed) == reads_from_start
