"""``sluice audit`` and ``sluice replay report``: who did what to records, offsets and keys, and when.

The audit log is a topic: reading it takes Kafka credentials, and access to the brokers. Without credentials, a report
is built from the ReplayJob's status and its remaining Events.
"""

import asyncio
import json
import shlex
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, NamedTuple

import typer

from sluice.api.base import API_VERSION, REQUESTED_BY
from sluice.api.objects import ReplayJob, parse
from sluice.api.replay import ReplayPhase
from sluice.api.replay_spec import Mode
from sluice.browse.cluster_and_topic_lookup import locate_cluster, parse_key
from sluice.browse.credentials import open_session_as
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.user_secret_access import KafkaAction, KafkaNeed, open_session, read_named_credentials
from sluice.cli.browse.connect import open_config_session
from sluice.cli.kubernetes import current_namespace, get_resource, open_kubernetes
from sluice.cli.plan_review import format_facts
from sluice.cli.printing import format_documents, format_output, format_table, print_lines
from sluice.cli.replay.control import explain_needless_act
from sluice.cli.replay.expression_error_output import describe_unevaluated
from sluice.cli.replay.plan_output import describe_after_phase
from sluice.cli.replay.watch import name_phase
from sluice.cli.usage_errors_and_suggestions import fail, list_place_flags, print_failure
from sluice.journal.audit import TOPIC, AuditLog
from sluice.journal.audit_entries import REPLAY_FACTS
from sluice.kafka.errors import KafkaError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.browse.audited_plans import describe_audited_plan
from sluice.plan.browse.terminal_escaping import escape_controls, quote_text
from sluice.plan.replay.description.replay import describe_replay
from sluice.plan.replay.planning.redrive import describe_targets
from sluice.plan.replay.suspend_resume_cancel import ControlAct, read_control_record
from sluice.plan.text import format_count, join_some
from sluice.plan.times import format_time

Fact = Mapping[str, Any]

_PAGE: Final = 500
"""Rows printed at a time: a table is laid out as a whole."""


@dataclass(frozen=True)
class AuditIdentity:
    """Credentials for reading the audit log: a User ([NAMESPACE/]NAME), or a file with librdkafka's configuration."""

    user: str | None
    config: Path | None

    @property
    def named(self) -> bool:
        """Whether ``--user`` or ``--config`` was given."""
        return self.user is not None or self.config is not None


class TimelineEntry(NamedTuple):
    """A line of a timeline; ``at`` is RFC 3339 in UTC, so that text sorts as time does.

    ``plan`` describes the plan, if the line is about one.
    """

    at: str
    what: str
    text: str
    plan: Sequence[PlanFact] = ()


def run_audit(
    job: str | None, identity: AuditIdentity, output: str | None, namespace: str | None, context: str | None
) -> int:
    """Print the audit log of a cluster, or one object's entries; return exit code 1 if there are none."""
    wanted = job if job is None or "/" in job else f"{namespace or current_namespace(context)}/{job}"
    number = asyncio.run(_print(_stream_facts(identity, wanted, namespace, context), output))
    if not number and output is None:
        typer.echo("the audit log has no entries for that object" if job else "the audit log is empty", err=True)
    return 0 if number else 1


async def _print(facts: AsyncGenerator[Fact], output: str | None) -> int:
    """Print audit entries as they arrive, a table in pages; return their number."""
    number = 0
    page: list[Fact] = []
    undone: set[str] = set()
    async with aclosing(facts):  # a closed pipe must end the connections in this task
        async for fact in facts:
            number += 1
            if output is not None:
                sys.stdout.write(
                    json.dumps(fact, sort_keys=True) + "\n" if output == "json" else format_documents([fact])
                )
                continue
            page.append(fact)
            if len(page) == _PAGE:
                print(facts_table(page, undone))
                page = []
    if page:
        print(facts_table(page, undone))
    return number


def run_report(
    name: str, identity: AuditIdentity, namespace: str | None, context: str | None, output: str | None = None
) -> int:
    """Print the timeline of a replay; return exit code 1 if nothing is known of it."""
    return asyncio.run(_report(name, identity, namespace or current_namespace(context), context, output))


def facts_table(found: Sequence[Fact], undone: set[str]) -> str:
    """A table with a row for each entry of the audit log. ``undone`` is as for `list_entries`."""
    rows = []
    for fact, entry in zip(found, list_entries(found, undone), strict=True):
        rows.append((entry.at, fact.get("job"), entry.what, fact.get("planHash") or "-", _summarise(entry)))
    return format_table(("TIME", "OBJECT", "FACT", "PLAN", "WHAT"), rows, wrap_last=True)


