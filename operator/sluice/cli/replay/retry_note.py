"""Prints the commands that retry a ReplayJob, for a user who has no manifest to delete and apply again."""

from typing import Final

from sluice.api.base import ConditionType
from sluice.api.objects import ReplayJob, find_condition
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase
from sluice.cli.printing import print_note
from sluice.cli.replay.flag_names import find_setting_flags
from sluice.cli.usage_errors_and_suggestions import list_command_flags
from sluice.plan.importing.strimzi_objects import is_owner_mark

_MAY_BE_RETRIED: Final = (
    Reason.REFUSED,
    Reason.WORKER_FAILED,
    Reason.DEADLINE_EXCEEDED,
    Reason.RANGE_LOST,
    Reason.INVALID_RECORD,
)
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"


def print_retry_note(job: ReplayJob, place: str) -> None:
    """Print how to try a refused or failed replay again, unless it came from a manifest.

    ``place`` has the flags that lead the printed command to the ReplayJob's namespace.
    """
    ready = find_condition(job, ConditionType.READY)
    if ready is None or ready.reason not in _MAY_BE_RETRIED or _has_manifest(job):
        return
    if job.spec.dry_run or job.status.phase is ReplayPhase.REFUSED:
        note = "to try again, repeat the command that created this ReplayJob with your change, which replaces it"
    else:
        note = (
            "if the message advises applying the ReplayJob again and you have no manifest, run kubectl delete "
            f"replayjob.sluice.dev {job.name} {place}, and then repeat the command that created it"
        )
    for setting, flag in find_setting_flags(ready.message).items():
        if flag not in list_command_flags():  # otherwise the message itself shows the flag
            note += f". For {setting}, replay create has the flag {flag}"
    print_note(note)


def _has_manifest(job: ReplayJob) -> bool:
    return _LAST_APPLIED in job.annotations or any(map(is_owner_mark, (*job.labels, *job.annotations)))
