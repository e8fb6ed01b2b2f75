"""Sluice's lists of broker and client settings, compared with the classes in Kafka's jars."""

import json

from hack.broker_settings import FILE, format_names
from harness.servers.kafka import TESTED_VERSIONS, keep_tested


def test_the_setting_names_match_every_tested_kafka_version():
    stored = json.loads(FILE.read_text())
    stored["broker"] = {name: tested for name, known in stored["broker"].items() if (tested := keep_tested(known))}
    assert stored == json.loads(format_names(TESTED_VERSIONS)), "run `python -m hack.broker_settings`"
