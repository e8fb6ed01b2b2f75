"""``kubectl sluice topic verify``: requests a full scan by an annotation, follows it in the status, and prints it."""

from collections.abc import Iterator
from typing import Final

from sluice.api.archive import VERIFY_ANNOTATION
from sluice.api.base import ANNOTATE_COMMAND, PAUSED_ANNOTATION, ConditionType
from sluice.api.objects import Topic, find_condition
from sluice.api.topic_verification import VerificationResult, WriterKind
from sluice.cli.erasure import find_topic
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, wait_for_resource, with_kubernetes
from sluice.cli.printing import INCOMPLETE, format_output, print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.text import format_count

_POLL_SECONDS: Final = 1.0
_KINDS: Final = {
    WriterKind.PLAIN: "without idempotence",
    WriterKind.IDEMPOTENT: "idempotent",
    WriterKind.TRANSACTIONAL: "in transactions",
}


async def verify_topic(kube: Kube, name: str, output: str | None, seconds: float, namespace: str) -> int:
    """Request a full scan of a topic, or follow the one that is already requested, and print its result."""
    if_ambiguous = f"set the annotation sluice.dev/verify on one of them with {ANNOTATE_COMMAND}"
    body = await find_topic(kube, namespace, name, if_ambiguous)
    name = body["metadata"]["name"]
    topic: Topic = await get_resource(kube, "Topic", namespace, name)
    if topic.paused:
        fail(f"{name} is paused: remove its annotation {PAUSED_ANNOTATION} first")
    before = topic.status.verification
    if _is_idle(topic):
        await annotate_resource(kube, topic, {VERIFY_ANNOTATION: new_request_token()})
    else:
        print_note(f"{name}: a verification was requested earlier, so this command waits for its result")
    if fault := _find_fault(topic):
        print_note(f"{name}: the verification may have to wait. {fault}")

    def is_done(current: Topic) -> bool:
        return _is_idle(current) and current.status.verification not in (None, before)

    with ProgressBar() as bar:

        def show(current: Topic) -> None:
            bar.show(_find_percent(current), f"verifying {name}")

        topic = await wait_for_resource(kube, topic, is_done, seconds, poll_seconds=_POLL_SECONDS, on_wait=show)
    run = topic.status.verification
    if run is None or run.result is None or not is_done(topic):
        percent = _find_percent(topic)
        why = f"is at {percent} %" if percent is not None else f"hasn't started. {_describe_wait(topic)}"
        return print_note(f"{name}: the verification {why}. Run this command again to follow it", INCOMPLETE)
    return _print_result(name, run.result, output)


run_verify = with_kubernetes(verify_topic)


def _print_result(name: str, result: VerificationResult, output: str | None) -> int:
    code, verdict = _judge_result(result)
    if output is not None:
        print(format_output({"sound": code == 0, **result.model_dump(mode="json", by_alias=True)}, output))
        return code
    for label, text in _list_facts(result):
        heading = f"{label}:" if label else ""
        print(escape_controls(f"{heading:<12}{text}"))
    print(f"{name} {verdict}")
    return code


def _judge_result(result: VerificationResult) -> tuple[int, str]:
    """The exit code, and the verdict for the last line."""
    if result.problems:
        return 1, "has problems"
    if result.unread and not result.records:
        return 1, "could not be read"
    if result.unread or result.doubts:
        return INCOMPLETE, "could not be fully verified, but no problem was found"
    return 0, "passed all checks"


def _is_idle(topic: Topic) -> bool:
    """Whether no verification is running, and none has been requested since the last one."""
    run = topic.status.verification
    request = topic.annotations.get(VERIFY_ANNOTATION)
    if run is None:
        return not request
    return run.result is not None and (not request or request == run.request)


def _find_percent(topic: Topic) -> int | None:
    run = topic.status.verification
    return run.percent if run is not None and run.result is None else None


def _describe_wait(topic: Topic) -> str:
    if (run := topic.status.verification) is not None and run.result is None:
        return "It is queued behind the verifications of other topics"
    return _find_fault(topic) or "Check that the operator is running"


def _find_fault(topic: Topic) -> str | None:
    ready = find_condition(topic, ConditionType.READY)
    return f"The Topic isn't ready: {ready.message}" if ready and ready.status == "False" else None


def _list_facts(result: VerificationResult) -> Iterator[tuple[str, str]]:
    """The label and the text of each line of a result."""
    archives = f", and searched Archive {', '.join(result.archives)} for schema versions" if result.archives else ""
    yield "Read", format_count(result.records, "committed record") + archives
    for text in _describe_versions(result):
        yield "Version", text
    for text in _describe_producers(result):
        yield "Producer", text
    share = f" (one in {result.one_key_in})" if result.one_key_in > 1 else ""
    yield "Keys", f"{result.keys:,} compared{share}, {result.split_keys:,} found in more than one partition"
    for key in result.split_examples:
        yield "", " and ".join(f"partition {at.partition}, offset {at.offset}" for at in (key.first, key.second))
    for label, texts in (("Not read", result.unread), ("Unknown", result.doubts), ("Problem", result.problems)):
        for text in texts:
            yield label, text


def _describe_versions(result: VerificationResult) -> Iterator[str]:
    for version in result.versions or ():
        archived = f", {version.archived:,} archived" if result.archives else ""
        name = f"id {version.id}" if version.guid is None else f"GUID {version.guid}"
        yield f"{name}: {format_count(version.records, 'record')}{archived}"
    if result.unframed:
        yield f"none: {format_count(result.unframed, 'value')} without a schema id"


def _describe_producers(result: VerificationResult) -> Iterator[str]:
    for producer in result.writers:
        if producer.kind is WriterKind.PLAIN:
            name = "no producer id"
        elif producer.producer_id is None:
            name = "other producers"
        else:
            name = f"id {producer.producer_id}"
        keys = f", partitioner {' and '.join(producer.partitioners)}" if producer.partitioners else ""
        place = f"partition {producer.example.partition}, offset {producer.example.offset}"
        yield f"{name}: {format_count(producer.records, 'record')}, {_KINDS[producer.kind]}{keys} ({place})"
    if result.other_writers:
        yield f"at least {result.other_writers:,} more"
