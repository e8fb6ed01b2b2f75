"""What a node's container has said at its end, as its pod's status has it."""

from typing import Any

import pytest

from sluice.plan.cluster.nodes.termination_message import (
    DiskTrouble,
    FullDisk,
    describe_termination,
    termination_message,
)

FENCED = (
    "the broker ended by itself with exit code 1; its registration (epoch 42) was fenced by controller c:1 within 9 ms"
)


def ended(message: str | None) -> dict[str, Any]:
    return {"state": {"running": {}}, "lastState": {"terminated": {"exitCode": 1, "message": message}}}


@pytest.mark.parametrize(
    "message",
    [
        f"{FENCED}\ndisk full: 12 MiB of 1024 MiB are free   \n",
        '{"brokerEpoch":42}\ndisk full: 12 MiB of 1024 MiB are free\n',
        "disk full: 12 MiB of 1024 MiB are free\n",
    ],
    ids=["the broker was fenced", "no controller fenced it", "Kafka wasn't started"],
)
def test_a_disk_that_was_to_blame_is_named_with_what_to_do(message: str) -> None:
    words = termination_message(ended(message))
    assert words.disk is DiskTrouble.FULL
    assert words.disk_advice.startswith("its disk is full (12 MiB of 1024 MiB are free): raise storage.size")


def test_each_trouble_has_its_advice() -> None:
    told = {termination_message(ended(f"disk {trouble}: so it is")).disk_advice for trouble in DiskTrouble}
    assert len(told) == len(DiskTrouble)
    assert all("(so it is)" in one for one in told)


@pytest.mark.parametrize(
    ("message", "said"),
    [
        (FENCED, FENCED),
        ('{"brokerEpoch":42}   \n', ""),
        ("disk melted: by a newer supervisor", "disk melted: by a newer supervisor"),
        ("", ""),
        (None, ""),
    ],
)
def test_other_words_blame_no_disk(message: str | None, said: str) -> None:
    words = termination_message(ended(message))
    assert (words.text, words.disk, words.disk_advice) == (said, None, "")


def test_the_error_that_kafka_ended_with_is_told_beside_the_result_of_fencing() -> None:
    words = termination_message(ended(f"{FENCED}\nfatal: Invalid value zwei for configuration log.segment.bytes   \n"))
    assert (words.text, words.error) == (FENCED, "Invalid value zwei for configuration log.segment.bytes")


@pytest.mark.parametrize(
    ("message", "told"),
    [
        (
            f"{FENCED}\nfatal: No security protocol defined for listener FOO",
            "No security protocol defined for listener FOO",
        ),
        (
            "refused to start: the disk belongs to another cluster",
            "refused to start: the disk belongs to another cluster",
        ),
        (FENCED, "exit code 1"),
        (None, "exit code 1"),
    ],
)
def test_how_a_container_ended_is_told_by_whoever_knows_most(message: str | None, told: str) -> None:
    assert describe_termination(ended(message)) == told


def test_a_container_that_never_ended_has_said_nothing() -> None:
    assert termination_message({"state": {"running": {}}}).text == ""


def test_a_full_disk_is_measured_whatever_the_supervisor_calls_it() -> None:
    message = f'{FENCED}\ndisk full: hardly any space is left\ndisk-values: {{"freeMiB":12,"sizeMiB":1024}}   \n'
    assert termination_message(ended(message)).full_disk == FullDisk(size=2**30, free=12 * 2**20)


def test_a_container_that_has_waited_for_its_disk_is_recognized_whatever_it_says() -> None:
    message = 'the disk works again\ndisk-values: {"retry":true}\n'
    assert termination_message(ended(message)).retries_disk


@pytest.mark.parametrize("values", ["{broken}", '{"freeMiB":"12"}', "{}"])
def test_a_full_disk_with_unreadable_values_is_reported_without_a_size(values: str) -> None:
    words = termination_message(ended(f"disk full: no space\ndisk-values: {values}"))
    assert (words.disk, words.full_disk) == (DiskTrouble.FULL, None)
