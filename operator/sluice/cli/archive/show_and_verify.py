"""``archive show`` and ``verify`` of an Archive, through its status and annotations."""

from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime
from typing import Final

from sluice.api.archive import VERIFY_ANNOTATION, ArchiveStatus
from sluice.api.base import PAUSED_ANNOTATION, ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, find_condition
from sluice.api.reasons import Reason
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, wait_for_resource, with_kubernetes
from sluice.cli.printing import INCOMPLETE, format_output, print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.handover.status_messages import format_listed_standbys
from sluice.plan.text import format_count
from sluice.plan.times import format_duration, format_time

_POLL_SECONDS: Final = 1.0
_MOST_NAMES: Final = 20
_STATUS_DELAY_MS: Final = 300_000
"""A running operator writes the newest restore point into the status well within this time."""
_EXIT_CODES: Final = {
    ConditionType.READABLE: 1,
    ConditionType.VERIFIED: 1,
    ConditionType.ALL_TOPICS_ARCHIVED: INCOMPLETE,
    ConditionType.BUCKET_SUITABLE: INCOMPLETE,
}
"""Conditions that can be false while the Archive is ready, with their exit codes."""


@with_kubernetes
async def run_show(kube: Kube, name: str, output: str | None, namespace: str) -> int:
    """Print an Archive's status; exit code 0 if it is ready, the status is recent, and no check has failed."""
    archive: Archive = await get_resource(kube, "Archive", namespace, name)
    now = datetime.now(UTC)
    if output is not None:
        print(format_output(archive.status.manifest(), output))
    else:
        for label, text in _list_facts(archive, now):
            print(escape_controls(f"{label + ':':<19}{text}"))
    return _judge_status(archive, now)


def _judge_status(archive: Archive, now: datetime) -> int:
    """The exit code of ``archive show``. May print a note with the reason for a failure."""
    name = archive.name
    ready = find_condition(archive, ConditionType.READY)
    if ready is not None and ready.reason == Reason.STANDBY:
        return print_note(
            f"{name}: a standby's Archive isn't ready until the promotion. To check the archive, run this command for"
            " the primary's Archive. To check the standby, use kubectl sluice standby show",
            1,
        )
    if ready is None or ready.status != "True":
        return 1
    point = archive.status.restore_point
    max_age_ms = milliseconds(archive.spec.late_after) + _STATUS_DELAY_MS
    if point and (now - point).total_seconds() * 1000 > max_age_ms:
        remedy = (
            f"Remove the annotation {PAUSED_ANNOTATION}" if archive.paused else "Check that the operator is running"
        )
        return print_note(
            f"{name}: the Archive's status is out of date, so the archive writer may have stopped. {remedy}", 1
        )
    for type_, code in _EXIT_CODES.items():
        condition = find_condition(archive, type_)
        # A new topic that is still being copied is no failure.
        if condition is not None and condition.status == "False" and condition.reason != Reason.PROGRESSING:
            return print_note(f"{name}: {type_} is false: {condition.message}", code)
    return 0


def _list_facts(archive: Archive, now: datetime) -> Iterator[tuple[str, str]]:
    """The label and the text of each line of ``archive show``."""
    spec = archive.spec
    status = archive.status
    ready = find_condition(archive, ConditionType.READY)
    if ready is not None and ready.status != "True":
        yield "Not ready", ready.message or ready.reason
    endpoint = f" at {spec.storage.endpoint}" if spec.storage.endpoint else ""
    yield "Bucket", spec.storage.url + endpoint
    yield "Archive", status.archive_id or "not opened yet"
    if archive.paused:
        yield "Paused", f"by the annotation {PAUSED_ANNOTATION}, so this status may be out of date"
    if status.timeline is not None:
        yield "Generation", f"{status.timeline} (Kafka cluster {status.kafka_id})"
    yield from _list_restore_points(archive, now)
    yield from _list_topics(status)
    if status.last_commit is not None:
        yield "Last commit", f"{status.last_commit.number}, with the hash {status.last_commit.hash}"
    lock = f"locked in {spec.lock.value} mode" if spec.lock else "not locked"
    yield "Keep", f"{spec.keep}, {lock}"
    yield "Root key", _describe_root_key(archive)
    if status.handover is not None and (standbys := format_listed_standbys(status.handover)):
        yield "Standbys", standbys
    yield "Verification", _describe_verification(status, now)
    yield from _list_conditions(archive)


