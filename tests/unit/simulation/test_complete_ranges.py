"""Copies get all of their range from an archive, and are refused if an earlier retention has deleted its start."""

from datetime import UTC, datetime

import pytest

from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import KEEP, apply_topic
from harness.simulation.subjects.replays.workers import ENDED, ReplayWorkers
from sluice.api.objects import Key
from tests.unit.simulation.advice import wait_until

DAY = 86_400
JOB = Key("ReplayJob", ARCHIVE.namespace, "copy")
ARCHIVED = {"topic": "clicks", "archive": {"name": ARCHIVE.name}}


def write(simulation, *records):
    """One batch of records, each given as its key, its value and its age in seconds."""
    dated = (NewRecord(key, value, timestamp=int((simulation.now - age) * 1000)) for key, value, age in records)
    simulation.kafka.produce("clicks", 0, *dated)


def copy(simulation, source, config=KEEP, **fields):
    """The status of a Copy that has ended."""
    simulation.kafka.create_topic("copy-of-clicks", 1, config)
    simulation.apply(
        *JOB, {"clusterRef": CLUSTER_REF, "source": source, "target": {"topic": "copy-of-clicks"}} | fields
    )
    wait_until(simulation, lambda: simulation.get_status(JOB).get("phase") in ENDED, 300)
    return simulation.get_status(JOB)


def read_copies(simulation):
    return [(record.key, record.value) for _, record in list_records(simulation.kafka, "copy-of-clicks")]


def archive_and_delete(simulation):
    """Wait until only the archive has the records."""
    simulation.wait(60)
    simulation.kafka.delete_records("clicks", 0, simulation.kafka.topics["clicks"].partitions[0].end)


@pytest.fixture
def archived():
    with story("archives", 1) as simulation:
        simulation.kafka.create_topic("clicks", 1, KEEP)
        yield simulation


def test_a_late_record_behind_a_gap_in_the_archive_is_copied(archived):
    end = datetime.fromtimestamp(int(archived.now - DAY), UTC).isoformat()
    write(archived, (b"early", b"1", 2 * DAY))
    archived.wait(60)
    write(archived, (b"later", b"2", 0))
    archived.wait(60)
    write(archived, (b"never archived", b"3", 0))
    archived.kafka.delete_records("clicks", 0, 3)
    write(archived, (b"later", b"4", 0), (b"late", b"5", 2 * DAY))
    archive_and_delete(archived)

    status = copy(archived, ARCHIVED | {"range": {"to": {"time": end}}})

    assert status["plan"]["gaps"] == {"0": "2"}
    assert read_copies(archived) == [(b"early", b"1"), (b"late", b"5")]
    assert "the replay succeeded" in archived.get_condition(JOB, "Ready")["message"]


def test_a_filtered_copy_from_an_archive_keeps_the_tombstones_of_the_keys_that_it_copied(archived):
    write(archived, (b"anna", b'"SE"', 0), (b"ola", b'"NO"', 0), (b"anna", None, 0), (b"ola", None, 0))
    archive_and_delete(archived)
    table = KEEP | {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10**13)}

    copy(archived, ARCHIVED, table, select={"value": {"cel": "value == 'SE'"}})

    assert read_copies(archived) == [(b"anna", b'"SE"'), (b"anna", None)]


@pytest.mark.parametrize("writes_left", [None, 1, 2])
@pytest.mark.parametrize(("start", "phase"), [("20d", "Refused"), ("3d", "Completed")])
def test_a_raised_retention_does_not_hide_what_had_expired_in_a_quiet_topic(start, phase, writes_left):
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        topic = apply_topic(simulation, "clicks", {"partitions": 1, "config": {"retention.ms": "7d"}})
        write(simulation, (b"expired", b"1", 10 * DAY))
        write(simulation, (b"kept", b"2", DAY))
        simulation.kafka.clean()
        simulation.operator.writes_left = writes_left
        simulation.edit(topic, {"config": {"retention.ms": "30d"}})
        simulation.wait(60)
        simulation.operator.writes_left = None

        status = copy(simulation, {"topic": "clicks", "range": {"from": {"ago": start}}})

        assert simulation.kafka.topics["clicks"].number("retention.ms") == 30 * DAY * 1000
        assert status["phase"] == phase
