"""A client in a pod: it writes a record through each listener, and reads it back as a member of a group.

It knows only what a client of the old cluster knows. It prints one line of JSON, with the errors by port.
"""

import json
import sys
from pathlib import Path
from typing import Any, Final

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError

_SECRETS: Final = Path("/mnt/secrets")
_PATIENCE_SECONDS: Final = 90


def _build_settings(host: str, listener: dict[str, Any]) -> dict[str, Any]:
    transport = "SSL" if listener["tls"] else "PLAINTEXT"
    settings = {"bootstrap_servers": f"{host}:{listener['port']}", "security_protocol": transport}
    if listener["tls"]:
        settings["ssl_cafile"] = str(_SECRETS / "ca.crt")
    if listener["login"] == "TLS":
        settings["ssl_certfile"] = str(_SECRETS / "user.crt")
        settings["ssl_keyfile"] = str(_SECRETS / "user.key")
    if listener["login"] == "SCRAM-SHA-512":
        settings["security_protocol"] = f"SASL_{transport}"
        settings["sasl_mechanism"] = "SCRAM-SHA-512"
        settings["sasl_plain_username"] = listener["user"]
        settings["sasl_plain_password"] = (_SECRETS / "password").read_text()
    return settings


def _write_and_read(topic: str, settings: dict[str, Any]) -> str | None:
    record = settings["bootstrap_servers"].encode()
    producer = KafkaProducer(**settings)
    producer.send(topic, key=record, value=record).get(timeout=_PATIENCE_SECONDS)
    producer.close()
    consumer = KafkaConsumer(
        topic,
        group_id=f"{topic}-{settings['bootstrap_servers']}",
        auto_offset_reset="earliest",
        consumer_timeout_ms=_PATIENCE_SECONDS * 1000,
        **settings,
    )
    found = any(message.value == record for message in consumer)
    consumer.close()
    return None if found else "the record wasn't read back"


def main(topic: str, host: str, listeners: str) -> None:
    """Try each of the listeners, which are given as JSON."""
    errors = {}
    for listener in json.loads(listeners):
        try:
            errors[listener["port"]] = _write_and_read(topic, _build_settings(host, listener))
        except (KafkaError, OSError) as error:
            errors[listener["port"]] = repr(error)
    print(json.dumps(errors))


if __name__ == "__main__":
    main(*sys.argv[1:])
