"""The supervisor's handling of a disk that can't be written."""

import os
import signal
from pathlib import Path

import pytest

from tests.integration.support.supervisor_process import start_with_disk, wait_for_output
from tests.support.volumes import ROOT, mounted


def test_kafka_starts_if_the_disk_is_writable(tmp_path: Path, scratch: Path) -> None:
    volume = tmp_path / "volume"
    volume.mkdir()
    process = start_with_disk(volume)
    assert process.wait() == 0
    assert process.tail() == "Kafka starts\n"
    assert list(volume.iterdir()) == []


def test_an_unwritable_disk_is_reported_once_and_then_the_supervisor_waits_for_it(
    tmp_path: Path, scratch: Path, termination_message: Path
) -> None:
    volume = tmp_path / "volume"
    assert start_with_disk(volume).wait() == 1
    assert termination_message.read_text().startswith("disk unwritable: ")
    waiting = start_with_disk(volume)
    wait_for_output(waiting, "disk unwritable", times=2)  # the one before it said so too
    volume.mkdir()
    assert waiting.wait() == 0
    assert "disk is tried again" in termination_message.read_text(), (
        "what is true no longer isn't shown beside Kafka's start"
    )
    assert 'disk-values: {"retry":true}' in termination_message.read_text().splitlines()
    assert "Kafka starts" not in waiting.tail()
    assert start_with_disk(volume).wait() == 0
    assert "Kafka starts" in waiting.tail()


@pytest.mark.skipif(not ROOT, reason="it takes root to mount a volume")
def test_a_disk_that_has_grown_and_is_still_too_full_is_reported_with_its_new_size(
    tmp_path: Path, scratch: Path, termination_message: Path
) -> None:
    volume = tmp_path / "volume"
    volume.mkdir()
    with mounted(volume, 20) as disk:
        assert start_with_disk(volume).wait() == 1
        waiting = start_with_disk(volume)
        wait_for_output(waiting, "of 20 MiB are free", times=2)  # the one before it said so too
        disk.grow(40)
        assert waiting.wait() == 1
        assert "of 40 MiB are free" in termination_message.read_text()
        assert '"sizeMiB":40}' in termination_message.read_text()
        waiting = start_with_disk(volume)
        wait_for_output(waiting, "of 40 MiB are free", times=2)
        disk.grow(80)
        assert waiting.wait() == 0


def test_a_supervisor_that_is_stopped_while_it_waits_for_its_disk_exits_and_reports_the_cause_again(
    tmp_path: Path, scratch: Path, termination_message: Path
) -> None:
    volume = tmp_path / "volume"
    start_with_disk(volume).wait()
    waiting = start_with_disk(volume)
    wait_for_output(waiting, "disk unwritable", times=2)  # the one before it said so too
    termination_message.write_text("")
    waiting.stop()
    assert waiting.exit_code == 143
    assert termination_message.read_text().startswith("disk unwritable: ")


def test_a_supervisor_that_is_stopped_during_the_disk_check_does_not_start_kafka(tmp_path: Path, scratch: Path) -> None:
    volume = tmp_path / "volume"
    volume.mkdir()
    slow = scratch / "sluice-disk.json"
    os.mkfifo(slow)  # it waits here after it has written to the disk
    process = start_with_disk(volume)
    with slow.open("w"):
        os.kill(process.pid, signal.SIGTERM)
    process.wait()
    assert "Kafka starts" not in process.tail()