def _format_moment(moment: datetime, now: datetime) -> str:
    return f"{format_time(moment)}, {format_duration((now - moment).total_seconds())} ago"


def _list_restore_points(archive: Archive, now: datetime) -> Iterator[tuple[str, str]]:
    status = archive.status
    yield "Restore point", _format_moment(status.restore_point, now) if status.restore_point else "none"
    if (held := status.held_back) is not None:
        names = _join_names(held.partitions, held.count)
        yield (
            "Held back",
            f"{names}, by open transactions. These partitions and the committed offsets of all groups are as of"
            f" {_format_moment(held.since, now)}",
        )
    points = status.older_points
    if points is None:
        return

    def describe_since(since: datetime | None, flaw: str) -> str:
        if since is None:
            return f"none; even the newest restore point {flaw}"
        if since == points.oldest:
            return "all"
        return f"since {_format_moment(since, now)}; earlier restore points {flaw}"

    yield "Oldest point", _format_moment(points.oldest, now)
    complete = describe_since(points.whole_since, "may be missing records")
    without_gaps = find_condition(archive, ConditionType.WITHOUT_GAPS)
    if without_gaps is not None and without_gaps.status == "False":
        complete += " (apart from gaps; see WithoutGaps)"
    yield "Complete points", complete
    yield "Exact points", describe_since(points.exact_since, "may be inexact for compacted topics")


def _describe_root_key(archive: Archive) -> str:
    encryption = archive.spec.encryption
    if encryption.vault:
        return f"in {encryption.vault.address}"
    ready = find_condition(archive, ConditionType.READY)
    is_standby = ready is not None and ready.reason == Reason.STANDBY
    unused = "used only for reading" if is_standby else "not used yet"
    return f"{archive.status.root_key or unused}, in Secret {encryption.secret_name}"


def _describe_verification(status: ArchiveStatus, now: datetime) -> str:
    run = status.verification
    if run is None:
        return "never"
    if run.completion_time is None:
        return f"{run.percent or 0} % since {_format_moment(run.start_time, now)}"
    return _format_moment(run.completion_time, now)


def _list_conditions(archive: Archive) -> Iterator[tuple[str, str]]:
    """Yield the type and the text of each condition that ``archive show`` prints."""
    if not archive.status.conditions:
        yield ConditionType.READY, "the operator hasn't processed this Archive yet"
    ready = find_condition(archive, ConditionType.READY)
    has_problem = ready is not None and ready.status != "True"
    for condition in archive.status.conditions:
        is_not_stuck = condition.type == ConditionType.STUCK and condition.status == "False"
        if condition.type in (ConditionType.RECONCILING, ConditionType.STALLED) or is_not_stuck:
            continue
        text: str = condition.status
        # A problem with the bucket or with Kafka keeps the operator from the other checks.
        if has_problem and condition.status == "True" and condition.type != ConditionType.STUCK:
            text += " when last checked"
        is_in_first_line = has_problem and condition is ready
        if condition.message and not is_in_first_line:
            text += f": {condition.message}"
        yield condition.type, text


def _list_topics(status: ArchiveStatus) -> Iterator[tuple[str, str]]:
    if status.topics is None:
        return
    count = status.topics - len(status.own_topics)
    hint = " (-o json lists them)" if count > _MOST_NAMES else ""
    yield (
        "Topics",
        f"{count:,}: {_join_names(status.topic_names, count)}{hint}" if count else "only Sluice's own topics",
    )
    if status.own_topics:
        yield "Sluice's topics", ", ".join(status.own_topics)
    if status.internal_topics:
        yield (
            "Left out",
            f"{', '.join(status.internal_topics)} ({format_count(len(status.internal_topics), 'internal topic')})",
        )


