"""The step that checks a Topic's schema, and follows or registers it in the cluster's registry."""

import asyncio
import math
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Key, Topic
from sluice.api.reasons import Reason
from sluice.api.schema import Against, RegistryUse, SchemaStatus, TopicSchema, VersionStatus
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.schemas import RegistryConnection, explain_registry_error, find_current_version
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.schema_registry import RegisteredVersion, RegistryBusyError, RegistryClient, RegistryError
from sluice.plan.problem import Problem
from sluice.plan.read_only import describe_pending_changes, is_read_only
from sluice.plan.schema import compatibility
from sluice.plan.schema.compatibility import SchemaVerdict, hash_text, name_version
from sluice.plan.schema.subjects import (
    apply_options,
    choose_level,
    explain_lost_subject,
    find_registering_topics,
    is_tighter,
)
from sluice.plan.text import join_some
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.full_scan import find_ids_since_change
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion, make_text

REGISTRY_SECONDS: Final = 30.0
"""Time for which a slow registry may delay a batch of Topics."""
ROUTINE_SECONDS: Final = 5.0
"""Time in which a batch begins to look at the subjects of unchanged Topics. The others come first in the next batch."""
_PATIENCE: Final = timedelta(minutes=5)
"""Time for which a Topic keeps its conditions while the registry is too busy to answer."""
_WAITS_FOR_TURN: Final = (
    "Sluice limits the rate of its requests to the schema registry, so this Topic is waiting for its turn"
)
_READY: Final = ConditionType.SCHEMA_READY
_UNDECIDED: Final = (Reason.REGISTRY_UNREACHABLE, Reason.PROGRESSING)


@dataclass
class _RegistryBatch:
    """The registry as one batch of Topics uses it. Times are the event loop's.

    ``owners``: the Topic that registers in each subject.
    """

    registry: RegistryConnection | WaitingError | None
    owners: dict[str, Key]
    end: float
    routine_end: float | None = None


