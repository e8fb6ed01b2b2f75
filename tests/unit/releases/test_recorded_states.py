"""Today's operator restores the archive of each recorded release, and takes over its installation as it is."""

import base64
import json
import time

import pytest

from sluice.api.objects import KINDS, Key
from sluice.manifests.metadata import decode_secret
from tests.unit.engine.restore.restores import advance, lose_everything, pass_time, story
from tests.unit.releases.recorded import VERSIONS, continue_state, read_states
from tests.unit.releases.recording.archives import describe_kafka


def read_protected_state(simulation):
    """The ACLs, passwords and settings that make up logins, holds and deletion windows, and the clients' Secret."""
    kafka = simulation.kafka
    return {
        "acls": set(kafka.acls),
        "passwords": {user: dict(known) for user, known in kafka.credentials.items()},
        "topics": {name: (topic.id, dict(topic.config)) for name, topic in kafka.topics.items() if name[:2] != "__"},
        "secret": read_secret(simulation),
    }


def read_secret(simulation):
    """The clients' Secret, with the consumers' files as their settings."""
    files = decode_secret(simulation.get(Key("Secret", "shop", "auditor-kafka")))
    lines = files["client.properties"].replace("\\\n", "").splitlines()
    return files | {
        "client.properties": dict(line.split("=", 1) for line in lines if not line.startswith("sluice.note=")),
        "librdkafka.json": json.loads(files["librdkafka.json"]),
    }


@pytest.mark.parametrize("version", VERSIONS)
@story
async def test_an_archive_restores_what_its_own_release_has_restored(world, version):
    sample = read_states(version)["archive"]
    world.bucket().versioned = False
    for name, text in sample["objects"].items():
        world.bucket().overwrite(name, base64.b64decode(text))
    await pass_time(world, sample["time"] - time.time())
    await lose_everything(world)

    result = await advance(world)

    assert result["phase"] == "Completed", result
    assert describe_kafka(world.kafka) == sample["restored"]


@pytest.mark.parametrize("version", VERSIONS)
def test_an_upgrade_changes_no_login_no_hold_and_no_deletion_window(version):
    state = read_states(version)["installation"]
    keys = [Key(body["kind"], "shop", body["metadata"]["name"]) for body in state["objects"] if body["kind"] in KINDS]
    with continue_state(state) as simulation:
        expected = read_protected_state(simulation)
        for name in ("client.properties", "librdkafka.json"):  # the only change, which the upgrade notes describe
            expected["secret"][name]["auto.offset.reset"] = "earliest"

        simulation.wait(60)

        assert read_protected_state(simulation) == expected
        assert [key for key in keys if not simulation.is_ready(key)] == []
