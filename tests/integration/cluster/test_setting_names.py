"""Sluice's lists of the names of broker and client settings, held to the classes in Kafka's jars."""

from hack.broker_settings import FILE, format_names


def test_the_names_are_those_of_every_supported_kafka_version():
    assert FILE.read_text() == format_names(), "run `python -m hack.broker_settings`"