class SchemaCheck(ReportingStep[Topic, TopicScan]):
    """Reports ``SchemaReady``. A spec's schema that isn't accepted also becomes the problem of ``Ready``."""

    fields = ("schema_",)
    conditions = (_READY,)

    def __init__(self) -> None:
        self._verdicts: dict[Key, tuple[tuple[str, int], SchemaVerdict]] = {}
        self._answered_at: dict[Key, float] = {}
        self._awaiting_scan: set[Key] = set()
        """Topics whose schema waits for a full scan of their records."""
        self._delayed_since: dict[Key, datetime] = {}

    def wants(self, topic: Topic, /) -> bool:
        """Whether the Topic has a schema, or had one."""
        return topic.spec.schema_ is not None or topic.status.schema_ is not None

    async def leave(self, key: Key, topic: Topic | None, why: DepartureReason, /) -> None:
        """Forget the Topic. Its subject stays."""
        self._awaiting_scan.discard(key)
        for remembered in (self._verdicts, self._answered_at, self._delayed_since):
            remembered.pop(key, None)

    async def run(self, scan: TopicScan, /) -> Reports:
        """Check each schema. The Topics that use the registry share its connections."""
        async with AsyncExitStack() as stack:
            registry: RegistryConnection | WaitingError | None = None
            owners: dict[str, Key] = {}
            uses = {topic.spec.schema_.registry for topic in scan.resources if topic.spec.schema_}
            if RegistryUse.REGISTER in uses:
                owners = find_registering_topics(scan.context.index.of_cluster(scan.cluster.key, "Topic"), scan.cluster)
            if any(uses):
                try:
                    registry = await stack.enter_async_context(scan.context.schemas.open_registry(scan.cluster))
                except WaitingError as error:
                    registry = error
            batch = _RegistryBatch(registry, owners, asyncio.get_running_loop().time() + REGISTRY_SECONDS)
            # Topics without a result for their spec are first, followed by those that have waited longest for the
            # registry.
            topics = sorted(scan.resources, key=lambda t: (_is_routine(t), self._answered_at.get(t.key, -math.inf)))
            reports = await call_each(topics, lambda topic: self._check(scan, topic, batch))
        self._awaiting_scan -= {topic.key for topic in topics}
        self._awaiting_scan |= scan.full_scans_wanted
        return dict(zip((topic.key for topic in topics), reports, strict=True))

    async def _check(self, scan: TopicScan, topic: Topic, batch: _RegistryBatch) -> StepReport:
        """Check a Topic's schema against its previous one, and then against the registry if the Topic uses one.

        The first check is cached for each generation of the Topic. A rejected schema or a failing registry is returned
        as a condition, and isn't raised.
        """
        spec = topic.spec.schema_
        if spec is None:
            return _report(scan, topic, None)
        version = topic.uid, topic.generation
        if topic.key not in self._verdicts or self._verdicts[topic.key][0] != version:
            checked = await asyncio.to_thread(compatibility.check_schema_change, spec, None, topic.status)
            self._verdicts[topic.key] = version, checked
        verdict = self._verdicts[topic.key][1]
        try:
            # `unless_gone` lists old versions that forbid the change while they have records. After the definition has
            # been accepted, they no longer matter.
            verdict.unless_gone = [] if _is_accepted(topic, spec) else verdict.unless_gone
            _require_acceptance(scan, topic, verdict)
            if spec.registry is None or batch.registry is None:
                status = compatibility.describe_declared(spec) if compatibility.is_enforced(spec) else None
                return replace(_report(scan, topic, status, verdict.warnings), again=math.inf)
            if isinstance(batch.registry, WaitingError):
                raise batch.registry
            return await self._sync_in_turn(scan, topic, spec, batch.registry, batch)
        except ChangedError:
            raise
        except RegistryError as error:
            return _report_problem(scan, topic, spec, explain_registry_error(scan.cluster, error))
        except (UserError, WaitingError) as error:
            return _report_problem(scan, topic, spec, error)

    async def _sync_in_turn(
        self, scan: TopicScan, topic: Topic, spec: TopicSchema, registry: RegistryConnection, batch: _RegistryBatch
    ) -> StepReport:
        """Sync the Topic's subject, or put that off while requests to the registry have to wait.

        A routine check is one of a Topic whose spec already has a result. If the registry remains too busy for
        `_PATIENCE`, its error is raised.
        """
        now = asyncio.get_running_loop().time()
        if _is_routine(topic):
            batch.routine_end = batch.routine_end or now + ROUTINE_SECONDS
            if now > batch.routine_end and registry.has_waited:
                return _report_delay(scan, topic, spec, awaits_scan=topic.key in self._awaiting_scan)
        delayed_since = self._delayed_since.pop(topic.key, scan.context.clock())
        last_answer = self._answered_at.get(topic.key, -math.inf)
        self._answered_at[topic.key] = now
        try:
            async with asyncio.timeout_at(batch.end):
                return await _sync_subject(scan, topic, spec, registry.make_client(topic.namespace), batch.owners)
        except RegistryBusyError as busy:
            error: RegistryError = busy
        except TimeoutError:
            error = RegistryError(f"wasn't read within {REGISTRY_SECONDS:g} s; Sluice continues in a minute")
            if not registry.has_waited:
                raise error from None
        # The Topic got no response, so it keeps its place in the order, and its waiting time continues.
        self._answered_at[topic.key] = last_answer
        self._delayed_since[topic.key] = delayed_since
        if scan.context.clock() - delayed_since >= _PATIENCE:
            raise error
        return _report_delay(scan, topic, spec, awaits_scan=topic.key in self._awaiting_scan)


def _find_present_condition(topic: Topic) -> Condition | None:
    """``SchemaReady``, if it is about the Topic's present spec."""
    conditions = topic.status.conditions
    return next(
        (
            condition
            for condition in conditions
            if condition.type == _READY and condition.observed_generation == topic.generation
        ),
        None,
    )


def _is_routine(topic: Topic) -> bool:
    """Whether the Topic's present spec has its answer, so that a look at its subject can wait."""
    return (present := _find_present_condition(topic)) is not None and present.status != "Unknown"