def _join_names(names: Sequence[str], count: int) -> str:
    shown = names[:_MOST_NAMES]
    return ", ".join(shown) + (f" and {count - len(shown):,} more" if count > len(shown) else "")


def describe_wait(archive: Archive) -> str:
    """The reason that may keep the operator from a request."""
    ready = find_condition(archive, ConditionType.READY)
    if ready is None or ready.status == "True":
        return "Check that the operator is running"
    return f"The Archive isn't ready: {ready.message}"


async def get_open_archive(kube: Kube, namespace: str, name: str) -> Archive:
    """An Archive that can take requests. Ends the command if it can't."""
    archive: Archive = await get_resource(kube, "Archive", namespace, name)
    if archive.paused:
        fail(f"{name} is paused: remove its annotation {PAUSED_ANNOTATION} first")
    if archive.status.archive_id is None:
        fail(f"Sluice hasn't opened or created the archive in {archive.spec.storage.url} yet. {describe_wait(archive)}")
    return archive


async def follow_archive(
    kube: Kube,
    archive: Archive,
    title: str,
    seconds: float,
    is_done: Callable[[Archive], bool],
    find_percent: Callable[[Archive], int | None] = lambda _: None,
) -> Archive:
    """Read an Archive again until it ``is_done`` or the time is over, and return its last state."""
    with ProgressBar() as bar:

        def show(current: Archive) -> None:
            bar.show(find_percent(current), title)

        return await wait_for_resource(kube, archive, is_done, seconds, poll_seconds=_POLL_SECONDS, on_wait=show)


@with_kubernetes
async def run_verify(kube: Kube, name: str, output: str | None, seconds: int, namespace: str) -> int:
    """Have an Archive verified, or follow the verification that is under way, and print the result."""
    archive = await get_open_archive(kube, namespace, name)
    before = archive.status.verification

    def is_done(now: Archive) -> bool:
        return _is_idle(now) and now.status.verification not in (None, before)

    if _is_idle(archive):
        await annotate_resource(kube, archive, {VERIFY_ANNOTATION: new_request_token()})
    else:
        print_note(f"{name}: a verification was already requested, so this command waits for its result")
    archive = await follow_archive(kube, archive, f"verifying {name}", seconds, is_done, _find_percent)
    verified = find_condition(archive, ConditionType.VERIFIED)
    if verified is None or not is_done(archive):
        state = _describe_unfinished(archive)
        return print_note(
            f"{name}: the verification {state}. Run this command again to keep waiting for the result", INCOMPLETE
        )
    is_sound = verified.status == "True"
    if output is not None:
        print(format_output({"sound": is_sound, "message": verified.message}, output))
    else:
        print(escape_controls(f"{name}{' is intact' if is_sound else ''}: {verified.message}"))
    return 0 if is_sound else 1


def _is_idle(archive: Archive) -> bool:
    """Whether no verification is running, and none has been requested since the last one."""
    run = archive.status.verification
    request = archive.annotations.get(VERIFY_ANNOTATION)
    if run is None:
        return not request
    return run.completion_time is not None and (not request or request == run.request)


def _find_percent(archive: Archive) -> int | None:
    run = archive.status.verification
    return run.percent if run else None


def _describe_unfinished(archive: Archive) -> str:
    run = archive.status.verification
    if run is None or run.completion_time is not None:
        return f"hasn't started. {describe_wait(archive)}"
    verified = find_condition(archive, ConditionType.VERIFIED)
    if verified is not None and verified.status == "Unknown" and run.percent is None:
        return f"is waiting: {verified.message}"
    return f"is at {run.percent or 0} %"