def list_entries(facts: Iterable[Fact], undone: set[str]) -> Iterator[TimelineEntry]:
    """Turn entries of the audit log into lines of a timeline.

    The plan of an undo is recorded with its Rewind's spec, so only the earlier ``Undo`` entry identifies it. The uids
    of these Rewinds are added to ``undone`` in place, which lets a caller pass the log in several parts.
    """
    for fact in facts:
        if fact.get("fact") == "Undo":
            undone.add(str(fact.get("uid")))
        if fact.get("fact") == "Planned" and fact.get("uid") in undone:
            partitions = format_count(len(fact.get("positions") or ()), "partition")
            yield TimelineEntry(
                str(fact.get("at")), "Planned", f"the undo restores the group's offsets in {partitions}"
            )
        else:
            yield entry_of(fact)


def _summarise(entry: TimelineEntry) -> str:
    """An entry and its plan in one line."""
    facts = (f"{fact.label}: {_quote_if_ambiguous(fact.text)}" for fact in entry.plan if not fact.is_background)
    return "; ".join([entry.text, *facts])


def _quote_if_ambiguous(text: str) -> str:
    """Quote a text that could pass for several facts in one line, such as an expression with a comment."""
    _, _, after_semicolon = text.partition(";")
    return quote_text(text) if ":" in after_semicolon else text


def keep_replay_facts(facts: Sequence[Fact]) -> list[Fact]:
    """The entries of ReplayJobs, among those of all objects with one name.

    An entry doesn't state its object's kind, and Erasures and restores also have entries such as ``Approved``. So an
    object is recognised as another kind by any one of its entries.
    """
    others = {fact.get("uid") for fact in facts if fact.get("fact") not in REPLAY_FACTS or "restore" in fact}
    return [fact for fact in facts if fact.get("uid") not in others]


def entry_of(fact: Fact) -> TimelineEntry:
    """Turn an entry of the audit log into a line of a timeline."""
    what = str(fact.get("fact"))
    at = fact.get("approvedAt") or fact.get("brokenAt") or fact.get("askedAt") or fact.get("at")
    user = fact.get("by") or fact.get("requestedBy") or "an unknown user"
    match what:
        case "Planned":
            text = f"{user} requested {_describe_request(fact)}"
        case "Approved":
            text = f"{user} approved plan {fact.get('planHash')}"
        case "GlassBroken":
            text = f"{user} used the break-glass override: {fact.get('reason')}"
        case "Started":
            text = _describe_start(fact.get("approval"))
        case "Revoke":
            text = f"{user} revoked the replay's credentials: {fact.get('reason') or 'no reason was recorded'}"
        case "PaceChanged":
            text = f"{user} changed the replay's pace: {fact.get('message')}"
        case "Suspend" | "Resume" | "Cancel" | "Undo":
            text = f"requested by {user}"
        case _:
            text = _describe_outcome(fact)
    return TimelineEntry(str(at), what, text, describe_audited_plan(fact))


def _describe_request(fact: Fact) -> str:
    if "rewind" in fact:
        moved = len(fact.get("positions") or ())
        return f"a Rewind of group {fact['rewind'].get('group')} in {format_count(moved, 'partition')}"
    if "restore" in fact:
        return f"a restore of {fact['restore']}"
    partitions = len(fact.get("partitions") or ())
    return f"{_describe_route(fact)}: {_size(fact.get('offsets', 0), partitions)}"


def _describe_outcome(fact: Fact) -> str:
    totals = ""
    if "records" in fact:
        totals = f"{format_count(fact['records'], 'record')}, {format_count(fact.get('bytes', 0), 'byte')}"
    if fact.get("checksum"):
        totals += f", checksum {fact['checksum']}"
    return "; ".join(part for part in (fact.get("message"), totals) if part)


def _size(offsets: int, partitions: int) -> str:
    return f"{format_count(offsets, 'offset')} in {format_count(partitions, 'partition')}"