def _is_accepted(topic: Topic, spec: TopicSchema) -> bool:
    """Whether the spec's definition was accepted before."""
    stored = topic.status.schema_
    return stored is not None and (spec.definition is None or stored.hash == hash_text(make_text(spec)))


def _require_acceptance(scan: TopicScan, topic: Topic, verdict: SchemaVerdict) -> None:
    """Raise the verdict's refusal, or ask for a full scan if the versions in the log decide."""
    retained = find_ids_since_change(topic, scan.context.clock()) if verdict.unless_gone else None
    for problem in verdict.list_refusals(retained):
        raise UserError(problem.reason, problem.message)
    if verdict.unless_gone and retained is None:
        scan.full_scans_wanted.add(topic.key)
        raise WaitingError(Reason.PROGRESSING, verdict.describe_wait())


async def _sync_subject(
    scan: TopicScan, topic: Topic, spec: TopicSchema, client: RegistryClient, owners: dict[str, Key]
) -> StepReport:
    """Find the Topic's version in its subject, check it if it is another one now, and register what is missing."""
    stored = topic.status.schema_
    subject = _TopicSubject(scan, topic, spec, client, owners)
    registers = spec.registry is RegistryUse.REGISTER and owners.get(subject.name, topic.key) == topic.key

    current, versions = await find_current_version(client, subject.name, spec)
    if current is None:
        text = subject.require_registrable(versions)
    else:
        text = current.text
        if why := await subject.explain_unusable(current):
            return _report_failing(scan, topic, stored, Reason.SCHEMA_INVALID, why)

    notes: Sequence[str] = []
    if current is None or (stored is not None and stored.id != current.id):
        verdict = await asyncio.to_thread(_compare_with_subject, spec, text, current, stored, versions)
        _require_acceptance(scan, topic, verdict)
        notes = verdict.warnings

    level = choose_level(spec) if registers else None
    current, versions = await subject.update(text, level, current, versions)
    status = SchemaStatus(
        version=current.number,
        id=current.id,
        guid=current.guid,
        hash=hash_text(text),
        subject=subject.name,
        registry=RegistryUse.REGISTER if registers else RegistryUse.FOLLOW,
        versions=[_describe_version(registered.version) for registered in versions],
    )
    if stored:
        subject.warn_of_lost_versions(stored, status.versions)
    return _report(scan, topic, status, notes)


def _describe_version(version: SchemaVersion) -> VersionStatus:
    return VersionStatus(version=version.number, id=version.id, guid=version.guid)


