"""Bad changes that were chosen after the canary's checks had been designed, to see what the checks catch unprepared.

Each counts as stopped if it is rolled back at the canary, or if the upgrade remains paused there.
"""

from dataclasses import replace
from typing import Final

from harness.canary.bad_changes import apply_bad_change, apply_bad_setting, check_coordinators
from harness.canary.case import GROUPS_TOPIC, Case
from harness.canary.clients import Task, name_for_each_coordinator
from harness.canary.trial import Trial


def _start_groups(trial: Trial, *, members: int = 1, metadata: str = "") -> None:
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic))
    consumer = Task("librdkafka", "consume", (), trial.topic, pause=1, metadata=metadata)
    trial.start(*(replace(consumer, names=(group,)) for group in name_for_each_coordinator(trial.topic) * members))
    check_coordinators(trial, GROUPS_TOPIC)


def _limit_offset_metadata(trial: Trial) -> None:
    _start_groups(trial, metadata="m" * 2000)
    apply_bad_setting(trial, "offset.metadata.max.bytes", "1000", pause_is_enough=True)


def _limit_group_size(trial: Trial) -> None:
    _start_groups(trial, members=2)
    apply_bad_setting(trial, "group.max.size", "1", pause_is_enough=True)


def _require_certificates(trial: Trial) -> None:
    trial.start(Task("Java", "produce", ("shop",), trial.topic, user="intern", listener="password"))
    listeners = trial.observer.body["spec"]["listeners"]
    changed = [one | {"authentication": "TLS"} if one["name"] == "password" else one for one in listeners]
    description = "a listener requires certificates instead of passwords"
    change = {"listeners": changed, "allowListenerOutage": ["password"]}
    apply_bad_change(trial, change, {"listeners": listeners}, description, pause_is_enough=True)


FURTHER_CHANGES: Final = (
    Case(
        "further-1", "The limit for offset metadata is below what librdkafka consumers commit", _limit_offset_metadata
    ),
    Case("further-2", "The largest group size is one, but groups have two librdkafka consumers", _limit_group_size),
    Case("further-3", "A listener requires certificates, but a Java producer has a password", _require_certificates),
)