def timeline(job: ReplayJob, events: Sequence[Mapping[str, Any]]) -> list[TimelineEntry]:
    """The timeline of a replay, from its ReplayJob and its Events."""
    status = job.status
    requester = job.annotations.get(REQUESTED_BY) or "somebody (not recorded)"
    entries = [TimelineEntry(_utc(job.created), "Made", f"by {requester}")]
    if status.plan is not None:
        text = f"plan {status.plan.hash}: {_size(status.plan.offsets, len(status.plan.partitions))}"
        entries.append(TimelineEntry(_utc(status.plan.planned_at), "Planned", text, describe_replay(job).facts))
    if status.rewind is not None:
        text = (
            f"plan {status.rewind.hash}: move group {job.spec.rewind.group} in "
            f"{format_count(status.rewind.moved, 'partition')}"
        )
        entries.append(TimelineEntry(_utc(status.rewind.planned_at), "Planned", text, describe_replay(job).facts))
    if status.approval is not None:
        entries += [
            TimelineEntry(signer.at, "Approved", f"{signer.user} approved plan {status.approval.plan_hash}")
            for signer in status.approval.approvers
        ]
        if (glass := status.approval.broken_glass) is not None:
            entries.append(
                TimelineEntry(glass.at, "GlassBroken", f"{glass.user} used the break-glass override: {glass.reason}")
            )
    for event in events:
        without_fraction = str(event.get("eventTime"))[:19] + "Z"
        entries.append(TimelineEntry(without_fraction, f"Event {event.get('reason')}", str(event.get("note"))))
    for action in read_control_record(job.annotations):
        entries.append(TimelineEntry(action.at, action.what.capitalize(), f"by {action.user}"))
    if status.completion_time is not None:
        phase = status.phase.value if status.phase else "Ended"
        entries.append(TimelineEntry(_utc(status.completion_time), phase, describe_after_phase(job)))
    return sorted(entries, key=lambda entry: entry.at)


async def _report(name: str, identity: AuditIdentity, namespace: str, context: str | None, output: str | None) -> int:
    """Print a replay's history: from the audit log if there are credentials, otherwise from its status and Events."""
    async with open_kubernetes(context) as kube:
        if identity.named:
            facts = [fact async for fact in _stream_facts(identity, f"{namespace}/{name}", namespace, context)]
            body = await kube.get(API_VERSION, "ReplayJob", namespace, name)
            job: ReplayJob | None = parse(body) if body else None
            entries = sorted(list_entries(keep_replay_facts(facts), set()), key=lambda entry: entry.at)
        else:
            job = await get_resource(kube, "ReplayJob", namespace, name)
            entries = timeline(job, await _events(kube, job))
    if job is None and not entries:
        return print_failure(f"ReplayJob {namespace}/{name} wasn't found in Kubernetes or in the audit log")
    if output is not None:
        print(format_output({"namespace": namespace, "name": name, **_dump_report(job, entries)}, output))
        return 0
    summary = "the ReplayJob no longer exists" if job is None else _summarize_job(job)
    print_lines(f"{namespace}/{name}: {summary}")
    for entry in entries:
        print_lines(escape_controls(f"{entry.at}  {entry.what}: {entry.text}"), *format_facts(entry.plan))
    if job is not None:
        print_lines(*describe_unevaluated(job, context), *_offer_undo(job, context))
    return 0


def _offer_undo(job: ReplayJob, context: str | None) -> list[str]:
    """The line with the command that undoes a Rewind which has moved its group; empty for other replays."""
    has_moved = job.status.rewind is not None and job.status.rewind.moved > 0
    if not has_moved or explain_needless_act(ControlAct.UNDO, job) is not None:
        return []
    place = shlex.join(list_place_flags(job.namespace, context))
    return [f"To undo the Rewind, run kubectl sluice replay undo {job.name} {place}"]


def _summarize_job(job: ReplayJob) -> str:
    if job.spec.mode is Mode.REWIND:
        subject = f"Rewind of group {job.spec.rewind.group}"
    elif job.spec.mode is Mode.DISMISS:
        subject = describe_replay(job).subject
    else:
        subject = f"{join_some(job.spec.sources) or 'dead letters'} to {describe_targets(job.spec)}"
    return f"{subject}, {name_phase(job)} ({describe_after_phase(job)})"


def _dump_report(job: ReplayJob | None, entries: Sequence[TimelineEntry]) -> dict[str, Any]:
    rows = [_dump_entry(entry) for entry in entries]
    if job is None:
        return {"phase": None, "entries": rows}
    phase = job.status.phase or ReplayPhase.PENDING
    report: dict[str, Any] = {"phase": phase.value, "entries": rows}
    progress = job.status.progress
    if progress is not None and progress.expression_problems:
        report["expressionProblems"] = [problem.manifest() for problem in progress.expression_problems]
    return report