@dataclass(frozen=True)
class _TopicSubject:
    """A Topic's subject in the registry. ``owners`` has the Topic that registers the schemas of each subject."""

    scan: TopicScan
    topic: Topic
    spec: TopicSchema
    client: RegistryClient
    owners: Mapping[str, Key]

    @property
    def name(self) -> str:
        """The subject's name."""
        return self.spec.subject_for(kafka_name(self.topic))

    def require_ownership(self, subject: str) -> None:
        """Raise if another Topic registers the schemas of a subject that is about to be written."""
        owner = self.owners.get(subject, self.topic.key)
        if owner != self.topic.key:
            remedy = "change the schema in that Topic, or set a different schema.subject"
            why = (
                f"{owner} registers the schemas of subject {subject}, and that subject doesn't contain this "
                f"definition: {remedy}"
            )
            raise UserError(Reason.SCHEMA_NOT_REGISTERED, why)

    def require_registrable(self, versions: Sequence[RegisteredVersion]) -> SchemaText:
        """Return the text to register for a version that the subject doesn't have, or raise if Sluice may not."""
        spec = self.spec
        if spec.registry is RegistryUse.FOLLOW:
            lack = "no version" if spec.definition is None else "no version with this definition and these imports"
            remedy = "register it, correct schema.subject, or set schema.registry: Register"
            raise WaitingError(Reason.SCHEMA_NOT_REGISTERED, f"subject {self.name} has {lack}: {remedy}")
        text = make_text(spec)
        self.require_ownership(self.name)
        if stored := self.topic.status.schema_:
            lost = explain_lost_subject(spec, self.name, stored, [registered.version for registered in versions])
            if lost:
                raise UserError(Reason.SCHEMA_NOT_REGISTERED, lost)
        return text

    async def explain_unusable(self, current: SchemaVersion) -> str | None:
        """The reason that a Topic without a definition can't use the subject's latest version, if there is one."""
        if self.spec.definition is not None:
            return None
        error = await asyncio.to_thread(compatibility.find_compile_error, current.text)
        if not error:
            return None
        return (
            f"{name_version(current)} of subject {self.name} can't be compiled, so replays can't use it: {error}. "
            "Register a corrected version"
        )

    async def update(
        self, text: SchemaText, level: str | None, current: SchemaVersion | None, versions: list[RegisteredVersion]
    ) -> tuple[SchemaVersion, list[RegisteredVersion]]:
        """Set the compatibility level, and register ``text`` if there is no ``current`` version.

        Returns the Topic's version and all versions of the subject, as they are afterwards.
        """
        present_level = await self.client.read_level(self.name) if level else None
        changes = []
        if current is None:
            changes.append(f"register a version in subject {self.name}")
        if level != present_level:
            changes.append(f"set the compatibility level of subject {self.name} to {level}")
        if changes:
            if is_read_only(self.scan.cluster):
                raise WaitingError(Reason.READ_ONLY, describe_pending_changes(changes))
            await read_fresh(self.scan.context, self.topic)

        # Loosen first, and tighten last: the registry checks the new version by the looser of the two levels.
        if level and level != present_level and not is_tighter(level, present_level):
            await self.client.write_level(self.name, level)
            present_level = level
        if current is None:
            current = await self.client.register(self.name, text, self.require_ownership)
            versions = await self.client.read_subject(self.name)
        if level and level != present_level:
            await self.client.write_level(self.name, level)
        return current, versions

    def warn_of_lost_versions(self, stored: SchemaStatus, versions: Sequence[VersionStatus]) -> None:
        """Publish an Event if the ``stored`` status lists versions that the subject no longer has."""
        ids = {version.id for version in versions}
        lost = [
            name_version(version) for version in stored.versions if version.id is not None and version.id not in ids
        ]
        if lost:
            message = (
                f"subject {self.name} doesn't have {join_some(lost)}, so replays can no longer read records of these "
                "versions"
            )
            self.scan.context.events.publish(self.topic, "Warning", "SchemaVersionsLost", message)


def _compare_with_subject(
    spec: TopicSchema,
    text: SchemaText,
    found: SchemaVersion | None,
    stored: SchemaStatus | None,
    versions: Sequence[RegisteredVersion],
) -> SchemaVerdict:
    """Check the compatibility of the schema ``text`` with the ``versions`` of its subject.

    ``found`` is the subject's version with this text, or None if the text isn't registered yet. The text is compared
    with the Topic's previous version (``stored``), and if it is new, also with the subject's latest version.
    """
    every = []
    live = []
    deleted = []
    for registered in versions:
        version = apply_options(registered.version, spec)
        every.append(version)
        if registered.is_deleted:
            deleted.append(version)
        else:
            live.append(version)

    accepted = [version for version in every if stored and version.id == stored.id]
    predecessors = accepted[-1:] if found else [*live[-1:], *accepted[-1:]]
    # The records of a soft-deleted version stay in the log.
    others = every if spec.against is Against.RETAINED else live
    return compatibility.compare_versions(spec, text, predecessors, others, deleted)


def _report(scan: TopicScan, topic: Topic, status: SchemaStatus | None, notes: Sequence[str] = ()) -> StepReport:
    """Report the accepted schema ``status``, update its metric, and publish an Event with the ``notes`` if it is new.

    A ``status`` of None clears the field in the Topic's status.
    """
    context = scan.context
    stored = topic.status.schema_
    if status or stored:
        number = status.version if status else None
        labels = (topic.namespace, topic.name)
        context.metrics.replace(topic.key, context.metrics.schema_version, {labels: number} if number else {})
    if topic.spec.schema_ and (warning := compatibility.warn_of_misreading(topic.spec.schema_)):
        return _report_failing(scan, topic, status, Reason.SCHEMA_UNVERSIONED, warning)
    if status is None:
        return StepReport({"schema_": None})

    message = f"the current schema is {name_version(status)}" if status.version else "the definition is accepted"
    if status.subject:
        message += f" of subject {status.subject}"
    if stored is None or (stored.id, stored.hash) != (status.id, status.hash):
        context.events.publish(topic, "Normal", Reason.SCHEMA_ACCEPTED, ". ".join([message, *notes]))
    message = ". ".join([message, *_list_registry_notes(status)])
    return StepReport({"schema_": status}, [make_condition(_READY, True, Reason.SCHEMA_ACCEPTED, message)])


def _list_registry_notes(status: SchemaStatus) -> list[str]:
    if not status.subject:
        return []
    notes = []
    if status.version != status.versions[-1].version:
        notes.append(f"The subject also contains the newer {name_version(status.versions[-1])}")
    if status.guid is None:
        notes.append("The registry doesn't provide GUIDs, so records with a GUID in a header are treated as invalid")
    return notes


def _report_delay(scan: TopicScan, topic: Topic, spec: TopicSchema, *, awaits_scan: bool) -> StepReport:
    """Report on a Topic whose request to the registry was postponed.

    If its present spec has no result yet, the condition reports that the Topic is waiting. Otherwise, the previous
    result is repeated, including its problem for ``Ready`` and its request for a full scan, which are added to
    ``scan``. ``awaits_scan`` means that the schema was already waiting for a full scan of the topic.
    """
    present = _find_present_condition(topic)
    if present is None or (present.reason == Reason.PROGRESSING and not awaits_scan):
        if not _is_accepted(topic, spec) and spec.definition is not None:
            scan.schema_problems[topic.key] = Problem(Reason.PROGRESSING, _WAITS_FOR_TURN, waiting=True)
        waiting = make_condition(_READY, None, Reason.PROGRESSING, _WAITS_FOR_TURN)
        return StepReport({"schema_": topic.status.schema_}, [waiting], again=ROUTINE_SECONDS)
    conditions = {condition.type: condition for condition in topic.status.conditions}
    ready = conditions.get(ConditionType.READY)
    if ready and ready.status == "False" and ready.reason == present.reason:
        is_waiting = ConditionType.RECONCILING in conditions
        scan.schema_problems[topic.key] = Problem(Reason(ready.reason), ready.message, waiting=is_waiting)
    if present.reason == Reason.PROGRESSING:
        scan.full_scans_wanted.add(topic.key)
    return StepReport({"schema_": topic.status.schema_}, [present])


def _report_problem(scan: TopicScan, topic: Topic, spec: TopicSchema, error: UserError | WaitingError) -> StepReport:
    """Keep the accepted status. The Topic stays ready if its spec was applied, and only the registry has a problem."""
    in_registry = error.reason is Reason.REGISTRY_UNREACHABLE or spec.definition is None
    # The producer that registers the first version may be deployed only when its Topic is ready.
    if (in_registry and _is_accepted(topic, spec)) or (spec.definition is None and isinstance(error, WaitingError)):
        return _report_failing(scan, topic, topic.status.schema_, error.reason, error.message)
    message = f"{error.message}. The topic itself is still managed"
    scan.schema_problems[topic.key] = Problem(error.reason, message, waiting=isinstance(error, WaitingError))
    condition = make_condition(_READY, None if error.reason in _UNDECIDED else False, error.reason, error.message)
    return StepReport({"schema_": topic.status.schema_}, [condition])


def _report_failing(
    scan: TopicScan, topic: Topic, status: SchemaStatus | None, reason: Reason, message: str
) -> StepReport:
    if not any(condition.type == _READY and condition.reason == reason for condition in topic.status.conditions):
        scan.context.events.publish(topic, "Warning", reason, message)
    condition = make_condition(_READY, None if reason in _UNDECIDED else False, reason, message)
    return StepReport({"schema_": status}, [condition])