def _dump_entry(entry: TimelineEntry) -> dict[str, Any]:
    fields: dict[str, Any] = {"at": entry.at, "what": entry.what, "text": entry.text}
    if entry.plan:
        fields["plan"] = [{"label": fact.label, "text": fact.text} for fact in entry.plan]
    return fields


async def _stream_facts(
    identity: AuditIdentity, job: str | None, namespace: str | None, context: str | None
) -> AsyncGenerator[Fact]:
    try:
        async with (
            _open_session(identity, namespace, context) as session,
            aclosing(AuditLog(session.admin, lambda: None).stream(job)) as facts,
        ):
            async for fact in facts:
                yield fact
    except (BrowseError, KafkaError, ValueError, OSError) as error:
        fail(explain_unreadable_audit(identity, error))


@asynccontextmanager
async def _open_session(
    identity: AuditIdentity, namespace: str | None, context: str | None
) -> AsyncIterator[KafkaSession]:
    if identity.config is not None:
        async with open_config_session(identity.config, context) as session:
            yield session
        return
    if identity.user is None:
        async with _open_best_session(namespace or current_namespace(context), context) as session:
            yield session
        return
    home = namespace or ("" if "/" in identity.user else current_namespace(context))
    user = parse_key("User", identity.user, home)
    async with open_kubernetes(context) as kube:
        credentials = await read_named_credentials(kube, user, None, has_cluster_flag=False)
        async with open_session_as(kube, credentials) as session:
            yield session


@asynccontextmanager
async def _open_best_session(namespace: str, context: str | None) -> AsyncIterator[KafkaSession]:
    """A session of one of the namespace's Users that may read the log, chosen as the other commands choose it."""
    async with open_kubernetes(context) as kube:
        try:
            cluster = await locate_cluster(kube, namespace, None)
        except BrowseError as error:  # its advice is about --cluster, which this command doesn't have
            raise BrowseError(
                f"namespace {namespace} doesn't use exactly one cluster, so no User can be chosen for you. Set --user "
                "[NAMESPACE/]NAME to a User that may read the log, or use --config FILE"
            ) from error
        async with open_session(kube, namespace, cluster, KafkaNeed(KafkaAction.READ, TOPIC), None) as session:
            typer.echo(f"reading the audit log of {cluster} as {session.identity}", err=True)
            yield session


def explain_unreadable_audit(identity: AuditIdentity, error: Exception) -> str:
    """The reason that the audit log can't be read."""
    if isinstance(error, KafkaError) and error.code == "TOPIC_AUTHORIZATION_FAILED":
        user = f"User {identity.user}" if identity.user else "the chosen User"
        if identity.config is not None:
            user = f"the user in {identity.config}"
        return f"the audit log can't be read: {user} isn't allowed to read it. Add an ACL for Read on topic {TOPIC}"
    return f"the audit log can't be read: {error}"


async def _events(kube: Kube, job: ReplayJob) -> list[dict[str, Any]]:
    try:
        events = await kube.list("events.k8s.io/v1", "Event", job.namespace)
    except ForbiddenError:
        typer.echo("Events aren't shown, because you don't have permission to list them", err=True)
        return []
    return [event for event in events if (event.get("regarding") or {}).get("uid") == job.uid]


def _describe_start(approval: Mapping[str, Any] | None) -> str:
    if approval is None:
        return "no approval was required"
    users = ", ".join(signer["user"] for signer in approval.get("approvers") or ()) or "nobody"
    text = f"{format_count(approval.get('needed', 0), 'approval', 'were')} required; approved by {users}"
    return f"{text}; THE BREAK-GLASS OVERRIDE WAS USED" if approval.get("brokenGlass") else text


def _describe_route(fact: Fact) -> str:
    """Name a planned replay's source and target topics."""
    if fact.get("mode") == Mode.DISMISS:
        return f"a dismissal of dead letters in {_topic(fact, 'source')}"
    if "redrive" not in fact:
        return f"a copy of {_topic(fact, 'source')} to {_topic(fact, 'target')}"
    targets = {str(route.get("target") or route.get("origin")) for route in fact["redrive"].get("topics") or ()}
    return f"a Redrive of {_topic(fact, 'source')} to {join_some(sorted(targets))}"


def _topic(fact: Fact, side: str) -> str:
    section = fact.get(side) or {}
    return join_some([str(route.get("topic")) for route in section.get("topics") or [section]])


def _utc(time: datetime) -> str:
    return format_time(time.astimezone(UTC))
